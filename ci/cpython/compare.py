"""Runs CPython's tests of sockets on the kernel, and as a node in virtual time. Both must agree, except in `known-differences.txt`.

    apt-get install iproute2 libpython3.11-testsuite && /usr/bin/python3 ci/cpython/compare.py PARTITA

Both runs are in network namespaces without a way out. Results and logs are in runs/cpython.
"""

import fnmatch
import json
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
RESULTS = Path("runs/cpython").resolve()
# With fewer, the package of the tests is missing or has changed.
PASSES_MIN = 700


def suite(clock: str) -> str:
    return shlex.join([sys.executable, "-B", str(HERE / "node.py"), str(RESULTS / f"{clock}.tsv")])


def outcomes(clock: str) -> dict[str, str]:
    rows = (line.split("\t") for line in (RESULTS / f"{clock}.tsv").read_text().splitlines())
    return {test: outcome for test, outcome in rows}


def run_both(partita: str) -> None:
    shutil.rmtree(RESULTS, ignore_errors=True)
    RESULTS.mkdir(parents=True)
    (RESULTS / "node.toml").write_text(f"""
        node.command = {json.dumps(suite("virtual") + " {host} {port}")}
        cluster.start_limit = "60m"
        register.read = {{ get = "/{{key}}" }}
        register.write = {{ put = "/{{key}}/{{value}}" }}
    """)
    on_kernel = ["unshare", "-rn", "sh", "-c", f"ip link set lo up && {suite('real')} >real.log 2>&1"]
    options = "--virtual-time --nodes 1 --concurrency 1 --rate 50 --nemesis none --time-limit 2s --seed 1"
    with subprocess.Popen(on_kernel, cwd=RESULTS):
        subprocess.run([partita, "run", "./node.toml", *options.split()], cwd=RESULTS, check=True)


def main() -> int:
    if len(sys.argv) != 2 or not (partita := shutil.which(sys.argv[1])):
        sys.exit(__doc__)
    run_both(str(Path(partita).resolve()))
    real, virtual = outcomes("real"), outcomes("virtual")
    passing = [test for test, outcome in real.items() if outcome == "passed"]
    different = [f"{test}: {virtual.get(test, 'not run')}" for test in passing if virtual.get(test) != "passed"]
    known = [line for line in (HERE / "known-differences.txt").read_text().splitlines() if line and not line.startswith("#")]
    problems = [line for line in different if not any(fnmatch.fnmatchcase(line, pattern) for pattern in known)]
    problems += [f"no longer a difference: {pattern}" for pattern in known if not fnmatch.filter(different, pattern)]
    if len(passing) < PASSES_MIN:
        problems.append(f"too few tests pass on the kernel: see {RESULTS / 'real.log'}")
    print(f"{len(passing)} tests pass on the kernel, and {len(passing) - len(different)} of them in virtual time", *problems, sep="\n")
    return int(bool(problems))


if __name__ == "__main__":
    sys.exit(main())
