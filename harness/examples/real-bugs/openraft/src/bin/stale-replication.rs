//! A former leader sends its successor's entries under its old vote, and an acknowledged write is lost.

use openraft::Config;
use openraft_bugs::{Cluster, Link, wait};

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    // The program starts the elections itself, so that it knows who wins.
    let cluster = Cluster::new(
        5,
        Config {
            enable_elect: false,
            ..Config::default()
        },
    )
    .await;

    // Only node 2 gets `a` and `b`, at the indexes 2 and 3. The lease of node 1 runs out at the other nodes.
    cluster.link(&[1, 2], &[3, 4, 5], Link::Silent);
    assert!(!cluster.write(1, "a").await && !cluster.write(1, "b").await);
    wait(400).await;

    // The replication to node 2 backs off for 500 ms, and will then send the index 4.
    cluster.link(&[1], &[2], Link::Refusing);
    assert!(!cluster.write(1, "c").await);

    // Meanwhile node 5 is elected. It replaces the indexes 2 to 4 of node 1 by a blank entry, `x` and `y`.
    cluster.link(&[1], &[3, 4, 5], Link::Up);
    cluster.raft(5).trigger().elect().await.unwrap();
    wait(10).await;
    assert!(cluster.write(5, "x").await && cluster.write(5, "y").await);
    println!("node 5 has acknowledged x and y");

    cluster.link(&[1], &[2], Link::Up);
    wait(600).await;
    for id in [5, 2] {
        let log: Vec<_> = cluster
            .store(id)
            .disk()
            .entries
            .values()
            .map(|it| it.log_id.to_string())
            .collect();
        println!("the log of node {id}: {}", log.join(" "));
    }

    // Node 5 is cut off. Node 2 learns the present term in its first election, and wins the second.
    cluster.link(&[5], &[1, 2, 3, 4], Link::Silent);
    cluster.link(&[2], &[3, 4], Link::Up);
    for _ in 0..2 {
        wait(400).await;
        cluster.raft(2).trigger().elect().await.unwrap();
    }
    wait(10).await;
    match cluster.raft(2).ensure_linearizable().await {
        Ok(_) => println!(
            "a linearizable read at node 2: {:?}",
            cluster.store(2).state().text
        ),
        Err(_) => println!("node 2 has not won"),
    }
}
