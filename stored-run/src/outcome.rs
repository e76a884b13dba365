//! What a check returns: a violation, or what it observed and what it skipped. [`CheckResults::add`] alone turns that into a
//! verdict and a sentence, so no check can pass on nothing, or keep quiet about what it left out.

use partita_checker::{Analysis, Verdict};
use partita_history::counted;
use serde::{Deserialize, Serialize};

use crate::{CheckKind, EndReason};

/// The result of one check of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckOutcome {
    /// It found no violation. That is a pass only if it observed something.
    Held(Held),
    Invalid(String),
    /// Something looks like a violation, but is not proved to be one.
    Unknown(String),
    /// The check could not be made, so the run can't pass.
    Undecided(String),
    /// The check had nothing to look at, for this reason. The run can pass only if that was not promised, and then names the gap.
    Skipped(String),
    /// Work that was planned and not done, if any. It is stored in `not_exercised`, not among the `checks`.
    Missing(Vec<String>),
}

/// A claim that no observation has contradicted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    claim: String,
    observed: Vec<Observed>,
    skipped: Vec<String>,
    /// Follows the sentence, whatever the verdict.
    note: Option<String>,
    /// Follows the sentence if nothing was observed.
    remedy: Option<String>,
}

/// One way in which a check looked, as in "in 212 samples".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Observed {
    how: String,
    count: u64,
    /// In the singular.
    unit: String,
}

impl Held {
    /// A claim, and the observations that could have contradicted it: `Held::new("no term had two leaders", "in", 212, "sample")`.
    pub fn new(claim: impl Into<String>, how: &str, count: u64, unit: &str) -> Held {
        let held = Held {
            claim: claim.into(),
            observed: Vec::new(),
            skipped: Vec::new(),
            note: None,
            remedy: None,
        };
        held.and(how, count, unit)
    }

    /// Adds observations of another kind.
    pub fn and(mut self, how: &str, count: u64, unit: &str) -> Held {
        let (how, unit) = (how.to_owned(), unit.to_owned());
        self.observed.push(Observed { how, count, unit });
        self
    }

    /// Adds what the check did not look at, each as a clause that stands by itself.
    pub fn skipping(mut self, skipped: impl IntoIterator<Item = String>) -> Held {
        self.skipped.extend(skipped);
        self
    }

    /// The outcome of a check that may have met a sign of a bug, which it can't prove.
    pub fn unless_in_doubt(self, sign: Option<String>) -> CheckOutcome {
        sign.map_or(self.into(), CheckOutcome::Unknown)
    }

    /// The outcome of a check that may have lacked something which it needs.
    pub fn unless_untested(self, lack: Option<String>) -> CheckOutcome {
        lack.map_or(self.into(), CheckOutcome::Undecided)
    }

    pub fn with_note(self, note: Option<String>) -> Held {
        Held { note, ..self }
    }

    /// Says what to do if nothing was observed.
    pub fn or_else(self, remedy: &str) -> Held {
        let remedy = Some(remedy.to_owned());
        Held { remedy, ..self }
    }

    pub fn has_observed(&self) -> bool {
        self.observed.iter().any(|it| it.count > 0)
    }

    /// This claim about a part of the cluster, which `preface` names. `rest` is a sentence about the other parts.
    /// A gap that `all` have is said of the whole.
    pub fn of_part(mut self, preface: &str, rest: Option<String>, all: &[&Held]) -> Held {
        let own = (self.skipped.iter_mut()).filter(|it| all.iter().any(|part| !part.skipped.contains(it)));
        for text in own.chain([&mut self.claim]) {
            text.insert_str(0, preface);
        }
        self.note = self
            .note
            .into_iter()
            .chain(rest)
            .reduce(|note, rest| format!("{note}. {rest}"));
        self
    }

