#!/usr/bin/env python3
"""Times `partita check` beside Python's `json.loads`, Porcupine and AWDIT: whole commands on the same histories, by turns."""

import argparse
import os
import resource
import statistics
import subprocess
import sys
import tempfile
from dataclasses import dataclass, replace
from pathlib import Path

from histories import (
    Deletes,
    Durability,
    Engines,
    History,
    Lagging,
    Maps,
    Registers,
    Strings,
    Transactions,
    Watches,
    file,
)

CPU_SECONDS_MAX = 60
BYTES_MAX = 4 << 30
LOADS = "import json, sys\nfor line in open(sys.argv[1]): json.loads(line)"


@dataclass(frozen=True)
class Row:
    title: str
    history: History
    level: str | None = None
    suffix: str = "jsonl"
    is_valid: bool = True
    # `porcupine`, or AWDIT's name of the level.
    peer: str | None = None
    model: str | None = None


MILLION = 1_000_000
SERIAL, SNAPSHOTS = Transactions(100_000, 1000), Transactions(100_000, 1000, snapshots=True)
SKEWED = Transactions(100_000, 1000, skewed=True)
MAP_MODELS = ["ordered-map", "acknowledged-ordered-map", "prefix-ordered-map"]
PYTHON_MODEL = str(Path(__file__).with_name("register.py"))
ROWS = [
    Row("list-append, 1,000,000", Transactions(MILLION, 100, lists=True)),
    Row("list-append, 1,000,000, one long fork", Transactions(MILLION, 100, lists=True, long_fork=True), is_valid=False),
    Row("rw-register, 100,000", SERIAL, "strict-serializable"),
    Row("rw-register, 1,000,000", Transactions(MILLION, 1000), "strict-serializable"),
    Row("rw-register, 100,000", SERIAL, "serializable"),
    Row("rw-register, 1,000,000", Transactions(MILLION, 1000), "serializable"),
    Row("rw-register with snapshots, 100,000", SNAPSHOTS, "snapshot-isolation"),
    Row("rw-register with snapshots, 1,000,000", Transactions(MILLION, 1000, snapshots=True), "snapshot-isolation"),
    Row("rw-register, 100,000", SERIAL, "read-committed", peer="read-committed"),
    Row("rw-register, 100,000", SERIAL, "read-atomic", peer="read-atomic"),
    Row("rw-register, 100,000", SERIAL, "causal", peer="causal"),
    Row("rw-register, 100,000", SERIAL, "strong-session-causal", peer="causal"),
    Row("rw-register, sessions only, 10,000", Transactions(10_000, 1000, sessions_only=True), "serializable"),
    Row(
        "rw-register with snapshots, sessions only, 10,000, 50 keys",
        Transactions(10_000, 50, snapshots=True, sessions_only=True),
        "snapshot-isolation",
    ),
    Row("register, 1,000,000", Registers(MILLION), peer="porcupine"),
    Row("register, 1,000,000, EDN", Registers(MILLION), suffix="edn"),
    Row("register, 1,000,000, Jepsen's text", Registers(MILLION), suffix="txt"),
    Row("register, 5 values, 10,000", Registers(10_000, values=5), peer="porcupine"),
    Row("model in Python: register, 5 values, 10,000", Registers(10_000, values=5), peer="porcupine", model=PYTHON_MODEL),
    Row("model in Python: register, 10,000", Registers(10_000), peer="porcupine", model=PYTHON_MODEL),
    Row("10,000 keys of 100 operations, 5 values", Registers(MILLION, keys=10_000, values=5), peer="porcupine"),
    Row("1,000,000 keys of 2 operations", Registers(2 * MILLION, keys=MILLION), peer="porcupine"),
    Row("ordered map, one client, 1,000,000, 10,000 keys", Maps(MILLION, 10_000), model="ordered-map"),
    *(
        Row(f"hard: rw-register, skewed, 100,000, stale reads: {count}", replace(SKEWED, stale_reads=count), level)
        for level in ["serializable", "snapshot-isolation"]
        for count in [0, 1, 100]
    ),
    Row("hard: rw-register, skewed, sessions only, 100,000", replace(SKEWED, sessions_only=True), "serializable"),
    Row("hard: the same with snapshots", replace(SKEWED, sessions_only=True, snapshots=True), "snapshot-isolation"),
    Row("hard: kv, 50 clients, 2,000", Strings(2000, 50), peer="porcupine"),
    Row("hard: kv, 50 clients, 2,000, one stale read", Strings(2000, 50, stale=True), is_valid=False, peer="porcupine"),
    Row("hard: kv, 1,000 clients, 100,000", Strings(100_000, 1000)),
    Row("hard: kv, 1,000 clients, 100,000, one stale read", Strings(100_000, 1000, stale=True), is_valid=False),
    Row("hard: register with deletes, 100,000", Deletes(100_000)),
    Row("hard: register with deletes, 100,000, one stale read", Deletes(100_000, stale=True), is_valid=False),
    Row("hard: tags with deletes, 100,000", Deletes(100_000, tags=True)),
    Row("hard: tags with deletes, 100,000, one stale read", Deletes(100_000, tags=True, stale=True), is_valid=False),
    Row("hard: register, 50 values, 100 clients, 2,000", Registers(2000, values=50, clients=100)),
    Row("hard: register, 5 values, reads lag, 100,000", Lagging(100_000), "sequential"),
    Row("hard: watches on one stream, 33,000", Watches(33_000)),
    Row("hard: watches on one stream, 333,000", Watches(333_000)),
    *(
        Row(
            f"engine: {model}, {keys:,} keys, {flaw}",
            Engines(100_000, keys, durability, stale=flaw == "stale read", long_fork=flaw == "long fork"),
            is_valid=flaw == "valid",
            model=model,
        )
        for durability, model in zip(Durability, MAP_MODELS, strict=True)
        for keys in [8, 1000]
        for flaw in ["valid", "stale read", "long fork"]
    ),
]


