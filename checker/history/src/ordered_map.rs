//! The calls on an [ordered map](crate::object::ORDERED_MAP): their parameters, and how a person reads and writes them.
//!
//! In a history, the argument of a call is a map from the names of its parameters, such as `{"space": "s1", "key": "a"}`. People
//! get `get("s1", "a")`. The key of an operation names the whole store, or one test case of it.

use crate::Value;
use crate::object::ORDERED_MAP;

/// Not a call of a client: the store's process has ended in any way, and another has taken its place.
pub const RESTART: &str = "restart";
/// Not a call of a client: the store was closed cleanly, and opened again.
pub const REOPEN: &str = "reopen";
/// The process number under which a run records both. No client gets that far.
pub const RESTARTER: u64 = 1_000_000_000;

/// What people call a process: `client 4`, or `restarts` for [`RESTARTER`].
pub fn process_name(process: u64) -> String {
    match process {
        RESTARTER => "restarts".to_owned(),
        client => format!("client {client}"),
    }
}
/// Makes a call that must change nothing. Its parameter `call` is the user's name for it.
pub const MAINTAIN: &str = "maintain";

/// The parameter that a store without spaces lacks.
pub const SPACE: &str = "space";

/// The functions that change the map.
pub const WRITES: [&str; 9] = [
    "put",
    "delete",
    "batch",
    "load",
    "delete-range",
    "clear",
    "create-space",
    "drop-space",
    "multi-batch",
];

/// The member of a restart's argument that lists the writes which may bypass the store's log.
pub const BYPASS_LOG: &str = "bypass_log";

/// Whether a write may survive the restart with this argument, though earlier writes are lost. Unless the argument says otherwise,
/// those may that engines commonly keep in files of their own.
pub fn may_bypass_log(restart: &Value, f: &str) -> bool {
    match restart.member(BYPASS_LOG) {
        Value::List(calls) => calls.iter().any(|it| matches!(it, Value::Str(it) if it == f)),
        _ => matches!(f, "load" | "create-space" | "drop-space"),
    }
}

/// The parameters of a function, in their order; `None` if there is no such function.
pub fn parameters(f: &str) -> Option<&'static [&'static str]> {
    Some(match f {
        "put" => &[SPACE, "key", "value"],
        "get" | "delete" => &[SPACE, "key"],
        "batch" | "load" => &[SPACE, "value"],
        "range" | "reverse-range" | "delete-range" => &[SPACE, "from", "to"],
        "scan" | "clear" | "create-space" | "drop-space" => &[SPACE],
        "snapshot" | "release" => &["snapshot"],
        "snapshot-get" => &[SPACE, "snapshot", "key"],
        "snapshot-scan" => &[SPACE, "snapshot"],
        "multi-batch" => &["value"],
        MAINTAIN => &["call"],
        "spaces" | "sync" | RESTART | REOPEN => &[],
        _ => return None,
    })
}

/// The argument with these values for the parameters of `f`. Null leaves a parameter out.
pub fn argument(f: &str, values: impl IntoIterator<Item = Value>) -> Value {
    let named = parameters(f).unwrap_or_default().iter().zip(values);
    let given = named.filter(|(_, value)| !value.is_null());
    let members = Vec::from_iter(given.map(|(&name, value)| (name.into(), value)));
    match members.is_empty() {
        true => Value::Null,
        false => Value::map(members),
    }
}

/// A call as in `put("s1", "a", 7)`.
pub fn written(f: &str, argument: &Value) -> String {
    let values = parameters(f).unwrap_or_default().iter();
    let values = values.filter_map(|name| serde_json::to_string(argument.get(name)?).ok());
    format!("{f}({})", Vec::from_iter(values).join(", "))
}

/// The function and the argument of a call that was [`written`].
///
/// # Errors
/// What was expected instead.
pub fn parse(text: &str) -> Result<(&'static str, Value), String> {
    let call = text.trim().strip_suffix(')').and_then(|it| it.split_once('('));
    let (name, values) = call.ok_or("expected a call, as in put(\"a\", 1)")?;
    let mut known = ORDERED_MAP.functions.iter().copied().chain([REOPEN, MAINTAIN]);
    let f = known
        .find(|&f| f == name)
        .ok_or_else(|| format!("an ordered map has no `{name}`"))?;
    let values = Value::from_json(&format!("[{values}]")).map_err(|_| "expected its arguments in JSON")?;
    let (names, values) = (parameters(f).unwrap_or_default(), values.items());
    let lacks_space = names.first() == Some(&SPACE) && values.len() + 1 == names.len();
    if (values.len() != names.len() && !lacks_space) || values.contains(&Value::Null) {
        return Err(format!("expected {f}({})", names.join(", ")));
    }
    let no_space = lacks_space.then_some(Value::Null);
    Ok((f, argument(f, no_space.into_iter().chain(values.iter().cloned()))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_read_as_it_is_written() {
        for text in [
            r#"put("s1", "a", 7)"#,
            r#"put("a", 7)"#,
            r#"batch([["a",1],["b",null]])"#,
            r#"snapshot-get("s2", 1, "a")"#,
            r#"maintain("flush")"#,
            "clear()",
            "reopen()",
        ] {
            let (f, argument) = parse(text).unwrap();
            assert_eq!(written(f, &argument), text);
        }
        assert_eq!(parse(r#"get("a")"#).unwrap().1.member("key"), &"a".into());
        assert!(ORDERED_MAP.functions.iter().all(|f| parameters(f).is_some()));
        for (text, expected) in [
            ("put", "expected a call"),
            ("putt(1)", "has no `putt`"),
            ("put(a, 1)", "in JSON"),
            ("put(1)", "expected put(space, key, value)"),
        ] {
            assert!(parse(text).unwrap_err().contains(expected), "{text}");
        }
    }
}
