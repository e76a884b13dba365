//! A forwarded read comes twice, and a deposed leader then confirms another read with its old commit index.

use raft::prelude::MessageType;
use raft_rs_bugs::Cluster;

fn main() {
    let mut cluster = Cluster::new(3);

    // Node 2 forwards a read, which succeeds. The network keeps a copy of it, and delays node 3's answer to its heartbeat.
    cluster.node(2).raw.read_index(b"first".to_vec());
    cluster.deliver(|_| false);
    let copy = cluster.network[0].clone();
    assert_eq!(copy.msg_type, MessageType::MsgReadIndex);
    cluster.deliver(|message| message.from != 3);
    let late_answer = cluster.network.remove(0);
    assert_eq!(late_answer.msg_type, MessageType::MsgHeartbeatResponse);

    // Node 1 is cut off, and node 2 commits a write in the next term.
    cluster.node(2).raw.campaign().unwrap();
    cluster.deliver(|message| message.to != 1);
    cluster
        .node(2)
        .raw
        .propose(Vec::new(), b"write".to_vec())
        .unwrap();
    cluster.deliver(|message| message.to != 1);
    let committed = cluster.node(2).raw.raft.raft_log.committed;

    // Only now a second read begins at node 1, which then gets the two old messages.
    cluster.node(1).raw.read_index(b"second".to_vec());
    cluster.node(1).raw.step(copy).unwrap();
    cluster.node(1).raw.step(late_answer).unwrap();
    cluster.deliver(|_| false);

    println!("index {committed} was committed before the second read began");
    match cluster.reads.iter().find(|read| read.request_ctx == b"second") {
        Some(read) => println!("node 1 confirmed that read with index {}", read.index),
        None => println!("node 1 did not confirm that read"),
    }
}