@dataclass(frozen=True)
class Cost:
    seconds: float
    megabytes: float


def limit() -> None:
    resource.setrlimit(resource.RLIMIT_CPU, (CPU_SECONDS_MAX, CPU_SECONDS_MAX))
    resource.setrlimit(resource.RLIMIT_DATA, (BYTES_MAX, BYTES_MAX))


def run(command: list[str | Path], verdict: str) -> Cost | str:
    """What a command took; or why it gave no verdict. A wrong verdict ends the benchmark."""
    with tempfile.TemporaryFile("w+") as out:
        child = subprocess.Popen(command, stdout=out, stderr=out, preexec_fn=limit)  # noqa: PLW1509 (no threads here)
        _, status, usage = os.wait4(child.pid, 0)
        child.returncode = status
        out.seek(0)
        printed = out.read()
    seconds = usage.ru_utime + usage.ru_stime
    if os.WIFSIGNALED(status) and seconds > CPU_SECONDS_MAX - 1:
        return f"not in {CPU_SECONDS_MAX} s"
    if "out of memory" in printed or "cannot allocate memory" in printed:
        return f"over {BYTES_MAX >> 30} GiB"
    if verdict not in printed:
        sys.exit(f"{' '.join(map(str, command))} should say {verdict!r}, and said:\n{printed[:2000]}")
    return Cost(seconds, usage.ru_maxrss * 1024 / 1e6)


def measure(row: Row, options: argparse.Namespace) -> str:
    def path(suffix: str) -> Path:
        return file(row.history, suffix, options.histories)

    level = ["--consistency", row.level] if row.level else []
    model = ["--model", row.model] if row.model else []
    commands: dict[str, tuple[list[str | Path], str]] = {
        "Partita": ([options.partita, "check", path(row.suffix), *level, *model], ": valid" if row.is_valid else ": invalid"),
        "Python": ([sys.executable, "-c", LOADS, path("jsonl")], ""),
    }
    if row.peer == "porcupine" and options.porcupine:
        commands["Porcupine"] = ([options.porcupine, path("jsonl")], "is linearizable" if row.is_valid else "is not")
    elif row.peer and row.peer != "porcupine" and options.awdit:
        commands["AWDIT"] = ([options.awdit, "check", "-i", row.peer, path("plume")], "Consistent.")
    costs: dict[str, list[Cost]] = {name: [] for name in commands}
    failures: dict[str, str] = {}
    for _ in range(options.runs):
        for name, (command, verdict) in commands.items():
            result = failures.get(name) or run(command, verdict)
            if isinstance(result, str):
                failures[name] = result
            else:
                costs[name].append(result)
    if "Partita" in failures:
        sys.exit(f"{row.title}: {failures['Partita']}")
    ours = costs.pop("Partita")

    def ratio(name: str) -> str:
        if name in failures:
            return failures[name]
        return f"{statistics.median(a.seconds / b.seconds for a, b in zip(ours, costs[name], strict=True)):.2f}"

    cells = [
        row.title,
        row.level or "",
        f"{statistics.median(cost.seconds for cost in ours):.2f} s",
        f"{max(cost.megabytes for cost in ours):.0f} MB",
        ratio("Python"),
        ", ".join(f"{name}: {ratio(name)}" for name in costs if name != "Python"),
    ]
    return "| " + " | ".join(cells) + " |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("partita", help="a release build")
    parser.add_argument("--porcupine", help="the program built from the folder `porcupine`")
    parser.add_argument("--awdit", help="a release build of AWDIT")
    parser.add_argument("--only", default="", help="only the rows whose titles contain this")
    parser.add_argument("--runs", type=int, default=3, help="of each command; the median counts")
    parser.add_argument("--histories", type=Path, default=Path(__file__).parent.parent / "target" / "histories")
    options = parser.parse_args()
    options.histories.mkdir(parents=True, exist_ok=True)
    print("| history | `--consistency` | CPU time | memory | ÷ `json.loads` | ÷ peer |\n|---|---|---:|---:|---:|---|")
    for row in ROWS:
        if options.only in row.title:
            print(measure(row, options), flush=True)


if __name__ == "__main__":
    main()
