#!/usr/bin/env python3
"""Workload unique-ids: no two replies may have the same id, which can be any JSON value.

Next: every node counts from 0, so two nodes collide. Tell them apart without messages, which a partition would stop.
"""

import itertools

from node import Body, Request, node

counter = itertools.count()


@node.on("generate")
async def generate(request: Request) -> Body:
    return {"id": next(counter)}


node.run()
