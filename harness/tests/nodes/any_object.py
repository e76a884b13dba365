"""A map with spaces and keys in hex, and lists, sets and registers, all in one log.

any_object.py ADDRESS DIRECTORY MISTAKE

With the MISTAKE `forgets`, a start drops the last write. With `c-strings`, it cuts each key at its first zero.
"""

import json
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../planted/stores"))
from common import read, seal, serve, sync, unseal, write

ADDRESS, DIRECTORY, MISTAKE = sys.argv[1:]


def apply(spaces, space, writes):
    spaces[space] = {key: it for key, it in (spaces.get(space, {}) | dict(writes)).items() if it is not None}


def load(directory):
    loaded, lines = {}, read(f"{directory}/log").splitlines(keepends=True)
    for text in map(unseal, lines[:-1] if MISTAKE == "forgets" else lines):
        if text is None:
            break
        space, writes = json.loads(text)
        if MISTAKE == "c-strings":
            writes = [(bytes.fromhex(key).split(b"\0")[0].hex(), it) for key, it in writes]
        apply(loaded, space, writes)
    return loaded


def commit(space, writes):
    assert space == "objects" or all(0 < len(bytes.fromhex(key)) <= 300 for key, _ in writes)
    with open("log", "ab") as log:
        log.write(seal(json.dumps([space, writes]).encode()))
    sync("log")
    apply(spaces, space, writes)


def answer(path, body):
    old = spaces.get("objects", {}).get(path[-1])
    match path:
        case ["put", space, key]:
            commit(space, [[key, json.loads(body)]])
        case ["batch", space]:
            commit(space, json.loads(body))
        case ["range", space, low, high]:
            return sorted(it for it in spaces[space].items() if low <= it[0] < high)
        case ["spaces"]:
            return list(spaces)
        case ["recover"]:
            assert os.path.isdir(body)
            return {"default": []} | {space: list(it.items()) for space, it in load(body.decode()).items()}
        case ["append", key]:
            commit("objects", [[key, [*(old or []), json.loads(body)]]])
        case ["remove", key]:
            commit("objects", [[key, [it for it in old or [] if it != json.loads(body)]]])
        case ["contains", _]:
            return json.loads(body) in (old or [])
        case ["cas", key]:
            expected, new = json.loads(body)
            commit("objects", [[key, new if old == expected else old]])
            return {"swapped": old == expected}
        case ["read", _]:
            return old


os.chdir(DIRECTORY)
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
spaces = load(".")
write("log.new", b"".join(seal(json.dumps([space, list(it.items())]).encode()) for space, it in spaces.items()))
sync("log.new")
os.rename("log.new", "log")
sync(".")
serve(ADDRESS, lambda path, body: (200, json.dumps(answer(path, body)).encode()))
