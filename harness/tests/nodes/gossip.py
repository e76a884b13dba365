"""One of two nodes that send each other numbered datagrams. It writes what became of those to `seen`. Arguments: ADDRESS DATA."""

import fcntl
import select
import socket
import struct
import sys
import time

SIOCGIFADDR, PORT, COUNT = 0x8915, 7946, 200
(host, port), data = sys.argv[1].split(":"), sys.argv[2]
other = host[:-1] + {"1": "2", "2": "1"}[host[-1]]

# Both nodes take the same port and the same name.
udp, unix = socket.socket(type=socket.SOCK_DGRAM), socket.socket(socket.AF_UNIX)
udp.bind(("0.0.0.0", PORT))
unix.bind("\0gossip")
assert socket.inet_ntoa(fcntl.ioctl(udp, SIOCGIFADDR, struct.pack("40s", b"eth0"))[20:24]) == host
listener = socket.create_server((host, int(port)))

sent, got, due = 0, [], time.monotonic() + 0.05
while True:
    for ready in select.select([udp, listener], [], [], max(due - time.monotonic(), 0) if sent < COUNT else None)[0]:
        if ready is listener:
            with listener.accept()[0] as client:
                if client.recv(4_096):
                    client.sendall(b"HTTP/1.0 200 OK\r\n\r\n[]")
            continue
        number, sender = udp.recvfrom(9)
        assert sender == (other, PORT)
        got.append(int(number))
        if got[-1] == COUNT - 1:
            with open(f"{data}/seen", "w") as seen:
                print("lost" * (len(set(got)) < COUNT), "twice" * (len(set(got)) < len(got)), "overtaken" * (got != sorted(got)), file=seen)
    if sent < COUNT and time.monotonic() >= due:
        udp.sendto(b"%d" % sent, (other, PORT))
        sent, due = sent + 1, due + 0.0045
