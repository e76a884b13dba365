//! With `batch_append`, a follower acknowledges entries that it does not have.

use std::mem::take;

use raft::prelude::Config;
use raft_rs_bugs::Cluster;

fn main() {
    for batch_append in [true, false] {
        let options = Config {
            batch_append,
            max_size_per_msg: 65536,
            ..Config::default()
        };
        let mut cluster = Cluster::with_options(2, &options);

        // The appends of the entries 2 and 3 are held back.
        for command in ["x", "y"] {
            cluster.node(1).propose(command);
            cluster.deliver(|_| false);
        }
        let held = take(&mut cluster.network);

        // The follower answers a heartbeat, and rejects the second append.
        cluster.node(1).raw.ping();
        cluster.deliver(|message| message.to == 2);
        cluster.network.push(held[1].clone());
        cluster.deliver(|message| message.to == 2);

        // The leader steps both answers before its next `Ready`. What it then sends arrives behind the held appends.
        for answer in take(&mut cluster.network) {
            cluster.node(1).raw.step(answer).unwrap();
        }
        cluster.network = held;
        cluster.deliver(|message| message.to == 2);

        let accepted = cluster.network.iter().filter(|answer| !answer.reject);
        let acknowledged = accepted.map(|answer| answer.index).max().unwrap();
        let last = cluster.node(2).raw.raft.raft_log.last_index();
        println!(
            "batch_append = {batch_append}: the follower acknowledges {acknowledged}, and its log ends at {last}"
        );
    }
}
