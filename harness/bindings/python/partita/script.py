"""Models, checks and workloads in Python, and the loop that serves them to Partita (docs/reference/script-protocol.md).

The `partita` command carries this file, so a script can import these names although the package is not installed. It must
import nothing but the standard library.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any, BinaryIO, NoReturn

if TYPE_CHECKING:
    from random import Random
    from types import CodeType, FrameType


class Refused(Exception):
    """Raised by a model if an operation is impossible in a state. Its text goes into the story of the violation."""

    # The last one that was made. One that was never raised has no traceback.
    _last: Refused | None = None

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        Refused._last = self


class AnyOf:
    """Returned by a model in place of a state, if any of several may follow. These states are never taken for slips."""

    def __init__(self, *states: Any) -> None:
        self.states = states


class _Results:
    """Whether a check has asked for the result of any operation."""

    were_read = False


class Op:
    """An operation. A workload makes one from the first three attributes; the others are filled in once it has ended."""

    outcome = "ok"
    """`ok`; `fail`: it did not happen; `info`: it may happen at any time after its invocation, or never."""
    # A model gets the following only if it sets `times`.
    id: int
    process: int
    invoked: int
    completed: int | None
    invoked_ns: int
    completed_ns: int | None
    node: str | None
    error: str | None

    def __init__(self, f: str, key: Any = None, value: Any = None) -> None:
        self.f, self.key, self.value = f, key, value

    @property
    def is_ok(self) -> bool:
        return str.__eq__(self.outcome, "ok")

    @property
    def result(self) -> Any:
        """What it returned. Only an operation that `is_ok` has a result."""
        if not self.is_ok:
            raise LookupError(f"`{self.f}` ended `{self.outcome}`, so it has no result: use `op.expect`, or test `op.is_ok`")
        _Results.were_read = True
        return self.__dict__["result"]

    def expect(self, result: Any, why: str = "") -> None:
        """Refuses the operation if it returned anything else. An unknown result may have been this one."""
        if not isinstance(why, str):
            raise TypeError("`op.expect` takes the expected result and a text that says why; it knows the actual result itself")
        _Results.were_read |= self.is_ok
        if self.is_ok and self.__dict__["result"] != result:
            text = _json(result, "the expected result", allow_nan=True)
            # The result has been through JSON, which makes strings of the keys of dicts.
            if "{" not in text or self.__dict__["result"] != json.loads(text):
                raise Refused(f"{why}{', so ' if why else ''}it must return {text}")

    def precedes(self, other: Op) -> bool:
        """Whether it had certainly ended before the other began."""
        return self.completed is not None and self.completed < other.invoked

    def __repr__(self) -> str:
        words = [self.f, self.value is not None and json.dumps(self.value), self.key is not None and f"on {self.key}"]
        if "result" in self.__dict__:
            words.append(f"= {json.dumps(self.result)}")
        return " ".join(word for word in words if word)


class Model:
    """What an object would do that does one thing at a time. States are made of what JSON has."""

    read_only: Sequence[str] = ()
    """The functions that never change the state. Naming them makes the search faster and counterexamples smaller."""
    by_key = True
    """Whether each key is an object of its own. Otherwise one state holds all."""
    times = False
    """Whether `step` needs the times or the process of an operation."""

    def init(self, key: Any) -> Any:
        """The state before the first operation."""
        return None

    def step(self, state: Any, op: Op) -> Any:
        """The state after the operation; or raises `Refused`. It may change `state`, which is a copy, and nothing else."""
        raise NotImplementedError("a model needs `step`")


class Report:
    """What a check has found."""

    key_prefix = ""
    """What an existing cluster got before each key. `Op.key` lacks it, but results may have it."""

    def __init__(self) -> None:
        self._answer: dict[str, Any] = {"verdict": "valid", "anomalies": []}
        self._items: list[dict[str, Any]] = []
        self._figures: dict[str, Any] = {}
        self._series: dict[str, dict[str, list[tuple[int, float]]]] = {}

    def anomaly(self, name: str, story: str, operations: Iterable[Op]) -> None:
        """A violation: its kind in a few words, what happened, and the operations that show it."""
        self._answer["anomalies"].append({"name": name, "story": story, "operations": [op.id for op in operations]})

    def not_exercised(self, why: str) -> None:
        """Says that the history could not have shown a violation. It then does not pass."""
        self._answer.update(verdict="not-exercised", reason=why)

    def item(self, value: Any, fate: str, added: Op, contradicted_by: Op | None = None) -> None:
        """A row in the report's table of items. `fate` is `lost`, `duplicated`, `unexpected`, `late` or `ok`."""
        item = {"key": added.key, "value": value, "fate": fate, "added": added.id}
        item.update(time_ns=_ended(added), nodes=[_lane(added)], contradicted_by=contradicted_by and contradicted_by.id)
        self._items.append(item)

    def figure(self, name: str, value: Any) -> None:
        """A line beside the verdict."""
        self._figures[name] = value

    def point(self, chart: str, op: Op, value: float) -> None:
        """A point in the chart with this title, at the end of the operation."""
        self._series.setdefault(chart, {}).setdefault(_lane(op), []).append((_ended(op), value))

    def _finish(self) -> dict[str, Any]:
        if self._answer["anomalies"]:
            self._answer.update(verdict="invalid", reason="")
        series = [{"title": title, "lanes": lanes} for title, lanes in self._series.items()]
        return {**self._answer, "findings": {"items": self._items, "figures": self._figures, "series": series}}


