//! A leader without a vote answers `read_index` alone, although the only voter has committed more.

use raft::StateRole;
use raft::prelude::{ConfChangeType, Config};
use raft_rs_bugs::Cluster;

fn main() {
    let (removal, demotion) = (ConfChangeType::RemoveNode, ConfChangeType::AddLearnerNode);
    println!("removed: {}", stale_reads(2, removal, false));
    println!("demoted: {}", stale_reads(2, demotion, false));
    println!("removed, with check_quorum: {}", stale_reads(2, removal, true));
    println!("removed, of three voters: {}", stale_reads(3, removal, false));
}

/// Lets the leader give up its vote, cuts it off for 1000 ticks, and asks it for a read after each.
fn stale_reads(voters: u64, change: ConfChangeType, check_quorum: bool) -> String {
    let options = Config {
        check_quorum,
        ..Config::default()
    };
    let mut cluster = Cluster::with_options(voters, &options);
    cluster.node(1).propose_change(change, 1);
    cluster.deliver(|_| true);

    let mut result = "no stale read".to_owned();
    for tick in 1..=1000 {
        cluster.network.clear();
        for id in 2..=voters {
            if cluster.node(id).raw.raft.state == StateRole::Leader {
                cluster.node(id).propose("write");
            }
        }
        cluster.tick(1, |message| message.from != 1 && message.to != 1);
        let committed = cluster.node(2).raw.raft.raft_log.committed;

        cluster.node(1).raw.read_index(tick.to_string().into());
        cluster.deliver(|_| false);
        if let Some(read) = cluster.reads.pop().filter(|read| read.index < committed) {
            result = format!("stale reads up to tick {tick}, with the index {}", read.index);
        }
    }
    result
}
