#!/usr/bin/env python3
"""Workload txn-list-append, strictly serializable: all nodes run all transactions, in the order of one log.

The service lin-kv decides what is in each slot of the log. Let the nodes decide that among themselves, and you have Raft.
"""

import asyncio
from typing import Any

from node import PRECONDITION_FAILED, Body, Error, Request, node

Steps = list[list[Any]]

lists: dict[int, list[int]] = {}
next_slot = 0
one_at_a_time = asyncio.Lock()


def apply(steps: Steps) -> Steps:
    global next_slot
    next_slot += 1
    results = []
    for function, key, value in steps:
        if function == "append":
            lists[key] = [*lists.get(key, []), value]
        results.append([function, key, lists.get(key) if function == "r" else value])
    return results


async def claim(slot: int, steps: Steps) -> bool:
    """Puts a transaction into a slot, unless another is there."""
    try:
        await node.call("lin-kv", {"type": "cas", "key": slot, "from": [], "to": steps, "create_if_not_exists": True})
        return True
    except Error as error:
        if error.code == PRECONDITION_FAILED:
            return False
        raise


@node.on("txn")
async def txn(request: Request) -> Body:
    async with one_at_a_time:
        # Reads take a slot too: that is how a node knows that it has missed nothing.
        while not await claim(next_slot, request["txn"]):
            taken = await node.call("lin-kv", {"type": "read", "key": next_slot})
            apply(taken["value"])
        return {"txn": apply(request["txn"])}


node.run()
