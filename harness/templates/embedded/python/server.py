"""An embedded store behind HTTP. To test your own engine, replace the classes View and Store.

The definition lists the calls. Values are JSON, of any length. They are stored as text and never parsed on the way out, so
that damage reaches Partita. The server speaks HTTP itself, because importing http.server would slow down every restart.
"""

import json
import os
import signal
import socket
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from threading import Lock, RLock, Semaphore, Thread

address, data, keys, synchronous, page_size, checkpoint_after = sys.argv[1:]

Entry = tuple[bytes, bytes]
Write = tuple[str, bytes, bytes | None]  # a space, a key, and a value or None to delete the key


class View:
    """The reads, which the store and its snapshots have in common."""

    def __init__(self, folder: str) -> None:
        self.db = sqlite3.connect(f"{folder}/store.db", isolation_level=None, check_same_thread=False)
        self.lock = RLock()  # a connection serves one thread at a time

    def get(self, space: str, key: bytes) -> bytes | None:
        with self.reader() as db:
            rows = db.execute(f"SELECT value FROM [{space}] WHERE key = ?", (key,)).fetchall()
        return rows[0][0] if rows else None

    def scan(self, space: str) -> list[Entry]:
        with self.reader() as db:
            return db.execute(f"SELECT key, value FROM [{space}]").fetchall()

    def range(self, space: str, first: bytes, end: bytes, reverse: bool = False) -> list[Entry]:
        query = f"SELECT key, value FROM [{space}] WHERE key >= ? AND key < ? ORDER BY key {'DESC' if reverse else 'ASC'}"
        with self.reader() as db:
            return db.execute(query, (first, end)).fetchall()

    def spaces(self) -> list[str]:
        with self.reader() as db:
            return [name for (name,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]

    def close(self) -> None:
        with self.lock:
            self.db.close()

    @contextmanager
    def reader(self) -> Iterator[sqlite3.Connection]:
        with self.lock:
            yield self.db


class Store(View):
    """YOUR ENGINE GOES HERE. Many threads call it at once. Raise an exception for any error."""

    def __init__(self, folder: str) -> None:
        """Opens the store, or recovers it after a crash. Keep all files in this folder: faults strike only there."""
        # What a failed sync has left in the cache reaches the disk only if it is written again.
        with suppress(FileNotFoundError), open(f"{folder}/store.db-wal", "r+b") as log:
            cached = log.read()
            log.seek(0)
            log.write(cached)
        super().__init__(folder)
        self.folder, self.commits = folder, 0
        self.idle: list[View] = []
        with ExitStack() as opened:  # the server outlives a `recover` that fails, so that must leave nothing open
            opened.callback(self.db.close)
            for setting in f"page_size = {page_size}", "temp_store = MEMORY", "synchronous = FULL", "journal_mode = WAL":
                self.db.execute(f"PRAGMA {setting}").fetchall()
            # SQLite hides the errors of its automatic checkpoints, so `transaction` makes them instead.
            self.db.execute("PRAGMA wal_autocheckpoint = 0")
            self.db.execute("SELECT * FROM sqlite_master").fetchall()  # the first read creates the log, or recovers it
            self.log = os.open(f"{folder}/store.db-wal", os.O_RDWR)
            opened.callback(os.close, self.log)
            # A killed process may have left a commit that is not synced. Nobody may read it while a power cut can still undo it.
            self.db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            os.fsync(self.log)
            # SQLite syncs the folder too, but ignores it if that fails.
            names = os.open(folder, os.O_RDONLY)
            opened.callback(os.close, names)
            os.fsync(names)
            self.db.execute(f"PRAGMA synchronous = {synchronous}")
            self.opened = opened.pop_all()

    def write(self, batch: list[Write]) -> None:
        """Makes all of these writes or none."""
        with self.transaction():
            for space, key, value in batch:
                if value is None:
                    self.db.execute(f"DELETE FROM [{space}] WHERE key = ?", (key,))
                else:
                    self.db.execute(f"INSERT OR REPLACE INTO [{space}] VALUES (?, ?)", (key, value))

    def load(self, space: str, entries: list[Entry]) -> None:
        with self.transaction():
            self.db.executemany(f"INSERT OR REPLACE INTO [{space}] VALUES (?, ?)", entries)

    def delete_range(self, space: str, first: bytes, end: bytes) -> None:
        with self.transaction():
            self.db.execute(f"DELETE FROM [{space}] WHERE key >= ? AND key < ?", (first, end))

    def clear(self, space: str) -> None:
        with self.transaction():
            self.db.execute(f"DELETE FROM [{space}]")

    def create_space(self, space: str) -> None:
        with self.transaction():
            self.db.execute(f"CREATE TABLE IF NOT EXISTS [{space}] (key BLOB PRIMARY KEY, value BLOB)")

    def drop_space(self, space: str) -> None:
        with self.transaction():
            self.db.execute(f"DROP TABLE IF EXISTS [{space}]")

    def snapshot(self) -> View:
        view = View(self.folder)
        try:
            view.db.execute("BEGIN")
            view.spaces()  # a transaction takes its snapshot at its first read
        except sqlite3.Error:
            view.close()
            raise
        return view

    def sync(self) -> None:
        """SQLite has no such call, and a checkpoint may do nothing while a snapshot is held."""
        with self.lock, exit_on_error():
            os.fsync(self.log)

    def checkpoint(self) -> None:
        """Syncs the log, and copies as much of it to the database as the snapshots allow, without waiting for them."""
        with self.lock, exit_on_error():
            os.fsync(self.log)
            self.db.execute("PRAGMA wal_checkpoint(PASSIVE)")

    def compact(self) -> None:
        with self.lock, exit_on_error():
            self.db.execute("VACUUM")

    def verify(self) -> None:
        with self.lock:
            if (found := self.db.execute("PRAGMA integrity_check").fetchall()) != [("ok",)]:
                raise sqlite3.DatabaseError(found)

    def close(self) -> None:
        with self.opened:
            for view in self.idle:
                view.close()
            os.fsync(self.log)

    @contextmanager
    def reader(self) -> Iterator[sqlite3.Connection]:
        """Writers take turns on one connection. Each reader borrows another, and so does not wait for them."""
        try:
            view = self.idle.pop()
        except IndexError:
            view = View(self.folder)
        try:
            yield view.db
        finally:
            self.idle.append(view)

    @contextmanager
    def transaction(self) -> Iterator[None]:
        with self.lock:
            self.db.execute("BEGIN IMMEDIATE")
            try:
                yield
            except Exception:
                self.db.rollback()
                raise
            with exit_on_error():
                self.db.commit()
            self.commits += 1
            if self.commits % int(checkpoint_after) == 0:
                self.checkpoint()


@contextmanager
def exit_on_error() -> Iterator[None]:
    """After a failed write or sync, only a recovery can tell what the files hold."""
    try:
        yield
    except (OSError, sqlite3.Error) as error:
        print(repr(error), file=sys.stderr, flush=True)
        os._exit(1)


def perform(method: str, path: str, body: bytes) -> bytes:
    """The answer to a request."""
    match method, *path.split("/")[1:]:
        case "PUT", "key", space, key:
            store.write([(space, raw(key), body)])
        case "GET", "key", space, key:
            return or_null(store.get(space, raw(key)))
        case "DELETE", "key", space, key:
            store.write([(space, raw(key), None)])
        case "POST", "batch", space:
            store.write([(space, raw(key), or_deletion(value)) for key, value in json.loads(body)])
        case "POST", "batch":
            store.write([(space, raw(key), or_deletion(value)) for space, key, value in json.loads(body)])
        case "POST", "load", space:
            store.load(space, [(raw(key), encode(value)) for key, value in json.loads(body)])
        case "GET", "entries", space:
            return listing(store.scan(space))
        case "DELETE", "entries", space:
            store.clear(space)
        case "GET", "range", space, first, end:
            return listing(store.range(space, raw(first), raw(end)))
        case "GET", "reverse-range", space, first, end:
            return listing(store.range(space, raw(first), raw(end), reverse=True))
        case "DELETE", "range", space, first, end:
            store.delete_range(space, raw(first), raw(end))
        case "PUT", "snapshot", number:
            release(number)
            snapshots[number] = store.snapshot()
        case "GET", "snapshot", number, space, key:
            return or_null(snapshots[number].get(space, raw(key)))
        case "GET", "snapshot", number, space:
            return listing(snapshots[number].scan(space))
        case "DELETE", "snapshot", number:
            release(number)
        case "PUT", "space", space:
            store.create_space(space)
        case "DELETE", "space", space:
            store.drop_space(space)
        case "GET", "spaces":
            return encode(store.spaces())
        case "POST", "sync":
            store.sync()
        case "POST", "checkpoint":
            store.checkpoint()
        case "POST", "compact":
            store.compact()
        case "GET", "verify":
            store.verify()
        case "POST", "recover":  # all entries of a second store, in a folder that a crash has left
            with closing(Store(os.fsdecode(body))) as second:
                spaces = [space for space in second.spaces() if space != "objects"]
                return b"{%b}" % b",".join(b"%b:%b" % (encode(space), listing(second.scan(space))) for space in spaces)
        # Registers and lists have a space of their own, in which the path serves as the key.
        case "PUT", "register", _:
            with updating:
                store.write([("objects", path.encode(), body)])
        case "GET", "register", _:
            return or_null(store.get("objects", path.encode()))
        case "POST", "register", _:
            expected, new = body.split(b"\n")
            with updating:
                if (seen := or_null(store.get("objects", path.encode()))) != expected:
                    return b'{"swapped": false, "seen": %b}' % seen
                store.write([("objects", path.encode(), new)])
            return b'{"swapped": true}'
        case "GET", "list", _:
            return b"[%b]" % b",".join(items(path))
        case "POST", "list", _:
            with updating:
                store.write([("objects", f"{path}/{len(items(path)):09}".encode(), body)])
        case _:
            raise LookupError("no such call")
    return b""


def raw(key: str) -> bytes:
    return bytes.fromhex(key) if keys == "hex" else key.encode()


def text(key: bytes) -> str:
    return key.hex() if keys == "hex" else key.decode(errors="replace")


def encode(value: object) -> bytes:
    return json.dumps(value, ensure_ascii=False).encode()


def or_deletion(value: object) -> bytes | None:
    return None if value is None else encode(value)


def or_null(value: bytes | None) -> bytes:
    return b"null" if value is None else value


def listing(entries: list[Entry]) -> bytes:
    return b"[%b]" % b",".join(b"[%b,%b]" % (encode(text(key)), value) for key, value in entries)


def items(path: str) -> list[bytes]:
    """Each item has a key of its own, so that no append overwrites what an earlier one stored."""
    return [value for _, value in store.range("objects", f"{path}/".encode(), f"{path}/~".encode())]


def release(number: str) -> None:
    if (view := snapshots.pop(number, None)) is not None:
        view.close()


def serve(connection: socket.socket) -> None:
    """Answers the requests of one connection."""
    with suppress(OSError), connection, connection.makefile("rb") as reader:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while request := reader.readline():
            length = 0
            while (header := reader.readline()).strip():
                if header.lower().startswith(b"content-length:"):
                    length = int(header.partition(b":")[2].strip() or 0)
            body = reader.read(length)
            if not header or len(body) < length:  # the client has gone, and a part of a request must not be performed
                return
            try:
                method, path, _ = request.decode().split(" ")
                with places:
                    status, answer = 200, perform(method, path, body)
            except Exception as error:  # noqa: BLE001
                # A write may have happened all the same, and that is how Partita takes a 500.
                print(request.strip(), repr(error), file=sys.stderr)
                status, answer = 500, repr(error).encode()
            connection.sendall(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%b" % (status, len(answer), answer))


def accept(listener: socket.socket) -> None:
    while True:
        with suppress(ConnectionError):
            Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()


signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])  # it then waits for `sigwait`, and interrupts no call
CALLS_AT_ONCE = 64
places = Semaphore(CALLS_AT_ONCE)
updating = Lock()  # a cas and an append read before they write
snapshots: dict[str, View] = {}
store = Store(data)  # Partita takes an open port to mean that the store is open
store.create_space("objects")
host, port = address.encode().rsplit(b":", 1)  # a host in bytes saves importing a codec
Thread(target=accept, args=(socket.create_server((host, int(port))),), daemon=True).start()
signal.sigwait([signal.SIGTERM])
for _ in range(CALLS_AT_ONCE):
    places.acquire()  # none is given back, so that no call overlaps the close or follows it
for view in *snapshots.values(), store:
    view.close()