def _ended(op: Op) -> int:
    return op.invoked_ns if op.completed_ns is None else op.completed_ns


def _lane(op: Op) -> str:
    return op.node or f"client {op.process}"


class Check:
    """A property of a whole history."""

    def check(self, history: list[Op], report: Report) -> None:
        """Reports the violations. The operations are in the order of their invocations, whatever their outcome."""
        raise NotImplementedError("a check needs `check`")


class Workload:
    """What clients do."""

    object: str
    """The type of object, as the target's definition names it."""
    functions: Sequence[str]
    model: str | None = None
    """The name of a built-in model for its histories."""

    def generate(self, random: Random, process: int) -> Op:
        """The next operation of this client. The run's seed decides what `random` gives."""
        raise NotImplementedError("a workload needs `generate`")

    def completed(self, op: Op) -> None:
        """An operation has ended."""

    def final(self) -> Iterable[Op]:
        """The final reads, after all faults are healed. Each is repeated until it ends ok."""
        return ()


def _json(value: Any, what: str, allow_nan: bool = False) -> str:
    try:
        return json.dumps(value) if allow_nan else _encode_spaced(value)
    except (TypeError, ValueError) as error:
        advice = "Decode bytes, make a sorted list of a set, and a string of NaN or of any other object"
        raise TypeError(f"{what}, {value!r:.200}, is not JSON ({error}). {advice}") from None


class _List(list):  # type: ignore[type-arg]
    """A list in an operation. It may have been recorded as a tuple, so it equals one."""

    def __eq__(self, other: object) -> bool:
        return list.__eq__(self, list(other) if isinstance(other, tuple) else other)

    def __ne__(self, other: object) -> bool:
        return not self == other


def _as_recorded(value: Any) -> Any:
    if type(value) is list:
        return _List([_as_recorded(it) if type(it) in (list, dict) else it for it in value])
    for name, it in value.items():
        if type(it) in (list, dict):
            value[name] = _as_recorded(it)
    return value


class _Outcome(str):
    """A check that compared it with "OK" would skip every operation, and pass."""

    def __eq__(self, other: object) -> bool:
        if type(other) is str and not other.islower() and str.__eq__(self, other.lower()):
            raise ValueError(f'"{other}" is no outcome: write "{self}"')
        return str.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = str.__hash__


_OUTCOMES = {name: _Outcome(name) for name in ("ok", "fail", "info")}


def _op(members: dict[str, Any]) -> Op:
    op = Op.__new__(Op)
    op.__dict__ = _as_recorded(members)
    op.outcome = _OUTCOMES.get(op.outcome, op.outcome)
    return op


