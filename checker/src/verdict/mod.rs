//! The results that all checks return: verdicts and anomalies.

pub(crate) mod anomaly_operations;
pub(crate) mod isolation;
mod kind;
pub(crate) mod severity;

use std::fmt;

use partita_history::{History, OpId, Value, counted, printable};
use serde::{Deserialize, Serialize};

use self::anomaly_operations::Involved;
use self::isolation::Isolation;
pub use self::kind::{AnomalyFamily, AnomalyKind};
use self::severity::Severity;

/// How many operations of a violation are listed.
const LISTED_MAX: usize = 12;

/// The verdict on a check, a key or a run. Ordered from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Every property held, and enough was done to say so.
    #[default]
    Valid,
    /// Nothing was violated, but too little was done.
    NotExercised,
    /// A checker spent its budget.
    Unknown,
    /// A property was violated.
    Invalid,
    /// The harness broke, or the target would not start.
    HarnessFailure,
}

impl Verdict {
    /// The worse of two verdicts: the verdict of a whole from the verdicts of its parts.
    #[must_use]
    pub fn join(self, other: Verdict) -> Verdict {
        self.max(other)
    }

    /// The exit code of the command line.
    pub fn exit_code(self) -> u8 {
        match self {
            Verdict::Valid => 0,
            Verdict::Invalid => 1,
            Verdict::Unknown => 2,
            Verdict::NotExercised => 3,
            Verdict::HarnessFailure => 255,
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Verdict::Valid => "valid",
            Verdict::NotExercised => "not exercised",
            Verdict::Unknown => "unknown",
            Verdict::Invalid => "invalid",
            Verdict::HarnessFailure => "harness failure",
        })
    }
}

/// The result of one checker on one history.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Analysis {
    /// Which checker: `linearizability`, ...
    pub checker: String,
    /// The model judged against, as named on the command line.
    #[serde(default)]
    pub model: String,
    /// Its verdict.
    pub verdict: Verdict,
    /// Why, in one sentence that a person understands without the rest.
    pub reason: String,
    /// The violations found, the clearest first.
    #[serde(default)]
    pub anomalies: Vec<Anomaly>,
    /// The result for each key; a single entry for a history without keys.
    #[serde(default)]
    pub keys: Vec<KeyResult>,
    /// What was assumed: meaning of `fail`, initial value, ...
    #[serde(default)]
    pub assumptions: Vec<String>,
    /// Which isolation levels hold; none if the history has no transactions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolation: Option<Isolation>,
}

/// The verdict and its reason, then the story and the operations of the clearest violation.
impl fmt::Display for Analysis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.verdict, printable(&self.reason))?;
        match self.anomalies.first() {
            Some(anomaly) => write!(f, "\n{anomaly}"),
            None => Ok(()),
        }
    }
}

/// The result for one key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct KeyResult {
    /// The key; none for a history without keys.
    pub key: Option<Value>,
    /// Its verdict.
    pub verdict: Verdict,
    /// How many operations were judged.
    pub operations: usize,
    /// The length of the prefix, in events, that is known to be linearizable for this key.
    pub verified_events: u32,
    /// How many configurations the search visited.
    pub configurations: u64,
}

/// A violation: what happened, and why it cannot be.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Anomaly {
    /// The field's name for it: `stale read`, `lost write`, `read from nowhere`, `G-single`, ...
    pub name: String,
    /// What the name means, in a sentence for people who don't know it. Empty where the name says it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub gloss: String,
    /// The key on which it happened.
    pub key: Option<Value>,
    /// The model's initial state for the object. Null in results that older versions stored.
    #[serde(default)]
    pub initial: Value,
    /// The story, in a paragraph a person understands: who, when, which node, and the contradiction.
    pub story: String,
    /// A minimal set of operations that already has no linearization, in order of invocation.
    pub operations: Vec<OpId>,
    /// The operation at whose completion the contradiction became certain.
    pub culprit: OpId,
    /// The number of events in the shortest prefix of the history that shows it.
    pub prefix_events: u32,
    /// The ordering constraints that contradict the values, each with its reason.
    pub edges: Vec<Edge>,
    /// A cycle of ordering constraints, which shows that no order exists. Empty if the contradiction is not known to be a
    /// cycle.
    #[serde(default)]
    pub cycle: Vec<Edge>,
    /// The longest partial linearizations of [`Anomaly::operations`], and where each is stuck.
    pub partials: Vec<Partial>,
    /// Whether the brute-force search confirmed that the counterexample has no linearization.
    pub confirmed: bool,
    /// The operations whose preconditions do not matter: the violation remains if each such compare-and-set is a plain
    /// write.
    #[serde(default)]
    pub blind: Vec<OpId>,
    /// Whether the counterexample is minimal. If not, the budget ran out first.
    #[serde(default)]
    pub minimal: bool,
    /// How far the key is from linearizable; none if that was not measured.
    #[serde(default)]
    pub severity: Option<Severity>,
    /// Full copies of the operations that the other fields name by index.
    #[serde(default)]
    pub involved: Vec<Involved>,
}

