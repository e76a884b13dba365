#!/usr/bin/env python3
"""Workload kafka: a log for each key. Each message has one offset, and polls skip none.

Next: two of these nodes give one offset to different messages. Keep the logs in the service lin-kv, and append with cas.
"""

from collections import defaultdict

from node import Body, Request, node

logs: defaultdict[str, list[int]] = defaultdict(list)
committed: dict[str, int] = {}


@node.on("send")
async def send(request: Request) -> Body:
    log = logs[request["key"]]
    log.append(request["msg"])
    return {"offset": len(log) - 1}


@node.on("poll")
async def poll(request: Request) -> Body:
    return {"msgs": {key: list(enumerate(logs[key]))[first:] for key, first in request["offsets"].items()}}


@node.on("commit_offsets")
async def commit_offsets(request: Request) -> Body:
    for key, offset in request["offsets"].items():
        committed[key] = max(committed.get(key, 0), offset)
    return {}


@node.on("list_committed_offsets")
async def list_committed_offsets(request: Request) -> Body:
    return {"offsets": {key: committed[key] for key in request["keys"] if key in committed}}


node.run()
