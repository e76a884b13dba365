#!/usr/bin/env python3
"""A node for `unique-ids` whose ids show all that a seed must decide. Its arguments name habits."""

import ctypes
import errno
import json
import multiprocessing
import os
import random
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import uuid

habits = sys.argv[1:]
lock = threading.Lock()
alarms = []


def send(request, **body):
    body["in_reply_to"] = request["body"]["msg_id"]
    with lock:
        print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)


def took(wait):
    """In milliseconds."""
    began = time.monotonic()
    wait()
    return round((time.monotonic() - began) * 1000)


def timer_file():
    libc = ctypes.CDLL(None)
    file = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
    libc.timerfd_settime(file, 0, (ctypes.c_long * 4)(0, 0, 0, 30_000_000), None)
    assert os.read(file, 8) == (1).to_bytes(8, sys.byteorder)
    os.close(file)


def alarm():
    signal.setitimer(signal.ITIMER_REAL, 0.03)
    assert signal.getitimer(signal.ITIMER_REAL) == (0.03, 0)
    signal.pause()


def spin():
    end = time.monotonic() + 0.03
    while time.monotonic() < end:
        pass


def killed_child():
    child = subprocess.Popen(["sleep", "100"], start_new_session=True)
    time.sleep(0.03)
    os.killpg(child.pid, signal.SIGKILL)
    assert child.wait() == -signal.SIGKILL


def socket_timeout():
    one, other = socket.socketpair()
    one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 30_000))
    try:
        one.recv(1)
    except BlockingIOError:
        other.close()


def release_late(semaphore, pipe):
    time.sleep(0.03)
    semaphore.release()
    pipe.send_bytes(b"x" * 500_000)


def other_process():
    context = multiprocessing.get_context("spawn")
    semaphore, (here, there) = context.Semaphore(0), context.Pipe()
    child = context.Process(target=release_late, args=[semaphore, there])
    child.start()
    assert semaphore.acquire(timeout=1) and len(here.recv_bytes()) == 500_000
    child.join()


def busy_until_told():
    """Its polls all succeed, and the other thread must get a turn all the same."""
    counter, told = os.eventfd(0), threading.Event()
    threading.Timer(0.03, told.set).start()
    while not told.is_set():
        os.eventfd_write(counter, 1)
        os.eventfd_read(counter)


def check_waits():
    """Each way to wait for 30 ms takes that long."""
    signal.signal(signal.SIGALRM, lambda *_: alarms.append(1))
    empty, _ = os.pipe()
    waits = [
        lambda: time.sleep(0.03),
        lambda: threading.Event().wait(0.03),
        lambda: select.select([empty], [], [], 0.03),
        lambda: select.poll().poll(30),
        lambda: select.epoll().poll(0.03),
        lambda: subprocess.run("sleep 0.03 | cat", shell=True, check=True),
        killed_child,
        socket_timeout,
        other_process,
        timer_file,
        alarm,
        spin,
        busy_until_told,
    ]
    times = [took(wait) for wait in waits]
    # The kernel rounds the timeout of a socket up to its ticks.
    assert all(30 <= time <= 40 for time in times) and alarms == [1], times
    # More than a pipe holds, in both directions.
    assert subprocess.run("cat", input=b"x" * 300_000, capture_output=True, check=True).stdout == b"x" * 300_000


def check_restart():
    """A wait without a timeout outlasts a signal exactly if its handler asks for that."""
    libc, semaphore = ctypes.CDLL(None), ctypes.create_string_buffer(32)
    signal.signal(signal.SIGALRM, lambda *_: None)

    def post():
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
        time.sleep(0.05)
        libc.sem_post(semaphore)

    for interrupts, result in (False, 0), (True, -1):
        signal.siginterrupt(signal.SIGALRM, interrupts)
        libc.sem_init(semaphore, 0, 0)
        poster = threading.Thread(target=post)
        poster.start()
        signal.setitimer(signal.ITIMER_REAL, 0.02)
        assert libc.sem_wait(semaphore) == result
        poster.join()


def check_newer_kernels():
    """What virtual time does not know is not there."""
    libc, word = ctypes.CDLL(None, use_errno=True), ctypes.c_uint(0)
    futex_wait, of_32_bits = 455, 2
    arguments = map(ctypes.c_long, [0, 0xFFFFFFFF, of_32_bits, 0, 0])
    assert libc.syscall(futex_wait, ctypes.byref(word), *arguments) == -1 and ctypes.get_errno() == errno.ENOSYS
    vdso = ctypes.CDLL("linux-vdso.so.1")
    assert hasattr(vdso, "__vdso_time") and not hasattr(vdso, "__vdso_futex_robust_list64_try_unlock")


def random_texts():
    pieces = [bytearray(3) for _ in range(4)]
    with open("/dev/urandom", "rb") as file, open("/proc/sys/kernel/random/uuid") as line:
        assert os.readv(file.fileno(), pieces[:2]) == os.preadv(file.fileno(), pieces[2:], 0) == 6
        text = line.read()
        assert text == f"{uuid.UUID(text.strip(), version=4)}\n"
        return [b"".join(pieces).hex(), os.pread(file.fileno(), 4, 0).hex(), text]


def generate(request):
    order = []
    threads = [threading.Timer(random.random() / 100, order.append, [number]) for number in range(3)]
    for thread in threads:
        thread.start()
    if "prints" in habits:
        import logging

        logging.warning("%s waits for %s", time.time(), threads)
    for thread in threads:
        thread.join()
    seen = [order, time.time_ns(), os.getpid(), os.getcwd(), os.urandom(4).hex(), hash("text"), random_texts()]
    if "addresses" in habits:
        seen.append(id(object()))
    if "repeats" in habits:
        seen = "the same"
    if "outside" in habits:
        # Each run finds this file longer.
        with open(os.environ["OUTSIDE"], "a") as file:
            seen = os.path.getsize(file.name) // 4
            file.write("x")
    send(request, type="generate_ok", id=json.dumps(seen))


def hang():
    if "loops" in habits:
        print("loops", file=sys.stderr, flush=True)
        while True:
            pass
    if "opens" in habits:
        os.mkfifo("fifo")
        open("fifo")
    if "exits" in habits:
        sys.exit("has had enough")


def main():
    for line in sys.stdin:
        request = json.loads(line)
        if request["body"]["type"] == "init":
            if "waits" in habits:
                check_waits()
                check_restart()
                check_newer_kernels()
            send(request, type="init_ok")
        elif "stamps" in habits:
            send(request, type="generate_ok", id=[request["dest"], time.time_ns()])
        elif "storms" in habits:
            sys.stdout.write(2 * (json.dumps({**request, "src": request["dest"]}) + "\n"))
            sys.stdout.flush()
        else:
            hang()
            threading.Thread(target=generate, args=[request]).start()


if __name__ == "__main__":
    main()
