"""A replicated store of lists: replicated.py BUG NAME ADDRESS DIRECTORY PEER...

The node n1 is the primary for ever, and serves all clients. It sends what is durable in its log to the other nodes, the backups.
Each node has a `snapshot` and a `log`. After a snapshot, the primary keeps the part of the log that a backup lacks, up to a limit.
A backup that lags further gets the whole state. A node that finds a damaged file ends.

BUG is `none`, or one of the mistakes below.
"""

import json
import os
import signal
import socket
import sys
import time
import zlib
from threading import Condition

import common
from common import Record, lines, parse, read, seal, spawn, stop, sync, unseal, write

BUG, NAME, ADDRESS, DIRECTORY, *PEERS = sys.argv[1:]
PRIMARY = "n1"
BACKUPS = PEERS if NAME == PRIMARY else []
# The most records that are kept for a backup, and the length of the log at which a node takes a snapshot unasked.
LAG_MAX = 800
LOG_MAX = 1000
LONG_BATCH = 40
# In seconds: between two batches for a backup, for its answer, and for the backups to catch up before the log is trimmed.
BATCH_EVERY = 0.05
PEER_TIMEOUT = 0.5
TRIM_TIMEOUT = 1.0
# The seconds between two reports of a backup's progress.
REPORT_EVERY = 1.0


def replace(name: str, data: bytes) -> None:
    write(f"{name}.new", data)
    sync(f"{name}.new")
    os.rename(f"{name}.new", name)
    sync(".")


def read_log() -> list[Record]:
    data = read("log")
    records = parse(data)
    rest = data[len(lines(records)) :]
    # A crash leaves a part of a line, or zeros. Anything else is damage, also a whole line that ends in a wrong byte.
    if (b"\n" in rest and b"\0" not in rest) or unseal(rest[:-1] + b"\n") is not None:
        stop("the log is damaged")
    return records


class Node:
    """Its methods are called with `lock` held."""

    def __init__(self) -> None:
        self.lists: dict[str, list[str]] = {}
        # The number of the last record in the snapshot.
        self.snapshot = 0
        if os.path.exists("snapshot"):
            if (text := unseal(read("snapshot"))) is not None:
                self.snapshot, self.lists = json.loads(text)
            # Mistake: a damaged snapshot is thrown away, as if the log had everything. It takes damage to that file, which a
            # short run has only after a graceful stop or on request.
            elif BUG == "drops-damaged-snapshot":
                os.unlink("snapshot")
            else:
                stop("the snapshot is damaged")
        self.log = read_log()
        if self.log and self.log[-1].number < self.snapshot:
            self.log = []
        # The number of the last record before the log.
        self.base = self.log[0].number - 1 if self.log else self.snapshot
        self.apply([record for record in self.log if record.number > self.snapshot])
        replace("log", lines(self.log))
        # How many records each backup is known to have.
        self.copied = dict.fromkeys(BACKUPS, 0)

    def position(self) -> int:
        return self.base + len(self.log)

    def apply(self, records: list[Record]) -> None:
        for record in records:
            self.lists.setdefault(record.key, []).append(record.value)

    def append(self, records: list[Record]) -> None:
        write("log", lines(records), "ab")
        sync("log")
        self.log += records
        self.apply(records)
        if len(self.log) >= LOG_MAX:
            self.save()
            self.trim(self.base)
        lock.notify_all()

    def state(self, position: int) -> bytes:
        return json.dumps([position, self.lists], sort_keys=True).encode()

    def save(self) -> None:
        replace("snapshot", seal(self.state(self.position())))
        self.snapshot = self.position()

    def trim(self, base: int) -> None:
        """Drops the records that the snapshot has and no backup needs, from a log that begins after `base`."""
        last = max(min([self.snapshot, *self.copied.values()]), self.snapshot - LAG_MAX, base)
        self.base, self.log = last, self.log[last - base :]
        replace("log", lines(self.log))

    def install(self, state: bytes) -> None:
        position, lists = json.loads(state)
        if position > self.position():
            self.base, self.lists, self.log = position, lists, []
            self.save()
            replace("log", b"")

    def request_for(self, backup: str) -> tuple[str, bytes]:
        copied = self.copied[backup]
        if copied >= self.base:
            return f"/records/{copied}", lines(self.log[copied - self.base :])
        # Mistake: the state is labelled with the start of the log, so the backup applies the log twice. It takes a backup that
        # lags by more than LAG_MAX records.
        return "/state", self.state(self.base if BUG == "mislabelled-state" else self.position())