    fn sentence(&self) -> String {
        let (sentence, remedy) = if self.has_observed() {
            let made = self.observed.iter().filter(|it| it.count > 0);
            let made = made.map(|it| format!("{} {}", it.how, counted(it.count, &it.unit)));
            let made = Vec::from_iter(made).join(" and ");
            (format!("{}, {made}", self.claim), None)
        } else {
            let none = Vec::from_iter(self.observed.iter().map(|it| format!("no {}", it.unit)));
            let (claim, none) = (&self.claim, none.join(" and "));
            let sentence = format!("nothing shows that {claim}: there was {none}");
            (sentence, self.remedy.clone())
        };
        let parts = [sentence].into_iter().chain(remedy).chain(self.note.clone());
        Vec::from_iter(parts).join(". ")
    }
}

impl From<Held> for CheckOutcome {
    fn from(held: Held) -> CheckOutcome {
        CheckOutcome::Held(held)
    }
}

impl CheckOutcome {
    /// Its verdict and the reason. There are none for what is not stored as a check.
    pub fn judged(&self) -> Option<(Verdict, String)> {
        Some(match self {
            CheckOutcome::Held(held) if held.has_observed() => (Verdict::Valid, held.sentence()),
            CheckOutcome::Held(held) => (Verdict::NotExercised, held.sentence()),
            CheckOutcome::Invalid(reason) => (Verdict::Invalid, reason.clone()),
            CheckOutcome::Unknown(reason) => (Verdict::Unknown, reason.clone()),
            CheckOutcome::Undecided(reason) => (Verdict::NotExercised, reason.clone()),
            CheckOutcome::Skipped(_) | CheckOutcome::Missing(_) => return None,
        })
    }
}

/// Something that a pass does not cover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub kind: CheckKind,
    pub what: String,
}

/// The results of all checks of a run, in the form in which they are stored.
#[derive(Debug, Default)]
pub struct CheckResults {
    /// The first with the worst verdict gives the run its reason.
    pub checks: Vec<Analysis>,
    pub not_exercised: Vec<String>,
    pub gaps: Vec<Gap>,

    pub ended: EndReason,
    pub rate: crate::Rate,
}

impl CheckResults {
    pub fn add(&mut self, kind: CheckKind, outcome: CheckOutcome) {
        self.checks
            .extend(outcome.judged().map(|(verdict, reason)| Analysis {
                checker: kind.name().to_owned(),
                verdict,
                reason,
                ..Analysis::default()
            }));
        let skipped = match outcome {
            CheckOutcome::Held(held) if held.has_observed() => held.skipped,
            CheckOutcome::Skipped(why) => vec![why],
            CheckOutcome::Missing(work) => return self.not_exercised.extend(work),
            _ => return,
        };
        self.gaps
            .extend(skipped.into_iter().map(|what| Gap { kind, what }));
    }
}

impl CheckOutcome {
    /// For tests: `invalid: ...`, `unknown: ...` and so on.
    pub fn told(&self) -> String {
        self.judged().map_or("skipped".into(), |(verdict, reason)| {
            format!("{verdict}: {reason}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_passes_only_on_observations_and_says_which() {
        let results = |samples, elections| {
            let held = Held::new("no term had two leaders", "in", samples, "sample")
                .and("in", elections, "logged election")
                .skipping(["short terms were missed".to_owned()])
                .or_else("Look at `term`");
            let mut results = CheckResults::default();
            results.add(CheckKind::Leaders, held.into());
            let check = results.checks.remove(0);
            (check.verdict, check.reason, results.gaps.len())
        };
        let both = "no term had two leaders, in 212 samples and in 1 logged election";
        assert_eq!(results(212, 1), (Verdict::Valid, both.into(), 1));
        assert_eq!(results(212, 0).1, "no term had two leaders, in 212 samples");
        let neither = "nothing shows that no term had two leaders: there was no sample and no logged election. Look at `term`";
        assert_eq!(results(0, 0), (Verdict::NotExercised, neither.into(), 0));
    }
}
