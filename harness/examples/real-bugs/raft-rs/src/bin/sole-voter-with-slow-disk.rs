//! A follower becomes the only voter while one of its writes is not finished, and panics in its election.

use raft::prelude::{ConfChangeType, MessageType};
use raft_rs_bugs::Cluster;

fn main() {
    let mut cluster = Cluster::new(2);

    // Node 2 stores the removal of node 1, and its acknowledgement is on its way.
    cluster.node(1).propose_change(ConfChangeType::RemoveNode, 1);
    cluster.deliver(|message| message.msg_type == MessageType::MsgAppend);

    // Its disk becomes slow. It gets one more entry, and applies the removal.
    cluster.node(2).stores_late = true;
    cluster
        .node(1)
        .raw
        .propose(Vec::new(), b"write".to_vec())
        .unwrap();
    cluster.deliver(|_| true);
    println!("node 2 has the voters {:?}", cluster.node(2).voters());

    // Node 1 is shut down, and node 2's election timeout passes.
    cluster.tick(40, |_| false);
    println!("node 2 has not panicked");
}
