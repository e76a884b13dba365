//! Sentences about a run as a whole.

use partita_checker::Verdict;
use partita_stored_run::Run;

use crate::display;

/// What all formats say of a [`Run`] in the same words.
pub(crate) trait RunWords {
    /// How many violations there are beyond the first `shown`, as a sentence. Only a few keys get an explanation.
    fn more_violations(&self, shown: usize) -> Option<String>;

    /// How many keys have a violation without an explanation.
    fn unexplained_keys(&self) -> u64;

    /// A reason as a full sentence, clipped. The name of a node keeps its case.
    fn sentence(&self, reason: &str) -> String;
}

impl RunWords for Run {
    fn unexplained_keys(&self) -> u64 {
        let unexplained = self.summary.checks.iter().map(|check| {
            let invalid = check.keys.iter().filter(|key| key.verdict == Verdict::Invalid);
            invalid.count().saturating_sub(check.distinct_anomalies().count()) as u64
        });
        unexplained.sum()
    }

    fn more_violations(&self, shown: usize) -> Option<String> {
        let explained = self.anomalies().skip(shown).count() as u64;
        let in_report = display::counted(explained, "more violation");
        match (explained, self.unexplained_keys()) {
            (0, 0) => None,
            (_, 0) => Some(format!("{in_report} in the report.")),
            (0, keys) => Some(format!("Violations on {}.", display::counted(keys, "more key"))),
            (_, keys) => Some(format!(
                "{in_report} in the report, and others on {}.",
                display::counted(keys, "more key")
            )),
        }
    }

    fn sentence(&self, reason: &str) -> String {
        display::reason(reason, &self.summary.nodes)
    }
}
