"""Three ovsdb-servers in a temporary folder, whose links can be cut. Everything goes through Unix sockets, so it needs no root.

A server looks up a relative socket in its own OVS_RUNDIR. There, the socket that has the name of a peer belongs to a relay.
"""

from __future__ import annotations

import json
import os
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import permutations
from pathlib import Path
from typing import Any

SERVERS = ["a", "b", "c"]
TABLE = {"columns": {"n": {"type": "integer"}}, "isRoot": True}
SCHEMA = {"name": "Test", "version": "1.0.0", "tables": {"Counter": TABLE, "Other": TABLE}}
SELECT = {"op": "select", "table": "Counter", "where": [], "columns": ["n"]}
INCREMENT = {"op": "mutate", "table": "Counter", "where": [], "mutations": [["n", "+=", 1]]}


class Cluster:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        # What one server sends to another waits while this pair is in the set.
        self.cut: set[tuple[str, str]] = set()

    def transact(self, server: str, *operations: dict[str, Any], leader_only: bool = True) -> list[Any] | None:
        """Sends one transaction with ovsdb-client. Gives its results, or None if there are none."""
        options = [] if leader_only else ["--no-leader-only"]
        command = ["ovsdb-client", "--timeout=30", *options, "transact", f"unix:{self.folder}/{server}/db.sock"]
        client = subprocess.run([*command, json.dumps(["Test", *operations])], capture_output=True, check=False)
        return json.loads(client.stdout) if client.returncode == 0 else None

    def count(self, server: str, *further: dict[str, Any]) -> int | None:
        """Reads the counter, if the server says that it leads."""
        results = self.transact(server, SELECT, *further)
        return results[0]["rows"][0]["n"] if results else None

    def leader(self, among: list[str]) -> str:
        """Waits until one of these servers leads."""
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            for server in among:
                if self.transact(server) is not None:
                    return server
            time.sleep(0.02)
        raise TimeoutError(f"none of {among} leads")

    def settle(self) -> str:
        """Heals all links, waits until every server has committed a write, and gives the leader."""
        self.cut.clear()
        deadline = time.monotonic() + 60
        for server in SERVERS:
            while self.transact(server, {"op": "insert", "table": "Other", "row": {}}, leader_only=False) is None:
                if time.monotonic() > deadline:
                    raise TimeoutError(f"{server} takes no write")
                time.sleep(0.1)
        return self.leader(SERVERS)

    def relay(self, listener: socket.socket, caller: str, called: str) -> None:
        while True:
            near, far = listener.accept()[0], socket.socket(socket.AF_UNIX)
            if far.connect_ex(f"{self.folder}/{called}/{called}.raft"):
                near.close()
                continue
            threading.Thread(target=self.copy, args=(near, far, (caller, called)), daemon=True).start()
            threading.Thread(target=self.copy, args=(far, near, (called, caller)), daemon=True).start()

    def copy(self, source: socket.socket, sink: socket.socket, link: tuple[str, str]) -> None:
        with suppress(OSError):
            while True:
                data = source.recv(65536)
                while link in self.cut:
                    time.sleep(0.01)
                if not data:
                    break
                sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def others(server: str) -> list[str]:
    return [other for other in SERVERS if other != server]


@contextmanager
def start() -> Iterator[Cluster]:
    """Starts a cluster with the default settings, whose counter is 0."""
    with tempfile.TemporaryDirectory() as name, ExitStack() as servers:
        cluster = Cluster(folder := Path(name))
        (folder / "schema").write_text(json.dumps(SCHEMA))
        for server in SERVERS:
            (folder / server).mkdir()
        for caller, called in permutations(SERVERS, 2):
            listener = socket.create_server(f"{folder}/{caller}/{called}.raft", family=socket.AF_UNIX)
            threading.Thread(target=cluster.relay, args=(listener, caller, called), daemon=True).start()
        for server in SERVERS:
            home = folder / server
            create = ["create-cluster", f"{home}/db", f"{folder}/schema", "unix:a.raft"]
            join = ["join-cluster", f"{home}/db", "Test", f"unix:{server}.raft", "unix:a.raft"]
            subprocess.run(["ovsdb-tool", *(create if server == "a" else join)], check=True)
            command = ["ovsdb-server", "-vconsole:off", "-vsyslog:off", "--remote=punix:db.sock", f"{home}/db"]
            process = servers.enter_context(subprocess.Popen(command, env={**os.environ, "OVS_RUNDIR": str(home)}))
            servers.callback(process.kill)
        cluster.transact(cluster.settle(), {"op": "insert", "table": "Counter", "row": {"n": 0}})
        cluster.settle()
        yield cluster
