//! Compares the check with a naive reading of its definitions, on random histories of a log that makes mistakes.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::{Event, EventType, History, OpEvent, Outcome, Value};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::analyse;
use crate::Anomaly;
use crate::interruption::Interruption;
use crate::kafka_log::claim::{Claim, Handled, Link};
use crate::kafka_log::find;
use crate::kafka_log::index::Index;
use crate::tests::claims::mentions;
use crate::verdict::{EdgeKind, Verdict};

const KEYS: i64 = 2;

/// A key, an offset and a message.
type Record = (i64, Option<i64>, i64);

#[derive(Clone)]
struct Op {
    process: u64,
    outcome: Outcome,
    began: usize,
    ended: usize,
    assigned: Option<Vec<i64>>,
    sent: Vec<Record>,
    polled: Vec<Record>,
}

/// Transactions that take effect one after the other, within times that overlap. In the end a new client polls everything.
fn simulate(rng: &mut ChaCha8Rng, mistakes: f64) -> Vec<Op> {
    let mut logs: BTreeMap<i64, Vec<(i64, i64)>> = (0..KEYS).map(|key| (key, Vec::new())).collect();
    let mut clients: Vec<(u64, BTreeMap<i64, usize>, usize)> =
        (0..3).map(|it| (it, BTreeMap::new(), 0)).collect();
    let (mut ops, mut value) = (Vec::new(), 0);
    let count = rng.random_range(2..16);
    for step in 1..=count + 3 {
        if step == count + 1 {
            clients = vec![(1000, BTreeMap::new(), (step + 3) * 10)];
        }
        let client = rng.random_range(0..clients.len());
        let (process, positions, free) = &mut clients[client];
        let began = (step * 10).saturating_sub(rng.random_range(1..25)).max(*free);
        *free = (step * 10).max(began) + rng.random_range(1..9) + 1;
        let outcomes = [Outcome::Fail, Outcome::Info, Outcome::Ok];
        let outcome = outcomes[if step > count {
            2
        } else {
            rng.random_range(0..9).min(2)
        }];
        let (process_now, ended) = (*process, *free - 1);
        let mut op = Op {
            process: process_now,
            outcome,
            began,
            ended,
            assigned: None,
            sent: vec![],
            polled: vec![],
        };
        let mut moved = positions.clone();
        if step <= count + 1 && (positions.is_empty() || rng.random_bool(0.1)) {
            let keys: Vec<i64> = (0..KEYS)
                .filter(|_| step > count || rng.random_bool(0.8))
                .collect();
            moved = keys
                .iter()
                .map(|key| (*key, *positions.get(key).unwrap_or(&0)))
                .collect();
            op.assigned = Some(keys);
        } else {
            for (&key, position) in &mut moved {
                if rng.random_bool(mistakes) {
                    *position = rng.random_range(0..=logs[&key].len());
                }
                let wanted = match step.saturating_sub(count) {
                    0 => rng.random_range(0..3),
                    2 => usize::MAX,
                    _ => 0,
                };
                for &(offset, value) in logs[&key].iter().skip(*position).take(wanted) {
                    *position += 1;
                    match rng.random_bool(mistakes).then(|| rng.random_range(0..4)) {
                        None => op.polled.push((key, Some(offset), value)),
                        Some(0) => op.polled.push((key, Some(offset + 1), value)),
                        Some(1) => op
                            .polled
                            .push((key, Some(offset + 1), value + rng.random_range(1..4))),
                        Some(2) => op.polled.extend([(key, Some(offset), value); 2]),
                        Some(_) => {}
                    }
                }
            }
            let is_stored = outcome == Outcome::Ok
                || rng.random_bool(if outcome == Outcome::Info { 0.5 } else { mistakes });
            for _ in 0..if step > count { 0 } else { rng.random_range(0..3) } {
                let key = rng.random_range(0..KEYS);
                let log = logs.get_mut(&key).unwrap();
                let offset = match rng.random_bool(mistakes) {
                    true => rng.random_range(-3..3),
                    false => log.last().map_or(0, |last| last.0) + rng.random_range(1..3) * 1_000_000_007,
                };
                value += 1;
                if is_stored && !rng.random_bool(mistakes) {
                    log.push((offset, value));
                }
                op.sent.push((
                    key,
                    Some(offset).filter(|_| outcome == Outcome::Ok || rng.random_bool(0.5)),
                    value,
                ));
            }
        }
        match outcome {
            Outcome::Ok => *positions = moved,
            Outcome::Info => (*process, *positions) = (*process + 3, BTreeMap::new()),
            Outcome::Fail => {}
        }
        ops.push(op);
    }
    ops.sort_by_key(|op| op.began);
    ops
}

