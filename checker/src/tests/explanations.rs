//! The names of violations of objects other than registers, and what is told of them.
//!
//! That no name or sentence is wrong is checked in `claims`.

mod lists;
mod locks;

use std::collections::BTreeMap;

use partita_history::{Event, EventType, History, OpEvent, Operation, Value};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::model_generator::{self, Shape};
use crate::specification::{Model, OpClass, Options, Specification};
use crate::verdict::{Anomaly, Verdict};

/// Events as `milliseconds process type f value`, separated by semicolons; process n speaks to node n.
fn history(events: &str) -> History {
    let events = events.split(';').map(|event| {
        let words: Vec<&str> = event.trim().splitn(5, ' ').collect();
        let [time, process, kind, f, rest @ ..] = &words[..] else {
            panic!("{event}")
        };
        Event::Op(OpEvent {
            index: 0,
            time: time.parse::<u64>().unwrap() * 1_000_000,
            process: process.parse().unwrap(),
            kind: match *kind {
                "invoke" => EventType::Invoke,
                "ok" => EventType::Ok,
                "fail" => EventType::Fail,
                _ => EventType::Info,
            },
            f: (*f).to_owned(),
            key: None,
            value: rest
                .first()
                .map_or(Value::Null, |json| serde_json::from_str(json).unwrap()),
            observed: None,
            node: Some(format!("n{process}")),
            error: None,
        })
    });
    History::from_events(events).unwrap()
}

fn told_from(model: &str, initial: Value, events: &str) -> Anomaly {
    let model = Model::by_name(model).unwrap();
    let options = Options {
        initial,
        ..Options::default()
    };
    let mut analysis = crate::check(&history(events), model, &options, &|| false).unwrap();
    assert_eq!(analysis.verdict, Verdict::Invalid, "{events}");
    analysis.anomalies.remove(0)
}

/// The story of the one violation, which must have this name, and be confirmed by trying every order.
fn story(model: &str, name: &str, events: &str) -> String {
    let anomaly = told_from(model, Value::Null, events);
    assert!(anomaly.confirmed);
    assert_eq!(anomaly.name, name, "{}", anomaly.story);
    anomaly.story
}

const PUT_TWO: &str =
    "10 1 invoke enqueue 7; 20 1 ok enqueue 7; 400 2 invoke enqueue 9; 410 2 ok enqueue 9; ";

#[test]
fn fifo_inversion() {
    let out = "500 3 invoke dequeue; 510 3 ok dequeue 9; 600 4 invoke dequeue; 610 4 ok dequeue 7";
    let told = story("fifo-queue", "FIFO inversion", &[PUT_TWO, out].concat());
    assert_eq!(
        told,
        "At 0.510 s n3 gave 9 to client 3. But the enqueue of 7 had been acknowledged to client 1 (via n1) at 0.020 \
         s, 380 ms before the enqueue of 9 by client 2 (via n2) began. Nothing can have removed 7 before this dequeue \
         ended. Client 4 (via n4) took 7 afterwards, at 0.610 s. What goes in first must come out first."
    );
    let never = story(
        "fifo-queue",
        "FIFO inversion",
        &[PUT_TWO, "500 3 invoke dequeue; 510 3 ok dequeue 9"].concat(),
    );
    assert!(
        never.ends_with("No operation saw 7 after it was added. What goes in first must come out first."),
        "{never}"
    );
    // The next in line was seen while another was before it.
    story(
        "fifo-queue",
        "FIFO inversion",
        &[PUT_TWO, "500 3 invoke peek; 510 3 ok peek 9"].concat(),
    );
}

