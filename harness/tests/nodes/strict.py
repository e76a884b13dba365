#!/usr/bin/env python3
"""A single node for all of Maelstrom's workloads but kafka. It ends at the first request that Maelstrom would not have sent.

Its arguments are the workload, and perhaps a mistake to make.
"""

import json
import os
import re
import sys
import traceback
from typing import Any

Body = dict[str, Any]
workload, mistake = (*sys.argv[1:], "")[:2]
store: dict[int, Any] = {}
added: list[int] = []
last_ids: dict[str, int] = {}
neighbours: list[str] | None = None


def small(value: Any, least: int, most: int) -> int:
    assert type(value) is int and least <= value <= most, value
    return value


def register(kind: str, key: int, body: Body) -> Body:
    if kind == "write":
        store[key] = small(body.pop("value"), 0, 4)
        return {}
    old, new = (small(body.pop(name), 0, 4) if kind == "cas" else 0 for name in ("from", "to"))
    if key not in store or (kind == "cas" and mistake == "no-such-key"):
        return {"type": "error", "code": 20}
    if kind == "read":
        return {"value": store[key]}
    if store[key] != old or mistake == "other-value":
        return {"type": "error", "code": 22}
    store[key] = new
    return {}


def step(f: str, key: int, value: Any) -> list[Any]:
    small(key, 0, 10_000)
    if f == "r":
        assert value is None
        return [f, key, store.get(key, 0 if mistake == "zero" else None)]
    assert f == {"txn-rw-register": "w", "txn-list-append": "append"}[workload]
    store[key] = small(value, 1, 16) if f == "w" else [*store.get(key, []), small(value, 1, 16)]
    return [f, key + (mistake == "other-steps"), value]


def answer(kind: str, body: Body) -> Body:
    """Takes the members that the request must have out of it."""
    global neighbours
    match workload, kind:
        case _, "init":
            del body["node_id"], body["node_ids"]
        case "echo", "echo":
            assert re.fullmatch(r"Please echo \d{1,3}", body["echo"])
            if mistake == "changed":
                open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
            return {"echo": body.pop("echo") + "!" * (mistake == "changed")}
        case "unique-ids", "generate":
            added.append(0)
            return {"id": None if mistake == "null" else 10**30 + len(added)}
        case "broadcast", "topology":
            assert neighbours is None
            (neighbours,) = body.pop("topology").values()
        case "broadcast", "broadcast":
            assert neighbours == []
            added.append(small(body.pop("message"), 0, 10_000))
        case "broadcast", "read":
            return {"messages": added or None}
        case "g-set", "add":
            added.append(small(body.pop("element"), 0, 10_000))
        case "g-set", "read":
            return {"value": list(set(added))}
        case "g-counter" | "pn-counter", "add":
            added.append(small(body.pop("delta"), -5 * (workload == "pn-counter"), 4))
        case "g-counter" | "pn-counter", "read":
            return {"value": sum(added)}
        case "lin-kv", "read" | "write" | "cas":
            return register(kind, small(body.pop("key"), 0, 10_000), body)
        case "txn-rw-register" | "txn-list-append", "txn":
            return {"txn": [step(*asked) for asked in body.pop("txn")]}
        case _:
            raise NotImplementedError(kind)
    return {}


for line in sys.stdin:
    message = json.loads(line)
    client, request = message["src"], message["body"]
    request_type, msg_id = request.pop("type"), request.pop("msg_id")
    assert re.fullmatch(r"c\d+", client) and msg_id == last_ids.get(client, 0) + 1, line
    last_ids[client] = msg_id
    reply = {"type": f"{request_type}_ok", "in_reply_to": msg_id}
    try:
        reply |= answer(request_type, request)
        assert not request, line
    except NotImplementedError:
        traceback.print_exc()
        reply |= {"type": "error", "code": 10, "text": "not for this workload"}
    print(json.dumps({"src": message["dest"], "dest": client, "body": reply}), flush=True)
