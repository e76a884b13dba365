//! What a run has promised, and how each promise stands. The verdict follows from this list alone.
//!
//! The list is read from the summary, so a run of any release has one.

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
    pub reason: &'a str,
    /// The result of its check, unless it was not checked or is of only some groups.
    #[serde(skip)]
    pub analysis: Option<&'a Analysis>,
}

/// The verdict that follows from these promises. A pass needs one that has held, and none that is broken, in doubt or not tested.
pub fn verdict_of<'a>(promises: impl IntoIterator<Item = Promise<'a>>) -> Verdict {
    let verdicts = promises.into_iter().filter_map(|it| it.standing.verdict());
    verdicts.reduce(Verdict::join).unwrap_or(Verdict::NotExercised)
}

impl Standing {
    fn of(verdict: Verdict) -> Standing {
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

impl Promise<'_> {
    pub fn kind(&self) -> CheckKind {
        self.analysis
            .map_or_else(|| self.check.to_owned().into(), CheckKind::of)
    }
}

impl Summary {
    /// The results of the checks, then the work that was left undone, and then what was not promised.
    pub fn promises(&self) -> Vec<Promise<'_>> {
        let promise = |check, standing, reason| Promise {
            check,
            groups: Vec::new(),
            standing,
            reason,
            analysis: None,
        };
        let mut all = Vec::new();
        for check in &self.checks {
            let groups = |verdict| {
                let groups = self.details.by_group.get(&check.checker).into_iter().flatten();
                Vec::from_iter(groups.filter(|it| *it.1 == verdict).map(|it| it.0.as_str()))
            };
            all.push(Promise {
                groups: groups(check.verdict),
                analysis: Some(check),
                ..promise(&check.checker, Standing::of(check.verdict), &check.reason)
            });
            let held = groups(Verdict::Valid);
            if !held.is_empty()
                && !all
                    .iter()
                    .any(|it| it.check == check.checker && it.groups == held)
            {
                all.push(Promise {
                    groups: held,
                    ..promise(&check.checker, Standing::Held, "the check passed in these groups")
                });
            }
        }
        let undone = self.not_exercised.iter();
        all.extend(undone.map(|it| promise(CheckKind::Exercised.name(), Standing::NotTested, it)));
        all.extend((self.facts.gaps.iter()).map(|(check, what)| promise(check, Standing::NotPromised, what)));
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
