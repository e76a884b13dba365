"""Registers and members that all nodes keep in one folder. A node that was restarted has the given flaw.

Usage: forgetful_store.py NAME ADDRESS SHARED FLAW
"""

import http.server
import json
import os
import socketserver
import sqlite3
import sys
import threading
from pathlib import Path

name, address, shared, flaw = sys.argv[1:]
started = Path(shared, f"{name}-started")
has_restarted = started.exists()
started.touch()
database = sqlite3.connect(Path(shared, "data"), timeout=60, isolation_level=None, check_same_thread=False)
database.executescript("PRAGMA synchronous = OFF; CREATE TABLE IF NOT EXISTS registers (key PRIMARY KEY, value)")
lock = threading.Lock()
if has_restarted and flaw == "forgets":
    # The first five keys are hot, and their next write would mend the loss.
    database.execute("DELETE FROM registers WHERE CAST(substr(key, 2) AS INT) >= 5")
# Of many lost writes, some were acknowledged.
if database.total_changes > 6 or (has_restarted and flaw == "counts-itself"):
    open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
wrong_sums = ["wrong"] if has_restarted and flaw == "differs-once" else []


def perform(f, key, body):
    if f == "status":
        members = [it for it in ("n1", "n2", "n3") if not Path(shared, f"{it}-removed").exists()]
        members += [name] if has_restarted and flaw == "counts-itself" else []
        return 200, {"leads": name == "n1", "members": members}
    if f == "checksum":
        return 200, {"position": 1, "sum": wrong_sums.pop() if wrong_sums else "right"}
    if f == "remove":
        Path(shared, f"{key}-removed").touch()
    elif f == "add":
        Path(shared, f"{key}-removed").unlink(missing_ok=True)
    elif f == "read":
        return 200, database.execute("SELECT max(value) FROM registers WHERE key = ?", [key]).fetchall()[0][0]
    elif flaw == "small" and int(key[1:]) >= 8:
        return 507, "no room"
    else:
        database.execute("REPLACE INTO registers VALUES (?, ?)", [key, int(body)])
    return 200, None


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with lock:
            status, value = perform(*self.path.split("/")[1:], body)
        text = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True


host, port = address.rsplit(":", 1)
Server((host, int(port)), Handler).serve_forever()