#[test]
fn items_from_nowhere_and_items_twice() {
    let out = "500 3 invoke dequeue; 510 3 ok dequeue 7";
    for model in ["fifo-queue", "bag"] {
        let told = story(model, "phantom item", out);
        assert_eq!(
            told,
            "At 0.510 s n3 gave 7 to client 3. But nobody ever tried to add 7, and it was not there from the beginning."
        );
    }
    let failed = format!("10 1 invoke enqueue 7; 20 1 fail enqueue 7; {out}");
    let told = story("fifo-queue", "phantom item", &failed);
    assert!(
        told.contains("the enqueue of client 1 (via n1) was reported as failed at 0.020 s"),
        "{told}"
    );
    let later = format!("{out}; 600 1 invoke enqueue 7; 610 1 ok enqueue 7");
    let told = story("fifo-queue", "phantom item", &later);
    assert!(told.contains("began only at 0.600 s"), "{told}");

    let twice =
        format!("10 1 invoke enqueue 7; 20 1 ok enqueue 7; {out}; 600 4 invoke dequeue; 610 4 ok dequeue 7");
    for model in ["fifo-queue", "bag"] {
        let told = story(model, "double take", &twice);
        assert_eq!(
            told,
            "At 0.510 s n3 gave 7 to client 3. At 0.610 s n4 gave 7 to client 4. But 7 can have gone in only once by \
             then. So it was handed out again, or one operation took effect twice: the enqueue of 7 by client 1 (via n1), which \
             began at 0.010 s and was acknowledged at 0.020 s."
        );
    }
    let again =
        format!("10 1 invoke enqueue 7; 20 1 ok enqueue 7; {out}; 600 4 invoke peek; 610 4 ok peek 7");
    story("fifo-queue", "item seen after it was taken", &again);
}

#[test]
fn found_empty() {
    let empty = "500 3 invoke dequeue; 510 3 ok dequeue null";
    let put = "10 1 invoke enqueue 7; 20 1 ok enqueue 7; ";
    for model in ["fifo-queue", "bag"] {
        let told = story(model, "lost item", &[put, empty].concat());
        let noun = if model == "bag" { "bag" } else { "queue" };
        assert_eq!(
            told,
            format!(
                "At 0.510 s n3 answered client 3 that the {noun} was empty. But the enqueue of 7 had been acknowledged to \
                 client 1 (via n1) at 0.020 s, 480 ms before this dequeue began. Nothing can have removed 7 before this \
                 dequeue ended. No operation saw 7 after it was added."
            )
        );
        let later = [put, empty, "; 600 4 invoke dequeue; 610 4 ok dequeue 7"].concat();
        let told = story(model, "found empty while it was not", &later);
        assert!(
            told.contains("Client 4 (via n4) took 7 afterwards, at 0.610 s."),
            "{told}"
        );
    }
    // One comes while the other goes.
    let relay = "10 1 invoke enqueue 7; 20 1 ok enqueue 7; 500 3 invoke dequeue; 510 1 invoke enqueue 8; 520 1 ok enqueue 8; \
                 530 2 invoke dequeue; 540 2 ok dequeue 7; 550 3 ok dequeue null; 560 2 invoke dequeue; 570 2 ok dequeue 8";
    let told = story("fifo-queue", "found empty while it was not", relay);
    assert!(
        told.contains("it held at least one of the items 7 and 8"),
        "{told}"
    );
    let initial = told_from(
        "stack",
        Value::List(vec![5.into()]),
        "500 3 invoke pop; 510 3 ok pop null",
    );
    assert_eq!(
        initial.name, "not linearizable",
        "nobody touched it: {}",
        initial.story
    );
}

#[test]
fn lifo_and_priority_inversions() {
    let push = "10 1 invoke push 7; 20 1 ok push 7; 30 2 invoke push 9; 40 2 ok push 9; ";
    let told = story(
        "stack",
        "LIFO inversion",
        &[
            push,
            "500 3 invoke pop; 510 3 ok pop 7; 600 4 invoke pop; 610 4 ok pop 9",
        ]
        .concat(),
    );
    assert_eq!(
        told,
        "At 0.510 s n3 gave 7 to client 3. But the push of 7 had been acknowledged to client 1 (via n1) at 0.020 s, \
         10 ms before the push of 9 by client 2 (via n2) began. The push of 9 had been acknowledged to client 2 (via \
         n2) at 0.040 s, 460 ms before this pop began. Nothing can have removed 9 before this pop ended. Client 4 \
         (via n4) took 9 afterwards, at 0.610 s. What goes in last must come out first."
    );
    let insert = "10 1 invoke insert 7; 20 1 ok insert 7; 30 2 invoke insert 9; 40 2 ok insert 9; ";
    let told = story(
        "priority-queue",
        "priority inversion",
        &[insert, "500 3 invoke poll; 510 3 ok poll 7"].concat(),
    );
    assert_eq!(
        told,
        "At 0.510 s n3 gave 7 to client 3. But the insert of 9 had been acknowledged to client 2 (via n2) at 0.040 s, \
         460 ms before this poll began. Nothing can have removed 9 before this poll ended. No operation saw 9 after \
         it was added. The largest item must come out first."
    );
}

