//! Histories as the literature and Elle's documentation have them for each anomaly, written in a short form, with the answers
//! given there. Where the answer names levels that we have not, the next ones that we have are expected.
//!
//! `x+1` appends 1 to x, `x[1,2]` reads it; `x:=1` writes a register, `x=1` reads it, `x=_` finds nothing.

use partita_history::{Call, History, Value};
use partita_transactions::{Level, Objects, Options, Report, Sources, check};

fn step(text: &str, is_known: bool) -> Value {
    let at = text.find(['+', '[', ':', '=']).expect("it has an operator");
    let (key, rest) = text.split_at(at);
    let (f, value) = match rest.as_bytes() {
        [b'+', ..] => ("append", &rest[1..]),
        [b':', b'=', ..] => ("w", &rest[2..]),
        _ if !is_known => ("r", "null"),
        [b'[', ..] => ("r", rest),
        _ if rest == "=_" => ("r", "null"),
        _ => ("r", &rest[1..]),
    };
    let value = Value::from_json(value).expect("it is JSON");
    Value::List(vec![f.into(), key.into(), value])
}

fn transaction(text: &str, is_known: bool) -> Value {
    Value::List(text.split(' ').map(|text| step(text, is_known)).collect())
}

/// Client, time, and steps; behind these `!` for a failed transaction, `?` for one of unknown outcome.
fn history(calls: &[(u64, std::ops::Range<u64>, &str)]) -> History {
    let calls = calls.iter().map(|(client, times, text)| {
        let steps = text.trim_end_matches(['!', '?']);
        let call = Call::new(*client, times.clone(), "txn", transaction(steps, false));
        match text.as_bytes().last() {
            Some(b'!') => call.failed(),
            Some(b'?') => call.unknown(),
            _ => call.returned(transaction(steps, true)),
        }
    });
    History::from_calls(calls).expect("times don't run backwards")
}

/// All at the same time, each by its own client.
fn together(transactions: &[&str]) -> History {
    let calls: Vec<_> = transactions
        .iter()
        .zip(0..)
        .map(|(&text, client)| (client, 0..9, text))
        .collect();
    history(&calls)
}

/// One after the other.
fn in_turn(transactions: &[(u64, &str)]) -> History {
    let calls = transactions.iter().zip(0..);
    let calls: Vec<_> = calls
        .map(|(&(client, text), at)| (client, 10 * at..10 * at + 9, text))
        .collect();
    history(&calls)
}

fn judge(history: &History, sources: Sources) -> Report {
    let is_write = |value: &Value| value.to_string().contains("[w, ");
    let objects = match history.operations().any(|it| is_write(it.input)) {
        true => Objects::Registers,
        false => Objects::Lists,
    };
    let options = Options {
        objects,
        sources,
        ..Options::default()
    };
    check(history, &options, &|| false).expect("these are transactions")
}

/// All of these kinds are found, and these are the weakest levels that are broken.
fn expect(name: &str, history: &History, kinds: &[&str], broken: &[Level]) {
    let report = judge(history, Sources::default());
    expect_of(name, &report, kinds, broken);
}

fn expect_of(name: &str, report: &Report, kinds: &[&str], broken: &[Level]) {
    let found: Vec<&str> = report
        .anomalies
        .iter()
        .map(|anomaly| anomaly.kind.name())
        .collect();
    assert!(
        kinds.iter().all(|kind| found.contains(kind)),
        "{name}: expected {kinds:?}, found {:#?}",
        report.anomalies
    );
    assert_eq!(report.weakest_broken, broken, "{name}: {:#?}", report.anomalies);
}

use Level::*;

/// A name, the transactions, the anomalies that are found, and the weakest levels that are broken.
type Case = (
    &'static str,
    &'static [&'static str],
    &'static [&'static str],
    &'static [Level],
);