def _call(op: Op) -> dict[str, Any]:
    if not isinstance(op, Op):
        raise TypeError(f"a workload must give an Op, not {op!r}")
    return {"f": op.f, "key": op.key, "value": op.value}


_encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode
_encode_spaced = json.JSONEncoder(allow_nan=False).encode
_decode = json.JSONDecoder().raw_decode


class Server:
    """Answers Partita's requests with a model, a check, a workload, or one of each."""

    def __init__(self, *parts: Model | Check | Workload) -> None:
        def one(kind: type) -> Any:
            found = [part for part in parts if isinstance(part, kind)]
            if len(found) > 1:
                raise TypeError(f"a script serves one {kind.__name__} at most")
            return found[0] if found else None

        for part in parts:
            if not isinstance(part, (Model, Check, Workload)):
                raise TypeError(f"expected an instance of a Model, a Check or a Workload, not {part!r}")
        self._model: Model = one(Model)
        self._check: Check = one(Check)
        self._workload: Workload = one(Workload)
        self._slips = _Slips(self._model)

    def run(self, requests: BinaryIO, answers: BinaryIO) -> None:
        for line in requests:
            request = _decode(line.decode())[0]
            try:
                members = self._answer(request, line)
                members["id"] = request["id"]
                text = _encode(members)
                # JSON would silently turn the key 1 into "1", and the model would then not find it.
                if "states" in members and _decode(text)[0] != members:
                    _not_json(members["states"])
            except Exception as error:  # noqa: BLE001 - Partita shows it, with its place
                hint = " (the state is None: does every branch of `step` return one?)" if request.get("state", 0) is None else ""
                text = _encode({"id": request["id"], "error": str(error) if isinstance(error, _Slip) else _explain(error) + hint})
            answers.write(text.encode() + b"\n")
            answers.flush()

    def _answer(self, request: dict[str, Any], line: bytes) -> dict[str, Any]:
        kind = request["request"]
        if kind == "step":
            Refused._last = None
            try:
                state = self._model.step(request["state"], _op(request["operation"]))
            except Refused as refusal:
                return {"refusal": str(refusal) + (self._slips.doubt if request["state"] is None else "")}
            unraised = Refused._last
            if unraised is not None and unraised is not state and unraised.__traceback__ is None:
                raise _Slip(f"`step` made `partita.Refused({str(unraised)!r})` and went on: write `raise` before it")
            if state is None or isinstance(state, bool):
                self._slips.rule_out(state, line)
            return _states(state)
        if kind == "init":
            return _states(self._model.init(request["key"]))
        if kind == "check":
            report = Report()
            report.key_prefix = request.get("key_prefix", "")
            history = [_op(op) for op in request["operations"]]
            _Results.were_read = False
            if self._check.check(history, report) is not None:  # type: ignore[func-returns-value]
                raise TypeError("`check` returns nothing: it tells `report` what it has found")
            if report._answer["verdict"] == "valid" and not _Results.were_read and self._has_only_final_reads():
                report.not_exercised("The check looked at no result, not even of a final read. Does it look for the right function?")
            return report._finish()
        if kind == "hello":
            return self._hello()
        for op in request["completed"]:
            self._workload.completed(_op(op))
        if kind == "final":
            return {"operations": [_call(op) for op in self._workload.final()]}
        from random import Random

        return {"operation": _call(self._workload.generate(Random(request["seed"]), request["process"]))}

    def _has_only_final_reads(self) -> bool:
        """Whether the workload has final reads, and nothing but the check judges them."""
        workload = self._workload
        return self._model is None and workload is not None and workload.model is None and type(workload).final is not Workload.final

    def _hello(self) -> dict[str, Any]:
        model, workload = self._model, self._workload
        serves: dict[str, Any] = {"check": self._check is not None}
        if model is not None:
            serves["model"] = {"read_only": _names(model.read_only), "by_key": model.by_key, "times": model.times}
        if workload is not None:
            serves["workload"] = {"object": workload.object, "functions": _names(workload.functions), "model": workload.model}
        return serves


