//! The calls of a test case on lists, sets or registers: how they are drawn, written and read. Unlike a call on a map, each has a key.

use partita_generator::{Op, Random};
use partita_history::Value;
use rand::RngExt;
use rand::seq::IndexedRandom;

/// The functions that store a new item. Each of these objects has one.
pub const STORING: [&str; 3] = ["append", "add", "write"];
/// The function that reads a whole object.
pub const READ: &str = "read";
/// Each function, its weight, and its parameters after the key.
const FUNCTIONS: [(&str, u32, &[&str]); 7] = [
    ("append", 8, &["value"]),
    ("add", 8, &["value"]),
    ("write", 8, &["value"]),
    ("remove", 4, &["value"]),
    ("cas", 4, &["from", "to"]),
    ("contains", 2, &["value"]),
    (READ, 2, &[]),
];
/// Each key takes a call whenever the store is read, so there are few.
const KEYS_MAX: usize = 8;
/// There is at least one key for this many calls, or an object would outgrow what `--value-size` allows for.
const CALLS_PER_KEY: usize = 100;

/// Whether these are the functions of such an object.
pub(super) fn is_offered(offered: &[&str]) -> bool {
    offered.contains(&READ)
}

pub(super) fn key(at: usize) -> Value {
    Value::Str(format!("k{}", at + 1))
}

/// Draws `calls` calls on about `keys` keys.
pub(super) fn draw(offered: &[&str], calls: usize, keys: usize, rng: &mut Random) -> Vec<Op> {
    let mut functions = FUNCTIONS.to_vec();
    functions.retain(|(f, ..)| offered.contains(f) && (STORING.contains(f) || rng.random()));
    let keys = rng
        .random_range(1..=keys.min(KEYS_MAX))
        .max(calls.div_ceil(CALLS_PER_KEY));
    let mut stored = vec![Vec::new(); keys];
    let call = |number: i64| {
        let (at, new) = (rng.random_range(0..keys), Value::Int(number));
        let f = functions.choose_weighted(rng, |it| it.1).ok()?.0;
        let value = match f {
            READ => Value::Null,
            "remove" | "contains" => stored[at].choose(rng).cloned()?,
            "cas" => Value::pair(stored[at].last().cloned()?, new.clone()),
            _ => new.clone(),
        };
        stored[at].extend((f == "cas" || STORING.contains(&f)).then_some(new));
        Some(Op::new(f, key(at), value))
    };
    (1..).take(calls).filter_map(call).collect()
}

/// A call as in `append("k1", 3)`; `None` if it is not on such an object.
pub fn written(op: &Op) -> Option<String> {
    let key = op
        .key
        .as_ref()
        .filter(|_| FUNCTIONS.iter().any(|it| it.0 == op.f))?;
    let values = match &op.value {
        Value::Null | Value::List(_) => op.value.items(),
        value => std::slice::from_ref(value),
    };
    let text = |value: &Value| match value {
        Value::Str(text) => format!("{text:?}"),
        Value::Null => "null".to_owned(),
        other => other.to_string(),
    };
    Some(format!(
        "{}({})",
        op.f,
        Vec::from_iter([key].into_iter().chain(values).map(text)).join(", ")
    ))
}

/// The call that was [`written`], or what was expected instead; `None` if no such object has its function.
pub fn parse(text: &str) -> Option<Result<Op, String>> {
    let (name, values) = text.trim().strip_suffix(')')?.split_once('(')?;
    let (f, _, names) = FUNCTIONS.into_iter().find(|it| it.0 == name)?;
    let values = Value::from_json(&format!("[{values}]")).unwrap_or_default();
    let is_word = |key: &str| !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric());
    let op = match values.items() {
        [Value::Str(key), rest @ ..] if is_word(key) && rest.len() == names.len() => {
            let value = match rest {
                [] => Some(Value::Null),
                [value @ Value::Int(0..)] => Some(value.clone()),
                [Value::Null | Value::Int(0..), Value::Int(0..)] => Some(Value::List(rest.to_vec())),
                _ => None,
            };
            value.map(|value| Op::new(f, key.as_str().into(), value))
        }
        _ => None,
    };
    Some(op.ok_or_else(|| {
        let names = [&["key"], names].concat().join(", ");
        format!(
            "expected {f}({names}); a key is a text of letters and digits, and a value is an integer from 0"
        )
    }))
}
