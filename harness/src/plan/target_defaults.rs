//! Gives the options that were left out their defaults, which depend on the target.

use std::time::Duration;

use partita_targets::RunDefaults;

use super::Options;
use super::nemesis::DRAWN_INTERVAL_MS;
use super::option_sentinels::{UNSET_CONCURRENCY, UNSET_RATE, UNSET_TIME};

const TIME_LIMIT_MS: u64 = 30_000;
const CONCURRENCY: u32 = 10;
const RATE: f64 = 500.0;
const OPERATION_TIMEOUT_MS: u64 = 1_000;
/// An operation has at least the time for so many messages, one after the other.
const MESSAGES_IN_TIME: u64 = 10;

/// How long a load without a time limit may last on a slow system, in milliseconds.
pub(super) const LONGEST_MS: u64 = 120_000;

/// The options that neither the user nor the target has set. A run may adapt them to the system.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unset {
    pub(crate) time_limit: bool,
    pub(crate) rate: bool,
}

/// Gives each option that was left out the target's default, or else ours.
pub(super) fn settle(options: &mut Options, defaults: RunDefaults) -> Unset {
    let unset = Unset {
        time_limit: options.time_limit_ms == UNSET_TIME && defaults.time_limit.is_none(),
        rate: options.rate == UNSET_RATE && defaults.rate.is_none(),
    };
    let milliseconds = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    if options.concurrency == UNSET_CONCURRENCY {
        options.concurrency = defaults.concurrency.unwrap_or(CONCURRENCY);
    }
    if options.rate == UNSET_RATE {
        options.rate = defaults.rate.unwrap_or(RATE);
    }
    if options.operation_timeout_ms == UNSET_TIME {
        options.operation_timeout_ms = defaults
            .operation_timeout
            .map_or(OPERATION_TIMEOUT_MS, milliseconds)
            .max(options.latency_ms.saturating_mul(MESSAGES_IN_TIME));
    }
    if options.nemesis_interval_ms.is_none() && options.schedule_file.is_none() && options.schedule.is_empty()
    {
        options.nemesis_interval_ms = defaults.nemesis_interval.map(milliseconds);
    }
    if options.nemesis_flip_flop {
        options
            .nemesis_interval_ms
            .get_or_insert(super::flip_flop::INTERVAL_MS);
    }
    if options.time_limit_ms == UNSET_TIME {
        // As many faults as at the usual interval.
        let interval = options.nemesis_interval_ms.unwrap_or(0).max(DRAWN_INTERVAL_MS);
        let ours = TIME_LIMIT_MS.saturating_mul(interval) / DRAWN_INTERVAL_MS;
        options.time_limit_ms = defaults.time_limit.map_or(ours, milliseconds);
    }
    unset
}

impl Unset {
    /// The same options, with these left out again.
    pub(super) fn left_out(self, options: &Options) -> Options {
        Options {
            time_limit_ms: if self.time_limit {
                UNSET_TIME
            } else {
                options.time_limit_ms
            },
            rate: if self.rate { UNSET_RATE } else { options.rate },
            ..options.clone()
        }
    }

    /// Their keys in `plan.toml`.
    pub(super) fn keys(self) -> impl Iterator<Item = &'static str> {
        let keys = [
            self.time_limit.then_some("time_limit_ms"),
            self.rate.then_some("rate"),
        ];
        keys.into_iter().flatten()
    }
}