class _Slip(Exception):
    """A model has returned what it can hardly mean as a state."""


class _Slips:
    """Tells a forgotten `return`, and `False` meant as a refusal, from the states None and False.

    The values are the same, so this takes the step once more and watches how it ends. Where that leaves doubt, it is a state.
    """

    def __init__(self, model: Model) -> None:
        self._model = model
        self._first: dict[str, list[Any]] = {}
        self._sources: dict[str, _Source] = {}
        self.doubt = ""
        """For a refusal in the state None, if a step has led there without saying so."""

    def rule_out(self, returned: bool | None, line: bytes) -> None:
        # The step may have changed the state that it was given.
        request = _decode(line.decode())[0]
        state, op = request["state"], _op(request["operation"])
        key = op.key if self._model.by_key else None
        if repr(key) not in self._first:
            self._first[repr(key)] = _states(self._model.init(key))["states"]
        first = self._first[repr(key)]
        if returned is not None and any(isinstance(it, bool) for it in first):
            return
        end = _Ending(self._model, _decode(line.decode())[0]["state"], op, state)
        if end.code is None:
            return
        path = end.code.co_filename
        source = self._sources.get(path) or self._sources.setdefault(path, _Source(path))
        if not source.is_known:
            return
        where = f"{path}:{end.lines[-1]}: for `{op!r:.100}` in the state {json.dumps(state):.100}, `{end.code.co_name}`"
        written = source.returned(end.lines)
        if returned is None:
            if not end.is_of_expect and (None in written or not _instruction_before(end.code, end.offset).endswith("_CONST")):
                return
            # Where None is the first state, a `delete` may well end in a bare `return`, and even without one.
            is_read = end.has_expected and op.is_ok and state is not None and json.dumps(op.result) == json.dumps(state)
            if None not in first or end.has_changed or is_read and ... not in written:
                raise _Slip(f"{where} returned nothing. Return the next state, also if it is the same; if that is None, write `return None`")
            if state is not None:
                self.doubt = f" (is a `return` missing? {path}:{end.lines[-1]} returns nothing for `{op.f}`, which makes the state None)"
            return
        is_literal, is_flag = returned in written, isinstance(state, bool)
        if source.tests_for_false or not is_literal and _holds([state, op.value, vars(op).get("result")], returned):
            return
        if None in first and (state is None or is_flag):
            # It may be a flag that is None until it is set.
            is_slip = is_literal and end.has_read_result and not source.returns_true
        else:
            is_slip = end.has_read_result or is_literal and returned is False and not is_flag
        if is_slip:
            raise _Slip(
                f"{where} returned {returned}, but it must return the next state. To refuse, `raise partita.Refused(why)` or "
                f"call `op.expect`; if the state is {returned}, write `return partita.AnyOf({returned})`"
            )


class _Ending:
    """How a step ends: in which function, which may be a helper whose value `step` passes on, and after which of its lines."""

    def __init__(self, model: Model, state: Any, op: Op, unchanged: Any) -> None:
        self.code: CodeType | None = None
        self.lines: list[int] = []
        self.offset = 0
        self.has_changed = self.has_expected = self.has_read_result = self.is_of_expect = False
        self._state, self._unchanged = state, unchanged
        # The function that has just returned, and its value.
        self._last: tuple[CodeType, Any] | None = None
        # A debugger, or a measure of coverage.
        other = sys.gettrace()
        sys.settrace(self._enter)
        try:
            model.step(state, op)
        except Refused:
            # It is not pure, which Partita finds out and says.
            self.code = None
        finally:
            sys.settrace(other)

    def _enter(self, frame: FrameType, *_: Any) -> Any:
        code, lines = frame.f_code, [frame.f_lineno]
        self.has_expected |= code is Op.expect.__code__
        self.has_read_result |= code is vars(Op)["result"].fget.__code__
        names = [name for name, value in frame.f_locals.items() if value is self._state]

        def watch(frame: FrameType, event: str, value: Any) -> Any:
            if event == "line":
                lines.append(frame.f_lineno)
                self._last = None
            elif event == "return":
                last = self._last
                is_passed_on = last and last[1] is value and _instruction_before(code, frame.f_lasti).startswith("CALL")
                helper = last[0] if last and is_passed_on else None
                if helper is None or helper.co_filename == Op.expect.__code__.co_filename:
                    self.code, self.lines, self.offset = code, lines, frame.f_lasti
                    self.is_of_expect = helper is Op.expect.__code__
                    self.has_changed = any(frame.f_locals.get(name) not in (None, self._unchanged) for name in names)
                self._last = code, value
            return watch

        return watch


