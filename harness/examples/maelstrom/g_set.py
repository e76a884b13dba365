#!/usr/bin/env python3
"""Workload g-set, as a CRDT: each node keeps sending its whole set to the others, who take the union.

A union doesn't care about order or repetition, and the next message makes up for a lost one. So nothing is acknowledged.
"""

from node import Body, Request, node

elements: set[int] = set()


@node.on("add")
async def add(request: Request) -> Body:
    elements.add(request["element"])
    return {}


@node.on("read")
async def read(request: Request) -> Body:
    return {"value": list(elements)}


@node.on("merge")
async def merge(request: Request) -> Body:
    elements.update(request["elements"])
    return {}


@node.every(0.5)
async def gossip() -> None:
    for peer in node.peers:
        node.send(peer, {"type": "merge", "elements": list(elements)})


node.run()
