//! The shortest way to test a protocol of one's own.

use std::convert::Infallible;
use std::fmt::{self, Display, Formatter};
use std::ops::Range;

use partita_protocols::Protocol;

use crate::minimize::{Scenario, minimize};
use crate::report::{Options, Violation};
use crate::simulation::{Extras, simulate_with};

/// How many runs the search for a smaller one may take.
const SMALLER_RUNS_MAX: u64 = 1_000;

/// A run in which something was violated, made smaller. As text, the faults and the violation.
#[derive(Clone, Debug)]
pub struct Failure {
    /// How to run it again.
    pub scenario: Scenario,
    /// What is violated in it.
    pub violation: Violation,
}

/// Runs a protocol with one seed after another, until something is violated.
///
/// A test of a protocol is one line: `assert!(hunt::<MyRaft>(0..1_000, &Options::default()).is_none())`.
pub fn hunt<P: Protocol>(seeds: Range<u64>, options: &Options) -> Option<Failure> {
    first_failure::<P>(seeds.map(|seed| (seed, options.clone())))
}

/// The same with [guided](Options::guided) runs, which find most bugs sooner.
///
/// The protocol must take its timeouts from its [`Config`](partita_protocols::Config), or it gains little.
pub fn hunt_guided<P: Protocol>(seeds: Range<u64>, options: &Options) -> Option<Failure> {
    first_failure::<P>(seeds.map(|seed| (seed, options.guided(seed))))
}

fn first_failure<P: Protocol>(runs: impl Iterator<Item = (u64, Options)>) -> Option<Failure> {
    let run =
        |seed, options: &Options, extras| Ok::<_, Infallible>(simulate_with::<P>(seed, options, extras));
    for (seed, options) in runs {
        let Ok(recorded) = run(seed, &options, Extras::default());
        let Some(violation) = recorded.report.violation else {
            continue;
        };
        let scenario = Scenario {
            protocol: P::NAME.to_owned(),
            seed,
            workload: None,
            options,
            schedule: recorded.schedule,
            turns: None,
            independent_turns: false,
        };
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
