//! What became of one element, message or other item.

use std::fmt;

use partita_history::{OpId, Operation, Value};
use serde::{Deserialize, Serialize};

use super::series::ended;
use crate::prose::node_or_client;

/// What became of an item, the worst first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Fate {
    /// The item is gone, and no operation can have removed it.
    Lost,
    /// The item is a result that the acknowledged changes can't add up to.
    Impossible,
    /// The item is missing, and the check can't tell whether for good.
    LateOrLost,
    /// The item was seen more often than it was added.
    Duplicated,
    /// The item was seen, and no operation can have added it.
    Unexpected,
    /// The item was seen after it was removed.
    Returned,
    /// The item went in earlier than another, and did not come out before it.
    PassedOver,
    /// The item was not seen when it was there, and seen later.
    Late,
    /// Nothing shows whether it is still there.
    #[default]
    Unaccounted,
    /// A removal may have taken it.
    Removed,
    /// The item arrived, and stayed or was delivered.
    Ok,
}

impl Fate {
    /// Whether it says that acknowledged data is or may be gone. No valid result has such an item.
    pub fn is_loss(self) -> bool {
        matches!(self, Fate::Lost | Fate::Impossible | Fate::LateOrLost)
    }
}

impl fmt::Display for Fate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Fate::Lost => "lost",
            Fate::Impossible => "impossible",
            Fate::LateOrLost => "late or lost",
            Fate::Duplicated => "duplicated",
            Fate::Unexpected => "unexpected",
            Fate::Returned => "back after its removal",
            Fate::PassedOver => "passed over",
            Fate::Late => "missing for a while",
            Fate::Unaccounted => "not accounted for",
            Fate::Removed => "removed",
            Fate::Ok => "ok",
        })
    }
}

/// An item, and the operations that show what became of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Item {
    /// The key of its object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<Value>,
    /// The item itself.
    pub value: Value,
    /// What became of it.
    pub fate: Fate,
    /// The operation that added it, or seems to have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub added: Option<OpId>,
    /// The first operation that contradicts that. With one, it gets a row in the table under an anomaly of its key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contradicted_by: Option<OpId>,
    /// How many operations do, if several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contradictions: Option<usize>,
    /// The operation that saw it last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seen: Option<OpId>,
    /// A remark for the table, as a clause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// When it was acknowledged or first seen. With a time, a loss is marked in the chart and listed under its fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_ns: Option<u64>,
    /// The lanes of the chart in which a loss is marked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// How long it took to become stable, or to be lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latency_ms: Option<u64>,
    /// How many copies of it were seen, if too many.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copies: Option<usize>,
}

impl Item {
    /// An item of which nothing more is known yet.
    pub fn new(key: Option<&Value>, value: Value, fate: Fate) -> Item {
        Item {
            key: key.cloned(),
            value,
            fate,
            ..Item::default()
        }
    }

    /// Places it in the chart: at the end of this operation, in the lane of its node.
    #[must_use]
    pub fn at(self, operation: &Operation<'_>) -> Item {
        Item {
            time_ns: Some(ended(operation)),
            nodes: vec![node_or_client(operation)],
            ..self
        }
    }
}

/// The number of items of one key that have one fate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ItemCount {
    /// The key of their object.
    pub key: Option<Value>,
    /// What became of them.
    pub fate: Fate,
    /// How many they are.
    pub count: usize,
}
