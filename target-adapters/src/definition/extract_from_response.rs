//! Extracts values from responses, and turns them into completions.

mod ordered_map;
mod pointer;

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use partita_history::object::{self, Contents};
use partita_history::{Cause, Value};
use partita_target::{RECOVER, internal::padding};
use serde::Deserialize as _;
use serde_json::Value as Json;

pub(super) use self::pointer::{Condition, Lookup, Pointer, fill_known};
use super::error_heuristics;
use crate::micro_ops::{self, with_reads};
use crate::{Completion, Request, kafka_micro_ops};

/// The signature by which the response to a function is read. A `recover` answers like a `scan`.
pub(super) fn signature_in(object: &str, f: &str) -> object::Signature {
    let is_recovery = (object, f) == (object::ORDERED_MAP.name, RECOVER);
    object::signature_in(object, if is_recovery { "scan" } else { f })
}

/// A response as JSON. Invalid JSON becomes a string.
pub(super) fn json(bytes: &[u8]) -> Json {
    serde_json::from_slice(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).trim().into())
}

/// A status response. Lines such as `Role: leader`, which many programs print, become an object.
pub(super) fn status(bytes: &[u8]) -> Json {
    let parsed = json(bytes);
    let members = parsed
        .as_str()
        .into_iter()
        .flat_map(str::lines)
        .filter_map(|line| {
            let (name, value) = line.split_once(':')?;
            Some((name.trim().to_owned(), Json::from(value.trim())))
        });
    let members: serde_json::Map<_, _> = members.collect();
    if members.is_empty() {
        parsed
    } else {
        members.into()
    }
}

/// Whether it is more than what protobuf gives for a field that nobody has set.
pub(super) fn is_set(value: &Json) -> bool {
    match value {
        Json::Null => false,
        Json::Bool(is_true) => *is_true,
        Json::Number(number) => number.as_f64() != Some(0.0),
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(_) => true,
    }
}

