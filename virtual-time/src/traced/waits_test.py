"""Prints how calls end that have to wait. The kernel and virtual time must give the same text, however slow the machine is."""

import ctypes
import errno
import fcntl
import os
import select
import signal
import socket
import struct
import tempfile
import termios
import threading
import time
import warnings

# Python 3.12 warns of a fork beside a thread that is yet to end.
warnings.simplefilter("ignore")
libc = ctypes.CDLL(None, use_errno=True)
LARGE = bytes(range(251)) * 4_000
SOON = struct.pack("2q", 0, 20_000)
folder = tempfile.TemporaryDirectory()
os.chdir(folder.name)


def tried(call, *arguments):
    try:
        return call(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def of_libc(result):
    return result if result >= 0 else errno.errorcode[ctypes.get_errno()]


def later(call, *arguments):
    thread = threading.Timer(0.02, call, arguments)
    thread.start()
    return thread


def tcp_pair():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        client.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 100_000)
        return client, listener.accept()[0]


def case(function):
    print(function.__name__, function(), flush=True)


def on_streams(function):
    print(function.__name__, function(*tcp_pair()), function(*socket.socketpair()), flush=True)


@on_streams
def one_send_and_one_receive_move_all(ours, theirs):
    later(ours.send, LARGE)
    return theirs.recv(len(LARGE), socket.MSG_WAITALL) == LARGE


@on_streams
def the_end_cuts_a_whole_read_short(ours, theirs):
    os.pwritev(ours.fileno(), [b"a", b"b"], -1, os.RWF_NOWAIT)
    later(ours.close)
    return theirs.recv(4, socket.MSG_WAITALL)


@on_streams
def a_timeout_returns_the_part_and_then_fails(ours, _):
    ours.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, SOON)
    part = ours.send(LARGE * 9)
    while isinstance(last := tried(os.write, ours.fileno(), LARGE), int):
        pass
    return 0 < part < len(LARGE) * 9, last, any(fcntl.ioctl(ours, termios.TIOCOUTQ, bytes(4)))


@on_streams
def a_file_is_sent_from_its_position(ours, theirs):
    with tempfile.TemporaryFile(buffering=0) as file:
        file.write(LARGE)
        file.seek(7)
        sender = later(os.sendfile, ours.fileno(), file.fileno(), None, 1 << 30)
        return theirs.recv(len(LARGE) - 7, socket.MSG_WAITALL) == LARGE[7:], sender.join(), file.tell()


@on_streams
def a_pipe_is_spliced_in_and_out(ours, theirs):
    reader, writer = os.pipe()
    later(os.write, writer, b"abc")
    return os.splice(reader, ours.fileno(), 9), os.splice(theirs.fileno(), writer, 9), os.read(reader, 9)


@on_streams
def a_signal_ends_a_read_unless_it_restarts(ours, theirs):
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.005, 0.005)
    buffer = ctypes.create_string_buffer(9)
    ended = of_libc(libc.read(ours.fileno(), buffer, 9))
    polled = of_libc(libc.ppoll(ctypes.create_string_buffer(struct.pack("ihh", ours.fileno(), 1, 0)), 1, None, bytes(128)))
    signal.siginterrupt(signal.SIGALRM, False)
    later(theirs.send, b"ab")
    restarted = of_libc(libc.read(ours.fileno(), buffer, 9))
    signal.setitimer(signal.ITIMER_REAL, 0)
    return ended, polled, restarted


@on_streams
def each_arrival_is_an_edge(ours, theirs):
    epoll = select.epoll()
    epoll.register(ours, select.EPOLLIN | select.EPOLLET)
    return [(later(theirs.send, b"a") and len(epoll.poll()), len(epoll.poll(0))) for _ in range(2)]


@case
def a_socket_lives_on_its_way_to_another_descriptor():
    (ours, theirs), (sender, receiver) = tcp_pair(), socket.socketpair()
    socket.send_fds(sender, [b"x"], [ours.fileno()])
    ours.close()
    [copy] = socket.recv_fds(receiver, 1, 1)[1]
    return os.write(copy, b"a"), os.close(copy), theirs.recv(9), theirs.recv(9)


