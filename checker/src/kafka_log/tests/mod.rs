//! Histories of logs with known answers.

mod differential;

use partita_history::format::{self, Options};
use partita_history::{Call, History, Value};

use super::*;
use crate::collector::CheckedKind;
use crate::verdict::Anomaly;

/// All that was found in a history, with more examples than a verdict has.
#[derive(Debug)]
struct LogAnalysis<'h> {
    verdict: Verdict,
    reason: String,
    errors: Vec<Errors>,
    worst_lag: Option<lag::Lag<'h>>,
}

/// The anomalies of one kind.
#[derive(Debug)]
struct Errors {
    name: &'static str,
    count: usize,
    is_allowed: bool,
    examples: Vec<Anomaly>,
}

fn analyse(history: &History) -> Result<LogAnalysis<'_>, InputError> {
    let index = Index::new(history, &Interruption::never())?;
    let (found, messages) = find(&index, &Interruption::never())?;
    let found = words::told(&index, &found);
    let is_allowed = |kind: Kind| kind.is_allowed(&index);
    let errors = found.groups().iter().map(|group| Errors {
        name: group.kind.name(),
        count: group.count,
        is_allowed: is_allowed(group.kind),
        examples: found.examples(|kind| kind == group.kind).cloned().collect(),
    });
    let (verdict, reason) = verdict(&index, &found.counts(is_allowed), &messages);
    Ok(LogAnalysis {
        verdict,
        reason,
        errors: errors.collect(),
        worst_lag: lag::worst(&index),
    })
}

/// One operation after the other, a line each: `client outcome f result`. The argument follows from the result.
fn history(lines: &str) -> History {
    let call = |(line, at): (&str, u64)| {
        let words: Vec<&str> = line.trim().splitn(4, ' ').collect();
        let result = Value::from_json(&words[3].replace('\'', "\"")).unwrap();
        let call = Call::new(
            words[0].parse().unwrap(),
            at * 10..at * 10 + 5,
            words[2],
            asked(words[2], &result),
        );
        match words[1] {
            "ok" => call.returned(result),
            "fail" => call.failed(),
            _ => call.unknown(),
        }
    };
    History::from_calls(
        lines
            .lines()
            .filter(|line| !line.trim().is_empty())
            .zip(1..)
            .map(call),
    )
    .unwrap()
}

fn asked(f: &str, result: &Value) -> Value {
    let step = |step: &Value| match crate::specification::items_of(step) {
        [f, key, value] => Some(Value::List(vec![
            f.clone(),
            key.clone(),
            value.as_pair().map_or(value, |it| it.1).clone(),
        ])),
        [f, ..] if *f == "poll".into() => Some(Value::List(vec![f.clone()])),
        _ => None,
    };
    match result {
        Value::List(steps) if index::has_steps(f) => Value::List(steps.iter().filter_map(step).collect()),
        other => other.clone(),
    }
}

/// The verdict, and the anomalies; those that are allowed in brackets.
fn found(history: &History) -> String {
    let analysis = analyse(history).unwrap();
    let name = |it: &Errors| match it.is_allowed {
        true => format!(" ({})", it.name),
        false => format!(" {}", it.name),
    };
    format!(
        "{}{}",
        analysis.verdict,
        analysis.errors.iter().map(name).collect::<String>()
    )
}

const SENT: &str = "0 ok send [['send','x',[10,1]]]
                    0 ok send [['send','x',[20,2]]]
                    0 ok send [['send','x',[9223372036854775807,3]]]\n";
const ALL: &str = "\n9 ok assign ['x']\n9 ok poll [['poll',{'x':[[10,1],[20,2],[9223372036854775807,3]]}]]";

