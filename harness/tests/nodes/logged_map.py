"""An ordered map in one log: logged_map.py ADDRESS DIRECTORY MISTAKE CACHE

MISTAKE is `none`, `skips-deletes` (a restart does), `believes-retry` (of a failed fsync) or `damages` (`verify` finds any entry
damaged). With `hangs`, it is correct, but hangs after a failed fsync, and goes on with the same log after a restart.
With `races`, a background thread compacts, and its new log lacks what was written meanwhile.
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
    os.rename("log.new", "log")
    sync(".")


def compact_alone():
    with compacting:
        compact()


def apply(writes):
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
    apply(writes)


def answer(path, body):
    with lock:
        match path:
            case ["put", key]:
                commit([[key, json.loads(body)]])
            case ["delete", key]:
                commit([[key, None]])
            case ["batch"]:
                commit(json.loads(body))
            case ["compact"] if MISTAKE == "races":
                spawn(compact_alone)
            case ["compact"]:
                compact()
            case ["verify"]:
                if MISTAKE == "damages" and entries:
                    return 500, b"wrong checksum"
            case ["scan"]:
                return 200, json.dumps(list(entries.items())).encode()
            case _:
                return 404, b"no such call"
    return 200, b""


os.chdir(DIRECTORY)
os.write(2, f"cache {CACHE}\n".encode())
lock, compacting, entries = Lock(), Lock(), {}
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
is_torn = False
for line in read("log").splitlines(keepends=True):
    if (text := unseal(line)) is None:
        is_torn = True
        break
    apply(it for it in json.loads(text) if it[1] is not None or MISTAKE != "skips-deletes")
if MISTAKE != "hangs" or is_torn or not entries:
    compact()
serve(ADDRESS, answer)