impl Anomaly {
    /// A violation shown by these operations, which are indices into `history`. `name` is its short name, such as
    /// `lost write`; `story` explains it in a few sentences. The operation that completed last becomes the culprit.
    ///
    /// # Panics
    /// If the history has no such operation.
    pub fn new(history: &History, name: &str, operations: Vec<OpId>, story: impl Into<String>) -> Anomaly {
        let ended = |&id: &OpId| (history.operation(id).completed.map(|moment| moment.position), id);
        let (position, culprit) = operations.iter().map(ended).max().unwrap_or_default();
        let anomaly = Anomaly {
            name: name.to_owned(),
            story: story.into(),
            culprit,
            prefix_events: position.map_or(history.events(), |position| position + 1),
            confirmed: true,
            minimal: true,
            operations,
            ..Anomaly::default()
        };
        Anomaly {
            involved: Involved::of(history, &anomaly),
            ..anomaly
        }
    }

    /// What its name stands for.
    pub fn kind(&self) -> AnomalyKind {
        AnomalyKind::named(&self.name)
    }

    /// Whether an operation succeeded with a result that no client can have written.
    pub fn is_unreadable(&self) -> bool {
        self.kind() == AnomalyKind::UnreadableAnswer
    }

    /// Whether it says that acknowledged data of a single object is gone.
    pub fn is_loss(&self) -> bool {
        self.kind().is_loss()
    }

    /// The gloss, unless the story already contains it.
    pub fn unsaid(&self) -> Option<&str> {
        let plain = self
            .gloss
            .split_once(':')
            .map_or(&*self.gloss, |(plain, _)| plain);
        (!self.story.contains(plain)).then_some(&self.gloss)
    }
}

/// The story, and the operations that contradict each other, one a line.
impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&printable(&self.story))?;
        let is_shown = |it: &&Involved| self.operations.contains(&it.operation);
        for operation in self.involved.iter().filter(is_shown).take(LISTED_MAX) {
            write!(f, "\n  {}", printable(&operation.to_string()))?;
        }
        match self.operations.len().saturating_sub(LISTED_MAX) {
            0 => Ok(()),
            more => write!(f, "\n  and {}", counted(more as u64, "more operation")),
        }
    }
}

/// One operation had to come before another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edge {
    /// The earlier one.
    pub before: OpId,
    /// The later one.
    pub after: OpId,
    /// Why, in words: `finished 380 ms before the other began`, ...
    pub why: String,
    /// What kind of reason that is.
    #[serde(default)]
    pub kind: EdgeKind,
    /// The key that is the reason, where operations concern several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Value>,
}

/// Why one operation had to come before another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EdgeKind {
    /// The one operation ended before the other began.
    #[default]
    RealTime,
    /// The other found the value that it left.
    ReadsFrom,
    /// The value that it found or left was there before that of the other.
    VersionOrder,
    /// The later transaction overwrote what the earlier one wrote.
    WriteWrite,
    /// The later transaction read what the earlier one wrote.
    WriteRead,
    /// The later transaction overwrote what the earlier one read.
    ReadWrite,
    /// One client did both, in that order.
    Process,
}

/// A linearization that could not be completed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Partial {
    /// The operations that could be put in order, with the state after each.
    pub steps: Vec<PartialStep>,
    /// The operations that had to come next, and why none of them could.
    pub stuck: Vec<Stuck>,
}

/// One step of a [`Partial`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartialStep {
    /// The operation that takes effect.
    pub operation: OpId,
    /// The model's state after it, in words.
    pub state: String,
}

/// An operation that cannot be the next step of a [`Partial`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stuck {
    /// The operation.
    pub operation: OpId,
    /// What forbids it, in words.
    pub why: String,
}

#[cfg(test)]
mod tests {
    use super::Verdict::{self, *};

    #[test]
    fn verdicts_join_to_the_worst() {
        let all = [Valid, NotExercised, Unknown, Invalid, HarnessFailure];
        for (i, a) in all.into_iter().enumerate() {
            for (j, b) in all.into_iter().enumerate() {
                assert_eq!(a.join(b), all[i.max(j)]);
            }
        }
        assert_eq!(all.map(Verdict::exit_code), [0, 3, 2, 1, 255]);
    }
}