def trim_when_copied() -> None:
    with lock:
        base = node.base
        lock.wait_for(lambda: all(copied >= node.snapshot for copied in node.copied.values()), TRIM_TIMEOUT)
        # Mistake: the start of the log is read before the wait. It takes two snapshots within a second, while a backup is away.
        node.trim(base if BUG == "stale-offset" else node.base)


def copy_to(backup: str) -> None:
    while True:
        try:
            with socket.create_connection(common.host_and_port(backup), PEER_TIMEOUT) as peer, peer.makefile("rb") as stream:
                # The first request only asks how far the backup is.
                path, body = "/records/0", b""
                while True:
                    common.send(peer, f"POST {path} HTTP/1.1", body)
                    copied = int(common.receive(stream)[1])
                    with lock:
                        node.copied[backup] = copied
                        lock.notify_all()
                    time.sleep(BATCH_EVERY)
                    with lock:
                        path, body = node.request_for(backup)
        except OSError:
            time.sleep(BATCH_EVERY)


def report_progress(position: int) -> None:
    global reported
    if time.monotonic() > reported + REPORT_EVERY:
        reported = time.monotonic()
        for what, count in ("copied", position), ("in the log", len(node.log)), ("in the snapshot", node.snapshot):
            os.write(2, f"records {what}: {count}\n".encode())


def take_records(after: int, records: list[Record]) -> None:
    with lock:
        is_next = bool(records) and after == node.position()
    if is_next:
        report_progress(after)
        with lock, common.StopAtError():
            # Mistake: the position is not checked again once the lock is back. It takes a thread that stands still while it
            # prints, until the primary has given up on it and sent the records again.
            if after == node.position() or BUG == "checks-then-appends":
                node.append(records)
            # Mistake: after a long batch, a snapshot is written over the old one. It takes a crash at that call, which only a
            # backup makes that has been away.
            if BUG == "catches-up-in-place" and len(records) >= LONG_BATCH:
                write("snapshot", seal(node.state(node.position())))
                sync("snapshot", ".")


def answer(path: list[str], body: bytes) -> tuple[int, bytes]:
    if path[0] == "records":
        take_records(int(path[1]), parse(body))
    with lock, common.StopAtError():
        match path:
            case ["append" | "read", _] if NAME != PRIMARY:
                return 421, b"not the primary"
            case ["append", key]:
                node.append([Record(node.position() + 1, key, body.decode())])
            case ["read", key]:
                return 200, f"[{','.join(node.lists.get(key, []))}]".encode()
            case ["state"]:
                node.install(body)
            case ["snapshot"]:
                node.save()
                spawn(trim_when_copied)
            case ["status"]:
                return 200, json.dumps({"leader": PRIMARY, "position": node.position(), "snapshot": node.snapshot}).encode()
            case ["checksum"]:
                return 200, json.dumps({"position": node.position(), "sum": zlib.crc32(node.state(0))}).encode()
        return 200, b"%d" % node.position()


def shut_down(*_: object) -> None:
    """Leaves a snapshot, so that the next start has little to replay."""
    with lock:
        node.save()
        node.trim(node.base)
        os._exit(0)


os.chdir(DIRECTORY)
lock = Condition()
reported = 0.0
node = Node()
signal.signal(signal.SIGTERM, shut_down)
for address in BACKUPS:
    spawn(copy_to, address)
common.serve(ADDRESS, answer)
