//! A follower takes an `AcceptSync` that answers an earlier promise, and merges the same delta twice.
//!
//! Each direction has its own connection here. The follower's breaks twice, while the leader's delivers slowly.

use omnipaxos_bugs::Cluster;

const LEADER: u64 = 1;
const FOLLOWER: u64 = 3;

fn main() {
    let mut cluster = Cluster::new(3);
    cluster.node(LEADER).try_become_leader();
    cluster.settle();
    cluster.append(LEADER, 10);
    cluster.append(LEADER, 20);
    // This keeps the bug of delta-snapshot.rs out of the result.
    cluster.node(FOLLOWER).snapshot(None, true).unwrap();
    cluster.disconnect(FOLLOWER);
    cluster.append(LEADER, 30);

    // The follower asks for a `Prepare`, and the leader sends that twice.
    cluster.reconnect(FOLLOWER);
    cluster.deliver(LEADER, FOLLOWER);
    cluster.deliver(FOLLOWER, LEADER);
    cluster.node(LEADER).tick();

    // The follower answers both, and its connection breaks in between.
    cluster.deliver(LEADER, FOLLOWER);
    cluster.deliver(FOLLOWER, LEADER);
    cluster.node(FOLLOWER).reconnected(LEADER);
    cluster.deliver(LEADER, FOLLOWER);
    while cluster.deliver(FOLLOWER, LEADER) {}

    // `AcceptSync`, `Prepare` and `AcceptSync` are now on their way. The connection breaks again after the first.
    cluster.deliver(LEADER, FOLLOWER);
    println!("after the first AcceptSync: {:?}", cluster.decided(FOLLOWER));
    cluster.node(FOLLOWER).reconnected(LEADER);
    cluster.settle();
    println!("in the end:                 {:?}", cluster.decided(FOLLOWER));
    println!("the leader:                 {:?}", cluster.decided(LEADER));
    assert_eq!(
        cluster.decided(FOLLOWER),
        cluster.decided(LEADER),
        "the decided logs differ"
    );
}
