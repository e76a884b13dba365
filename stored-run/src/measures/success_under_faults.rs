//! Finds whether anything succeeded while the faults that a history records were in force.

use std::collections::BTreeSet;

use partita_history::format::is_no_such_key;
use partita_history::{History, Moment, Outcome, Row, Value};

/// From each of these moments on, whether any fault is in force.
type Changes = Vec<(u64, bool)>;

/// Whether clients tried during the recorded faults, and no operation began and succeeded within one. A system that does not
/// answer can't answer wrongly, so a pass is then weak. The history must be as it was read.
pub fn nothing_succeeded_under_faults(history: &History) -> bool {
    let by_time = success(history, own_faults(history), |it| it.time);
    let by_position = success(history, jepsens_faults(&history.nemesis), |it| it.position.into());
    by_time.max(by_position) == Some(false)
}

/// None if no operation met a fault.
fn success(history: &History, mut changes: Changes, at: fn(Moment) -> u64) -> Option<bool> {
    changes.insert(0, (0, false));
    changes.dedup_by_key(|it| it.1);
    changes.get(1)?;
    let stretch = |moment| changes.partition_point(|it| it.0 <= at(moment)) - 1;
    let under_fault = |op: Row<'_>| {
        let (first, last) = (
            stretch(op.invoked()),
            op.completed().map_or(changes.len() - 1, stretch),
        );
        (changes[first].1 || first < last).then(|| first == last && is_success(op))
    };
    history.rows().filter_map(under_fault).max()
}

/// A refusal counts if it says what the system held.
fn is_success(op: Row<'_>) -> bool {
    let key = || op.key().map(Value::to_string).unwrap_or_default();
    op.outcome() == Outcome::Ok
        || op.operation().observed.is_some()
        || op.error().is_some_and(|error| is_no_such_key(error, &key()))
}

/// A fault of ours counts while it certainly acts.
fn own_faults(history: &History) -> Changes {
    let mut edges = Vec::new();
    for fault in history.applied_faults() {
        let certain = fault.certain();
        edges.push((certain.start, fault.event.index, 1));
        edges.extend(
            fault
                .healed
                .map(|it| (certain.end.max(certain.start), it.index, -1)),
        );
    }
    edges.sort_by_key(|&(time, index, _)| (time, index));
    let mut in_force = 0;
    let change = |(time, _, step)| {
        in_force += step;
        (time, in_force > 0)
    };
    edges.into_iter().map(change).collect()
}

/// What an operation of Jepsen's nemesis does. Only its name tells.
enum Action<'f> {
    Begin(&'f str),
    End(&'f str),
    EndAll,
}

/// An unknown name begins a fault. If it really ends one, more successes count, and no pass is wrongly called weak.
fn action<'f>(f: &'f str, names: &BTreeSet<&str>) -> Action<'f> {
    const KILL: &str = "kill";
    let (verb, subject) = match (f.rsplit_once(['-', '_']), f.split_once(['-', '_'])) {
        (Some((subject, verb @ ("start" | "stop"))), _) | (_, Some((verb, subject))) => (verb, subject),
        _ => (f, ""),
    };
    let has = |verb: &str| {
        let name = f.replacen("start", verb, 1);
        names.contains(name.as_str())
    };
    match (verb, subject) {
        ("kill" | "crash", _) | ("stop", "node" | "nodes" | "db") => Action::Begin(KILL),
        ("restart", _) | ("start", "node" | "nodes" | "db") => Action::End(KILL),
        // `start` is the counterpart of `kill`, unless it is that of `stop`.
        ("start", _) if has(KILL) && !has("stop") => Action::End(KILL),
        ("start", _) => Action::Begin(subject),
        ("pause" | "partition", _) => Action::Begin(verb),
        ("resume" | "unpause", _) => Action::End("pause"),
        ("stop" | "heal" | "recover" | "reset", "" | "all") => Action::EndAll,
        ("stop" | "heal" | "recover" | "reset", _) => Action::End(subject),
        (_, "clock") => Action::Begin(subject),
        _ => Action::Begin(f),
    }
}

