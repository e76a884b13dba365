"""A client of OVSDB (RFC 7047): JSON-RPC over TCP."""

from __future__ import annotations

import json
import os
import socket
import sys
from typing import Any

host, port = os.environ["PARTITA_ADDRESS"].split(":")
local = os.environ["PARTITA_READS"] == "local"
connection: socket.socket | None = None
decoder = json.JSONDecoder()


def connect() -> None:
    global connection
    if connection is None:
        connection = socket.create_connection((host, int(port)), timeout=0.4)
        connection.settimeout(0.9)


def transact(number: int, operations: list[dict[str, Any]]) -> Any:
    """Sends a transaction, and gives the results of its operations."""
    assert connection
    request = {"id": number, "method": "transact", "params": ["KV", *operations]}
    connection.sendall(json.dumps(request).encode())
    text = ""
    while True:
        received = connection.recv(1 << 16)
        if not received:
            raise ConnectionError("the server closed the connection")
        text += received.decode()
        while text:
            try:
                message, end = decoder.raw_decode(text)
            except ValueError:
                break  # not all of it is there
            text = text[end:].lstrip()
            if message.get("method") == "echo":
                echo = {"id": message["id"], "result": message["params"], "error": None}
                connection.sendall(json.dumps(echo).encode())
            elif message.get("id") == number:
                if message["error"]:
                    raise RuntimeError(json.dumps(message["error"]))
                return message["result"]


def perform(operation: dict[str, Any]) -> dict[str, Any]:
    """Gives what the operation came to."""
    number, f, value = operation["id"], operation["f"], operation["value"]
    where = [["key", "==", operation["key"]]]
    operations: list[dict[str, Any]]
    row = {"key": operation["key"], "value": value}
    if f == "read":
        operations = [{"op": "select", "table": "Pair", "where": where, "columns": ["value"]}]
        if not local:
            # A transaction that changes something is ordered by the leader, and what it read holds at that moment.
            operations.append({"op": "delete", "table": "Reads", "where": []})
            operations.append({"op": "insert", "table": "Reads", "row": {"count": number % 1000000}})
        rows = transact(number, operations)[0]["rows"]
        return {"type": "ok", "value": rows[0]["value"] if rows else None}
    if f == "write":
        operations = [{"op": "delete", "table": "Pair", "where": where}, {"op": "insert", "table": "Pair", "row": row}]
    else:
        expected, row["value"] = value
        found = [] if expected is None else [{"value": expected}]
        operations = [
            {"op": "wait", "timeout": 0, "table": "Pair", "where": where, "columns": ["value"], "until": "==", "rows": found},
            {"op": "delete", "table": "Pair", "where": where},
            {"op": "insert", "table": "Pair", "row": row},
        ]
    results = transact(number, operations)
    errors = [result["error"] for result in results if result and "error" in result]
    if not errors:
        return {"type": "ok"}
    # A wait that did not hold has aborted the transaction before it changed anything.
    return {"type": "fail" if f == "cas" and errors == ["timed out"] else "info", "error": json.dumps(errors)}


for line in sys.stdin:
    operation = json.loads(line)
    try:
        connect()
    except OSError as error:
        answer = {"type": "fail", "error": str(error)}  # nothing was sent
    else:
        try:
            answer = perform(operation)
        except Exception as error:  # noqa: BLE001
            answer = {"type": "info", "error": repr(error)}
    print(json.dumps({"id": operation["id"], "node": os.environ["PARTITA_NODE"], **answer}), flush=True)
