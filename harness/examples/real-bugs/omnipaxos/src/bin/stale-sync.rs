//! A follower takes an `AcceptSync` that answers an earlier promise, and merges the same delta twice.
//!
//! Each direction has its own connection here. The follower's breaks twice, while the leader's delivers slowly.
//! With the argument `behind`, it breaks once, and the follower ignores the second `AcceptSync`.

use omnipaxos_bugs::{Cluster, Value};

const LEADER: u64 = 3;
const FOLLOWER: u64 = 1;

fn main() {
    let stays_behind = std::env::args().any(|argument| argument == "behind");
    let mut cluster = Cluster::new(3);
    cluster.run(100);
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
    cluster.deliver(FOLLOWER, LEADER);
    if stays_behind {
        // The leader has dropped the follower's promise, and decides without it.
        cluster.node(LEADER).append(Value(40)).unwrap();
        while cluster.deliver(LEADER, 2) || cluster.deliver(2, LEADER) {}
    }
    cluster.deliver(FOLLOWER, LEADER);

    // `AcceptSync`, `Prepare` and `AcceptSync` are now on their way.
    cluster.deliver(LEADER, FOLLOWER);
    println!("after the first AcceptSync: {:?}", cluster.decided(FOLLOWER));
    if !stays_behind {
        cluster.node(FOLLOWER).reconnected(LEADER);
    }
    cluster.run(10_000);
    println!("in the end:                 {:?}", cluster.decided(FOLLOWER));
    println!("the leader:                 {:?}", cluster.decided(LEADER));
    assert_eq!(
        cluster.decided(FOLLOWER),
        cluster.decided(LEADER),
        "the decided logs differ"
    );
}
