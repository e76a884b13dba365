//! Counts the seeds that could have shown a finding. Only their misses are a sign that it is fixed.

use std::collections::{BTreeMap, BTreeSet};

use partita_checker::Verdict;
use partita_simulator::CallOutcome;
use partita_stored_run::{CheckKind, EndReason, Standing};

use super::Hosted;
use super::seed::Judged;
use crate::triage::Case;
use crate::triage::signature::{HISTORY, Signature};
use crate::triage::tries::Obstacle;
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
    /// How many of them had each signature. One that was suppressed or excused is no sighting of a finding, but no miss either.
    sightings: BTreeMap<Signature, u64>,
    /// Whether any other seed had a violation.
    has_spoilt_seeds: bool,
}

impl Tested {
    pub(super) fn add(&mut self, judged: &Judged, hosted: &Hosted) {
        let (run, summary) = (&judged.run, &judged.summary);
        let has_served = (run.calls.iter()).any(|it| matches!(it.ended, Some((_, CallOutcome::Ok(_)))));
        let is_whole =
            summary.verdict == Verdict::Valid || judged.evidence.load.ended == EndReason::TimeLimit;
        if !has_served || !is_whole || judged.error.is_some() {
            self.has_spoilt_seeds |= !judged.signatures().is_empty();
            return;
        }
        for signature in judged.signatures() {
            *self.sightings.entry(signature.clone()).or_default() += 1;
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
    ///
    /// # Errors
    /// When there were none: why.
    pub(crate) fn tries_of(&self, case: &Case) -> Result<u64, Obstacle> {
        let signature = &case.signature;
        if self.checks.is_empty() {
            return Err(match self.has_spoilt_seeds {
                true => Obstacle::OtherViolation,
                false => Obstacle::TooLittle,
            });
        }
        if let Some(need) = case.trigger.difference(&self.needs).next() {
            return Err(Obstacle::Lacks(need.clone()));
        }
        let has_events =
            signature.kind() != CheckKind::Consensus || self.invariants.contains(&*signature.family);
        let made = self.checks.get(&signature.check).filter(|_| has_events);
        let hidden = self.sightings.get(signature).unwrap_or(&0);
        let misses = made.ok_or(Obstacle::Unchecked)?.saturating_sub(*hidden);
        (misses > 0).then_some(misses).ok_or(Obstacle::OtherViolation)
    }
}
