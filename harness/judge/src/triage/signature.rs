//! What identifies a bug as soon as it is seen, without any further run.
//!
//! One bug has many names, which depend on who sees it first: a stale read may be an inversion the next time, or a list that
//! became shorter. So the anomalies of built-in checks fall into a few families. Only its author knows how the names of a
//! user's own check are related, so each of them is a family of its own.

use partita_checker::{Analysis, Anomaly, AnomalyFamily, Model};
use partita_stored_run::CheckKind;
use partita_stored_run::evidence::recovery_failure::RecoveryCause;
use serde::{Deserialize, Serialize};

use crate::text::log_templates::{fits, has_words_of};

/// All checks of what clients saw count as one, since one loss can fail those of several models.
pub const HISTORY: &str = "history";
/// The families of a cluster that does not recover.
pub const LAGGING: &str = "lagging-replica";
pub const UNAVAILABLE: &str = "unavailable";
pub const DATA_GONE: &str = "data-gone";

/// A write that is gone for good, and any other answer that no order of the operations explains.
pub const LOST: &str = "lost";
pub const STALE: &str = "stale";
/// Stands for both in suppressions. Stored findings may have it too.
pub const LOST_OR_STALE: &str = "lost-or-stale";
const FAMILIES: [(AnomalyFamily, &str); 7] = [
    (AnomalyFamily::Order, STALE),
    (AnomalyFamily::Invented, "invented"),
    (AnomalyFamily::Repeated, "duplicated"),
    (AnomalyFamily::FailedButSeen, "failed-but-seen"),
    (AnomalyFamily::WriteSkew, "write-skew"),
    (AnomalyFamily::SkippedEvent, "skipped-event"),
    (AnomalyFamily::MisplacedProgress, "misplaced-progress"),
];

/// A field that does not apply is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Signature {
    pub check: String,
    pub family: String,
    /// Only for [`HISTORY`]: a node crashes in the same way under any workload.
    pub object: String,
    /// The message of a crash without what varies, the message of an assertion, or the cause of a failed recovery.
    pub message: String,
    /// The words with which a cluster refuses that has not recovered, without what varies.
    #[serde(
        skip_serializing_if = "String::is_empty",
        deserialize_with = "crate::text::refusals::stored"
    )]
    pub refusal: String,
    /// The top of the stack of a crash.
    pub functions: Vec<String>,
}

/// The family of an anomaly of a built-in check.
pub(super) fn family(anomaly: &Anomaly) -> &str {
    if anomaly.is_loss() {
        return LOST;
    }
    FAMILIES
        .iter()
        .find(|it| it.0 == anomaly.kind().family())
        .map_or(&anomaly.name, |it| it.1)
}

impl Signature {
    /// As far as the result of a check tells it.
    pub fn of(check: &Analysis, anomaly: Option<&Anomaly>, object: &str) -> Signature {
        if Model::is_sql(&check.checker) {
            return Signature::sql();
        }
        let kind = CheckKind::of(check);
        if !kind.is_of_history() {
            return Signature {
                check: check.checker.clone(),
                ..Signature::default()
            };
        }
        let has_our_names = kind == CheckKind::Linearizability || Model::by_name(&check.model).is_some();
        // An explanation that was cut short has no name, like an anomaly that fits no pattern.
        let family = anomaly.map_or(STALE, |it| if has_our_names { family(it) } else { &it.name });
        Signature {
            check: HISTORY.into(),
            family: family.into(),
            object: object.into(),
            ..Signature::default()
        }
    }

    /// One bug of isolation shows as anomalies of any family.
    pub fn sql() -> Signature {
        Signature {
            check: partita_workloads::sql::NAME.into(),
            ..Signature::default()
        }
    }

    pub fn kind(&self) -> CheckKind {
        self.check.clone().into()
    }

    /// `crash in commit: panic: term #`, if it is that of a crash with a stack trace.
    pub fn crash(&self) -> Option<String> {
        let function = self
            .functions
            .first()
            .filter(|_| self.kind() == CheckKind::Processes)?;
        Some(format!("crash in {function}: {}", self.message))
    }

    /// Whether this message, as a suppression or a finding has stored it, is its own. That of a crash may have been stored with more of its values.
    pub fn has_message(&self, stored: &str) -> bool {
        let is_alike = || has_words_of(&self.message, stored) || fits(&self.message, stored);
        self.message == stored || self.kind() == CheckKind::Processes && is_alike()
    }

    pub fn is_lost_or_stale(&self) -> bool {
        self.check == HISTORY && [LOST, STALE, LOST_OR_STALE].contains(&self.family.as_str())
    }

    /// Whether one bug may have both. A run that ends early, or overwrites a lost value, shows only a stale read.
    pub fn may_be(&self, other: &Signature) -> bool {
        self == other || self.is_lost_or_stale() && other.is_lost_or_stale() && self.object == other.object
    }

    /// Whether it is that of a failed recovery, and `earlier` is the same without its cause, its refusal or its own family. Earlier versions
    /// stored such.
    pub fn adds_cause_to(&self, earlier: &Signature) -> bool {
        let was_unavailable = self.family == DATA_GONE && earlier.family == UNAVAILABLE;
        self.kind() == CheckKind::Recovery
            && self.check == earlier.check
            && (self.family == earlier.family || was_unavailable)
            && (earlier.refusal.is_empty() || was_unavailable && self.refusal == earlier.refusal)
            && (earlier.message.is_empty() && self.family == UNAVAILABLE
                || earlier.message == self.message && !self.message.is_empty())
    }

    /// Whether few bugs have it. Many lose a write, but few send a progress notification early.
    pub fn is_telling(&self) -> bool {
        let is_of_watches = |it| matches!(it, AnomalyFamily::SkippedEvent | AnomalyFamily::MisplacedProgress);
        self.check == HISTORY
            && !self.is_lost_or_stale()
            && FAMILIES
                .iter()
                .all(|it| it.1 != self.family || is_of_watches(it.0))
    }

    /// Whether a correct system can have it too, on a busy machine or with too few nodes.
    pub fn is_incidental(&self) -> bool {
        use CheckKind::*;
        self.message != RecoveryCause::DataGone.words()
            && matches!(
                self.kind(),
                Recovery
                    | Outage
                    | ReplicaProgress
                    | StableLeader
                    | Availability
                    | Messages
                    | MedianLatency
                    | StableLatency
            )
    }

    /// Its fields in one line.
    pub fn line(&self) -> String {
        let fields = [
            &self.check,
            &self.family,
            &self.object,
            &self.message,
            &self.refusal,
        ]
        .into_iter()
        .chain(&self.functions);
        Vec::from_iter(fields.filter(|it| !it.is_empty()).cloned()).join(", ")
    }
}
