//! What a run needs whose faults are steps between the calls of one client, in many short lives of a single node.

use std::sync::atomic::Ordering::Relaxed;

use super::Cluster;

#[doc(hidden)]
impl Cluster {
    /// From now on, faults wait no longer than they must: the client does not go on without them.
    pub fn begin_lives(&self) {
        self.has_lives.store(true, Relaxed);
    }

    pub(crate) fn has_lives(&self) -> bool {
        self.has_lives.load(Relaxed)
    }

    /// The node has begun a new life, which its earlier crashes can't have harmed.
    pub fn forget_crashes(&self) {
        self.node(0).forget_crashes();
    }

    /// Whether the fault with this id counts the node's calls.
    pub fn is_armed(&self, fault: u64) -> bool {
        self.node(0).failpoint_progress(fault).is_armed
    }

    /// Whether the call has come that it waited for.
    pub fn has_struck(&self, fault: u64) -> bool {
        self.imposed_at(fault).is_some()
    }
}