#[test]
fn anomalies_of_lists() {
    let cases: [Case; 27] = [
        (
            "dirty write",
            &["x+1 y+1", "x+2 y+2", "x[1,2] y[2,1]"],
            &["G0"],
            &[ReadUncommitted],
        ),
        ("aborted read", &["x+1!", "x[1]"], &["G1a"], &[ReadCommitted]),
        (
            "intermediate read",
            &["x+1 x+2", "x[1]"],
            &["G1b", "G-single"],
            &[ReadCommitted],
        ),
        (
            "circular flow",
            &["x+1 y[1]", "x+2 y+1", "x[1,2] y[1]"],
            &["G1c"],
            &[ReadCommitted],
        ),
        (
            "read skew by a write",
            &["x+1 y+1", "x+2 y[]", "x[1,2]"],
            &["G-single"],
            &[ParallelSnapshotIsolation, RepeatableRead],
        ),
        (
            "write skew",
            &["x+1 y[]", "y+1 x[]"],
            &["G2-item", "write-skew"],
            &[RepeatableRead],
        ),
        (
            "contradictory reads",
            &["x+1 y[1]", "x+2", "x+3 y+1", "x[1,3]", "x[1,2,3]"],
            &["incompatible-order", "G1c"],
            &[ReadCommitted],
        ),
        (
            "dirty update",
            &["x+1!", "x+2", "x[1,2]"],
            &["dirty-update", "G1a"],
            &[ReadCommitted],
        ),
        (
            "indirect dirty update",
            &["x+1!", "x+2?", "x+3", "x[1,2,3]"],
            &["dirty-update", "G1a"],
            &[ReadCommitted],
        ),
        (
            "duplicate",
            &["x+1 y[1]", "x+2 y+1", "x[1,2,1]"],
            &["duplicate-elements"],
            &[ReadUncommitted],
        ),
        (
            "interleaved",
            &["x+1 x+2 x+4", "x+3 x[1,2,3,4]"],
            &["internal", "G0"],
            &[ReadUncommitted],
        ),
        (
            "unobserved write",
            &["x+1 y+1", "x+2 y+2", "x+3 y+3", "x[1,2]", "y[2]"],
            &["G0"],
            &[ReadUncommitted],
        ),
        (
            "long fork",
            &["x+1", "x[1] y[]", "y+1", "y[1] x[]"],
            &["G-nonadjacent"],
            &[RepeatableRead, SnapshotIsolation],
        ),
        (
            "longer fork",
            &["x+1 t+1", "x[1] y[]", "y+1 z+2", "z[2] t[]"],
            &["G-nonadjacent"],
            &[RepeatableRead, SnapshotIsolation],
        ),
        (
            "lost update",
            &["x+0", "x[0] x+1", "x[0] x+2"],
            &["lost-update", "G2-item"],
            &[CursorStability],
        ),
        ("an update in two steps", &["x[] x+1 x+2", "x[1,2]"], &[], &[]),
        (
            "read skew",
            &["x+1 y+1", "x[1] y[]"],
            &["non-monotonic-read", "G-single"],
            &[MonotonicAtomicView],
        ),
        ("future read", &["x[1] x+1"], &["future-read"], &[ReadCommitted]),
        (
            "its own write missed",
            &["x+1", "x+2 x[1]"],
            &["internal"],
            &[ReadAtomic],
        ),
        (
            "unrepeatable read",
            &["x+1", "x+2", "x[1] x[1,2]"],
            &["internal", "G-single"],
            &[ReadAtomic, RepeatableRead],
        ),
        (
            "half of two",
            &["x+1 x+2", "x[1] x[1,2]"],
            &["internal", "G1b"],
            &[ReadCommitted],
        ),
        (
            "half of three",
            &["x+1 x+2 x+3", "x[1,2]", "x[1,2,3]"],
            &["G1b", "G-single"],
            &[ReadCommitted],
        ),
        (
            "adjacent misses",
            &["x[5] y+1", "y[] z+2", "z[] t+3", "t[3] u+4", "u[] x+5"],
            &[],
            &[],
        ),
        ("crashed read", &["x+2 y[]?", "x+1 y+1", "x[1,2] y[1]"], &[], &[]),
        ("empty reads", &["x[]", "x+1", "x+2"], &[], &[]),
        ("only appends", &["x+1", "x+2 y+1", "y+2"], &[], &[]),
        (
            "duplicate alone",
            &["x+1", "x[1,1]"],
            &["duplicate-elements"],
            &[ReadUncommitted],
        ),
    ];
    for (name, transactions, kinds, broken) in cases {
        expect(name, &together(transactions), kinds, broken);
    }
}

