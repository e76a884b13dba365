//! Snapshots, which replace the log.
//!
//! The core knows every decision, and the store holds nothing else: so the snapshot is the core's own, made
//! in one step, without a copy of the store; and a node that starts applies its decisions again. Beside them
//! it holds what the acceptor must not forget: its promises and acceptances where nothing is decided yet.

use std::collections::BTreeMap;

use super::acceptor::{Acceptor, Instance};
use super::defects;
use super::node::{Effects, Key, Paxos};
use super::wal_record::Record;
use crate::codec::Encode;
use crate::codec::formats::{Format as _, Map, Skip};
use crate::coded;
use crate::protocol::Command;
use crate::store::Name;

/// All that must survive.
#[derive(Debug, Default)]
pub(super) struct Snapshot {
    pub(super) reserved: u64,
    pub(super) acceptor: Acceptor,
    pub(super) decisions: BTreeMap<Key, Command>,
}

impl Paxos {
    /// Cuts the log when it has become long, and longer than what replaces it: so the work of cutting it is
    /// bounded by that of writing it.
    pub(super) fn cut_long_log(&mut self, effects: &mut Effects) {
        let live = self.decisions.len() + self.acceptor.instances.len();
        let many = self.log_changes >= self.config.snapshot_entries.max(live as u64);
        if many || self.config.is_long(&self.writes) {
            self.cut_log(effects);
        }
    }

    pub(super) fn cut_log(&mut self, effects: &mut Effects) {
        let nothing = Acceptor::default();
        let acceptor = &self.acceptor;
        let acceptor = self
            .config
            .bug(&defects::SNAPSHOT_FORGETS_ACCEPTED, acceptor, || &nothing);
        let snapshot = encode(self.rounds.reserved, acceptor, &self.decisions);
        self.writes.compact(snapshot.into(), &[] as &[Record], effects);
        self.log_changes = 0;
        self.in_snapshot = self.decisions.len() as u64;
    }
}

/// Encodes a [`Snapshot`] from borrowed parts.
pub(super) fn encode(reserved: u64, acceptor: &Acceptor, decisions: &BTreeMap<Key, Command>) -> Vec<u8> {
    let mut out = reserved.to_bytes();
    acceptor.encode(&mut out);
    Map::<Name>::put(decisions, &mut out);
    out
}

coded!(Snapshot { reserved, acceptor, decisions as Map<Name> });
coded!(Acceptor { floor, instances as Map<Name> });
coded!(Instance { promised, accepted, write as Skip });
