#!/usr/bin/env python3
"""The example's Raft with a bug: a leader answers reads alone, also when others have long elected another."""

import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[2] / "examples/maelstrom"))

from raft import Body, Raft


class StaleRaft(Raft):
    def on_request(self, client: str, request: Body) -> None:
        if self.role == "leader" and request["type"] == "read":
            self.send(client, in_reply_to=request["msg_id"], **self.apply(request))
        else:
            super().on_request(client, request)


StaleRaft().run()
