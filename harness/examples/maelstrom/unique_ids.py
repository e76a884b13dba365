#!/usr/bin/env python3
"""Workload unique-ids, without any messages between nodes, so that no partition can stop it.

The name tells nodes apart, the counter requests, and a random word the lives of a node that is killed and restarted.
"""

import itertools
import secrets

from node import Body, Request, node

life = secrets.token_hex(8)
counter = itertools.count()


@node.on("generate")
async def generate(request: Request) -> Body:
    return {"id": f"{node.name}-{life}-{next(counter)}"}


node.run()
