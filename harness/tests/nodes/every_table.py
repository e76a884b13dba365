"""A server for every table of a definition: every_table.py MODE ADDRESS NODE SHARED. A call is POST /TABLE/FUNCTION/KEY/CLIENT.

`correct` is what it says. `broken` mostly acknowledges changes and forgets all but the first few. The other modes show nothing:
`empty` and `unrelated` answer every call with 200 and such a body, and `no-reads` and `no-writes` refuse those calls.
"""

import copy
import json
import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

mode, address, node, shared = sys.argv[1:]
tested = os.environ["TABLE"]
READS = {"read", "contains", "get", "scan", "poll", "status", "checksum", "total"}
lock = threading.Lock()
objects = {}
# What each client follows: it is not part of an object, so it is never forgotten.
positions = {}
changes = 0
leader = Path(shared, "leader")


def register(state, f, value):
    if f == "cas" and state.get("value") != value[0]:
        return {"swapped": False, "seen": state.get("value")}
    if f == "cas":
        state["value"] = value[1]
        return {"swapped": True}
    if f == "write" or (f == "propose" and not state):
        state["value"] = value
    return state.get("value")


def collection(state, f, value):
    items = state.setdefault("items", [])
    if f == "contains":
        return value in items
    if f == "dequeue":
        return items.pop(0) if items else None
    if f in ("append", "enqueue") or (f == "add" and value not in items):
        items.append(value)
    elif f == "remove" and value in items:
        items.remove(value)
    return items if f == "read" else None


def counter(state, f, value):
    state["count"] = state.get("count", 0) + {"add": value, "raise": value, "generate": 1}.get(f, 0)
    return state["count"] * 10 + int(node[1:]) if f == "generate" else state["count"]


def fenced_lock(state, f, value):
    if f == "release":
        return {"done": state.get("holder") == value and bool(state.pop("holder"))}
    if "holder" in state:
        return {"done": False}
    state["holder"] = state["token"] = state.get("token", 0) + 1
    return {"done": True, "token": state["token"]}


def transaction(state, f, steps):
    for step in steps:
        kind, key, value = step
        if kind == "r":
            step[2] = state.get(str(key))
        else:
            state[str(key)] = value if kind == "w" else [*state.get(str(key), []), value]
    return steps


def accounts(state, f, value):
    state.update(state or {"a": 50, "b": 50, "c": 50})
    if f == "read":
        return state
    source, target, amount = value
    if state[source] < amount:
        return {"done": False}
    state[source] -= amount
    state[target] += 0 if mode == "broken" else amount
    return {"done": True}


def ordered_map(state, f, value):
    if f == "put":
        state[value[0]] = value[1]
    elif f == "delete":
        state.pop(value, None)
    return state.get(value) if f == "get" else sorted(state.items()) if f == "scan" else None


def log(state, f, value, client):
    at = positions.setdefault(client, {})
    if f == "assign":
        keys = value["keys"] if isinstance(value, dict) else value
        positions[client] = {key: 0 if isinstance(value, dict) else at.get(key, 0) for key in keys}
        return None
    if f == "send":
        [[_, key, message]] = value
        records = state.setdefault(str(key), [])
        records.append([len(records), message])
        return [["send", key, records[-1]]]
    polled = {key: state.get(str(key), [])[offset:] for key, offset in at.items()}
    at.update({key: at[key] + len(records) for key, records in polled.items()})
    return [["poll", polled]]


def mvcc(state, f, value, client):
    events, watches = state.setdefault("events", []), positions.setdefault(client, [])
    if f == "watch":
        watches[:] = [*([] if value.get("move") else watches), {"revision": len(events) + 1, **value}]
        return None
    if f == "poll":
        responses = []
        for watch in watches:
            new, end = events[watch["revision"] - 1 :], watch.get("end", watch["key"] + "\0")
            watch["revision"] += len(new)
            responses.append({"watch": watch["watch"], "events": [it for it in new if watch["key"] <= it["key"] < end]})
        return [it for it in responses if it["events"]]
    last = next((it["type"] for it in reversed(events) if it["key"] == value["key"]), "delete")
    if f == last == "delete":
        return {"revision": len(events), "deleted": 0}
    events.append({"type": f, "mod": len(events) + 1, **value})
    return {"revision": len(events), "deleted": 1} if f == "delete" else {"revision": len(events)}


def administer(table, value, is_broken):
    name, term = json.loads(leader.read_text()) if leader.exists() else ["n1", 1]
    if table == "change":
        Path(shared, node).write_text(json.dumps([value, term if is_broken else term + 1]))
        Path(shared, node).replace(leader)
    elif table == "maintenance" and is_broken:
        objects.clear()
    elif table == "checksum":
        return {"applied": 5, "sum": node if is_broken else "same"}
    # Only a broken leader gets ahead of its follower.
    applied = 5 + (changes if is_broken and name == node else 0)
    return {"leads": name == node, "leader": name, "term": term, "applied": applied}


def perform(table, f, key, client, value):
    global changes
    is_broken = mode == "broken" and table == tested
    if table in ("status", "checksum", "change", "maintenance"):
        return administer(table, value, is_broken)
    if table == "echo":
        return value + "!" if is_broken else value
    state = objects.setdefault((table, key), {})
    changes += f not in READS
    if is_broken and f not in (*READS, "dequeue", "release") and changes > (2 if f == "propose" else 8):
        state = copy.deepcopy(state)
        # So many lost changes can't all stay unread.
        if changes > 40:
            open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
    if table in ("log", "mvcc"):
        return {"log": log, "mvcc": mvcc}[table](state, f, value, client)
    kinds = {
        "register": register, "write-once-register": register, "counter": counter, "ids": counter, "object": counter,
        "lock": fenced_lock, "multi-register": transaction, "multi-list": transaction, "accounts": accounts,
        "ordered-map": ordered_map,
    }  # fmt: skip
    return kinds.get(table, collection)(state, f, value)


class Server(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        _, table, f, key, client = self.path.split("/")
        value = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        status, how = 200, mode if table == tested else "correct"
        if how == ("no-reads" if f in READS else "no-writes"):
            status, body = 503, "not now"
        elif how in ("empty", "unrelated"):
            # A cluster does not start without a leader.
            known = {"leads": node == "n1", "leader": "n1"} if table == "status" else {}
            body = json.dumps({**known, "greeting": "hello"}) if how == "unrelated" else ""
        else:
            with lock:
                body = json.dumps(perform(table, f, key, client, value))
        self.wfile.write(f"HTTP/1.1 {status} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


host, port = address.split(":")
ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer((host, int(port)), Server).serve_forever()
