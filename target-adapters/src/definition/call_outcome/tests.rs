use std::path::Path;
use std::sync::LazyLock;

use partita_history::{Outcome, Value};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::super::parse;
use super::super::validated::Clients;
use super::*;

/// The outcome of an operation, as far as a verdict depends on it.
#[derive(Debug, PartialEq)]
enum Class {
    Ok(Value),
    Fail(Option<Value>),
    Info,
    Unclear,
    NoResult,
    Unreadable(String),
}

/// The call of a definition that has these keys besides its request.
fn call(object: &str, f: &str, keys: &str) -> Call {
    let text = format!(
        "[node]\ncommand = \"kv\"\n[client]\nfail = \"not the leader\"\ninfo = \"stepped down\"\n\
         [{object}.{f}]\npost = \"/{{key}}/{{value}}/{{to}}\"\n{keys}"
    );
    let Clients::Calls(calls) = parse::read(Path::new("/kv.toml"), &text, None).unwrap().clients else {
        panic!("no calls");
    };
    calls[object.trim_start_matches("object.")][f].clone()
}

fn tried(call: &Call, (object, f): (&str, &str), answer: &HttpResponse) -> Attempt {
    let argument = match f {
        "cas" => "[1,2]",
        "txn" => r#"[["r","x",null],["append","x",3]]"#,
        "read" | "dequeue" => "null",
        _ => "1",
    };
    let (key, value) = (Value::from("x"), Value::from_json(argument).unwrap());
    let request = Request {
        f,
        key: Some(&key),
        value: &value,
    };
    call.interpret(object, request, answer)
}

fn classified(call: &Call, of: (&str, &str), answer: &HttpResponse) -> Class {
    let (Attempt::Done(done) | Attempt::Unreachable(done) | Attempt::Redirect(done)) =
        tried(call, of, answer);
    let error = done.error.unwrap_or_default();
    match (done.outcome, done.value.as_unreadable()) {
        _ if error.starts_with(Completion::NO_RESULT) => Class::NoResult,
        (Outcome::Ok, Some(bytes)) => Class::Unreadable(bytes.into()),
        (Outcome::Ok, None) => Class::Ok(done.value),
        (Outcome::Fail, _) => Class::Fail(done.observed),
        _ if error.contains(Completion::UNCLEAR) => Class::Unclear,
        _ => Class::Info,
    }
}

fn framed(status: u16, body: impl AsRef<[u8]>) -> HttpResponse {
    HttpResponse {
        status,
        body: body.as_ref().to_vec(),
        headers: Default::default(),
        is_framed: true,
    }
}

/// Asks one call for each row, in their order.
#[track_caller]
fn holds(of: (&str, &str), keys: &str, rows: &[(u16, &str, Class)]) {
    let call = call(of.0, of.1, keys);
    for (status, body, expected) in rows {
        assert_eq!(
            &classified(&call, of, &framed(*status, body)),
            expected,
            "{of:?} {keys}: {status} {body}"
        );
    }
}

fn ok(json: &str) -> Class {
    Class::Ok(Value::from_json(json).unwrap())
}

fn bytes(text: &str) -> Class {
    Class::Unreadable(text.into())
}

const READ: (&str, &str) = ("register", "read");
const WRITE: (&str, &str) = ("register", "write");
const CAS: (&str, &str) = ("register", "cas");

