#!/usr/bin/env python3
"""Workload txn-list-append: transactions that read lists and append to them. A step is [function, key, value].

Next: two of these nodes have different lists. Let the service lin-kv put all transactions into one order.
"""

from node import Body, Request, node

lists: dict[int, list[int]] = {}


@node.on("txn")
async def txn(request: Request) -> Body:
    steps = []
    for function, key, value in request["txn"]:
        if function == "append":
            # A new list: an earlier step may have read the old one.
            lists[key] = [*lists.get(key, []), value]
        steps.append([function, key, lists.get(key) if function == "r" else value])
    return {"txn": steps}


node.run()
