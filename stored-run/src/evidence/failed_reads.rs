//! The final reads that were not answered: which keys, at which nodes, and with which error.

use std::collections::{BTreeMap, BTreeSet};

use crate::measures::is_answer;
use partita_history::{EventType, History, OpEvent, Operation, Outcome, Value};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::history_queries::written;

/// How many keys are named.
const KEYS_MAX: usize = 3;

type Keys = BTreeMap<Option<Value>, Failures>;

/// Tracks the failures among the final reads.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FailedReads {
    /// The failures since each key was last answered.
    #[serde(serialize_with = "as_pairs", deserialize_with = "from_pairs")]
    keys: Keys,
    /// How many operations succeeded.
    pub succeeded: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Failures {
    functions: BTreeSet<String>,
    nodes: BTreeSet<String>,
    errors: BTreeMap<String, u64>,
}

/// The keys of a JSON object could only be texts.
fn as_pairs<S: Serializer>(keys: &Keys, to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(keys)
}

fn from_pairs<'de, D: Deserializer<'de>>(from: D) -> Result<Keys, D::Error> {
    Ok(Vec::deserialize(from)?.into_iter().collect())
}

impl FailedReads {
    /// An operation began or ended.
    pub fn note(&mut self, event: &OpEvent) {
        match event.kind {
            EventType::Invoke => {}
            EventType::Ok => {
                self.succeeded += 1;
                self.keys.remove(&event.key);
            }
            EventType::Fail | EventType::Info => {
                let failures = self.keys.entry(event.key.clone()).or_default();
                failures.functions.insert(event.f.clone());
                failures.nodes.extend(event.node.clone());
                let (observed, error) = (event.observed.is_some(), event.error.is_some());
                let error = match event.kind == EventType::Fail && is_answer(Outcome::Fail, observed, error) {
                    true => format!("`{}` was refused", event.f),
                    false => event.error.clone().unwrap_or_else(|| "no answer".into()),
                };
                *failures.errors.entry(error).or_default() += 1;
            }
        }
    }

    /// Whether no key is left whose last read failed.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Whether the calls that fail now have never succeeded. The client is then as likely to be at fault as the system: it may
    /// not understand "no such key", for example. But that is no excuse if the key was written, and others can be read.
    pub fn never_succeeded(&self, history: &History) -> bool {
        let is_unread = |operation: &Operation<'_>| {
            let failures = self.keys.get(&operation.key.cloned());
            failures.is_some_and(|failures| failures.functions.contains(operation.f))
        };
        let succeeded = || history.operations().filter(|it| it.outcome == Outcome::Ok);
        let finds_values = BTreeSet::from_iter(succeeded().filter(|it| !it.output.is_null()).map(|it| it.f));
        let has_lost = |write: &Operation<'_>| {
            let failures = self
                .keys
                .get(&write.key.cloned())
                .filter(|_| written(write).is_some());
            failures.is_some_and(|it| it.functions.iter().all(|f| finds_values.contains(&**f)))
        };
        !self.keys.is_empty() && !succeeded().any(|it| is_unread(&it) || has_lost(&it))
    }

    /// Whether only `dequeue` fails, and has never said that a queue is empty. Its error may then mean just that.
    pub fn may_mean_empty(&self, history: &History) -> bool {
        let mut functions = self.keys.values().flat_map(|failures| &failures.functions);
        let is_empty =
            |it: Operation<'_>| it.f == "dequeue" && it.outcome == Outcome::Ok && it.output.is_null();
        !self.keys.is_empty() && functions.all(|f| f == "dequeue") && !history.operations().any(is_empty)
    }

    /// What could not be read, as a clause.
    pub fn describe(&self) -> String {
        let name = |key: &Value| match key {
            Value::Str(name) => name.clone(),
            other => other.to_string(),
        };
        let keys: Vec<String> = self.keys.keys().flatten().map(name).collect();
        let mut words = match keys.as_slice() {
            [] => "not everything that was used could be read".to_owned(),
            [key] => format!("key {key} could not be read"),
            keys if keys.len() <= KEYS_MAX => format!("keys {} could not be read", keys.join(", ")),
            keys => format!(
                "keys {} and {} more could not be read",
                keys[..KEYS_MAX].join(", "),
                keys.len() - KEYS_MAX
            ),
        };
        let nodes: BTreeSet<&String> = self.keys.values().flat_map(|key| &key.nodes).collect();
        if !nodes.is_empty() {
            let nodes: Vec<&str> = nodes.into_iter().map(String::as_str).collect();
            words += &format!(" at {}", nodes.join(", "));
        }
        let mut errors: BTreeMap<&str, u64> = BTreeMap::new();
        for (error, count) in self.keys.values().flat_map(|key| &key.errors) {
            *errors.entry(error).or_default() += count;
        }
        let all: u64 = errors.values().sum();
        if let Some((error, count)) = errors.into_iter().max_by_key(|(_, count)| *count) {
            words += &format!("; {count} of {all} tries ended with: {error}");
        }
        words
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_names_the_keys_that_are_still_unread_their_nodes_and_the_most_frequent_error() {
        let mut unread = FailedReads::default();
        for (kind, key, node, error) in [
            (EventType::Info, "r0", "n3", Some("timed out")),
            (EventType::Ok, "r0", "n1", None),
            (EventType::Fail, "r1", "n1", Some("no quorum")),
            (EventType::Info, "r1", "n2", Some("timed out")),
            (EventType::Fail, "r1", "n2", Some("no quorum")),
        ] {
            unread.note(&OpEvent {
                key: Some(key.into()),
                node: Some(node.into()),
                error: error.map(str::to_owned),
                ..OpEvent::new(0, kind, "read", Value::Null)
            });
        }
        assert_eq!(
            unread.describe(),
            "key r1 could not be read at n1, n2; 2 of 3 tries ended with: no quorum"
        );
    }
}
