//! The requests and responses of `POST /v1/op` on Partita's own servers.

use std::collections::BTreeMap;

use partita_history::Value;
use serde::{Deserialize, Serialize};

use crate::{Completion, Request, micro_ops};

/// An operation, as the servers read it.
#[derive(Serialize)]
pub(super) struct Op<'a> {
    f: &'a str,
    #[serde(rename = "type")]
    kind: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a Value>,
    #[serde(flatten)]
    arguments: BTreeMap<&'a str, Value>,
}

/// Any response of the servers.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct OpResponse {
    #[serde(deserialize_with = "crate::http::present")]
    value: Option<Value>,
    swapped: Option<bool>,
    #[serde(deserialize_with = "crate::http::present")]
    observed: Option<Value>,
    acquired: Option<bool>,
    released: Option<bool>,
    holder: Option<String>,
    token: Option<i64>,
    pub(super) error: Option<String>,
    pub(super) message: Option<String>,
    pub(super) leader: Option<String>,
}

/// The operation for the servers. `owner` is who holds the lock that it may acquire.
pub(super) fn op<'a>(object: &'a str, request: Request<'a>, owner: &'a str) -> Op<'a> {
    let arguments = match (request.f, request.value.as_pair()) {
        ("cas", Some((from, to))) => [("from", from.clone()), ("to", to.clone())].into(),
        ("read" | "dequeue" | "peek" | "cas", _) => [].into(),
        ("acquire", _) => [("owner", owner.into())].into(),
        ("release", _) => [("token", request.value.clone())].into(),
        ("generate", _) => [("value", Value::Int(1))].into(),
        ("txn", _) => [("value", micro_ops::in_group(request))].into(),
        _ => [("value", request.value.clone())].into(),
    };
    Op {
        f: if request.f == "generate" { "add" } else { request.f },
        kind: match object {
            // A list is stored in a register.
            "list" | "multi-register" | "multi-list" | "write-once-register" => "register",
            // A counter gives each count once.
            "ids" => "counter",
            object => object,
        },
        key: (request.f != "txn").then(|| request.key.unwrap_or(&Value::Null)),
        arguments,
    }
}

/// The completion for a response with status 200; `None` if it does not fit the operation.
pub(super) fn done(object: &str, request: Request<'_>, answer: OpResponse) -> Option<Completion> {
    let ok = |value| Some(Completion::ok(value));
    match (object, request.f) {
        ("register" | "list", "write" | "append") | ("queue", "enqueue") => ok(request.value.clone()),
        ("register", "cas") if answer.swapped? => ok(request.value.clone()),
        ("register", "cas") => Some(Completion::not_applied(request, answer.observed?)),
        // Whether it changed anything, or what the count was after it.
        ("set", "add" | "remove") | ("counter", "add") => {
            ok(Value::pair(request.value.clone(), answer.value?))
        }
        ("lock", "acquire") if answer.acquired? => ok(Value::Int(answer.token?)),
        // The checker does not need the holder, but it helps to free the lock of a dead client.
        ("lock", "acquire") => Some(Completion {
            error: answer.holder.map(|holder| format!("held by {holder}")),
            ..Completion::not_applied(request, Value::Int(answer.token?))
        }),
        ("lock", "release") if answer.released? => ok(request.value.clone()),
        ("lock", "release") => Some(Completion::not_applied(
            request,
            answer.token.map_or(Value::Null, Value::Int),
        )),
        ("multi-register" | "multi-list", "txn") if answer.swapped == Some(false) => {
            Some(Completion::not_applied(request, answer.observed?))
        }
        ("multi-register" | "multi-list", "txn") => ok(micro_ops::with_reads(request, &answer.value?)?),
        _ => ok(answer.value?),
    }
}

#[cfg(test)]
mod tests {
    use partita_history::Outcome;

    use super::*;

    fn value(json: &str) -> Value {
        serde_json::from_str(json).expect(json)
    }

    /// The operation as the servers get it, and the outcome and value of an answer.
    fn exchange(
        object: &str,
        f: &str,
        key: &str,
        argument: &str,
        answer: &str,
    ) -> (String, Option<(Outcome, String)>) {
        let (key, argument) = (value(key), value(argument));
        let request = Request {
            f,
            key: Some(&key),
            value: &argument,
        };
        let sent = serde_json::to_string(&op(object, request, "me")).expect("JSON");
        let answer = serde_json::from_str(answer).expect(answer);
        let done = done(object, request, answer);
        let done = done.map(|completion| {
            let value = completion.observed.unwrap_or(completion.value);
            (completion.outcome, serde_json::to_string(&value).expect("JSON"))
        });
        (sent, done)
    }

