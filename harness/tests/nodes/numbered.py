#!/usr/bin/env python3
"""A node that tests the network. It sends numbered messages to its peers, never twice, and logs what came, as JSON. It passes
clients' requests on to the service lin-kv.

`numbered.py burst COUNT` sends that many to each peer, and a very long one, before it answers `init`; clients are served once
all have come. `numbered.py steady` sends one before each request that it serves. `numbered.py endless` never ends a line."""

import json
import sys
import time
from typing import Any

LONG = 1_000_000
mode = sys.argv[1]
count = int(sys.argv[2]) if mode == "burst" else 0
me = ""
sent = 0
came: dict[str, list[int]] = {}
quickest_ms = float("inf")
requests: list[dict[str, Any]] = []


def send(src: str, dest: str, body: dict[str, Any]) -> None:
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def send_next(padding: int = 0) -> None:
    global sent
    for peer in came:
        send(me, peer, {"type": "numbered", "number": sent, "padding": "x" * padding, "at": time.monotonic()})
    sent += 1


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        me = body["node_id"]
        came = {peer: [] for peer in body["node_ids"] if peer != me}
        for number in range(count):
            send_next(LONG if number == 1 else 0)
        send(me, message["src"], {"type": "init_ok", "in_reply_to": body["msg_id"]})
    elif body["type"] == "numbered":
        assert len(body["padding"]) == (LONG if count and body["number"] == 1 else 0)
        came[message["src"]].append(body["number"])
        quickest_ms = min(quickest_ms, 1000 * (time.monotonic() - body["at"]))
    else:
        requests.append(message)
    while requests and all(len(numbers) >= count for numbers in came.values()):
        while mode == "endless":
            print("x" * LONG, end="")
        if mode == "steady":
            send_next()
        # Of the numbers up to the highest from each peer.
        missing = {peer: max(numbers, default=-1) + 1 - len(set(numbers)) for peer, numbers in came.items()}
        seen = {"came": sum(map(len, came.values())), "missing": missing, "quickest_ms": min(quickest_ms, 1e9)}
        sys.stderr.write(json.dumps(seen) + "\n")
        request = requests.pop()
        send(request["src"], "lin-kv", request["body"])
