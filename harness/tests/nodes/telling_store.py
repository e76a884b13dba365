"""Registers and lists of texts on one node, with assertions: telling_store.py MODE ADDRESS DIRECTORY

It survives a kill. MODE says what it does to values, or what it asserts.
"""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Lock
from urllib.parse import parse_qs, urlparse

MODE, ADDRESS, DIRECTORY = sys.argv[1:]
LOCK = Lock()
values: dict[str, str] = {}
reads = 0

log = open(f"{DIRECTORY}/log", "a+")
log.seek(0)
whole = log.read().rpartition("\n")[0]
values.update(json.loads(line) for line in whole.splitlines())
is_first_start = not os.path.exists(f"{DIRECTORY}/started")
open(f"{DIRECTORY}/started", "w").close()
log.truncate(len(whole) + bool(whole))


def assertion(kind: str, message: str, *, must_hit: bool, condition: bool | None) -> str:
    """A line as the SDKs of Antithesis write it. Without a condition it is a declaration."""
    fields = {
        "condition": bool(condition),
        "must_hit": must_hit,
        "hit": condition is not None,
        "id": message,
        "message": message,
        "assert_type": kind,
        "location": {"file": "store.py", "function": "start", "class": "", "begin_line": 7, "begin_column": 0},
        "details": {"keys": 0},
    }
    return json.dumps({"antithesis_assert": fields}) + "\n"


if MODE in ("asserts", "fails-at-first-start", "fails-at-restart"):
    # It truncates the file, as older SDKs do.
    with open(os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"], "w") as output:
        output.write(assertion("reachability", "the log is damaged", must_hit=False, condition=None))
        output.write(assertion("reachability", "the disk is full", must_hit=True, condition=None))
        output.write(assertion("sometimes", "it starts anew", must_hit=True, condition=is_first_start))
        has_failed = MODE == ("fails-at-first-start" if is_first_start else "fails-at-restart")
        if has_failed:
            open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
        output.write(assertion("always", "there is a <b>key</b>", must_hit=True, condition=not has_failed))
        output.write(assertion("always", "torn", must_hit=True, condition=False)[:60])


def stored(text: str) -> str:
    if MODE == "integers":
        return str(int(text))
    if MODE == "aborts" and len(text) > 2000:
        open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
        os.abort()
    return text[:255] if MODE == "short-column" else text


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, text: str = "") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self) -> None:
        global reads
        with LOCK:
            text = values.get(self.path)
            reads += len(text or "") > 100
            # Later than the trial of padded values.
            if MODE == "rots" and text and len(text) > 100 and reads > 10 and reads % 5 == 0:
                text = text[:50] + "aaaa" + text[54:]
                # A slow client may miss one answer, but hardly three.
                if reads >= 25:
                    open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
        if self.path.startswith("/list/"):
            self.answer(200, f"[{text or ''}]")
        else:
            self.answer(404 if text is None else 200, text or "")

    def do_PUT(self) -> None:
        url = urlparse(self.path)
        text = stored(self.rfile.read(int(self.headers["Content-Length"])).decode())
        with LOCK:
            old = values.get(url.path)
            applies = parse_qs(url.query).get("from", [old or "null"]) == [old or "null"]
            if old and url.path.startswith("/list/"):
                text = f"{old},{text}"
            if len(text) > {"small-objects": 20_000, "small-values": 100}.get(MODE, len(text)):
                self.answer(413)
                return
            if applies:
                log.write(json.dumps([url.path, text]) + "\n")
                log.flush()
                values[url.path] = text
        self.answer(200, json.dumps({"done": applies, "old": old}))

    def log_message(self, *_: object) -> None:
        pass


host, port = ADDRESS.split(":")
ThreadingHTTPServer((host, int(port)), Handler).serve_forever()
