"""Draws small programs on TCP and UDP sockets, and prints what each call returns. The kernel and virtual time must give the same text.

Arguments: the number of programs, and `kernel` for a run in a new network namespace. No call blocks, and on loopback the kernel delivers
a packet within the call that sends it. So nothing depends on time, unless a program takes so long that a timer of TCP fires.
"""

import ctypes
import errno
import fcntl
import itertools
import os
import random
import select
import socket
import struct
import sys
import termios
import time

EVENTS = select.POLLIN | select.POLLOUT | select.POLLRDHUP
SIOCATMARK, SIOCSIFFLAGS, IP_PKTINFO = 0x8905, 0x8914, 8
# The shortest timer, that of a delayed acknowledgement, has 40 ms.
TOO_LONG = 0.03
libc = ctypes.CDLL(None, use_errno=True)
# The numbers of descriptors are printed.
os.closerange(3, 256)
content = os.memfd_create("content")
os.write(content, b"0123456789")


class Program:
    def __init__(self, seed, port):
        self.draw, self.ports, self.lines = random.Random(seed), [port, port + 1], []
        self.is_tcp = self.draw.random() < 0.75
        self.has_urgent = self.is_tcp and self.draw.random() < 0.2
        # Which of several sockets with SO_REUSEPORT gets a packet is up to a hash, so such programs only bind and listen.
        self.shares = self.draw.random() < 0.1
        self.sockets, self.numbers, self.epoll = {}, itertools.count(), select.epoll()
        self.roles = {}

    def run(self):
        self.do(self.new)
        self.do(self.new)
        if not self.shares and self.draw.random() < 0.8:
            self.do(self.bind, 0, "127.0.0.1", 0)
            self.do(self.listen, 0, self.draw.randrange(3))
            self.do(self.connect, 1, "127.0.0.1", 0)
            self.do(self.accept, 0)
        for _ in range(30):
            self.step()
        for number in list(self.sockets):
            self.do(self.poll, number)
            self.close(number, True)
        self.epoll.close()
        return self.lines

    def step(self):
        one = self.draw.choice
        if not self.sockets or self.draw.random() < 0.07:
            return self.do(self.new)
        place = one(["127.0.0.1", "127.0.0.1", "127.0.0.2", "0.0.0.0"]), one([0, 0, 0, 1])
        data, urgent = self.draw.randbytes(one([0, 1, 2, 4])).hex().encode(), [socket.MSG_OOB] * 2 * self.has_urgent
        calls = [(2, self.bind, *place), (1, self.listen, one([0, 1, 5])), (1.5, self.close, one([False, False, True]))]
        if not self.shares:
            calls += [
                (3, self.connect, *place),
                (2, self.accept),
                (5, self.send, data, one([0, 0, *urgent])),
                (5, self.receive, one([1, 3, 99]), one([0, 0, 0, socket.MSG_PEEK, socket.MSG_WAITALL, *urgent])),
                (1.5, self.shutdown, one([socket.SHUT_RD, socket.SHUT_WR, socket.SHUT_WR, socket.SHUT_RDWR])),
                (0.3, self.dissolve),
                (0.5, self.copy),
                (3, self.poll),
                (2, self.watch, one([EVENTS, select.POLLIN, select.POLLOUT])),
                (1, self.error),
                (1, self.names),
                (1, self.unread),
                (5 * (not self.is_tcp), self.send_to, data, *place),
                (self.is_tcp, self.send_file, one([0, 8, 10])),
                (self.is_tcp and not self.has_urgent, self.splice),
                (0.5 * self.is_tcp, self.option, *one([(socket.SO_RCVLOWAT, 3), (socket.SO_OOBINLINE, 1)])),
            ]
        _, call, *arguments = self.draw.choices(calls, [call[0] for call in calls])[0]
        self.do(call, one(list(self.sockets)), *arguments)

    def do(self, call, *arguments):
        try:
            result = call(*arguments)
        except OSError as error:
            result = errno.errorcode[error.errno]
        self.lines.append(f"{call.__name__}{arguments} = {result} {sorted(self.epoll.poll(0)) or ''}")

    def add(self, new):
        new.setblocking(False)
        self.sockets[number := next(self.numbers)] = new
        return number

    def shown(self, address):
        return address and (address[0], f"port {self.ports.index(address[1])}" if address[1] in self.ports else address[1] > 0)

    def new(self):
        new = socket.socket(type=socket.SOCK_STREAM if self.is_tcp else socket.SOCK_DGRAM)
        new.setsockopt(*((socket.IPPROTO_TCP, socket.TCP_NODELAY) if self.is_tcp else (socket.IPPROTO_IP, IP_PKTINFO)), 1)
        reuses = [(self.is_tcp or self.shares) and self.draw.random() < 0.5, self.shares and self.draw.random() < 0.6]
        for option, is_on in zip([socket.SO_REUSEADDR, socket.SO_REUSEPORT], reuses):
            new.setsockopt(socket.SOL_SOCKET, option, is_on)
        return self.add(new), new.type.name, reuses

    def bind(self, number, host, port):
        self.sockets[number].bind((host, self.ports[port]))

    def changes_role(self, number, role):
        """A socket keeps its first role: Linux may refuse to listen after a connect, and hands an early shutdown on to connections."""
        return self.is_tcp and self.roles.setdefault(os.fstat(self.sockets[number].fileno()).st_ino, role) != role

    def listen(self, number, backlog):
        if self.changes_role(number, "listens"):
            return "not tried"
        self.sockets[number].listen(backlog)

    def connect(self, number, host, port):
        # Virtual time lacks the simultaneous open, by which a socket connects to itself, and does not keep an old pair of ports apart.
        if self.is_tcp and self.sockets[number].getsockname()[1] in self.ports or self.changes_role(number, "connects"):
            return "not tried"
        self.sockets[number].connect((host, self.ports[port]))

    def dissolve(self, number):
        # While the error is pending, our epoll would also call the socket readable.
        return libc.connect(self.sockets[number].fileno(), bytes(16), 16), self.error(number)

    def accept(self, number):
        new, peer = self.sockets[number].accept()
        self.changes_role(number := self.add(new), "connects")
        return number, self.shown(peer), new.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR)

    def copy(self, number):
        return self.add(self.sockets[number].dup())

    def close(self, number, resets):
        if resets:
            self.option(number, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.sockets.pop(number).close()

    def shutdown(self, number, how):
        self.changes_role(number, "is shut down")
        # Linux notes an urgent byte even in a segment that it refuses, and we don't.
        self.sockets[number].shutdown(socket.SHUT_WR if self.has_urgent else how)
        # It dissolves a socket that is connecting.
        return self.error(number)

    def option(self, number, name, value):
        self.sockets[number].setsockopt(socket.SOL_SOCKET, name, value)

    def send(self, number, data, flags):
        return self.sockets[number].sendmsg([data[:1], data[1:]], [], flags)

    def send_to(self, number, data, host, port):
        return self.sockets[number].sendto(data, (host, self.ports[port]))

    def send_file(self, number, offset):
        return os.sendfile(self.sockets[number].fileno(), content, offset, 4)

    def receive(self, number, length, flags):
        data, control, flags, sender = self.sockets[number].recvmsg(length, 64, flags)
        return data, control, flags, self.shown(sender)

    def splice(self, number):
        reader, writer = os.pipe()
        try:
            return os.splice(self.sockets[number].fileno(), writer, 3) and os.read(reader, 9)
        finally:
            os.close(reader)
            os.close(writer)

    def poll(self, number):
        poll = select.poll()
        poll.register(self.sockets[number], EVENTS | select.POLLPRI)
        return [events for _, events in poll.poll(0)], [*map(len, select.select(*[[self.sockets[number]]] * 3, 0))]

    def watch(self, number, events):
        try:
            self.epoll.register(self.sockets[number], events)
        except FileExistsError:
            self.epoll.modify(self.sockets[number], events)

    def error(self, number):
        return self.sockets[number].getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)

    def names(self, number):
        self.lines.append(f"own name {self.shown(self.sockets[number].getsockname())}")
        return self.shown(self.sockets[number].getpeername())

    def unread(self, number):
        return [fcntl.ioctl(self.sockets[number], request, bytes(4))[0] for request in [termios.FIONREAD, SIOCATMARK][: 1 + self.is_tcp]]


is_kernel = sys.argv[2:] == ["kernel"]
if is_kernel:
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", 1))
ports = iter(range(1_024, 32_000, 2))
for seed in range(int(sys.argv[1])):
    while True:
        began = time.monotonic()
        lines = Program(seed, next(ports)).run()
        if not is_kernel or time.monotonic() - began < TOO_LONG:
            break
    print(f"program {seed}", *lines, "", sep="\n")
    if not is_kernel:
        time.sleep(0.002)
