"""Promises that most applications make, each with the calls that test it (docs/systems/scripts.md).

The `partita` command carries this file too, and runs it in the namespace of script.py.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from itertools import count
from typing import TYPE_CHECKING, Any

from .script import Check, Op, Report, Workload, _Results

if TYPE_CHECKING:
    from decimal import Decimal
    from random import Random

# The amounts for one account are powers of this, so each digit of its sum counts how often one call took effect.
_BASE = 4
_AMOUNTS = [_BASE**power for power in range(8)]
# Other amounts can add up in exponentially many ways.
_SUMS_MAX = 1 << 18
# A call that is wrong for so many keys, and never right, may be described wrongly.
_NEVER_RIGHT_MIN = 10


def _key(op: Op) -> Any:
    return op.key


def _grouped(history: list[Op], f: str | None, item: Callable[[Op], Any] = _key) -> dict[str, list[Op]]:
    """The calls of a function by their item. That is a text, because a form or a page makes one of a number."""
    groups: dict[str, list[Op]] = {}
    for op in history:
        if op.f == f:
            try:
                groups.setdefault(str(item(op)), []).append(op)
            except LookupError:
                # The item may be in the result, which only a success has.
                if op.is_ok:
                    raise
    return groups


def _is_final(read: Op, calls: list[Op]) -> bool:
    return read.is_ok and all(op.precedes(read) if op.is_ok else op.invoked < read.invoked for op in calls)


def _listed(read: Op, report: Report) -> Counter[str]:
    items = [] if read.result is None else read.result
    if not isinstance(items, list) or any(isinstance(it, (list, dict)) for it in items):
        raise TypeError(f'`{read.f}` must return a list of keys, not {items!r:.100}: point to them, as in value = "/orders/*/id"')
    return Counter(str(it).removeprefix(report.key_prefix) for it in items)


class _Promise(Check):
    """What the calls of `f` promise, and the function that reads their effects."""

    f: str
    read: str | None
    stored: str | None = None

    def _bursts(self, numbers: Iterator[int]) -> Iterator[list[Op]]:
        """The load. The calls of a burst follow each other directly, so that they can race."""
        while True:
            yield [Op(self.f, f"{self.f}-{number}", number) for _, number in zip(range(4), numbers)]

    def _key_to_read(self, call: Op) -> str:
        return "all"


class _OfItems(_Promise):
    def __init__(self, f: str, read: str, *, item: Callable[[Op], Any] = _key) -> None:
        self.f, self.read, self.item = f, read, item

    def _final_reads(self, f: str | None, history: list[Op], report: Report) -> list[Op]:
        calls = [op for op in history if op.f == self.f]
        reads = [of_key[-1] for of_key in _grouped(history, f).values()]
        if reads and all(_is_final(read, calls) for read in reads):
            return reads
        report.not_exercised(f"`{f}` did not succeed after the last `{self.f}`.")
        return []

    def _sightings(self, history: list[Op], report: Report) -> Iterator[tuple[str, list[Op], int, Op]]:
        """Each item that was listed, with its calls, the most copies that one read had, and that read."""
        calls = _grouped(history, self.f, self.item)
        most: dict[str, tuple[int, Op]] = {}
        for read in history:
            if read.f == self.read and read.is_ok:
                for item, copies in _listed(read, report).items():
                    if item in calls and (item not in most or copies > most[item][0]):
                        most[item] = copies, read
        if self._final_reads(self.read, history, report) and not most:
            report.not_exercised(f"`{self.read}` lists nothing of any `{self.f}`.")
        return ((item, calls[item], copies, read) for item, (copies, read) in most.items())


def _duplicate(report: Report, name: str, story: str, item: Any, calls: list[Op], read: Op) -> None:
    report.anomaly(name, story, [*calls, read])
    # By this fate Partita knows that no waiting can repair it.
    for op in calls:
        report.item(item, "duplicated", op, read)


class AtLeastOnce(_OfItems):
    """In the end, `read` lists the key of each call of `f` that succeeded, or that the read `stored` lists."""

    def __init__(self, f: str, read: str, *, stored: str | None = None, item: Callable[[Op], Any] = _key) -> None:
        self.f, self.read, self.stored, self.item = f, read, stored, item

    def _accepted(self, history: list[Op], report: Report) -> dict[str, tuple[str, list[Op]]]:
        """Each item that is owed, with the reason and the operations that show it."""
        calls = _grouped(history, self.f, self.item)
        accepted = {}
        for read in self._final_reads(self.stored, history, report) if self.stored else ():
            accepted.update({item: (f"`{read.f}` lists", [calls[item][0], read]) for item in _listed(read, report) if item in calls})
        if self.stored and not accepted:
            report.not_exercised(f"`{self.stored}` showed nothing of any `{self.f}`.")
        return accepted | {item: (f"`{self.f}` succeeded for", [op]) for item, ops in calls.items() for op in ops if op.is_ok}

    def check(self, history: list[Op], report: Report) -> None:
        accepted = self._accepted(history, report)
        reads = self._final_reads(self.read, history, report)
        if not accepted:
            report.not_exercised(f"No `{self.f}` succeeded.")
        listed = {item for read in reads for item in _listed(read, report)}
        doubt = f" It lists only other things, such as {min(listed):.60}." if listed and listed.isdisjoint(accepted) else ""
        for item, (reason, shown) in accepted.items():
            if reads and item not in listed:
                story = f"{reason} {item}, but `{self.read}` does not list it.{doubt}"
                report.anomaly(f"{self.f} lost", story, [*shown, reads[-1]])
                report.item(item, "lost", shown[0], reads[-1])


class AtMostOnce(_OfItems):
    """`read` never lists the key of a call of `f` twice, nor that of a call that failed."""

    def check(self, history: list[Op], report: Report) -> None:
        for item, calls, copies, read in self._sightings(history, report):
            if copies > 1:
                _duplicate(report, f"{self.f} done twice", f"`{self.read}` lists {item} {copies} times.", item, calls, read)
            elif all(op.outcome == "fail" for op in calls):
                story = f"`{self.f}` failed for {item}, but `{self.read}` lists it."
                report.anomaly(f"{self.f} refused but done", story, [*calls, read])


class Unique(_OfItems):
    """Of the calls of `f` with one key, at most one succeeds. `read` lists the keys taken, and so exposes calls that timed out."""

    def __init__(self, f: str, read: str | None = None, *, item: Callable[[Op], Any] = _key) -> None:
        self.f, self.read, self.item = f, read, item

    def _bursts(self, numbers: Iterator[int]) -> Iterator[list[Op]]:
        while True:
            pairs = [(next(numbers), next(numbers)) for _ in range(3)]
            yield [Op(self.f, f"{self.f}-{pair[0]}", number) for pair in pairs for number in pair]

    def check(self, history: list[Op], report: Report) -> None:
        # The outcomes alone are evidence.
        _Results.were_read = True
        name = f"{self.f} not unique"
        winners = _grouped([op for op in history if op.is_ok], self.f, self.item)
        sightings = list(self._sightings(history, report)) if self.read else []
        repeated = {item: calls for item, calls in winners.items() if len(calls) > 1}
        has_refused = any(op.f == self.f and op.outcome == "fail" for op in history)
        is_never_right = len(repeated) >= _NEVER_RIGHT_MIN and 2 * len(repeated) > len(winners) and not has_refused
        if is_never_right and sightings and all(copies == 1 for _, _, copies, _ in sightings):
            report.not_exercised(
                f"No `{self.f}` was ever refused, although `{self.read}` lists each key once. Either the definition takes a refusal "
                "for a success (see `fail` and `done`), or the system replaces the earlier item."
            )
            return
        for item, calls in repeated.items():
            report.anomaly(name, f"`{self.f}` succeeded {len(calls)} times for {item}.", calls)
        for item, calls, copies, read in sightings:
            if copies > 1 and len(winners.get(item, ())) < 2:
                _duplicate(report, name, f"`{self.read}` lists {item} {copies} times.", item, calls, read)
        # Only a read tells what became of a rival that timed out.
        known = _grouped([op for op in history if self.read or op.outcome != "info"], self.f, self.item)
        if not any(len(known[item]) > 1 for item in winners) and (self.item is _key or len(winners) < 2):
            report.not_exercised(f"No `{self.f}` that succeeded had a rival.")


def _amount(value: Any, what: str) -> Decimal:
    from decimal import Decimal, InvalidOperation

    try:
        if (amount := Decimal(str(value))).is_finite():
            return amount
    except InvalidOperation:
        pass
    raise TypeError(f"{what} must be a number, not {value!r:.100}")


class SumKept(_Promise):
    """`f` adds its value to the sum under its key. In the end, `read` of that key has each amount once."""

    def __init__(self, f: str, read: str, *, initial: int = 0) -> None:
        self.f, self.read, self.initial = f, read, initial

    def _bursts(self, numbers: Iterator[int]) -> Iterator[list[Op]]:
        for number in numbers:
            calls = [Op(self.f, f"account-{number}", amount) for amount in _AMOUNTS]
            yield from (calls[:4], calls[4:])

    def _key_to_read(self, call: Op) -> str:
        return str(call.key)

    def check(self, history: list[Op], report: Report) -> None:
        reads = _grouped(history, self.read)
        for key, calls in _grouped(history, self.f).items():
            if key in reads and _is_final(reads[key][-1], calls):
                self._check_sum(calls, reads[key][-1], report)
            else:
                report.not_exercised(f"`{self.read}` of {key} did not succeed after its last `{self.f}`.")
        if not any(op.f == self.f and op.is_ok for op in history):
            report.not_exercised(f"No `{self.f}` succeeded.")

    def _check_sum(self, calls: list[Op], read: Op, report: Report) -> None:
        total = _amount(self.initial if read.result is None else read.result, f"the result of `{read.f}`")
        amounts = {op: _amount(op.value, f"the value of `{op.f}`") for op in calls}
        due = self.initial + sum(amounts[op] for op in calls if op.is_ok)
        unknown = [amounts[op] for op in calls if op.outcome == "info"]
        possible = {due}
        for amount in unknown:
            possible |= {it + amount for it in possible}
            if len(possible) > _SUMS_MAX:
                report.not_exercised(f"Too many calls of `{self.f}` on {read.key} have an unknown outcome: use more keys.")
                return
        if total in possible:
            return
        story = f"`{read.f}` of {read.key} is {total}, but the calls of `{self.f}` that succeeded make {due}."
        if unknown:
            story += f" No choice of those with an unknown outcome ({', '.join(map(str, unknown))}) explains that."
        added = total - self.initial
        times = {op: int(added) // int(amount) % _BASE for op, amount in amounts.items() if amount in _AMOUNTS}
        if len({amounts[op] for op in times}) < len(calls) or sum(amounts[op] * times[op] for op in times) != added:
            report.anomaly(f"wrong {read.f}", story, [*calls, read])
            return
        for op in calls:
            if times[op] > 1:
                _duplicate(report, f"{self.f} done twice", f"{story} It has the {op.value} {times[op]} times.", op.value, [op], read)
            elif op.is_ok and not times[op]:
                report.anomaly(f"{self.f} lost", f"{story} The {op.value} is missing.", [op, read])
                report.item(op.value, "lost", op, read)
            elif op.outcome == "fail" and times[op]:
                report.anomaly(f"{self.f} refused but done", f"{story} It has the {op.value}, which was refused.", [op, read])


class Promises(Workload, Check):
    """A workload that tests these promises on one type of object, and the check of them all."""

    def __init__(self, object: str, *promises: _Promise) -> None:
        if not isinstance(object, str) or not promises or not all(isinstance(it, _Promise) for it in promises):
            raise TypeError('`Promises` takes the name of an object and promises, as in Promises("shop", Unique("book"))')
        self.object, self._promises = object, promises
        self.functions = list(dict.fromkeys(f for it in promises for f in (it.f, it.stored, it.read) if f))
        for it in promises:
            if isinstance(it, SumKept) and any(other.f == it.f and getattr(other, "item", None) is _key for other in promises):
                raise TypeError(f"`SumKept` calls `{it.f}` several times with one key, so no other promise can go by that key")
        self._loads: list[Iterator[list[Op]]] = []
        self._burst: list[Op] = []
        self._reads: dict[tuple[str, str], None] = {}

    def generate(self, random: Random, process: int) -> Op:
        if not self._loads:
            # An existing cluster still has the numbers of other runs.
            numbers = count(random.randrange(1, 100_000) * 1000)
            # Each function has one load: that of the promise which needs most of it.
            by_need = sorted(self._promises, key=lambda it: (isinstance(it, SumKept), isinstance(it, Unique)))
            self._loads = list({it.f: it._bursts(numbers) for it in by_need}.values())
        self._burst = self._burst or next(random.choice(self._loads))
        op = self._burst.pop(0)
        self._reads.update({(f, it._key_to_read(op)): None for it in self._promises for f in (it.stored, it.read) if f and it.f == op.f})
        return op

    def final(self) -> list[Op]:
        return [Op(f, key) for f, key in self._reads]

    def check(self, history: list[Op], report: Report) -> None:
        for promise in self._promises:
            promise.check(history, report)
