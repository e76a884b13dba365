//! Shares out the time of a run. Half is kept for short test cases: with large values, one long test case of a slow store would take all of it.

use std::time::Duration;

/// A test case with more steps is long.
const SHORT_MAX: usize = 60;
/// With hundreds of calls that must change nothing, all test cases are long.
const DRAWS_MAX: u64 = 20;

pub(super) struct Pace {
    /// How many test cases were drawn.
    drawn: u64,
    /// The steps of all test cases so far, and their time.
    steps: usize,
    ns: u64,
    /// The time that is left for long test cases.
    long_ns: u64,
}

impl Pace {
    pub(super) fn new(time_limit_ms: u64) -> Pace {
        Pace {
            drawn: 0,
            steps: 0,
            ns: 0,
            long_ns: time_limit_ms.saturating_mul(500_000),
        }
    }

    /// The next test case for which there is time. `draw` gives the test case with a number.
    pub(super) fn next<T>(&mut self, draw: impl Fn(u64) -> Vec<T>) -> Vec<T> {
        let last = self.drawn + DRAWS_MAX;
        loop {
            self.drawn += 1;
            let test_case = draw(self.drawn);
            let expected = self
                .ns
                .checked_div(self.steps as u64)
                .map(|each| each * test_case.len() as u64);
            if test_case.len() <= SHORT_MAX
                || self.drawn == last
                || expected.is_some_and(|ns| ns <= self.long_ns)
            {
                return test_case;
            }
        }
    }

    /// A test case of so many steps has taken this long.
    pub(super) fn note(&mut self, steps: usize, ns: u64) {
        (self.steps, self.ns) = (self.steps + steps, self.ns + ns);
        if steps > SHORT_MAX {
            self.long_ns = self.long_ns.saturating_sub(ns);
        }
    }
}

/// How long the crash states of a test case are tried, after it has taken this long. They get all that is left, rather than a last test case that
/// would have no time for its own.
pub(super) fn time_for_states(owed: Duration, took: Duration, left: Duration) -> Duration {
    if owed + 2 * took < left { owed } else { left }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_test_cases_get_half_of_the_time() {
        let mut pace = Pace::new(1_000);
        let test_cases = [(); 6].map(|()| {
            let steps = pace
                .next(|number| vec![(); if number % 2 == 1 { 200 } else { 10 }])
                .len();
            pace.note(steps, steps as u64 * 1_000_000);
            steps
        });
        assert_eq!(test_cases, [10, 200, 10, 200, 10, 10]);
    }
}
