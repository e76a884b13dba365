//! Notices nodes that acknowledge `commit_offsets` and keep nothing. No verdict shows that, as consumers only poll again.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::Value;

/// Only offsets above 0 count: a map in Go gives 0 for a key that it lacks.
#[derive(Debug, Default)]
pub(super) struct CommittedOffsets {
    /// By node: the keys whose commit it has acknowledged.
    keys: BTreeMap<String, BTreeSet<Value>>,
    /// The first node that was asked for one of those.
    asked: Option<String>,
    has_any_come_back: bool,
}

impl CommittedOffsets {
    pub(super) fn acknowledged(&mut self, node: &str, offsets: &BTreeMap<Value, i64>) {
        if !self.has_any_come_back {
            let keys = offsets
                .iter()
                .filter(|(_, offset)| **offset > 0)
                .map(|(key, _)| key.clone());
            self.keys.entry(node.to_owned()).or_default().extend(keys);
        }
    }

    /// Whether a node has acknowledged the commit of one of these keys.
    pub(super) fn knows_any(&self, node: &str, keys: &[Value]) -> bool {
        self.keys
            .get(node)
            .is_some_and(|known| keys.iter().any(|key| known.contains(key)))
    }

    /// Takes an answer to `list_committed_offsets`. `knew` is from before the request.
    pub(super) fn listed(&mut self, node: &str, knew: bool, offsets: &[(Value, Value)]) {
        self.has_any_come_back |= offsets
            .iter()
            .any(|(_, offset)| matches!(offset, Value::Int(1..)));
        if knew {
            self.asked.get_or_insert_with(|| node.to_owned());
        }
    }

    pub(super) fn note(&self) -> Option<String> {
        let node = self.asked.as_ref().filter(|_| !self.has_any_come_back)?;
        Some(format!(
            "node {node} acknowledged `commit_offsets`, but no committed offset ever came back from \
             `list_committed_offsets`. Maelstrom lets that pass, but a new consumer would get every message again."
        ))
    }
}
