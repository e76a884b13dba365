"""Registers in memory, in a server that first looks at its machine: curious_store.py HOST PORT DATA CASE..."""

import ctypes
import os
import socket
import sys
import time

HOST, PORT, DATA, *CASES = sys.argv[1:]
IS_VIRTUAL = DATA.startswith("/dev/shm/run/")
os.chdir(DATA)


def write(path, mode="w"):
    with open(path, mode) as file:
        file.write("x")


def times():
    """Prints which times each call moves to the present: those of a file, of the file `d/g`, and of their folder."""
    os.mkdir("d")
    write("d/f")
    fd = os.open("d/f", os.O_RDWR)

    def stamps():
        found = [os.fstat(fd), os.stat("d/g" if os.path.exists("d/g") else "/proc/self/exe"), os.stat("d")]
        return [stamp for it in found for stamp in (it.st_mtime, it.st_ctime)]

    steps = {
        "write": lambda: os.write(fd, b"x"),
        "empty write": lambda: os.write(fd, b""),
        "pwrite": lambda: os.pwrite(fd, b"x", 9),
        "read": lambda: os.pread(fd, 1, 0),
        "truncate": lambda: os.ftruncate(fd, 1),
        "open": lambda: open("d/f", "a").close(),
        "open to empty": lambda: open("d/../d/f", "w").close(),
        "chmod": lambda: os.chmod("d/f", 0o600),
        "failed mkdir": lambda: os.makedirs("d", exist_ok=True),
        "touch": lambda: os.utime("d/f"),
        "link": lambda: os.link("d/f", "d/g"),
        "write to the link": lambda: write("d/g", "a"),
        "unlink": lambda: os.unlink("d/g"),
        "create": lambda: write("d/g"),
        "replace": lambda: os.rename("d/f", "d/g"),
        "move the folder": lambda: (os.rename("d", "e"), write("e/g", "a"), os.rename("e", "d")),
        "set": lambda: os.utime("d/g", (5, 4e9)),
    }
    for name, step in steps.items():
        time.sleep(0.06)
        # The kernel takes its stamps from the coarse clock, for which Python has no name.
        before = time.clock_gettime(5) - 0.001
        step()
        print(name, [int(before < stamp <= time.time() + 0.01) for stamp in stamps()])
    print(os.stat("d/g").st_mtime)
    with open("lease", "wb", buffering=0) as old:
        write("next")
        os.rename("next", "lease")
        time.sleep(0.06)
        old.write(b"late")
        print("only the replaced file has changed:", os.stat(old.fileno()).st_mtime > os.stat("lease").st_mtime)
    for clock in time.process_time, time.thread_time:
        before = clock()
        time.sleep(0.2)
        print("stands during a sleep:", clock() - before < 0.1)
        while clock() < before + 0.01:
            pass
    # More than one call returns, and they are removed meanwhile.
    for number in range(300):
        write(f"d/{number:0200}")
    print(len([os.unlink(entry) for entry in os.scandir("d")]), os.listdir("d"))


def surroundings():
    for name in "abcdefgh":
        write(name)
    print(os.listdir(), socket.gethostname(), os.cpu_count(), os.path.expanduser("~"))
    with open("/proc/self/environ") as environment, open("/proc/self/mountinfo") as mounts:
        print([len(line) for line in environment.read().split("\0")], mounts.read())


if "times" in CASES:
    times()
if "surroundings" in CASES:
    surroundings()
if "module" in CASES:
    __import__("on_the_path")
if "io_uring" in CASES:
    ctypes.CDLL(None).syscall(425, 8, ctypes.create_string_buffer(120))
if "ipv6" in CASES:
    ctypes.CDLL(None).socket(socket.AF_INET6, socket.SOCK_STREAM, 0)
if "exits" in CASES:
    sys.exit(1)
while "computes" in CASES:
    sum(range(1_000_000))
    time.sleep(0.001)

forgets = "forgets" in CASES or "forgets-in-virtual-time" in CASES and IS_VIRTUAL
values, listener = {}, socket.create_server((HOST, int(PORT)))
while True:
    try:
        with listener.accept()[0] as connection:
            _, key, *value = connection.recv(4096).split()[1].split(b"/")
            if value and not forgets:
                values[key] = value[0]
            connection.sendall(b"HTTP/1.0 200 OK\r\n\r\n" + values.get(key, b"null"))
    except (OSError, IndexError):
        pass
