//! Which upgrades and downgrades a target supports.

use crate::{Program, Target};

/// Which changes from one release to another the nodes support, keeping their data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compatibility {
    /// Whether nodes can change to the other release at all. The error says why not, and what to do.
    pub upgrade: Result<(), String>,
    /// Whether nodes of both releases can form one cluster. If not, all nodes change at once.
    pub mixed: bool,
    /// Whether nodes can change back.
    pub downgrade: Downgrade,
}

/// Whether nodes can return to the release that they came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Downgrade {
    /// At any time.
    Free,
    /// Only after the operator has requested it: see
    /// [`Administrator::allow_downgrade`](crate::Administrator::allow_downgrade).
    OnRequest,
    /// Never: they can't read what the newer release has written.
    Never,
}

impl Compatibility {
    /// Nodes can change in both directions at any time.
    pub const FULL: Compatibility = Compatibility {
        upgrade: Ok(()),
        mixed: true,
        downgrade: Downgrade::Free,
    };

    /// Nodes can change to the other release one after another, but not back.
    pub const FORWARD: Compatibility = Compatibility {
        downgrade: Downgrade::Never,
        ..Compatibility::FULL
    };

    /// Which changes a target supports between two programs. Two builds of one release are always compatible.
    pub fn of(target: &dyn Target, from: &Program, to: &Program) -> Compatibility {
        if from.version == to.version {
            Compatibility::FULL
        } else {
            target.compatibility(from, to)
        }
    }
}
