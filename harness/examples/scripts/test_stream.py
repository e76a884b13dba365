"""Partita in pytest: `pip install` its wheel and pytest, and run `pytest` here."""

import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import partita
import pytest
from stream import Stream

TOY = Path(__file__).with_name("toy.toml")


def test_concurrent_appends_get_offsets_in_order() -> None:
    history, lock = partita.History(), threading.Lock()
    records: list[int] = []

    def append(record: int) -> None:
        with history.call("append", "s", {"token": 0, "record": record}) as call, lock:
            call.result = len(records)
            records.append(record)

    with ThreadPoolExecutor(4) as clients:
        list(clients.map(append, range(100)))
    partita.check(history, Stream())


def test_an_append_after_a_timeout_may_get_either_offset() -> None:
    for offset in 0, 1:
        history = partita.History()
        with pytest.raises(TimeoutError), history.call("append", "s", {"token": 0, "record": "a"}):
            raise TimeoutError
        with history.call("append", "s", {"token": 0, "record": "b"}) as call:
            call.result = offset
        partita.check(history, Stream())


def fenced_off() -> partita.History:
    history = partita.History()
    with history.call("fence", "s", 2):
        pass
    with history.call("append", "s", {"token": 1, "record": "a"}) as call:
        call.result = 0
    return history


def test_a_failure_has_the_story_and_the_report(tmp_path: Path) -> None:
    with pytest.raises(partita.NotValid, match=r"(?s)token 2 has fenced off token 1.*report: "):
        partita.check(fenced_off(), Stream(), html=tmp_path / "report.html")
    assert "fenced off" in (tmp_path / "report.html").read_text()


def test_a_mistake_in_the_model_is_no_verdict() -> None:
    class Careless(partita.Model):
        def step(self, state: Any, op: partita.Op) -> Any:
            return state["token"]

    with pytest.raises(RuntimeError, match=r"test_stream.py:\d+: TypeError"):
        partita.check(fenced_off(), Careless())


def test_tokens_survive_a_crash(tmp_path: Path) -> None:
    partita.run(TOY, nemesis="kill", time_limit="10s", min_ok=1, seed=1, runs_dir=tmp_path)


def test_forgotten_tokens_are_found(tmp_path: Path) -> None:
    with pytest.raises(partita.NotValid, match="invalid"):
        # A run may miss a bug.
        for seed in range(10):
            partita.run(f"{TOY}:forgets-tokens", nemesis="kill", time_limit="15s", min_ok=1, seed=seed, runs_dir=tmp_path)
