//! How much load a slow system can bear. More only makes its clients time out, and each timeout is more work for the checker.

use std::collections::BTreeMap;

use partita_history::{History, Outcome};
use serde::{Deserialize, Serialize};

use crate::plan::Plan;

/// A system is slow if it has never served even this share of the rate that it was asked for.
const SERVED_SHARE: f64 = 0.5;
/// With all clients waiting in its queue, an operation may take this share of its timeout.
const TIMEOUT_SHARE: f64 = 0.25;

/// What the runs so far have shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Capacity {
    /// The most operations that were answered in any second. Faults lower the mean, and leave this alone.
    pub(crate) served: u64,
    /// The highest rate that was asked for.
    pub(crate) asked: f64,
}

impl Capacity {
    /// What one run has shown. Test cases have no rate.
    pub(super) fn of(plan: &Plan, history: &History) -> Capacity {
        let mut by_second = BTreeMap::<u64, u64>::new();
        for row in history
            .rows()
            .filter(|it| it.outcome() != Outcome::Info && it.error().is_none())
        {
            let ms = row.completed().map_or(u64::MAX, |it| it.time / 1_000_000);
            *by_second.entry(ms / 1_000).or_default() += u64::from(ms < plan.time_limit_ms);
        }
        match by_second.into_values().max() {
            Some(served) if !plan.has_test_cases() && plan.time_limit_ms >= 2_000 => Capacity {
                served,
                asked: plan.rate,
            },
            _ => Capacity::default(),
        }
    }

    pub(super) fn add(&mut self, other: Capacity) {
        (self.served, self.asked) = (self.served.max(other.served), self.asked.max(other.asked));
    }

    pub(super) fn is_unknown(&self) -> bool {
        *self == Capacity::default()
    }

    /// The most clients and the highest rate, if the system is slow. The rate is twice what it has served, so that one bad
    /// run does not hold the others down.
    pub(crate) fn heaviest_load(self, timeout_ms: u64) -> Option<(u32, f64)> {
        let served = self.served as f64;
        let clients = (served * TIMEOUT_SHARE * timeout_ms as f64 / 1e3).max(2.0);
        (self.served > 0 && served < SERVED_SHARE * self.asked)
            .then_some((clients as u32, served / SERVED_SHARE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_system_that_has_fallen_far_behind_gets_less_load() {
        let load = |served, asked| Capacity { served, asked }.heaviest_load(1_000);
        assert_eq!(load(20, 2_000.0), Some((5, 40.0)));
        assert_eq!([load(400, 500.0), load(0, 500.0)], [None, None]);
    }
}
