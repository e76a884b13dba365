//! The replicated state machine, and its snapshots.

use std::collections::BTreeSet;

use partita_host::Lists;
use raft::prelude::{ConfState, Snapshot};

pub struct State {
    pub applied: u64,
    pub lists: Lists,
    /// The members at `applied`. The library takes those of a leader's snapshot sooner.
    pub members: ConfState,
    /// The ids of removed nodes, which must never be members again.
    pub retired: BTreeSet<u64>,
}

impl State {
    pub fn restore(snapshot: &Snapshot) -> Self {
        let data = str::from_utf8(&snapshot.data).expect("a snapshot is text");
        let (retired, lists) = data.split_once('\n').unwrap_or_default();
        let retired = retired
            .split_terminator(',')
            .map(|id| id.parse().expect("an id is a number"));
        Self {
            applied: snapshot.get_metadata().index,
            lists: Lists::restore(lists.as_bytes()),
            members: snapshot.get_metadata().get_conf_state().clone(),
            retired: retired.collect(),
        }
    }

    /// `term` is that of the last applied entry. The data is a line of retired ids, and then the lists.
    pub fn capture(&self, term: u64) -> Snapshot {
        let retired: String = self.retired.iter().map(|id| format!("{id},")).collect();
        let mut snapshot = Snapshot::default();
        snapshot.set_data([retired.as_bytes(), b"\n", &self.lists.encode()].concat().into());
        let metadata = snapshot.mut_metadata();
        metadata.index = self.applied;
        metadata.term = term;
        metadata.set_conf_state(self.members.clone());
        snapshot
    }
}