fn history(ops: &[Op]) -> History {
    let mut events = Vec::new();
    for op in ops {
        let pair =
            |&(_, offset, value): &Record| Value::pair(offset.map_or(Value::Null, Value::Int), value.into());
        let send = |record: &Record, value| Value::List(vec!["send".into(), record.0.into(), value]);
        let of = |key: i64| {
            (
                key.into(),
                Value::List(op.polled.iter().filter(|it| it.0 == key).map(pair).collect()),
            )
        };
        let mut asked = vec![Value::List(vec!["poll".into()])];
        let mut result = vec![Value::pair("poll".into(), Value::map((0..KEYS).map(of)))];
        asked.extend(op.sent.iter().map(|record| send(record, record.2.into())));
        result.extend(op.sent.iter().map(|record| send(record, pair(record))));
        if let Some(keys) = &op.assigned {
            asked = keys.iter().map(|&key| key.into()).collect();
            result = asked.clone();
        }
        let f = if op.assigned.is_some() { "assign" } else { "txn" };
        events.push((
            2 * op.began,
            OpEvent::new(op.process, EventType::Invoke, f, Value::List(asked)),
        ));
        events.push((
            2 * op.ended + 1,
            OpEvent::new(op.process, op.outcome.into(), f, Value::List(result)),
        ));
    }
    events.sort_by_key(|(time, _)| *time);
    History::from_events(events.into_iter().map(|(_, event)| Event::Op(event))).unwrap()
}

