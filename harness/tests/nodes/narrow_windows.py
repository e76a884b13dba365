"""Lists with one narrow window each: narrow_windows.py MODE ADDRESS FIRST_ADDRESS DIRECTORY

The first node keeps the lists, in a snapshot and a log. The others forward to it. MODE is `correct`, or:

- `replays`: a crash between a snapshot and the emptying of the log repeats the log.
- `retries`: a forwarder whose connection breaks sends the append again.
- `impatient`: it exits if one thread stands still in a log line while another runs.
"""

import json
import os
import sys
import time
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import cycle
from string import ascii_lowercase
from threading import Lock, Thread

MODE, ADDRESS, FIRST, DIRECTORY = sys.argv[1:]
SNAPSHOT_EVERY = 15
LOCK = Lock()
os.chdir(DIRECTORY)
lists: dict[str, list[int]] = {}
ticks = 0


def count() -> int:
    return sum(map(len, lists.values()))


def sync_directory() -> None:
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def snapshot() -> None:
    with open("snapshot.new", "w") as file:
        json.dump(lists, file)
        file.flush()
        os.fsync(file.fileno())
    os.rename("snapshot.new", "snapshot")
    sync_directory()
    log.truncate(0)
    os.fsync(log.fileno())


def recover() -> None:
    if os.path.exists("snapshot"):
        with open("snapshot") as file:
            lists.update(json.load(file))
    log.seek(0)
    whole = 0
    for line in log.read().splitlines(keepends=True):
        if not line.endswith("\n") or "\0" in line:
            break
        whole += len(line)
        number, key, value = json.loads(line)
        if number == count() or MODE == "replays":
            lists.setdefault(key, []).append(value)
    log.truncate(whole)
    os.fsync(log.fileno())
    sync_directory()


def serve(key: str, body: bytes) -> bytes:
    with LOCK:
        if not body:
            return json.dumps(lists.get(key, [])).encode()
        value = int(body)
        try:
            log.write(json.dumps([count(), key, value]) + "\n")
            log.flush()
            os.fsync(log.fileno())
            lists.setdefault(key, []).append(value)
            if count() % SNAPSHOT_EVERY == 0:
                snapshot()
        except OSError:
            # The log may have the record or not, so the next one must not get its number.
            os._exit(1)
        return b""


def tick() -> None:
    global ticks
    while True:
        time.sleep(0.01)
        ticks += 1


def chatter() -> None:
    for letter in cycle(ascii_lowercase):
        before = ticks
        os.write(2, f"step {letter}{letter}\n".encode())
        if ticks - before > 20:
            os.write(2, b"one thread stood still while another ran\n")
            open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
            os._exit(1)
        time.sleep(0.02)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self) -> None:
        super().setup()
        self.first = HTTPConnection(FIRST)

    def forward(self, body: bytes) -> bytes:
        while True:
            try:
                self.first.request("POST", self.path, body)
                return self.first.getresponse().read()
            except (OSError, HTTPException):
                self.first.close()
                if MODE != "retries":
                    raise

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        answer = serve(self.path, body) if ADDRESS == FIRST else self.forward(body)
        self.send_response(200)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_POST

    def log_message(self, *_: object) -> None:
        pass


log = open("log", "a+")
recover()
for work in [tick, chatter] if MODE == "impatient" else []:
    Thread(target=work, daemon=True).start()
host, port = ADDRESS.split(":")
ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer((host, int(port)), Handler).serve_forever()
