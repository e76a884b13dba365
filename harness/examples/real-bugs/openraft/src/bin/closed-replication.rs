//! A leader that is being deposed stops with a storage error, although its storage has not failed.

use std::time::Duration;

use openraft::Config;
use openraft_bugs::{Cluster, Link, wait};

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    let config = Config {
        enable_elect: false,
        max_in_snapshot_log_to_keep: 0,
        ..Config::default()
    };
    let cluster = Cluster::new(3, config).await;

    // An append to node 3 is lost, and will time out after 50 ms. The purge of its entry waits until then.
    cluster.link(&[3], &[1, 2], Link::Silent);
    assert!(cluster.write(1, "a").await);
    cluster.raft(1).trigger().snapshot().await.unwrap();
    cluster.raft(3).trigger().elect().await.unwrap();
    wait(10).await;

    // While the leader stores its commit index, the append times out and a heartbeat meets node 3's higher vote.
    cluster.link(&[3], &[1, 2], Link::Up);
    cluster.store(1).disk().write_time = Duration::from_millis(100);
    cluster.write(1, "b").await;
    wait(200).await;

    let metrics = cluster.raft(1).metrics().borrow().clone();
    match metrics.running_state {
        Ok(()) => println!("node 1 runs as a {:?}", metrics.state),
        Err(error) => println!("node 1 has stopped: {error}"),
    }
}
