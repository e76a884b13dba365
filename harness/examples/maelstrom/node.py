"""What every node needs to speak Maelstrom's protocol: one JSON message a line, on standard input and output.

Standard output belongs to the protocol, so print to standard error. Only one handler runs at a time, until its next
`await`: the code between two of them needs no lock.
"""

import asyncio
import itertools
import json
import os
import sys
import traceback
from collections.abc import Callable, Coroutine
from typing import Any

Body = dict[str, Any]

# After these errors, the request may still take effect.
TIMEOUT = 0
CRASH = 13
# After these, it never does.
NOT_SUPPORTED = 10
UNAVAILABLE = 11
NO_SUCH_KEY = 20
PRECONDITION_FAILED = 22
CONFLICT = 30


class Error(Exception):
    """An error reply. `call` raises those it gets, and a handler that raises one sends it."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


class Request(Body):
    """The body of a message, and who sent it."""

    def __init__(self, sender: str, body: Body) -> None:
        super().__init__(body)
        self.sender = sender


Handler = Callable[[Request], Coroutine[None, None, Body]]
Timer = Callable[[], Coroutine[None, None, None]]


class Node:
    """This process, as a member of the cluster. Its `name`, and the `names` of all nodes, arrive before any request."""

    def __init__(self) -> None:
        self.name = ""
        self.names: list[str] = []
        self._handlers: dict[str, Handler] = {"init": self._init}
        self._timers: list[tuple[float, Timer]] = []
        self._replies: dict[int, asyncio.Future[Body]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        # A restarted node must not take a late reply to its former self for the reply to a new call.
        self._ids = itertools.count(int.from_bytes(os.urandom(5), "big"))

    @property
    def peers(self) -> list[str]:
        """The other nodes."""
        return [name for name in self.names if name != self.name]

    def on(self, kind: str) -> Callable[[Handler], Handler]:
        """Decorates the handler of a type of message. It returns the members of the reply, whose type is KIND_ok."""
        return lambda handler: self._handlers.setdefault(kind, handler)

    def every(self, seconds: float) -> Callable[[Timer], None]:
        """Decorates a function to run again and again, with this pause in between."""
        return lambda timer: self._timers.append((seconds, timer))

    def send(self, to: str, body: Body) -> None:
        """Sends a message, which may get lost. Without a `msg_id`, it gets no reply."""
        sys.stdout.write(json.dumps({"src": self.name, "dest": to, "body": body}) + "\n")
        sys.stdout.flush()

    async def call(self, to: str, body: Body, timeout: float = 1.0) -> Body:
        """Sends a request to a node or a service, and waits for the reply."""
        number = next(self._ids)
        answer = self._replies[number] = asyncio.get_running_loop().create_future()
        self.send(to, {**body, "msg_id": number})
        await asyncio.wait([answer], timeout=timeout)
        del self._replies[number]
        if not answer.done():
            raise Error(TIMEOUT, f"{to} did not answer")
        reply: Body = answer.result()
        if reply["type"] == "error":
            raise Error(reply["code"], reply.get("text", ""))
        return reply

    def spawn(self, work: Coroutine[None, None, None]) -> None:
        """Starts work without waiting for it."""
        task = asyncio.create_task(work)
        # The event loop holds its tasks only weakly.
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def run(self) -> None:
        """Handles messages until standard input ends."""
        asyncio.run(self._receive())

    async def _receive(self) -> None:
        lines = asyncio.StreamReader(limit=2**30)
        await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
        async for line in lines:
            message = json.loads(line)
            body = message["body"]
            if "in_reply_to" not in body:
                self.spawn(self._handle(Request(message["src"], body)))
            elif (answer := self._replies.get(body["in_reply_to"])) and not answer.done():
                answer.set_result(body)

    async def _handle(self, request: Request) -> None:
        kind = request["type"]
        try:
            if kind not in self._handlers:
                raise Error(NOT_SUPPORTED, f"no handler for {kind}")
            reply = {"type": f"{kind}_ok", **await self._handlers[kind](request)}
        except Error as error:
            reply = {"type": "error", "code": error.code, "text": str(error)}
        except Exception as error:  # noqa: BLE001
            traceback.print_exc()
            reply = {"type": "error", "code": CRASH, "text": repr(error)}
        if "msg_id" in request:
            self.send(request.sender, {**reply, "in_reply_to": request["msg_id"]})

    async def _init(self, request: Request) -> Body:
        self.name, self.names = request["node_id"], request["node_ids"]
        for seconds, timer in self._timers:
            self.spawn(self._repeat(seconds, timer))
        return {}

    async def _repeat(self, seconds: float, timer: Timer) -> None:
        while True:
            await asyncio.sleep(seconds)
            await timer()


node = Node()
