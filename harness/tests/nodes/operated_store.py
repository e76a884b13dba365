"""A correct store whose nodes need an operator once they have lost their majority, and its shared client program.

`node SHARED NAME FLAW` serves at a Unix socket. A node that starts joins the group only if that has a majority. `client SHARED` passes each
request on to the node that it names. The data is one file, so every member has all of it.
"""

import fcntl
import json
import signal
import socket
import socketserver
import sys
import threading
import time
from pathlib import Path
from typing import Any

NODES = ["n1", "n2", "n3"]
SHARED = Path(sys.argv[2])
Json = dict[str, Any]


def call(node: str, request: Json) -> Json:
    with socket.socket(socket.AF_UNIX) as link:
        try:
            link.connect(str(SHARED / f"{node}.sock"))
        except OSError as error:
            return {"type": "fail", "error": repr(error)}
        try:
            link.sendall(json.dumps(request).encode() + b"\n")
            answer: Json = json.loads(link.makefile().readline())
        except (OSError, ValueError) as error:
            return {"type": "info", "error": repr(error)}
        return answer


def group() -> list[str]:
    """The members, if they are a majority."""
    members = [node for node in NODES if call(node, {"f": "is-member"}).get("value")]
    return members if len(members) > 1 else []


class Node(socketserver.StreamRequestHandler):
    is_member = False
    # Until then, a node with the flaw `lags` answers reads from the data that it found at its restart.
    behind_until = 0.0
    found: Json = {}

    def handle(self) -> None:
        self.wfile.write(json.dumps(self.answer(json.loads(self.rfile.readline()))).encode() + b"\n")

    def answer(self, request: Json) -> Json:
        f = request["f"]
        if f in ("is-member", "bootstrap"):
            Node.is_member |= f == "bootstrap"
            return {"type": "ok", "value": Node.is_member}
        members = group() if Node.is_member else []
        with (SHARED / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            state = load()
            leader = state["leader"] if state["leader"] in members else next(iter(members), None)
            if f in ("status", "sum"):
                return {"type": "ok", "value": {"leader": leader, "applied": state["applied"], "sum": str(state["data"])}}
            if not members or f == "transfer" and leader != sys.argv[3]:
                return {"type": "fail", "error": "ask another node"}
            if f == "read":
                data = Node.found if time.monotonic() < Node.behind_until else state["data"]
                return {"type": "ok", "value": data.get(request["key"])}
            if f == "transfer":
                state["leader"] = request["value"]
            else:
                state["data"][request["key"]] = request["value"]
                state["applied"] += 1
            (SHARED / "new").write_text(json.dumps(state))
            (SHARED / "new").replace(SHARED / "state")
            return {"type": "ok"}


def load() -> Json:
    path = SHARED / "state"
    state: Json = json.loads(path.read_text()) if path.exists() else {"leader": "n1", "applied": 1, "data": {}}
    return state


def serve(name: str, flaw: str) -> None:
    if flaw == "hangs" and name == "n2":
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
    path = SHARED / f"{name}.sock"
    if flaw == "lags" and path.exists():
        Node.found, Node.behind_until = load()["data"], time.monotonic() + 1
    Node.is_member = bool(group())
    path.unlink(missing_ok=True)
    socketserver.ThreadingUnixStreamServer(str(path), Node).serve_forever()


def forward(request: Json, output: threading.Lock) -> None:
    answer: Json = {"type": "ok"}
    if request["f"] == "bootstrap":
        answer = next((it for it in (call(node, request) for node in NODES) if it["type"] != "ok"), answer)
    elif request["f"] not in ("open", "close"):
        answer = {"node": request["node"], **call(request["node"], request)}
    with output:
        print(json.dumps({"id": request["id"], **answer}), flush=True)


if sys.argv[1] == "node":
    serve(*sys.argv[3:])
else:
    stdout = threading.Lock()
    for line in sys.stdin:
        threading.Thread(target=forward, args=(json.loads(line), stdout), daemon=True).start()
