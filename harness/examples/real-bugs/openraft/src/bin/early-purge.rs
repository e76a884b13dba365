//! A follower crashes while it writes the leader's snapshot, and then can't start.

use std::time::Duration;

use openraft::{Config, LogIdOptionExt};
use openraft_bugs::{Cluster, Link, wait};

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    for (moment, delay) in [("during", 1000), ("after", 3000)] {
        let config = Config {
            enable_elect: false,
            max_in_snapshot_log_to_keep: 0,
            ..Config::default()
        };
        let cluster = Cluster::new(3, config).await;

        // Node 3 misses entries that the leader then purges.
        cluster.link(&[3], &[1, 2], Link::Silent);
        assert!(cluster.write(1, "a").await && cluster.write(1, "b").await);
        cluster.raft(1).trigger().snapshot().await.unwrap();
        wait(100).await;

        cluster.store(3).disk().write_time = Duration::from_secs(2);
        cluster.link(&[3], &[1, 2], Link::Up);
        wait(delay).await;

        let disk = cluster.store(3).disk().clone();
        let (purged, snapshot) = (
            disk.purged.index(),
            disk.snapshot.and_then(|it| it.meta.last_log_id).index(),
        );
        println!("a crash {moment} the write: purged {purged:?}, snapshot {snapshot:?}");
        match cluster.crash_and_restart(3).await {
            Ok(()) => println!("  node 3 starts"),
            Err(error) => println!("  node 3 does not start: {error}"),
        }
    }
}
