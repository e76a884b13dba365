"""The clients of OVSDB (RFC 7047), and its status. Both speak JSON-RPC, and each request has a thread."""

from __future__ import annotations

import json
import re
import socket
import sys
import threading
from typing import Any

Json = dict[str, Any]

SOCKETS, READS = sys.argv[1:]
CONNECT_SECONDS = 0.3
# A client sends each transaction once, and keeps its connection. Its answer may come long after the timeout.
ANSWER_SECONDS = 20


class Connection:
    def __init__(self, family: int, address: str | tuple[str, int]) -> None:
        self.socket = socket.socket(family)
        self.socket.settimeout(CONNECT_SECONDS)
        self.socket.connect(address)
        self.text = ""

    def receive(self) -> Json:
        while True:
            try:
                message, end = json.JSONDecoder().raw_decode(self.text)
            except ValueError:  # not all of it is there
                received = self.socket.recv(1 << 16)
                if not received:
                    raise ConnectionError("the server closed the connection") from None
                self.text += received.decode()
            else:
                self.text = self.text[end:].lstrip()
                return dict(message)

    def call(self, method: str, params: list[Any], seconds: float) -> Any:
        self.socket.settimeout(seconds)
        self.socket.sendall(json.dumps({"id": 0, "method": method, "params": params}).encode())
        while (message := self.receive()).get("method") == "echo":
            self.socket.sendall(json.dumps({"id": message["id"], "result": message["params"], "error": None}).encode())
        if message.get("error"):
            raise RuntimeError(json.dumps(message["error"]))
        return message["result"]

    def leads(self) -> bool:
        """Whether its server leads a cluster, by the test that OVSDB's own clients make."""
        select = {"op": "select", "table": "Database", "where": [["name", "==", "KV"]], "columns": ["leader", "connected"]}
        rows = self.call("transact", ["_Server", select], CONNECT_SECONDS)[0]["rows"]
        return any(row["leader"] and row["connected"] for row in rows)


# The addresses of the nodes, and the idle connections of each client to them.
addresses: dict[str, str] = {}
idle: dict[str, dict[str, Connection]] = {}
counters: set[str] = set()
printing = threading.Lock()


def connect(client: str, node: str) -> Connection:
    host, port = addresses[node].split(":")
    return idle.get(client, {}).pop(node, None) or Connection(socket.AF_INET, (host, int(port)))


def keep(client: str, node: str, connection: Connection) -> None:
    idle.get(client, {})[node] = connection


def find_leader(client: str, home: str) -> tuple[str, Connection]:
    """Asks the client's own node first, so that each node that takes itself for the leader gets reads."""
    for node in [home, *sorted(set(addresses) - {home})]:
        try:
            connection = connect(client, node)
            if connection.leads():
                return node, connection
            keep(client, node, connection)
        except OSError:
            continue
    raise ConnectionError("no node says that it leads")


def where(key: str) -> Json:
    return {"table": "Pair", "where": [["key", "==", key]]}


def select(key: str) -> Json:
    return {"op": "select", **where(key), "columns": ["value"]}


def expect(key: str, value: int | None) -> Json:
    """Aborts the transaction with the error "timed out", unless the key has this value."""
    rows = [] if value is None else [{"value": value}]
    return {"op": "wait", "timeout": 0, **where(key), "columns": ["value"], "until": "==", "rows": rows}


def put(key: str, value: int) -> list[Json]:
    return [{"op": "delete", **where(key)}, {"op": "insert", "table": "Pair", "row": {"key": key, "value": value}}]


def transaction(request: Json, is_from_copy: bool) -> list[Json]:
    f, key, value = request["f"], request["key"], request["value"]
    if f == "write":
        return put(key, value)
    if f == "cas":
        return [expect(key, value[0]), *put(key, value[1])]
    if f == "add":
        return [{"op": "mutate", **where(key), "mutations": [["value", "+=", value]]}, select(key)]
    if is_from_copy:
        return [select(key)]
    # A transaction that changes something is ordered by the leader, and what it read holds at that moment.
    mark = {"op": "insert", "table": "Reads", "row": {"count": request["id"] % 1_000_000}}
    return [{"op": "delete", "table": "Reads", "where": []}, mark, select(key)]


def perform(request: Json) -> Json:
    client, node, f, key = request["client"], request["node"], request["f"], request["key"]
    is_local = request["reads"] == "local"
    try:
        at_leader = f == "read" and READS == "leader" and not is_local
        node, connection = find_leader(client, node) if at_leader else (node, connect(client, node))
        if f == "add" and key not in counters:
            created = connection.call("transact", ["KV", expect(key, None), *put(key, 0)], ANSWER_SECONDS)
            if errors(created) not in ([], ["timed out"]):
                raise RuntimeError(errors(created))
            counters.add(key)
    except (OSError, RuntimeError) as error:
        return {"type": "fail", "error": f"not sent: {error}"}
    results = connection.call("transact", ["KV", *transaction(request, at_leader or is_local)], ANSWER_SECONDS)
    keep(client, node, connection)
    if problems := errors(results):
        is_other_value = f == "cas" and problems == ["timed out"]
        why = "the key has another value" if is_other_value else json.dumps(problems)
        return {"type": "fail" if is_other_value else "info", "node": node, "error": why}
    if f in ("write", "cas"):
        return {"type": "ok", "node": node}
    rows = results[-1]["rows"]
    if f == "add" and not rows:
        return {"type": "fail", "node": node, "error": "the node has no row for the counter"}
    return {"type": "ok", "node": node, "value": rows[0]["value"] if rows else None}


def errors(results: list[Json | None]) -> list[str]:
    return [result["error"] for result in results if result and "error" in result]


def control(request: Json, command: str) -> str:
    """Does what `ovs-appctl` does, without a process for each call."""
    connection = Connection(socket.AF_UNIX, f"{SOCKETS}/{request['node']}.ctl")
    return str(connection.call(command, ["KV"], request["timeout_ms"] / 1000))


def status(request: Json) -> Json:
    text = control(request, "cluster/status")
    fields = dict(re.findall(r"^([\w ]+): (.*)$", text, re.MULTILINE))
    servers = dict(re.findall(r"\((\w{4}) at tcp:(\S+)\)", text))
    leader = fields["Server ID"][:4] if fields["Leader"] == "self" else fields["Leader"]
    first, end = json.loads(fields["Log"])
    return {
        "leader": servers.get(leader) if fields["Status"] == "cluster member" else None,
        "term": int(fields["Term"]),
        "applied": end - 1 - int(fields["Entries not yet applied"]),
        "snapshot": first - 1,
    }


def answer(request: Json) -> Json:
    addresses[request["node"]] = request["address"]
    if request["f"] == "status":
        return {"type": "ok", "value": status(request)}
    if request["f"] == "compact":
        control(request, "ovsdb-server/compact")
    elif request["f"] == "open":
        idle[request["client"]] = {}
    elif request["f"] == "close":
        idle.pop(request["client"], None)
    else:
        return perform(request)
    return {"type": "ok"}


def serve(request: Json) -> None:
    try:
        result = answer(request)
    except (OSError, RuntimeError, KeyError) as error:
        result = {"type": "info", "error": repr(error)}
    with printing:
        print(json.dumps({"id": request["id"], **result}), flush=True)


for line in sys.stdin:
    threading.Thread(target=serve, args=(json.loads(line),), daemon=True).start()
