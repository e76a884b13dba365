//! A story names the transactions that are the evidence, and stays short.

use partita_history::{Call, History, Value};
use partita_transactions::{Anomaly, Holds, Level, Objects, Options, check, check_strong_session_causal};

/// Each transaction with its client. They run one after the other, or else all at once.
fn history(txns: &[(u64, impl AsRef<str>)], are_serial: bool) -> History {
    let calls = txns.iter().zip(0..).map(|((client, steps), at)| {
        let steps = Value::from_json(steps.as_ref()).unwrap();
        let end = if are_serial { 2 * at + 1 } else { 1_000_000 };
        Call::new(*client, 2 * at..end, "txn", steps.clone()).returned(steps)
    });
    History::from_calls(calls).unwrap()
}

fn options(objects: Objects, consistency: Level) -> Options {
    Options {
        objects,
        consistency,
        ..Options::default()
    }
}

fn first(history: &History, objects: Objects, level: Level) -> Anomaly {
    let report = check(history, &options(objects, level), &|| false).unwrap();
    report
        .anomalies
        .into_iter()
        .find(|anomaly| anomaly.kind.breaks(level))
        .unwrap()
}

#[test]
fn an_order_of_blind_writes_names_the_reader_that_it_follows_from() {
    let txns = [
        (0, r#"[["w","x",1],["w","y",1]]"#),
        (1, r#"[["w","x",2],["w","y",2]]"#),
        (2, r#"[["r","x",1],["r","y",2]]"#),
    ];
    let anomaly = first(&history(&txns, false), Objects::Registers, Level::ReadAtomic);
    assert_eq!(
        (anomaly.kind.name(), anomaly.operations[0]),
        ("fractured-read", 2)
    );
    for part in [
        "T2 (client 2) read x = 1 from T0, yet it read y = 2",
        "T2 (client 2) read y = 2 from T1, yet it read x = 1",
    ] {
        assert!(anomaly.story.contains(part), "{}", anomaly.story);
    }
}

#[test]
fn a_search_says_why_the_other_order_of_two_writes_is_impossible() {
    let txns = [
        (0, r#"[["w","x",1]]"#),
        (1, r#"[["w","x",2]]"#),
        (2, r#"[["r","x",1]]"#),
    ];
    let story = first(
        &history(&txns, true),
        Objects::Registers,
        Level::StrictSerializable,
    )
    .story;
    assert!(
        story.starts_with("Stale read: T2 (client 2) did not see what T1 (client 1) had written"),
        "{story}"
    );
    let (_, other) = story
        .split_once("If T1 wrote x before T0, there is another cycle")
        .unwrap();
    assert!(other.contains("T0 had ended"), "{story}");
}

#[test]
fn a_read_of_ones_own_later_append_is_a_future_read() {
    let txns = [(
        0,
        r#"[["append","x",1],["r","x",[2,1]],["append","x",2],["append","x",3]]"#,
    )];
    let report = check(&history(&txns, true), &Options::default(), &|| false).unwrap();
    let stories: Vec<&str> = report
        .anomalies
        .iter()
        .map(|anomaly| anomaly.story.as_str())
        .collect();
    assert_eq!(
        stories,
        ["T0 (client 0) read 2 in x before it appended 2 itself."]
    );
}

#[test]
fn a_long_cycle_has_a_short_story_and_all_its_edges() {
    let ring: Vec<_> = (0..1_000_u64)
        .map(|at| {
            (
                at,
                format!(r#"[["r",{at},[1]],["append",{},1]]"#, (at + 1) % 1_000),
            )
        })
        .collect();
    let anomaly = first(&history(&ring, false), Objects::Lists, Level::ReadCommitted);
    assert_eq!(anomaly.cycle.len(), 1_000);
    assert!(
        anomaly.story.len() < 1_000 && anomaly.story.contains("991 more such steps"),
        "{}",
        anomaly.story
    );
}

#[test]
fn only_causal_consistency_with_sessions_makes_a_client_see_its_own_write() {
    let mut txns = vec![(0, r#"[["w","x",1]]"#)];
    txns.extend([(0, r#"[["r","y",null]]"#); 50]);
    txns.push((0, r#"[["r","x",null]]"#));
    let (history, options) = (history(&txns, true), options(Objects::Registers, Level::Causal));
    assert_eq!(check(&history, &options, &|| false).unwrap().verdict, Holds::Yes);
    let report = check_strong_session_causal(&history, &options, &|| false).unwrap();
    assert_eq!(
        report.anomalies[0].story,
        "T51 (client 0) did not see what the same client had written before in T0. T51 read x = null, which T0 overwrote with 1. \
         client 0 did T0 before T51. So T51 would have to come both before and after T0."
    );
}

#[test]
fn a_read_that_goes_back_names_the_earlier_read() {
    let txns = [
        (0, r#"[["w","x",1]]"#),
        (0, r#"[["w","x",2]]"#),
        (1, r#"[["r","x",2]]"#),
        (1, r#"[["r","x",1]]"#),
    ];
    let options = options(Objects::Registers, Level::Causal);
    let report = check_strong_session_causal(&history(&txns, true), &options, &|| false).unwrap();
    let Anomaly {
        story, operations, ..
    } = &report.anomalies[0];
    assert!(
        story
            .ends_with("How T3 depends on T1: T1 wrote x = 2, and T2 read x = 2. client 1 did T2 before T3."),
        "{story}"
    );
    assert_eq!((operations[0], operations.len()), (3, 4));
}

#[test]
fn a_read_of_the_initial_value_is_not_confused_with_a_read_of_ones_own_write() {
    let txns = [1, 2].map(|at| (at, format!(r#"[["r","x",null],["w","x",{at}],["r","x",{at}]]"#)));
    let story = first(&history(&txns, false), Objects::Registers, Level::CursorStability).story;
    assert!(story.contains("both read x = null"), "{story}");
}

#[test]
fn a_refutation_names_the_transactions_of_all_its_cycles() {
    let txns = [
        (2, r#"[["w",4,425],["w",3,426],["w",8,427],["w",7,428]]"#),
        (2, r#"[["r",3,431],["r",8,427]]"#),
        (2, r#"[["r",2,446],["r",7,453]]"#),
        (3, r#"[["r",4,425],["w",2,446],["r",3,426],["r",8,427]]"#),
        (3, r#"[["w",7,453],["w",3,454],["w",0,455]]"#),
        (
            4,
            r#"[["w",2,429],["w",5,430],["w",3,431],["w",4,432],["w",7,433]]"#,
        ),
        (4, r#"[["r",0,455],["r",7,453],["r",5,430]]"#),
        (4, r#"[["w",9,500]]"#),
    ];
    let mut anomaly = first(
        &history(&txns, true),
        Objects::Registers,
        Level::SnapshotIsolation,
    );
    anomaly.operations.sort_unstable();
    assert_eq!(anomaly.operations, [0, 1, 2, 3, 4, 5, 6], "{}", anomaly.story);
}

#[test]
fn reads_of_what_failed_only_later_do_not_hide_aborted_reads() {
    for (objects, write, found) in [(Objects::Registers, "w", "7"), (Objects::Lists, "append", "[7]")] {
        let txn = |at: u64, steps: String| {
            let steps = Value::from_json(&steps).unwrap();
            Call::new(at, 10 * at..10 * at + 5, "txn", steps.clone()).returned(steps)
        };
        let read = |at, key: u64| txn(at, format!(r#"[["r",{key},{found}]]"#));
        let failed = |at, key: u64| txn(at, format!(r#"[["{write}",{key},7]]"#)).failed();
        let calls = (0..4)
            .map(|key| read(key, key))
            .chain((0..5).map(|key| failed(4 + key, key)));
        let history = History::from_calls(calls.chain([read(9, 4)])).unwrap();
        let report = check(&history, &options(objects, Level::ReadCommitted), &|| false).unwrap();
        let [aborted, early, ..] = &report.anomalies[..] else {
            panic!("{report:?}");
        };
        assert_eq!(
            (aborted.kind.name(), &aborted.operations[..]),
            ("G1a", &[9, 8][..])
        );
        assert_eq!(early.kind.name(), "read-from-nowhere");
        assert!(
            early
                .story
                .contains("T4 (client 4) tried to write it only after T0 had ended"),
            "{}",
            early.story
        );
    }
}