const ADD_TWO: &str = "10 1 invoke increment; 20 1 ok increment; 30 2 invoke increment; 40 2 ok increment; ";

#[test]
fn counters() {
    let told = story(
        "counter",
        "read more than was added",
        &[ADD_TWO, "500 3 invoke read; 510 3 ok read 5"].concat(),
    );
    assert_eq!(
        told,
        "At 0.510 s n3 answered client 3 that counter = 5. But whichever of the changes that had begun by then took \
         effect, the count was at most 2."
    );
    let one = "500 3 invoke read; 510 3 ok read 1";
    let told = story("counter", "lost increment", &[ADD_TWO, one].concat());
    assert_eq!(
        told,
        "At 0.510 s n3 answered client 3 that counter = 1. But 2 changes had been acknowledged before this read \
         began, the last to client 2 (via n2) at 0.040 s, so the count was at least 2. No later operation returned a \
         count."
    );
    let seen = [ADD_TWO, "100 4 invoke read; 110 4 ok read 2; ", one].concat();
    // Only what comes after the read can show that it was late.
    story("counter", "lost increment", &seen);
    story(
        "counter",
        "stale read",
        &[ADD_TWO, one, "; 600 4 invoke read; 610 4 ok read 2"].concat(),
    );
    // Later increments must not pass for the missing one.
    let made_up = [
        ADD_TWO,
        one,
        "; 520 1 invoke increment; 530 1 ok increment; 600 4 invoke read; 610 4 ok read 2",
    ];
    assert!(
        story("counter", "lost increment", &made_up.concat()).ends_with("was still too low by at least 1.")
    );
    let open = "10 1 invoke increment; 100 4 invoke read; 110 4 ok read 1; 490 3 invoke read; 510 3 ok read 0; 600 1 ok increment";
    let told = story("counter", "counter went backwards", open);
    assert!(
        told.contains("380 ms after that another operation began"),
        "{told}"
    );
    let same = "10 1 invoke increment; 11 2 invoke increment; 20 1 ok increment 1; 30 2 ok increment 1";
    story("counter", "two increments to one count", same);
    let down = "10 1 invoke add 5; 20 1 ok add 5; 30 2 invoke add -1; 500 3 invoke read; 510 3 ok read 3; 520 2 ok add -1";
    story("counter", "lost change", down);
}

#[test]
fn sets() {
    let add = "10 1 invoke add 7; 20 1 ok add 7; ";
    let remove = "30 2 invoke remove 7; 40 2 ok remove 7; ";
    let see = "500 3 invoke contains 7; 510 3 ok contains 1";
    let told = story("set", "removed element seen", &[add, remove, see].concat());
    assert_eq!(
        told,
        "At 0.510 s n3 answered client 3 that 7 was in the set. But the removal of 7 had been acknowledged to client \
         2 (via n2) at 0.040 s, 460 ms before this lookup began. Nothing can have added 7 in between."
    );
    story("set", "phantom element", see);
    let miss = "500 3 invoke read; 510 3 ok read []";
    for model in ["set", "grow-only-set"] {
        let told = story(model, "lost element", &[add, miss].concat());
        assert!(
            told.contains(
                "7 was not in the set. But the addition of 7 had been acknowledged to client 1 (via n1)"
            ),
            "{told}"
        );
        let seen = "100 4 invoke read; 110 4 ok read [7]; ";
        story(model, "element vanished", &[add, seen, miss].concat());
        story(
            model,
            "element vanished",
            &["10 1 invoke add 7; 20 1 info add 7; ", seen, miss].concat(),
        );
        let back = [add, seen, miss, "; 600 3 invoke read; 610 3 ok read [7]"].concat();
        assert!(story(model, "stale read", &back).ends_with("so it was only late."));
        story(
            model,
            "stale read",
            &[add, miss, "; 600 4 invoke read; 610 4 ok read [7]"].concat(),
        );
        story(model, "phantom element", "500 3 invoke read; 510 3 ok read [7]");
        story(
            model,
            "element read twice",
            &[add, "500 3 invoke read; 510 3 ok read [7,7]"].concat(),
        );
    }
    let again = [add, "30 2 invoke add 7; 40 2 ok add [7,1]"].concat();
    story("set", "element added twice", &again);
}