#[test]
fn anomalies_of_lists_in_time() {
    let stale = |third| in_turn(&[(0, "x+1"), (1, "x+2"), (third, "x[1]"), (3, "x[1,2]")]);
    expect(
        "stale read",
        &stale(2),
        &["G-single-realtime"],
        &[StrongSnapshotIsolation],
    );
    expect(
        "own write missed",
        &stale(1),
        &["G-single-process"],
        &[StrongSessionSnapshotIsolation],
    );
    let fork = in_turn(&[(0, "x[] z[1]"), (1, "x+1"), (1, "z[]"), (2, "z+1")]);
    expect(
        "fork in a session",
        &fork,
        &["G-nonadjacent-process"],
        &[StrongSessionSnapshotIsolation],
    );
    let flow = in_turn(&[(1, "x[1] y+1"), (2, "y[1]"), (2, "x+1")]);
    expect(
        "flow in a session",
        &flow,
        &["G1c-process"],
        &[StrongSessionSnapshotIsolation],
    );
    // From the paper: a part of a run of TiDB.
    let tidb = in_turn(&[
        (1, "x+1 x+3 x+4 y+2 y+3 y+4 y+5 z+1 z+2"),
        (1, "y+8 x[1,3,4]"),
        (1, "z+4 y[2,3,4,5,8] z[1,2,4] x[1,3,4]"),
        (1, "w+10 x[1,3,4] y[2,3,4,5] z+3"),
    ]);
    expect(
        "paper",
        &tidb,
        &["G-single"],
        &[ParallelSnapshotIsolation, RepeatableRead],
    );
    let unread = history(&[
        (2, 1..4, "d+2 e+5"),
        (0, 2..8, "b[] c[] d+0"),
        (1, 3..6, "c+1 b+4 d[]"),
        (2, 5..9, "b+8"),
        (1, 7..10, "c+7 d+10"),
    ]);
    expect(
        "appends that nobody read",
        &unread,
        &["G2-item"],
        &[RepeatableRead],
    );
    let mixed = in_turn(&[
        (0, "x+1"),
        (1, "x+2?"),
        (2, "x+3?"),
        (3, "x+4"),
        (4, "x+5!"),
        (5, "x+6?"),
        (6, "x+7!"),
        (7, "x+8!"),
        (8, "x+9"),
        (9, "x+10?"),
        (10, "x+11"),
        (11, "x[1,2,3,4,5,6,7,8,9,10,11]"),
    ]);
    expect("all outcomes", &mixed, &["G1a", "dirty-update"], &[ReadCommitted]);
}

#[test]
fn anomalies_of_registers() {
    let cases: [Case; 10] = [
        ("aborted read", &["x:=1!", "x=1"], &["G1a"], &[ReadCommitted]),
        (
            "intermediate read",
            &["x:=1 x:=2", "x=1"],
            &["G1b"],
            &[ReadCommitted],
        ),
        (
            "circular flow",
            &["x:=1 y=1", "y:=1 x=1"],
            &["G1c"],
            &[ReadCommitted],
        ),
        (
            "write skew",
            &["x=_ y:=1", "y=_ x:=1"],
            &["G2-item"],
            &[RepeatableRead],
        ),
        (
            "write skew over a value",
            &["x=1 y=1", "x=1 y:=2", "y=1 x:=2"],
            &["G2-item"],
            &[RepeatableRead],
        ),
        (
            "initial state",
            &["x=_ y=1", "y:=1 x:=2"],
            &["G-single"],
            &[ReadAtomic, RepeatableRead],
        ),
        (
            "its own write missed",
            &["x:=2 x=3"],
            &["internal"],
            &[ReadAtomic],
        ),
        (
            "lost update",
            &["x=0 x:=1", "x=0 x:=2"],
            &["lost-update"],
            &[CursorStability],
        ),
        (
            "writes follow reads",
            &["y=1 x:=1 y:=2", "x=1 y=1"],
            &["G-single"],
            &[MonotonicAtomicView],
        ),
        ("only writes", &["x:=1 y:=2", "x:=2 y:=1"], &[], &[]),
    ];
    for (name, transactions, kinds, broken) in cases {
        expect(name, &together(transactions), kinds, broken);
    }
    let early = in_turn(&[(0, "x=1"), (0, "x:=1")]);
    expect(
        "flow in a session",
        &early,
        &["G1c-process"],
        &[StrongSessionSnapshotIsolation],
    );
    let stale = in_turn(&[(0, "x:=1"), (1, "x:=2"), (2, "x=1")]);
    expect(
        "stale read",
        &stale,
        &["G-single-realtime"],
        &[StrongSnapshotIsolation],
    );
}

