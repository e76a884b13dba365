//! The definitions, tried out: every order of a few operations.

use partita_history::Value;

use crate::brute_force::BruteForce;
use crate::monitor::register::RegisterStep;
use crate::severity::register_history::{RegisterHistory, RegisterOp};
use crate::specification::{ClassifiedOp, OpClass, Specification};
use crate::subhistory::Entry;
use crate::verdict::severity::{Consistency, Holds};

/// Something to be put in order.
#[derive(Clone, Debug, PartialEq)]
struct Item {
    op: usize,
    session: u32,
    /// The value, and whether it is written (or read).
    value: u32,
    writes: bool,
    pending: bool,
}

/// All reads and writes; a compare-and-set is both. What a crashed one found is left out.
fn items(register: &RegisterHistory<'_>) -> Vec<Item> {
    let mut items = Vec::new();
    for (i, op) in register.ops.iter().enumerate() {
        let item = |value, writes| Item {
            op: i,
            session: op.session,
            value,
            writes,
            pending: op.is_pending(),
        };
        if let Some(value) = op.step.requires().filter(|_| !op.is_pending()) {
            items.push(item(value, false));
        }
        if let Some(value) = op.step.produces() {
            items.push(item(value, true));
        }
    }
    items
}

/// For each read and write: its operation, its value, and whether it writes.
pub(super) fn accesses_of(register: &RegisterHistory<'_>) -> Vec<(usize, u32, bool)> {
    let items = items(register).into_iter();
    items.map(|item| (item.op, item.value, item.writes)).collect()
}

/// Whether a client's own order puts one before the other.
fn in_session(a: &Item, b: &Item) -> bool {
    a.session == b.session && !a.pending && (a.op, a.writes) < (b.op, b.writes)
}

fn class(register: &RegisterHistory<'_>, item: &Item) -> OpClass {
    let value = register.name(item.value).clone();
    match item.writes {
        true => OpClass {
            action: "write",
            argument: value,
            result: Value::Null,
        },
        false => OpClass {
            action: "read",
            argument: Value::Null,
            result: value,
        },
    }
}

/// Whether these have an order.
fn has_view(register: &RegisterHistory<'_>, items: &[Item], before: impl Fn(&Item, &Item) -> bool) -> bool {
    let classes: Vec<OpClass> = items.iter().map(|item| class(register, item)).collect();
    let candidates = items.iter().zip(&classes).map(|(item, class)| ClassifiedOp {
        class,
        invoked: 0,
        deadline: (!item.pending).then_some(1),
    });
    let mut oracle = BruteForce::new(register.object.specification, candidates.collect());
    for (a, one) in items.iter().enumerate() {
        for (b, other) in items.iter().enumerate() {
            if a != b && before(one, other) {
                oracle.set_before(a, b, true);
            }
        }
    }
    oracle.is_linearizable().expect("few enough")
}

/// All writes, and what one client read.
fn view_of(items: &[Item], session: u32) -> Vec<Item> {
    let is_in = |item: &&Item| item.writes || item.session == session;
    items.iter().filter(is_in).cloned().collect()
}

/// With a writer for every value that has none.
fn explained(register: &RegisterHistory<'_>, mut items: Vec<Item>) -> Vec<Item> {
    for value in 0..register.values() {
        if register.is_from_nowhere(value) {
            items.push(Item {
                op: usize::MAX,
                session: u32::MAX,
                value,
                writes: true,
                pending: true,
            });
        }
    }
    items
}

/// Whether a guarantee holds, by its definition. Values are unique.
pub(super) fn holds(register: &RegisterHistory<'_>, consistency: Consistency) -> bool {
    let items = items(register);
    let sessions = 0..register.sessions;
    match consistency {
        Consistency::Sequential => sequential(register),
        Consistency::Pram => sessions.into_iter().all(|own| {
            let view = view_of(&items, own);
            has_view(register, &view, in_session)
        }),
        Consistency::Causal => causal(register, &items),
        Consistency::MonotonicReads => sessions.into_iter().all(|own| {
            let view = explained(register, view_of(&items, own));
            has_view(register, &view, |a, b| !a.writes && !b.writes && in_session(a, b))
        }),
        Consistency::ReadYourWrites => sessions.into_iter().all(|own| {
            let view = explained(register, view_of(&items, own));
            has_view(register, &view, |a, b| {
                a.session == own && a.writes && in_session(a, b)
            })
        }),
        Consistency::MonotonicWrites => {
            let wrong = |a: &Item, b: &Item| {
                let (first, second) = (writer(&items, a), writer(&items, b));
                first
                    .zip(second)
                    .is_some_and(|(first, second)| in_session(second, first))
            };
            !has_pair(&items, wrong)
        }
        Consistency::WritesFollowReads => {
            let wrong = |a: &Item, b: &Item| {
                let Some(write) = writer(&items, a).filter(|_| a.value != b.value) else {
                    return false;
                };
                let read_before =
                    |read: &Item| !read.writes && read.value == b.value && in_session(read, write);
                items.iter().any(read_before)
            };
            !has_pair(&items, wrong)
        }
        Consistency::Regular => register.ops.iter().all(|op| is_current(register, op)),
        Consistency::Safe => register.ops.iter().enumerate().all(|(i, op)| {
            let overlaps = |(j, other): (usize, &RegisterOp)| {
                i != j
                    && other.step.produces().is_some()
                    && other.invoked < op.deadline
                    && op.invoked < other.deadline
            };
            is_current(register, op) || register.ops.iter().enumerate().any(overlaps)
        }),
        Consistency::Eventual | Consistency::CausalAcrossKeys => unreachable!("has no definition here"),
    }
}

