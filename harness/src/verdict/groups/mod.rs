//! Triage: which violations are one bug, and which bugs are [known]. Nothing here starts a run.
//!
//! A violation has a [signature] as soon as it is seen. Shrinking may then prove what it [needs](trigger), its trigger. A [`Case`] counts
//! the violations that its own suppression matches, and is [shown](show) as one group.

pub(crate) mod known;
pub(crate) mod show;
pub(crate) mod signature;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod trigger;

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use self::known::Suppression;
use self::signature::Signature;
use self::trigger::Trigger;

/// A case is forgotten once it has stayed away for so many nights.
const REMEMBERED_NIGHTS: u64 = 30;

/// How far shrinking got; the best first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Shrank {
    /// The plan fails reliably, and passed without each of its needs.
    Fully,
    /// Some of the needs may not matter.
    #[default]
    Partly,
    /// The violation did not come again, so the needs are only what its run had.
    NotRepeated,
}

/// The violations of one bug, and one of them as an example.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Case {
    pub(crate) signature: Signature,
    /// These two follow from the signature. Earlier versions stored only them.
    pub(crate) symptom: String,
    pub(crate) is_telling: bool,
    /// The names under which it has shown, that of the example first.
    pub(crate) anomalies: Vec<String>,
    /// Its name in its first result. It keeps that, since CI follows a test by its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reported_as: Option<String>,
    pub(crate) object: String,
    #[serde(rename = "needs")]
    pub(crate) trigger: Trigger,
    /// Other needs with which the test case of the example has failed too.
    #[serde(rename = "or_needs")]
    pub(crate) other_triggers: BTreeSet<Trigger>,
    pub(crate) shrank: Shrank,
    /// Whether shrinking was tried on its example.
    pub(crate) was_shrunk: bool,
    /// How often the plan of its example showed it again, and in how many runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) repeated: Option<(u64, u64)>,
    /// If a suppression matches it: the note of that.
    pub(crate) known: Option<String>,
    pub(crate) count: u64,
    /// How many of those no final result has reported yet. A night that is killed leaves them to the next.
    pub(crate) recent: u64,
    /// For how many nights it had stayed away before this one.
    pub(crate) absent_for: u64,
    /// In UTC.
    pub(crate) first_seen: String,
    pub(crate) last_seen: String,
    /// The numbers of the first and the last run, or test of a matrix, that had it.
    pub(crate) first: u64,
    pub(crate) last: u64,
    pub(crate) workload: String,
    pub(crate) story: String,
    /// Those of the shrunk test case, if it is one.
    pub(crate) steps: Vec<String>,
    /// The run that found the example, from the directory of the hunt or the night.
    pub(crate) run: PathBuf,
    /// The name of its smallest plan in that run. It is empty once the run is gone.
    pub(crate) plan: String,
    /// The text of the plan with which the next night begins.
    pub(crate) saved_plan: String,
}

impl Case {
    /// The position of the case that it belongs to.
    pub(crate) fn among(&self, cases: &[Case]) -> Option<usize> {
        // A field that a signature lacks must not take in those that have it.
        let is_as_exact = |it: &Case| {
            (it.signature.check.is_empty() || it.signature == self.signature)
                && it.is_proved() >= self.is_proved()
        };
        cases
            .iter()
            .position(|it| it.known == self.known && is_as_exact(it) && Suppression::of(it).matches(self))
    }

    /// Counts it among `cases`. Returns its position there.
    pub(crate) fn add_to(self, cases: &mut Vec<Case>) -> usize {
        let Some(at) = self.among(cases) else {
            cases.push(self);
            return cases.len() - 1;
        };
        let old = std::mem::take(&mut cases[at]);
        let is_better = !old.has_run()
            || self.was_shrunk && !old.was_shrunk
            || old.signature != self.signature
            || self.shrank == Shrank::Fully && old.shrank != Shrank::Fully;
        let (mut example, other) = if is_better {
            (self.clone(), &old)
        } else {
            (old.clone(), &self)
        };
        example.add_names(&other.anomalies);
        // What shrinking has shown outlasts the run of the example.
        if old.shrank == Shrank::Fully && old.is_proved() >= example.is_proved() {
            if example.shrank != Shrank::Fully || old.is_proved() && !example.is_proved() {
                example.saved_plan = old.saved_plan;
            }
            (
                example.trigger,
                example.other_triggers,
                example.shrank,
                example.steps,
            ) = (old.trigger, old.other_triggers, old.shrank, old.steps);
        }
        cases[at] = Case {
            reported_as: old.reported_as,
            count: old.count + self.count,
            recent: old.recent + self.recent,
            absent_for: old.absent_for,
            first: old.first,
            first_seen: old.first_seen,
            last: self.last,
            last_seen: self.last_seen,
            ..example
        };
        at
    }

    pub(crate) fn add_names(&mut self, names: &[String]) {
        let new = Vec::from_iter(names.iter().filter(|it| !self.anomalies.contains(it)).cloned());
        self.anomalies.extend(new);
    }

    pub(crate) fn triggers(&self) -> impl Iterator<Item = &Trigger> {
        [&self.trigger].into_iter().chain(&self.other_triggers)
    }

    /// Whether it is a test case of the workload `sql`. Its steps are then the lines of a script.
    pub(crate) fn is_sql(&self) -> bool {
        self.symptom == partita_workloads::sql::NAME
    }

    /// Whether its needs are a trigger. Among concurrent clients, a few runs without a violation prove nothing.
    pub(crate) fn is_proved(&self) -> bool {
        self.shrank == Shrank::Fully && (self.is_sql() || !self.steps.is_empty())
    }

    pub(crate) fn has_run(&self) -> bool {
        !self.plan.is_empty()
    }

    pub(crate) fn has_shrunk_run(&self) -> bool {
        self.has_run() && self.was_shrunk
    }

    pub(crate) fn repeats(&self) -> bool {
        self.shrank != Shrank::NotRepeated
    }

    /// Whether no earlier result has had it.
    pub(crate) fn is_new(&self) -> bool {
        self.recent == self.count
    }

    /// Whether it fails this night.
    pub(crate) fn fails(&self) -> bool {
        self.known.is_none() && self.recent > 0
    }
}

/// Whether a run with these cases may pass.
pub(crate) fn are_known(cases: &[Case]) -> bool {
    !cases.is_empty() && cases.iter().all(|it| it.known.is_some())
}

/// Makes the cases of a night whose result was given the earlier ones of the next.
pub(crate) fn end_night(cases: &mut Vec<Case>) {
    for it in cases.iter_mut() {
        it.reported_as = Some(it.name());
        it.absent_for = if std::mem::take(&mut it.recent) > 0 {
            0
        } else {
            it.absent_for + 1
        };
    }
    cases.retain(|it| it.absent_for < REMEMBERED_NIGHTS);
}
