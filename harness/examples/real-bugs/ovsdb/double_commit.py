"""Shows that a server which hears nothing for 4 s runs a committed transaction again, and answers with the second result.

With --control, it hears nothing for only 0.5 s.
"""

import sys
from threading import Timer
from typing import Any

from cluster import INCREMENT, others, start

IF_ZERO = {"op": "wait", "table": "Counter", "where": [], "columns": ["n"], "until": "==", "rows": [{"n": 0}], "timeout": 0}
CASES: list[tuple[str, str, list[Any]]] = [
    ("follower", "an increment", [INCREMENT]),
    ("leader", "an increment", [INCREMENT]),
    ("leader", "an increment if it is 0", [IF_ZERO, INCREMENT]),
]

seconds = 0.5 if "--control" in sys.argv else 4
for role, name, operations in CASES:
    with start() as cluster:
        leader = cluster.settle()
        server = leader if role == "leader" else others(leader)[0]
        cluster.cut.update((other, server) for other in others(server))
        Timer(seconds, cluster.cut.clear).start()
        results = cluster.transact(server, *operations, leader_only=role == "leader")
        answer = "no answer" if results is None else results[0].get("error", "success")
        print(f"at a {role}, {name}: {answer}, and the counter goes from 0 to {cluster.count(cluster.settle())}")
