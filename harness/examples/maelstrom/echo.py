#!/usr/bin/env python3
"""Workload echo: answer each request with what it carried.

There is nothing to improve here. Next: the workload unique-ids.
"""

from node import Body, Request, node


@node.on("echo")
async def echo(request: Request) -> Body:
    return {"echo": request["echo"]}


node.run()
