"""A key-value server with copies: PUT /kv/KEY stores a value, GET /kv/KEY answers it.

Node 1 is the primary. It alone takes writes, keeps them in a file, and sends them to the copies.
(It survives being killed, but not a power cut: it never calls fsync.)
"""

import sys
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Lock, Thread

number, address, peer_address, cluster, data = sys.argv[1:]
is_primary = number == "1"
copies = cluster.split(",")[1:]

# THE BUG: every node answers reads, though a copy misses writes while it is down or cut off.
answers_reads = True  # The cure: answers_reads = is_primary

lock = Lock()
values: dict[str, tuple[int, str]] = {}  # key: (version, value)
writes = open(f"{data}/writes", "a+")  # noqa: SIM115


def remember(write: str) -> None:
    """A write is a line: version, key, value. One that is older than the stored version is ignored."""
    version, key, value = write.split(" ", 2)
    if int(version) > values.get(key, (0, ""))[0]:
        values[key] = (int(version), value)


def store(write: str) -> None:
    writes.write(write + "\n")
    writes.flush()
    remember(write)


def send(copy: str, write: str) -> None:
    connection = HTTPConnection(copy, timeout=0.2)
    try:
        connection.request("PUT", "/copy", write)
        connection.getresponse()
    except OSError:
        pass  # the copy misses this write
    finally:
        connection.close()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        if not answers_reads:
            return self.answer(421, "only the primary answers reads")
        with lock:
            _, value = values.get(self.path.removeprefix("/kv/"), (0, None))
        self.answer(404, "") if value is None else self.answer(200, value)

    def do_PUT(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if self.path == "/copy":
            with lock:
                store(body)
        elif not is_primary:
            return self.answer(421, "only the primary takes writes")
        else:
            key = self.path.removeprefix("/kv/")
            with lock:
                version = values.get(key, (0, ""))[0] + 1
                write = f"{version} {key} {body}"
                store(write)
            for copy in copies:
                send(copy, write)
        self.answer(200, body)

    def answer(self, status: int, text: str) -> None:
        body = text.encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *arguments: object) -> None:
        pass


writes.seek(0)
for line in writes:
    remember(line.rstrip("\n"))
ThreadingHTTPServer.request_queue_size = 128
for listen in (peer_address, address):
    host, port = listen.split(":")
    Thread(target=ThreadingHTTPServer((host, int(port)), Handler).serve_forever).start()
