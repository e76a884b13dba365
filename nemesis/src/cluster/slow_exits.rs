//! Nodes that are asked to end, and take too long.

use std::time::{Duration, Instant};

use super::Cluster;

/// How long a node may take to end by itself. Then it is killed, as service managers do it.
const GRACE: Duration = Duration::from_secs(5);
/// This outlasts most faults that hold up an exit.
const LONG_GRACE: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(super) struct SlowExits {
    is_patient: bool,
    killed: Vec<(usize, Instant)>,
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
        let now = tokio::time::Instant::now().into_std();
        if self.kill(node).is_some() {
            self.slow_exits.lock().killed.push((node, now));
        }
    }

    /// The nodes that were killed in that way, and when, in order.
    #[doc(hidden)]
    pub fn killed_overdue(&self) -> Vec<(usize, Instant)> {
        self.slow_exits.lock().killed.clone()
    }
}
