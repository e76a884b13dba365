//! What the steps of a run hand to its end, where it is stored as [evidence](partita_stored_run::evidence).

use std::time::{Instant, SystemTime, UNIX_EPOCH};

use partita_stored_run::evidence::{Load, Nodes, Recovery, Watched};
use partita_stored_run::hit::Hit;
use serde::{Deserialize, Serialize};

use super::resources::HostStalls;

/// With servers in virtual time, it travels between two processes.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Seen {
    pub(crate) load: Load,
    pub(crate) recovery: Recovery,
    pub(crate) nodes: Nodes,
    pub(crate) watched: Watched,
    pub(crate) host_stalls: HostStalls,
    pub(crate) stalls: Vec<Hit>,
}

/// When the run's clock read 0.
#[derive(Clone, Copy)]
pub(crate) struct TimeZero {
    /// On the clock of the runtime.
    pub(crate) instant: Instant,
    /// In microseconds since 1970 (UTC).
    pub(crate) us: i64,
}

impl TimeZero {
    pub(crate) fn new(instant: Instant, time_of_day: SystemTime) -> TimeZero {
        let us = time_of_day
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_micros();
        TimeZero {
            instant,
            us: i64::try_from(us).unwrap_or(i64::MAX),
        }
    }

    /// A moment on the run's clock.
    pub(crate) fn until(self, moment: Instant) -> u64 {
        moment.saturating_duration_since(self.instant).as_nanos() as u64
    }
}
