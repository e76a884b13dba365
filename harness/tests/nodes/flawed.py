"""A library whose nodes replay one shared journal, so it is linearizable. Each of its flaws has a switch.

It keeps registers and lists, and reaches time, the journal and its peers only through a `World`. `flawed_server.py` and
`flawed_host.py` each give it one.
"""

import itertools
import json
import os
import zlib
from collections.abc import Iterable
from typing import Any, Protocol

# A leader that has been silent for so many seconds is replaced.
ELECTION_TIMEOUT = 0.7
INVENTED = 987654321


class World(Protocol):
    name: str
    is_restart: bool

    def now(self) -> float:
        """The seconds on a clock that all nodes share."""

    def append(self, line: str) -> None:
        """Adds a line to the journal."""

    def new_lines(self) -> Iterable[str]:
        """The lines of the journal that this process has not read yet."""

    def send_heartbeat(self) -> None: ...

    def heartbeats(self) -> dict[str, float]:
        """When each peer was last heard."""

    def log(self, text: str) -> None: ...

    def die(self, last_words: str, code: int) -> None: ...


class Refused(Exception):
    """The request has had no effect."""


class Replica:
    def __init__(self, world: World, flaws: str, password: str) -> None:
        """`flaws` is `FLAW+FLAW=NUMBER...`."""
        self.world, self.name, self.password, self.began = world, world.name, password, world.now()
        self.flaws = {name: number for name, _, number in (it.partition("=") for it in flaws.split("+"))}
        self.values: dict[str, Any] = {}
        self.former: dict[str, Any] = {}
        self.writers: dict[str, str] = {}
        self.done: dict[str, bool] = {}
        self.leader: str | None = None
        self.term, self.elected, self.position, self.sum = 1, 0.0, 0, 0
        self.first_write: float | None = None
        self.stuck_at: dict[str, int] = {}
        self.ids = itertools.count()
        if "amnesia" in self.flaws:
            list(world.new_lines())
        if "tells-password" in self.flaws:
            world.log(f"logging in with {password}")
        self.replay()

    def replay(self) -> None:
        for line in self.world.new_lines():
            entry = json.loads(line)
            self.position, self.sum = self.position + 1, zlib.crc32(line.encode(), self.sum)
            if "term" in entry:
                if entry["term"] > self.term:
                    self.term, self.leader, self.elected = entry["term"], entry["node"], entry["time"]
                continue
            key, old = entry["key"], self.values.get(entry["key"])
            self.first_write = self.first_write or entry["time"]
            self.done[entry["id"]] = entry.get("from", old) == old
            if self.done[entry["id"]]:
                self.values[key] = [*(old or []), entry["element"]] if "element" in entry else entry["to"]
                self.former[key], self.writers[key] = old, entry["node"]

    def commit(self, entry: dict[str, Any]) -> bool:
        name = f"{self.name} {self.began} {next(self.ids)}"
        self.world.append(json.dumps(dict(entry, id=name, node=self.name, time=self.world.now())))
        self.replay()
        return self.done.get(name, False)

    def has(self, flaw: str, until: float = float("inf")) -> bool:
        """Whether a flaw acts now. It begins a second after the first write."""
        if flaw not in self.flaws or self.first_write is None:
            return False
        return 1 < self.world.now() - self.first_write < until

    def number(self, flaw: str, default: int) -> int:
        return int(self.flaws.get(flaw) or default)

    def is_led(self) -> bool:
        if self.leader in (None, self.name):
            return self.leader is not None
        heard = max(self.elected, self.world.heartbeats()[str(self.leader)])
        return self.world.now() - heard < ELECTION_TIMEOUT

    def may_stand(self) -> bool:
        """Only leaders and nodes that miss one send heartbeats, so a node that is cut off deposes nobody."""
        are_heard = [self.world.now() - it < ELECTION_TIMEOUT for it in self.world.heartbeats().values()]
        return "no-failover" not in self.flaws and 2 * (sum(are_heard) + 1) > len(are_heard) + 1

    def tick(self) -> None:
        self.replay()
        if self.leader == self.name or not self.is_led():
            self.world.send_heartbeat()
        if not self.is_led() and (self.leader is None or self.may_stand()):
            self.commit({"term": self.term + 1})
        if self.name == "n3" and self.has("exits"):
            self.world.die("fatal: out of luck", 3)
        if self.name == "n3" and self.has("tells-password") and not self.has("tells-password", until=3):
            self.world.die(f"fatal: {self.password} has expired", 3)
        if self.name == "n3" and self.has("assertions"):
            fail_assertions(self.number("assertions", 1))
            del self.flaws["assertions"]

    def status(self) -> dict[str, Any]:
        self.replay()
        status = {"leader": self.leader, "term": self.term, "position": self.position, "sum": self.sum}
        if self.has("two-leaders", until=4):
            status["leader"] = self.name
        if "forgets-term" in self.flaws and self.world.is_restart and self.world.now() - self.began < 1.5:
            status.update(leader=None, term=1)
        if self.name == "n3" and (self.has("diverges") or self.has("diverges-a-while", self.number("diverges-a-while", 7))):
            status["sum"] = self.sum + 1
        if self.name == "n3" and self.has("stuck-replica"):
            self.stuck_at = self.stuck_at or {"position": self.position, "sum": self.sum}
            status.update(self.stuck_at)
        return status

    def admit(self) -> None:
        self.replay()
        if self.has("stops") or "no-failover" in self.flaws and not self.is_led():
            raise Refused("out of service")
        if self.name == "n2" and self.has("tells-password"):
            raise Refused(f"{self.password} was not accepted")

    def read(self, key: str, is_list: bool) -> Any:
        self.admit()
        value = self.values.get(key)
        # The node that has acknowledged the write knows it, and so do all in the end. So nothing looks lost.
        is_stale = self.name == "n2" and self.has("stale-reads", until=self.number("stale-reads", 3))
        if is_stale and self.writers.get(key) not in (None, self.name):
            value = self.former[key]
        if self.has("invents") and self.position % 7 == 0:
            return [*(value or []), INVENTED] if is_list else INVENTED
        return (value or []) if is_list else value

    def write(self, key: str, change: dict[str, Any]) -> bool:
        """The change has an `element` to append, or a value `to` write, perhaps only `from` another."""
        self.admit()
        # A host has only the key `x`.
        is_in_shard = key < "h" or key == "x"
        if is_in_shard and self.has("shard-refuses", until=9):
            raise Refused("read-only")
        if "from" in change and self.name == "n2" and self.has("refuses-swaps"):
            return False
        if "from" not in change and is_in_shard and "shard-drops" in self.flaws:
            return True
        return self.commit(dict(change, key=key))


def fail_assertions(count: int) -> None:
    """Like the SDK of Antithesis, it does nothing if it is given no file."""
    with open(os.environ.get("ANTITHESIS_SDK_LOCAL_OUTPUT", os.devnull), "a") as file:
        for number in range(count):
            names = dict.fromkeys(["id", "message"], f"slot {number} is free")
            kind = {"assert_type": "always", "display_type": "Always", "hit": True, "must_hit": True}
            print(json.dumps({"antithesis_assert": dict(names, **kind, condition=False, location={})}), file=file)
