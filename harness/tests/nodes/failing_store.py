"""Registers, lists and queues that all nodes keep in one folder. A node that was restarted has the given flaw.

Usage: failing_store.py NAME ADDRESS DATA SHARED FLAW, or `failing_store.py client` for a client that names no node.
"""

import fcntl
import http.client
import http.server
import json
import os
import sys
import threading
from pathlib import Path

if sys.argv[1] == "client":
    for line in sys.stdin:
        op = json.loads(line)
        try:
            connection = http.client.HTTPConnection(os.environ["PARTITA_ADDRESS"], timeout=0.8)
            f = "read-list" if (op["object"], op["f"]) == ("list", "read") else op["f"]
            connection.request("POST", f"/{f}/{op['key']}", json.dumps(op["value"]))
            response = connection.getresponse()
            value = json.load(response)
            result = {"type": "ok", "value": value} if response.status == 200 else {"type": "fail", "error": value}
        except (OSError, http.client.HTTPException) as error:
            result = {"type": "info", "error": str(error)}
        print(json.dumps({"id": op["id"], **result}), flush=True)
    sys.exit()

name, address, data, shared, flaw = sys.argv[1:]
log = Path(shared, "log")
log.touch()
is_flawed = Path(data, "started").exists()
Path(data, "started").touch()
if is_flawed:
    Path(shared, "restarted").touch()
    # The other flaws count only if the load had shown before the restart that such calls work.
    if flaw in ("lags", "no-position") and log.stat().st_size > 20:
        open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
# Well behind, also if a slow restart ends only with the load.
stuck_position = log.stat().st_size // 2
has_served = threading.Event()


def perform(f, key, argument):
    if f == "position":
        if is_flawed and flaw == "no-position":
            return 500, "no replica here"
        position = stuck_position if is_flawed and flaw == "lags" else log.stat().st_size
        return 200, {"position": position, "leads": name == "n1"}
    if flaw == "new-leader" and name != ("n1" if Path(shared, "restarted").exists() else "n2"):
        return 503, "not the leader"
    if is_flawed and flaw == "hangs":
        threading.Event().wait(30)
        return 503, "too late"
    if is_flawed and flaw == "read-only" and f in ("write", "enqueue"):
        return 503, "read-only"
    if flaw == "lost-shard" and Path(shared, "restarted").exists() and f == "write" and key[1:] in ("1", "2"):
        return 409, "the shard is read-only"
    if flaw == "lost-table" and Path(shared, "restarted").exists():
        return 503, "no such table"
    with log.open("a") as locked:
        fcntl.flock(locked, fcntl.LOCK_EX)
        file = Path(shared, key)
        items = json.loads(file.read_text()) if file.exists() else []
        if f == "read-list":
            return 200, items
        if f == "read":
            return 200, (items or [None])[-1]
        Path(shared, "new").write_text(json.dumps(items[1:] if f == "dequeue" else [*items, argument]))
        Path(shared, "new").rename(file)
        locked.write(".")
        return 200, (items or [None])[0] if f == "dequeue" else argument


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        if is_flawed and not has_served.is_set():
            has_served.set()
            print("serves again", flush=True)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, value = perform(*self.path.split("/")[1:], json.loads(body or "null"))
        answer = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_POST

    def log_message(self, *_):
        pass


host, port = address.split(":")
http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer((host, int(port)), Handler).serve_forever()
