"""A cluster whose nodes replay one journal in their shared folder, so it is linearizable. Each of its flaws has a switch.

usage: flawed.py NAME HOST PORT DATA SHARED FLAW+FLAW...
"""

import http.server
import itertools
import json
import os
import socket
import sys
import threading
import time
import zlib
from pathlib import Path

NAME, HOST, PORT = sys.argv[1:4]
DATA, SHARED = Path(sys.argv[4]), Path(sys.argv[5])
FLAWS = dict((it + "=").split("=")[:2] for it in sys.argv[6].split("+"))
JOURNAL = DATA / "journal" if "amnesia" in FLAWS else SHARED / "journal"
BEGAN, IS_RESTART = time.time(), (DATA / "started").exists()
(DATA / "started").touch()
if "amnesia" in FLAWS:
    JOURNAL.write_bytes(b"")


class Replica:
    def __init__(self):
        self.out, self.into = open(JOURNAL, "ab", buffering=0), open(JOURNAL, "rb")
        self.values, self.former, self.writers, self.done = {}, {}, {}, {}
        self.term, self.leader, self.position, self.sum = 1, None, 0, 0
        self.first_write, self.shown, self.ids = None, None, itertools.count()

    def replay(self):
        for line in iter(self.into.readline, b""):
            if not line.endswith(b"\n"):
                self.into.seek(-len(line), os.SEEK_CUR)
                break
            entry = json.loads(line)
            self.position, self.sum = self.position + 1, zlib.crc32(line, self.sum)
            if "term" in entry:
                if entry["term"] > self.term:
                    self.term, self.leader = entry["term"], entry["leader"]
                continue
            key = entry["key"]
            self.first_write = self.first_write or entry["time"]
            self.done[entry["id"]] = "from" not in entry or entry["from"] == self.values.get(key)
            if self.done[entry["id"]]:
                self.former[key], self.values[key] = self.values.get(key), entry["to"]
                self.writers[key] = entry["id"].split()[0]

    def append(self, entry):
        entry = dict(entry, id=f"{NAME} {BEGAN} {next(self.ids)}", time=time.time())
        self.out.write(json.dumps(entry).encode() + b"\n")
        self.replay()
        return self.done.get(entry["id"])

    def has(self, flaw, until=float("inf")):
        """Whether a flaw acts now. It begins a second after the first write."""
        return flaw in FLAWS and self.first_write is not None and 1 < time.time() - self.first_write < until

    def is_led(self):
        return self.leader is not None and time.time() - (SHARED / self.leader).stat().st_mtime < 0.7

    def tick(self):
        (SHARED / NAME).touch()
        self.replay()
        if not self.is_led() and (self.leader is None or "no-failover" not in FLAWS):
            self.append({"term": self.term + 1, "leader": NAME})
        if NAME == "n3" and self.has("exits"):
            print("fatal: out of luck", flush=True)
            os._exit(3)
        if NAME == "n3" and self.has("assertions"):
            with open(os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"], "a") as file:
                for number in range(int(FLAWS.pop("assertions") or 1)):
                    names = dict.fromkeys(["id", "message"], f"slot {number} is free")
                    kind = {"assert_type": "always", "display_type": "Always", "hit": True, "must_hit": True}
                    print(json.dumps({"antithesis_assert": dict(names, **kind, condition=False, location={})}), file=file)

    def status(self):
        status = {"leader": self.leader, "term": self.term, "position": self.position, "sum": self.sum}
        if self.has("two-leaders", until=4):
            status["leader"] = NAME
        if "forgets-term" in FLAWS and IS_RESTART and time.time() - BEGAN < 1.5:
            status.update(leader=None, term=1)
        until = float(FLAWS.get("diverges-a-while") or 7)
        if NAME == "n3" and (self.has("diverges") or self.has("diverges-a-while", until)):
            status["sum"] += 1
        if NAME == "n3" and self.has("stuck-replica"):
            self.shown = self.shown or {"position": self.position, "sum": self.sum}
            status.update(self.shown)
        return status

    def answer(self, method, key, body):
        self.replay()
        if key == "status":
            return 200, self.status()
        is_in_shard = key < "h"
        if self.has("stops") or "no-failover" in FLAWS and not self.is_led():
            return 503, "no leader"
        if method == "GET":
            if self.has("invents") and self.position % 7 == 0:
                return 200, 987654321
            # The node that has acknowledged the write knows it, and so do all in the end. So nothing looks lost.
            is_stale = NAME == "n2" and self.has("stale-reads", until=float(FLAWS.get("stale-reads") or 3))
            if is_stale and self.writers.get(key) not in (None, NAME):
                return 200, self.former[key]
            return 200, self.values.get(key)
        if is_in_shard and self.has("shard-refuses", until=9):
            return 503, "read-only"
        if is_in_shard and "shard-drops" in FLAWS and method == "PUT":
            return 200, None
        if method == "PUT":
            self.append({"key": key, "to": body})
            return 200, None
        if self.has("refuses-swaps") and NAME == "n2":
            return 200, {"done": False}
        return 200, {"done": self.append({"key": key, "from": body[0], "to": body[1]})}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        with LOCK:
            status, result = REPLICA.answer(self.command, self.path.split("/")[-1], body)
        text = json.dumps(result).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_PUT = do_POST = do_GET

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_):
        pass


# The server would look up its own name.
socket.getfqdn = str
LOCK, REPLICA = threading.Lock(), Replica()
threading.Thread(target=Server((HOST, int(PORT)), Handler).serve_forever, daemon=True).start()
while True:
    with LOCK:
        REPLICA.tick()
    time.sleep(0.1)
