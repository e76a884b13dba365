"""An embedded store of lists, with a log, tables and merges: embedded.py BUG ADDRESS DIRECTORY

An append goes to the file `log`. A flush moves the log into a table, which is named after its first and last record, as in
`031-060.table`. A merge replaces all tables by one. A table is written in place, so a recovery drops one that is incomplete, and
then those that a merged table covers.

BUG is `none`, or one of the mistakes below.
"""

import os
import sys
from threading import Lock

from common import Record, StopAtError, lines, parse, read, serve, sync, write

BUG, ADDRESS, DIRECTORY = sys.argv[1:]
RECORDS_PER_FLUSH = 30
FLUSHES_PER_MERGE = 2


def span(table: str) -> range:
    """The numbers of the records that a table must have."""
    first, last = table.removesuffix(".table").split("-")
    # Mistake: names are taken to have a fixed width. It takes a thousand appends, and then a restart.
    if BUG == "three-digits":
        first, last = first[:3], last[:3]
    return range(int(first), int(last) + 1)


def write_table(records: list[Record]) -> str:
    name = f"{records[0].number:03}-{records[-1].number:03}.table"
    write(name, lines(records))
    return name


def drop_incomplete(tables: list[str]) -> list[str]:
    return keep(tables, [table for table in tables if len(parse(read(table))) == len(span(table))])


def drop_covered(tables: list[str]) -> list[str]:
    # After a kill, a table can be complete and yet not durable. It must be durable before its inputs or the log go.
    sync(*tables[-1:], ".")

    def is_covered(table: str) -> bool:
        return any(other != table and span(table).start in span(other) for other in tables[tables.index(table) :])

    return keep(tables, [table for table in tables if not is_covered(table)])


def keep(tables: list[str], kept: list[str]) -> list[str]:
    for table in tables:
        if table not in kept:
            os.unlink(table)
    return kept


class Store:
    def __init__(self) -> None:
        self.records: list[Record] = []
        self.lists: dict[str, list[str]] = {}
        self.flushes = 0
        self.tables = self.recover_tables()
        self.flushed = len(self.records)
        self.recover_log()

    def recover_tables(self) -> list[str]:
        tables = [name for name in os.listdir() if name.endswith(".table")]
        # In the order in which they were written: a merged table comes after its inputs.
        tables.sort(key=lambda table: (span(table).stop, -span(table).start))
        # Mistake: a merged table is trusted for its name. It takes a crash while a merge writes its table. A flush makes the
        # same calls just before, so the crash must pass over the first of them.
        if BUG == "trusts-torn-merge":
            tables = drop_incomplete(drop_covered(tables))
        else:
            tables = drop_covered(drop_incomplete(tables))
        for table in tables:
            for record in parse(read(table)):
                self.apply(record)
        return tables

    def recover_log(self) -> None:
        logged = parse(read("log"))
        # Mistake: a long line is taken for garbage. It takes a large value in the log at a restart.
        if BUG == "short-lines":
            logged = logged[: next((at for at, it in enumerate(logged) if len(it.value) > 1024), None)]
        for record in logged:
            if record.number > self.flushed:
                self.apply(record)
        # Mistake: a log that is whole is taken to be durable. It takes a kill before an fsync, a read, and then a power cut.
        if BUG != "shows-unsynced" or not logged or lines(logged) != read("log"):
            self.rewrite_log(logged)
        self.log = os.open("log", os.O_WRONLY | os.O_APPEND)

    def rewrite_log(self, logged: list[Record]) -> None:
        """Writes the log anew, without its torn end."""
        write("log.new", lines(logged))
        sync("log.new")
        # Mistake: the old log is removed before the new one takes its name. It takes a crash that leaves records in the log, and
        # another in the recovery.
        if BUG == "unlinks-log" and os.path.exists("log"):
            os.unlink("log")
        os.rename("log.new", "log")
        sync(".")

    def apply(self, record: Record) -> None:
        self.records.append(record)
        self.lists.setdefault(record.key, []).append(record.value)

    def append(self, key: str, value: str) -> None:
        record = Record(len(self.records) + 1, key, value)
        if os.write(self.log, record.line()) < len(record.line()):
            raise OSError("a short write")
        try:
            os.fsync(self.log)
        except OSError:
            # Mistake: the second fsync is believed, though the first has dropped the page. It takes a power cut after that error.
            if BUG != "believes-retry":
                raise
            os.fsync(self.log)
        self.apply(record)
        if len(self.records) - self.flushed >= RECORDS_PER_FLUSH:
            self.flush()
            if self.flushes % FLUSHES_PER_MERGE == 0:
                self.merge()

    def flush(self) -> None:
        table = write_table(self.records[self.flushed :])
        # Mistake: all syncs are left to the end. It takes a strict power cut before them, which happens to keep the truncation
        # and to lose the table.
        if BUG == "late-sync":
            os.ftruncate(self.log, 0)
            sync(table, ".", "log")
        else:
            sync(table, ".")
            os.ftruncate(self.log, 0)
            sync("log")
        self.tables.append(table)
        self.flushed = len(self.records)
        self.flushes += 1

    def merge(self) -> None:
        # Mistake: the inputs go first, to make room for the output. It takes a crash within a merge, which comes only after the
        # store has run for a while.
        if BUG == "unlinks-first":
            self.tables = keep(self.tables, [])
        merged = write_table(self.records)
        sync(merged, ".")
        self.tables = keep(self.tables, [merged])


def answer(path: list[str], body: bytes) -> tuple[int, bytes]:
    with lock, StopAtError():
        match path:
            case ["append", key]:
                store.append(key, body.decode())
                return 200, b""
            case ["read", key]:
                return 200, f"[{','.join(store.lists.get(key, []))}]".encode()
    return 404, b""


os.chdir(DIRECTORY)
lock = Lock()
store = Store()
serve(ADDRESS, answer)
