#!/usr/bin/env python3
"""Workload g-counter, with the total in the service seq-kv. The nodes keep nothing.

seq-kv is sequentially consistent: it may show a node an old state for ever, but none older than that node's last write.
"""

import secrets

from node import NO_SUCH_KEY, PRECONDITION_FAILED, Body, Error, Request, node


async def total() -> int:
    # A write that changes something lands on the newest state, so the read after it is fresh.
    await node.call("seq-kv", {"type": "write", "key": node.name, "value": secrets.token_hex(8)})
    try:
        return int((await node.call("seq-kv", {"type": "read", "key": "total"}))["value"])
    except Error as error:
        if error.code == NO_SUCH_KEY:
            return 0
        raise


@node.on("add")
async def add(request: Request) -> Body:
    while True:
        old = await total()
        change = {"key": "total", "from": old, "to": old + request["delta"], "create_if_not_exists": True}
        try:
            await node.call("seq-kv", {"type": "cas", **change})
            return {}
        except Error as error:
            # Only a refusal is safe to retry: after a timeout, the delta may be in already.
            if error.code != PRECONDITION_FAILED:
                raise


@node.on("read")
async def read(request: Request) -> Body:
    return {"value": await total()}


node.run()