#[test]
fn logs_and_versions() {
    let append = "10 1 invoke append 7; 20 1 ok append 0; ";
    let told = story(
        "append-log",
        "phantom item",
        "500 3 invoke read 0; 510 3 ok read 9",
    );
    assert!(told.contains("nobody ever tried to add 9"), "{told}");
    let open = [
        "9 2 invoke append 9; ",
        append,
        "500 3 invoke read 0; 510 3 ok read 9",
    ]
    .concat();
    let told = story("append-log", "two items at one offset", &open);
    assert_eq!(
        told,
        "At 0.020 s n1 answered client 1 that 7 was appended at offset 0. At 0.510 s n3 answered client 3 that 9 was \
         at offset 0. But there can be only one item at an offset."
    );
    story(
        "append-log",
        "stale read",
        &[append, "500 3 invoke read 0; 510 3 ok read null"].concat(),
    );
    let inverted = "10 1 invoke append 7; 11 4 invoke append 8; 20 1 ok append 1; 400 2 invoke append 9; 410 2 ok append 0";
    story("append-log", "offset inversion", inverted);

    story(
        "append-log",
        "phantom offset",
        "10 1 invoke append 7; 20 1 ok append 1",
    );
    let silent = "10 1 invoke append 7; 20 1 ok append null; ";
    story(
        "append-log",
        "stale read",
        &[silent, "500 3 invoke read 0; 510 3 ok read null"].concat(),
    );
    story(
        "append-log",
        "offset inversion",
        &[silent, "500 3 invoke append 8; 510 3 ok append 0"].concat(),
    );

    let write = "10 1 invoke write 7; 20 1 ok write 1; ";
    story(
        "versioned-register",
        "two values of one version",
        &[
            "9 2 invoke write 9; ",
            write,
            "500 3 invoke read; 510 3 ok read [1,9]",
        ]
        .concat(),
    );
    story(
        "versioned-register",
        "two writes of one version",
        &["9 2 invoke write 9; ", write, "510 2 ok write 1"].concat(),
    );
    let told = story(
        "versioned-register",
        "version went backwards",
        &[write, "400 3 invoke read; 410 3 ok read [0,null]"].concat(),
    );
    assert!(
        told.contains("380 ms after that another operation began"),
        "{told}"
    );
    story(
        "versioned-register",
        "stale read",
        &[
            "10 1 invoke write 7; 20 1 ok write null; ",
            "400 3 invoke read; 410 3 ok read [0,null]",
        ]
        .concat(),
    );
    story(
        "versioned-register",
        "read from nowhere",
        &[write, "400 3 invoke read; 410 3 ok read [null,8]"].concat(),
    );
    story(
        "versioned-register",
        "phantom version",
        &[write, "500 3 invoke read; 510 3 ok read [3,7]"].concat(),
    );
}

/// A small part of a history with many values is judged by those that occur in it.
#[test]
fn decisions() {
    let told = |name, events| story("write-once-register", name, events);
    let two = "10 1 invoke propose 6; 20 1 ok propose 6; 30 2 invoke read; 40 2 ok read 6; 50 2 invoke read; 60 2 ok read 7";
    let own = "5 3 invoke propose 7; ".to_owned() + two;
    assert!(told("two decisions", &own).contains("only one value can ever be decided"));
    assert!(
        told("phantom decision", "10 1 invoke read; 20 1 ok read 6")
            .contains("nobody ever tried to propose 6")
    );
    // What was proposed, and is told, and lost: its proposer says so, though after the read.
    let lost = "10 1 invoke propose 6; 15 2 invoke propose 7; 20 3 invoke read; 30 3 ok read 6; \
                40 1 ok propose 7; 50 2 ok propose 7";
    let text = told("two decisions", lost);
    assert!(text.contains("answered client 1 that 7 is decided"), "{text}");
    assert!(!text.contains("nobody"), "{text}");
}

#[test]
fn a_violation_among_many_values_is_reported_as_if_it_were_alone() {
    let mut events: Vec<String> = (1..400)
        .map(|n| format!("{0} 1 invoke write {n}; {1} 1 ok write {n}", 10 * n, 10 * n + 5))
        .collect();
    events.push("5000 3 invoke read; 5010 3 ok read 7".to_owned());
    let anomaly = told_from("register", Value::Null, &events.join(";"));
    assert_eq!(anomaly.name, "stale read", "{}", anomaly.story);
    assert_eq!(
        (anomaly.operations.len(), anomaly.operations[0]),
        (3, 6),
        "{anomaly:?}"
    );
    // Two writers of a value, each overwritten: no plain orphan.
    let swap = "5020 4 invoke cas [399,7]; 5030 4 ok cas [399,7]; 5040 3 invoke read; 5050 3 ok read 399";
    let events = [&events[..399].join(";"), swap].join(";");
    let anomaly = told_from("cas-register", Value::Null, &events);
    assert!(anomaly.operations.len() <= 4, "{anomaly:?}");
}

