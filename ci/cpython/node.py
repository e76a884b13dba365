"""Runs CPython's tests of sockets, and writes the outcome of each to a file. Arguments: FILE [HOST PORT].

With an address it then serves registers there, so that Partita takes the tests for the start of a node.
"""

import faulthandler
import importlib
import os
import re
import socket
import sys
import tempfile
import unittest
from collections.abc import Iterator

MODULES = [
    *["test_socket", "test_socketserver", "test_epoll", "test_poll", "test_select", "test_selectors", "test_fcntl", "_test_eintr"],
    *[f"test_asyncio.test_{name}" for name in ["events", "sendfile", "server", "sock_lowlevel", "streams"]],
]
# Other protocols than TCP, UDP and Unix sockets; the lookup of names; and a test that opens as many files as the machine allows.
LEFT_OUT = re.compile(
    r"CAN|ISOTP|J1939|RDS|SCTP|TIPC|VSOCK|QIPCRTR|Bluetooth|Crypto|UDPLITE|UDP6|(?i:ipv6|tcp6|dual_?stack)|GeneralModule|above_fd_setsize"
)
# In seconds, for one test. Its module ends then.
PATIENCE = 120


def tests_in(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for member in suite:
        yield from tests_in(member) if isinstance(member, unittest.TestSuite) else [member]


def stay_on_loopback(event: str, arguments: tuple[object, ...]) -> None:
    match event, arguments:
        case ("socket.connect" | "socket.sendto" | "socket.sendmsg", (_, (str(host), *_))) | (
            "socket.getaddrinfo" | "socket.gethostbyname" | "socket.gethostbyaddr",
            (str(host), *_),
        ) if not re.fullmatch(r"|localhost|0\.0\.0\.0|127\.[\d.]+|::1?", host):
            raise unittest.SkipTest(f"it names {host}")


def run_module(name: str) -> None:
    sys.addaudithook(stay_on_loopback)
    for test in tests_in(unittest.defaultTestLoader.loadTestsFromModule(importlib.import_module(f"test.{name}"))):
        if LEFT_OUT.search(test.id()):
            continue
        faulthandler.dump_traceback_later(PATIENCE, exit=True)
        # A suite also sets up the test's class and module.
        result = unittest.TestSuite([test]).run(unittest.TestResult())
        for _, trace in result.errors + result.failures:
            print(test.id(), trace, file=sys.stderr)
        with open(sys.argv[1], "a") as file:
            print(test.id(), "failed" if not result.wasSuccessful() else "skipped" if result.skipped else "passed", sep="\t", file=file)


def serve(host: str, port: int) -> None:
    listener, registers = socket.create_server((host, port)), dict[bytes, bytes]()
    while True:
        with listener.accept()[0] as client:
            if request := re.match(rb"\w+ /([^/ ]*)/?(\S*)", client.recv(4_096)):
                key, value = request.groups()
                registers[key] = value or registers.get(key, b"null")
                client.sendall(b"HTTP/1.0 200 OK\r\n\r\n" + registers[key])


def main() -> None:
    for name in MODULES:
        with tempfile.TemporaryDirectory() as folder:
            if (child := os.fork()) == 0:
                os.chdir(folder)
                run_module(name)
                os._exit(0)
            os.waitpid(child, 0)
    if sys.argv[2:]:
        serve(sys.argv[2], int(sys.argv[3]))


if __name__ == "__main__":
    main()
