//! Counts test cases. A run plays too many to record them all.

use std::collections::BTreeMap;

use partita_history::{Value, counted, printable};
use partita_sql_checker::{Level, Record, Verdict};
use serde::{Deserialize, Serialize};

/// What became of some test cases.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Tally {
    /// The level at which they were judged.
    pub level: Option<Level>,
    pub valid: u64,
    /// The valid ones in which transactions overlapped, and at least one committed.
    pub overlapping: u64,
    pub invalid: u64,
    /// The invalid ones that were neither shrunk nor recorded.
    pub passed_over: u64,
    /// By the name of the reason.
    pub not_judged: BTreeMap<String, u64>,
    /// The forms that the database has refused, each with its error.
    pub refused: BTreeMap<String, String>,
}

fn overlaps(record: &Record) -> bool {
    let turns = record
        .life
        .steps
        .chunk_by(|one, next| one.session == next.session);
    let mut sessions = Vec::from_iter(turns.map(|turn| turn[0].session));
    sessions.sort_unstable();
    sessions.windows(2).any(|pair| pair[0] == pair[1]) && !record.committed().is_empty()
}

fn grow(count: &mut u64, more: u64) {
    *count = count.saturating_add(more);
}

/// `1 test case`, `2 test cases`.
pub(super) fn test_cases(count: u64) -> String {
    counted(count, "test case")
}

impl Tally {
    pub fn count(&mut self, record: &Record, verdict: &Verdict) {
        match verdict {
            Verdict::Valid => {
                grow(&mut self.valid, 1);
                grow(&mut self.overlapping, overlaps(record).into());
            }
            Verdict::Invalid(_) => grow(&mut self.invalid, 1),
            Verdict::NotJudged(reason) => self.skip(reason.name(), 1),
        }
    }

    /// Counts test cases that were not judged.
    pub fn skip(&mut self, reason: &str, count: u64) {
        if count > 0 {
            grow(self.not_judged.entry(reason.to_owned()).or_default(), count);
        }
    }

    /// Adds what holds of other test cases at this tally's level. All that is serializable is allowed under snapshot isolation.
    pub(super) fn add(&mut self, other: Tally) {
        let is_same = other.level == self.level;
        if is_same || other.level == Some(Level::Serializable) {
            grow(&mut self.valid, other.valid);
            grow(&mut self.overlapping, other.overlapping);
        } else {
            self.skip("other-level", other.valid);
        }
        if is_same {
            grow(&mut self.invalid, other.invalid);
            grow(&mut self.passed_over, other.passed_over);
        } else {
            self.skip("other-level", other.invalid);
        }
        for (reason, count) in &other.not_judged {
            self.skip(reason, *count);
        }
        self.refused.extend(other.refused);
    }

    pub fn judged(&self) -> u64 {
        self.valid.saturating_add(self.invalid)
    }

    /// Whether most test cases were not judged. The others are then no fair sample: those without a conflict are the easiest to judge.
    pub fn is_mostly_unjudged(&self) -> bool {
        self.not_judged.values().copied().fold(0, u64::saturating_add) > self.judged()
    }

    /// What the verdict says nothing about, a clause each.
    pub fn gaps(&self) -> Vec<String> {
        let mut gaps = Vec::new();
        if let Some(all) = self.not_judged.values().copied().reduce(u64::saturating_add) {
            let each = self
                .not_judged
                .iter()
                .map(|(why, count)| format!("{count} {}", printable(why)));
            gaps.push(format!(
                "{} could not be judged ({})",
                test_cases(all),
                Vec::from_iter(each).join(", ")
            ));
        }
        if self.passed_over > 0 {
            gaps.push(format!(
                "there was no time to shrink {} that failed",
                test_cases(self.passed_over)
            ));
        }
        if !self.refused.is_empty() {
            let names = Vec::from_iter(self.refused.keys().map(|name| printable(name)));
            gaps.push(format!(
                "the database refused {} ({})",
                counted(names.len() as u64, "template"),
                names.join(", ")
            ));
        }
        gaps
    }

    pub fn to_value(&self) -> Value {
        let text = serde_json::to_string(self).expect("its keys are strings");
        Value::from_json(&text).expect("it is JSON")
    }

    pub(super) fn from_value(value: &Value) -> serde_json::Result<Tally> {
        serde_json::from_str(&serde_json::to_string(value)?)
    }
}
