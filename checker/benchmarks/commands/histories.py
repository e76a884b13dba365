"""Writes the histories of the benchmarks. Each comes from a simulated store, and is the same every time."""

import itertools
import json
import random
from collections.abc import Iterator
from dataclasses import dataclass
from enum import IntEnum
from pathlib import Path
from typing import Any

Event = dict[str, Any]
# What a client does with one operation. It yields the invocation, then None for each pause, then the completion.
Steps = Iterator[Event | None]

LIST_LENGTH_MAX = 32


@dataclass(frozen=True)
class Registers:
    """Reads, writes and compare-and-sets. With several keys, they are used one after the other."""

    operations: int
    keys: int = 1
    # How many different values there are; 0: each write has its own.
    values: int = 0
    clients: int = 10

    def events(self) -> Iterator[Event]:
        dice = random.Random(1)
        held: dict[int, int] = {}

        def operation(number: int) -> Steps:
            key = number * self.keys // self.operations
            new = dice.randrange(self.values) if self.values else number
            f = dice.choice(["read", "read", "write", "cas"]) if key in held else dice.choice(["read", "write"])
            expected = held.get(key)
            call: Event = {"f": f, "key": key} if self.keys > 1 else {"f": f}
            call["value"] = {"read": None, "write": new, "cas": [expected, new]}[f]
            yield {"type": "invoke", **call}
            is_refused = f == "cas" and held.get(key) != expected
            if f == "read":
                call["value"] = held.get(key)
            elif not is_refused:
                held[key] = new
            yield None
            yield {"type": "fail" if is_refused else "ok", **call}

        events = interleave((operation(number) for number in range(self.operations)), self.clients, dice)
        return ({"index": index, "time": index * 9_973, **event} for index, event in enumerate(events))


@dataclass(frozen=True)
class Deletes:
    """One register with unique values, of 50 clients. One operation in 20 deletes, and one in 50 times out."""

    operations: int
    tags: bool = False
    # One read in the middle returns what the register held 100 changes before.
    stale: bool = False

    def events(self) -> Iterator[Event]:
        dice = random.Random(1)
        past: list[int | None] = [None]
        # What clients were told. Only that can be a condition.
        told: list[int | None] = [None]

        def version(value: int | None) -> str | int | None:
            return f"t{value}" if self.tags and value is not None else value

        def operation(number: int) -> Steps:
            is_stale = self.stale and number == self.operations // 2
            f = "read" if is_stale else dice.choices(["read", "write", "cas", "delete"], [9, 2, 8, 1])[0]
            times_out, expected = number % 50 == 7, told[-1]
            argument: object = {"write": number, "cas": [version(expected), number]}.get(f)
            yield {"type": "invoke", "f": f, "value": argument}
            held = next(it for it in past[-100::-1] if it is not None) if is_stale else past[-1]
            is_refused = f == "cas" and held != expected
            if f != "read" and not is_refused and not (times_out and dice.random() < 0.5):
                past.append(None if f == "delete" else number)
            if not times_out and not is_refused:
                told.append(past[-1])
            yield None
            if times_out or is_refused:
                yield {"type": "info" if times_out else "fail", "f": f, "value": argument}
            elif f == "read":
                yield {"type": "ok", "f": f, "value": [version(held), held] if self.tags and held is not None else held}
            else:
                yield {"type": "ok", "f": f, "value": version(number) if self.tags and f != "delete" else argument}

        return renumbered(interleave((operation(number) for number in range(self.operations)), 50, dice), 50)