/// How often each anomaly occurs; of cycles, only whether there is a forbidden one.
fn naive(ops: &[Op]) -> BTreeMap<&'static str, usize> {
    let mut found = BTreeMap::new();
    let mut add = |name, is_so: bool| {
        if is_so {
            *found.entry(name).or_default() += 1;
        }
    };
    let has =
        |records: &[Record], it: &Record| records.iter().any(|other| (other.0, other.2) == (it.0, it.2));
    let is_read = |it: &Record| {
        ops.iter()
            .any(|op| op.outcome == Outcome::Ok && has(&op.polled, it))
    };
    let is_committed =
        |op: &Op| op.outcome == Outcome::Ok || op.outcome == Outcome::Info && op.sent.iter().any(is_read);
    let committed = || ops.iter().filter(|op| is_committed(op)).flat_map(|op| &op.sent);
    let polled = || ops.iter().flat_map(|op| &op.polled);
    let log: BTreeSet<Record> = committed()
        .chain(polled())
        .filter(|it| it.1.is_some())
        .copied()
        .collect();
    let offsets = |it: &Record| -> Vec<i64> {
        log.iter()
            .filter(|other| has(&[**other], it))
            .filter_map(|it| it.1)
            .collect()
    };
    let occupied: BTreeSet<(i64, i64)> = log.iter().map(|it| (it.0, it.1.unwrap())).collect();
    let rank = |op: &Op, it: &Record, is_sent: bool| {
        let offset =
            it.1.filter(|_| !is_sent || is_committed(op))
                .or(offsets(it).first().copied())?;
        Some(occupied.range(..(it.0, offset)).count() as i64)
    };
    for &(key, offset) in &occupied {
        add(
            "inconsistent-offsets",
            log.iter()
                .filter(|it| (it.0, it.1) == (key, Some(offset)))
                .count()
                > 1,
        );
    }
    let messages: BTreeSet<Record> = committed().chain(polled()).map(|it| (it.0, None, it.2)).collect();
    for it in &messages {
        let sender = ops.iter().find(|op| has(&op.sent, it));
        add("duplicate", offsets(it).len() > 1);
        add("unexpected-message", sender.is_none());
        add(
            "G1a",
            sender.is_some_and(|op| op.outcome == Outcome::Fail) && is_read(it),
        );
        if let Some(sender) = sender.filter(|op| is_committed(op) && !is_read(it)) {
            let read = messages.iter().filter(|other| other.0 == it.0 && is_read(other));
            let is_lost = offsets(it)
                .last()
                .is_some_and(|last| read.into_iter().any(|other| offsets(other)[0] >= *last));
            add("lost-write", is_lost);
            add("unseen", !is_lost && sender.outcome == Outcome::Ok);
        }
    }
    for (at, op) in ops.iter().enumerate() {
        op.polled
            .iter()
            .for_each(|it| add("precommitted-read", has(&op.sent, it)));
        for (key, is_sent) in (0..KEYS).flat_map(|key| [(key, false), (key, true)]) {
            let ranks = |op: &Op| -> Vec<Option<i64>> {
                let records = if is_sent { &op.sent } else { &op.polled };
                records
                    .iter()
                    .filter(|it| it.0 == key)
                    .map(|it| rank(op, it, is_sent))
                    .collect()
            };
            let distance = |a: Option<i64>, b: Option<i64>| a.zip(b).map_or(1, |(a, b)| b - a);
            for d in ranks(op).windows(2).map(|pair| distance(pair[0], pair[1])) {
                add(if is_sent { "int-send-skip" } else { "int-poll-skip" }, d > 1);
                add(
                    if is_sent {
                        "int-nonmonotonic-send"
                    } else {
                        "int-nonmonotonic-poll"
                    },
                    d < 1,
                );
            }
            let earlier = ops[..at]
                .iter()
                .rev()
                .filter(|it| it.process == op.process && it.outcome != Outcome::Fail);
            let mut earlier =
                earlier.take_while(|it| it.assigned.as_ref().is_none_or(|keys| keys.contains(&key)));
            let last = earlier.find_map(|it| ranks(it).pop());
            let d = distance(last.flatten(), ranks(op).first().copied().flatten());
            add("poll-skip", !is_sent && d > 1);
            add("nonmonotonic-poll", !is_sent && d < 1);
            add(
                "nonmonotonic-send",
                is_sent && op.outcome != Outcome::Fail && d < 1,
            );
        }
    }
    let precedes = |a: &Op, b: &Op| {
        let is_read = !std::ptr::eq(a, b) && a.sent.iter().any(|it| has(&b.polled, it));
        is_read || a.outcome == Outcome::Ok && a.ended < b.began
    };
    // Without cycles, taking away what nothing precedes leaves nothing.
    let mut left: Vec<&Op> = ops.iter().collect();
    while let Some(first) = left.iter().position(|b| left.iter().all(|a| !precedes(a, b))) {
        left.remove(first);
    }
    add("G1c", !left.is_empty());
    found
}

