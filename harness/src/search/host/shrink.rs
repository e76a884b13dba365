//! Shrinks the scenario of a finding: its faults, its requests, its length and its unusual variables.

use std::cell::RefCell;
use std::collections::BTreeSet;

use partita_simulator::{
    Absence, HostScenario, Options, Overrides, Recorded, Report, Scenario, Violation, minimize,
};
use partita_stored_run::CheckKind;

use super::Hosted;
use super::lanes::Task;
use super::runner::Runner;
use super::seed::Judged;
use crate::triage::Case;
use crate::triage::signature::Signature;

/// The runs for each pass over the faults and the requests.
const RUNS_MAX: u64 = 2_000;
/// How many seeds each value is tried with, since another value changes all that the nodes do.
pub(super) const SEEDS_FOR_VALUE: usize = 24;

/// The runs that look for one finding. There are no more once the time is over, or the host has failed.
pub(super) struct Trials<'a> {
    pub(super) hosted: &'a Hosted,
    signature: &'a Signature,
    is_over: &'a dyn Fn() -> bool,
    runner: RefCell<Option<Runner<'a>>>,
}

impl<'a> Trials<'a> {
    pub(super) fn new(
        hosted: &'a Hosted,
        signature: &'a Signature,
        is_over: &'a dyn Fn() -> bool,
    ) -> Trials<'a> {
        Trials {
            hosted,
            signature,
            is_over,
            runner: RefCell::new(Some(Runner::new(hosted))),
        }
    }

    fn run(&self, scenario: &Scenario, overrides: Overrides) -> Option<Judged> {
        let mut runner = self.runner.borrow_mut();
        let judged = (runner.as_mut().filter(|_| !(self.is_over)()))
            .and_then(|it| it.run(Task::new(scenario.clone(), overrides)).ok());
        let judged = judged.filter(|it| it.error.is_none());
        runner.take_if(|_| judged.is_none());
        judged
    }

    /// The finding as this scenario shows it, whether or not it is suppressed there.
    pub(super) fn case(&self, scenario: &Scenario) -> Option<Case> {
        self.run(scenario, scenario.overrides())?
            .case(self.hosted, self.signature)
    }

    /// The other symptoms that come with the next seeds of this scenario.
    pub(super) fn other_symptoms(&self, scenario: &Scenario) -> BTreeSet<String> {
        let runs =
            (neighbours(scenario).take(SEEDS_FOR_VALUE)).filter_map(|it| self.run(&it, it.overrides()));
        let cases = runs.flat_map(|it| it.cases(self.hosted));
        let others = cases.filter(|it| it.fails() && it.signature != *self.signature);
        others.map(|it| it.symptom).collect()
    }

    /// Whether each run so far was made.
    pub(super) fn are_whole(&self) -> bool {
        self.runner.borrow().is_some()
    }
}

/// The same scenario with one seed after another, its own first.
pub(super) fn neighbours(scenario: &Scenario) -> impl Iterator<Item = Scenario> {
    (0..).map(|it| Scenario {
        seed: scenario.seed.wrapping_add(it),
        ..scenario.clone()
    })
}

/// A scenario that has the same finding, as small as it gets in these trials. It keeps away from the triggers of what is `explained`.
pub(super) fn shrink(trials: &Trials<'_>, scenario: &Scenario, explained: Option<&Case>) -> Scenario {
    let hosted = trials.hosted;
    // For `minimize`, a run violates a property if it has the finding. A suppressed or explained one would be another bug.
    let run = |scenario: &Scenario, overrides| {
        if scenario.options.nodes < hosted.host.least_nodes.unwrap_or(1) {
            return nothing_found(scenario.seed);
        }
        let Some(judged) = trials.run(scenario, overrides) else {
            return nothing_found(scenario.seed);
        };
        let end_us = judged.run.recorded.report.virtual_us;
        let is_new = |it: &Case| it.fails() && explained.is_none_or(|case| !case.explains(&it.had()));
        let case = judged.case(hosted, trials.signature).filter(is_new);
        let violation = case.map(|it| Violation {
            time_us: it.site.latest().map_or(end_us, |it| it / 1_000),
            property: "finding",
            node: None,
            what: String::new(),
        });
        let mut recorded = judged.run.recorded;
        recorded.report.violation = violation;
        recorded
    };
    let smaller = |scenario: Scenario| {
        let run = |seed, options: &Options, overrides: Overrides| {
            let options = options.clone();
            Ok::<_, std::convert::Infallible>(run(
                &Scenario {
                    seed,
                    options,
                    ..scenario.clone()
                },
                overrides,
            ))
        };
        let Ok(small) = minimize(&scenario, RUNS_MAX, &run);
        small.map_or(scenario.clone(), |it| it.0)
    };
    let fails = |it: &Scenario| run(it, it.overrides()).report.violation.is_some();
    let (mut plain, is_of_recovery) = (scenario.clone(), trials.signature.kind() == CheckKind::Recovery);
    let simpler: [&dyn Fn(&mut HostScenario); 4] = [
        &|it| it.ends_calmly = false,
        &|it| it.absence = Absence::CutOff,
        &|it| it.bare_majority = false,
        // A shrunk scenario may have no second leader, which would excuse a bare majority that does not serve.
        &|it| it.has_failover |= it.bare_majority && is_of_recovery,
    ];
    for change in simpler {
        let mut changed = plain.clone();
        changed.host.iter_mut().for_each(change);
        if changed != plain && fails(&changed) {
            plain = changed;
        }
    }
    let small = smaller(plain);
    let mut best = small.clone();
    for (name, _) in hosted.unusual(&small) {
        let mut usual = best.clone();
        usual
            .host
            .iter_mut()
            .for_each(|it| drop(it.variables.remove(name)));
        let usual = hosted.adopt(usual);
        best = (neighbours(&usual).take(SEEDS_FOR_VALUE).find(fails)).unwrap_or(best);
    }
    if best == small { small } else { smaller(best) }
}

fn nothing_found(seed: u64) -> Recorded {
    Recorded {
        report: Report {
            seed,
            violation: None,
            virtual_us: 0,
            counts: Default::default(),
            trace: 0,
        },
        schedule: Default::default(),
        turns: Vec::new(),
        events: Vec::new(),
        client_events: Vec::new(),
    }
}
