#!/usr/bin/env python3
"""Workload pn-counter, as a CRDT: for each node, what it has added and what it has subtracted.

Each of these totals has one writer and only grows, so of two copies the greater is the newer. A node's net total
would not do: it also shrinks.
"""

from collections import Counter

from node import Body, Request, node

added: Counter[str] = Counter()
subtracted: Counter[str] = Counter()


@node.on("add")
async def add(request: Request) -> Body:
    totals = added if request["delta"] >= 0 else subtracted
    totals[node.name] += abs(request["delta"])
    return {}


@node.on("read")
async def read(request: Request) -> Body:
    return {"value": added.total() - subtracted.total()}


@node.on("merge")
async def merge(request: Request) -> Body:
    for ours, theirs in (added, request["added"]), (subtracted, request["subtracted"]):
        for name, total in theirs.items():
            ours[name] = max(ours[name], total)
    return {}


@node.every(0.5)
async def gossip() -> None:
    for peer in node.peers:
        node.send(peer, {"type": "merge", "added": added, "subtracted": subtracted})


node.run()
