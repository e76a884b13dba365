//! The names under which nodes know their clients. As in Maelstrom they count from `c0`, those that send `init` come first, and
//! a name outlives a process of the history: nodes may rely on one client's `msg_id` never beginning again.

use std::collections::BTreeMap;

/// The client that sends `init` to this node.
pub(super) fn init_client(node: usize) -> String {
    format!("c{node}")
}

/// When a client's name passes to another process. Maelstrom has a rule for each workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NameReuse {
    Always,
    UnlessOutcomeUnknown,
    Never,
}

impl NameReuse {
    pub(super) fn applies(self, had_unknown_outcome: bool) -> bool {
        match self {
            NameReuse::Always => true,
            NameReuse::UnlessOutcomeUnknown => !had_unknown_outcome,
            NameReuse::Never => false,
        }
    }
}

/// The clients of one cluster.
pub(super) struct ClientNames {
    next: usize,
    /// By node: the names that no process has now, each with its last `msg_id`.
    free: Vec<Vec<(String, i64)>>,
    pub(super) by_process: BTreeMap<u64, String>,
}

impl ClientNames {
    pub(super) fn new(nodes: usize) -> ClientNames {
        ClientNames {
            next: nodes,
            free: vec![Vec::new(); nodes],
            by_process: BTreeMap::new(),
        }
    }

    /// A name for a client of this node, and the last `msg_id` sent under it.
    pub(super) fn take(&mut self, node: usize, process: Option<u64>) -> (String, i64) {
        let (name, last_id) = self.free[node].pop().unwrap_or_else(|| {
            self.next += 1;
            (format!("c{}", self.next - 1), 0)
        });
        self.by_process
            .extend(process.map(|process| (process, name.clone())));
        (name, last_id)
    }

    pub(super) fn give_back(&mut self, node: usize, name: String, last_id: i64) {
        // Clients that end together do so in any order.
        let at = self.free[node].partition_point(|(other, _)| *other > name);
        self.free[node].insert(at, (name, last_id));
    }
}
