//! Describes a [`Severity`] in a few sentences.

use partita_history::counted;

use crate::prose::{Nanos, list, sentence};
use crate::verdict::severity::{Extent, Holds, Severity, StaleReads, Unit};

impl Severity {
    /// A few sentences for a person in a hurry: the sizes, and last what still holds.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = self.sizes();
        lines.extend(self.guarantees());
        lines
    }

    /// How stale, how wrong the clocks would have to be, and which reads: a sentence each.
    pub fn sizes(&self) -> Vec<String> {
        let mut lines = vec![self.headline()];
        lines.extend(self.clocks());
        lines.extend(self.stale_reads.as_ref().and_then(|reads| self.reads(reads)));
        lines
    }

    /// A length of time, in words: `412 ms`, `17 events`.
    pub fn length(&self, length: u64) -> String {
        match self.unit {
            Unit::Nanoseconds => Nanos(length).to_string(),
            Unit::Events => counted(length, "event"),
        }
    }

    fn headline(&self) -> String {
        let time = match &self.stale_by {
            Extent::Exactly(0) => {
                "The stalest answer was out of date by less than the clock can measure".to_owned()
            }
            Extent::Exactly(length) => format!("The stalest answer was {} out of date", self.length(*length)),
            Extent::AtLeast(length) => {
                format!(
                    "The stalest answer was {} or more out of date",
                    self.length(*length)
                )
            }
            Extent::Boundless(why) => {
                format!("Stale answers can't explain all that happened to this object: {why}")
            }
            Extent::NotKnown(why) => format!("The worst staleness of this object is unknown: {why}"),
        };
        let versions = match &self.versions {
            Extent::Exactly(versions) => counted(*versions, "version"),
            Extent::AtLeast(versions) => format!("{} or more", counted(*versions, "version")),
            Extent::Boundless(_) | Extent::NotKnown(_) => return format!("{time}."),
        };
        match self.stale_by {
            Extent::Exactly(_) | Extent::AtLeast(_) => format!("{time}, and {versions} behind at worst."),
            Extent::Boundless(_) | Extent::NotKnown(_) => {
                format!("{time}. Answers were {versions} behind at worst.")
            }
        }
    }

    fn clocks(&self) -> Option<String> {
        match &self.clock_error {
            // A history without times was ordered by no clock.
            _ if self.unit == Unit::Events => None,
            // So small a bound rules out no real clock.
            Extent::Exactly(0..1_000) | Extent::AtLeast(0..1_000) => None,
            // Larger ones need not explain it either: no error reorders the operations of one client.
            Extent::Exactly(length) | Extent::AtLeast(length) => Some(format!(
                "Clock skew of less than {} between clients can't explain all answers on this object.",
                self.length(*length)
            )),
            Extent::Boundless(_) => {
                Some("No clock error could explain all answers on this object.".to_owned())
            }
            Extent::NotKnown(_) => None,
        }
    }

    fn reads(&self, reads: &StaleReads) -> Option<String> {
        let nowhere = match reads.from_nowhere {
            0 => String::new(),
            count => format!(
                " {} returned a value that nothing had written yet.",
                sentence(&counted(count as u64, "read"))
            ),
        };
        if reads.stale == 0 {
            return (!nowhere.is_empty()).then(|| nowhere.trim_start().to_owned());
        }
        let from: Vec<String> = reads
            .offenders
            .iter()
            .map(|offender| format!("{} ({} of {})", offender.name, offender.stale, offender.of))
            .collect();
        // The headline also counts what only other answers show to be stale, so it may give more.
        let is_less = matches!(self.stale_by, Extent::Exactly(most) if most > reads.time.max);
        let certainly = if is_less {
            "stale by the acknowledged writes alone"
        } else {
            "certainly stale"
        };
        if reads.stale == 1 {
            return Some(format!(
                "1 of {} was {certainly}, by {}; from {}.{nowhere}",
                counted(reads.of as u64, "answer"),
                self.length(reads.time.max),
                list(&from),
            ));
        }
        Some(format!(
            "{} of {} answers were {certainly}, half of them by {} or less, the worst by {}; from {}.{nowhere}",
            reads.stale,
            reads.of,
            self.length(reads.time.p50),
            self.length(reads.time.max),
            list(&from),
        ))
    }

    fn guarantees(&self) -> Option<String> {
        let of = |is: fn(&Holds) -> bool| -> Vec<String> {
            let levels = self.levels.iter().filter(|level| is(&level.holds));
            levels.map(|level| level.consistency.name().to_owned()).collect()
        };
        let parts = [
            ("Still holds for this object", of(|holds| *holds == Holds::Yes)),
            ("broken", of(|holds| matches!(holds, Holds::No { .. }))),
            ("not known", of(|holds| matches!(holds, Holds::NotKnown { .. }))),
        ];
        let describe: Vec<String> = parts
            .into_iter()
            .filter(|(_, names)| !names.is_empty())
            .map(|(what, names)| format!("{what}: {}", names.join(", ")))
            .collect();
        (!describe.is_empty()).then(|| format!("{}.", sentence(&describe.join("; "))))
    }
}
