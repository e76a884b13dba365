"""What both stores need: records with checksums, durable writes, and as little HTTP as will do.

Python's own HTTP server would take more CPU than the stores do, and would slow every restart.
"""

import os
import socket
import sys
import zlib
from collections.abc import Callable
from threading import Thread
from typing import BinaryIO, NamedTuple


class Record(NamedTuple):
    """An append to a list. Records are numbered from 1, without gaps. The value is JSON, and is never parsed."""

    number: int
    key: str
    value: str

    def line(self) -> bytes:
        return seal(f"{self.number}:{self.key}:{self.value}".encode())


def seal(text: bytes) -> bytes:
    """One line, with a checksum in front."""
    return b"%08x:%b\n" % (zlib.crc32(text), text)


def unseal(line: bytes) -> bytes | None:
    """The text of a sealed line, unless the line is torn or damaged."""
    text = line[9:-1]
    return text if seal(text) == line else None


def parse(data: bytes) -> list[Record]:
    """The records before the first line that is torn or damaged."""
    records = []
    for line in data.splitlines(keepends=True):
        if (text := unseal(line)) is None:
            break
        number, key, value = text.decode().split(":", 2)
        records.append(Record(int(number), key, value))
    return records


def lines(records: list[Record]) -> bytes:
    return b"".join(record.line() for record in records)


def read(name: str) -> bytes:
    """The content of a file. One that does not exist is empty."""
    try:
        with open(name, "rb") as file:
            return file.read()
    except FileNotFoundError:
        return b""


def write(name: str, data: bytes, mode: str = "wb") -> None:
    with open(name, mode) as file:
        file.write(data)


def sync(*names: str) -> None:
    """Makes these files or directories durable, one after another."""
    for name in names:
        descriptor = os.open(name, os.O_RDONLY)
        os.fsync(descriptor)
        os.close(descriptor)


def stop(reason: object) -> None:
    """Ends all threads at once. After a failed call to the disk, nobody knows what the files hold."""
    print(f"fatal: {reason}", file=sys.stderr, flush=True)
    os._exit(1)


class StopAtError:
    """Ends the store at a failed call. It belongs inside the lock, or another thread would write behind a torn record."""

    def __enter__(self) -> None:
        pass

    def __exit__(self, _kind: object, error: object, _trace: object) -> None:
        if isinstance(error, OSError):
            stop(error)


def spawn(work: Callable[..., None], *arguments: object) -> None:
    Thread(target=work, args=arguments, daemon=True).start()


def host_and_port(address: str) -> tuple[str, int]:
    host, port = address.rsplit(":", 1)
    return host, int(port)


def receive(stream: BinaryIO) -> tuple[list[str], bytes]:
    """The words of the first line of an HTTP request or response, and its body."""
    first, length = stream.readline(), 0
    while (header := stream.readline()) != b"\r\n":
        if not header.endswith(b"\n"):
            raise ConnectionError("the connection ended in the headers")
        if header.lower().startswith(b"content-length:"):
            length = int(header.split(b":")[1])
    if len(body := stream.read(length)) < length:
        raise ConnectionError("the connection ended in the body")
    return first.decode().split(), body


def send(connection: socket.socket, first: str, body: bytes) -> None:
    connection.sendall(b"%b\r\nContent-Length: %d\r\n\r\n%b" % (first.encode(), len(body), body))


def serve(address: str, answer: Callable[[list[str], bytes], tuple[int, bytes]]) -> None:
    """Serves each connection in a thread. `answer` gets the parts of the path and the body, and gives a status and a body."""

    def converse(connection: socket.socket) -> None:
        with connection, connection.makefile("rb") as stream:
            try:
                while True:
                    (_, path, _), body = receive(stream)
                    status, body = answer(path.split("/")[1:], body)
                    send(connection, f"HTTP/1.1 {status} -", body)
            except OSError:
                return

    listener = socket.create_server(host_and_port(address), backlog=128)
    while True:
        spawn(converse, listener.accept()[0])