#[test]
fn assumptions_on_registers() {
    let sources = Sources {
        process: true,
        ..Sources::default()
    };
    let crossed = in_turn(&[(0, "x:=1 y:=2"), (1, "x:=2 y:=1"), (0, "x=2"), (1, "y=2")]);
    let report = judge(&crossed, sources);
    expect_of("dirty write", &report, &["G0"], &[ReadUncommitted]);
    assert!(
        report
            .notes
            .iter()
            .any(|note| note.contains("each client's order"))
    );
    let back = in_turn(&[(0, "x:=1"), (0, "x:=2"), (0, "x=1")]);
    expect_of(
        "back again",
        &judge(&back, sources),
        &["cyclic-versions"],
        &[ReadUncommitted],
    );
}

#[test]
fn bad_input_is_named() {
    let wrong = |calls: &[(u64, std::ops::Range<u64>, &str)], objects| {
        let options = Options {
            objects,
            ..Options::default()
        };
        check(&history(calls), &options, &|| false)
            .expect_err("it is wrong")
            .to_string()
    };
    let twice = wrong(&[(0, 0..1, "x+1"), (1, 2..3, "x+1")], Objects::Lists);
    assert!(twice.contains("only once"), "{twice}");
    let twice = wrong(&[(0, 0..1, "x:=1"), (1, 2..3, "x:=1")], Objects::Registers);
    assert!(twice.contains("only once"), "{twice}");
    let other = wrong(&[(0, 0..1, "x+1")], Objects::Registers);
    assert!(other.contains("choose lists"), "{other}");
    let no_list = wrong(&[(0, 0..1, "x=1")], Objects::Lists);
    assert!(no_list.contains("a list was expected"), "{no_list}");
}

#[test]
fn only_appended_values_must_be_unique() {
    let of = |calls: &[(u64, std::ops::Range<u64>, &str)]| {
        let report = check(&history(calls), &Options::default(), &|| false).unwrap();
        let kinds: Vec<&str> = report.anomalies.iter().map(|it| it.kind.name()).collect();
        (report.strongest, kinds.join(" "))
    };
    let before = of(&[(0, 0..1, "x+1"), (1, 2..3, "x[9,9,1]"), (2, 4..5, "x[9,9,1]")]);
    assert_eq!(before, (vec![StrictSerializable], String::new()));
    let appended = of(&[(0, 0..1, "x+1"), (1, 2..3, "x[9,9,1,1]")]);
    assert_eq!(appended, (vec![], "duplicate-elements".to_owned()));
    let shorter = of(&[(0, 0..1, "x+1"), (1, 2..3, "x[1,1]"), (2, 2..3, "x[1,2,3]")]);
    assert!(shorter.1.contains("duplicate-elements"), "{}", shorter.1);
}

#[test]
fn a_lost_update_is_not_reported_as_write_skew() {
    // Each missed a write of the other one, and both changed x.
    let calls = [(0, 0..9, "x[] x+1 y+1"), (1, 1..8, "y[] x+2")];
    let report = check(&history(&calls), &Options::default(), &|| false).unwrap();
    let kinds: Vec<&str> = report.anomalies.iter().map(|it| it.kind.name()).collect();
    assert_eq!(kinds, ["G-single"]);
    let story = &report.anomalies[0].story;
    assert!(
        story.contains("so unless an update was lost, T1 wrote 2 there later"),
        "{story}"
    );
}

#[test]
fn a_cycle_of_writes_names_the_keys_and_the_last_values_that_show_it() {
    let mut options = Options {
        objects: Objects::Registers,
        ..Options::default()
    };
    options.sources.writes_follow_reads = true;
    let history = together(&["x:=7 x:=1 y=2 y:=1", "x=1 x:=2 y:=2"]);
    let told = format!("{:?}", check(&history, &options, &|| false).unwrap().anomalies);
    for edge in [
        "T0 wrote x = 1, and T1 overwrote that with 2",
        "T1 wrote y = 2, and T0 overwrote that with 1",
    ] {
        assert!(told.contains(edge), "{told}");
    }
}
