//! Which violations count as the same.
//!
//! One bug has many names, which depend on who sees it first: a lost write may be a stale read the next time, or a list that
//! became shorter. So the anomalies of a built-in check fall into a few families. Only its author knows how the names of a
//! user's own check are related, so each of them stands alone.

use partita_checker::{Analysis, Anomaly, Model};

use crate::verdict::CheckKind;

/// What two runs have in common if they fail in the same way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Symptom {
    checker: String,
    family: Family,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Family {
    /// The check names no anomaly, as when a node has exited.
    Unnamed,
    Named(String),
    /// A value that nobody wrote.
    Invented,
    /// One operation took effect twice.
    Repeated,
    /// An operation took effect though it had failed.
    FailedButSeen,
    /// What snapshot isolation allows.
    WriteSkew,
    /// The system forgot something, or answered from an old or a second state.
    Order,
}

impl Family {
    fn of(name: &str) -> Family {
        match name {
            "read from nowhere" | "read-from-nowhere" | "value from nowhere" | "phantom decision"
            | "phantom element" | "phantom item" | "phantom offset" | "phantom version"
            | "unexpected item" | "unexpected-message" | "changed payload" | "unreadable answer" => {
                Family::Invented
            }
            "write applied twice"
            | "element read twice"
            | "duplicate"
            | "duplicate append"
            | "duplicate event"
            | "duplicate item"
            | "double take"
            | "id given twice"
            | "duplicate-elements" => Family::Repeated,
            "read of a failed write"
            | "failed write visible"
            | "failed addition seen"
            | "G1a"
            | "dirty-update" => Family::FailedButSeen,
            "write-skew" | "G2-item" => Family::WriteSkew,
            _ => Family::Order,
        }
    }
}

impl Symptom {
    /// That of an anomaly of a check, or of a check that has none.
    pub(super) fn of(check: &Analysis, anomaly: Option<&Anomaly>) -> Symptom {
        let has_our_names =
            CheckKind::of(check) == CheckKind::Linearizability || Model::by_name(&check.model).is_some();
        let family = match anomaly {
            None => Family::Unnamed,
            Some(anomaly) if has_our_names => Family::of(&anomaly.name),
            Some(anomaly) => Family::Named(anomaly.name.clone()),
        };
        Symptom {
            checker: check.checker.clone(),
            family,
        }
    }

    /// Whether a correct system can have it too, on a busy machine or with too few nodes.
    pub(super) fn is_incidental(&self) -> bool {
        use CheckKind::{Availability, MedianLatency, Messages, Recovery, StableLatency};
        [Recovery, Availability, Messages, MedianLatency, StableLatency]
            .contains(&self.checker.clone().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicates_and_invented_values_of_queues_ids_and_logs_are_no_anomalies_of_order() {
        for (name, family) in [
            ("double take", Family::Repeated),
            ("id given twice", Family::Repeated),
            ("unexpected-message", Family::Invented),
            ("lost item", Family::Order),
        ] {
            assert_eq!(Family::of(name), family, "{name}");
        }
    }
}
