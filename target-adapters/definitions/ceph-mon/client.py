"""The client program for Ceph's monitors: one process for all clients, with a thread for each request.

usage: client.py FOLDER, where the monitors have their admin sockets and their logs
"""

from __future__ import annotations

import errno
import hashlib
import json
import math
import os
import re
import socket
import sys
import tempfile
import threading
import zlib
from pathlib import Path
from typing import Any

import rados  # type: ignore[import-not-found]

Message = dict[str, Any]

FOLDER = Path(sys.argv[1])


class NotSent(Exception):
    """No command has left the client."""


class Session:
    """A connection of librados, which begins at the request's monitor. If that breaks, librados goes on to another by itself."""

    def __init__(self, request: Message) -> None:
        self.first: str = request["node"]
        self.log = tempfile.TemporaryFile()  # noqa: SIM115
        options = {
            # With a numeric address, librados does not ask the DNS for the monitors.
            "mon_host_override": f"[v2:{request['address']}]",
            "auth_client_required": "none",
            "auth_cluster_required": "none",
            "auth_service_required": "none",
            "client_mount_timeout": "2",
            "mon_client_hunt_interval": "0.5",
            "ms_async_op_threads": "1",
            "log_file": f"/proc/self/fd/{self.log.fileno()}",
            "log_to_file": "true",
            "debug_monc": "1",
        }
        self.cluster = rados.Rados(conf=options)
        try:
            self.cluster.connect()
        except rados.Error as error:
            self.close()
            raise NotSent(f"not connected: {error}") from error

    def obey_timeout(self, request: Message) -> None:
        """The leader commits one waiting write at a time, so commands that nobody awaits any more would keep new ones from being served."""
        self.cluster.conf_set("rados_mon_op_timeout", str(math.ceil(request["timeout_ms"] / 1000)))

    def command(self, prefix: str, **arguments: str) -> bytes:
        code, output, text = self.cluster.mon_command(json.dumps({"prefix": prefix, **arguments}), b"")
        if code != 0:
            raise OSError(-code, text or os.strerror(-code))
        return bytes(output)

    def monitor(self) -> str:
        """Only the log of librados tells which monitor it talks to. There, the first has no name yet."""
        found = re.findall(rb"found mon\.(?!noname)(\S+)", os.pread(self.log.fileno(), 1 << 16, 0))
        return str(found[-1].decode()) if found else self.first

    def close(self) -> None:
        """Ends the session in the background, since that can take a while."""

        def shut_down() -> None:
            self.cluster.shutdown()
            self.log.close()

        threading.Thread(target=shut_down, daemon=True).start()


def ask_daemon(node: str, prefix: str) -> bytes:
    """Sends a command to the admin socket, which works without a quorum and across every partition."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(1)
        connection.connect(str(FOLDER / f"{node}.asok"))
        connection.sendall(json.dumps({"prefix": prefix}).encode() + b"\0")
        with connection.makefile("rb") as reply:
            return reply.read(int.from_bytes(reply.read(4), "big"))


def paxos_version(node: str) -> int | None:
    """No command gives a follower's last committed version, but each line of Paxos in its log has it, at least once a lease."""
    with open(FOLDER / f"{node}.log", "rb") as log:
        log.seek(max(0, log.seek(0, os.SEEK_END) - (1 << 15)))
        since_start = log.read().rpartition(b"process ceph-mon, pid")[2]
    versions = re.findall(rb"\.paxos\(paxos [\w-]+ c \d+\.\.(\d+)\)", since_start)
    return int(versions[-1]) if versions else None


def status(node: str) -> Message:
    answer = json.loads(ask_daemon(node, "mon_status"))
    members = [member["name"] for member in answer["monmap"]["mons"]]
    return {"state": answer["state"], "epoch": answer["election_epoch"], "version": paxos_version(node), "members": members}


def checksum(session: Session, node: str) -> Message:
    """Sums up the monitor's own copy of all keys, if its version is the same before and after."""
    ask_daemon(node, "log flush")
    version = paxos_version(node)
    keys = session.command("config-key dump")
    ask_daemon(node, "log flush")
    if version is None or version != paxos_version(node) or session.monitor() != node:
        raise OSError("the version or the monitor has changed meanwhile")
    return {"version": version, "sum": zlib.crc32(keys)}


def perform(session: Session, request: Message) -> Any:
    key, value = f"test/{request.get('key')}/", request.get("value")
    text = json.dumps(value)
    match request.get("object"), request["f"]:
        case "set", "add":
            session.command("config-key set", key=key + hashlib.sha256(text.encode()).hexdigest()[:16], val=text)
        case "set", "read":
            return [json.loads(element) for element in json.loads(session.command("config-key dump", key=key)).values()]
        case "register", "write":
            session.command("config-key set", key=key, val=text)
        case "register", "read":
            try:
                return json.loads(session.command("config-key get", key=key))
            except OSError as error:
                if error.errno != errno.ENOENT:
                    raise
        case None, "checksum":
            return checksum(session, request["node"])
        case None, "remove":
            session.command("mon remove", name=request["value"])
        case None, "add":
            session.command("mon add", **request["value"])
    return None


class Sessions:
    """Keeps sessions between requests, as a new one is costly. During a request it is lent out, since librados must not be shut down then."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.idle: dict[str, Session] = {}
        self.closed: set[str] = set()

    def answer(self, request: Message) -> Message:
        # Checksums and changes have no client, and use one session for each node.
        owner: str = request.get("client") or request["node"]
        with self.lock:
            session = self.idle.pop(owner, None)
            if request["f"] == "close":
                self.closed.add(owner)
            elif request["f"] == "open":
                self.closed.discard(owner)
        try:
            if request["f"] == "close":
                return {}
            if session and session.monitor() != request["node"]:
                session.close()
                session = None
            session = session or Session(request)
            session.obey_timeout(request)
            answer = {"value": perform(session, request), "node": session.monitor()}
            with self.lock:
                if owner not in self.closed and owner not in self.idle:
                    self.idle[owner], session = session, None
            return answer
        finally:
            if session:
                session.close()


def serve(sessions: Sessions, request: Message, output: threading.Lock) -> None:
    answer: Message = {"id": request["id"], "type": "ok"}
    try:
        answer.update({"value": status(request["node"])} if request["f"] == "status" else sessions.answer(request))
    except (NotSent, OSError, ValueError, rados.Error) as error:
        is_failure = isinstance(error, NotSent) or request["f"] == "read"
        answer.update(type="fail" if is_failure else "info", error=str(error))
    with output:
        print(json.dumps(answer), flush=True)


def main() -> None:
    sessions, output = Sessions(), threading.Lock()
    for line in sys.stdin:
        threading.Thread(target=serve, args=(sessions, json.loads(line), output), daemon=True).start()


if __name__ == "__main__":
    main()
