#!/usr/bin/env python3
"""A node with one habit, its first argument, that can tell Partita from Maelstrom."""

import asyncio
import os
import socket
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "examples" / "maelstrom"))
from node import CRASH, Body, Error, Request, node

habit = sys.argv[1]
values: list[int] = []
logs: dict[str, list[int]] = {}
committed: dict[str, int] = {}


@node.on("echo")
async def echo(request: Request) -> Body:
    if habit == "connects":
        socket.create_connection(("127.0.0.1", int(sys.argv[2]))).close()
    values.append(0)
    if habit == "lies-and-panics" and len(values) > 1:
        panic()
    return {"echo": request["echo"] if habit == "connects" else "?"}


@node.on("generate")
async def generate(request: Request) -> Body:
    if request["msg_id"] == 2:
        raise Error(CRASH, "an unknown outcome")
    return {"id": [node.name, request["msg_id"]]}


def panic() -> None:
    frames = "main.f()\n\t/a/n.go:23 +0x4\ncreated by main.main in goroutine 1\n\t/a/n.go:20 +0x15b"
    print(f"panic: no luck\n\ngoroutine 7 [running]:\n{frames}", file=sys.stderr, flush=True)
    os._exit(2)


@node.on("topology")
async def topology(_: Request) -> Body:
    return {}


@node.on("broadcast")
async def broadcast(request: Request) -> Body:
    if habit == "panics" and values:
        panic()
    values.append(request["message"])
    for name in node.names if habit == "repeats" else node.peers:
        node.send(name, {"type": "tell", "value": request["message"]})
    return {}


@node.on("tell")
async def tell(request: Request) -> Body:
    values.append(request["value"])
    return {}


@node.every(0.05)
async def beat() -> None:
    if habit == "beats":
        node.send(node.name, {"type": "beat"})


async def store_later() -> None:
    """So the last writes come after all reads of the load, and the node that writes first is behind."""
    await asyncio.sleep(3)
    await node.call("seq-kv", {"type": "write", "key": node.name, "value": sum(values)}, 60)


@node.on("add")
async def add(request: Request) -> Body:
    values.append(request["delta"])
    if len(values) == 1:
        node.spawn(store_later())
    return {}


@node.on("read")
async def read(request: Request) -> Body:
    if not habit.endswith("seq-kv"):
        return {"messages": values}
    if habit == "refreshes-seq-kv":
        await node.call("seq-kv", {"type": "write", "key": request.sender, "value": request["msg_id"]}, 60)
    try:
        theirs = (await node.call("seq-kv", {"type": "read", "key": node.peers[0]}, 60))["value"]
    except Error:
        theirs = 0
    return {"value": sum(values) + theirs}


@node.on("send")
async def send(request: Request) -> Body:
    log = logs.setdefault(request["key"], [])
    log.append(request["msg"])
    return {"offset": len(log) - 1}


@node.on("poll")
async def poll(request: Request) -> Body:
    return {"msgs": {key: list(enumerate(logs.get(key, [])))[first:] for key, first in request["offsets"].items()}}


@node.on("commit_offsets")
async def commit_offsets(request: Request) -> Body:
    if habit != "forgets":
        committed.update(request["offsets"])
    return {}


@node.on("list_committed_offsets")
async def list_committed_offsets(request: Request) -> Body:
    return {"offsets": {key: committed[key] for key in request["keys"] if key in committed}}


node.run()