/// Jepsen records an operation of its nemesis twice, as it begins and ends. A fault is certain only from the end of the
/// operation that makes it, to the beginning of the one that heals it.
fn jepsens_faults(nemesis: &[(u32, String)]) -> Changes {
    let names = nemesis.iter().map(|it| it.1.as_str()).collect();
    let mut in_force = BTreeSet::new();
    let change = |events: &[(u32, String)]| {
        let mut position = events[0].0;
        match action(&events[0].1, &names) {
            Action::Begin(fault) => {
                position = events.get(1).map_or(position, |it| it.0);
                in_force.insert(fault.to_owned());
            }
            Action::End(fault) => _ = in_force.remove(fault),
            Action::EndAll => in_force.clear(),
        }
        (position.into(), !in_force.is_empty())
    };
    nemesis.chunk_by(|a, b| a.1 == b.1).map(change).collect()
}

#[cfg(test)]
mod tests {
    use partita_history::format::{self, Options};

    use super::*;

    /// `ok` and `fail` are writes, `<` and `>` the two events of one that succeeds; any other word is of the nemesis.
    fn events(words: &str) -> impl Iterator<Item = (&str, &str, &str)> {
        words.split(' ').flat_map(|word| match word {
            "ok" | "fail" => vec![("0", "invoke", "write"), ("0", word, "write")],
            "<" => vec![("1", "invoke", "write")],
            ">" => vec![("1", "ok", "write")],
            f => vec![(":nemesis", "info", f)],
        })
    }

    fn is_weak(text: &str) -> bool {
        nothing_succeeded_under_faults(&format::read(text.as_bytes(), None, &Options::default()).unwrap())
    }

    #[test]
    fn jepsens_faults_count_in_every_format() {
        let formats = [
            ("", "{:process WHO, :type :TYPE, :f :WHAT, :value 1}"),
            ("", r#"{"process":WHO,"type":"TYPE","f":"WHAT","value":1}"#),
            ("", "WHO\t:TYPE\t:WHAT\t1"),
            ("", "INFO  jepsen.util - WHO\t:TYPE\t:WHAT\t1"),
            ("process,type,f,value\n", "WHO,TYPE,WHAT,1"),
        ];
        for (words, expected) in [
            ("ok fail", false),
            ("ok start stop ok", false),
            ("ok start fail stop ok", true),
            ("ok start fail", true),
            ("ok start fail ok stop", false),
            ("ok start fail stop start ok stop", false),
            ("ok start ok start fail stop ok stop", true),
            ("ok start < stop >", true),
            ("ok < start > fail stop", true),
            ("ok kill fail start ok", true),
            ("ok kill ok start fail", false),
            ("ok stop-node fail start-node ok", true),
            ("ok start-partition pause fail resume ok stop-partition", false),
            ("ok start-partition pause resume fail stop-partition ok", true),
            ("ok isolate fail heal ok", true),
        ] {
            for (header, line) in formats {
                let line = |(who, kind, f)| {
                    let line = line.replace("WHO", who).replace("TYPE", kind).replace("WHAT", f);
                    line.replace("::nemesis", r#":"nemesis""#) + "\n"
                };
                let text = header.to_owned() + &events(words).map(line).collect::<String>();
                assert_eq!(is_weak(&text), expected, "{text}");
            }
        }
    }

    #[test]
    fn our_faults_count_unless_they_were_skipped() {
        for (words, outcome, expected) in [
            ("planned ok injected fail healed ok", "took", true),
            ("injected fail ok healed", "took", false),
            ("ok injected fail", "skipped", false),
        ] {
            let line = |((who, kind, f), time): (_, u32)| match who {
                ":nemesis" => format!(
                    r#"{{"time":{time},"process":"nemesis","type":"fault","f":"kill","value":{{"phase":"{f}","outcome":"{outcome}"}}}}"#
                ),
                _ => format!(r#"{{"time":{time},"process":{who},"type":"{kind}","f":"{f}","value":1}}"#),
            };
            let lines: Vec<String> = events(words).zip(1..).map(line).collect();
            assert_eq!(is_weak(&lines.join("\n")), expected, "{words}");
        }
    }
}
