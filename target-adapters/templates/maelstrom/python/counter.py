#!/usr/bin/env python3
"""Workloads g-counter and pn-counter: in the end, every node must read the sum of all deltas.

Next: this node counts only what it was told itself. Keep the total in the service seq-kv, and change it with cas. Or
keep a total for each node, and gossip them. In pn-counter deltas can be negative: which of two copies is the newer?
"""

from node import Body, Request, node

total = 0


@node.on("add")
async def add(request: Request) -> Body:
    global total
    total += request["delta"]
    return {}


@node.on("read")
async def read(request: Request) -> Body:
    return {"value": total}


node.run()
