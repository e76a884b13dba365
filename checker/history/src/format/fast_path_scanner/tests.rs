//! The scanner must be invisible: with and without it, a text gives the same history or the same error.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::format::{self, Options};

/// The history with its notes, or the error.
fn read(format: &str, text: &[u8]) -> String {
    let read = (format::find(format).unwrap().read)(&mut &*text, &Options::default());
    format!("{:?}", read.map(|history| (history.notes.clone(), history)))
}

fn plain_events(text: &str, syntax: Syntax) -> usize {
    let mut events = Vec::new();
    scan(text, syntax, &mut events, &mut Vec::new());
    events.len()
}

/// A block that is not UTF-8 is not scanned, and comments may hold any bytes.
fn assert_invisible(format: &str, text: &str) -> Result<(), TestCaseError> {
    let comment: &[u8] = match format {
        "jsonl" | "jepsen-json" => b"# ",
        "edn" => b"; ",
        "jepsen-txt" => b":nemesis ",
        _ => b"INFO jepsen.core - ",
    };
    let with = |last: u8| [comment, &[last, b'\n'], text.as_bytes()].concat();
    prop_assert_eq!(read(format, &with(b'x')), read(format, &with(0xff)), "{}", text);
    Ok(())
}

fn value(is_edn: bool) -> impl Strategy<Value = String> {
    let (null, name, gap) = if is_edn {
        ("nil", ":r", " ")
    } else {
        ("null", "\"r\"", ",")
    };
    let usual = prop::sample::select(vec![
        null, name, "0", "7", "-3", "\"x\"", "\"w\"", "\"é b\"", "true",
    ]);
    let odd = prop::sample::select(vec![
        "-0",
        "01",
        "1.5",
        "1e3",
        "1N",
        "1:a",
        "nill",
        "0x10",
        "+1",
        "9223372036854775807",
        "9223372036854775808",
        "-9223372036854775808",
        "18446744073709551623",
        "\"\"",
        "\"\\n\"",
        "\"\u{7f}\"",
        "\"\t\"",
        ":",
        ":a\u{1}",
        ":a;b",
        ":a/b#",
        "{}",
        "()",
        "(1]",
        "#{2 1}",
        "[",
        "-",
        "",
        "false",
        "[ 1 , 2 ]",
        "[1,]",
        "[1\n]",
    ]);
    let leaf = prop_oneof![12 => usual, 1 => odd].prop_map(str::to_owned);
    leaf.prop_recursive(4, 20, 3, move |inner| {
        let step = (inner.clone(), inner.clone())
            .prop_map(move |(key, value)| format!("[{name}{gap}{key}{gap}{value}]"));
        let entry = (prop::sample::select(vec!["a", "b", "process"]), inner.clone());
        let object = prop::collection::vec(entry.prop_map(|(key, value)| format!("\"{key}\":{value}")), 0..4);
        let items = prop_oneof![
            prop::collection::vec(inner, 0..4),
            prop::collection::vec(step, 1..3)
        ];
        prop_oneof![
            3 => items.prop_map(move |items| format!("[{}]", items.join(gap))),
            1 => object.prop_map(|entries| format!("{{{}}}", entries.join(","))),
        ]
    })
}

fn kinds() -> impl Strategy<Value = [&'static str; 2]> {
    prop::sample::select(vec!["ok", "ok", "fail", "info", "OK", "fault"]).prop_map(|end| ["invoke", end])
}

