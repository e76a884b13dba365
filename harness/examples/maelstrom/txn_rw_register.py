#!/usr/bin/env python3
"""Workload txn-rw-register, totally available and read committed: a node commits alone, and tells the others later.

All writes of a transaction carry one Lamport timestamp, and the greater timestamp wins. So all nodes order transactions
in the same way, each after those it read from. Reads can be stale and updates lost: no totally available system avoids it.
"""

from node import Body, Error, Request, node

Stamp = tuple[int, str]

clock = 0
store: dict[int, tuple[Stamp, int]] = {}


def install(stamp: Stamp, writes: dict[int, int]) -> None:
    global clock
    clock = max(clock, stamp[0])
    for key, value in writes.items():
        if key not in store or store[key][0] < stamp:
            store[key] = (stamp, value)


async def deliver(peer: str, body: Body) -> None:
    while True:
        try:
            await node.call(peer, body)
            return
        except Error:
            continue


@node.on("txn")
async def txn(request: Request) -> Body:
    # Only the last write to each key leaves the transaction.
    writes: dict[int, int] = {}
    steps = []
    for function, key, value in request["txn"]:
        if function == "w":
            writes[key] = value
        else:
            value = writes.get(key, store[key][1] if key in store else None)
        steps.append([function, key, value])
    if writes:
        install((clock + 1, node.name), writes)
        for peer in node.peers:
            node.spawn(deliver(peer, {"type": "replicate", "clock": clock, "writes": list(writes.items())}))
    return {"txn": steps}


@node.on("replicate")
async def replicate(request: Request) -> Body:
    install((request["clock"], request.sender), dict(request["writes"]))
    return {}


node.run()
