#!/usr/bin/env python3
"""Runs each test in a process of its own, and lists its seconds on the clock and on the processors, the slowest last.

The arguments choose tests, as they do after `cargo test --workspace --`. Doc tests are left out.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
# The most that `turns::turn` lets run, whose limit holds only within a process.
AT_A_TIME = 7


class Program(NamedTuple):
    executable: str
    package: Path
    source: Path


class Timing(NamedTuple):
    clock: float
    processor: float
    has_passed: bool
    name: str

    def __str__(self) -> str:
        return f"{self.clock:7.1f} {self.processor:7.1f}  {'ok' if self.has_passed else 'FAILED':6} {self.name}"


def build() -> list[Program]:
    command = ["cargo", "test", "--workspace", "--no-run", "--message-format=json-render-diagnostics"]
    messages = map(json.loads, subprocess.check_output(command, cwd=ROOT).splitlines())
    return sorted(
        Program(built["executable"], Path(built["manifest_path"]).parent, Path(built["target"]["src_path"]))
        for built in messages
        if built.get("executable") and built["profile"]["test"]
    )


def tests(program: Program) -> list[str]:
    listed = subprocess.check_output([program.executable, "--list", *sys.argv[1:]], text=True)
    return [line.removesuffix(": test") for line in listed.splitlines() if line.endswith(": test")]


def measure(program: Program, test: str) -> Timing:
    tiers = [word for word in sys.argv[1:] if word.endswith("-ignored")]
    with tempfile.TemporaryFile("w+", errors="replace") as output:
        start = time.monotonic()
        process = subprocess.Popen(
            [program.executable, "--exact", test, *tiers],
            cwd=program.package,
            env={**os.environ, "CARGO_MANIFEST_DIR": str(program.package)},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
        _, process.returncode, usage = os.wait4(process.pid, 0)
        name = f"{program.source.relative_to(ROOT)} {test}"
        timing = Timing(time.monotonic() - start, usage.ru_utime + usage.ru_stime, process.returncode == 0, name)
        output.seek(0)
        notable = [line for line in output if not timing.has_passed or line.startswith(("SKIPPED", "REPEATED"))]
    sys.stderr.write(f"{timing}\n{''.join(notable)}")
    return timing


def main() -> int:
    timings: list[Timing] = []
    with ThreadPoolExecutor(AT_A_TIME) as pool:
        for program in build():
            timings += pool.map(partial(measure, program), tests(program))
    print(*sorted(timings), sep="\n")
    return not all(timing.has_passed for timing in timings)


if __name__ == "__main__":
    sys.exit(main())
