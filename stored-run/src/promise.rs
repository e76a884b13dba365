//! What a run has promised, and how each promise stands. The verdict follows from this list alone.
//!
//! Checks return promises, and a summary [keeps](Summary::keep) them. It has stored them in the same three members in every release: the
//! results of checks, the work that was left undone, and the gaps.

use std::borrow::Cow;

use partita_checker::{Analysis, Verdict};
use serde::Serialize;

use crate::{CheckKind, Summary};

/// How a promise stands after a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    Held,
    Broken,
    /// There is a sign of a bug, but no proof.
    InDoubt,
    NotTested,
    /// The system has not promised it, or the plan has not tried it. A pass names it.
    NotPromised,
    /// The harness has disturbed the test.
    Disturbed,
}

#[derive(Clone, Debug, Serialize)]
pub struct Promise<'a> {
    /// The name of its check.
    pub check: &'a str,
    /// The Raft groups that have this result. There are none if it is about the whole cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<&'a str>,
    #[serde(rename = "result")]
    pub standing: Standing,
    /// The evidence that the result rests on.
    pub reason: Cow<'a, str>,
    /// The stored result of its check, if there is one and it is not of only some groups.
    #[serde(skip)]
    pub analysis: Option<&'a Analysis>,
}

/// The verdict that follows from these promises. A pass needs one that has held, and none that is broken, in doubt or not tested.
pub fn verdict_of<'a>(promises: impl IntoIterator<Item = Promise<'a>>) -> Verdict {
    let verdicts = promises.into_iter().filter_map(|it| it.standing.verdict());
    verdicts.reduce(Verdict::join).unwrap_or(Verdict::NotExercised)
}

impl Standing {
    pub(crate) fn of(verdict: Verdict) -> Standing {
        match verdict {
            Verdict::Valid => Standing::Held,
            Verdict::Invalid => Standing::Broken,
            Verdict::Unknown => Standing::InDoubt,
            Verdict::NotExercised => Standing::NotTested,
            Verdict::HarnessFailure => Standing::Disturbed,
        }
    }

    fn verdict(self) -> Option<Verdict> {
        Some(match self {
            Standing::Held => Verdict::Valid,
            Standing::Broken => Verdict::Invalid,
            Standing::InDoubt => Verdict::Unknown,
            Standing::NotTested => Verdict::NotExercised,
            Standing::Disturbed => Verdict::HarnessFailure,
            Standing::NotPromised => return None,
        })
    }
}

impl<'a> Promise<'a> {
    pub(crate) fn new(check: &'a str, standing: Standing, reason: impl Into<Cow<'a, str>>) -> Promise<'a> {
        Promise {
            check,
            groups: Vec::new(),
            standing,
            reason: reason.into(),
            analysis: None,
        }
    }

    pub fn of(analysis: &'a Analysis) -> Promise<'a> {
        Promise {
            analysis: Some(analysis),
            ..Promise::new(
                &analysis.checker,
                Standing::of(analysis.verdict),
                &analysis.reason,
            )
        }
    }

    pub fn kind(&self) -> CheckKind {
        self.analysis
            .map_or_else(|| self.check.to_owned().into(), CheckKind::of)
    }

    fn is_undone_work(&self) -> bool {
        self.analysis.is_none() && self.kind() == CheckKind::Exercised && self.standing == Standing::NotTested
    }

    /// It as the result of a check. What was not promised has none.
    pub fn result(&self) -> Option<Analysis> {
        let bare = Analysis {
            checker: self.check.to_owned(),
            verdict: self.standing.verdict()?,
            reason: self.reason.to_string(),
            ..Analysis::default()
        };
        Some(self.analysis.cloned().unwrap_or(bare))
    }
}

impl Summary {
    /// Stores a promise that a check has returned.
    pub fn keep(&mut self, promise: &Promise<'_>) {
        match promise.result() {
            Some(result) if promise.is_undone_work() => self.not_exercised.push(result.reason),
            Some(result) => self.checks.push(result),
            None => {
                let gaps = self.facts.gaps.entry(promise.check.to_owned()).or_default();
                if !gaps.contains(&*promise.reason) {
                    gaps.push_str(if gaps.is_empty() { "" } else { "; " });
                    gaps.push_str(&promise.reason);
                }
            }
        }
    }

    /// The results of the checks, then the work that was left undone, and then what was not promised.
    pub fn promises(&self) -> Vec<Promise<'_>> {
        let mut all = Vec::new();
        for check in &self.checks {
            let groups = |verdict| {
                let groups = self.details.by_group.get(&check.checker).into_iter().flatten();
                Vec::from_iter(groups.filter(|it| *it.1 == verdict).map(|it| it.0.as_str()))
            };
            all.push(Promise {
                groups: groups(check.verdict),
                ..Promise::of(check)
            });
            let held = groups(Verdict::Valid);
            if !held.is_empty()
                && !all
                    .iter()
                    .any(|it| it.check == check.checker && it.groups == held)
            {
                all.push(Promise {
                    groups: held,
                    ..Promise::new(&check.checker, Standing::Held, "the check passed in these groups")
                });
            }
        }
        let undone = self.not_exercised.iter();
        all.extend(undone.map(|it| Promise::new(CheckKind::Exercised.name(), Standing::NotTested, it)));
        all.extend(
            (self.facts.gaps.iter()).map(|(check, what)| Promise::new(check, Standing::NotPromised, what)),
        );
        all
    }

    /// The promises that stand so.
    pub fn promises_with(&self, standing: Standing) -> impl Iterator<Item = Promise<'_>> {
        self.promises()
            .into_iter()
            .filter(move |it| it.standing == standing)
    }

    /// The gaps of a pass in one sentence; none for any other verdict.
    pub fn caveat(&self) -> Option<String> {
        let gaps = Vec::from_iter(self.promises_with(Standing::NotPromised).map(|it| it.reason));
        (self.verdict == Verdict::Valid && !gaps.is_empty())
            .then(|| format!("Not checked: {}.", gaps.join("; ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CheckOutcome, Held};

    #[test]
    fn a_stored_verdict_has_the_promises_that_its_checks_returned() {
        let held = Held::new("all agree", "in", 3, "list").skipping(["n2 gave no list".to_owned()]);
        let outcomes = [
            (CheckKind::Leaders, CheckOutcome::Invalid("two".into())),
            (CheckKind::Recovery, CheckOutcome::Undecided("cut short".into())),
            (
                CheckKind::Exercised,
                CheckOutcome::Missing(vec!["no kill".into()]),
            ),
            (CheckKind::Members, held.into()),
            (CheckKind::Replicas, CheckOutcome::Skipped("no checksums".into())),
        ];
        let returned = Vec::from_iter(outcomes.into_iter().flat_map(|(kind, it)| it.promises(kind)));
        let mut summary = Summary::default();
        returned.iter().for_each(|it| summary.keep(it));
        let stored: Summary = serde_json::from_value(serde_json::to_value(summary).unwrap()).unwrap();
        let listed = |all: Vec<Promise<'_>>| {
            let mut all = Vec::from_iter(all.iter().map(|it| serde_json::to_string(it).unwrap()));
            all.sort();
            all
        };
        assert_eq!(
            (
                stored.checks.len(),
                stored.not_exercised.len(),
                stored.facts.gaps.len()
            ),
            (3, 1, 2)
        );
        assert_eq!(listed(stored.promises()), listed(returned));
    }
}
