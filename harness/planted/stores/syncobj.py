"""Registers on the Raft library PySyncObj, whose release 0.3.7 has a bug of its own.

Usage: syncobj.py ADDRESS PEER_ADDRESS DIRECTORY PEER...
"""

import json
import sys
from collections.abc import Callable
from concurrent.futures import Future

import common
import pysyncobj  # type: ignore[import-not-found]

ADDRESS, PEER_ADDRESS, DIRECTORY, *PEERS = sys.argv[1:]
PARTNER = "partner_node_status_server_"
# In seconds.
TICK = 0.02
TIMEOUT = 2


class Registers(pysyncobj.SyncObjConsumer):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__()
        self.values: dict[str, str] = {}

    # Reads go through the log too, which makes them linearizable.
    @pysyncobj.replicated  # type: ignore[untyped-decorator]
    def access(self, key: str, value: str) -> str:
        if value:
            self.values[key] = value
        return self.values.get(key, "null")


def commit(call: Callable[..., None], *arguments: str) -> tuple[int, bytes]:
    outcome: Future[tuple[object, int]] = Future()
    call(*arguments, callback=lambda result, error: outcome.set_result((result, error)))
    try:
        result, error = outcome.result(TIMEOUT)
    except TimeoutError:
        return 504, b""
    statuses = {pysyncobj.FAIL_REASON.SUCCESS: 200, pysyncobj.FAIL_REASON.MISSING_LEADER: 421}
    return statuses.get(error, 500), str(result).encode()


def answer(path: list[str], body: bytes) -> tuple[int, bytes]:
    leads, term, position, members = status
    match path:
        case ["status"]:
            return 200, json.dumps({"leads": leads, "term": term, "position": position, "members": members}).encode()
        case ["register", key]:
            return commit(registers.access, key, body.decode())
        case _ if not leads:
            return 421, b""
        case ["add", peer] if peer not in members:
            return commit(raft.addNodeToCluster, peer)
        case ["remove", peer] if peer in members:
            return commit(raft.removeNodeFromCluster, peer)
        # The list has the change, but only a later entry shows that it is committed.
        case _:
            return commit(registers.access, "", "")


def tick() -> tuple[bool, int, int, list[str]]:
    """Lets Raft work, and reads its status while nothing else changes that."""
    raft.doTick(TICK)
    now = raft.getStatus()
    partners = [key.removeprefix(PARTNER) for key in now if key.startswith(PARTNER)]
    return now["leader"] == now["self"], now["raft_term"], now["last_applied"], [PEER_ADDRESS, *partners]


registers = Registers()
settings = pysyncobj.SyncObjConf(
    autoTick=False,
    commandsWaitLeader=False,
    connectionRetryTime=0.2,
    dynamicMembershipChange=True,
    fullDumpFile=f"{DIRECTORY}/snapshot",
    journalFile=f"{DIRECTORY}/log",
)
raft = pysyncobj.SyncObj(PEER_ADDRESS, PEERS, settings, consumers=[registers])
status = tick()
common.spawn(common.serve, ADDRESS, answer)
while True:
    status = tick()
