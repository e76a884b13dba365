"""The ready promises, on right and wrong histories with timeouts."""

import itertools
from collections import Counter
from random import Random
from typing import Any

import pytest
from partita import AtLeastOnce, AtMostOnce, Check, Promises, Report, SumKept, Unique
from partita.script import _op

# The function, the key, the outcome, and the value, which is also the result.
Call = tuple[str, str, str, Any]


def found(check: Check, calls: list[Call], key_prefix: str = "") -> str:
    """The names of the anomalies, or else the verdict."""
    history, report = [], Report()
    report.key_prefix = key_prefix
    for at, (f, key, outcome, value) in enumerate(calls):
        end = None if outcome == "info" else 2 * at + 1
        times = {"id": at, "process": at, "node": None, "invoked": 2 * at, "invoked_ns": 2 * at, "completed": end, "completed_ns": end}
        history.append(_op({"f": f, "key": key, "outcome": outcome, "value": value, "result": value, **times}))
    check.check(history, report)
    answer = report._finish()
    return ", ".join(sorted({it["name"] for it in answer["anomalies"]})) or str(answer["verdict"])


def calls(text: str) -> list[Call]:
    """`a:ok` is a call of `do` with the key `a`, `list=ab` a read of two keys, and `list=?` one that timed out."""

    def call(word: str) -> Call:
        first, second = word.replace("=", ":").split(":")
        return ("do", first, second, 1) if ":" in word else (first, "all", "info" if second == "?" else "ok", list(second))

    return [call(word) for word in text.split()]


LEAST, MOST, UNIQUE = AtLeastOnce("do", "list"), AtMostOnce("do", "list"), Unique("do", "list")
OUTBOX, SUM = AtLeastOnce("do", "list", stored="rows"), SumKept("do", "sum")


@pytest.mark.parametrize(
    ("promise", "history", "expected"),
    [
        (LEAST, "a:ok b:info c:info d:fail list=aab", "valid"),
        (LEAST, "a:ok b:info list=b", "do lost"),
        (LEAST, "a:ok list= list=? list=a", "valid"),
        (LEAST, "a:ok list= list=?", "not-exercised"),
        (LEAST, "a:ok list=a b:ok", "not-exercised"),
        (LEAST, "a:info list=a", "not-exercised"),
        (OUTBOX, "a:ok b:info c:info rows=abz list=ab", "valid"),
        (OUTBOX, "a:ok b:info rows=ab list=a", "do lost"),
        (OUTBOX, "a:ok b:info rows=? list=a", "not-exercised"),
        (MOST, "a:ok b:info c:info d:fail list=bzz", "valid"),
        (MOST, "a:ok b:info list=abb", "do done twice"),
        (MOST, "a:ok list=aa list=a", "do done twice"),
        (MOST, "a:fail list=a", "do refused but done"),
        (MOST, "a:info a:fail list=a", "valid"),
        (MOST, "a:ok list=z", "not-exercised"),
        (UNIQUE, "a:ok a:info b:info b:fail list=ab", "valid"),
        (UNIQUE, "a:ok a:info list=aa", "do not unique"),
        (UNIQUE, "a:ok a:ok list=a", "do not unique"),
        (UNIQUE, "a:ok b:ok list=ab", "not-exercised"),
        (Unique("do"), "a:ok a:fail a:info", "valid"),
        (Unique("do"), "a:ok a:info", "not-exercised"),
        (Unique("do", item=lambda op: op.result), "a:ok b:info c:ok", "do not unique"),
        (SUM, "a:ok", "not-exercised"),
        (Promises("shop", SumKept("other", "sum"), LEAST), "a:ok list=a", "not-exercised"),
        *[(it, "", "not-exercised") for it in (LEAST, MOST, UNIQUE, SUM)],
    ],
)
def test_histories(promise: Check, history: str, expected: str) -> None:
    assert found(promise, calls(history)) == expected


def test_no_timeout_hides_what_became_of_an_amount() -> None:
    workload = Promises("shop", SUM)
    amounts = [workload.generate(Random(1), 0).value for _ in range(3)]
    wrong = {("ok", 0): "do lost", ("fail", 1): "do refused but done"}
    for fates in itertools.product(itertools.product(["ok", "info", "fail"], range(3)), repeat=3):
        history = [("do", "a", outcome, amount) for amount, (outcome, _) in zip(amounts, fates)]
        total = sum(amount * times for amount, (_, times) in zip(amounts, fates))
        names = sorted({wrong.get(it, "do done twice") for it in fates if it in wrong or it[1] > 1})
        expected = ", ".join(names) or ("valid" if ("ok", 1) in fates else "not-exercised")
        assert found(SUM, [*history, ("sum", "a", "ok", f"{total}.00")]) == expected, fates


@pytest.mark.parametrize(("total", "expected"), [(10.3, "valid"), (5.3, "valid"), (10.2, "wrong sum"), (None, "wrong sum")])
def test_any_amounts_must_add_up(total: Any, expected: str) -> None:
    history: list[Call] = [("do", "a", "ok", 0.1), ("do", "a", "ok", 0.2), ("do", "a", "info", -5), ("sum", "a", "ok", total)]
    assert found(SumKept("do", "sum", initial=10), history) == expected


def test_lists_of_an_existing_cluster_and_of_rows() -> None:
    history = [*calls("a:ok"), ("list", "all", "ok", ["partita-6000000000001-a", "partita-6000000000002-a"])]
    assert found(Promises("shop", LEAST, MOST), history, "partita-6000000000001-") == "valid"
    assert found(LEAST, history, "partita-6000000000003-") == "do lost"
    with pytest.raises(TypeError, match="must return a list of keys"):
        found(LEAST, [*calls("a:ok"), ("list", "all", "ok", [{"id": "a"}])])


def test_a_function_with_two_promises_gets_rivals_and_one_final_read() -> None:
    workload = Promises("shop", UNIQUE, LEAST)
    assert set(Counter(workload.generate(Random(seed), 0).key for seed in range(12)).values()) == {2}
    assert [(op.f, op.key) for op in workload.final()] == [("list", "all")]