/// Whether some client reads `a` and later `b`, and that is wrong.
fn has_pair(items: &[Item], wrong: impl Fn(&Item, &Item) -> bool) -> bool {
    let reads = || items.iter().filter(|item| !item.writes);
    reads().any(|a| reads().any(|b| in_session(a, b) && wrong(a, b)))
}

fn writer<'i>(items: &'i [Item], read: &Item) -> Option<&'i Item> {
    items.iter().find(|item| item.writes && item.value == read.value)
}

fn sequential(register: &RegisterHistory<'_>) -> bool {
    let classes = &register.object.classes;
    let entries = &register.object.entries;
    let candidates = entries.iter().map(|entry| ClassifiedOp {
        class: classes.get(entry.class),
        invoked: 0,
        deadline: entry.deadline.map(|_| 1),
    });
    let mut oracle = BruteForce::new(register.object.specification, candidates.collect());
    for (a, one) in register.ops.iter().enumerate() {
        for (b, other) in register.ops.iter().enumerate().skip(a + 1) {
            if one.session == other.session && !one.is_pending() {
                oracle.set_before(a, b, true);
            }
        }
    }
    oracle.is_linearizable().expect("few enough")
}

fn causal(register: &RegisterHistory<'_>, items: &[Item]) -> bool {
    let direct = |a: &Item, b: &Item| {
        let reads_from = a.writes && !b.writes && a.value == b.value;
        reads_from || in_session(a, b)
    };
    let count = items.len();
    let mut order: Vec<Vec<bool>> = items
        .iter()
        .map(|a| items.iter().map(|b| direct(a, b)).collect())
        .collect();
    for middle in 0..count {
        for a in 0..count {
            for b in 0..count {
                order[a][b] |= order[a][middle] && order[middle][b];
            }
        }
    }
    if (0..count).any(|i| order[i][i]) {
        return false;
    }
    let index = |item: &Item| items.iter().position(|other| other == item).unwrap();
    (0..register.sessions)
        .all(|own| has_view(register, &view_of(items, own), |a, b| order[index(a)][index(b)]))
}

/// Whether an operation can have found what it did, all writes and nothing else considered.
fn is_current(register: &RegisterHistory<'_>, op: &RegisterOp) -> bool {
    let Some(value) = op.step.requires().filter(|_| !op.is_pending()) else {
        return true;
    };
    let mutators = || {
        register
            .ops
            .iter()
            .filter(|other| other.step.produces().is_some())
    };
    let survives = |since: Option<u32>| {
        !mutators()
            .any(|other| since.is_none_or(|since| since < other.invoked) && other.deadline < op.invoked)
    };
    let written = |writer: &RegisterOp| {
        writer.step.produces() == Some(value)
            && writer.invoked < op.deadline
            && (writer.is_pending() || survives(Some(writer.deadline)))
    };
    mutators().any(written) || value == 0 && survives(None)
}

/// Whether there is a linearization, with these intervals.
pub(super) fn is_linearizable(
    register: &RegisterHistory<'_>,
    specification: &dyn Specification,
    entries: &[Entry],
) -> bool {
    let candidates = entries.iter().map(|entry| ClassifiedOp {
        class: register.object.classes.get(entry.class),
        invoked: entry.invoked,
        deadline: entry.deadline,
    });
    BruteForce::new(specification, candidates.collect())
        .is_linearizable()
        .expect("few enough")
}

/// Whether all reads are plain ones.
pub(super) fn is_plain(register: &RegisterHistory<'_>) -> bool {
    let is_plain = |op: &RegisterOp| matches!(op.step, RegisterStep::Read(_) | RegisterStep::Write(_));
    register.ops.iter().all(is_plain)
}

/// Whether an answer is the expected one.
pub(super) fn agrees(holds: &Holds, expected: bool) -> bool {
    match holds {
        Holds::Yes => expected,
        Holds::No { operations, .. } => !expected && !operations.is_empty(),
        Holds::NotKnown { .. } => false,
    }
}
