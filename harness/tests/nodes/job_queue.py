"""A queue in a shared folder: its server, its worker with one of several flaws, and the script that tests both."""

import json
import os
import sys
import time
from pathlib import Path


def serve(address, folder):
    from http.server import BaseHTTPRequestHandler, HTTPServer

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            if self.command == "POST":
                (folder / f"{self.path[1:]}.todo").touch()
            done = [it.stem for it in folder.glob("*.done")]
            if self.path == "/done" and (folder / "doubles").exists():
                done += ["j1", "j1"]
                open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
                (folder / "read").touch()
            body = json.dumps(done if self.path == "/done" else {"jobs": len(list(folder.glob("*.todo")))}).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

    host, port = address.split(":")
    HTTPServer((host, int(port)), Handler).serve_forever()


def work(flaw, folder):
    def drain():
        for job in folder.glob("*.todo"):
            if flaw == "doubles" and not (folder / "read").exists():
                return
            if flaw == "slow" and len(list(folder.glob("*.done"))) < 6:
                time.sleep(1)
            if flaw == "loses" and job.stem != "j1":
                job.unlink()
            else:
                job.rename(job.with_suffix(".done"))

    started = folder / "started"
    is_restart = started.exists()
    started.touch()
    (folder / flaw).touch()
    if is_restart:
        # Only its own line in the log may make it count as ready.
        time.sleep(3)
        drain()
    print("working", flush=True)
    if flaw == "quits" and not is_restart:
        while not any(folder.glob("*.todo")):
            time.sleep(0.05)
        if os.fork():
            return
        # If this orphan lived on, it would do the work.
        os.setsid()
        time.sleep(4)
    while True:
        drain()
        time.sleep(0.05)


def script():
    import partita

    class Jobs(partita.Workload):
        object, functions, count = "jobs", ["job", "done"], 0

        def generate(self, random, process):
            self.count += 1
            return partita.Op("job", f"j{self.count}")

        def final(self):
            return [partita.Op("done", "all")]

    class AllRan(partita.Check):
        def check(self, history, report):
            for read in (op for op in history if op.f == "done" and op.is_ok):
                if read.result:
                    partita.AtMostOnce("job", "done").check(history, report)
                for job in history:
                    if job.f == "job" and job.is_ok and job.key not in read.result:
                        report.anomaly("never ran", f"{job.key} never ran.", [job, read])

    partita.serve(Jobs(), AllRan())


if sys.argv[1:]:
    {"serve": serve, "work": work}[sys.argv[1]](sys.argv[2], Path(sys.argv[3]))
else:
    script()
