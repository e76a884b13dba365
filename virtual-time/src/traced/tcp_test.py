"""Prints what TCP sockets and a signalfd do in many situations. The kernel and virtual time must give the same text."""

import ctypes
import errno
import os
import select
import signal
import socket
import struct
import threading
import time


def say(what, attempt):
    try:
        result = attempt()
    except OSError as error:
        result = errno.errorcode.get(error.errno, type(error).__name__)
    print(f"{what}: {result}")


def pair():
    client = socket.create_connection(listener.getsockname())
    server, peer = listener.accept()
    assert peer == client.getsockname() == server.getpeername()
    return client, server


def until_reset(end):
    poll = select.poll()
    poll.register(end, 0)
    poll.poll()


def read_all(end):
    return b"".join(iter(lambda: end.recv(1 << 16), b""))


listener = socket.create_server(("127.0.0.1", 0))
say("bind twice", lambda: socket.create_server(listener.getsockname()))
say("bind elsewhere", lambda: socket.socket().bind(("192.0.2.1", 0)))
say("no socket", lambda: os.read(-1, 1))
say("no peer", lambda: socket.socket().getpeername())
deaf = socket.socket()
deaf.bind(("127.0.0.1", 0))
say("refused", lambda: socket.create_connection(deaf.getsockname()))
say("refused without blocking", lambda: socket.create_connection(deaf.getsockname(), timeout=60))

client, server = pair()
say("connect twice", lambda: client.connect(listener.getsockname()))
client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
say("option", lambda: client.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY))
say("family", lambda: socket.socket(fileno=os.dup(client.fileno())).family.name)
say("nothing yet", lambda: server.recv(1, socket.MSG_DONTWAIT))
client.sendmsg([b"one ", b"two"])
client.shutdown(socket.SHUT_WR)
say("half closed", lambda: read_all(server))
say("write after shutdown", lambda: client.send(b"x"))
server.sendall(b"answer")
server.close()
say("answer", lambda: read_all(client))

client, server = pair()
client.sendall(b"unread")
select.select([server], [], [])
server.close()
say("closed with unread bytes", lambda: client.recv(1))

client, server = pair()
server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
server.close()
until_reset(client)
say("write after reset", lambda: client.send(b"x"))
say("and again", lambda: client.send(b"x"))

client, server = pair()
server.close()
say("closed", lambda: client.recv(1))
say("first write after that", lambda: client.send(b"x"))
until_reset(client)
say("second write", lambda: client.send(b"x"))

client, server = pair()
client.setblocking(False)
sent = 0
while select.select([], [client], [], 0.3)[1]:
    sent += client.send(bytes(50_000))
print("a reader that does not read stops its writer:", sent < 64 << 20)
client.setblocking(True)
large = os.urandom(8 << 20)
writer = threading.Thread(target=lambda: (client.sendall(large), client.close()))
writer.start()
print("all arrives in order:", read_all(server) == bytes(sent) + large)
writer.join()

address = listener.getsockname()
listener.close()
say("listener gone", lambda: socket.create_connection(address))
say("listen again", lambda: socket.create_server(address).getsockname() == address)

signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
signals = ctypes.CDLL(None).signalfd(-1, struct.pack("Q120x", 1 << signal.SIGUSR1 - 1), 0)
if (child := os.fork()) == 0:
    time.sleep(0.05)
    os.kill(os.getppid(), signal.SIGUSR1)
    os._exit(0)
number, _, _, sender = struct.unpack_from("IiiI", os.read(signals, 128))
print("signal:", number, sender == child, select.select([signals], [], [], 0)[0])
