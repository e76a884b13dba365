//! Parts of answers and records are damaged, dropped and renamed. A history with a violation never becomes valid by that
//! without a word.

use partita_checker::history::{Value, format};
use partita_checker::interpret::interpret;
use partita_checker::{Options, Verdict, check};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// Operations one after the other, with function, argument and result. The last one shows a violation.
const VIOLATIONS: &[&[(&str, &str, &str)]] = &[
    &[
        ("write", "1", "1"),
        ("read", "null", "1"),
        ("write", "2", "2"),
        ("read", "null", "1"),
    ],
    &[
        ("write", "1", "1"),
        ("read", "null", "1"),
        ("read", "null", "null"),
    ],
    &[("write", "1", "1"), ("read", "null", "1"), ("read", "null", "9")],
    &[
        ("write", "1", "1"),
        ("cas", "[1,2]", "[1,2]"),
        ("read", "null", "2"),
        ("read", "null", "1"),
    ],
    &[
        ("write", r#""a""#, r#""a""#),
        ("append", r#""b""#, r#""b""#),
        ("read", "null", r#""ab""#),
        ("read", "null", r#""a""#),
    ],
    &[
        ("add", "2", "2"),
        ("read", "null", "2"),
        ("add", "3", "3"),
        ("read", "null", "2"),
    ],
    &[
        ("add", "1", "1"),
        ("read", "null", "[1]"),
        ("add", "2", "2"),
        ("read", "null", "[1]"),
    ],
    &[
        ("append", "1", "1"),
        ("append", "2", "2"),
        ("read", "null", "[1,2]"),
        ("read", "null", "[2,1]"),
    ],
    &[
        ("enqueue", "1", "1"),
        ("enqueue", "2", "2"),
        ("dequeue", "null", "1"),
        ("drain", "null", "[]"),
    ],
    &[
        ("txn", r#"[["append","a",1]]"#, r#"[["append","a",1]]"#),
        ("txn", r#"[["r","a",null]]"#, r#"[["r","a",[1]]]"#),
        ("txn", r#"[["r","a",null]]"#, r#"[["r","a",[]]]"#),
    ],
    &[
        ("txn", r#"[["w","a",1]]"#, r#"[["w","a",1]]"#),
        ("txn", r#"[["r","a",null]]"#, r#"[["r","a",1]]"#),
        ("txn", r#"[["r","a",null]]"#, r#"[["r","a",null]]"#),
    ],
    &[
        ("transfer", "[0,1,2]", "[0,1,2]"),
        ("read", "null", "[[0,3],[1,7]]"),
        ("read", "null", "[[0,3],[1,5]]"),
    ],
];

const NAMES: &[&str] = &["val", "payload", "data", "zork", "Value2", "what", "x"];
const GARBAGE: &[&str] = &[
    r#"{"unreadable":"\\xff"}"#,
    r#""@@""#,
    r#"[["@"]]"#,
    r#"{"a":"@"}"#,
];

/// The members of a record, each with its value as JSON.
type Record = Vec<(&'static str, String)>;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Form {
    JsonLines,
    Edn,
    Table,
    Operations,
}

fn records(operations: &[(&str, &str, &str)], form: Form) -> Vec<Record> {
    let text = |text: &str| format!("{text:?}");
    let mut records = Vec::new();
    for (at, &(f, input, output)) in operations.iter().enumerate() {
        let mut both = vec![("process", "1".to_owned()), ("f", text(f))];
        both.extend((f != "txn").then(|| ("key", text("k"))));
        let record = |more: Record| [both.clone(), more].concat();
        match form {
            Form::JsonLines | Form::Edn => records.extend([
                record(vec![("type", text("invoke")), ("value", input.to_owned())]),
                record(vec![("type", text("ok")), ("value", output.to_owned())]),
            ]),
            Form::Table | Form::Operations => records.push(record(vec![
                ("input", input.to_owned()),
                ("output", output.to_owned()),
                ("start", (10 * at + 1).to_string()),
                ("end", (10 * at + 5).to_string()),
            ])),
        }
    }
    records
}

fn written(records: &[Record], form: Form) -> String {
    let mut header: Vec<&str> = records.iter().flatten().map(|(name, _)| *name).collect();
    header.sort_unstable();
    header.dedup();
    let line = |record: &Record| {
        let members =
            |member: fn(&(&str, String)) -> String| record.iter().map(member).collect::<Vec<_>>().join(", ");
        let cell = |name: &&str| {
            let value = record.iter().find(|(own, _)| own == name);
            format!(
                "\"{}\"",
                value
                    .map_or("", |(_, value)| value.trim_matches('"'))
                    .replace('"', "\"\"")
            )
        };
        match form {
            Form::JsonLines | Form::Operations => {
                format!("{{{}}}\n", members(|(name, value)| format!("{name:?}: {value}")))
            }
            Form::Edn => {
                let edn = |(name, value): &(&str, String)| {
                    format!(":{name} {}", value.replace("null", "nil").replace(':', " "))
                };
                format!("{{{}}}\n", members(edn))
            }
            Form::Table => header.iter().map(cell).collect::<Vec<_>>().join(",") + "\n",
        }
    };
    let lines: String = records.iter().map(line).collect();
    match form {
        Form::Table => format!("{}\n{lines}", header.join(",")),
        _ => lines,
    }
}

/// The verdict and the notes; none if the history is refused.
fn judged(text: &str) -> Option<(Verdict, Vec<String>)> {
    let options = Options::default();
    let history = format::read(text.as_bytes(), None, &format::Options::default()).ok()?;
    let it = interpret(history, None, None, &options).ok()?;
    let analysis = check(&it.history, it.model, &options, &|| false).ok()?;
    let assumed = analysis
        .isolation
        .map(|_| analysis.assumptions)
        .unwrap_or_default();
    Some((analysis.verdict, [it.history.notes, assumed].concat()))
}

/// Does one kind of harm to one member, in one record or in all.
fn damage(records: &mut [Record], random: &mut ChaCha8Rng) {
    let one = random.random_range(0..records.len());
    let Some(&(name, _)) = records[one].choose(random) else {
        return;
    };
    let is_answer =
        name == "output" || records[one].contains(&("type", r#""ok""#.to_owned())) && name == "value";
    let (kind, everywhere) = (random.random_range(0..3), random.random_bool(0.3));
    let (other, garbage) = (*NAMES.choose(random).unwrap(), *GARBAGE.choose(random).unwrap());
    for (at, record) in records.iter_mut().enumerate() {
        let place = record.iter().position(|(own, _)| *own == name);
        match (place.filter(|_| everywhere || at == one), kind) {
            (None, _) => {}
            (Some(place), 0) if is_answer && at == one => record[place].1 = garbage.to_owned(),
            (Some(place), 1) => drop(record.remove(place)),
            (Some(place), _) => record[place].0 = other,
        }
    }
}

#[test]
fn damage_never_hides_a_violation_without_a_word() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let mut still_invalid = 0;
    for operations in VIOLATIONS {
        for form in [Form::JsonLines, Form::Edn, Form::Table, Form::Operations] {
            let whole = records(operations, form);
            let text = written(&whole, form);
            let (verdict, notes) = judged(&text).unwrap_or_else(|| panic!("refused:\n{text}"));
            assert_eq!(verdict, Verdict::Invalid, "{text}");
            for _ in 0..60 {
                let mut records = whole.clone();
                for _ in 0..random.random_range(1..=2) {
                    damage(&mut records, &mut random);
                }
                let text = written(&records, form);
                match judged(&text) {
                    Some((Verdict::Valid, now)) => {
                        assert!(
                            now.iter().any(|note| !notes.contains(note)),
                            "valid, and no word:\n{text}"
                        );
                    }
                    Some((Verdict::Invalid, _)) => still_invalid += 1,
                    _ => {}
                }
            }
        }
    }
    assert!(
        still_invalid > 400,
        "refusing all would be too easy: {still_invalid}"
    );
}

/// Not even with a word: the answer that shows the violation is the one that is damaged.
#[test]
fn a_damaged_answer_is_never_part_of_a_pass() {
    for operations in VIOLATIONS {
        for form in [Form::JsonLines, Form::Edn, Form::Operations] {
            for garbage in GARBAGE {
                let mut operations = operations.to_vec();
                operations.last_mut().unwrap().2 = garbage;
                let text = written(&records(&operations, form), form);
                let verdict = judged(&text).map(|(verdict, _)| verdict);
                let is_marked = Value::from_json(garbage).unwrap().as_unreadable().is_some();
                assert!(
                    verdict == Some(Verdict::Invalid) || verdict.is_none() && !is_marked,
                    "{verdict:?}:\n{text}"
                );
            }
        }
    }
}
