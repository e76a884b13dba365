#!/usr/bin/env python3
"""Workload kafka, with each log as a list in the service lin-kv. A message's offset is its place in the list.

Nodes that send to one key compete, and the loser of a compare-and-set tries again. To save those messages, give each key
to one node, and let the others forward to it.
"""

from collections.abc import Callable
from typing import Any

from node import NO_SUCH_KEY, PRECONDITION_FAILED, Body, Error, Request, node


async def get(key: str) -> Any:
    try:
        return (await node.call("lin-kv", {"type": "read", "key": key}))["value"]
    except Error as error:
        if error.code == NO_SUCH_KEY:
            return None
        raise


async def update(key: str, change: Callable[[Any], Any]) -> Any:
    """Changes a value atomically, and returns the new one."""
    while True:
        old = await get(key)
        new = change(old)
        try:
            await node.call("lin-kv", {"type": "cas", "key": key, "from": old, "to": new, "create_if_not_exists": True})
            return new
        except Error as error:
            # Only a refusal is safe to retry: after a timeout, the message may be in the log already.
            if error.code != PRECONDITION_FAILED:
                raise


async def commit(key: str, offset: int) -> None:
    # A slow consumer must not take back what a fast one committed.
    await update(f"committed {key}", lambda old: max(old or 0, offset))


@node.on("send")
async def send(request: Request) -> Body:
    log = await update(f"log {request['key']}", lambda old: [*(old or []), request["msg"]])
    return {"offset": len(log) - 1}


@node.on("poll")
async def poll(request: Request) -> Body:
    messages = {}
    for key, first in request["offsets"].items():
        log = await get(f"log {key}") or []
        messages[key] = list(enumerate(log))[first:]
    return {"msgs": messages}


@node.on("commit_offsets")
async def commit_offsets(request: Request) -> Body:
    for key, offset in request["offsets"].items():
        await commit(key, offset)
    return {}


@node.on("list_committed_offsets")
async def list_committed_offsets(request: Request) -> Body:
    offsets = {key: await get(f"committed {key}") for key in request["keys"]}
    return {"offsets": {key: offset for key, offset in offsets.items() if offset is not None}}


node.run()
