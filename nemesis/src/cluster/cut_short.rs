//! Once a run is cut short, no step begins that undoes data.
//!
//! A signal, a violation or an error ends a run at a moment that nobody has planned. Its faults are then healed at once, and some healings
//! restore a backup, wipe a member or cut the power. So every fault asks [`Cluster::may_undo_data`] right before such a step, whether it
//! injects or heals. A procedure that has already deleted data is completed, since only that gives the cluster its data back.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::Cluster;

#[derive(Debug, Default)]
pub(super) struct CutShort {
    is_so: AtomicBool,
    lacks_member: AtomicBool,
}

impl Cluster {
    /// Declares that the run ends earlier than planned. From now on, no built-in fault begins to restore a backup, to delete or damage a
    /// node's files, or to discard what a disk has not synced. Call it before the schedule is stopped.
    pub fn cut_short(&self) {
        self.cut_short.is_so.store(true, Relaxed);
    }

    /// The error says why not.
    pub(crate) fn may_undo_data(&self) -> Result<(), &'static str> {
        match self.cut_short.is_so.load(Relaxed) {
            true => Err("the run was cut short, so no data is undone"),
            false => Ok(()),
        }
    }

    /// Whether a node may lose its data to become a member again; the error says why not. A node that has a stand-in has no data
    /// left to lose.
    pub(crate) fn may_wipe_member(&self, node: usize) -> Result<(), &'static str> {
        match self.is_parked(node) {
            true => Ok(()),
            false => self
                .may_undo_data()
                .inspect_err(|_| self.cut_short.lacks_member.store(true, Relaxed)),
        }
    }

    /// Whether a stand-in runs in the place of a node that waits to be added again.
    #[doc(hidden)]
    pub fn is_parked(&self, node: usize) -> bool {
        self.command(node).is_some_and(|it| it.is_stand_in())
    }

    /// Whether a node may have stayed removed, so that it keeps its data. The system is then not to blame if it does not recover.
    #[doc(hidden)]
    pub fn lacks_member(&self) -> bool {
        self.cut_short.lacks_member.load(Relaxed)
    }
}
