//! A follower misses one entry, catches up by a delta snapshot, and has then lost the entries before it.

use omnipaxos_bugs::Cluster;

fn main() {
    let mut cluster = Cluster::new(3);
    cluster.node(1).try_become_leader();
    cluster.settle();
    cluster.append(1, 10);
    cluster.append(1, 20);
    println!("node 3 before: {:?}", cluster.decided(3));

    cluster.disconnect(3);
    cluster.append(1, 30);
    cluster.reconnect(3);
    cluster.settle();
    println!("node 3 after:  {:?}", cluster.decided(3));
    println!("the leader:    {:?}", cluster.decided(1));
    assert_eq!(cluster.decided(3), cluster.decided(1), "the decided logs differ");
}
