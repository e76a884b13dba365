"""All nodes of `flawed.py` as a host, with the journal in memory and heartbeats as messages.

It needs the `host.py` of the sample beside it.
"""

import json
import sys
from typing import Any

from flawed import ELECTION_TIMEOUT, Refused, Replica
from host import Io, Status, main

TICK_US = 10_000
# No node has this number, so no fault reaches its disk.
SHARED_DISK = 0


class Node:
    """The library's world, and the simulator's node."""

    def __init__(self, io: Io) -> None:
        self.io, self.name, self.is_restart = io, f"n{io.number}", bool(io.records())
        self.journal, self.lines_read = io.run.disks.setdefault(SHARED_DISK, []), 0
        self.heard = {f"n{it}": float("-inf") for it in io.founders if it != io.number}
        # The library starts once its disk says that it has.
        self.replica: Replica | None = None
        if not self.is_restart:
            io.store("started")
        io.when_stored(self.start)

    def start(self) -> None:
        self.replica = Replica(self, self.io.variables["flaws"], self.io.variables["password"])

    def now(self) -> float:
        """The library's timeout is fixed, so its time is scaled."""
        return self.io.run.now_us / (self.io.election_ticks * TICK_US) * ELECTION_TIMEOUT

    def append(self, line: str) -> None:
        self.journal.append(line)

    def new_lines(self) -> list[str]:
        lines, self.lines_read = self.journal[self.lines_read :], len(self.journal)
        return lines

    def send_heartbeat(self) -> None:
        for peer in self.io.founders:
            if peer != self.io.number:
                self.io.send(peer, "Heartbeat", None)

    def heartbeats(self) -> dict[str, float]:
        return self.heard

    def log(self, text: str) -> None:
        self.io.log(text)

    def die(self, last_words: str, code: int) -> None:
        print("panic", self.io.number, flush=True)
        print(last_words, file=sys.stderr)
        sys.exit(code)

    def tick(self) -> None:
        if self.replica:
            self.replica.tick()

    def receive(self, sender: int, message: Any) -> None:
        self.heard[f"n{sender}"] = self.now()

    def request(self, request: int, call: str, arguments: list[str]) -> None:
        try:
            if not self.replica:
                self.io.answer(request, "fail", "starting")
            elif call == "read":
                self.io.answer(request, "ok", json.dumps(self.replica.read(arguments[0], is_list=True)))
            else:
                self.replica.write(arguments[0], {"element": int(arguments[1])})
                self.io.answer(request, "ok")
        except Refused as refusal:
            self.io.answer(request, "fail", str(refusal))

    def status(self) -> Status:
        if not self.replica:
            return Status("follower", 0, 0, self.io.founders)
        status = self.replica.status()
        role = "leader" if status["leader"] == self.name else "follower"
        return Status(role, status["term"], status["position"], self.io.founders)


main(Node)
