#!/usr/bin/env python3
"""Workload broadcast: gossip through one hub, in batches that are sent again until they are acknowledged.

The suggested grid of 25 nodes is eight hops across; a star is two. The price: while the hub is cut off, nothing spreads.
"""

from collections import defaultdict

from node import Body, Error, Request, node

# A longer pause makes for fewer messages, and later ones.
PAUSE = 0.05

seen: set[int] = set()
unsent: defaultdict[str, set[int]] = defaultdict(set)


def neighbours() -> list[str]:
    hub = node.names[0]
    return node.peers if node.name == hub else [hub]


def learn(messages: set[int], sender: str) -> None:
    news = messages - seen
    seen.update(news)
    for peer in neighbours():
        if news and peer != sender:
            unsent[peer] |= news


async def deliver(peer: str, batch: set[int]) -> None:
    try:
        await node.call(peer, {"type": "gossip", "messages": list(batch)})
    except Error:
        unsent[peer] |= batch


@node.every(PAUSE)
async def flush() -> None:
    while unsent:
        node.spawn(deliver(*unsent.popitem()))


@node.on("topology")
async def topology(request: Request) -> Body:
    return {}


@node.on("broadcast")
async def broadcast(request: Request) -> Body:
    learn({request["message"]}, request.sender)
    return {}


@node.on("gossip")
async def gossip(request: Request) -> Body:
    learn(set(request["messages"]), request.sender)
    return {}


@node.on("read")
async def read(request: Request) -> Body:
    return {"messages": list(seen)}


node.run()
