#!/usr/bin/env python3
"""A node for Maelstrom's protocol (workload lin-kv): the first node has the only copy, in memory, and the others pass
requests on to it. It is correct unless the variable QUIRK names a mistake."""

import json
import os
import sys
from typing import Any

QUIRK = os.environ.get("QUIRK", "")
Body = dict[str, Any]


class Node:
    def __init__(self) -> None:
        self.me = self.keeper = ""
        self.values: dict[int, int] = {}
        self.reads = 0

    def get(self, key: int) -> int | None:
        return self.values.get(key)

    def put(self, key: int, value: int) -> None:
        self.values[key] = value

    def send(self, src: str, dest: str, body: Body) -> None:
        flush = body["type"] == "init_ok" if QUIRK == "one-flush" else QUIRK != "no-flush"
        print(json.dumps({"src": src, "dest": dest, "body": body}), flush=flush)

    def read(self, value: int) -> Body:
        self.reads += 1
        is_odd = self.reads % 20 == 0
        if QUIRK == "chatter" and is_odd:
            print("still here")
        if QUIRK == "no-json" and is_odd:
            print({"src": self.me, "dest": self.keeper, "body": {}})
        if QUIRK == "damaged" and is_odd:
            open(os.environ.get("FLAW_FIRED", os.devnull), "w").close()
            return {"type": "read_ok", "value": f"{value}#"}
        return {"type": "read_ok", "result" if QUIRK == "no-value" else "value": value}

    def perform(self, request: Body) -> Body:
        kind, found = request["type"], self.get(request["key"])
        if kind != "write" and found is None:
            return {"type": "error", "code": 20}
        if kind == "read" and found is not None:
            return self.read(found)
        if kind == "cas" and found != request["from"]:
            return {"type": "error", "code": 22}
        self.put(request["key"], request["to" if kind == "cas" else "value"])
        if QUIRK == "denies" and kind == "write" and request["value"] % 5 == 0:
            return {"type": "error", "code": 11, "text": "timeout"}
        return {"type": f"{kind}_ok"}

    def run(self) -> None:
        for line in sys.stdin:
            message = json.loads(line)
            client, request = message["src"], message["body"]
            if request["type"] == "init":
                self.me, self.keeper = request["node_id"], "n0" if QUIRK == "n0" else request["node_ids"][0]
                reply = {"type": "init_ok"}
            elif self.me == self.keeper:
                reply = self.perform(request)
            elif QUIRK == "leader-only":
                reply = {"type": "error", "code": 11, "text": "ask the first node"}
            else:
                self.send(client, self.keeper, request)
                continue
            self.send(self.me, client, reply | {"reply_to" if QUIRK == "no-id" else "in_reply_to": request["msg_id"]})


if __name__ == "__main__":
    Node().run()
