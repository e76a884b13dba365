#!/usr/bin/env python3
"""Workload lin-kv: registers with read, write and compare-and-set. All nodes together must act like one.

Next: each of these nodes has its own registers. Forward all requests to one node. Then replace it when it is cut off,
without losing a write: that is Raft.
"""

from node import NO_SUCH_KEY, PRECONDITION_FAILED, Body, Error, Request, node

store: dict[int, int] = {}


def get(key: int) -> int:
    if key not in store:
        raise Error(NO_SUCH_KEY, "no such key")
    return store[key]


@node.on("read")
async def read(request: Request) -> Body:
    return {"value": get(request["key"])}


@node.on("write")
async def write(request: Request) -> Body:
    store[request["key"]] = request["value"]
    return {}


@node.on("cas")
async def cas(request: Request) -> Body:
    if get(request["key"]) != request["from"]:
        raise Error(PRECONDITION_FAILED, "it has another value")
    store[request["key"]] = request["to"]
    return {}


node.run()
