"""A broker of one node with transactions, and its client program: toy_broker.py serve ADDRESS BUG, or toy_broker.py client."""

import json
import os
import socket
import socketserver
import sys
import threading
from typing import Any

logs: dict[str, list[list[int]]] = {}
lock = threading.Lock()
transactions = 0


def transact(steps: list[Any], positions: dict[str, int], bug: str) -> dict[str, Any]:
    """Every tenth transaction is aborted. Offsets are large, and have gaps."""
    global transactions
    transactions += 1
    results: list[Any] = []
    sent: list[tuple[str, list[int]]] = []
    for f, *argument in steps:
        if f == "send":
            key, message = argument
            sent.append((key, [2**60 + 10 * transactions + len(sent), message]))
            results.append([f, *sent[-1]])
        else:
            polled = {key: [it for it in logs.get(key, []) if it[0] >= at][:5] for key, at in positions.items()}
            positions |= {key: records[-1][0] + 1 for key, records in polled.items() if records}
            results.append([f, polled])
    aborts = transactions % 10 == 0
    if (not aborts or bug == "keeps-aborted") and not (bug == "forgets" and transactions % 10 == 5):
        for key, record in sent:
            logs.setdefault(key, []).append(record)
    return {"type": "fail" if aborts else "ok", "value": results, "positions": positions}


class Connection(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            steps, positions = json.loads(line)
            with lock:
                answer = json.dumps(transact(steps, positions, sys.argv[3]))
            self.wfile.write(answer.encode() + b"\n")


def client() -> None:
    host, port = os.environ["PARTITA_ADDRESS"].rsplit(":", 1)
    broker = socket.create_connection((host, int(port))).makefile("rw")
    positions: dict[str, int] = {}
    for line in sys.stdin:
        request = json.loads(line)
        value, answer = request["value"], {"type": "ok"}
        if request["f"] == "assign" and isinstance(value, dict):
            positions = dict.fromkeys(value["keys"], 0)
        elif request["f"] == "assign":
            positions = {key: positions.get(key, 0) for key in value}
        else:
            print(json.dumps([value, positions]), file=broker, flush=True)
            reply = json.loads(broker.readline())
            moved, answer = reply.pop("positions"), reply
            if answer["type"] == "ok":
                positions = moved
        print(json.dumps({"id": request["id"], **answer}), flush=True)


if sys.argv[1] == "client":
    client()
else:
    host, port = sys.argv[2].rsplit(":", 1)
    socketserver.ThreadingTCPServer((host, int(port)), Connection).serve_forever()
