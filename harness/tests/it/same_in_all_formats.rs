//! One history has the same operations and the same verdict, in whichever format it is written.

use partita_checker::interpret::interpret;
use partita_checker::{Model, Options, Verdict, check};
use partita_generator::Random;
use partita_history::{Outcome, Value, format};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

/// A value as JSON, as EDN, and as Python's `csv` module writes it. Neighbours are equal, or nearly so.
type Spelling = [&'static str; 3];

const NULL: Spelling = ["null", "nil", ""];
const VALUES: &[Spelling] = &[
    ["7", "7", "7"],
    ["7.0", "7N", "7.0"],
    ["7.5", "7.50M", "7.50"],
    ["75e-1", "7.5", "7.5"],
    ["-1e-7", "-1.0E-7", "-1e-07"],
    ["0.10000000000000000001"; 3],
    ["0.1"; 3],
    ["18446744073709551617"; 3],
    ["18446744073709551618"; 3],
    ["[18446744073709551617]"; 3],
    ["[18446744073709551618]"; 3],
    [r#""007""#, r#""007""#, "007"],
    [r#""a""#, ":a", "a"],
    [r#""a ""#; 3],
    [r#"" a""#; 3],
    [r#""é,\"b\"\n""#, r#""é,\"b\"\n""#, "\"é,\"\"b\"\"\n\""],
    ["true", "true", "True"],
    [
        r#"["a",null,"it's"]"#,
        r#"[:a nil "it's"]"#,
        r#""['a', None, ""it's""]""#,
    ],
    ["[1,2,3]", "(1 2 3)", r#""(1, 2, 3)""#],
    ["[1,2,3.0]", "#{3 1 2}", r#""{3, 2, 1}""#],
    [
        r#"{"id":1,"v":[2]}"#,
        "{:id 1 :v [2]}",
        r#""{'id': 1, 'v': [2]}""#,
    ],
    [
        r#"{"v":[2],"id":1}"#,
        r#"{"v" [2], "id" 1}"#,
        r#""{""v"":[2],""id"":1}""#,
    ],
    [
        r#"{"id":2,"v":[2]}"#,
        "{:id 2 :v [2]}",
        r#""{'id': 2, 'v': [2]}""#,
    ],
];

/// A random history of a function that gives and one that finds values: as JSON lines, EDN, records and CSV.
fn written(random: &mut Random, functions: [&str; 2]) -> [String; 4] {
    let first = random.random_range(0..VALUES.len() - 2);
    let (mut events, mut records) = (Vec::new(), String::new());
    let mut table = "client,op,key,value,start,end,status\n".to_owned();
    for client in 0..random.random_range(2..7) {
        let gives = client == 0 || random.random_bool(0.4);
        let f = functions[usize::from(!gives)];
        let outcome = *["ok", "ok", "ok", "ok", "info", "fail"].choose(random).unwrap();
        let has_value = gives || outcome == "ok" && random.random_bool(0.9);
        let value = if has_value {
            VALUES[first + random.random_range(0..3)]
        } else {
            NULL
        };
        let start = 20 * client;
        let end = start + 20 * random.random_range(0..3) + client + 1;
        events.push((start, client, "invoke", f, if gives { value } else { NULL }));
        events.push((end, client, outcome, f, value));
        let [json, _, cell] = value;
        records += &format!(
            r#"{{"client":{client},"op":"{f}","key":"x","value":{json},"start":{start},"end":{end},"status":"{outcome}"}}"#
        );
        table += &format!("{client},{f},x,{cell},{start},{end},{outcome}\n");
    }
    events.sort_unstable();
    let (mut lines, mut maps) = (String::new(), String::new());
    for (_, client, kind, f, [json, edn, _]) in events {
        lines += &format!(
            "{{\"process\":{client},\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":\"x\",\"value\":{json}}}\n"
        );
        maps += &format!("{{:process {client} :type :{kind} :f :{f} :key :x :value {edn}}}\n");
    }
    [lines, maps, records, table]
}

fn judged(text: &str, model: &str) -> (Vec<(Outcome, Value)>, Option<Verdict>) {
    let history = format::read(text.as_bytes(), None, &format::Options::default()).expect(text);
    let results = history
        .rows()
        .map(|it| (it.outcome(), it.output().clone()))
        .collect();
    let options = Options::default();
    let interpreted = interpret(history, Model::by_name(model), Some(false), &options).ok();
    let analysis = interpreted.and_then(|it| check(&it.history, it.model, &options, &|| false).ok());
    (results, analysis.map(|it| it.verdict))
}

#[test]
fn the_format_does_not_affect_the_verdict() {
    for (model, functions) in [
        ("register", ["write", "read"]),
        ("fifo-queue", ["enqueue", "dequeue"]),
    ] {
        let mut verdicts = Vec::new();
        for seed in 0..300 {
            let [lines, others @ ..] = written(&mut Random::seed_from_u64(seed), functions);
            let expected = judged(&lines, model);
            for other in others {
                assert_eq!(judged(&other, model), expected, "{lines}\n{other}");
            }
            verdicts.extend(expected.1);
        }
        for verdict in [Verdict::Valid, Verdict::Invalid] {
            assert!(
                verdicts.iter().filter(|it| **it == verdict).count() > 30,
                "{model}: {verdict}"
            );
        }
    }
}