#[test]
fn a_write_in_doubt_is_info() {
    holds(
        WRITE,
        "fail = 409\nnull = 404\ninfo = [201, \"later\"]",
        &[
            (200, "", ok("1")),
            (
                200,
                r#"{"error":null,"errors":[],"Err":"OK","status":"stored"}"#,
                ok("1"),
            ),
            (409, "", Class::Fail(None)),
            (200, r#"{"error":"not the leader"}"#, Class::Fail(None)),
            (503, "not the leader: stepped down", Class::Info),
            (409, "later", Class::Info),
            (201, "", Class::Info),
            (202, "", Class::Info),
            (404, "", Class::Info),
            (302, "", Class::Info),
            (500, "oops", Class::Info),
            (200, r#"{"error":"disk"}"#, Class::Unclear),
            (200, r#"{"status":"TIMED_OUT"}"#, Class::Unclear),
            (200, r#"{"ok":false}"#, Class::Unclear),
            (200, "false", Class::Unclear),
        ],
    );
    holds(WRITE, "done = 202", &[(202, "", ok("1"))]);
    holds(
        WRITE,
        "ok = \"/stored\"",
        &[
            (200, r#"{"stored":true,"error":"a copy lags"}"#, ok("1")),
            (200, r#"{"stored":false}"#, Class::Fail(None)),
            (200, r#"{"stored":null}"#, Class::Unclear),
            (200, "{}", Class::Unclear),
            (200, "<html>", Class::Unclear),
        ],
    );
    holds(
        WRITE,
        "ok = \"/result = done\"",
        &[
            (200, r#"{"result":"done"}"#, ok("1")),
            (200, r#"{"result":"refused"}"#, Class::Fail(None)),
            (200, r#"{"result":"timeout"}"#, Class::Unclear),
        ],
    );
}

#[test]
fn another_node_is_asked_only_where_nothing_can_have_happened() {
    let goes_on = |of: (&str, &str), status, body: &str| {
        let call = call(of.0, of.1, "null = 404\nfail = 409");
        matches!(tried(&call, of, &framed(status, body)), Attempt::Redirect(_))
    };
    assert!(goes_on(WRITE, 421, "not the leader") && goes_on(READ, 421, "not the leader"));
    assert!(goes_on(READ, 500, "") && !goes_on(WRITE, 500, ""));
    assert!(goes_on(READ, 200, "stepped down") && !goes_on(WRITE, 421, "not the leader: stepped down"));
    assert!(!goes_on(CAS, 409, "") && !goes_on(WRITE, 200, "") && !goes_on(READ, 404, ""));
    // In a type of the user's own, a function of any name may change something.
    let own = tried(
        &call("object.tape", "read", ""),
        ("tape", "read"),
        &framed(500, ""),
    );
    assert!(matches!(own, Attempt::Done(_)), "{own:?}");
}

#[test]
fn a_read_is_understood_absent_unreadable_or_an_error() {
    holds(
        READ,
        "null = 404",
        &[
            (200, "7\n", ok("7")),
            (200, r#""7\n""#, ok("7")),
            (404, "no such key", ok("null")),
            (200, "7\x7fx", bytes(r"7\x7fx")),
            (200, "", bytes("")),
            (200, "7.5", bytes("7.5")),
            (200, r#"{"value":7}"#, bytes(r#"{"value":7}"#)),
            (200, r#"{"error":"no quorum"}"#, Class::Unclear),
            (200, "ERROR: request timed out", Class::Unclear),
            (200, "<html>", Class::Unclear),
            (200, "Key not found", Class::NoResult),
            (204, "", Class::NoResult),
            (202, "7", Class::Info),
        ],
    );
    holds(
        READ,
        "value = \"/value\"",
        &[
            (200, r#"{"value":null}"#, ok("null")),
            (200, r#"{"value":null,"error":"not found"}"#, ok("null")),
            (200, r#"{"value":0,"error":"lost the lease"}"#, Class::Unclear),
            (200, r#"{"value":"7?"}"#, bytes(r#"{"value":"7?"}"#)),
            (
                200,
                r#"{"error":null,"value":7?}"#,
                bytes(r#"{"error":null,"value":7?}"#),
            ),
            (200, r#"{"val":7}"#, Class::NoResult),
            (200, "", Class::NoResult),
            (404, "", Class::NoResult),
            (500, r#"{"error":"no such key: x"}"#, Class::NoResult),
            (500, r#"{"error":"leader not found"}"#, Class::Info),
        ],
    );
    holds(
        READ,
        "value = \"/value\"\nnull = \"gone\"",
        &[
            (200, r#"{"value":"gone"}"#, ok("null")),
            (200, r#"{"value":7,"state":"gone"}"#, ok("7")),
            (410, r#"{"error":"gone"}"#, ok("null")),
            (503, "the leader is gone", Class::Info),
        ],
    );
    holds(
        READ,
        "value = \"/kvs/0/value:base64\"\nnull = \"\"",
        &[
            (200, r#"{"kvs":[{"value":"Nw=="}]}"#, ok("7")),
            (200, r#"{"header":{}}"#, ok("null")),
            (200, r#"{"error":"Key not found"}"#, ok("null")),
            (200, r#"{"error":"too slow"}"#, Class::Unclear),
            (
                200,
                r#"{"kvs":[{"value":"N?=="}]}"#,
                bytes(r#"{"kvs":[{"value":"N?=="}]}"#),
            ),
            (200, r#"{"kvs":[{"val":"Nw=="}]}"#, Class::NoResult),
            (200, r#"{"kvs":[{"val"#, bytes(r#"{"kvs":[{"val"#)),
        ],
    );
}

#[test]
fn the_beginning_of_an_answer_is_no_damaged_value() {
    for (keys, body) in [("null = 404", ""), ("value = \"/value\"", r#"{"value":"#)] {
        let answer = HttpResponse {
            is_framed: false,
            ..framed(200, body)
        };
        assert_eq!(
            classified(&call("register", "read", keys), READ, &answer),
            Class::Unclear
        );
    }
}

#[test]
fn a_line_that_ends_with_the_connection_is_no_damaged_value() {
    let line = |is_framed| HttpResponse {
        is_framed,
        ..framed(LINE, "7?")
    };
    let call = call("register", "read", "done = '7'");
    assert_eq!(classified(&call, READ, &line(true)), bytes("7?"));
    assert_eq!(classified(&call, READ, &line(false)), Class::Unclear);
}

#[test]
fn a_refused_compare_and_set_is_a_read() {
    let keys = "ok = \"/swapped\"\nobserved = \"/seen\"\nnull = \"\"";
    holds(
        CAS,
        keys,
        &[
            (200, r#"{"swapped":true}"#, ok("[1,2]")),
            (200, "{}", Class::Unclear),
            // So far the pointer may be wrong.
            (200, r#"{"swapped":false}"#, Class::Fail(None)),
            (200, r#"{"swapped":false,"seen":"5?"}"#, Class::NoResult),
            (200, r#"{"swapped":false,"seen":5}"#, Class::Fail(Some(5.into()))),
            (200, r#"{"swapped":false,"seen":"5?"}"#, bytes("5?")),
            (200, r#"{"swapped":false}"#, Class::Fail(Some(Value::Null))),
        ],
    );
    holds(
        CAS,
        "fail = 409\nobserved = \"/seen\"",
        &[
            (409, r#"{"seen":5}"#, Class::Fail(Some(5.into()))),
            (409, r#"{"seen":null}"#, Class::Fail(None)),
        ],
    );
    holds(
        CAS,
        &format!("{keys}\nmissing_is_false = true"),
        &[
            (200, r#"{"seen":5}"#, Class::Fail(Some(5.into()))),
            (200, "{}", Class::Fail(Some(Value::Null))),
            (200, r#"{"error":"leadership lost"}"#, Class::Unclear),
            (200, "", Class::Unclear),
        ],
    );
}

#[test]
fn every_type_of_object_takes_only_what_can_have_been_written() {
    let null = "null = 404";
    holds(
        ("set", "read"),
        null,
        &[(200, r#"["1",2]"#, ok("[1,2]")), (200, "7", bytes("7"))],
    );
    let long = format!("[{}\"8?\"]", "1234,".repeat(100));
    holds(
        ("list", "read"),
        null,
        &[(404, "", ok("[]")), (200, &long, bytes("8?"))],
    );
    holds(
        ("set", "contains"),
        null,
        &[(404, "", ok("false")), (200, "true", ok("true"))],
    );
    holds(("set", "add"), "", &[(200, "false", ok("1"))]);
    holds(
        ("set", "add"),
        "value = \"/new\"",
        &[(200, r#"{"new":true}"#, ok("[1,1]")), (200, "{}", Class::Unclear)],
    );
    holds(("set", "remove"), null, &[(404, "", Class::Info)]);
    holds(("counter", "read"), null, &[(404, "", ok("0"))]);
    holds(
        ("queue", "dequeue"),
        null,
        &[(404, "", ok("null")), (200, "x", bytes("x"))],
    );
    holds(
        ("lock", "acquire"),
        "",
        &[(200, "7", ok("7")), (200, "held", Class::Unclear)],
    );
    holds(
        ("ids", "generate"),
        "",
        &[(200, "5f0a", ok("\"5f0a\"")), (200, "", Class::Unclear)],
    );
    holds(
        ("accounts", "read"),
        "",
        &[
            (200, r#"{"a":"7"}"#, ok(r#"{"a":7}"#)),
            (200, r#"[["a",7]]"#, ok(r#"[["a",7]]"#)),
            (200, r#"{"a":"7?"}"#, bytes(r#"{"a":"7?"}"#)),
        ],
    );
    let damaged = r#"[["r","x",[1,"?"]],["append","x",3]]"#;
    holds(
        ("multi-list", "txn"),
        "",
        &[
            (
                200,
                r#"[["r","x",[1]],["append","x",null]]"#,
                ok(r#"[["r","x",[1]],["append","x",3]]"#),
            ),
            (200, damaged, bytes(damaged)),
            (200, r#"[["r","x",[1]]]"#, Class::NoResult),
        ],
    );
}

/// Answers that hold the number 7041, and the keys of their calls.
const WHOLE: &[((&str, &str), &str, &str)] = &[
    (READ, "null = 404", "7041"),
    (
        READ,
        "value = \"/data/value\"",
        r#"{"data":{"value":7041},"error":null}"#,
    ),
    (
        READ,
        "value = \"/kvs/0/value:base64\"\nnull = \"\"",
        r#"{"kvs":[{"value":"NzA0MQ=="}]}"#,
    ),
    (
        ("list", "read"),
        "value = \"/items\"",
        r#"{"items":[3,7041,"5"]}"#,
    ),
    (
        ("queue", "dequeue"),
        "value = \"/item\"\nnull = 404",
        r#"{"item":"7041"}"#,
    ),
    (("accounts", "read"), "null = 404", r#"{"a":7041,"b":3}"#),
    (
        ("multi-list", "txn"),
        "value = \"/txn\"",
        r#"{"txn":[["r","x",[7041]],["append","x",3]]}"#,
    ),
];

/// Overwrites, drops or inserts bytes: so values are damaged, and members renamed or lost.
fn damaged(body: &str, at: prop::sample::Index, drop: usize, insert: &[u8]) -> Vec<u8> {
    let mut body = body.as_bytes().to_vec();
    let at = at.index(body.len());
    body.splice(at..body.len().min(at + drop), insert.iter().copied());
    body
}

fn insertion() -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(prop_oneof![any::<u8>(), b'a'..=b'z'], 0..3)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2000,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    /// If a read drops out of the history, the stale value that it held goes with it.
    #[test]
    fn a_damaged_read_is_judged_or_keeps_the_run_from_passing(
        (of, keys, body) in prop::sample::select(WHOLE),
        at: prop::sample::Index,
        drop in 0..12_usize,
        insert in insertion(),
    ) {
        let call = call(of.0, of.1, keys);
        prop_assert!(matches!(classified(&call, of, &framed(200, body)), Class::Ok(_)));
        let body = damaged(body, at, drop, &insert);
        match classified(&call, of, &framed(200, &body)) {
            Class::Unreadable(_) | Class::NoResult => {}
            // It goes to the checker, and nothing in it was made up.
            Class::Ok(value) => prop_assert!(!value.is_null() || keys.contains("null = \"\""), "{value}"),
            // The summary counts it.
            Class::Unclear => prop_assert!(error_heuristics::is_error(&extract_from_response::json(&body))),
            other => prop_assert!(false, "{other:?}"),
        }
    }

    /// A server that refuses does nothing, and answers with the empty value. To count that would convict it.
    #[test]
    fn an_unlisted_refusal_is_never_a_success(
        path in prop::collection::vec("header|status|result|[a-z]{3,8}", 0..3),
        refusal in prop::sample::select(&[
            r#"{"error":"no"}"#, r#"{"code":14}"#, r#"{"not_leader":{}}"#, r#"{"wrong_leader":true}"#, r#"{"ok":false}"#,
            r#"{"message":"Timed out"}"#,
        ][..]),
        status in prop::sample::select(&[200, SUCCESS][..]),
        subject in "(LEADER|NODE|[A-Z]{4,8})[_ ]",
    ) {
        let body = path.iter().fold(refusal.to_owned(), |inner, name| format!(r#"{{"{name}":{inner}}}"#));
        static CALLS: LazyLock<[Call; 2]> =
            LazyLock::new(|| [call("register", "write", ""), call("register", "read", "value = '/v'\nnull = ['', 'NOT_FOUND']")]);
        let [write, read] = &*CALLS;
        let words = format!("ERR {subject}NOT_FOUND");
        for (call, of, answer) in [
            (write, WRITE, framed(status, &body)),
            (read, READ, framed(status, &body)),
            (read, READ, framed(ERROR, &words)),
            (read, READ, framed(LINE, &words)),
            (read, READ, framed(500, &words)),
        ] {
            let classified = classified(call, of, &answer);
            prop_assert!(matches!(classified, Class::Info | Class::Unclear), "{of:?} {body} {words}: {classified:?}");
        }
    }

    /// A write that happened and is taken for failed makes a correct system look broken.
    #[test]
    fn a_damaged_acknowledgement_is_no_refusal(at: prop::sample::Index, drop in 0..20_usize, insert in insertion()) {
        let body = damaged(r#"{"stored":true,"index":7}"#, at, drop, &insert);
        let classified = classified(&call("register", "write", "ok = \"/stored\""), WRITE, &framed(200, &body));
        let says_no = extract_from_response::json(&body).get("stored").is_some_and(|stored| extract_from_response::text(stored) == "0");
        prop_assert!(matches!(classified, Class::Ok(_) | Class::Unclear) || says_no, "{classified:?}");
    }
}

#[test]
fn words_for_no_value_may_be_a_part_of_a_success_but_not_of_an_error() {
    let absent = r#"{"found": false, "value": ""}"#;
    for null in [r#"'"found": false'"#, "'if:/found = false'"] {
        let rows = [
            (200, absent, Class::Ok(Value::Null)),
            (200, r#"{"found": true, "value": "7"}"#, Class::Ok(7.into())),
            (500, absent, Class::Info),
            (
                200,
                r#"{"found": false, "value": "", "error": "timeout"}"#,
                Class::Unclear,
            ),
        ];
        holds(
            ("register", "read"),
            &format!("value = '/value'\nnull = {null}"),
            &rows,
        );
    }
}