class _Source:
    """The `return` statements of a file, and whether it has a use for False as a state."""

    def __init__(self, path: str) -> None:
        import ast
        import linecache

        text = linecache.getlines(path)
        try:
            nodes = list(ast.walk(ast.parse("".join(text))))
        except SyntaxError:
            text, nodes = [], []
        self.is_known = bool(text)
        compared = [[it.left, *it.comparators] for it in nodes if isinstance(it, ast.Compare)]
        self.tests_for_false = any(isinstance(b, ast.Constant) and b.value is False and isinstance(a, ast.Name) for a, b, *_ in compared)

        def literals(value: ast.expr | None) -> list[Any]:
            if isinstance(value, ast.IfExp):
                return literals(value.body) + literals(value.orelse)
            if isinstance(value, ast.BoolOp):
                return literals(value.values[-1])
            if isinstance(value, ast.Constant) and (value.value is None or isinstance(value.value, bool)):
                return [value.value]
            return [] if value else [...]

        self._returns = [(it.lineno, it.end_lineno or it.lineno, literals(it.value)) for it in nodes if isinstance(it, ast.Return)]
        self._finally = {
            number for it in nodes for last in getattr(it, "finalbody", ()) for number in range(last.lineno, last.end_lineno + 1)
        }
        self.returns_true = any(True in written for *_, written in self._returns)

    def returned(self, lines: list[int]) -> list[Any]:
        """None, True and False, if the `return` that ends these lines spells them out; `...` if it is bare."""
        furthest = 0
        for line in reversed(lines):
            for begins, ends, written in self._returns:
                # A `return` on the line of its `if` was not taken if later lines follow. The end of a `with` leads upwards.
                if begins <= line <= ends and furthest <= ends:
                    return written
            furthest = furthest if line in self._finally else max(furthest, line)
        return []


@lru_cache(maxsize=1024)
def _instruction_before(code: CodeType, offset: int) -> str:
    """The name of that which gives the value of the `return` at this offset."""
    import dis

    *_, before, last = [it for it in dis.get_instructions(code) if it.offset <= offset][-2:] * 2
    # After a jump the value may come from elsewhere.
    return last.opname if last.opname == "RETURN_CONST" or last.is_jump_target else before.opname


def _holds(value: Any, flag: bool) -> bool:
    parts = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return value is flag or any(_holds(it, flag) for it in parts)


def _names(names: Sequence[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)


def _states(state: Any) -> dict[str, Any]:
    return {"states": list(state.states) if isinstance(state, AnyOf) else [state]}


def _not_json(states: list[Any]) -> NoReturn:
    is_pair = any(isinstance(it, tuple) and len(it) == 2 and isinstance(it[0], bool) for it in states)
    hint = ". `step` returns only the state, and refuses by `raise partita.Refused(why)`" if is_pair else ""
    raise TypeError(f"a state must stay the same as JSON: use lists for tuples, and strings as keys of dicts, in {states!r:.200}{hint}")


def _explain(error: Exception) -> str:
    """The error, and the user's line that raised it."""
    import traceback

    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if frame.filename != frames[0].filename and "/lib/python" not in frame.filename]
    place = f"{own[-1].filename}:{own[-1].lineno}: " if own else ""
    return f"{place}{type(error).__name__}: {error}"


def serve(*parts: Model | Check | Workload) -> None:
    """Serves these on standard input and output. From now on, `print` writes to standard error."""
    answers, sys.stdout = sys.stdout.buffer, sys.stderr
    Server(*parts).run(sys.stdin.buffer, answers)