#[test]
fn each_anomaly_has_its_name() {
    let first = "1 ok poll [['poll',{'x':[[10,1]]}]]";
    let third = "1 ok poll [['poll',{'x':[[9223372036854775807,3]]}]]";
    let both = "['poll',{'x':[[10,1]]}],['poll',{'x':[[9223372036854775807,3]]}]";
    for (lines, expected) in [
        (String::new(), "valid"),
        (format!("{first}\n{third}"), "invalid poll-skip"),
        (format!("{first}\n1 ok poll [['poll',{{'x':[]}}]]\n{third}"), "invalid poll-skip"),
        (format!("{first}\n1 ok assign ['x','y']\n{third}"), "invalid poll-skip"),
        (format!("{first}\n1 fail assign ['y']\n{third}"), "invalid poll-skip"),
        (format!("{first}\n1 ok assign ['y']\n1 ok assign ['x']\n{third}"), "valid"),
        (format!("1 ok subscribe ['x']\n{first}\n{third}"), "valid (poll-skip)"),
        (format!("{first}\n{first}"), "invalid nonmonotonic-poll"),
        (format!("{first}\n1 ok assign {{'keys':['x'],'seek-to-beginning':true}}\n{first}"), "valid"),
        (format!("1 ok txn [{both}]"), "invalid int-poll-skip"),
        (format!("1 ok txn [{both},['rebalance',['x']]]"), "valid"),
        ("1 ok poll [['poll',{'x':[[20,2],[10,1]]}]]".into(), "invalid int-nonmonotonic-poll"),
        ("1 ok send [['send','x',[20,4]]]".into(), "invalid lost-write inconsistent-offsets"),
        ("1 ok poll [['poll',{'x':[[5,1]]}]]".into(), "invalid duplicate"),
        ("1 ok poll [['poll',{'y':[[0,1]]}]]".into(), "invalid unexpected-message"),
        ("1 fail send [['send','y',7]]\n1 ok poll [['poll',{'y':[[0,7]]}]]".into(), "invalid G1a"),
        ("2 info send [['send','y',7]]\n1 ok poll [['poll',{'y':[[0,7]]}]]".into(), "valid"),
        ("1 ok txn [['send','y',[0,7]],['poll',{'y':[[0,7]]}]]".into(), "invalid precommitted-read"),
        ("1 ok poll [['poll',{'y':[[0,7]]}]]\n2 ok send [['send','y',[0,7]]]".into(), "invalid G1c-realtime"),
        (
            "1 ok txn [['send','y',[1,7]],['send','y',[0,8]]]\n2 ok poll [['poll',{'y':[[0,8],[1,7]]}]]".into(),
            "invalid int-nonmonotonic-send",
        ),
        (
            "1 ok send [['send','y',[1,7]]]\n1 ok send [['send','y',[0,8]]]\n2 ok poll [['poll',{'y':[[0,8],[1,7]]}]]".into(),
            "invalid nonmonotonic-send G0-process",
        ),
        (
            "1 ok txn [['send','y',[0,7]],['send','y',[2,8]]]\n2 ok send [['send','y',[1,9]]]
             3 ok poll [['poll',{'y':[[0,7],[1,9],[2,8]]}]]"
                .into(),
            "valid (int-send-skip) (G0)",
        ),
        (
            "1 ok txn [['send','y',[0,7]],['poll',{'z':[[0,8]]}]]\n2 ok txn [['send','z',[0,8]],['poll',{'y':[[0,7]]}]]".into(),
            "invalid G1c",
        ),
    ] {
        assert_eq!(found(&history(&format!("{SENT}{lines}{ALL}"))), expected, "{lines}");
    }
}

#[test]
fn a_committed_offset_may_be_the_last_or_the_next_but_not_beyond() {
    let told = |polled: &str, offset: i64| {
        let listing = format!("2 ok assign {{'keys':['x'],'committed':{{'x':{offset}}}}}");
        found(&history(&format!(
            "{SENT}1 ok assign ['x']\n{polled}\n{listing}{ALL}"
        )))
    };
    let first = "1 ok poll [['poll',{'x':[[10,1]]}]]";
    for (polled, offset) in [
        ("", -1),
        ("", 0),
        ("", 10),
        (first, 0),
        (first, 11),
        (first, 20),
        ("1 info poll [['poll']]", 99),
    ] {
        assert_eq!(told(polled, offset), "valid", "{polled} {offset}");
    }
    assert_eq!(told("", 11), "invalid committed-ahead");
    assert_eq!(told(first, 21), "invalid committed-ahead");
}