/// A value without quotes.
pub(super) fn text(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// A number, which may be in quotes.
pub(super) fn number(value: &Json) -> Option<u64> {
    value.as_u64().or_else(|| text(value).trim().parse().ok())
}

/// Whether it can be the result of `add` or `remove`: whether the item was new, the count after it, or null.
pub(super) fn is_count(result: &Json) -> bool {
    matches!(value(result), Value::Int(_) | Value::Bool(_) | Value::Null)
}

/// The beginning of an answer, in a line and without secrets. Each text about an answer quotes it through here.
pub(super) fn shown(answer: &[u8]) -> String {
    let answer = partita_secrets::known().hide_beginning(answer, SHOWN_BYTES + 1);
    let text = String::from_utf8_lossy(&answer[..answer.len().min(SHOWN_BYTES)]);
    let cut = if answer.len() > SHOWN_BYTES { CUT } else { "" };
    text.split_whitespace().collect::<Vec<_>>().join(" ") + cut
}

/// How much of an answer is shown.
const SHOWN_BYTES: usize = 200;
/// Stands for the rest of a longer answer.
const CUT: &str = "…";

/// The operation has read something, and the definition does not say how to find it in this answer.
pub(super) fn no_result(request: Request<'_>, answer: &str) -> Completion {
    Completion::unknown(request, Cause::NoResult.error(answer))
}

/// The completion of an operation that happened. `result` is its result, if any, and `raw` the whole response.
pub(super) fn done(object: &str, request: Request<'_>, result: Option<&Json>, raw: &[u8]) -> Completion {
    if object::find(object).is_none() {
        // Only the user's scripts know what it means, so nothing is converted.
        return match result.map(Value::deserialize).transpose() {
            Ok(result) => Completion::ok(result.unwrap_or_default()),
            Err(_) => no_result(request, &shown(raw)),
        };
    }
    if object == object::ORDERED_MAP.name {
        return ordered_map::done(request, result, raw);
    }
    let argument = request.value.clone();
    let result = result.map(value);
    if object == object::LOG.name {
        let result = result.unwrap_or_default();
        let result = match request.f {
            "assign" => kafka_micro_ops::with_committed(&argument, &result).or(Some(argument)),
            _ => kafka_micro_ops::with_results(&argument, &result, true),
        };
        return result.map_or_else(|| no_result(request, &shown(raw)), Completion::ok);
    }
    if object == object::MVCC.name {
        return match (request.f, result) {
            ("watch" | "progress" | "cancel", _) => Completion::ok(Value::Null),
            ("poll", Some(Value::Null)) => Completion::ok(Value::List(Vec::new())),
            // Without its responses, what the stream delivers next would seem to have a gap.
            ("poll" | "range" | "txn", None) => no_result(request, &shown(raw)),
            ("poll", Some(responses @ Value::List(_))) => Completion::ok(responses),
            ("poll", _) => no_result(request, &shown(raw)),
            (_, Some(result @ Value::Map(_))) => Completion::ok(result),
            ("range" | "txn", Some(result)) if !result.is_null() => no_result(request, &shown(raw)),
            // Other results are optional, so an empty body or a word such as `OK` is none.
            (_, Some(Value::Str(_))) if error_heuristics::is_error(&json(raw)) => {
                Completion::unclear(request, shown(raw))
            }
            (_, None | Some(Value::Null | Value::Str(_))) => Completion::ok(Value::Null),
            _ => no_result(request, &shown(raw)),
        };
    }
    if !object::signature(request.f).has_result {
        // `add` and `remove` may also report whether the item was new, or the count after it.
        return Completion::ok(match (request.f, result) {
            // It may be an echo, and as a count it would blame a correct counter.
            (_, Some(result)) if object == object::COUNTER.name && result == argument => argument,
            ("add" | "remove", Some(Value::Int(result))) => Value::pair(argument, result.into()),
            ("add" | "remove", Some(Value::Bool(result))) => Value::pair(argument, i64::from(result).into()),
            _ => argument,
        });
    }
    let contents = object::find(object).map_or(Contents::Item, |object| object.contents);
    let result = match (request.f, result) {
        ("acquire", Some(token @ Value::Int(_))) => token,
        ("generate", Some(id @ (Value::Int(_) | Value::Number(_)))) => id,
        ("generate", Some(Value::Str(id))) if !id.is_empty() => Value::Str(id),
        ("acquire" | "generate", _) => return Completion::unclear(request, shown(raw)),
        (_, None) => return no_result(request, &shown(raw)),
        ("txn", Some(result)) => match with_reads(request, &result) {
            Some(parts) => parts,
            None => return no_result(request, &shown(raw)),
        },
        ("contains", Some(Value::Null)) => Value::Bool(false),
        (_, Some(Value::Null)) if contents == Contents::Items => Value::List(Vec::new()),
        (_, Some(Value::Null)) if contents == Contents::Count => Value::Int(0),
        (_, Some(Value::Null)) if contents == Contents::Balances => return no_result(request, &shown(raw)),
        (_, Some(result)) => result,
    };
    match undecodable(contents, request.f, &result) {
        None => Completion::ok(result),
        Some(_) if raw.len() <= SHOWN_BYTES => Completion::unreadable(raw),
        // The beginning of a long answer would not show it.
        Some(part) => unreadable(part),
    }
}

fn unreadable(part: &Value) -> Completion {
    match part {
        Value::Str(text) => Completion::unreadable(text),
        other => Completion::unreadable(serde_json::to_vec(other).unwrap_or_default()),
    }
}

/// Whether clients write such values. Padded ones are verified later.
pub(super) fn is_item(value: &Value) -> bool {
    matches!(value, Value::Int(_)) || padding::is_padded(value)
}

/// The first part of a result that no client could have written.
fn undecodable<'a>(contents: Contents, f: &str, result: &'a Value) -> Option<&'a Value> {
    let no_int = |value: &&Value| !is_item(value);
    match (contents, f, result) {
        (_, "generate", _) | (_, "contains", Value::Bool(_) | Value::Int(_)) | (_, _, Value::Null) => None,
        (_, "echo", Value::Str(text)) if !text.is_empty() => None,
        (_, "txn", _) => micro_ops::of(result).find_map(|part| match part {
            [Value::Str(f), _, read] if f == "r" => undecodable(contents, "read", read),
            _ => None,
        }),
        (Contents::Items, "read", Value::List(items)) => items.iter().find(no_int),
        (Contents::Balances, _, Value::Map(map)) => {
            map.entries().iter().map(|(_, balance)| balance).find(no_int)
        }
        (Contents::Balances, _, Value::List(pairs)) => pairs
            .iter()
            .find(|pair| !matches!(pair.as_pair(), Some((_, Value::Int(_))))),
        (Contents::Items | Contents::Balances, ..) => Some(result),
        _ => Some(result).filter(no_int),
    }
}

