#!/usr/bin/env python3
"""Workload txn-rw-register: transactions of reads and writes. A step is [function, key, value].

Next: two of these nodes never see each other's writes, which only the weak isolation levels allow. Send each
transaction's last writes to the peers, with a timestamp that decides which write wins.
"""

from node import Body, Request, node

store: dict[int, int] = {}


@node.on("txn")
async def txn(request: Request) -> Body:
    steps = []
    for function, key, value in request["txn"]:
        if function == "w":
            store[key] = value
        steps.append([function, key, store.get(key)])
    return {"txn": steps}


node.run()
