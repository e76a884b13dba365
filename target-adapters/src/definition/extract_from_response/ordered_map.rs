//! Turns what a store answers to a call on an ordered map into the result that the history has.

use partita_history::{Value, object};
use partita_target::RECOVER;
use serde_json::Value as Json;

use super::{SHOWN_BYTES, is_item, no_result, shown, signature_in, value};
use crate::{Completion, Request};

/// The completion of a call that happened. `raw` is the whole response.
pub(super) fn done(request: Request<'_>, result: Option<&Json>, raw: &[u8]) -> Completion {
    if !signature_in(object::ORDERED_MAP.name, request.f).has_result {
        return Completion::ok(request.value.clone());
    }
    let Some(result) = result else {
        return no_result(request, &shown(raw));
    };
    if request.f == RECOVER {
        return recovered(request, result, raw);
    }
    let understood = match (request.f, result) {
        ("get" | "snapshot-get", _) => Some(value(result)).filter(|it| it.is_null() || is_item(it)),
        // Go writes an empty list so.
        (_, Json::Null) => Some(Value::List(Vec::new())),
        ("spaces", Json::Array(names)) => names.iter().map(text).collect::<Option<_>>().map(Value::List),
        (_, Json::Array(entries)) => entries.iter().map(entry).collect::<Option<_>>().map(Value::List),
        _ => None,
    };
    if let Some(result) = understood {
        return Completion::ok(result);
    }
    let is_wrong = |it: &&Json| request.f != "spaces" && entry(it).is_none();
    match result.as_array().and_then(|all| all.iter().find(is_wrong)) {
        // The beginning of a long answer would not show it.
        Some(wrong) if raw.len() > SHOWN_BYTES => Completion::unreadable(wrong.to_string()),
        _ => Completion::unreadable(raw),
    }
}

fn recovered(request: Request<'_>, result: &Json, raw: &[u8]) -> Completion {
    let spaces = match result {
        Json::Object(spaces) => Vec::from_iter(spaces.iter().map(|(name, it)| (name.as_str().into(), it))),
        entries => vec![(Value::Null, entries)],
    };
    let mut pairs = Vec::new();
    for (space, entries) in spaces {
        let scanned = done(Request { f: "scan", ..request }, Some(entries), raw);
        if scanned.value.as_unreadable().is_some() {
            return scanned;
        }
        pairs.push(Value::pair(space, scanned.value));
    }
    Completion::ok(Value::List(pairs))
}

fn text(json: &Json) -> Option<Value> {
    json.as_str().map(Value::from)
}

fn entry(json: &Json) -> Option<Value> {
    let (key, stored) = match json {
        Json::Array(pair) if pair.len() == 2 => (&pair[0], &pair[1]),
        _ => (json.get("key")?, json.get("value")?),
    };
    Some(Value::pair(text(key)?, Some(value(stored)).filter(is_item)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_pairs_or_objects_and_anything_that_nobody_wrote_is_unreadable() {
        let result = |f, raw: &str| {
            let request = Request {
                f,
                key: None,
                value: &Value::Null,
            };
            let completion = done(request, Some(&serde_json::from_str(raw).unwrap()), raw.as_bytes());
            serde_json::to_string(&completion.value).unwrap()
        };
        assert_eq!(
            result("scan", r#"[["a","1"],{"key":"b","value":2}]"#),
            r#"[["a",1],["b",2]]"#
        );
        assert_eq!([result("range", "null"), result("get", "null")], ["[]", "null"]);
        assert_eq!(result(RECOVER, r#"[["a",1]]"#), r#"[[null,[["a",1]]]]"#);
        assert_eq!(
            result(RECOVER, r#"{"s1":[["a","1"]],"s2":null}"#),
            r#"[["s1",[["a",1]]],["s2",[]]]"#
        );
        let long = format!(r#"[{}["b",0.5]]"#, r#"["a",1],"#.repeat(100));
        assert_eq!(result("scan", &long), r#"{"unreadable":"[\"b\",0.5]"}"#);
        for (f, raw) in [
            ("scan", r#"[["a",null]]"#),
            ("scan", r#"[["a","x"]]"#),
            (RECOVER, r#"{"s1":7}"#),
            ("get", "[1]"),
            ("spaces", "7"),
        ] {
            assert!(result(f, raw).contains("unreadable"), "{raw}");
        }
    }
}
