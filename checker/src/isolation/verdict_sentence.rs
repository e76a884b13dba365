//! The one-sentence reason for a verdict on transactions.

use partita_history::counted;
use partita_transactions::Level;

use crate::prose::list;
use crate::verdict::isolation::Isolation;
use crate::verdict::{Anomaly, Verdict};

/// Why the verdict is what it is.
pub(super) fn reason(verdict: Verdict, isolation: &Isolation, anomalies: &[Anomaly]) -> String {
    let beside = beside(isolation).map_or(String::new(), |beside| format!("; {beside}"));
    at_level(
        verdict,
        isolation.consistency.name(),
        isolation.transactions,
        anomalies,
        &beside,
    )
}

/// The reason for the verdict at the level of this name. `beside` ends the sentence.
pub(super) fn at_level(
    verdict: Verdict,
    level: &str,
    transactions: usize,
    anomalies: &[Anomaly],
    beside: &str,
) -> String {
    match verdict {
        Verdict::Invalid => {
            let what = anomalies.first().map_or(String::new(), |anomaly| {
                let on = anomaly
                    .key
                    .as_ref()
                    .map_or(String::new(), |key| format!(" on key {key}"));
                format!(" ({}{on})", anomaly.name)
            });
            format!("The transactions do not keep to {level}{what}{beside}.")
        }
        Verdict::Unknown => {
            format!("It could not be decided whether the transactions keep to {level}{beside}.")
        }
        _ => match transactions {
            1 => format!("The only transaction keeps to {level}{beside}."),
            several => {
                let transactions = counted(several as u64, "transaction");
                format!("All {transactions} keep to {level}{beside}.")
            }
        },
    }
}

/// The strongest levels that hold and the weakest that are broken, but for what the verdict says already.
pub(super) fn beside(isolation: &Isolation) -> Option<String> {
    let asked = isolation.consistency;
    let others = |levels: &[Level]| -> Vec<String> {
        let others = levels.iter().filter(|&&level| level != asked);
        let name = |level: &Level| match level {
            // Many databases give this name to snapshot isolation, and a pass at their level would seem to contradict itself.
            Level::RepeatableRead => format!("{level} as Adya defines it"),
            _ => level.to_string(),
        };
        others.map(name).collect()
    };
    let holds = match &others(&isolation.strongest)[..] {
        [] if isolation.strongest.is_empty() => Some("no level is known to hold".to_owned()),
        [] => None,
        [one] => Some(format!("the strongest level that holds is {one}")),
        several => Some(format!("the strongest levels that hold are {}", list(several))),
    };
    let broken = match &others(&isolation.weakest_broken)[..] {
        [] => None,
        [one] => Some(format!("the weakest that is broken is {one}")),
        several => Some(format!("the weakest that are broken are {}", list(several))),
    };
    let parts: Vec<String> = holds.into_iter().chain(broken).collect();
    (!parts.is_empty()).then(|| parts.join(", and "))
}

impl Isolation {
    /// Describes the levels other than the requested one: the strongest that hold, and the weakest that are broken. None if
    /// the verdict already says it.
    pub fn beside(&self) -> Option<String> {
        beside(self)
    }
}

#[cfg(test)]
mod tests {
    use Level::*;

    use super::*;

    fn told(verdict: Verdict, consistency: Level, strongest: &[Level], weakest_broken: &[Level]) -> String {
        let isolation = Isolation {
            consistency,
            strongest: strongest.to_vec(),
            weakest_broken: weakest_broken.to_vec(),
            transactions: 1_204,
            ..Isolation::default()
        };
        let anomaly = Anomaly {
            name: "lost-update".to_owned(),
            key: Some(3.into()),
            ..Anomaly::default()
        };
        reason(verdict, &isolation, &[anomaly])
    }

    #[test]
    fn the_level_asked_for_comes_first_and_nothing_is_said_twice() {
        assert_eq!(
            told(Verdict::Valid, StrictSerializable, &[StrictSerializable], &[]),
            "All 1204 transactions keep to strict-serializable."
        );
        assert_eq!(
            told(
                Verdict::Valid,
                ReadCommitted,
                &[SnapshotIsolation],
                &[RepeatableRead]
            ),
            "All 1204 transactions keep to read-committed; the strongest level that holds is snapshot-isolation, \
             and the weakest that is broken is repeatable-read as Adya defines it."
        );
        assert_eq!(
            told(Verdict::Invalid, Serializable, &[ReadAtomic], &[CursorStability]),
            "The transactions do not keep to serializable (lost-update on key 3); the strongest level that holds is \
             read-atomic, and the weakest that is broken is cursor-stability."
        );
        assert_eq!(
            told(Verdict::Invalid, ReadUncommitted, &[], &[ReadUncommitted]),
            "The transactions do not keep to read-uncommitted (lost-update on key 3); no level is known to hold."
        );
    }
}
