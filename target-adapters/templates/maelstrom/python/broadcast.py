#!/usr/bin/env python3
"""Workload broadcast: a message that one node has acknowledged must reach all nodes in the end.

Next: this node tells nobody. Pass each new message on to the neighbours. Then send it again until they acknowledge it,
because a partition loses messages.
"""

from node import Body, Request, node

seen: set[int] = set()
neighbours: list[str] = []


@node.on("topology")
async def topology(request: Request) -> Body:
    neighbours[:] = request["topology"].get(node.name, [])
    return {}


@node.on("broadcast")
async def broadcast(request: Request) -> Body:
    seen.add(request["message"])
    return {}


@node.on("read")
async def read(request: Request) -> Body:
    return {"messages": list(seen)}


node.run()
