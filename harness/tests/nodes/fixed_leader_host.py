"""A host in which node 1 always leads, and copies its log to the others. It needs the `host.py` of the sample beside it."""

import json
from functools import partial
from typing import Any

from host import Io, Status, main

LEADER = 1


class Replica:
    def __init__(self, io: Io) -> None:
        self.io = io
        # Each entry is [key, value].
        self.log: list[list[Any]] = io.records()
        self.received = len(self.log)
        # How much of the log each follower has stored.
        self.copied = {it: 0 for it in io.founders if it != LEADER}

    def tick(self) -> None:
        if self.io.number == LEADER:
            for follower, length in self.copied.items():
                if length < len(self.log):
                    self.io.send(follower, "Entries", {"after": length, "entries": self.log[length:]})

    def receive(self, sender: int, message: Any) -> None:
        if self.io.number == LEADER:
            self.copied[sender] = max(self.copied[sender], message["length"])
            return
        for entry in message["entries"][self.received - message["after"] :]:
            self.received += 1
            self.io.store(entry, then=partial(self.log.append, entry))
        self.io.send(LEADER, "Stored", {"length": len(self.log)})

    def request(self, request: int, call: str, arguments: list[str]) -> None:
        if self.io.number != LEADER:
            self.io.answer(request, "fail", "this node does not lead")
        elif call == "read":
            self.io.answer(request, "ok", json.dumps([value for key, value in self.log if key == arguments[0]]))
        else:
            entry = [arguments[0], int(arguments[1])]
            if self.io.variables["sync"] == "1":
                self.io.store(entry, then=partial(self.commit, request, entry))
            else:
                self.io.store(entry)
                self.commit(request, entry)

    def commit(self, request: int, entry: list[Any]) -> None:
        self.log.append(entry)
        self.io.answer(request, "ok")

    def status(self) -> Status:
        role = "leader" if self.io.number == LEADER else "follower"
        return Status(role, term=1, position=len(self.log), voters=self.io.founders)


if __name__ == "__main__":
    main(Replica, commands=[])
