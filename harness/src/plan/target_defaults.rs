//! The defaults of the load, which depend on the target.

use std::time::Duration;

use partita_targets::{RunDefaults, Target};
use partita_workloads::Workload;

use super::nemesis::DRAWN_INTERVAL_MS;
use super::{Load, Plan, RunRequest};

const TIME_LIMIT_MS: u64 = 30_000;
const CONCURRENCY: u32 = 10;
pub(super) const RATE: f64 = 500.0;
const OPERATION_TIMEOUT_MS: u64 = 1_000;
/// A statement may wait until the database has found a deadlock, or make a table.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// The target's defaults for this workload.
pub(super) fn for_workload(target: &dyn Target, workload: &dyn Workload) -> RunDefaults {
    let mut defaults = target.run_defaults_for(workload.object());
    if Load::of(workload) == Load::Sql {
        defaults.operation_timeout = defaults.operation_timeout.max(Some(STATEMENT_TIMEOUT));
    }
    defaults
}

impl Plan {
    /// The timeout of an operation after the load. A short one serves to provoke races, and is no promise that recovery must keep.
    pub(crate) fn final_timeout(&self) -> Duration {
        let own = Duration::from_millis(self.operation_timeout_ms);
        let usual = for_workload(self.target, self.workload).operation_timeout;
        match self.awaits_late_answers() {
            true => own.max(usual.unwrap_or(Duration::from_millis(OPERATION_TIMEOUT_MS))),
            false => own,
        }
    }
}

/// The level that the target promises for this type of object, if it names one.
pub(super) fn consistency(target: &dyn Target, object: &str) -> Option<&'static str> {
    (target.run_defaults_for(object).consistency).or(target.facts().run_defaults.consistency)
}

/// An operation has at least the time for so many messages, one after the other.
const MESSAGES_IN_TIME: u64 = 10;

/// How long a load without a time limit may last on a slow system, in milliseconds.
pub(crate) const LONGEST_MS: u64 = 120_000;

/// The options that neither the user nor the target has set. A run may adapt them to the system.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unset {
    pub(crate) time_limit: bool,
    pub(crate) rate: bool,
}

/// What each option is if it is left out.
pub(super) struct Defaults {
    pub(super) concurrency: u32,
    pub(super) operation_timeout_ms: u64,
    pub(super) nemesis_interval_ms: Option<u64>,
    /// Only the target's. Without one, the option is [`Unset`].
    pub(super) time_limit_ms: Option<u64>,
    /// Only the target's rate. Without one, the option is [`Unset`].
    pub(super) rate: Option<f64>,
}

impl Defaults {
    /// The target's defaults, or else ours.
    pub(super) fn new(request: &RunRequest, target: RunDefaults) -> Defaults {
        let milliseconds = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let has_schedule = request.schedule_file.is_some() || !request.schedule.is_empty();
        let interval = target
            .nemesis_interval
            .filter(|_| !has_schedule)
            .map(milliseconds);
        Defaults {
            concurrency: target.concurrency.unwrap_or(CONCURRENCY),
            operation_timeout_ms: target
                .operation_timeout
                .map_or(OPERATION_TIMEOUT_MS, milliseconds)
                .max(request.latency_ms.saturating_mul(MESSAGES_IN_TIME)),
            nemesis_interval_ms: interval.or(request
                .nemesis_flip_flop
                .then_some(partita_generator::flip_flop::INTERVAL_MS)),
            time_limit_ms: target.time_limit.map(milliseconds),
            rate: target.rate,
        }
    }
}

/// The time limit if it is unset: enough for as many faults as at the usual interval.
pub(super) fn time_limit_ms(nemesis_interval_ms: Option<u64>) -> u64 {
    let interval = nemesis_interval_ms.unwrap_or(0).max(DRAWN_INTERVAL_MS);
    TIME_LIMIT_MS.saturating_mul(interval) / DRAWN_INTERVAL_MS
}
