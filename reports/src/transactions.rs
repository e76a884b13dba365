//! What transactions did with some of their keys, in a few words.

use std::collections::BTreeSet;

use partita_checker::Anomaly;
use partita_history::{Operation, Outcome, Value, counted};

/// So many elements of a list are shown: the last, which tell what was missed.
const ELEMENTS_MAX: usize = 6;

/// What matters of transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sight {
    /// These keys; none stands for all.
    pub(crate) keys: BTreeSet<Value>,
    /// Null stands for a list without elements.
    pub(crate) has_lists: bool,
}

/// One part of a transaction.
struct Part<'a> {
    f: &'a str,
    key: &'a Value,
    value: &'a Value,
    /// Is it known what a read found?
    is_known: bool,
}

/// The parts of an operation; none if it is no transaction.
fn parts<'a>(operation: &Operation<'a>) -> Option<Vec<Part<'a>>> {
    let is_known = operation.outcome == Outcome::Ok;
    let value = if is_known {
        operation.output
    } else {
        operation.input
    };
    let (Value::List(parts), "txn") = (value, operation.f) else {
        return None;
    };
    let part = |part: &'a Value| match part {
        Value::List(part) => match &part[..] {
            [Value::Str(f), key, value] => Some(Part {
                f,
                key,
                value,
                is_known,
            }),
            _ => None,
        },
        _ => None,
    };
    parts.iter().map(part).collect()
}

impl Part<'_> {
    fn told(&self, with_key: bool, has_lists: bool) -> String {
        let key = if with_key {
            format!(" {}", self.key)
        } else {
            String::new()
        };
        match (self.f, self.is_known) {
            ("r" | "read", true) if has_lists && self.value.is_null() => format!("read{key} = []"),
            ("r" | "read", true) => format!("read{key} = {}", found(self.value)),
            ("r" | "read", false) => format!("read{key}"),
            ("w" | "write", _) => format!("write{key} = {}", self.value),
            (f, _) => format!("{f}{key} {}", self.value),
        }
    }
}

/// The end of a long list, and anything else whole.
fn found(value: &Value) -> String {
    match value {
        Value::List(elements) if elements.len() > ELEMENTS_MAX => {
            let last = &elements[elements.len() - ELEMENTS_MAX..];
            let last: Vec<String> = last.iter().map(Value::to_string).collect();
            format!("[… {}]", last.join(", "))
        }
        value => value.to_string(),
    }
}

impl Sight {
    /// What a contradiction between transactions is about. If one of them appended, the keys hold lists.
    pub(crate) fn of(anomaly: &Anomaly) -> Sight {
        let appends =
            |part: &Value| matches!(part, Value::List(part) if part.first() == Some(&"append".into()));
        let has_lists = anomaly
            .involved
            .iter()
            .any(|operation| matches!(&operation.argument, Value::List(parts) if parts.iter().any(appends)));
        let edges = anomaly.cycle.iter().chain(&anomaly.edges);
        let keys = edges.filter_map(|edge| edge.key.as_ref());
        Sight {
            keys: keys.chain(&anomaly.key).cloned().collect(),
            has_lists,
        }
    }

    /// What a transaction did, as far as it matters: `read x = [1, 2], append y 3`. None if the operation is no
    /// transaction.
    pub(crate) fn told(&self, operation: &Operation<'_>) -> Option<String> {
        let parts = parts(operation)?;
        let concerns = |part: &&Part<'_>| self.keys.is_empty() || self.keys.contains(part.key);
        let told: Vec<String> = parts
            .iter()
            .filter(concerns)
            .map(|part| part.told(true, self.has_lists))
            .collect();
        let more = if told.len() < parts.len() { ", …" } else { "" };
        Some(match told.is_empty() {
            true => format!("txn of {}", counted(parts.len() as u64, "part")),
            false => format!("{}{more}", told.join(", ")),
        })
    }

    /// What a transaction did with one key, which is not named: `read = [1, 2], append 3`. Empty if nothing.
    pub(crate) fn told_of(&self, operation: &Operation<'_>, key: &Value) -> String {
        let parts = parts(operation).unwrap_or_default();
        let told: Vec<String> = parts
            .iter()
            .filter(|part| part.key == key)
            .map(|part| part.told(false, self.has_lists))
            .collect();
        told.join(", ")
    }

    /// Whether a transaction read or wrote something that matters. Other operations do.
    pub(crate) fn touches(&self, operation: &Operation<'_>) -> bool {
        let concerns = |parts: Vec<Part<'_>>| parts.iter().any(|part| self.keys.contains(part.key));
        self.keys.is_empty() || parts(operation).is_none_or(concerns)
    }
}

/// Whether the operation is a transaction.
pub(crate) fn is_one(operation: &Operation<'_>) -> bool {
    parts(operation).is_some()
}

#[cfg(test)]
mod tests {
    use partita_history::{Call, History};

    use super::*;

    #[test]
    fn a_transaction_is_told_by_the_keys_that_matter() {
        let asked = Value::from_json(r#"[["r","x",null],["append","y",3],["r","z",null]]"#).unwrap();
        let done = r#"[["r","x",[1,2,3,4,5,6,7,8]],["append","y",3],["r","z",null]]"#;
        let history = History::from_calls([
            Call::new(1, 0..1, "txn", asked.clone()).returned(Value::from_json(done).unwrap()),
            Call::new(1, 2..3, "txn", asked).unknown(),
            Call::new(1, 4..5, "write", 7),
        ])
        .unwrap();
        let sight = |keys: &[&str]| Sight {
            keys: keys.iter().map(|&key| key.into()).collect(),
            has_lists: true,
        };
        let of = |id, keys: &[&str]| sight(keys).told(&history.operation(id));
        assert_eq!(
            of(0, &[]).unwrap(),
            "read x = [… 3, 4, 5, 6, 7, 8], append y 3, read z = []"
        );
        assert_eq!(of(0, &["y", "z"]).unwrap(), "append y 3, read z = [], …");
        assert_eq!(of(1, &["x"]).unwrap(), "read x, …");
        assert_eq!(of(1, &["other"]).unwrap(), "txn of 3 parts");
        assert_eq!(of(2, &[]), None);
        assert_eq!(sight(&[]).told_of(&history.operation(0), &"y".into()), "append 3");
        assert!(sight(&["z"]).touches(&history.operation(0)));
        assert!(!sight(&["a"]).touches(&history.operation(0)));
    }
}
