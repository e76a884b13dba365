//! Two of three nodes are connected, but one has the higher priority and the other the newer log, so neither wins.

use raft::prelude::Message;
use raft_rs_bugs::Cluster;

fn main() {
    for priority in [0, 1] {
        let mut cluster = Cluster::new(3);

        // Node 1 is cut off, and appends two entries in term 1. Node 2 wins term 2, and appends one.
        for _ in 0..2 {
            cluster
                .node(1)
                .raw
                .propose(Vec::new(), b"write".to_vec())
                .unwrap();
        }
        cluster.node(2).raw.campaign().unwrap();
        cluster.deliver(without(1));
        cluster.network.clear();

        // Nodes 1 and 2 restart, and node 3 stays down for 500 election timeouts.
        cluster.node(1).restart();
        cluster.node(2).restart();
        cluster.node(1).raw.set_priority(priority);
        cluster.tick(10_000, without(3));

        let [first, second] = [1, 2].map(|id| cluster.node(id).raw.raft.state);
        println!("node 1 has the priority {priority}: it is {first:?}, and node 2 is {second:?}");
    }
}

fn without(id: u64) -> impl Fn(&Message) -> bool {
    move |message| message.from != id && message.to != id
}
