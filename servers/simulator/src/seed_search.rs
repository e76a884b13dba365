//! Tests a protocol of your own in one call: runs seeds until one fails, and minimizes it.

use std::convert::Infallible;
use std::fmt::{self, Display, Formatter};
use std::ops::Range;

use partita_protocols::Protocol;

use crate::minimize::minimize;
use crate::options::Options;
use crate::run_result::Violation;
use crate::scenario::Scenario;
use crate::simulation::{Overrides, simulate_with};

/// The budget of runs for minimizing.
const SMALLER_RUNS_MAX: u64 = 1_000;

/// A minimized failing run. It displays as its faults and its violation.
#[derive(Clone, Debug)]
pub struct Failure {
    /// How to run it again.
    pub scenario: Scenario,
    /// What is violated in it.
    pub violation: Violation,
}

/// Runs one seed after another, and returns the first failure, minimized.
///
/// A test of a protocol is one line: `assert!(find_failure::<MyRaft>(0..1_000, &Options::default()).is_none())`.
pub fn find_failure<P: Protocol>(seeds: Range<u64>, options: &Options) -> Option<Failure> {
    first_failure::<P>(seeds.map(|seed| (seed, options.clone())))
}

/// Like [`find_failure`], with [guided](Options::guided) runs, which find most bugs sooner.
///
/// The protocol must take its timeouts from its [`Config`](partita_protocols::Config), or it gains little.
pub fn find_failure_guided<P: Protocol>(seeds: Range<u64>, options: &Options) -> Option<Failure> {
    first_failure::<P>(seeds.map(|seed| (seed, options.guided(seed))))
}

fn first_failure<P: Protocol>(runs: impl Iterator<Item = (u64, Options)>) -> Option<Failure> {
    let run = |seed, options: &Options, overrides| {
        Ok::<_, Infallible>(simulate_with::<P>(seed, options, overrides))
    };
    for (seed, options) in runs {
        let Ok(recorded) = run(seed, &options, Overrides::default());
        let Some(violation) = recorded.report.violation else {
            continue;
        };
        let scenario = Scenario::new(P::NAME, seed, options, recorded.schedule);
        let Ok(smaller) = minimize(&scenario, SMALLER_RUNS_MAX, &run);
        let (scenario, violation) = smaller.unwrap_or((scenario, violation));
        return Some(Failure { scenario, violation });
    }
    None
}

impl Display for Failure {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for entry in &self.scenario.schedule.0 {
            let (from, to) = (entry.at_us / 1_000, (entry.at_us + entry.for_us) / 1_000);
            writeln!(f, "{from} to {to} ms: {}", entry.fault)?;
        }
        write!(f, "{}: {}", self.violation.property, self.violation.what)
    }
}
