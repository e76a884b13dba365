"""Shows that a Ceph leader which is cut off answers a read after its successor has committed a write. All clocks are the same.

Three monitors run on loopback with the default timeouts, each behind a relay that can hold their traffic. It needs no root.
With --control, no monitor restarts.
"""

from __future__ import annotations

import json
import socket
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack, suppress
from typing import Any

import rados  # type: ignore[import-not-found]

HOSTS = {"a": "127.0.0.11", "b": "127.0.0.12", "c": "127.0.0.13"}
RELAY_PORT, MONITOR_PORT = 23300, 23301
NO_AUTHENTICATION = {f"auth_{side}_required": "none" for side in ["client", "cluster", "service"]}
leader_is_cut_off = threading.Event()


def copy(source: socket.socket, sink: socket.socket, can_be_cut: bool) -> None:
    with suppress(OSError):
        while data := source.recv(65536):
            if not (can_be_cut and leader_is_cut_off.is_set()):
                sink.sendall(data)
    with suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


def relay(listener: socket.socket, host: str) -> None:
    while True:
        (near, (caller, _)), far = listener.accept(), socket.socket()
        if far.connect_ex((host, MONITOR_PORT)):
            near.close()
            continue
        # Clients call from 127.0.0.1, and are never cut off.
        can_be_cut = caller in HOSTS.values() and HOSTS["a"] in (caller, host)
        for ends in [(near, far), (far, near)]:
            threading.Thread(target=copy, args=(*ends, can_be_cut), daemon=True).start()


def monitor(folder: str, name: str) -> list[str]:
    options = {
        **NO_AUTHENTICATION,
        "fsid": "3c1f6d52-8a0e-4b7d-9f21-5e6a7b8c9d01",
        "mon_host": ",".join(f"[v2:{host}:{RELAY_PORT}]" for host in HOSTS.values()),
        "public_addr": f"v2:{HOSTS[name]}:{RELAY_PORT}",
        "public_bind_addr": f"v2:{HOSTS[name]}:{MONITOR_PORT}",
        "ms_bind_before_connect": "true",
        "mon_data": f"{folder}/{name}",
        "run_dir": folder,
        "crash_dir": folder,
        "log_file": f"{folder}/{name}.log",
        "mon_cluster_log_file": f"{folder}/{name}.cluster.log",
        "osd_erasure_code_plugins": "",
        "mon_data_avail_warn": "1",
    }
    return ["ceph-mon", "--conf=/dev/null", f"--id={name}", *(f"--{key}={value}" for key, value in options.items())]


def connect(name: str, timeout: int) -> Any:
    address = f"[v2:{HOSTS[name]}:{RELAY_PORT}]"
    client = rados.Rados(conf={**NO_AUTHENTICATION, "mon_host_override": address, "rados_mon_op_timeout": str(timeout)})
    client.connect()
    return client


def command(client: Any, prefix: str, **arguments: str) -> str:
    code, output, text = client.mon_command(json.dumps({"prefix": prefix, **arguments}), b"")
    return f"error {code} {text}" if code else str(output.decode())


def main(folder: str, stack: ExitStack) -> None:
    def start(name: str) -> subprocess.Popen[bytes]:
        process = stack.enter_context(subprocess.Popen([*monitor(folder, name), "-f"], stderr=subprocess.DEVNULL))
        stack.callback(process.kill)
        return process

    processes = {}
    for name, host in HOSTS.items():
        threading.Thread(target=relay, args=(socket.create_server((host, RELAY_PORT)), host), daemon=True).start()
        subprocess.run([*monitor(folder, name), "--mkfs"], check=True)
        processes[name] = start(name)
    watcher = connect("a", timeout=60)
    # With all three in the quorum, a leads, since it has the lowest rank.
    while len(json.loads(command(watcher, "quorum_status"))["quorum"]) < 3:
        time.sleep(1)
    watcher.shutdown()
    # A client goes to another monitor if its own drops it, as during the first elections.
    reader, writer = connect("a", timeout=2), connect("c", timeout=60)
    command(writer, "config-key set", key="k", val="old")
    # A proposal would stop the renewals of the lease, so the cluster's log must come to rest.
    time.sleep(10)

    leader_is_cut_off.set()
    cut = time.monotonic()
    if "--control" not in sys.argv:
        processes["b"].kill()
        processes["b"].wait()
        start("b")
    result = command(writer, "config-key set", key="k", val="new") or "success"
    print(f"{time.monotonic() - cut:.0f} s after the cut, the write of 'new' at c ends with {result}")
    print("then a read gives", repr(command(reader, "config-key get", key="k")))


with tempfile.TemporaryDirectory() as temporary, ExitStack() as monitors:
    main(temporary, monitors)
