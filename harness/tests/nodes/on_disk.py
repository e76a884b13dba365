#!/usr/bin/env python3
"""The node with one copy, which it keeps in a mapped file. It ends if its disk does not behave as a real one would."""

import contextlib
import ctypes
import mmap
import os
import struct
import tempfile

from one_copy import QUIRK, Node

SIZE = 1 << 16
FILES = 400


def mapped(name: str) -> mmap.mmap:
    file = os.open(name, os.O_CREAT | os.O_RDWR)
    os.ftruncate(file, SIZE)
    os.fsync(file)
    assert ctypes.CDLL(None).syncfs(file) == 0, "syncfs failed"
    return mmap.mmap(file, SIZE)


class Mapped(Node):
    def __init__(self) -> None:
        super().__init__()
        self.kept, self.lost = mapped("kept"), mapped("lost")
        assert self.lost[0] == 0, "what was never synced has outlived a power cut"

    def get(self, key: int) -> int | None:
        self.lost[0] = 1
        is_set, value = struct.unpack_from("qq", self.kept, 16 * key)
        return value if is_set else None

    def put(self, key: int, value: int) -> None:
        struct.pack_into("qq", self.kept, 16 * key, 1, value)
        self.kept.flush()


if QUIRK == "many-files":
    for number in range(FILES):
        with open(f"file-{number}", "a") as file:
            file.write("x")
if QUIRK == "tries-xattr":
    tempfile.TemporaryFile(dir=".").close()
    try:
        os.setxattr(".", "user.mark", b"1")
    except OSError:
        pass
if QUIRK == "needs-xattr" and os.path.exists("kept"):
    os.setxattr("kept", "user.restarted", b"1")
if QUIRK == "needs-fallocate" and os.path.exists("kept"):
    libc, collapse_range = ctypes.CDLL(None, use_errno=True), 8
    if libc.fallocate(os.open("kept", os.O_RDWR), collapse_range, ctypes.c_long(0), ctypes.c_long(4096)):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
if QUIRK == "tries-xattr-and-crashes":
    with contextlib.suppress(OSError):
        os.setxattr(".", "user.mark", b"1")

    def check_version() -> None:
        assert not os.path.exists("kept"), "this version of the file is not supported"

    check_version()
Mapped().run()
