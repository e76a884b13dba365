#!/usr/bin/env python3
"""A small PBFT (Castro and Liskov, 1999) for Maelstrom's workload lin-kv. Of 3f + 1 nodes, f may lie.

The primary of the current view gives each request a slot, and says so (pre-prepare). It may tell each node something else,
so the nodes compare what they heard (prepare). A node that finds a quorum in agreement says that too (commit), and once a
quorum has, the request is executed. Any two quorums share f + 1 nodes, so at least one that tells both the same. If
requests wait too long, the nodes move to the next view, with the next primary.

Three things are simpler than in the paper. They hold against the fault `twins`, whose liars run this very code, but not
against a real attacker:

- Nothing is signed. The sender's name stands in for a signature, and what a node passes on (a client's request, the
  prepares and checkpoints behind a view change, a new view) is believed without proof. A twin contradicts itself, but
  forges nothing.
- A Maelstrom client believes the one node that it asked. A PBFT client waits for f + 1 equal replies.
- Nothing is on disk and the log is never cut. A node that was killed has forgotten its promises, and counts as a liar.

To see why a quorum is 3 of 4, give the node the argument `quorum=2`.
"""

import json
import os
import select
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

Body = dict[str, Any]
# A request as JSON text: [client, the node that it asked, body]. It is short enough to serve as its own digest.
Request = str
# Fills a slot for which no request was prepared.
NO_OP: Request = ""

# In seconds: how often lost messages are made up for, and how long nothing may be executed before the primary is suspected.
TICK = 0.1
PATIENCE = 0.5
# Requests that one message may carry.
BATCH = 200


@dataclass
class Waiting:
    request: Request
    msg_id: int
    since: float


