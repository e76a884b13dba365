//! What a run needs whose faults are steps between the calls of one client, in many short test cases of a single node.

use std::time::Duration;

use super::Cluster;
use crate::crash_points::{LOAD, RecordedDisk, TEST_CASE};

/// How faults fit in with the load.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tempo {
    /// What the nodes are doing, as the search of crash points counts it.
    pub(crate) activity: &'static str,
    /// The longest that a fault lets a node work on before its next move.
    pub(crate) longest_wait: Duration,
    /// How often to ask whether a restarted node answers.
    pub(crate) poll: Duration,
}

impl Tempo {
    pub(super) const USUAL: Tempo = Tempo {
        activity: LOAD,
        longest_wait: Duration::MAX,
        poll: Duration::from_millis(25),
    };
    /// A whole test case may be shorter than one of the usual waits. Its client goes on at once, and a few calls are enough.
    const OF_TEST_CASES: Tempo = Tempo {
        activity: TEST_CASE,
        longest_wait: Duration::from_millis(3),
        poll: Duration::from_millis(1),
    };
}

impl Cluster {
    /// From now on, faults wait no longer than they must: the client does not go on without them.
    pub fn begin_test_cases(&self) {
        *self.tempo.lock() = Tempo::OF_TEST_CASES;
    }

    pub(crate) fn tempo(&self) -> Tempo {
        *self.tempo.lock()
    }

    /// The node's disk, if it can be recorded.
    pub fn recorded_disk(&self) -> Option<RecordedDisk<'_>> {
        self.node(0).local()?.recorded_disk()
    }

    /// The node has begun a new test case, which its earlier crashes can't have harmed.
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