/// A simulation stops at its violation, so its last read is no final read.
#[test]
fn a_history_that_stops_during_a_fault_shows_no_loss() {
    let events = "10 1 invoke append 7; 20 1 ok append 7; 500 3 invoke read; 510 3 ok read []";
    let name = |phases: &[&str]| {
        let mut history = history(events);
        for phase in phases {
            let fault = format!(
                r#"{{"process":"nemesis","type":"fault","f":"partition","value":{{"phase":"{phase}"}}}}"#
            );
            history.faults.extend(
                partita_history::jsonl::read(fault.as_bytes(), false)
                    .unwrap()
                    .faults,
            );
        }
        let list = Model::by_name("list").unwrap();
        crate::check(&history, list, &Options::default(), &|| false)
            .unwrap()
            .anomalies
            .remove(0)
            .name
    };
    assert_eq!(
        [name(&["injected"]), name(&["injected", "healed"])],
        ["stale read", "lost write"]
    );
    story("list", "stale read", &format!("{events}; 520 4 invoke read"));
}

/// The first events of all may overwrite the initial value.
#[test]
fn the_initial_value_read_late_is_stale() {
    let events = "10 1 invoke write 7; 20 1 ok write 7; 500 3 invoke read; 510 3 ok read null";
    let told = story("register", "stale read", events);
    assert!(
        told.contains("null was the initial value, and nothing had written it again"),
        "{told}"
    );
}

/// A user's model may be named like one of ours: it has neither our monitor nor our names.
#[test]
fn a_model_is_known_by_its_type_and_not_by_its_name() {
    struct Anything;
    impl Specification for Anything {
        fn initial(&self) -> Value {
            Value::Null
        }
        fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
            Ok(Some(OpClass::new("put", operation.input, operation.output)))
        }
        fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
            (class.result != Value::Int(7)).then(|| state.clone())
        }
    }
    let own = Model {
        name: "register",
        summary: "anything but 7",
        specification: |_| Box::new(Anything),
    };
    let judge = |events: &str| crate::check(&history(events), &own, &Options::default(), &|| false).unwrap();
    // No register does this.
    assert_eq!(judge("10 1 invoke read; 20 1 ok read 3").verdict, Verdict::Valid);
    let invalid = judge("10 1 invoke read; 20 1 ok read 7");
    let anomaly = &invalid.anomalies[0];
    assert_eq!(
        (anomaly.name.as_str(), anomaly.confirmed),
        ("not linearizable", true)
    );
    assert!(
        anomaly.story.contains("read on the object = 7"),
        "{}",
        anomaly.story
    );
    assert!(anomaly.story.contains("its put gave 7"), "{}", anomaly.story);
}

/// On random histories most violations get a name, and no model but the general ones is left without.
#[test]
#[ignore = "second tier: a large sample"]
fn most_violations_have_a_name() {
    for model in super::without_levels() {
        let mut names: BTreeMap<String, usize> = BTreeMap::new();
        let mut has_story = true;
        for seed in 0..1_500 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let shape = Shape {
                operations: 8,
                clients: 3,
                crashed: 5,
                wrong: 15,
            };
            let options = Options::default();
            let specification = (model.specification)(&options);
            has_story = !specification.facts().model.is_empty();
            let history = model_generator::history(&mut rng, model.name, &*specification, shape);
            let analysis = crate::check(&history, model, &options, &|| false).unwrap();
            for anomaly in analysis.anomalies {
                *names.entry(anomaly.name).or_default() += 1;
            }
        }
        let all: usize = names.values().sum();
        let unnamed = names.get("not linearizable").copied().unwrap_or(0);
        let without_templates = !has_story || ["multi-register", "kv"].contains(&model.name);
        assert!(
            all > 100 && (without_templates || unnamed * 3 < all),
            "{}: {names:?}",
            model.name
        );
    }
}