    #[test]
    fn every_function_is_asked_and_understood_as_the_models_want_it() {
        use Outcome::{Fail, Ok};
        let rows = [
            ("register", "read", "null", r#"{"value":null}"#, Ok, "null"),
            ("register", "write", "1", "{}", Ok, "1"),
            ("register", "cas", "[1,2]", r#"{"swapped":true}"#, Ok, "[1,2]"),
            (
                "register",
                "cas",
                "[1,2]",
                r#"{"swapped":false,"observed":null}"#,
                Fail,
                "null",
            ),
            // A proposer gets the decided value, which may be another client's.
            ("write-once-register", "propose", "1", r#"{"value":2}"#, Ok, "2"),
            (
                "write-once-register",
                "read",
                "null",
                r#"{"value":null}"#,
                Ok,
                "null",
            ),
            ("list", "append", "1", "{}", Ok, "1"),
            ("list", "read", "null", r#"{"value":[1]}"#, Ok, "[1]"),
            ("set", "add", "5", r#"{"value":1}"#, Ok, "[5,1]"),
            ("set", "remove", "5", r#"{"value":0}"#, Ok, "[5,0]"),
            ("set", "contains", "5", r#"{"value":0}"#, Ok, "0"),
            ("set", "read", "null", r#"{"value":[5]}"#, Ok, "[5]"),
            ("counter", "add", "2", r#"{"value":7}"#, Ok, "[2,7]"),
            ("counter", "read", "null", r#"{"value":7}"#, Ok, "7"),
            ("queue", "enqueue", "1", "{}", Ok, "1"),
            ("queue", "dequeue", "null", r#"{"value":1}"#, Ok, "1"),
            ("queue", "dequeue", "null", r#"{"value":null}"#, Ok, "null"),
            (
                "lock",
                "acquire",
                "null",
                r#"{"acquired":true,"token":3}"#,
                Ok,
                "3",
            ),
            (
                "lock",
                "acquire",
                "null",
                r#"{"acquired":false,"holder":"a","token":2}"#,
                Fail,
                "2",
            ),
            ("lock", "release", "3", r#"{"released":true}"#, Ok, "3"),
            (
                "lock",
                "release",
                "3",
                r#"{"released":false,"holder":null}"#,
                Fail,
                "null",
            ),
            (
                "multi-register",
                "txn",
                r#"[["r","x",null],["w","y",1]]"#,
                r#"{"value":[["r","k/x",7],["w","k/y",1]]}"#,
                Ok,
                r#"[["r","x",7],["w","y",1]]"#,
            ),
            (
                "multi-register",
                "txn",
                r#"[["if","x",7],["w","y",1]]"#,
                r#"{"swapped":false,"observed":8}"#,
                Fail,
                "8",
            ),
            (
                "multi-list",
                "txn",
                r#"[["append","x",1],["r","x",null]]"#,
                r#"{"value":[["append","k/x",1],["r","k/x",[1]]]}"#,
                Ok,
                r#"[["append","x",1],["r","x",[1]]]"#,
            ),
            ("ids", "generate", "null", r#"{"value":7}"#, Ok, "7"),
        ];
        for (object, f, argument, answer, outcome, expected) in rows {
            let (_, done) = exchange(object, f, r#""k""#, argument, answer);
            assert_eq!(done, Some((outcome, expected.to_owned())), "{object} {f}");
            let (_, done) = exchange(object, f, r#""k""#, argument, "{}");
            let needs_none = matches!(f, "write" | "append" | "enqueue");
            assert_eq!(done.is_some(), needs_none, "{object} {f} without a result");
        }
        // Those of accounts are made of transactions.
        let asked = super::super::STORE
            .iter()
            .filter(|object| object.name != "accounts");
        for (object, functions) in asked.map(|object| (object.name, object.functions)) {
            for f in functions {
                assert!(
                    f == &"peek" || rows.iter().any(|row| (row.0, row.1) == (object, *f)),
                    "{object} {f}"
                );
            }
        }
    }

    #[test]
    fn operations_are_written_as_the_servers_read_them() {
        let sent = |object, f, argument| exchange(object, f, r#""k""#, argument, "{}").0;
        assert_eq!(
            sent("register", "cas", "[null,2]"),
            r#"{"f":"cas","type":"register","key":"k","from":null,"to":2}"#
        );
        assert_eq!(
            sent("set", "add", "5"),
            r#"{"f":"add","type":"set","key":"k","value":5}"#
        );
        assert_eq!(
            sent("queue", "dequeue", "null"),
            r#"{"f":"dequeue","type":"queue","key":"k"}"#
        );
        assert_eq!(
            sent("lock", "acquire", "null"),
            r#"{"f":"acquire","type":"lock","key":"k","owner":"me"}"#
        );
        assert_eq!(
            sent("ids", "generate", "null"),
            r#"{"f":"add","type":"counter","key":"k","value":1}"#
        );
        assert_eq!(
            sent("multi-register", "txn", r#"[["r","x",null],["w","y",1]]"#),
            r#"{"f":"txn","type":"register","value":[["r","k/x",null],["w","k/y",1]]}"#
        );
    }
}
