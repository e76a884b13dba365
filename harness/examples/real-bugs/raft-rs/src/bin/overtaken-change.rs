//! A node steps a snapshot before it has applied an older change of members, and ends with the wrong voters.

use raft::prelude::{ConfChangeType, MessageType};
use raft_rs_bugs::Cluster;

fn main() {
    let mut cluster = Cluster::new(4);

    // Node 2 becomes a learner. Node 4 has got that committed entry from the library, but is slow to apply it.
    cluster.node(4).applies_late = true;
    cluster.node(1).propose_change(ConfChangeType::AddLearnerNode, 2);
    cluster.deliver(|_| true);

    // Node 4 misses that node 2 becomes a voter again, and the leader cuts its log.
    cluster.node(1).propose_change(ConfChangeType::AddNode, 2);
    cluster
        .node(1)
        .raw
        .propose(Vec::new(), b"write".to_vec())
        .unwrap();
    cluster.deliver(|message| message.to != 4);
    cluster.network.clear();
    let leader = &cluster.node(1).raw;
    leader.store().wl().compact(leader.raft.raft_log.applied).unwrap();

    // Node 4 steps the leader's snapshot. It applies the entry that waited, and then handles the next `Ready`.
    cluster.tick(4, |message| message.msg_type != MessageType::MsgSnapshot);
    let snapshot = cluster.network.remove(0);
    cluster.node(4).raw.step(snapshot).unwrap();
    cluster.node(4).applies_late = false;
    cluster.node(4).apply();
    cluster.tick(100, |_| true);

    for id in [1, 4] {
        let node = cluster.node(id);
        println!(
            "node {id} has committed index {}, with the voters {:?}",
            node.raw.raft.raft_log.committed,
            node.voters()
        );
    }
}
