use partita_history::{Event, EventType, OpEvent};

use super::*;
use crate::online::{Online, Standing};
use crate::{Model, Options, check};

const DAMAGED: &str = r#"{"unreadable":"7\\xff"}"#;

/// One operation after the other, each with its function, argument and result.
fn events(operations: &[(&str, &str, &str)]) -> Vec<OpEvent> {
    let event = |kind, f, value: &str| OpEvent {
        node: Some("n2".to_owned()),
        ..OpEvent::new(1, kind, f, Value::from_json(value).unwrap())
    };
    let both = operations.iter().flat_map(|(f, input, output)| {
        [
            event(EventType::Invoke, f, input),
            event(EventType::Ok, f, output),
        ]
    });
    both.collect()
}

/// What both checkers say.
fn judged(model: &str, operations: &[(&str, &str, &str)]) -> (Result<Analysis, InputError>, Standing) {
    let (model, events) = (Model::by_name(model).unwrap(), events(operations));
    let mut online = Online::new(model, &Options::default());
    for (position, event) in (0..).zip(&events) {
        online.push(position, event).unwrap();
    }
    let history = History::from_events(events.into_iter().map(Event::Op)).unwrap();
    let offline = check(&history, model, &Options::default(), &|| false);
    (offline, online.finish().remove(0).1)
}

