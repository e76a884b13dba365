#!/usr/bin/env python3
"""Workload g-set: a set that only grows. In the end, every node must have every acknowledged element.

Next: this node tells nobody. Send the whole set to the peers every half second, and merge what they send.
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


node.run()
