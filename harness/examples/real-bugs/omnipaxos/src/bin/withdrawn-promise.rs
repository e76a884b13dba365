//! A new leader adopts the snapshot of a promise that was withdrawn, and then has compacted more than it has decided.

use omnipaxos_bugs::{Cluster, Value};

fn main() {
    let mut cluster = Cluster::new(5);
    cluster.node(1).try_become_leader();
    cluster.settle();
    cluster.append(1, 10);
    // This keeps the bug of delta-snapshot.rs out of the result.
    cluster.node(1).snapshot(None, false).unwrap();
    cluster.settle();

    // Node 1 decides 20 with nodes 2 and 3, which don't hear of the decision.
    cluster.disconnect(5);
    cluster.node(1).append(Value(20)).unwrap();
    for follower in [2, 3] {
        cluster.deliver(1, follower);
        cluster.deliver(follower, 1);
    }

    // Node 5 stands. Node 1 promises, with a snapshot of both entries, and then its connection breaks.
    cluster.reconnect(5);
    cluster.node(5).try_become_leader();
    while cluster.deliver(5, 1) {}
    while cluster.deliver(1, 5) {}
    cluster.node(1).reconnected(5);
    cluster.deliver(1, 5);
    cluster.disconnect(1);

    // Nodes 2 and 4 complete the majority, and node 4 lacks the second entry.
    for follower in [2, 4] {
        while cluster.deliver(5, follower) {}
        while cluster.deliver(follower, 5) {}
    }
    let leader = cluster.node(5);
    println!(
        "the leader has compacted {} and decided {}",
        leader.get_compacted_idx(),
        leader.get_decided_idx()
    );
    cluster.settle();
    cluster.append(5, 30);
    cluster.append(5, 40);
    for pid in 2..=5 {
        println!("node {pid}: {:?}", cluster.decided(pid));
    }
    assert_eq!(cluster.decided(4), cluster.decided(5), "the decided logs differ");
}
