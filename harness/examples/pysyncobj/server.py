"""Registers on the Raft library PySyncObj, behind HTTP. docs/cluster/connect.md is the guide.

Usage: server.py ADDRESS PEER_ADDRESS DIRECTORY BATCH_BYTES PEER...
"""

import json
import os
import sys
import zlib
from collections.abc import Callable
from concurrent import futures
from contextlib import suppress
from functools import partial
from http.server import BaseHTTPRequestHandler
from queue import SimpleQueue
from socketserver import ThreadingTCPServer
from threading import Thread
from typing import Any
from urllib.parse import unquote

import pysyncobj  # type: ignore[import-not-found]

ADDRESS, PEER_ADDRESS, DIRECTORY, BATCH_BYTES, *PEERS = sys.argv[1:]
TRACE = os.environ.get("PARTITA_TRACE")
PARTNER = "partner_node_status_server_"
TICK_SECONDS = 0.02
TIMEOUT_SECONDS = 2
# Any other error becomes a 500, since the entry may still be committed.
HTTP_STATUS = {
    pysyncobj.FAIL_REASON.SUCCESS: 200,
    pysyncobj.FAIL_REASON.REQUEST_DENIED: 409,
    pysyncobj.FAIL_REASON.MISSING_LEADER: 421,
}


class Registers(pysyncobj.SyncObjConsumer):  # type: ignore[misc]
    """The state machine."""

    def __init__(self) -> None:
        super().__init__()
        self.values: dict[str, str] = {}
        self.snapshot_index = 0
        self.snapshots_installed = 0

    # Reads go through the log too, which makes them linearizable.
    @pysyncobj.replicated  # type: ignore[untyped-decorator]
    def read(self, key: str) -> str:
        return self.values.get(key, "null")

    @pysyncobj.replicated  # type: ignore[untyped-decorator]
    def write(self, key: str, value: str) -> None:
        self.values[key] = value

    def _serialize(self) -> tuple[int, dict[str, str]]:
        self.snapshot_index = raft.getStatus()["last_applied"]
        return self.snapshot_index, self.values

    def _deserialize(self, snapshot: tuple[int, dict[str, str]]) -> None:
        self.snapshot_index, self.values = snapshot
        # A node loads its own snapshot before it knows a leader.
        if raft.getStatus()["leader"] is not None:
            self.snapshots_installed += 1


def trace(kind: str, **members: object) -> None:
    if TRACE:
        event = {"n": PEER_ADDRESS, "node": os.environ["PARTITA_NODE"], "e": kind, **members}
        with open(TRACE, "ab", buffering=0) as file:
            file.write(json.dumps(event).encode() + b"\n")


class TracedTransport(pysyncobj.transport.TCPTransport):  # type: ignore[misc]
    """Reports each message before it leaves."""

    def send(self, node: Any, message: dict[str, Any]) -> Any:
        match message:
            case {"type": "request_vote", "term": term}:
                trace("ask", term=term, last=[message["last_log_index"], message["last_log_term"]])
            case {"type": "response_vote", "term": term}:
                trace("grant", term=term, to=node.id)
            case {"type": "append_entries", "term": term, "entries": batch} if batch and message["prevLogIdx"]:
                entries = [[index, its_term, zlib.crc32(command)] for command, index, its_term in batch]
                prev = [message["prevLogIdx"], message["prevLogTerm"]]
                trace("propose", term=term, commit=message["commit_index"], prev=prev, entries=entries)
            case {"type": "append_entries", "term": term}:
                trace("propose", term=term, commit=message["commit_index"])
        return super().send(node, message)


def submit(call: Callable[..., None], *arguments: str) -> tuple[int, str]:
    """Has the main thread make a call to the library, and waits for its outcome."""
    outcome: futures.Future[tuple[str | None, int]] = futures.Future()
    calls.put(partial(call, *arguments, callback=lambda result, error: outcome.set_result((result, error))))
    try:
        result, error = outcome.result(TIMEOUT_SECONDS)
    except futures.TimeoutError:
        return 504, "timed out"
    return HTTP_STATUS.get(error, 500), f"FAIL_REASON {error}" if error else result or ""


def answer(request: list[str], body: str) -> tuple[int, str]:
    match request:
        case ["GET", "status"]:
            return 200, json.dumps(status)
        case ["GET", "kv", key]:
            return submit(registers.read, key)
        case ["PUT", "kv", key]:
            return submit(registers.write, key, body)
        case ["POST", "snapshot"]:
            calls.put(raft.forceLogCompaction)
            return 200, ""
        case ["POST", *_] if status["leader"] != PEER_ADDRESS:
            return 421, "not the leader"
        case ["POST", "transfer", peer]:
            return submit(raft.transferLeadership, peer)
        case ["POST", "add", peer] if peer not in status["members"]:
            return submit(raft.addNodeToCluster, peer)
        case ["POST", "remove", peer] if peer in status["members"]:
            return submit(raft.removeNodeFromCluster, peer)
        # A repeated request. The list has the change, but only a later entry shows that it is committed.
        case ["POST", "add" | "remove", _]:
            return submit(registers.read, "")
        case _:
            return 404, "no such call"


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def respond(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        code, text = answer([self.command, *unquote(self.path).split("/")[1:]], body)
        self.send_response_only(code)
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_PUT = do_POST = respond

    def handle(self) -> None:
        # Clients that time out hang up.
        with suppress(ConnectionError):
            super().handle()


class Server(ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128


def tick() -> dict[str, Any]:
    """Lets Raft work, and then reads the status while nothing changes it."""
    while not calls.empty():
        calls.get()()
    raft.doTick(TICK_SECONDS)
    now = raft.getStatus()
    return {
        "leader": now["leader"] and now["leader"].id,
        "term": now["raft_term"],
        "applied": now["last_applied"],
        "checksum": zlib.crc32(json.dumps(registers.values, sort_keys=True).encode()),
        "members": [PEER_ADDRESS, *(key.removeprefix(PARTNER) for key in now if key.startswith(PARTNER))],
        "snapshot": registers.snapshot_index,
        "installed": registers.snapshots_installed,
    }


calls: SimpleQueue[Callable[[], None]] = SimpleQueue()
registers = Registers()
settings = pysyncobj.SyncObjConf(
    appendEntriesBatchSizeBytes=int(BATCH_BYTES),
    autoTick=False,
    commandsWaitLeader=False,
    connectionRetryTime=0.2,
    dynamicMembershipChange=True,
    fullDumpFile=f"{DIRECTORY}/snapshot",
    journalFile=f"{DIRECTORY}/log",
    useFork=False,
)
raft = pysyncobj.SyncObj(PEER_ADDRESS, PEERS, settings, consumers=[registers], transportClass=TracedTransport)
status = tick()
host, port = ADDRESS.rsplit(":", 1)
Thread(target=Server((host, int(port)), Handler).serve_forever, daemon=True).start()
while True:
    status = tick()