@dataclass(frozen=True)
class Strings:
    """Reads, writes and appends of unique strings on ten keys."""

    operations: int
    clients: int
    # One read in the middle returns what its key held long before.
    stale: bool = False

    def events(self) -> Iterator[Event]:
        dice = random.Random(1)
        past = [[""] for _ in range(10)]

        def operation(number: int) -> Steps:
            is_stale = self.stale and number == self.operations // 2
            f = "read" if is_stale else dice.choices(["read", "append", "write"], [4, 5, 1])[0]
            key, text = dice.randrange(len(past)), f"x {number} y"
            yield {"type": "invoke", "f": f, "key": key, "value": None if f == "read" else text}
            held = past[key]
            if f == "read":
                text = held[len(held) // 2] if is_stale else held[-1]
            else:
                held.append(held[-1] + text if f == "append" else text)
            yield None
            yield {"type": "ok", "f": f, "key": key, "value": text}

        return interleave((operation(number) for number in range(self.operations)), self.clients, dice)


@dataclass(frozen=True)
class Lagging:
    """Five values on ten keys. Writes are in real time, and each of 20 clients reads from a replica that lags."""

    operations: int

    def events(self) -> Iterator[Event]:
        dice = random.Random(1)
        states: list[list[int | None]] = [[None] * 10]
        oldest = [0] * 20

        def client(process: int) -> Iterator[Event | None]:
            for _ in range(self.operations // len(oldest)):
                key, value = dice.randrange(10), dice.choice([None, dice.randrange(5)])
                call = {"process": process, "f": "read" if value is None else "write", "key": key}
                yield {"type": "invoke", **call, "value": value}
                lag = dice.randrange(20) if value is None else 0
                if value is not None:
                    states.append([value if at == key else old for at, old in enumerate(states[-1])])
                oldest[process] = max(oldest[process], len(states) - 1 - lag)
                yield None
                yield {"type": "ok", **call, "value": states[oldest[process]][key]}

        running = [client(process) for process in range(len(oldest))]
        while running:
            steps = dice.choice(running)
            if (event := next(steps, {})) == {}:
                running.remove(steps)
            elif event:
                yield event


@dataclass(frozen=True)
class Watches:
    """Watches on one stream, each for a key of its own. A progress notification follows each event."""

    count: int

    def events(self) -> Iterator[Event]:
        def operation(f: str, argument: object, result: object) -> Iterator[Event]:
            yield {"process": 0, "type": "invoke", "f": f, "value": argument}
            yield {"process": 0, "type": "ok", "f": f, "value": result}

        for number in range(self.count):
            yield from operation("watch", {"watch": number, "key": str(number), "revision": 2}, None)
        for number in range(self.count):
            entry, revision = {"key": str(number), "value": number}, {"revision": number + 2}
            yield from operation("put", entry, revision)
            yield from operation("poll", None, [{"watch": number, "events": [{**entry, "mod": number + 2}]}, revision])


@dataclass(frozen=True)
class Maps:
    """Calls of one client on an ordered map: puts, gets, deletes, batches of three, and ranges over ten keys."""

    calls: int
    keys: int

    def events(self) -> Iterator[Event]:
        dice = random.Random(1)
        names = [f"k{number:07}" for number in range(self.keys + 10)]
        held: dict[str, int | None] = {}
        for number in range(self.calls):
            f, at = dice.choice(["put", "put", "get", "get", "delete", "batch", "range"]), dice.randrange(self.keys)
            argument: dict[str, Any] = {"key": names[at]}
            if f == "put":
                argument["value"] = held[names[at]] = number
            elif f == "delete":
                held[names[at]] = None
            elif f == "batch":
                argument = {"value": [[key, number] for key in names[at : at + 3]]}
                held.update(argument["value"])
            elif f == "range":
                argument = {"from": names[at], "to": names[at + 10]}
            entries = [[key, held[key]] for key in names[at : at + 10] if held.get(key) is not None]
            result = {"get": held.get(names[at]), "range": entries}.get(f, argument)
            yield {"process": 0, "type": "invoke", "f": f, "value": argument}
            yield {"process": 0, "type": "ok", "f": f, "value": result}


class Durability(IntEnum):
    FULL = 0
    ACKNOWLEDGED = 1
    PREFIX = 2


class Engine:
    """An ordered map whose latest writes a crash may undo."""

    def __init__(self) -> None:
        self.held: dict[str, int | None] = {}
        # What each write since the last sync has overwritten.
        self.unsynced: list[dict[str, int | None]] = []
        self.crashes = 0

    def write(self, changes: dict[str, int | None]) -> None:
        self.unsynced.append({key: self.held.get(key) for key in changes})
        self.held.update(changes)

    def read(self, keys: list[str]) -> list[list[Any]]:
        return [[key, value] for key in keys if (value := self.held.get(key)) is not None]

    def crash(self, dice: random.Random) -> None:
        for _ in range(dice.randint(0, len(self.unsynced))):
            self.held.update(self.unsynced.pop())
        self.crashes += 1


@dataclass(frozen=True)
class Engines:
    """Overlapping calls on an ordered map, with unique values. One call in 50 times out, and may take effect later or never."""

    calls: int
    keys: int
    durability: Durability
    # Near the end, a get returns a value that was overwritten long before.
    stale: bool = False
    # At the end, two reads see two writes in opposite orders. Each key alone is valid.
    long_fork: bool = False
    clients: int = 32
    calls_per_crash: int = 5000

    def events(self) -> Iterator[Event]:
        dice, store, values = random.Random(1), Engine(), itertools.count(1)
        names = [f"k{number:07}" for number in range(self.keys + 10)]
        weights = {"put": 30, "delete": 10, "batch": 10, "delete-range": 2, "get": 35, "range": 10, "sync": 0.2}
        weights["scan"] = min(3, 1000 / self.keys)
        late: list[dict[str, int | None]] = []
        written: list[dict[str, Any]] = []

        def draw(f: str, at: int) -> tuple[Any, dict[str, int | None]]:
            """The argument of a call, and what it changes."""
            key = names[at]
            if f == "put":
                written.append({"key": key, "value": next(values)})
                return written[-1], {key: written[-1]["value"]}
            if f == "batch":
                keys = [names[dice.randrange(self.keys)] for _ in range(dice.randint(2, 4))]
                writes = [(it, next(values) if dice.randrange(4) else None) for it in keys]
                return {"value": writes}, dict(writes)
            if f == "delete-range":
                return {"from": key, "to": names[at + 3]}, dict.fromkeys(names[at : at + 3])
            arguments = {"range": {"from": key, "to": names[at + 10]}, "scan": None, "sync": None}
            return arguments.get(f, {"key": key}), {key: None} if f == "delete" else {}

        def call() -> Steps:
            f, at = dice.choices(list(weights), list(weights.values()))[0], dice.randrange(self.keys)
            (argument, changes), crashes, times_out = draw(f, at), store.crashes, dice.randrange(50) == 0
            yield {"type": "invoke", "f": f, "value": argument}
            if late and dice.randrange(100) == 0:
                store.write(late.pop())
            if changes and crashes == store.crashes:
                if not times_out or dice.randrange(2):
                    store.write(changes)
                elif dice.randrange(2):
                    late.append(changes)
            result = store.held.get(names[at]) if f == "get" else argument
            if f in ("range", "scan"):
                result = store.read(names[at : at + 10] if f == "range" else names)
            yield None
            if times_out or crashes != store.crashes:
                yield {"type": "info", "f": f, "value": argument}
                return
            if f == "sync" or (changes and self.durability == Durability.ACKNOWLEDGED):
                store.unsynced.clear()
            yield {"type": "ok", "f": f, "value": result}

        def restart() -> Steps:
            yield {"type": "invoke", "f": "restart", "value": None}
            if self.durability == Durability.FULL:
                store.unsynced.clear()
            store.crash(dice)
            late.clear()
            yield {"type": "ok", "f": "restart", "value": None}

        def stale_get() -> Steps:
            yield {"type": "invoke", "f": "get", "value": {"key": written[0]["key"]}}
            yield {"type": "ok", "f": "get", "value": written[0]["value"]}

        def operation(number: int) -> Steps:
            if self.stale and number == self.calls - 100:
                return stale_get()
            return restart() if number % self.calls_per_crash == self.calls_per_crash // 2 else call()

        yield from renumbered(interleave(map(operation, range(self.calls)), self.clients, dice), self.clients)
        if self.long_fork:
            for kind, (number, key) in itertools.product(["invoke", "ok"], enumerate("xy")):
                process, seen = 10**9 + 2 * number, [[key, 0]] if kind == "ok" else {"from": "x", "to": "z"}
                yield {"process": process, "type": kind, "f": "put", "value": {"key": key, "value": 0}}
                yield {"process": process + 1, "type": kind, "f": "range", "value": seen}


@dataclass(frozen=True)
class Transactions:
    """Transactions of one to five reads and writes, by 20 clients."""

    count: int
    keys: int
    lists: bool = False
    # Snapshot isolation instead of strict serializability.
    snapshots: bool = False
    long_fork: bool = False
    # The file has one client after the other, and so says nothing of real time.
    sessions_only: bool = False
    # Keys are chosen by Zipf's law, and one transaction in 50 times out.
    skewed: bool = False
    # So many transactions read the first key one version late. The history stays serializable.
    stale_reads: int = 0

    def events(self) -> Iterator[Event]:
        dice = random.Random(1)
        write = "append" if self.lists else "w"
        held: dict[int, Any] = {}
        # For each of the keys in use: how often it was written, counting those that it replaced.
        writes = [0] * self.keys

        weights = list(itertools.accumulate(1 / (slot + 1) for slot in range(self.keys)))

        def step(slot: int, number: int) -> list[Any]:
            key = slot + self.keys * (writes[slot] // LIST_LENGTH_MAX) if self.lists else slot
            if dice.random() < 0.5:
                return ["r", key, None]
            writes[slot] += 1
            return [write, key, (writes[slot] - 1) % LIST_LENGTH_MAX + 1 if self.lists else number]

        def transaction(number: int) -> Steps:
            if self.skewed:
                slots = list(dict.fromkeys(dice.choices(range(self.keys), cum_weights=weights, k=dice.randint(1, 5))))
            else:
                slots = dice.sample(range(self.keys), dice.randint(1, 5))
            steps = [step(slot, 5 * number + at + 1) for at, slot in enumerate(slots)]
            yield {"type": "invoke", "f": "txn", "value": steps}
            snapshot = {key: held.get(key) for _, key, _ in steps}
            if self.snapshots:
                yield None
            # The first to commit wins.
            commits = all(f == "r" or held.get(key) == snapshot[key] for f, key, _ in steps)
            for f, key, value in steps:
                if commits and f != "r":
                    held[key] = [*held.get(key, []), value] if self.lists else value
            yield None
            result = [[f, key, snapshot[key] if f == "r" else value] for f, key, value in steps]
            outcome = "info" if self.skewed and number % 50 == 0 else "ok" if commits else "fail"
            yield {"type": outcome, "f": "txn", "value": result if outcome == "ok" else steps}

        def stale_read(old: int) -> Iterator[Event]:
            held[0] = old - 1
            for f, value in [("w", old), ("w", old - 1), ("r", old)]:
                yield {"process": 10**6, "type": "invoke", "f": "txn", "value": [[f, 0, None if f == "r" else value]]}
                yield {"process": 10**6, "type": "ok", "f": "txn", "value": [[f, 0, value]]}

        events = renumbered(interleave((transaction(number) for number in range(self.count)), 20, dice), 20)
        stale_at = {2 * self.count * (it + 1) // (self.stale_reads + 1) for it in range(self.stale_reads)}
        if self.sessions_only:
            events = iter(sorted(events, key=lambda event: event["process"]))
        for at, event in enumerate(events):
            yield event
            if at in stale_at:
                yield from stale_read(-2 * at)
            if self.long_fork and at == self.count:
                yield from long_fork(write, [1] if self.lists else 1)


History = Registers | Deletes | Strings | Lagging | Watches | Maps | Engines | Transactions


def renumbered(events: Iterator[Event], clients: int) -> Iterator[Event]:
    """After a timeout, a client goes on as a new process."""
    processes = list(range(clients))
    for event in events:
        client = event["process"]
        yield {**event, "process": processes[client]}
        if event["type"] == "info":
            processes[client] += clients


def long_fork(write: str, found: object) -> Iterator[Event]:
    """Two readers see two writes in opposite orders, on keys and by clients of their own."""
    results: list[list[list[Any]]] = [
        [[write, -1, 1]],
        [[write, -2, 1]],
        [["r", -1, found], ["r", -2, None]],
        [["r", -1, None], ["r", -2, found]],
    ]
    for kind in ["invoke", "ok"]:
        for process, steps in enumerate(results, 100):
            value = [[f, key, None if f == "r" and kind == "invoke" else it] for f, key, it in steps]
            yield {"process": process, "type": kind, "f": "txn", "value": value}


def interleave(operations: Iterator[Steps], clients: int, dice: random.Random) -> Iterator[Event]:
    """Lets a random client take its next step, until all operations have ended."""
    running: dict[int, Steps] = {}
    upcoming = next(operations, None)
    while upcoming or running:
        process = dice.randrange(clients)
        if process not in running:
            if not upcoming:
                continue
            running[process], upcoming = upcoming, next(operations, None)
        if event := next(running[process]):
            if event["type"] != "invoke":
                del running[process]
            yield {"process": process, **event}


def edn(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f":{name} {edn(it)}" for name, it in value.items()) + "}"
    if isinstance(value, list):
        return "[" + " ".join(map(edn, value)) + "]"
    return "nil" if value is None else f":{value}" if isinstance(value, str) else str(value)


def lines(events: Iterator[Event], suffix: str) -> Iterator[str]:
    for number, event in enumerate(events):
        if suffix == "jsonl":
            yield json.dumps(event, separators=(",", ":"))
        elif suffix == "edn":
            yield edn(event)
        elif suffix == "txt":
            yield "\t".join(edn(event[name]) for name in ["process", "type", "f", "value"])
        elif event["type"] == "ok":
            # Plume's format, for AWDIT: only committed transactions, and 0 for the initial value.
            yield from (f"{f}({key},{value or 0},{event['process']},{number})" for f, key, value in event["value"])


def file(history: History, suffix: str, folder: Path) -> Path:
    """The history as `jsonl`, `edn`, `txt` (Jepsen's) or `plume`. It is written unless it is there."""
    path = folder / ("-".join([type(history).__name__, *(str(int(it)) for it in vars(history).values())]) + f".{suffix}")
    if not path.exists():
        part = path.with_suffix(".part")
        with part.open("w") as out:
            out.writelines(line + "\n" for line in lines(history.events(), suffix))
        part.rename(path)
    return path
