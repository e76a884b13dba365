"""Shows that a leader which is cut off answers a read after its successor has committed a write.

With --control, the read also inserts a row into another table, so that it goes through the log.
"""

import sys
from threading import Timer

from cluster import INCREMENT, others, start

further = [{"op": "insert", "table": "Other", "row": {}}] if "--control" in sys.argv else []
for _ in range(5):
    with start() as cluster:
        old = cluster.settle()
        cluster.cut.update(link for other in others(old) for link in [(old, other), (other, old)])
        new = cluster.leader(others(old))
        cluster.transact(new, INCREMENT)
        fresh = cluster.count(new)

        # The read of the control waits until the links heal.
        Timer(1, cluster.cut.clear).start()
        seen = cluster.count(old, *further)
        answer = "refuses" if seen is None else f"reads {seen}" if seen == fresh else f"reads {seen}: STALE"
        print(f"the new leader has committed {fresh}, and then the old leader {answer}")