pub(super) const NOT_DONE: &str = "the answer says that it was not done";

/// The completion of a compare-and-set that was refused. The observed value counts as a read if it is valid. Until some refusal
/// `has_observed` a valid value, an invalid one may be a mistake in the definition.
pub(super) fn refused(
    request: Request<'_>,
    observed: Option<&Json>,
    has_observed: &AtomicBool,
) -> Completion {
    let not_done = || Completion::refused(request, NOT_DONE);
    let (Some((from, _)), Some(seen)) = (request.value.as_pair().filter(|_| request.f == "cas"), observed)
    else {
        return not_done();
    };
    let observed = value(seen);
    if is_item(&observed) {
        has_observed.store(true, Relaxed);
    }
    match observed {
        _ if observed == *from => not_done(),
        _ if observed.is_null() || is_item(&observed) => Completion::not_applied(request, observed),
        _ if error_heuristics::is_error(seen) => not_done(),
        _ if has_observed.load(Relaxed) && !error_heuristics::is_absence(seen) && observed != "".into() => {
            unreadable(&observed)
        }
        _ => {
            let seen = shown(seen.to_string().as_bytes());
            Completion::refused(
                request,
                Cause::NoResult.error(format_args!("`observed` is {seen}")),
            )
        }
    }
}

/// Converts JSON to the value that Partita wrote. Many systems store only text, and return numbers in quotes.
pub(super) fn value(json: &Json) -> Value {
    match json {
        Json::String(text) => text
            .trim()
            .parse()
            .map_or_else(|_| padding::unquoted(text).unwrap_or(text).into(), Value::Int),
        Json::Array(items) => Value::List(items.iter().map(value).collect()),
        Json::Object(members) => Value::map(
            members
                .iter()
                .map(|(name, member)| (name.as_str().into(), value(member))),
        ),
        other => Value::deserialize(other).unwrap_or_else(|_| Value::Str(other.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use std::borrow::Cow;

    use serde_json::json;

    use super::*;

    #[test]
    fn pointers_and_conditions_are_read_from_json_and_from_lines() {
        let find = |pointer: &str, answer: &Json| {
            let found = Pointer::parse(pointer).unwrap().find(answer).map(Cow::into_owned);
            found.as_ref().map(text)
        };
        let answer = json!({ "kvs": [{ "value": "Nw==" }], "leader": "9", "id": 9, "up": true });
        assert_eq!(find("/kvs/0/value:base64", &answer).as_deref(), Some("7"));
        assert_eq!(find("/kvs/1/value", &answer), None);
        let holds = |condition: &str, answer: &Json| Condition::parse(condition).unwrap().holds(answer);
        assert!(holds("/leader = /id", &answer) && holds("/up", &answer) && !holds("/none", &answer));
        let lines = status(b"Name: D\nRole: leader\nTerm: 3\n");
        assert!(holds("/Role = leader", &lines) && !holds("/Role = follower", &lines));
        assert_eq!(find("/Term", &lines).as_deref(), Some("3"));
        assert!(Pointer::parse("value").unwrap_err().contains("begins with `/`"));
    }
}
