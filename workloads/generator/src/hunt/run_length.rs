//! Shortens the runs of a short hunt. With runs of the usual length, three minutes would try only a few strategies, workloads and
//! values of variables.

use super::search_space::{Focus, Schedule, SearchSpace};

/// A hunt has room for at least so many loads, and its strategies take up to three for a run.
const LOADS: u64 = 40;
/// A load keeps at least this percentage of its usual length, and lasts for at least so many elections.
const PERCENT_MIN: u64 = 40;
const ELECTIONS_MIN: u64 = 3;
/// With fewer requests, too few may succeed to test anything.
const REQUESTS_MIN: f64 = 200.0;

/// The space with a shorter load, if a hunt of `hunt_ms` is to have one. Only clusters get it: the bugs of a store need the time in
/// which its files grow.
pub(super) fn shortened(space: &SearchSpace, hunt_ms: u64, election_ms: u64) -> Option<SearchSpace> {
    let least_ms = (space.load_ms * PERCENT_MIN / 100).max(ELECTIONS_MIN * election_ms);
    let load_ms = least_ms.max(hunt_ms / LOADS);
    let is_of_cluster = space.focus == Focus::Cluster && space.has_leader() && !space.is_waiting_cheap;
    (is_of_cluster && load_ms < space.load_ms).then(|| SearchSpace {
        load_ms,
        ..space.clone()
    })
}

/// A schedule that was drawn for a load of `load_ms`, unless it makes too few requests.
pub(super) fn if_busy_enough(schedule: Schedule, load_ms: u64) -> Option<Schedule> {
    let load_ms = schedule.time_limit_ms.unwrap_or(load_ms);
    (schedule.rate * load_ms as f64 / 1e3 >= REQUESTS_MIN).then_some(Schedule {
        time_limit_ms: Some(load_ms),
        ..schedule
    })
}

#[cfg(test)]
mod tests {
    use crate::hunt::random_schedule::EarlierRuns;
    use crate::hunt::strategies::tests::{of_five, runs};

    #[test]
    fn a_short_hunt_has_short_runs_after_its_first_unless_elections_are_slow() {
        let lengths = |minutes: u64, election_ms| {
            let earlier = EarlierRuns {
                hunt_ms: Some(minutes * 60_000),
                election_ms: Some(election_ms),
                ..EarlierRuns::default()
            };
            let lengths = |it: super::Schedule| it.time_limit_ms.unwrap_or(10_000);
            Vec::from_iter(runs(&earlier, &of_five(), 100).map(lengths))
        };
        let mean = |minutes, election_ms| lengths(minutes, election_ms).iter().sum::<u64>() / 100;
        assert_eq!(lengths(3, 400)[0], 10_000);
        assert!(3 * mean(3, 400) < 2 * mean(20, 400));
        assert_eq!(lengths(3, 4_000), lengths(20, 4_000));
    }
}