/// Whether a claim is true. The index only says which message a number stands for.
fn holds(ops: &[Op], index: &Index<'_>, claim: &Claim) -> bool {
    let number = |value: &Value| value.to_string().parse::<i64>().unwrap();
    let named = |message| {
        (
            number(index.keys[index.message(message).key as usize]),
            number(index.message(message).value),
        )
    };
    let has = |records: &[Record], message| records.iter().any(|it| (it.0, it.2) == named(message));
    let record = |it: Handled| {
        (
            named(it.message).0,
            it.offset.map(|offset| offset as i64),
            named(it.message).1,
        )
    };
    let shows =
        |it: Handled| ops[it.by].sent.contains(&record(it)) || ops[it.by].polled.contains(&record(it));
    let is_placed = |it: Handled| it.offset.is_none() || (0..ops.len()).any(|by| shows(Handled { by, ..it }));
    let did = |it: Handled, is_sent: bool| {
        has(
            if is_sent {
                &ops[it.by].sent
            } else {
                &ops[it.by].polled
            },
            it.message,
        ) && is_placed(it)
    };
    let ok_polled = || {
        ops.iter()
            .filter(|op| op.outcome == Outcome::Ok)
            .flat_map(|op| &op.polled)
    };
    let is_unread = |it: Handled| did(it, true) && !ok_polled().any(|other| has(&[*other], it.message));
    let same_key = |a: Handled, b: Handled| record(a).0 == record(b).0;
    match *claim {
        Claim::Lost {
            sent,
            polled,
            is_in_its_place,
        } => {
            let is_read = |it: &Record| ok_polled().any(|other| (other.0, other.2) == (it.0, it.2));
            (ops[sent.by].outcome == Outcome::Ok || ops[sent.by].sent.iter().any(is_read))
                && is_unread(sent)
                && did(polled, false)
                && same_key(sent, polled)
                && polled.offset >= sent.offset
                && (polled.offset == sent.offset) == is_in_its_place
        }
        Claim::Unseen { sent, poll } => {
            is_unread(sent)
                && [sent.by, poll].iter().all(|&it| ops[it].outcome == Outcome::Ok)
                && ops[sent.by].ended < ops[poll].began
        }
        Claim::TwoPlaces(places @ [(a, _), (b, _)]) => {
            places
                .iter()
                .all(|&(it, is_sender)| shows(it) && did(it, is_sender))
                && same_key(a, b)
                && (a.message == b.message) != (a.offset == b.offset)
        }
        Claim::Uncommitted { polled, send } => {
            did(polled, false)
                && ops.iter().position(|op| has(&op.sent, polled.message)) == send
                && send.is_none_or(|send| send == polled.by || ops[send].outcome == Outcome::Fail)
        }
        Claim::Succession {
            are_sent,
            first,
            second,
            between,
        } => {
            let is_between = |(it, _): (Handled, u32)| {
                shows(it) && same_key(it, first) && first.offset < it.offset && it.offset < second.offset
            };
            did(first, are_sent)
                && did(second, are_sent)
                && same_key(first, second)
                && (first.by <= second.by && ops[first.by].process == ops[second.by].process)
                && between.map_or(second.offset <= first.offset, is_between)
        }
        Claim::CommittedAhead { .. } => unreachable!("these clients commit no offsets"),
        Claim::Cycle(ref links) => links
            .iter()
            .zip(links.iter().cycle().skip(1))
            .all(|(link, next)| {
                let Link {
                    before,
                    after,
                    kind,
                    message,
                } = *link;
                let is_sent = message.is_none_or(|it| has(&ops[before].sent, it));
                let is_before = match kind {
                    EdgeKind::WriteRead => message.is_some_and(|it| has(&ops[after].polled, it)),
                    EdgeKind::WriteWrite => ops[before]
                        .sent
                        .iter()
                        .any(|a| ops[after].sent.iter().any(|b| a.0 == b.0)),
                    _ => ops[before].ended < ops[after].began,
                };
                is_sent && is_before && after == next.before
            }),
    }
}

#[test]
fn the_check_agrees_with_its_definitions() {
    let mut kinds = BTreeSet::new();
    for seed in 0..crate::tests::histories(20_000) {
        let mistakes = [0.0, 0.02, 0.1, 0.3][seed as usize % 4];
        let ops = simulate(&mut ChaCha8Rng::seed_from_u64(seed), mistakes);
        let history = history(&ops);
        let analysis = analyse(&history).unwrap();
        for Anomaly { story, .. } in analysis.errors.iter().flat_map(|it| &it.examples) {
            assert_eq!(mentions::verify(&history, story), Ok(()), "seed {seed}: {story}");
        }
        let index = Index::new(&history, &Interruption::never()).unwrap();
        for claim in find(&index, &Interruption::never()).unwrap().0.examples(|_| true) {
            assert!(holds(&ops, &index, claim), "seed {seed}: {claim:?}");
        }
        let found = analysis.errors.iter().filter_map(|it| match it.name.get(..3) {
            Some("G0-") | None => None,
            Some("G1c") => (!it.is_allowed).then_some(("G1c", 1)),
            _ => Some((it.name, it.count)),
        });
        let expected = naive(&ops);
        assert_eq!(found.collect::<BTreeMap<_, _>>(), expected, "seed {seed}");
        assert!(
            mistakes > 0.0 || analysis.verdict != Verdict::Invalid,
            "seed {seed}: {}",
            analysis.reason
        );
        kinds.extend(expected.into_keys());
    }
    assert_eq!(kinds.len(), 15, "{kinds:?}");
}
