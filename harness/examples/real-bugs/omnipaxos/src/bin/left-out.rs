//! A node stands for election, restarts before anybody has heard of that, and never rejoins its healthy cluster.

use omnipaxos::storage::Storage;
use omnipaxos_bugs::{Cluster, start};
use omnipaxos_storage::memory_storage::MemoryStorage;

fn main() {
    let mut cluster = Cluster::new(3);
    cluster.run(100);
    let leaders_ballot = cluster.node(1).get_promise();

    // The log is empty, so these two ballots are all that node 1 has stored.
    cluster.node(1).try_become_leader();
    let mut storage = MemoryStorage::default();
    storage.set_accepted_round(leaders_ballot).unwrap();
    storage.set_promise(cluster.node(1).get_promise()).unwrap();
    *cluster.node(1) = start(1, 3, storage);
    cluster.reconnect(1);

    cluster.append(leaders_ballot.pid, 10);
    cluster.run(100_000);
    for pid in 1..=3 {
        let promise = cluster.node(pid).get_promise();
        println!(
            "node {pid} has promised {}.{}, and decided {:?}",
            promise.n,
            promise.pid,
            cluster.decided(pid)
        );
    }
    assert_eq!(cluster.decided(1), [10], "node 1 stays behind");
}
