"""A store of one node with one oddity, which shows in every tenth answer: odd_store.py ODDITY ADDRESS."""

import itertools
import json
import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

oddity, address = sys.argv[1:]
registers: dict[str, int] = {}
reads, writes = itertools.count(1), itertools.count(1)


class Store(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        held = registers.get(self.path)
        if held is None:
            self.reply(404, b"")
        elif oddity == "wrapped":
            self.reply(200, json.dumps({"held": held}).encode())
        elif oddity == "damaged" and (count := next(reads)) % 10 == 0:
            # A slow client may miss one answer, but hardly three.
            if count == 30:
                open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
            self.reply(200, b"%d\xfe" % held)
        else:
            self.reply(200, b"%d" % held)

    def do_PUT(self) -> None:
        value = int(self.rfile.read(int(self.headers["Content-Length"])))
        is_odd = next(writes) % 10 == 0
        if oddity == "accepted" and is_odd:
            threading.Timer(0.4, registers.__setitem__, [self.path, value]).start()
            self.reply(202, b"")
        elif oddity == "full":
            self.reply(507, b"no room left")
        else:
            registers[self.path] = value
            is_error = oddity == "error-in-200" and is_odd
            self.reply(200, b'{"error": "no word from the copies"}' if is_error else b'{"stored": true}')

    def reply(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments: object) -> None:
        pass


host, port = address.split(":")
ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer((host, int(port)), Store).serve_forever()
