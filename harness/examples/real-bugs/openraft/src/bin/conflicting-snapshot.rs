//! A node that has restarted without its commit index gets a snapshot that conflicts with its log, and trips a debug assertion.

use std::time::Duration;

use openraft::{Config, EmptyNode};
use openraft_bugs::{Cluster, Link, wait};

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    let is_control = std::env::args().any(|it| it == "--control");
    let config = Config {
        max_in_snapshot_log_to_keep: 0,
        ..Config::default()
    };
    let cluster = Cluster::new(3, config).await;

    // Node 1 is cut off, and appends a change of members and some commands that nobody else gets.
    cluster.link(&[1], &[2, 3, 4], Link::Refusing);
    let old_leader = cluster.raft(1);
    let change = old_leader.add_learner(4, EmptyNode {}, false);
    _ = tokio::time::timeout(Duration::from_millis(10), change).await;
    for command in ["a", "b", "c"] {
        cluster.write(1, command).await;
    }

    // The others elect a leader, which writes, takes a snapshot and purges its log.
    wait(5000).await;
    let leader = cluster.raft(2).current_leader().await.unwrap();
    assert!(cluster.write(leader, "x").await);
    cluster.raft(leader).trigger().snapshot().await.unwrap();
    wait(1000).await;

    // This is what a store has that leaves `save_committed` at its default.
    if !is_control {
        cluster.store(1).disk().committed = None;
    }
    cluster.crash_and_restart(1).await.unwrap();
    cluster.link(&[1], &[2, 3], Link::Up);
    wait(5000).await;
    match cluster.raft(1).with_raft_state(|state| state.committed).await {
        Ok(committed) => println!("node 1 has committed {}", committed.unwrap()),
        Err(error) => println!("node 1 has stopped: {error}"),
    }
}