/// For each model a change, and a function that looks, with its argument, a result that says "nothing", and one that
/// shows the change.
const CASES: &[(&str, [&str; 2], [&str; 4])] = &[
    ("register", ["write", "7"], ["read", "null", "null", "7"]),
    ("cas-register", ["write", "7"], ["read", "null", "null", "7"]),
    (
        "versioned-register",
        ["write", "7"],
        ["read", "null", "[0,null]", "[1,7]"],
    ),
    (
        "write-once-register",
        ["propose", "7"],
        ["read", "null", "null", "7"],
    ),
    ("kv", ["write", r#""a""#], ["read", "null", r#""""#, r#""a""#]),
    ("counter", ["add", "7"], ["read", "null", "0", "7"]),
    ("set", ["add", "7"], ["read", "null", "[]", "[7]"]),
    ("grow-only-set", ["add", "7"], ["read", "null", "null", "[7]"]),
    ("list", ["append", "7"], ["read", "null", "[]", "[7]"]),
    ("append-log", ["append", "7"], ["read", "0", "null", "7"]),
    ("fifo-queue", ["enqueue", "7"], ["peek", "null", "null", "7"]),
    ("stack", ["push", "7"], ["peek", "null", "null", "7"]),
    ("priority-queue", ["insert", "7"], ["peek", "null", "null", "7"]),
    ("bag", ["enqueue", "7"], ["dequeue", "null", "null", "7"]),
    (
        "multi-register",
        ["write", r#"[["x",7]]"#],
        ["read", r#"["x"]"#, r#"[["x",null]]"#, r#"[["x",7]]"#],
    ),
];

#[test]
fn an_unreadable_answer_is_a_violation_once_another_was_understood() {
    for &(model, [change, argument], [f, input, nothing, something]) in CASES {
        let begin = [
            (f, input, nothing),
            (change, argument, "null"),
            (f, input, DAMAGED),
        ];
        let (offline, online) = judged(model, &begin);
        let error = offline.expect_err(model);
        assert!(
            error.is_not_understood() && error.to_string().contains(r"`7\xff`"),
            "{error}"
        );
        assert!(
            matches!(online, Standing::Unknown { from: 5, .. }),
            "{model}: {online:?}"
        );

        let (offline, online) = judged(model, &[&begin[..], &[(f, input, something)]].concat());
        let analysis = offline.unwrap();
        assert_eq!(
            (analysis.verdict, analysis.keys[0].verdict),
            (Verdict::Invalid, Verdict::Invalid)
        );
        let [anomaly] = &analysis.anomalies[..] else {
            panic!("{analysis}")
        };
        assert_eq!((anomaly.culprit, anomaly.prefix_events), (2, 6), "{model}");
        for part in [r"`7\xff`", "via n2", "event 5", f] {
            assert!(anomaly.story.contains(part), "{}", anomaly.story);
        }
        assert!(
            matches!(online, Standing::Violated(it) if it.position == 5),
            "{model}"
        );
    }
}

#[test]
fn a_compare_and_set_that_meets_damage_is_a_violation_once_a_read_was_understood() {
    let damaged = [("write", "7", "7"), ("cas", "[7,8]", DAMAGED)];
    assert!(
        judged("cas-register", &damaged)
            .0
            .unwrap_err()
            .is_not_understood()
    );
    let (offline, online) = judged("cas-register", &[&damaged[..], &[("read", "null", "7")]].concat());
    assert_eq!(offline.unwrap().verdict, Verdict::Invalid);
    assert!(matches!(online, Standing::Violated(_)), "{online:?}");
}

#[test]
fn so_it_is_where_histories_are_judged_as_a_whole() {
    let (append, write, read) = (r#"[["append","x",7]]"#, r#"[["w","x",7]]"#, r#"[["r","x",null]]"#);
    let inner = format!(r#"[["r","x",{DAMAGED}]]"#);
    for (model, change, f, input, good, bad) in [
        (
            "list-append",
            Some(append),
            "txn",
            read,
            r#"[["r","x",[7]]]"#,
            DAMAGED,
        ),
        (
            "list-append",
            Some(append),
            "txn",
            read,
            r#"[["r","x",[7]]]"#,
            r#"[["r","x",7]]"#,
        ),
        (
            "rw-register",
            Some(write),
            "txn",
            read,
            r#"[["r","x",7]]"#,
            &inner,
        ),
        (
            "bank",
            None,
            "read",
            "null",
            r#"{"a":1,"b":2}"#,
            r#"{"a":null,"b":2}"#,
        ),
        ("unique-ids", None, "generate", "null", "5", DAMAGED),
    ] {
        let mut operations = Vec::from_iter(change.map(|change| (f, change, change)));
        operations.push((f, input, bad));
        let (offline, online) = judged(model, &operations);
        assert!(offline.expect_err(model).is_not_understood(), "{model}");
        assert!(matches!(online, Standing::Unknown { .. }), "{model}");
        operations.push((f, input, good));
        let (offline, online) = judged(model, &operations);
        let analysis = offline.unwrap();
        assert_eq!(analysis.anomalies[0].name, "unreadable answer");
        assert!(analysis.isolation.is_none_or(|it| it.strongest.is_empty()));
        assert!(matches!(online, Standing::Violated(_)), "{model}");
    }
}

#[test]
fn what_else_is_wrong_is_still_reported() {
    let operations = [
        ("write", "1", "1"),
        ("write", "2", "2"),
        ("read", "null", "1"),
        ("read", "null", DAMAGED),
    ];
    let (offline, online) = judged("register", &operations);
    let names: Vec<String> = offline.unwrap().anomalies.into_iter().map(|it| it.name).collect();
    assert_eq!(names, ["unreadable answer", "stale read"]);
    assert!(matches!(online, Standing::Violated(it) if it.position == 5));
}

#[test]
fn another_way_to_answer_is_no_violation() {
    // It tells the size of the set, which at first looks like "yes".
    let sizes = [("add", "7", "1"), ("add", "8", "2"), ("add", "9", "3")];
    assert!(judged("set", &sizes).0.unwrap_err().is_not_understood());
    let cents = [
        ("read", "null", r#"{"a":1,"b":2}"#),
        ("read", "null", r#"{"a":0.5,"b":2.5}"#),
    ];
    assert!(!judged("bank", &cents).0.unwrap_err().is_not_understood());
}

#[test]
fn changes_that_nobody_looked_at_are_no_pass() {
    for &(model, [change, argument], [f, input, _, something]) in CASES {
        let verdict = |operations: &[_]| judged(model, operations).0.unwrap().verdict;
        let change = (change, argument, "null");
        assert_eq!(verdict(&[change]), Verdict::NotExercised, "{model}");
        assert_eq!(
            verdict(&[change, (f, input, something)]),
            Verdict::Valid,
            "{model}"
        );
    }
    let (append, write) = (r#"[["append","x",7]]"#, r#"[["w","x",7]]"#);
    for (model, operation) in [
        ("list-append", ("txn", append, append)),
        ("rw-register", ("txn", write, write)),
        ("bank", ("transfer", "[0,1,5]", "[0,1,5]")),
        ("unique-ids", ("generate", "null", "null")),
    ] {
        assert_eq!(
            judged(model, &[operation]).0.unwrap().verdict,
            Verdict::NotExercised,
            "{model}"
        );
    }
}
