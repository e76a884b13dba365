"""A client of RabbitMQ: AMQP 0-9-1 over TCP, with publisher confirms."""

from __future__ import annotations

import io
import json
import os
import socket
import struct
import sys

queue_type = sys.argv[1]  # quorum or classic
host, port = os.environ["PARTITA_ADDRESS"].split(":")
METHOD, HEADER, BODY = 1, 2, 3
START, TUNE, OPEN_OK = (10, 10), (10, 30), (10, 41)
CHANNEL_OPEN_OK, CONFIRM_OK, DECLARED = (20, 11), (85, 11), (50, 11)
ACK, NACK, RETURNED, GOT, EMPTY = (60, 80), (60, 120), (60, 50), (60, 71), (60, 72)
declared: set[str] = set()
stream: io.BufferedRWPair | None = None


def short(text: str) -> bytes:
    return bytes([len(text)]) + text.encode()


def long(data: bytes) -> bytes:
    return struct.pack(">I", len(data)) + data


def send(*frames: tuple[int, int, bytes]) -> None:
    """Sends frames: their type, channel and content."""
    assert stream
    parts = [struct.pack(">BH", kind, channel) + long(content) + b"\xce" for kind, channel, content in frames]
    stream.write(b"".join(parts))
    stream.flush()


def call(method: tuple[int, int], arguments: bytes, channel: int = 1) -> tuple[int, int, bytes]:
    return METHOD, channel, struct.pack(">HH", *method) + arguments


def receive() -> tuple[int, bytes]:
    """Gives the type of the next frame, and its content."""
    assert stream
    head = stream.read(7)
    if len(head) < 7:
        raise ConnectionError("the server closed the connection")
    kind, _, size = struct.unpack(">BHI", head)
    content = stream.read(size + 1)
    if len(content) <= size:
        raise ConnectionError("the server closed the connection")
    return kind, content[:-1]


def expect(*methods: tuple[int, int]) -> tuple[int, ...]:
    """Waits for one of these methods."""
    while True:
        kind, content = receive()
        if kind == METHOD:
            method = struct.unpack(">HH", content[:4])
            if method in methods:
                return method
            raise RuntimeError(f"method {method}: {content[4:]!r}")


def log_in() -> None:
    assert stream
    stream.write(b"AMQP\x00\x00\x09\x01")
    stream.flush()
    expect(START)
    send(call((10, 11), long(b"") + short("PLAIN") + long(b"\0guest\0guest") + short("en_US"), 0))
    expect(TUNE)
    send(call((10, 31), struct.pack(">HIH", 1, 131072, 0), 0), call((10, 40), short("/") + short("") + b"\0", 0))
    expect(OPEN_OK)
    send(call((20, 10), short("")))
    expect(CHANNEL_OPEN_OK)
    send(call((85, 10), b"\0"))
    expect(CONFIRM_OK)


def declare(queue: str) -> None:
    if queue not in declared:
        durable = b"\x02"
        arguments = short("x-queue-type") + b"S" + long(queue_type.encode())
        send(call((50, 10), b"\0\0" + short(queue) + durable + long(arguments)))
        expect(DECLARED)
        declared.add(queue)


def enqueue(queue: str, item: object) -> dict[str, object]:
    body = json.dumps(item).encode()
    persistent = struct.pack(">HHQHB", 60, 0, len(body), 0x1000, 2)
    mandatory = b"\x01"
    publish = call((60, 40), b"\0\0" + short("") + short(queue) + mandatory)
    send(publish, (HEADER, 1, persistent), (BODY, 1, body))
    method = expect(ACK, NACK, RETURNED)
    # After a refusal it may be in the queue of some nodes.
    return {"type": "ok"} if method == ACK else {"type": "info", "error": f"method {method}"}


def dequeue(queue: str) -> dict[str, object]:
    # An item that is not to be acknowledged is removed before it is sent.
    no_ack = b"\x01"
    send(call((60, 70), b"\0\0" + short(queue) + no_ack))
    if expect(GOT, EMPTY) == EMPTY:
        return {"type": "ok", "value": None}
    receive()
    # As text, so that a damaged item is shown, and does not end as an error of ours.
    return {"type": "ok", "value": receive()[1].decode(errors="backslashreplace")}


for line in sys.stdin:
    operation = json.loads(line)
    f, queue = operation["f"], operation["key"]
    answer: dict[str, object] = {"type": "fail", "error": "the queue was not reached"}  # so the operation was not sent
    try:
        if stream is None:
            connection = socket.create_connection((host, int(port)), timeout=0.9)
            stream = connection.makefile("rwb")
            log_in()
        declare(queue)
        answer = {"type": "info"}
        answer = enqueue(queue, operation["value"]) if f == "enqueue" else dequeue(queue)
    except Exception as error:  # noqa: BLE001
        answer.setdefault("error", repr(error))
        stream = None
        declared.clear()
    print(json.dumps({"id": operation["id"], "node": os.environ["PARTITA_NODE"], **answer}), flush=True)