/// An invocation and a completion.
fn maps(is_edn: bool) -> impl Strategy<Value = [String; 2]> {
    let name = prop::sample::select(vec![
        "index", "time", "process", "f", "key", "value", "value", "value", "observed", "node", "error",
        "more",
    ]);
    let fields = || prop::collection::vec((name.clone(), value(is_edn)), 0..3);
    let gap = prop::sample::select(vec![",", ", ", " , ", " "]);
    (kinds(), [fields(), fields()], gap).prop_map(move |(kinds, more, gap)| {
        [0, 1].map(|at| {
            let word = |word: &str| {
                if is_edn {
                    format!(":{word}")
                } else {
                    format!("\"{word}\"")
                }
            };
            let required = [
                ("process", "3".to_owned()),
                ("type", word(kinds[at])),
                ("f", word("txn")),
            ];
            let colon = if is_edn { " " } else { ":" };
            let fields = required.iter().chain(&more[at]);
            let fields: Vec<String> = fields
                .map(|(name, value)| format!("{}{colon}{value}", word(name)))
                .collect();
            format!("{{{}}}", fields.join(gap))
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(2000) })]

    #[test]
    fn the_scanner_agrees_with_the_json_parser(events in maps(false), end in prop::sample::select(vec!["", " ", ",", "\r", "x", " ,"])) {
        assert_invisible("jsonl", &format!(" {}{end}\n{}\n", events[0], events[1]))?;
        assert_invisible("jepsen-json", &format!("[{},{}{end}]", events[0], events[1]))?;
    }

    #[test]
    fn the_scanner_agrees_with_the_edn_parser(events in maps(true)) {
        assert_invisible("edn", &events.join("\n"))?;
        assert_invisible("edn", &format!("[#op{} #_{} {}]", events[0], events[0], events[1]))?;
    }

    #[test]
    fn the_scanner_agrees_with_the_text_parser(kinds in kinds(), values in [value(true), value(true)], end in prop::sample::select(vec!["", "\r", "\t:timeout"])) {
        let lines = |prefixes: [&str; 2]| {
            [0, 1].map(|at| format!("{}4\t:{}  :txn\t{}{end}\n", prefixes[at], kinds[at], values[at])).concat()
        };
        assert_invisible("jepsen-txt", &lines(["", ""]))?;
        let prefixes = ["2025-06-23 13:09:52,409{GMT}\tINFO\t[w] jepsen.util: ", "INFO [2025-06-23 13:09:53,001] w - jepsen.util "];
        assert_invisible("porcupine-etcd", &lines(prefixes))?;
    }
}

#[test]
fn a_completion_has_its_own_object_however_like_that_of_its_invocation_it_is() {
    let objects = [
        r#"{"a":1,"b":[2]}"#,
        r#"{"b":[2],"a":1}"#,
        r#"{"a":1,"a":1}"#,
        r#"{"a":1,"b":[3]}"#,
        r#"{"a":1}"#,
        "{}",
    ];
    let line =
        |kind, value| format!("{{\"process\":0,\"type\":\"{kind}\",\"f\":\"put\",\"value\":{value}}}\n");
    for (given, returned) in objects.iter().flat_map(|one| objects.map(|other| (*one, other))) {
        let text = line("invoke", given) + &line("ok", returned);
        assert_eq!(plain_events(&text, Syntax::JsonLine), 2);
        assert_invisible("jsonl", &text).unwrap();
    }
}

#[test]
fn the_scanner_accepts_typical_recorded_lines() {
    for (syntax, line) in [
        (
            Syntax::JsonLine,
            r#"{"index":1,"time":1798361276000000000,"process":3,"type":"fail","f":"cas","key":"é","value":[1,true],"observed":null,"node":"n1","error":"compare failed"}"#,
        ),
        (
            Syntax::Json,
            r#"[{"process": 0, "type": "ok", "f": "txn", "value": [["append", "x", -1], ["r", "y", [1, 2]], []]},"#,
        ),
        (
            Syntax::Edn,
            "#jepsen.history.Op{:index 5, :time 240, :type :info, :process 0, :f :txn, :value [[:r 1 nil]], :error :timeout}",
        ),
        (Syntax::TextLine, "4\t:ok\t:cas\t[1 2]"),
        (Syntax::LogLine, "INFO  jepsen.util - 4\t:invoke\t:read\tnil"),
    ] {
        assert_eq!(plain_events(&format!("{line}\n{line}\r\n"), syntax), 2, "{line}");
    }
}

#[test]
fn a_history_of_many_blocks_is_whole_and_its_errors_have_their_lines() {
    let mut text = String::new();
    for value in 0..10_000 {
        // Some lines are not plain, and one is longer than a block.
        let node = match value {
            5_000 => "n".repeat(600_000),
            _ if value % 7 == 0 => "\\u006e".to_owned(),
            _ => "n".to_owned(),
        };
        for kind in ["invoke", "ok"] {
            text += &format!(
                "{{\"process\":1,\"type\":\"{kind}\",\"f\":\"write\",\"value\":{value},\"node\":\"{node}\"}}\n"
            );
        }
    }
    let one_line = format!("[{}]", text.replace('\n', ","));
    for text in [&text, &one_line] {
        let history = format::read(text.as_bytes(), None, &Options::default()).unwrap();
        let values = history.rows().map(|row| row.output().clone());
        assert!(values.eq((0..10_000).map(crate::Value::Int)));
    }
    text += "{\"process\":1,\"type\":\"ok\",\"f\":\"write\"}\n";
    let error = format::read(text.as_bytes(), None, &Options::default()).unwrap_err();
    assert_eq!(error.line, 20_001);
}

#[test]
fn numbers_of_every_length_are_read_wherever_the_text_ends() {
    for digits in 1..=19 {
        for after in ["", ",", "/:9", "é2345678", "}        "] {
            let number = &"9081726354091827364"[..digits];
            let text = format!("{number}{after}");
            let found = Scanner::<false>::new(text.as_bytes(), 0, &mut Vec::new()).natural();
            assert_eq!(found, number.parse().ok(), "{text}");
        }
    }
}
