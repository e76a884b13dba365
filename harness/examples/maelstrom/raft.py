#!/usr/bin/env python3
"""A small Raft (Ongaro and Ousterhout, 2014) for Maelstrom's workload lin-kv.

A leader appends every operation to a log, reads included, and answers once a majority has stored it. Any two majorities
share a node, and that node makes sure that the next leader knows the entry. So Raft survives crashes and partitions, but
it relies on that node to tell both majorities the same. With the fault `twins` it does not: compare pbft.py.

Term, vote and log are in the file `raft.log` of the node's directory, so a killed node comes back with what it promised.
"""

import json
import os
import random
import select
import time
from collections.abc import Callable
from typing import Any, NamedTuple

Body = dict[str, Any]

# In seconds. Random timeouts keep nodes from standing for election all at once.
HEARTBEAT = 0.05
ELECTION = (0.3, 0.6)
# Entries that one message may carry.
BATCH = 100
LOG_FILE = "raft.log"


class Entry(NamedTuple):
    term: int
    # Empty in the entry with which a leader begins its term.
    client: str
    request: Body


class Raft:
    def __init__(self) -> None:
        self.me = ""
        self.others: list[str] = []
        # These three are on disk.
        self.term = 0
        self.vote: str | None = None
        self.log: list[Entry] = []

        self.role = "follower"
        self.leader: str | None = None
        self.votes: set[str] = set()
        # For each follower, how many entries the leader guesses that it has, and how many it has confirmed.
        self.next: dict[str, int] = {}
        self.match: dict[str, int] = {}
        # How many entries are committed, and how many of those are in `store`.
        self.commit = 0
        self.applied = 0
        self.store: dict[str, Any] = {}
        # The `msg_id` of each client's last request that was applied.
        self.served: dict[str, int] = {}
        self.recover()
        self.postpone_election()

    # ---- the disk

    def recover(self) -> None:
        with open(LOG_FILE, "a+") as disk:
            disk.seek(0)
            whole = 0
            for line in disk:
                if not line.endswith("\n"):
                    disk.truncate(whole)  # The last write was cut short, and nobody was told of it.
                    break
                whole += len(line)
                record = json.loads(line)
                if "vote" in record:
                    self.term, self.vote = record["term"], record["vote"]
                else:
                    self.log[record["after"] :] = [Entry(*entry) for entry in record["entries"]]

    def save(self, **record: Any) -> None:
        with open(LOG_FILE, "a") as disk:
            print(json.dumps(record), file=disk, flush=True)
            os.fsync(disk.fileno())

    def store_vote(self, term: int, vote: str | None) -> None:
        self.save(term=term, vote=vote)
        self.term, self.vote = term, vote

    def store_entries(self, after: int, entries: list[Entry]) -> None:
        self.save(after=after, entries=entries)
        self.log[after:] = entries

    # ---- messages

    def send(self, dest: str, **body: Any) -> None:
        print(json.dumps({"src": self.me, "dest": dest, "body": body}), flush=True)

    def receive(self, src: str, body: Body) -> None:
        kind = body["type"]
        if kind == "init":
            self.me = body["node_id"]
            self.others = [node for node in body["node_ids"] if node != self.me]
            self.send(src, type="init_ok", in_reply_to=body["msg_id"])
        elif kind in ("read", "write", "cas"):
            self.on_request(src, body)
        elif kind == "forward":
            if self.role == "leader":
                self.on_request(body["client"], body["request"])
        else:
            if body["term"] > self.term:
                self.store_vote(body["term"], None)
                self.role, self.leader = "follower", None
            handler: Callable[[str, Body], None] = getattr(self, f"on_{kind}")
            handler(src, body)

    def on_request(self, client: str, request: Body) -> None:
        if self.role == "leader":
            self.store_entries(len(self.log), [Entry(self.term, client, request)])
            self.replicate()
        elif self.leader:
            self.send(self.leader, type="forward", client=client, request=request)
        else:
            self.send(client, type="error", code=11, text="no leader is known", in_reply_to=request["msg_id"])

    # ---- elections

    def postpone_election(self) -> None:
        self.deadline = time.monotonic() + random.uniform(*ELECTION)

    def term_of(self, index: int) -> int:
        """The term of an entry. The first has index 1."""
        return self.log[index - 1].term if index else 0

    def stand_for_election(self) -> None:
        self.store_vote(self.term + 1, self.me)
        self.role, self.leader, self.votes = "candidate", None, set()
        self.postpone_election()
        last = len(self.log)
        for node in self.others:
            self.send(node, type="request_vote", term=self.term, last_term=self.term_of(last), last_index=last)
        self.count_vote(self.me)

    def on_request_vote(self, src: str, body: Body) -> None:
        last = len(self.log)
        is_up_to_date = (body["last_term"], body["last_index"]) >= (self.term_of(last), last)
        granted = body["term"] == self.term and self.vote in (None, src) and is_up_to_date
        if granted:
            self.store_vote(self.term, src)
            self.postpone_election()
        self.send(src, type="vote", term=self.term, granted=granted)

    def on_vote(self, src: str, body: Body) -> None:
        if self.role == "candidate" and body["term"] == self.term and body["granted"]:
            self.count_vote(src)

    def count_vote(self, voter: str) -> None:
        self.votes.add(voter)
        if 2 * len(self.votes) > len(self.others) + 1:
            self.role, self.leader = "leader", self.me
            self.next = dict.fromkeys(self.others, len(self.log))
            self.match = dict.fromkeys(self.others, 0)
            # An entry of its own term lets it commit those before.
            self.store_entries(len(self.log), [Entry(self.term, "", {})])
            self.replicate()

    # ---- the log

    def replicate(self) -> None:
        self.deadline = time.monotonic() + HEARTBEAT
        for node in self.others:
            after = self.next[node]
            self.send(
                node,
                type="append",
                term=self.term,
                after=after,
                after_term=self.term_of(after),
                entries=self.log[after : after + BATCH],
                commit=self.commit,
            )
        self.commit_what_a_majority_has()

    def on_append(self, src: str, body: Body) -> None:
        if body["term"] < self.term:
            self.send(src, type="appended", term=self.term, match=None, length=len(self.log))
            return
        self.role, self.leader = "follower", src
        self.postpone_election()
        after, entries = body["after"], [Entry(*entry) for entry in body["entries"]]
        if after > len(self.log) or self.term_of(after) != body["after_term"]:
            self.send(src, type="appended", term=self.term, match=None, length=min(after, len(self.log)))
            return
        # A late message must not cut off what came after it, so the log changes only from the first difference on.
        for index, entry in enumerate(entries, after):
            if index >= len(self.log) or self.log[index].term != entry.term:
                self.store_entries(index, entries[index - after :])
                break
        match = after + len(entries)
        self.apply_up_to(min(body["commit"], match))
        self.send(src, type="appended", term=self.term, match=match, length=len(self.log))

    def on_appended(self, src: str, body: Body) -> None:
        if self.role != "leader" or body["term"] != self.term:
            return
        if body["match"] is None:
            self.next[src] = max(0, min(self.next[src] - 1, body["length"]))
            return
        self.match[src] = max(self.match[src], body["match"])
        self.next[src] = max(self.next[src], self.match[src])
        self.commit_what_a_majority_has()

    def commit_what_a_majority_has(self) -> None:
        lengths = sorted([len(self.log), *self.match.values()], reverse=True)
        stored = lengths[len(lengths) // 2]
        # An entry of an earlier term can still be overwritten, even if a majority has it (figure 8 of the paper).
        if self.term_of(stored) == self.term:
            self.apply_up_to(stored)

    def apply_up_to(self, commit: int) -> None:
        self.commit = max(self.commit, commit)
        for _, client, request in self.log[self.applied : self.commit]:
            self.applied += 1
            # The network may repeat a message; an operation is done once.
            if client and self.served.get(client, 0) < request["msg_id"]:
                self.served[client] = request["msg_id"]
                reply = self.apply(request)
                if self.role == "leader":
                    self.send(client, in_reply_to=request["msg_id"], **reply)

    def apply(self, request: Body) -> Body:
        key = json.dumps(request["key"])
        if request["type"] == "write":
            self.store[key] = request["value"]
            return {"type": "write_ok"}
        if key not in self.store:
            return {"type": "error", "code": 20, "text": "not found"}
        if request["type"] == "read":
            return {"type": "read_ok", "value": self.store[key]}
        if self.store[key] != request["from"]:
            return {"type": "error", "code": 22, "text": f"is {self.store[key]}"}
        self.store[key] = request["to"]
        return {"type": "cas_ok"}

    # ---- time

    def run(self) -> None:
        """Handles one message or timeout at a time, so nothing needs a lock."""
        rest = b""
        while True:
            if select.select([0], [], [], max(0, self.deadline - time.monotonic()))[0]:
                read = os.read(0, 1 << 16)
                if not read:
                    return
                *lines, rest = (rest + read).split(b"\n")
                for message in map(json.loads, lines):
                    self.receive(message["src"], message["body"])
            elif self.role == "leader":
                self.replicate()
            elif self.me:
                self.stand_for_election()
            else:
                self.postpone_election()


if __name__ == "__main__":
    Raft().run()
