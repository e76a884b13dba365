//! Small random histories: of simulated databases that keep to all kinds of levels, and without any structure.

use partita_history::{Call, History, Value};
use partita_transactions::Objects;
use rand::{Rng, RngExt};

const KEYS: [&str; 3] = ["x", "y", "z"];

/// One micro-operation.
#[derive(Clone, Debug)]
enum KeyAccess {
    Read(usize, Vec<i64>),
    Write(usize, i64),
}

/// How a simulated transaction reads.
#[derive(Clone, Copy)]
enum Reading {
    /// From the state directly before it.
    Last,
    /// From one older state.
    Snapshot,
    /// Each time from another state.
    Committed,
    /// From what others are about to write, too.
    Dirty,
}

/// A history of at most five transactions. `before` is what each key held at first, the last one if it is a register.
pub(crate) fn random(rng: &mut impl Rng, objects: Objects, before: &[i64]) -> History {
    let count = rng.random_range(2..=5);
    let keys = rng.random_range(1..=3);
    let steps = rng.random_range(1..=4);
    let mut next = 0;
    let mut transactions: Vec<Vec<KeyAccess>> = (0..count)
        .map(|_| {
            let length = rng.random_range(1..=steps);
            let step = |_| {
                let key = rng.random_range(0..keys);
                if rng.random_ratio(1, 2) {
                    return KeyAccess::Read(key, Vec::new());
                }
                next += 1;
                KeyAccess::Write(key, next)
            };
            (0..length).map(step).collect()
        })
        .collect();
    if rng.random_ratio(1, 4) {
        fill_at_random(rng, objects, &mut transactions);
    } else {
        simulate(rng, objects, &mut transactions);
    }
    timed(rng, objects, transactions, before)
}

fn write(objects: Objects, content: &mut Vec<i64>, value: i64) {
    if objects == Objects::Registers {
        content.clear();
    }
    content.push(value);
}

/// Runs the transactions one after the other; each may look at older states.
fn simulate(rng: &mut impl Rng, objects: Objects, transactions: &mut [Vec<KeyAccess>]) {
    let usual = [
        Reading::Last,
        Reading::Snapshot,
        Reading::Committed,
        Reading::Dirty,
    ][rng.random_range(0..4)];
    let mut states = vec![vec![Vec::new(); KEYS.len()]];
    for at in 0..transactions.len() {
        let reading = if rng.random_ratio(1, 4) {
            Reading::Last
        } else {
            usual
        };
        let snapshot = rng.random_range(0..=at);
        let sees_itself = !rng.random_ratio(1, 12);
        let mut last = states[at].clone();
        let mut own: Vec<(usize, i64)> = Vec::new();
        for step in &mut transactions[at] {
            match step {
                KeyAccess::Write(key, value) => {
                    own.push((*key, *value));
                    write(objects, &mut last[*key], *value);
                }
                KeyAccess::Read(key, content) => {
                    let state = match reading {
                        Reading::Last => at,
                        Reading::Snapshot => snapshot,
                        Reading::Committed | Reading::Dirty => rng.random_range(0..=at),
                    };
                    *content = states[state][*key].clone();
                    let mine = own.iter().filter(|(other, _)| other == key && sees_itself);
                    mine.for_each(|(_, value)| write(objects, content, *value));
                }
            }
        }
        states.push(last);
    }
    if matches!(usual, Reading::Dirty) || rng.random_ratio(1, 4) {
        disturb(rng, objects, transactions);
    }
}

/// Changes a read or two.
fn disturb(rng: &mut impl Rng, objects: Objects, transactions: &mut [Vec<KeyAccess>]) {
    let written: Vec<(usize, i64)> = written(transactions);
    for _ in 0..rng.random_range(1..=2) {
        let transaction = rng.random_range(0..transactions.len());
        let place = rng.random_range(0..transactions[transaction].len());
        let KeyAccess::Read(key, content) = &mut transactions[transaction][place] else {
            continue;
        };
        let others: Vec<i64> = written
            .iter()
            .filter(|(other, _)| other == key)
            .map(|it| it.1)
            .collect();
        match rng.random_range(0..5) {
            0 => {
                content.pop();
            }
            1 if content.len() > 1 => content.swap(0, 1),
            2 if rng.random_ratio(1, 8) => write(objects, content, 99),
            _ if others.is_empty() => {}
            _ => {
                let value = others[rng.random_range(0..others.len())];
                if !content.contains(&value) || rng.random_ratio(1, 16) {
                    write(objects, content, value);
                }
            }
        }
    }
}

