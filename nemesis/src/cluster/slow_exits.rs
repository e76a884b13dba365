//! Nodes that are asked to end, and take too long.

use std::time::Duration;

use super::Cluster;

/// How long a node may take to end by itself. Then it is killed, as service managers do it.
const GRACE: Duration = Duration::from_secs(5);
/// This outlasts most faults that hold up an exit.
const LONG_GRACE: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(super) struct SlowExits {
    is_patient: bool,
    first_killed: Option<usize>,
}

impl Cluster {
    /// Gives nodes more time to end, because they need not survive a kill.
    #[doc(hidden)]
    pub fn wait_longer_for_exits(&self) {
        self.slow_exits.lock().is_patient = true;
    }

    pub(crate) fn grace(&self) -> Duration {
        match self.slow_exits.lock().is_patient {
            true => LONG_GRACE,
            false => GRACE,
        }
    }

    /// Kills a node that was only meant to stop.
    #[doc(hidden)]
    pub fn kill_overdue(&self, node: usize) {
        if self.kill(node).is_some() {
            self.slow_exits.lock().first_killed.get_or_insert(node);
        }
    }

    /// The first node that was killed in that way.
    #[doc(hidden)]
    pub fn killed_overdue(&self) -> Option<&str> {
        self.slow_exits.lock().first_killed.map(|node| self.name(node))
    }
}