#[test]
fn a_message_is_unseen_only_if_somebody_looked_in_the_end() {
    let after = |lines: &str| found(&history(&format!("{SENT}{lines}")));
    let first = "1 ok poll [['poll',{'x':[[10,1]]}]]";
    assert_eq!(after(""), "not exercised");
    assert_eq!(after(first), "invalid unseen");
    assert_eq!(
        after("1 ok assign ['y']\n1 ok poll [['poll',{}]]"),
        "not exercised"
    );
    assert_eq!(
        after("1 ok assign ['x']\n1 info poll [['poll']]"),
        "not exercised"
    );
    assert_eq!(after("1 ok poll [['poll']]"), "not exercised");
    // A run that was interrupted, with a client that is behind.
    let load = format!("1 ok assign ['x']\n0 ok send [['send','y',[0,1]]]\n{first}");
    assert_eq!(after(&load), "not exercised");
    let cut_short = "2 ok assign ['x']\n2 ok poll [['poll',{'x':[[10,1]]}]]";
    assert_eq!(after(&format!("{load}\n{cut_short}")), "not exercised");
    assert_eq!(
        after(&format!("{load}\n2 ok assign ['x']\n2 ok poll [['poll',{{}}]]")),
        "invalid unseen"
    );
}

#[test]
fn loss_is_told_first() {
    let history = history(&format!(
        "{SENT}1 ok poll [['poll',{{'x':[[20,2],[20,2]],'y':[]}}]]"
    ));
    let analysis = crate::check(&history, &MODEL, &crate::Options::default(), &|| false).unwrap();
    assert_eq!(
        analysis.reason,
        "Lost 1 of 3 messages, and no poll returned 1 more: 1 lost-write, 1 unseen and 1 int-nonmonotonic-poll."
    );
    assert_eq!(analysis.anomalies[0].operations, [0, 3]);
    assert_eq!(
        analysis.anomalies[0].story,
        "Client 0 sent message 1 to key x, and it was acknowledged at 0.000 s with offset 10. No poll ever returned it, \
         though at 0.000 s client 1 polled message 2 at offset 20, beyond it."
    );
}

#[test]
fn lag_is_the_age_of_what_a_poll_did_not_reach() {
    let lines = "1 ok assign ['x']\n1 ok poll [['poll',{'x':[[10,1]]}]]\n1 ok poll [['poll',{}]]";
    let history = history(&format!("{SENT}{lines}{ALL}"));
    let lag = analyse(&history).unwrap().worst_lag.unwrap();
    assert_eq!((lag.time, lag.process, lag.lag), (60, 1, 60 - 25));
}

