"""The host on which the stored scenarios were recorded. They repeat only as long as it stays as it is.

Node 1 always leads, and alone keeps the lists. The variable `flaw` chooses a bug.
"""

import json
import sys
from dataclasses import dataclass, field

TICK_US = 10_000
LAG_MAX_US = 150_000


@dataclass
class Cluster:
    voters: int = 0
    flaw: str = ""
    now_us: int = 0
    # The time by the ticks of node 1.
    own_us: int = 0
    disk: list[tuple[str, int]] = field(default_factory=list)
    memory: list[tuple[str, int]] = field(default_factory=list)
    # The appends that are not durable yet, by their requests. Only the first is being written.
    waiting: list[tuple[int, tuple[str, int]]] = field(default_factory=list)

    def start(self, node: int) -> None:
        if node == 1:
            self.memory, self.own_us = list(self.disk), self.now_us
        voters = ",".join(str(it + 1) for it in range(self.voters))
        print("status", node, "leader" if node == 1 else "follower", 1, 0, voters, "-")

    def tick(self) -> None:
        self.own_us += TICK_US
        if self.flaw == "lease" and self.now_us - self.own_us > LAG_MAX_US:
            raise RuntimeError("the lease has outlived its time")

    def append(self, request: int, entry: tuple[str, int]) -> None:
        self.waiting.append((request, entry))
        if len(self.waiting) == 1:
            print("store", 1, request)
        if self.flaw == "unsynced":
            self.commit(request, entry)

    def stored(self) -> None:
        request, entry = self.waiting.pop(0)
        self.disk.append(entry)
        if self.flaw != "unsynced":
            self.commit(request, entry)
        if self.waiting:
            print("store", 1, self.waiting[0][0])

    def commit(self, request: int, entry: tuple[str, int]) -> None:
        self.memory.append(entry)
        print("answer", request, "ok")

    def carry_out(self, command: str, words: list[str]) -> None:
        if command == "time":
            self.now_us = int(words[0])
        elif command == "start":
            self.start(int(words[0]))
        elif command == "stored":
            self.stored()
        elif words[0] != "1":
            if command in ("append", "read"):
                print("answer", words[1], "fail this node does not lead")
        elif command == "tick":
            self.tick()
        elif command == "crash":
            self.disk += [entry for request, entry in self.waiting if str(request) in words[1:]]
            self.waiting = []
        elif command == "append":
            self.append(int(words[1]), (words[2], int(words[3])))
        elif command == "read":
            print("answer", words[1], "ok", json.dumps([value for key, value in self.memory if key == words[2]]))


def main() -> None:
    print("host 1 tick", flush=True)
    cluster = Cluster()
    for line in sys.stdin:
        command, _, rest = line.strip().partition(" ")
        if command == "begin":
            settings = json.loads(rest)
            cluster = Cluster(settings["voters"], settings["variables"]["flaw"])
        elif command == "flush":
            print("done", flush=True)
        else:
            cluster.carry_out(command, rest.split())


if __name__ == "__main__":
    main()
