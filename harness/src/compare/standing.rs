//! What the tries of a finding on two sides show, and no more.

use partita_checker::Verdict;
use serde::Serialize;

use crate::triage::tries::Tries;

/// What is known of a finding on one side.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Counts {
    /// Whether any run of that side has shown it, with any plan.
    pub(super) seen: bool,
    /// The runs of its plan that have shown it, and those that could have.
    pub(super) hits: u64,
    pub(super) tries: u64,
}

impl Counts {
    /// Whether the other side has missed it too often for chance, by the rule with which hunts call a finding fixed.
    fn is_gone_on(self, other: Counts) -> bool {
        let tries = Tries {
            hits: self.hits,
            runs: self.tries,
            misses: other.tries,
            ..Tries::default()
        };
        other.hits == 0 && tries.show_fix()
    }
}

/// The most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Standing {
    New,
    /// B has it, and the tries can't tell whether A has.
    SeenOnlyOnB,
    /// B has not shown it, and has had no try either.
    NotTriedOnB,
    InBoth,
    /// A has it, and the tries can't tell whether B has.
    SeenOnlyOnA,
    NotSeen,
    ProbablyFixed,
}

impl Standing {
    pub(super) fn of([a, b]: [Counts; 2]) -> Standing {
        match (a.seen, b.seen) {
            // A plan that fails only on B is a regression, even if A has another bug with that signature.
            _ if b.is_gone_on(a) => Standing::New,
            (true, true) => Standing::InBoth,
            (false, true) => Standing::SeenOnlyOnB,
            _ if b.tries == 0 => Standing::NotTriedOnB,
            _ if a.is_gone_on(b) => Standing::ProbablyFixed,
            (true, false) => Standing::SeenOnlyOnA,
            (false, false) => Standing::NotSeen,
        }
    }

    pub(super) fn words(self) -> &'static str {
        match self {
            Standing::New => "new",
            Standing::SeenOnlyOnB => "not seen on A",
            Standing::NotTriedOnB => "not tried on B",
            Standing::InBoth => "in both",
            Standing::SeenOnlyOnA => "not seen on B",
            Standing::NotSeen => "not seen on either",
            Standing::ProbablyFixed => "probably fixed",
        }
    }

    /// What it means for a change from A to B, unless the finding is suppressed.
    pub(super) fn verdict(self) -> Verdict {
        match self {
            Standing::New => Verdict::Invalid,
            Standing::SeenOnlyOnB => Verdict::Unknown,
            Standing::NotTriedOnB => Verdict::NotExercised,
            _ => Verdict::Valid,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_is_fixed_or_new_only_if_its_counts_show_that() {
        for (a, b, words, code) in [
            ((true, 5, 5), (false, 0, 5), "probably fixed", 0),
            ((false, 0, 5), (true, 3, 5), "new", 1),
            ((true, 1, 5), (true, 5, 5), "in both", 0),
            // Each side's hunt has found it, and no plan repeats it.
            ((true, 0, 5), (true, 0, 5), "in both", 0),
            // Too rare, or too few tries.
            ((true, 2, 5), (false, 0, 5), "not seen on B", 0),
            ((false, 0, 5), (true, 2, 5), "not seen on A", 2),
            ((false, 0, 1), (true, 1, 1), "not seen on A", 2),
            ((false, 0, 5), (true, 0, 5), "not seen on A", 2),
            ((false, 0, 0), (true, 5, 5), "not seen on A", 2),
            ((true, 5, 5), (false, 0, 0), "not tried on B", 3),
            ((false, 0, 5), (false, 0, 5), "not seen on either", 0),
            // Another plan has shown it on the side that this one spares.
            ((true, 5, 5), (true, 0, 5), "in both", 0),
            ((true, 0, 5), (true, 5, 5), "new", 1),
        ] {
            let standing = Standing::of([a, b].map(|(seen, hits, tries)| Counts { seen, hits, tries }));
            let told = (standing.words(), standing.verdict().exit_code());
            assert_eq!(told, (words, code), "{a:?} {b:?}");
        }
    }
}