fn written(transactions: &[Vec<KeyAccess>]) -> Vec<(usize, i64)> {
    let steps = transactions.iter().flatten();
    steps
        .filter_map(|step| match step {
            KeyAccess::Write(key, value) => Some((*key, *value)),
            KeyAccess::Read(..) => None,
        })
        .collect()
}

/// Reads find anything that is written to their key: of lists the beginning of some order.
fn fill_at_random(rng: &mut impl Rng, objects: Objects, transactions: &mut [Vec<KeyAccess>]) {
    let mut orders: Vec<Vec<i64>> = vec![Vec::new(); KEYS.len()];
    for (key, value) in written(transactions) {
        let place = rng.random_range(0..=orders[key].len());
        orders[key].insert(place, value);
    }
    for step in transactions.iter_mut().flatten() {
        if let KeyAccess::Read(key, content) = step {
            let order = &orders[*key];
            let length = rng.random_range(0..=order.len());
            *content = match objects {
                Objects::Lists => order[..length].to_vec(),
                Objects::Registers => order[..length].last().copied().into_iter().collect(),
            };
        }
    }
}

/// Lets clients do the transactions, some at the same time.
fn timed(
    rng: &mut impl Rng,
    objects: Objects,
    mut transactions: Vec<Vec<KeyAccess>>,
    before: &[i64],
) -> History {
    if rng.random_ratio(1, 2) {
        let last = transactions.len() - 1;
        transactions.swap(0, last);
    }
    let width = [1, 5, 15, 60][rng.random_range(0..4)];
    let mut busy = [0; 3];
    let calls = transactions.iter().zip(0..).map(|(steps, at)| {
        let client = rng.random_range(0..busy.len());
        let start = busy[client].max(at * 10 + rng.random_range(0..width));
        let end = start + rng.random_range(1..=width);
        busy[client] = end + 1;
        let value = |known: bool| {
            let steps = steps.iter().map(|step| match step {
                KeyAccess::Write(key, value) => {
                    let f = if objects == Objects::Lists { "append" } else { "w" };
                    Value::List(vec![f.into(), KEYS[*key].into(), (*value).into()])
                }
                KeyAccess::Read(key, content) => {
                    let mut content = before.iter().chain(content).map(|&value| value.into());
                    let content = match objects {
                        _ if !known => Value::Null,
                        Objects::Lists => Value::List(content.collect()),
                        Objects::Registers => content.next_back().unwrap_or(Value::Null),
                    };
                    Value::List(vec!["r".into(), KEYS[*key].into(), content])
                }
            });
            Value::List(steps.collect())
        };
        let call = Call::new(client as u64, start..end, "txn", value(false));
        match rng.random_range(0..16) {
            0 => call.failed(),
            1 | 2 => call.unknown(),
            _ => call.returned(value(true)),
        }
    });
    History::from_calls(calls.collect::<Vec<_>>()).expect("times don't run backwards")
}

/// Mostly blind writes of registers. One transaction in `rarity` reads an old snapshot, and as many have wrong times.
pub(crate) fn lagging(rng: &mut impl Rng, count: u64, keys: u64, rarity: u32) -> History {
    let mut versions = vec![Vec::new(); keys as usize];
    let mut busy = [0; 3];
    let calls = (0..count).map(|txn| {
        let snapshot = txn.saturating_sub(if rng.random_ratio(1, rarity) {
            rng.random_range(1..=count / 2)
        } else {
            0
        });
        let mut steps = Vec::new();
        for (key, versions) in (0_i64..).zip(&mut versions) {
            if !rng.random_ratio(2, keys.max(3) as u32 - 1) {
                continue;
            }
            let reads = rng.random_bool(0.5) && txn > 0;
            if reads {
                let seen = versions.iter().rfind(|&&writer| writer < snapshot as i64);
                steps.push(Value::from([
                    "r".into(),
                    key.into(),
                    seen.map_or(Value::Null, |&writer| Value::Int(writer)),
                ]));
            }
            if !reads || rng.random_ratio(1, 8) {
                versions.push(txn as i64);
                steps.push(Value::from(["w".into(), key.into(), Value::Int(txn as i64)]));
            }
        }
        let client = rng.random_range(0..busy.len());
        let delay = if rng.random_ratio(1, rarity) { 60 } else { 10 };
        let begin = busy[client].max(10 * txn + rng.random_range(0..delay));
        busy[client] = begin + rng.random_range(2..20);
        let steps = Value::List(steps);
        Call::new(client as u64, begin..busy[client] - 1, "txn", steps.clone()).returned(steps)
    });
    History::from_calls(calls.collect::<Vec<_>>()).unwrap()
}
