//! The fields that Jepsen's Kafka tests put beside an operation's value. A history keeps only values, so they move there.

use crate::Value;

const REBALANCES: &str = "rebalance-log";
const SEEK: &str = "seek-to-beginning?";
/// How long a poll may wait, which does not affect what it may return.
const WAIT: &str = "poll-ms";

pub(super) fn is_one(name: &str) -> bool {
    name == REBALANCES || name == SEEK || name == WAIT
}

/// The value with the field in it: the step `["rebalance", keys]`, or `{"keys": keys, "seek-to-beginning": true}`.
pub(super) fn merge(value: &Value, name: &str, field: &Value) -> Value {
    match (value, name, field) {
        (_, SEEK, Value::Bool(true)) => Value::map([
            ("keys".into(), value.clone()),
            ("seek-to-beginning".into(), true.into()),
        ]),
        (Value::List(steps), REBALANCES, Value::List(events)) if !events.is_empty() => {
            let members = events.iter().flat_map(|event| match event {
                Value::Map(event) => event.entries(),
                _ => &[],
            });
            let keys = members.flat_map(|member| match member {
                (Value::Str(name), Value::List(keys)) if name == "keys" => &keys[..],
                _ => &[],
            });
            let step = Value::pair("rebalance".into(), Value::List(keys.cloned().collect()));
            Value::List(steps.iter().cloned().chain([step]).collect())
        }
        _ => value.clone(),
    }
}