@case
def a_timeout_is_inherited():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, SOON)
        nobody = tried(listener.accept)
        with socket.create_connection(listener.getsockname()):
            select.select([listener], [], [])
            return nobody, tried(listener.accept()[0].recv, 1)


@case
def listeners_share_a_port():
    first = socket.create_server(("127.0.0.1", 0), reuse_port=True)
    second = socket.create_server(first.getsockname(), reuse_port=True)
    for _ in range(40):
        socket.create_connection(first.getsockname()).close()
    return len(select.select([first, second], [], [])[0])


@case
def a_full_backlog_holds_up_a_unix_socket():
    listener, first, second = (socket.socket(socket.AF_UNIX) for _ in range(3))
    listener.bind("socket")
    listener.listen(0)
    first.connect("socket")
    later(listener.accept)
    return second.connect("socket"), os.get_blocking(second.fileno())


@case
def several_datagrams_go_in_one_call():
    ours = socket.socket(type=socket.SOCK_DGRAM)
    ours.bind(("127.0.0.1", 0))
    ours.connect(ours.getsockname())
    data = ctypes.create_string_buffer(b"abc")
    piece = ctypes.create_string_buffer(struct.pack("PN", ctypes.addressof(data), 3))
    headers = ctypes.create_string_buffer(struct.pack("16xPN32x", ctypes.addressof(piece), 1) * 3)
    sent = libc.sendmmsg(ours.fileno(), headers, 2, 0)
    later(ours.send, b"x")
    return sent, libc.recvmmsg(ours.fileno(), headers, 3, 0, None), headers.raw[56::64], data.value


@case
def either_end_of_a_fifo_waits_for_the_other():
    def write():
        with open("fifo", "wb") as file:
            file.write(b"abc")

    def read():
        with open("fifo", "rb") as file:
            got.append(file.read())

    os.mkfifo("fifo")
    got = []
    for first, second in (read, write), (write, read):
        other = later(second)
        first()
        other.join()
    return got


@case
def locks_and_semaphores_wait_for_their_holder():
    semaphore, got = libc.semget(0, 1, 0o600), []
    for lock in fcntl.flock, fcntl.lockf:
        with open(lock.__name__, "w+") as file:
            if (child := os.fork()) == 0:
                own = os.open(lock.__name__, os.O_RDWR)
                lock(own, fcntl.LOCK_EX)
                libc.semop(semaphore, struct.pack("Hhh", 0, 1, 0), 1)
                time.sleep(0.02)
                os.write(own, b"done")
                os._exit(0)
            got += libc.semop(semaphore, struct.pack("Hhh", 0, -1, 0), 1), lock(file, fcntl.LOCK_EX), file.read()
            os.waitpid(child, 0)
    return got, of_libc(libc.semtimedop(semaphore, struct.pack("Hhh", 0, -1, 0), 1, SOON)), libc.semctl(semaphore, 0, 0)


@case
def a_timerfd_lasts_as_long_as_its_last_descriptor():
    epoll, setting = select.epoll(), struct.pack("4q", 0, 0, 0, 10_000_000)
    timer = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
    epoll.register(timer, select.EPOLLIN | select.EPOLLOUT)
    libc.timerfd_settime(timer, 0, setting, None)
    copy = os.dup(timer)
    os.close(timer)
    fired = epoll.poll()[0][1], os.read(copy, 8)
    libc.timerfd_settime(copy, 0, setting, None)
    os.close(copy)
    return fired, epoll.poll(0.03)


@case
def a_timer_calls_a_function_in_a_thread():
    (reader, writer), timer = os.pipe(), ctypes.c_void_p()
    # SIGEV_THREAD, which closes the pipe.
    event = struct.pack("qiiP40x", writer, 0, 2, ctypes.cast(libc.close, ctypes.c_void_p).value)
    libc.timer_create(time.CLOCK_MONOTONIC, event, ctypes.byref(timer))
    libc.timer_settime(timer, 0, struct.pack("4q", 0, 0, 0, 10_000_000), None)
    return os.read(reader, 1), libc.timer_delete(timer)
