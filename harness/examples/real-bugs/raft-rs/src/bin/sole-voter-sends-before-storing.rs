//! A sole voter sends entries of a term that it has not stored. After a crash, it and its learner commit different commands.

use raft::Storage as _;
use raft::prelude::ConfChangeType;
use raft::storage::MemStorage;
use raft_rs_bugs::{Cluster, Node};

fn main() {
    let stores_term_first = std::env::args().any(|argument| argument == "--control");
    let mut cluster = Cluster::new(2);
    cluster.node(1).propose_change(ConfChangeType::AddLearnerNode, 2);
    cluster.deliver(|_| true);
    let disk = copy_of_disk(cluster.node(1));

    // The voter restarts and wins. None of its writes finishes, so it sends only what `Ready::messages` has.
    cluster.node(1).restart();
    cluster.node(1).stores_late = true;
    win_and_propose(&mut cluster, "before the crash");
    if stores_term_first {
        disk.wl().set_hardstate(cluster.node(1).raw.raft.hard_state());
    }

    cluster.node(1).restart_with(disk);
    win_and_propose(&mut cluster, "after the crash");

    for (id, role) in [(1, "voter"), (2, "learner")] {
        let log = &cluster.node(id).raw.raft.raft_log;
        let entry = log
            .all_entries()
            .into_iter()
            .find(|entry| entry.index == log.committed)
            .unwrap();
        let command = String::from_utf8_lossy(&entry.data);
        println!(
            "the {role} has committed {command:?} at index {} of term {}",
            entry.index, entry.term
        );
    }
}

fn win_and_propose(cluster: &mut Cluster, command: &str) {
    // That is two election timeouts.
    cluster.tick(40, |_| true);
    cluster.node(1).propose(command);
    cluster.deliver(|_| true);
}

fn copy_of_disk(node: &Node) -> MemStorage {
    let state = node.raw.store().initial_state().unwrap();
    let disk = MemStorage::new_with_conf_state(state.conf_state);
    disk.wl().append(&node.raw.raft.raft_log.all_entries()).unwrap();
    disk.wl().set_hardstate(state.hard_state);
    disk
}
