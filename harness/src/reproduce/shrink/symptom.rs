//! Which violations count as the same.
//!
//! One bug has many names, which depend on who sees it first: a lost write may be a stale read the next time, or a list that
//! became shorter. So the anomalies of a built-in check fall into a few families. Only its author knows how the names of a
//! user's own check are related, so each of them stands alone.

use partita_checker::{Analysis, Anomaly, AnomalyFamily, Model};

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
    BuiltIn(AnomalyFamily),
}

impl Symptom {
    /// That of an anomaly of a check, or of a check that has none.
    pub(super) fn of(check: &Analysis, anomaly: Option<&Anomaly>) -> Symptom {
        let has_our_names =
            CheckKind::of(check) == CheckKind::Linearizability || Model::by_name(&check.model).is_some();
        let family = match anomaly {
            None => Family::Unnamed,
            Some(anomaly) if has_our_names => Family::BuiltIn(anomaly.kind().family()),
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