class Pbft:
    def __init__(self, quorum: int | None) -> None:
        self.me = ""
        self.nodes: list[str] = []
        self.f = 0
        self.quorum = quorum or 0

        self.view = 0
        # The message that began this view; None while the node is still changing to it.
        self.new_view: Body | None = {"view": 0, "changes": []}
        self.view_changes: defaultdict[int, dict[str, Body]] = defaultdict(dict)
        # When the present wait for a view, or for its primary, began; and how long it may last.
        self.timer = 0.0
        self.patience = PATIENCE

        # In this view: the slots up to `settled` are closed, and each later one takes a single request.
        self.settled = 0
        self.accepted: dict[int, Request] = {}
        # The primary's last slot, and the requests that it has given one.
        self.last_slot = 0
        self.proposed: set[Request] = set()
        # Who has said what: (phase, view, slot, request) -> nodes.
        self.votes: defaultdict[tuple[str, int, int, Request], set[str]] = defaultdict(set)
        # For each slot, the last view in which a quorum prepared a request, and that request.
        self.prepared: dict[int, tuple[int, Request]] = {}
        # Requests that are final, and wait for the slots before them.
        self.committed: dict[int, Request] = {}

        # The executed requests: slot 1 is log[0]. And how many each node has executed.
        self.log: list[Request] = []
        self.progress: dict[str, int] = {}
        self.store: dict[str, Any] = {}
        # By client: the request that waits to be executed, and the `msg_id` of the last that was.
        self.waiting: dict[str, Waiting] = {}
        self.served: dict[str, int] = {}

    def primary(self, view: int) -> str:
        return self.nodes[view % len(self.nodes)]

    # ---- messages

    def send(self, dest: str, **body: Any) -> None:
        if dest == self.me:
            self.receive(self.me, body)
        else:
            print(json.dumps({"src": self.me, "dest": dest, "body": body}))

    def broadcast(self, **body: Any) -> None:
        # To itself last, so that the others get this message before any that follows from it.
        for node in sorted(self.nodes, key=lambda node: node == self.me):
            self.send(node, **body)

    def receive(self, src: str, body: Body) -> None:
        if body["type"] in ("read", "write", "cas"):
            request = json.dumps([src, self.me, body])
            self.await_request(request)
            self.send(self.primary(self.view), type="requests", requests=[request])
        else:
            handler: Callable[[str, Body], None] = getattr(self, f"on_{body['type']}")
            handler(src, body)

    def on_init(self, src: str, body: Body) -> None:
        self.me, self.nodes = body["node_id"], body["node_ids"]
        self.f = (len(self.nodes) - 1) // 3
        self.quorum = self.quorum or (len(self.nodes) + self.f) // 2 + 1
        self.progress = dict.fromkeys(self.nodes, 0)
        self.send(src, type="init_ok", in_reply_to=body["msg_id"])

    # ---- the three phases

    def on_requests(self, src: str, body: Body) -> None:
        for request in body["requests"]:
            self.await_request(request)

    def await_request(self, request: Request) -> None:
        client, _, operation = json.loads(request)
        msg_id = operation["msg_id"]
        if msg_id <= self.served.get(client, 0):
            return
        if client not in self.waiting or self.waiting[client].msg_id < msg_id:
            self.waiting[client] = Waiting(request, msg_id, time.monotonic())
        if self.new_view and self.primary(self.view) == self.me and request not in self.proposed:
            self.proposed.add(request)
            self.last_slot = max(self.last_slot, len(self.log)) + 1
            self.broadcast(type="pre_prepare", view=self.view, slot=self.last_slot, request=request)

    def on_pre_prepare(self, src: str, body: Body) -> None:
        if self.new_view and body["view"] == self.view and src == self.primary(self.view):
            self.accept(body["slot"], body["request"])

    def accept(self, slot: int, request: Request) -> None:
        if slot <= self.settled or slot in self.accepted:
            return
        self.accepted[slot] = request
        # The pre-prepare counts as the primary's prepare.
        self.votes["prepare", self.view, slot, request].add(self.primary(self.view))
        if self.primary(self.view) != self.me:
            self.broadcast(type="prepare", view=self.view, slot=slot, request=request)
        self.commit_if_prepared(slot)

    def on_prepare(self, src: str, body: Body) -> None:
        self.votes["prepare", body["view"], body["slot"], body["request"]].add(src)
        self.commit_if_prepared(body["slot"])

    def commit_if_prepared(self, slot: int) -> None:
        request = self.accepted.get(slot)
        if request is None or self.prepared.get(slot) == (self.view, request):
            return
        if len(self.votes["prepare", self.view, slot, request]) >= self.quorum:
            self.prepared[slot] = (self.view, request)
            self.broadcast(type="commit", view=self.view, slot=slot, request=request)

    def on_commit(self, src: str, body: Body) -> None:
        voters = self.votes["commit", body["view"], body["slot"], body["request"]]
        voters.add(src)
        if len(voters) >= self.quorum:
            self.decide(body["slot"], body["request"])

    # ---- execution

    def decide(self, slot: int, request: Request) -> None:
        if slot > len(self.log):
            self.committed[slot] = request
        while len(self.log) + 1 in self.committed:
            self.log.append(self.committed.pop(len(self.log) + 1))
            if self.log[-1] != NO_OP:
                self.execute(*json.loads(self.log[-1]))

    def execute(self, client: str, asked: str, operation: Body) -> None:
        # A request can have several slots, from several primaries or from one that lies. It is executed once.
        if operation["msg_id"] <= self.served.get(client, 0):
            return
        self.served[client] = operation["msg_id"]
        if client in self.waiting and self.waiting[client].msg_id <= operation["msg_id"]:
            del self.waiting[client]
        # The primary is at work. Patience shrinks only slowly, or an overloaded cluster would change views all the time.
        self.timer, self.patience = time.monotonic(), max(PATIENCE, 0.99 * self.patience)
        reply = self.apply(operation)
        if asked == self.me:
            self.send(client, in_reply_to=operation["msg_id"], **reply)

    def apply(self, operation: Body) -> Body:
        key = json.dumps(operation["key"])
        if operation["type"] == "write":
            self.store[key] = operation["value"]
            return {"type": "write_ok"}
        if key not in self.store:
            return {"type": "error", "code": 20, "text": "not found"}
        if operation["type"] == "read":
            return {"type": "read_ok", "value": self.store[key]}
        if self.store[key] != operation["from"]:
            return {"type": "error", "code": 22, "text": f"is {self.store[key]}"}
        self.store[key] = operation["to"]
        return {"type": "cas_ok"}

    # ---- catching up

    def on_status(self, src: str, body: Body) -> None:
        executed = body["executed"]
        self.progress[src] = max(self.progress[src], executed)
        if executed < len(self.log):
            self.send(src, type="executed", after=executed, requests=self.log[executed : executed + BATCH])
        if self.new_view and (body["view"], body["has_begun"]) < (self.view, True):
            self.send(src, type="new_view", view=self.view, changes=self.new_view["changes"])

    def on_executed(self, src: str, body: Body) -> None:
        for slot, request in enumerate(body["requests"], body["after"] + 1):
            witnesses = self.votes["executed", 0, slot, request]
            witnesses.add(src)
            # One of f + 1 tells the truth.
            if len(witnesses) > self.f:
                self.decide(slot, request)

    def checkpoint(self) -> int:
        """The last slot that a quorum has executed. Anybody can fetch the slots up to it from f + 1 honest nodes."""
        return sorted(self.progress.values(), reverse=True)[self.quorum - 1]

    # ---- view changes

    def change_view(self, view: int) -> None:
        """Stops voting in the old view, and tells everybody what may have been committed in it."""
        self.view, self.new_view, self.accepted = view, None, {}
        self.timer = time.monotonic()
        checkpoint = self.checkpoint()
        self.prepared = {slot: proof for slot, proof in self.prepared.items() if slot > checkpoint}
        prepared = [[slot, *proof] for slot, proof in self.prepared.items()]
        self.broadcast(type="view_change", view=view, checkpoint=checkpoint, prepared=prepared)

    def on_view_change(self, src: str, body: Body) -> None:
        view = body["view"]
        changes = self.view_changes[view]
        changes[src] = body
        later = [other for other, senders in self.view_changes.items() if other > self.view and senders]
        # Liars alone must not be able to depose a primary, but one of f + 1 has a reason.
        if len({node for other in later for node in self.view_changes[other]}) > self.f:
            self.change_view(min(later))
        if view == self.view and not self.new_view and self.primary(view) == self.me and len(changes) >= self.quorum:
            self.broadcast(type="new_view", view=view, changes=list(changes.values()))

    def on_new_view(self, src: str, body: Body) -> None:
        if (body["view"], True) <= (self.view, self.new_view is not None):
            return
        self.view, self.new_view, self.accepted = body["view"], body, {}
        self.timer = time.monotonic()
        # A committed request was prepared by a quorum, so an honest node among these reports it, and nobody can report
        # another for its slot from a later view. Each node works this out itself instead of believing the primary.
        self.settled = max(change["checkpoint"] for change in body["changes"])
        reports = sorted(report for change in body["changes"] for report in change["prepared"])
        latest = {slot: request for slot, _view, request in reports}
        self.last_slot, self.proposed = max([self.settled, *latest]), set()
        for slot in range(self.settled + 1, self.last_slot + 1):
            self.accept(slot, latest.get(slot, NO_OP))

    # ---- time

    def tick(self) -> None:
        now = time.monotonic()
        self.broadcast(type="status", view=self.view, has_begun=self.new_view is not None, executed=len(self.log))
        # The primary may be ignoring these, so everybody should wait for them.
        if overdue := [waiting.request for waiting in self.waiting.values() if now - waiting.since > TICK]:
            self.broadcast(type="requests", requests=overdue[:BATCH])
        if self.new_view:
            oldest = min((waiting.since for waiting in self.waiting.values()), default=now)
        else:
            self.broadcast(**self.view_changes[self.view][self.me])
            # A node that is cut off waits for the others here, instead of running ahead through the views.
            willing = {node for view, changes in self.view_changes.items() if view >= self.view for node in changes}
            if len(willing) < self.quorum:
                self.timer = now
            oldest = self.timer
        if now - max(oldest, self.timer) > self.patience:
            # The network may just be slow, so each primary gets more time than the last.
            self.patience *= 2
            self.change_view(self.view + 1)

    def run(self) -> None:
        """Handles one message or tick at a time, so nothing needs a lock."""
        rest, next_tick = b"", time.monotonic() + TICK
        while True:
            if select.select([0], [], [], max(0, next_tick - time.monotonic()))[0]:
                read = os.read(0, 1 << 16)
                if not read:
                    return
                *lines, rest = (rest + read).split(b"\n")
                for message in map(json.loads, lines):
                    self.receive(message["src"], message["body"])
            if time.monotonic() >= next_tick:
                next_tick = time.monotonic() + TICK
                if self.me:
                    self.tick()
            sys.stdout.flush()


if __name__ == "__main__":
    arguments = dict(argument.split("=") for argument in sys.argv[1:])
    Pbft(int(arguments["quorum"]) if "quorum" in arguments else None).run()
