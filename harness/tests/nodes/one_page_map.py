"""A map in the first page of a file. Its ways of making that page durable each rely on another rule of the disk."""

import ctypes
import errno
import json
import mmap
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../planted/stores"))
from common import read, serve, sync, write

ADDRESS, DIRECTORY, WAY = sys.argv[1:]
PAGE = 4096


def page(size):
    return json.dumps({"size": size, "entries": entries, "again": entries}).ljust(PAGE).encode()


def store():
    if WAY == "mapped":
        mapped[:] = page(PAGE)
        assert ctypes.CDLL(None).syncfs(file) == 0
    elif WAY == "renames":
        write("new", page(PAGE))
        sync("new")
        os.rename("new", "map")
        sync("map")
    else:
        size = os.fstat(file).st_size + PAGE * (WAY == "grows")
        os.ftruncate(file, size)
        os.pwrite(file, page(size), 0)
        os.fsync(file)


def answer(path, body):
    if path[0] == "put":
        entries[path[1]] = json.loads(body)
        store()
    return 200, json.dumps(list(entries.items())).encode()


os.chdir(DIRECTORY)
entries = {}
if not os.path.exists("map"):
    write("map", page(PAGE))
sync("map", ".")
file = os.open("map", os.O_RDWR)
mapped = mmap.mmap(file, PAGE)
try:
    os.write(os.open("map", os.O_WRONLY | os.O_DIRECT), b"no whole sector")
except OSError as error:
    assert error.errno == errno.EINVAL
try:
    found = json.loads(read("map")[:PAGE])
    assert found["entries"] == found["again"] and found["size"] <= os.fstat(file).st_size
    entries = found["entries"]
except (ValueError, KeyError, AssertionError):
    entries = {"damaged": 0}
serve(ADDRESS, answer)
