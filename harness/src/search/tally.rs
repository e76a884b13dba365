//! Counts the tries of a search, and makes its verdict and the reason for that.

use std::time::Duration;

use partita_checker::Verdict;
use partita_history::printable;

use crate::text::units::counted;

/// How a try counts.
pub(crate) enum Ending {
    Passed,
    Violated,
    /// All its violations are suppressed.
    Known,
    /// The try may have had a violation.
    Unjudged,
    /// The try did too little for a pass.
    TooLittle,
    /// The try could not be run.
    Broke(anyhow::Error),
    /// The try was ended early, and says nothing.
    CutShort,
}

/// The number of tries with each [`Ending`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    /// All that neither broke nor were cut short.
    pub(crate) finished: u64,
    pub(crate) violated: u64,
    pub(crate) known: u64,
    pub(crate) unjudged: u64,
    pub(crate) too_little: u64,
    pub(crate) broken: u64,
    pub(crate) wall: Duration,
}

impl Tally {
    pub(crate) fn add(&mut self, ending: &Ending) {
        self.finished += u64::from(!matches!(ending, Ending::Broke(_) | Ending::CutShort));
        match ending {
            Ending::Passed | Ending::CutShort => {}
            Ending::Violated => self.violated += 1,
            Ending::Known => self.known += 1,
            Ending::Unjudged => self.unjudged += 1,
            Ending::TooLittle => self.too_little += 1,
            Ending::Broke(_) => self.broken += 1,
        }
    }
}

/// A search that is over: its tally, and the words that only the search itself has.
#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) tally: Tally,
    /// What a try is called.
    pub(crate) noun: &'static str,
    /// The words that follow the number of tries, in brackets.
    pub(crate) aside: Option<String>,
    /// The first try that had a violation, or else the first that can't be judged.
    pub(crate) first: Option<String>,
    /// What tries lacked that did too little.
    pub(crate) too_little: Option<String>,
    /// What the search as a whole lacks for a pass.
    pub(crate) lack: Option<&'static str>,
    /// What has gone wrong with the search after a violation.
    pub(crate) error: Option<String>,
}

impl Summary {
    /// A clause that names the error, or nothing.
    pub(crate) fn breakdown(&self) -> String {
        String::from_iter(
            self.error
                .iter()
                .map(|it| format!("; and then the search broke: {}", printable(it))),
        )
    }

    /// The verdict, and its reason in one sentence.
    pub(crate) fn judged(&self) -> (Verdict, String) {
        let (tally, noun) = (self.tally, self.noun);
        let tries = counted(tally.finished, noun);
        let first = String::from_iter(self.first.iter().map(|it| format!(", first {it}")));
        if tally.violated > 0 {
            let reason = format!("{} of {tries} violated a property{first}", tally.violated);
            return (Verdict::Invalid, reason + &self.breakdown());
        }
        let broken = (tally.broken > 0).then(|| format!("{} more broke", tally.broken));
        let aside = match Vec::from_iter(self.aside.iter().cloned().chain(broken)).join("; ") {
            none if none.is_empty() => none,
            aside => format!(" ({aside})"),
        };
        let nothing = match tally.known {
            // Such a try may have an anomaly that virtual time has caused.
            0 if tally.unjudged > 0 => format!("no violation was established in {tries}{aside}"),
            0 => format!("nothing was violated in {tries}{aside}"),
            known => format!("only suppressed violations came, in {known} of {tries}{aside}"),
        };
        if tally.unjudged > 0 {
            let reason = format!("{nothing}, but {} of them can't be judged{first}", tally.unjudged);
            return (Verdict::Unknown, reason);
        }
        let lack = match self.lack {
            Some(lack) => lack.to_owned(),
            None if tally.broken > tally.finished => format!("most {noun}s broke"),
            // Under dense faults some tries do too little. If most do, the search has not tested what it seems to.
            None if 2 * tally.too_little > tally.finished => {
                (self.too_little.clone()).unwrap_or_else(|| "most of them did too little".into())
            }
            None if tally.finished == 0 => return (Verdict::NotExercised, nothing),
            None => return (Verdict::Valid, nothing),
        };
        (Verdict::NotExercised, format!("{nothing}, but {lack}"))
    }
}

#[cfg(test)]
mod tests {
    use super::Ending::{Known, Passed, TooLittle, Unjudged, Violated};
    use super::*;

    #[test]
    fn the_verdict_is_no_better_than_the_tries_and_a_pass_names_known_violations() {
        let judged = |endings: &[Ending]| {
            let mut summary = Summary {
                noun: "seed",
                ..Summary::default()
            };
            endings.iter().for_each(|it| summary.tally.add(it));
            summary.judged()
        };
        let known = "only suppressed violations came, in 1 of 2 seeds";
        assert_eq!(judged(&[Known, Passed]), (Verdict::Valid, known.into()));
        assert_eq!(judged(&[Known, Unjudged]).0, Verdict::Unknown);
        assert_eq!(judged(&[Known, Unjudged, Violated]).0, Verdict::Invalid);
        assert_eq!(judged(&[TooLittle, Passed]).0, Verdict::Valid);
        assert_eq!(judged(&[TooLittle, TooLittle, Passed]).0, Verdict::NotExercised);
        assert_eq!(judged(&[]).0, Verdict::NotExercised);
    }
}
