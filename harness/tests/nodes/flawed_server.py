"""One node of `flawed.py` as a server. The journal and the heartbeats are files in the shared folder.

usage: flawed_server.py NAME HOST PORT DATA SHARED FLAWS PASSWORD
"""

import http.server
import json
import os
import socket
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from flawed import Refused, Replica


class Files:
    def __init__(self, name: str, data: Path, shared: Path) -> None:
        self.name, self.shared, self.is_restart = name, shared, (data / "started").exists()
        (data / "started").touch()
        (shared / name).touch()
        self.send_heartbeat()
        self.out, self.into = (shared / "journal").open("ab", buffering=0), (shared / "journal").open("rb")

    def now(self) -> float:
        return time.time()

    def append(self, line: str) -> None:
        self.out.write(line.encode() + b"\n")

    def new_lines(self) -> Iterator[str]:
        for line in iter(self.into.readline, b""):
            if not line.endswith(b"\n"):
                self.into.seek(-len(line), os.SEEK_CUR)
                return
            yield line.decode()

    def send_heartbeat(self) -> None:
        # The kernel's own times of files are not virtual.
        os.utime(self.shared / self.name, (self.now(), self.now()))

    def heartbeats(self) -> dict[str, float]:
        return {it.name: it.stat().st_mtime for it in self.shared.glob("n*") if it.name != self.name}

    def log(self, text: str) -> None:
        print(text, flush=True)

    def die(self, last_words: str, code: int) -> None:
        self.log(last_words)
        os._exit(code)


def answer(call: str, key: str, body: Any) -> Any:
    match call:
        case "status":
            return REPLICA.status()
        case "get" | "list":
            return REPLICA.read(key, is_list=call == "list")
        case _:
            return {"done": REPLICA.write(key, body)}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        call, _, key = self.path[1:].partition("/")
        try:
            with LOCK:
                status, text = 200, json.dumps(answer(call, key, body))
        except Refused as refusal:
            status, text = 503, str(refusal)
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    do_POST = do_GET

    def log_message(self, *_: Any) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_: Any) -> None:
        pass


NAME, HOST, PORT, DATA, SHARED, FLAWS, PASSWORD = sys.argv[1:]
# The server would look up its own name.
socket.getfqdn = lambda name="": name
LOCK, REPLICA = threading.Lock(), Replica(Files(NAME, Path(DATA), Path(SHARED)), FLAWS, PASSWORD)
threading.Thread(target=Server((HOST, int(PORT)), Handler).serve_forever, daemon=True).start()
while True:
    with LOCK:
        REPLICA.tick()
    time.sleep(0.1)
