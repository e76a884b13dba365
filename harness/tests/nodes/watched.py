"""Hands out ids, and shows a status, a checksum and an assertion: watched.py MODE ADDRESS NAME

A `correct` node keeps all its promises. A `wrong` one breaks each that it can break while it serves, one that `ends` exits or refuses
everything from the middle of the load on, and a `blank` one shows nothing that a check could judge. One that `usurps` only claims to
lead for a while.
"""

import itertools
import json
import os
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

MODE, ADDRESS, NAME = sys.argv[1:]
counter = itertools.count(1)
served = 0
polls = itertools.count()

if path := os.environ.get("ANTITHESIS_SDK_LOCAL_OUTPUT"):
    fields = {"assert_type": "always", "message": "ids grow", "must_hit": True}
    fields |= {"hit": MODE != "blank", "condition": MODE != "wrong"}
    with open(path, "w") as output:
        output.write(json.dumps({"antithesis_assert": fields}) + "\n")


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, body: object) -> None:
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self) -> None:
        position = 0 if MODE == "blank" else 7
        # The nodes must agree on a leader at the start, and again at the end.
        usurps = MODE in ("wrong", "usurps") and served > 0 and next(polls) < 4
        status = {"leads": NAME == "n1" or usurps, "term": position}
        self.answer(200, status | {"position": position, "sum": NAME if MODE == "wrong" else "same"})

    def do_POST(self) -> None:
        global served
        number = served = next(counter)
        has_ended = MODE == "ends" and number > 25
        if has_ended or MODE == "wrong":
            open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
        if has_ended and NAME == "n1":
            os._exit(3)
        if has_ended or MODE == "blank" or MODE == "wrong" and number % 2:
            self.answer(503, None)
        else:
            self.answer(200, number if MODE == "wrong" else uuid.uuid4().hex)

    def log_message(self, *_: object) -> None:
        pass


host, port = ADDRESS.split(":")
ThreadingHTTPServer((host, int(port)), Handler).serve_forever()
