"""Calls the `partita` command from a test."""

from __future__ import annotations

import json
import os
import shutil
import socketserver
import subprocess
import sysconfig
import tempfile
import threading
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO, cast

from .history import History, _line
from .script import Check, Model, Server


@dataclass(frozen=True)
class Result:
    """What the command found."""

    verdict: str
    """`valid`, `invalid`, `unknown` or `not-exercised`."""
    story: str
    report: Path | None
    json: dict[str, Any]
    """All that `--json` printed (docs/reference/formats.md)."""


class NotValid(AssertionError):
    """The verdict is not `valid`."""

    def __init__(self, result: Result) -> None:
        report = f"\nreport: {result.report}" if result.report else ""
        again = f"\nreproduce: {result.json['command']}" if "command" in result.json else ""
        super().__init__(f"{result.verdict}: {result.story}{report}{again}")
        self.result = result


def check(
    history: History | Iterable[Mapping[str, Any]] | str | os.PathLike[str],
    *models: Model | Check | str | os.PathLike[str],
    **options: object,
) -> Result:
    """Checks a recorded history, a list of events, or a file.

    Give a model, a check or both; or the name of a built-in model, or the path of a script. The options are those of
    `partita check`, as in `checker_time="5m"`. Raises `NotValid`, or `RuntimeError` if there is no verdict.
    """
    __tracebackhide__ = True
    without_result = history._without_result if isinstance(history, History) else set()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="partita-")))
        if not isinstance(history, (str, os.PathLike)):
            text = str(history) if isinstance(history, History) else "".join(_line(dict(it)) for it in history)
            history = folder / "history.jsonl"
            history.write_text(text, encoding="utf-8")
        if len(models) == 1 and isinstance(models[0], (str, os.PathLike)):
            options["model"] = models[0]
        elif models:
            server = Server(*cast("tuple[Model | Check, ...]", models))
            options["model"] = stack.enter_context(_serving(server, folder / f"{type(models[0]).__name__[:24]}.sock"))
        output = _partita("check", history, options)
        report = Path(str(options["html"])) if "html" in options else None
        if output["verdict"] == "invalid" and report is None:
            # Only now, so that a pass costs no report.
            report = Path(tempfile.mkdtemp(prefix="partita-")) / "report.html"
            _partita("check", history, {**options, "html": report})
    anomalies = output["files"][0]["analysis"]["anomalies"]
    # That is right for a write, so it can't be refused.
    notes = {
        f"note: the block of that `{it['f']}` set no `call.result`, so it returned None"
        for anomaly in anomalies
        for it in anomaly["involved"]
        if it["operation"] == anomaly["culprit"] and it["completed_event"] in without_result
    }
    return _concluded(output, anomalies, report, sorted(notes))


def run(target: str | os.PathLike[str], **options: object) -> Result:
    """Runs a cluster under faults: a built-in target, or a definition.

    The options are those of `partita run`, as in `workload="stream.py", nemesis="kill", time_limit="10s"`. Raises `NotValid`,
    or `RuntimeError` if there is no verdict.
    """
    __tracebackhide__ = True
    output = _partita("run", target, options)
    return _concluded(output, output["anomalies"], Path(output["run_dir"]) / "report.html")


def _concluded(output: dict[str, Any], anomalies: list[dict[str, Any]], report: Path | None, notes: Iterable[str] = ()) -> Result:
    __tracebackhide__ = True
    story = "\n".join([output["reason"], *(f"{it['name']}: {it['story']}" for it in anomalies), *notes])
    result = Result(output["verdict"], story, report, output)
    if result.verdict != "valid":
        raise NotValid(result)
    return result


def _partita(command: str, subject: str | os.PathLike[str], options: Mapping[str, object]) -> dict[str, Any]:
    __tracebackhide__ = True
    words = [_program(), command, "--json"]
    for name, value in options.items():
        option = "--" + name.replace("_", "-")
        if value is True:
            words.append(option)
        elif isinstance(value, (list, tuple)):
            words.append(f"{option}={','.join(map(str, value))}")
        elif value is not None and value is not False:
            words.append(f"{option}={os.path.abspath(value) if isinstance(value, os.PathLike) else value}")
    ended = subprocess.run([*words, "--", os.fspath(subject)], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=False)
    if not ended.stdout.startswith(b"{"):
        raise RuntimeError(f"partita {command} ended with {ended.returncode}, and without a result")
    output: dict[str, Any] = json.loads(ended.stdout)
    if output["verdict"] in ("usage-error", "harness-failure"):
        raise RuntimeError(output["reason"])
    return output


def _program() -> str:
    """That of `PARTITA`, or that which came with this package, also if its environment is not activated."""
    folders = [sysconfig.get_path("scripts"), sysconfig.get_path("scripts", f"{os.name}_user"), os.environ.get("PATH", "")]
    found = os.environ.get("PARTITA") or shutil.which("partita", path=os.pathsep.join(folders))
    if not found:
        raise RuntimeError("the command `partita` is not installed: put it on PATH, or name it in PARTITA")
    return found


@contextmanager
def _serving(server: Server, path: Path) -> Iterator[Path]:
    """Serves from this process, so a model may be any class of a test, and call the code beside it."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            server.run(cast(BinaryIO, self.rfile), cast(BinaryIO, self.wfile))

    class Listener(socketserver.ThreadingUnixStreamServer):
        # A model that hangs must not keep the test from ending.
        daemon_threads = True

    with Listener(str(path), Handler) as listener:
        threading.Thread(target=listener.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield path
        finally:
            listener.shutdown()
