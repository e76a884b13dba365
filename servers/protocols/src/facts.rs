//! What a protocol supports, as far as the harness, the simulator and `partita list` must know.

use crate::defect::Defect;
use crate::store::{Operation, Value};

/// The facts of one protocol ([`Protocol::FACTS`](crate::Protocol::FACTS)).
#[derive(Debug)]
pub struct Facts {
    /// What it is, in one line.
    pub summary: &'static str,
    /// What clients can use it for.
    pub serves: Serves,
    /// Whether the nodes agree on one log, with a leader. If so, no two nodes apply different commands at one index,
    /// and nodes that have applied equally many have the same state.
    pub has_one_log: bool,
    /// Whether each [term](crate::Status::term) has at most one leader. False if a term is the round of a ballot, which
    /// several nodes can use.
    pub has_one_leader_a_term: bool,
    /// Whether reads can use leases ([`Config::lease_reads`](crate::Config::lease_reads)).
    pub has_leases: bool,
    /// Whether an operator can change the members, transfer leadership and request snapshots
    /// ([`Administration`](crate::Administration)).
    pub is_administered: bool,
    /// Whether a member that lost its disk can rejoin under the same name.
    pub recovers_lost_disks: bool,
    /// Its deliberate bugs, in the order they are listed.
    pub defects: &'static [&'static Defect],
    /// The bugs that show only if reads use leases.
    pub lease_defects: &'static [&'static Defect],
}

impl Facts {
    /// The facts of a protocol with one log, one leader per term, and no optional feature.
    pub const fn one_log(summary: &'static str) -> Facts {
        Facts {
            summary,
            serves: Serves::Store,
            has_one_log: true,
            has_one_leader_a_term: true,
            has_leases: false,
            is_administered: false,
            recovers_lost_disks: false,
            defects: &[],
            lease_defects: &[],
        }
    }
}

/// What clients can use a protocol for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serves {
    /// The whole [store](crate::store), with its client sessions.
    Store,
    /// Write-once registers, without sessions.
    WriteOnceRegisters,
}

impl Serves {
    /// The operation that writes a register.
    pub fn write(self, key: String, value: Value) -> Operation {
        match self {
            Serves::Store => Operation::Write { key, value },
            Serves::WriteOnceRegisters => Operation::Propose { key, value },
        }
    }
}