#[test]
fn other_histories_are_refused_with_a_reason() {
    for (lines, expected) in [
        ("0 ok read null", "knows send, poll"),
        ("0 ok send 5", "a list of steps"),
        ("0 ok poll [['poll',{'x':[1,2]}]]", "a list of [offset, message]"),
        ("0 ok send [['send','x',['a',1]]]", "an offset must be an integer"),
        ("0 ok assign 5", "a list of keys"),
        (
            "0 ok send [['send','x',[0,1]]]\n0 ok send [['send','x',[1,1]]]",
            "unique within a key",
        ),
    ] {
        let error = analyse(&history(lines)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn jepsens_histories_are_recognised_with_their_extra_fields() {
    let edn = r#"
        {:process 0, :type :invoke, :f :send, :value [[:send 9 1]]}
        {:process 0, :type :ok, :f :send, :value [[:send 9 [0 1]]]}
        {:process 0, :type :invoke, :f :txn, :value [[:poll] [:poll]]}
        {:process 0, :type :ok, :f :txn, :value [[:poll {"9" [[0 1]]}] [:poll {"9" [[0 1]]}]], :rebalance-log [{:keys [9]}]}
        {:process 0, :type :invoke, :f :assign, :value [9], :seek-to-beginning? true}
        {:process 0, :type :ok, :f :assign, :value [9], :seek-to-beginning? true}
        {:process 0, :type :invoke, :f :poll, :value [[:poll]]}
        {:process 0, :type :ok, :f :poll, :value [[:poll {9 [[0 1]]}]]}"#;
    let json = r#"{"process":0,"type":"invoke","f":"send","value":[["send",9,1]]}
        {"process":0,"type":"ok","f":"send","value":[["send",9,[0,1]]]}
        {"process":0,"type":"invoke","f":"poll","value":[["poll"]]}
        {"process":0,"type":"ok","f":"poll","value":[["poll",{"9":[[0,1],[0,1]]}]],"rebalance-log":[{"keys":[9]}]}"#;
    for (name, text) in [("edn", edn), ("jsonl", json)] {
        let judged = |text: &str| {
            let options = Options {
                columns: "ignore=note".parse().unwrap(),
                ..Options::default()
            };
            let history = format::read(text.as_bytes(), format::find(name), &options).unwrap();
            let it = crate::interpret::interpret(history, None, None, &crate::Options::default()).unwrap();
            assert_eq!(it.model.name, NAME);
            found(&it.history)
        };
        assert_eq!(judged(text), "valid");
        let with_colons = text
            .replace(r#""send""#, r#"":send""#)
            .replace(r#""poll""#, r#"":poll""#);
        assert_eq!(judged(&with_colons), "valid");
        assert_eq!(
            judged(&text.replace("rebalance-log", "note")),
            "invalid int-nonmonotonic-poll"
        );
    }
}

#[test]
fn offsets_may_be_unsigned() {
    let (low, high) = (i64::MAX, u64::MAX);
    let polled = |pairs: String| {
        history(&format!(
            "0 ok send [['send','k',[{low},1]]]
             0 ok send [['send','k',[{high},2]]]
             1 ok poll [['poll',{{'k':[{pairs}]}}]]"
        ))
    };
    let verdict = |pairs| analyse(&polled(pairs)).ok().map(|it| it.verdict);
    assert_eq!(verdict(format!("[{low},1],[{high},2]")), Some(Verdict::Valid));
    assert_eq!(verdict(format!("[{high},2],[{low},1]")), Some(Verdict::Invalid));
    assert_eq!(verdict(format!("[{high}0,2]")), None);
}

#[test]
fn a_message_may_come_back_as_another_type_unless_both_were_sent() {
    use crate::interpret::{interpret, interpret_with_exact_types};
    for (sent, polled, is_exact, verdict) in [
        (["0", "1"], ["'0'", "'1'"], false, Verdict::Valid),
        (["'0'", "'1'"], ["0", "1"], false, Verdict::Valid),
        (["0", "1"], ["'0'", "'1'"], true, Verdict::Invalid),
        (["1", "'1'"], ["'1'", "1"], false, Verdict::Invalid),
    ] {
        let history = history(&format!(
            "0 ok send [['send','k',[0,{}]]]
             0 ok send [['send','k',[1,{}]]]
             1 ok poll [['poll',{{'k':[[0,{}],[1,{}]]}}]]",
            sent[0], sent[1], polled[0], polled[1]
        ));
        let interpret = if is_exact {
            interpret_with_exact_types
        } else {
            interpret
        };
        let history = interpret(history, None, None, &crate::Options::default())
            .unwrap()
            .history;
        assert_eq!(analyse(&history).unwrap().verdict, verdict, "{sent:?} {polled:?}");
    }
}

#[test]
fn the_story_of_a_long_cycle_is_short() {
    let txn = |n| {
        let before = (n + 49) % 50;
        format!("{n} ok txn [['poll',{{'k{before}':[[0,1]]}}],['send','k{n}',[0,1]]]\n")
    };
    let history = history(&(0..50).map(txn).collect::<String>());
    let errors = analyse(&history).unwrap().errors;
    let cycle = &errors.iter().find(|it| it.name == "G1c").unwrap().examples[0];
    assert_eq!(cycle.cycle.len(), 50);
    assert!(
        cycle.story.len() < 800 && cycle.story.contains("46 more steps"),
        "{}",
        cycle.story
    );
}
