//! What a check returns: a violation, or what it observed and what it skipped. [`CheckOutcome::promises`] alone turns that into
//! promises and their reasons, so no check can pass on nothing, or keep quiet about what it left out.

use partita_checker::Verdict;
use partita_history::counted;
use serde::{Deserialize, Serialize};

use crate::{CheckKind, Promise, Standing};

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

impl CheckOutcome {
    /// How the promise of this check stands, and then each part that it has left out.
    pub fn promises(self, kind: CheckKind) -> Vec<Promise<'static>> {
        let own =
            (self.judged()).map(|(verdict, reason)| Promise::new(kind.name(), Standing::of(verdict), reason));
        let (kind, standing, parts) = match self {
            CheckOutcome::Held(held) if held.has_observed() => (kind, Standing::NotPromised, held.skipped),
            CheckOutcome::Skipped(why) => (kind, Standing::NotPromised, vec![why]),
            CheckOutcome::Missing(work) => (CheckKind::Exercised, Standing::NotTested, work),
            _ => return Vec::from_iter(own),
        };
        let parts = parts
            .into_iter()
            .map(|it| Promise::new(kind.name(), standing, it));
        own.into_iter().chain(parts).collect()
    }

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
            let promises = CheckOutcome::from(held).promises(CheckKind::Leaders);
            (
                promises[0].standing,
                promises[0].reason.to_string(),
                promises.len() - 1,
            )
        };
        let both = "no term had two leaders, in 212 samples and in 1 logged election";
        assert_eq!(results(212, 1), (Standing::Held, both.into(), 1));
        assert_eq!(results(212, 0).1, "no term had two leaders, in 212 samples");
        let neither = "nothing shows that no term had two leaders: there was no sample and no logged election. Look at `term`";
        assert_eq!(results(0, 0), (Standing::NotTested, neither.into(), 0));
    }
}
