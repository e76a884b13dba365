//! A removed leader goes on with its heartbeats, so nobody takes writes any more.

use raft::prelude::ConfChangeType;
use raft_rs_bugs::Cluster;

fn main() {
    let mut cluster = Cluster::new(3);
    cluster.node(1).propose_change(ConfChangeType::RemoveNode, 1);
    // That is 500 election timeouts, without any fault.
    cluster.tick(10_000, |_| true);

    for id in 1..=3 {
        let node = cluster.node(id);
        let outcome = node.raw.propose(Vec::new(), b"write".to_vec());
        println!(
            "node {id}: {:?}, voters {:?}, proposal {outcome:?}",
            node.raw.raft.state,
            node.voters()
        );
    }
    let before = cluster.node(1).raw.raft.raft_log.last_index();
    cluster.tick(100, |_| true);
    println!(
        "the log has grown by {} entries",
        cluster.node(1).raw.raft.raft_log.last_index() - before
    );
}
