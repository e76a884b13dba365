//! Counts the seeds that could have shown a finding. Only their misses are a sign that it is fixed.

use std::collections::{BTreeMap, BTreeSet};

use partita_checker::Verdict;
use partita_simulator::CallOutcome;
use partita_stored_run::{CheckKind, EndReason, Standing};

use super::Hosted;
use super::seed::Judged;
use crate::triage::Case;
use crate::triage::signature::HISTORY;
use crate::triage::trigger::Trigger;

/// What the seeds have tested that served their clients and ran to their end.
#[derive(Default)]
pub(crate) struct Tested {
    /// By the name that signatures give a check: in how many of them it came to a result.
    checks: BTreeMap<String, u64>,
    /// The invariants of consensus whose events were in a trace.
    invariants: BTreeSet<&'static str>,
    /// All that any of them had.
    needs: Trigger,
}

impl Tested {
    pub(super) fn add(&mut self, judged: &Judged, hosted: &Hosted) {
        let (run, summary) = (&judged.run, &judged.summary);
        let has_served = (run.calls.iter()).any(|it| matches!(it.ended, Some((_, CallOutcome::Ok(_)))));
        let is_whole =
            summary.verdict == Verdict::Valid || judged.evidence.load.ended == EndReason::TimeLimit;
        if !has_served || !is_whole || judged.error.is_some() {
            return;
        }
        let promises = summary.promises().into_iter();
        let made = promises.filter(|it| matches!(it.standing, Standing::Held | Standing::Broken));
        let names = made.map(|it| {
            if it.kind().is_of_history() {
                HISTORY
            } else {
                it.check
            }
        });
        // Whatever is promised, a seed ends at a crash, and at the invariants of the simulator itself.
        let watched = [CheckKind::Processes, CheckKind::Invariants].map(CheckKind::name);
        for name in BTreeSet::from_iter(names.chain(watched)) {
            *self.checks.entry(name.into()).or_default() += 1;
        }
        self.invariants.extend(&judged.checked);
        self.needs.extend(judged.had(hosted).all());
    }

    /// How many seeds were tries of this finding. None was if the search lacked a fault or a value that it needs. The needs are not asked
    /// of each seed, since its earlier rate is that among all seeds too.
    pub(crate) fn tries_of(&self, case: &Case) -> u64 {
        let signature = &case.signature;
        let lacks_events =
            signature.kind() == CheckKind::Consensus && !self.invariants.contains(&*signature.family);
        match lacks_events || !case.trigger.is_subset(&self.needs) {
            true => 0,
            false => self.checks.get(&signature.check).copied().unwrap_or(0),
        }
    }
}
