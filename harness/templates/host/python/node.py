"""One node of a cluster that keeps lists, for `partita simulate`.

So far it is a small Raft, without snapshots or changes of members. The comments that begin with YOUR LIBRARY say what goes where.

Its messages and stored records have the form of the trace's events (docs/cluster/trace.md), so each is reported as it is.
"""

import json
from collections import defaultdict
from functools import partial
from typing import Any

from host import Io, Status, main

# An entry has an index, a term and a command. `KEY VALUE` appends, `KEY` reads, and None is a new leader's empty entry.
Entry = tuple[int, int, str | None]


class Replica:
    # YOUR LIBRARY: create its node from `io.records()`, `io.founders`, `io.election_ticks` and `io.heartbeat_ticks`.
    # Seeds repeat only if it draws from `io.random`, reads no real clock and starts no thread.
    def __init__(self, io: Io) -> None:
        self.io = io
        self.peers = [it for it in io.founders if it != io.number]
        self.majority = len(io.founders) // 2 + 1

        # Only these three survive a crash. The log begins with a stand-in at index 0.
        self.term = 0
        self.vote: int | str = ""
        self.log: list[Entry] = [(0, 0, None)]
        for record in io.records():
            self.load(record)
        io.trace("start", term=self.term, vote=[self.term, self.vote], entries=self.log[1:], voters=io.founders)

        self.role = "follower"
        self.stored_term = self.term
        self.commit = 0
        self.lists: dict[str, list[int]] = defaultdict(list)
        self.votes: set[int] = set()
        # The leader knows up to which index it has sent its log to each node, and up to which each has stored it.
        self.sent: dict[int, int] = {}
        self.matched: dict[int, int] = {}
        # The requests that wait for an answer, by the index and the term of their entries.
        self.requests: dict[tuple[int, int], int] = {}
        self.ticks_left = self.election_timeout()

    # YOUR LIBRARY: tick it, and then store and send what it asks for, as `save` and `send` do.
    def tick(self) -> None:
        self.ticks_left -= 1
        if self.ticks_left > 0:
            return
        if self.role == "leader":
            self.replicate()
        else:
            self.stand()

    # YOUR LIBRARY: give it the message.
    def receive(self, sender: int, message: Any) -> None:
        if message["term"] > self.term:
            if self.role == "leader":
                self.ticks_left = self.election_timeout()
            self.role = "follower"
            self.save_vote(message["term"], "")
        if message["term"] < self.term:
            return
        match message["kind"], self.role:
            case "ask", "follower":
                self.consider(sender, *message["last"])
            case "grant", "candidate":
                self.count_vote(sender)
            case "propose", _:
                self.follow(sender, message["prev"], message["entries"], message["commit"])
            case "ack", "leader":
                self.count_ack(sender, message["last"])
            case "refuse", "leader":
                # Several refusals may come between two heartbeats, and the one that goes back furthest counts.
                self.sent[sender] = min(self.sent[sender], message["resend_after"])

    # YOUR LIBRARY: propose the command, keep `request`, and answer it when the command is applied. Answer `fail` only
    # if the request certainly has no effect, now or later.
    def request(self, request: int, call: str, arguments: list[str]) -> None:
        if self.role != "leader":
            self.io.answer(request, "fail", "this node does not lead")
            return
        if call == "append" and self.io.variables["sync"] == "0":
            # This is the sample's bug: no disk has the entry yet.
            self.io.answer(request, "ok")
        else:
            self.requests[len(self.log), self.term] = request
        # A read goes through the log too, since this node may have been replaced without knowing it.
        self.propose(" ".join(arguments))

    # YOUR LIBRARY: give its role, term and members, and how far it has applied its log. Faults aim by them.
    def status(self) -> Status:
        return Status(self.role, self.stored_term, position=self.commit, voters=self.io.founders)

    # Storage and messages

    def load(self, record: Any) -> None:
        if "vote" in record:
            self.term, self.vote = record["vote"]
        else:
            self.log[record["entries"][0][0] :] = record["entries"]

    def save(self, **record: Any) -> None:
        """Changes the node's memory at once, and its disk a little later."""
        self.load(record)
        self.io.store(record, then=partial(self.saved, record))

    def saved(self, record: Any) -> None:
        self.io.trace("stored", **record)
        self.stored_term = record.get("term", self.stored_term)

    def save_vote(self, term: int, vote: int | str) -> None:
        self.save(term=term, vote=[term, vote])

    def send(self, to: int, kind: str, **members: Any) -> None:
        """A message vouches for the node's term, vote and log, so it waits until those are durable."""
        self.io.when_stored(partial(self.release, to, kind, {"term": self.term, **members}))

    def release(self, to: int, kind: str, members: dict[str, Any]) -> None:
        if to == self.io.number:
            self.receive(to, {"kind": kind, **members})
            return
        if kind != "refuse":
            self.io.trace(kind, to=to, **members)
        self.io.send(to, kind, {"kind": kind, **members})

    # Elections

    def election_timeout(self) -> int:
        return self.io.random.randrange(self.io.election_ticks, 2 * self.io.election_ticks)

    def stand(self) -> None:
        self.role, self.votes, self.ticks_left = "candidate", set(), self.election_timeout()
        self.save_vote(self.term + 1, self.io.number)
        for peer in self.peers:
            self.send(peer, "ask", last=self.log[-1][:2])
        self.send(self.io.number, "grant")

    def consider(self, candidate: int, last_index: int, last_term: int) -> None:
        own_index, own_term, _ = self.log[-1]
        if self.vote in ("", candidate) and (last_term, last_index) >= (own_term, own_index):
            self.ticks_left = self.election_timeout()
            self.save_vote(self.term, candidate)
            self.send(candidate, "grant")

    def count_vote(self, voter: int) -> None:
        self.votes.add(voter)
        if len(self.votes) >= self.majority:
            self.role = "leader"
            self.sent = dict.fromkeys(self.peers, len(self.log) - 1)
            self.matched = dict.fromkeys(self.io.founders, 0)
            # Entries of earlier terms are committed only together with one of this term.
            self.propose(None)

    # Replication

    def propose(self, command: str | None) -> None:
        index = len(self.log)
        self.save(entries=[(index, self.term, command)])
        self.replicate()
        self.send(self.io.number, "ack", last=index)

    def replicate(self) -> None:
        self.ticks_left = self.io.heartbeat_ticks
        for peer in self.peers:
            sent, self.sent[peer] = self.sent[peer], len(self.log) - 1
            self.send(peer, "propose", prev=self.log[sent][:2], entries=self.log[sent + 1 :], commit=self.commit)

    def follow(self, leader: int, prev: list[int], entries: list[Entry], commit: int) -> None:
        self.role, self.ticks_left = "follower", self.election_timeout()
        prev_index, prev_term = prev
        if not self.has(prev_index, prev_term):
            # If the logs differ, they still agree on what is committed.
            is_short = prev_index >= len(self.log)
            self.send(leader, "refuse", resend_after=len(self.log) - 1 if is_short else self.commit)
            return
        # A late message must not cut off the entries that came after it.
        if new := [it for it in entries if not self.has(it[0], it[1])]:
            self.save(entries=new)
        last = prev_index + len(entries)
        self.send(leader, "ack", last=last)
        self.commit_up_to(min(commit, last))

    def has(self, index: int, term: int) -> bool:
        return index < len(self.log) and self.log[index][1] == term

    def count_ack(self, node: int, last: int) -> None:
        self.matched[node] = max(self.matched[node], last)
        index = sorted(self.matched.values())[-self.majority]
        if self.has(index, self.term):
            self.commit_up_to(index)

    # The state machine

    def commit_up_to(self, last: int) -> None:
        if last <= self.commit:
            return
        self.io.trace("commit", last=self.log[last][:2])
        for index, term, command in self.log[self.commit + 1 : last + 1]:
            if command is not None:
                self.io.trace("apply", entry=[index, term, command], after=index - 1)
                result = self.apply(command)
                if (index, term) in self.requests:
                    self.io.answer(self.requests.pop((index, term)), "ok", result)
        self.commit = last

    def apply(self, command: str) -> str:
        key, _, value = command.partition(" ")
        if not value:
            return json.dumps(self.lists[key])
        self.lists[key].append(int(value))
        return ""


if __name__ == "__main__":
    # YOUR LIBRARY: list what it can do, of "voter", "learner", "demote", "remove", "transfer" and "snapshot".
    main(Replica, commands=[])
