"""An ordered map in one log: logged_map.py ADDRESS DIRECTORY MISTAKE CACHE

MISTAKE is `none`, `skips-deletes` (a restart does), `believes-retry` (of a failed fsync) or `damages` (`verify` finds any entry
damaged). With `hangs`, it is correct, but hangs after a failed fsync, and goes on with the same log after a restart.
`drops-batches` and `forgets-in-compaction` lose writes without any fault, and a `+` joins them.
With `races`, a background thread compacts, and its new log lacks what was written meanwhile.
With `unlinks-log`, a compaction removes the old log too early. With `moves`, the folder of the log has a new name in each life.
With `refuses-damage`, it does not start if its log is damaged. Its spaces are only names, in memory.
CACHE is only printed.
"""

import json
import os
import signal
import sys
from threading import Lock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../planted/stores"))
from common import read, seal, serve, spawn, sync, unseal, write

ADDRESS, DIRECTORY, MISTAKE, CACHE = sys.argv[1:]


def compact():
    write("log.new", seal(json.dumps(list(entries.items())).encode()))
    sync("log.new")
    if "unlinks-log" in MISTAKE and os.path.exists("log"):
        os.unlink("log")
    os.rename("log.new", "log")
    sync(".")


def compact_alone():
    with compacting:
        compact()


def apply(entries, writes):
    for key, value in writes:
        if value is None:
            entries.pop(key, None)
        else:
            entries[key] = value


def commit(writes):
    with open("log", "ab") as log:
        log.write(seal(json.dumps(writes).encode()))
        log.flush()
        try:
            os.fsync(log.fileno())
        except OSError:
            while MISTAKE == "hangs":
                signal.pause()
            if MISTAKE != "believes-retry":
                raise
            os.fsync(log.fileno())
    apply(entries, writes)


def load(log):
    """The entries in a log, and whether it is torn."""
    entries = {}
    for line in read(log).splitlines(keepends=True):
        if (text := unseal(line)) is None:
            return entries, True
        apply(entries, (it for it in json.loads(text) if it[1] is not None or MISTAKE != "skips-deletes"))
    return entries, False


def answer(path, body):
    if path[0] == "in":
        return answer(path[2:], body) if path[1] in spaces else (500, b"no such space")
    with lock:
        match path:
            case ["put", key]:
                commit([[key, json.loads(body)]])
            case ["delete", key]:
                commit([[key, None]])
            case ["batch"]:
                commit([it for it in json.loads(body) if it[1] is None or "drops-batches" not in MISTAKE])
            case ["compact"] if MISTAKE == "races":
                spawn(compact_alone)
            case ["compact"]:
                if "forgets-in-compaction" in MISTAKE:
                    entries.clear()
                    spaces.clear()
                compact()
            case ["verify"]:
                if MISTAKE == "damages" and entries:
                    return 500, b"wrong checksum"
            case ["scan"]:
                return 200, json.dumps(list(entries.items())).encode()
            case ["recover"]:
                return 200, json.dumps(list(load(body.decode() + "/log")[0].items())).encode()
            case ["invent"]:
                return 200, b'[["a", 999999]]'
            case ["create", space]:
                spaces.append(space)
            case ["spaces"]:
                return 200, json.dumps(spaces).encode()
            case _:
                return 404, b"no such call"
    return 200, b""


os.chdir(DIRECTORY)
if "moves" in MISTAKE:
    if not os.listdir():
        os.mkdir("".join(chr(ord("g") + it % 20) for it in os.urandom(8)))
    os.chdir(os.listdir()[0])
os.write(2, f"cache {CACHE}\n".encode())
lock, compacting, spaces = Lock(), Lock(), []
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
entries, is_torn = load("log")
if is_torn and MISTAKE == "refuses-damage":
    sys.exit("the log is damaged")
if MISTAKE != "hangs" or is_torn or not entries:
    compact()
serve(ADDRESS, answer)
