//! Finds the few operations that show a violation of sequential consistency, and explains them.
//!
//! Keys and observers are removed first, which can only make an order easier to find. A change is removed
//! only if the results that remain are possible in some order.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use partita_delta_debug::shrink;
use partita_history::{OpId, Value, counted};

use super::search::{Found, Keeps, search, search_to_the_end};
use super::unique_registers::with_sources;
use super::{Objects, Op, grow_only_pruning, unique_registers};
use crate::prose::{Clock, client, client_via, list_first, sentence};
use crate::search::Budget;
use crate::verdict::{Anomaly, AnomalyKind, Edge, EdgeKind, Partial, Step, Stuck};

/// How many operations may be looked at for one counterexample, and how many configurations in one attempt: about a second.
const WORK_MAX: u64 = 1_000_000;
const ATTEMPT_MAX: u64 = 5_000;
/// The most operations that a story lists, and the most clients at which it says that the order ends.
const LISTED_MAX: usize = 16;
const STUCK_MAX: usize = 3;

/// Explains why `ops` have no order. `hint` are some of them that may be enough.
pub(super) fn explain(objects: &Objects<'_>, ops: &[Op], hint: &[OpId], budget: Budget<'_>) -> Anomaly {
    let work = Cell::new(0);
    let is_spent = || work.get() > WORK_MAX || (budget.stop)();
    // A small counterexample gets its story even after the time limit.
    let brief = |ops: &[Op]| Budget {
        configurations: ATTEMPT_MAX + ops.len() as u64,
        stop: &|| false,
        ..budget
    };
    let attempt = |ops: &[Op], keeps| {
        let found = search(objects, ops, keeps, brief(ops));
        let cost = if matches!(found, Found::Spent) {
            8 * ATTEMPT_MAX
        } else {
            0
        };
        work.set(work.get() + cost + 2 * ops.len() as u64);
        found
    };
    // Where that rule applies, it is all that is asked: the search would spend its budget on each attempt that passes.
    let goes_back = grow_only_pruning::goes_back(objects, ops);
    let fails = |ops: &[Op]| {
        if goes_back {
            work.set(work.get() + ops.len() as u64);
            return grow_only_pruning::goes_back(objects, ops);
        }
        match attempt(ops, Keeps::ClientOrder) {
            Found::Spent | Found::OutOfMemory => {
                matches!(unique_registers::decide(objects, ops, budget), Some(Err(_)))
            }
            found => matches!(found, Found::Stuck(_)),
        }
    };
    let is_possible = |ops: &[Op]| matches!(attempt(ops, Keeps::Nothing), Found::Order(_));
    let hinted = with_sources(objects, ops, |op| hint.contains(&op.id));
    let mut core = if !hinted.is_empty() && fails(&hinted) {
        hinted
    } else {
        ops.to_vec()
    };

    // Leaving out keys and observers only makes an order easier to find.
    let only = |ops: &[Op], keep: &dyn Fn(&Op) -> bool| ops.iter().copied().filter(keep).collect::<Vec<_>>();
    let keys: BTreeSet<usize> = core.iter().map(|op| op.key).collect();
    let on = |keys: &[usize]| only(&core, &|op| keys.binary_search(&op.key).is_ok());
    core = on(&shrink(keys.into_iter().collect(), is_spent, |keys| {
        fails(&on(keys))
    }));
    for are_observers in [true, false] {
        // Without a change, a result may come from nowhere, and that would be another violation than the one found.
        let is_alike = |ops: &[Op]| fails(ops) && (are_observers || is_possible(ops));
        let is_candidate = |op: &Op| objects.is_observer(op) == are_observers;
        let with = |kept: &[u32]| {
            only(&core, &|op| {
                !is_candidate(op) || kept.binary_search(&op.invoked).is_ok()
            })
        };
        let candidates = core.iter().filter(|op| is_candidate(op)).map(|op| op.invoked);
        core = with(&shrink(candidates.collect(), is_spent, |kept| {
            is_alike(&with(kept))
        }));
    }
    let minimal = !is_spent();
    let is_impossible = matches!(attempt(&core, Keeps::Nothing), Found::Stuck(_));
    let is_short = core.len() <= LISTED_MAX;
    // Many changes may be needed only to make the values. They are left out of the story if their place does not matter, which
    // shows when each is given a client of its own.
    let with_free = |bound: &[u32]| {
        let free = |op: &Op| Op {
            process: u64::MAX - u64::from(op.invoked),
            ..*op
        };
        core.iter()
            .map(|op| {
                if bound.binary_search(&op.invoked).is_ok() {
                    *op
                } else {
                    free(op)
                }
            })
            .collect::<Vec<_>>()
    };
    let mut bound: Vec<u32> = core.iter().map(|op| op.invoked).collect();
    if !is_short && !is_impossible {
        work.set(work.get().min(WORK_MAX / 2));
        bound = shrink(bound, is_spent, |bound| fails(&with_free(bound)));
    }
    let listed = only(&core, &|op| {
        objects.is_observer(op) || bound.binary_search(&op.invoked).is_ok()
    });
    let keeps = if is_impossible {
        Keeps::Nothing
    } else {
        Keeps::ClientOrder
    };
    let longest = match search_to_the_end(objects, &core, keeps, brief(&core)) {
        Found::Stuck(longest) if is_short || listed.len() == core.len() => Some(longest),
        _ => None,
    };
    Anomaly {
        minimal,
        ..build_anomaly(objects, &core, &listed, longest.as_deref(), is_impossible)
    }
}

/// The anomaly of operations without an order, of which the story shows those `listed`. `is_impossible`: there is none even if
/// clients' orders are ignored.
fn build_anomaly(
    objects: &Objects<'_>,
    core: &[Op],
    listed: &[Op],
    longest: Option<&[usize]>,
    is_impossible: bool,
) -> Anomaly {
    let (history, clock) = (objects.history, Clock::new(objects.history));
    let describe = |op: &Op| {
        objects.keys[op.key]
            .specification
            .describe(&history.operation(op.id))
    };
    let mut by_client: BTreeMap<u64, Vec<&Op>> = BTreeMap::new();
    listed
        .iter()
        .for_each(|op| by_client.entry(op.process).or_default().push(op));
    let keys: BTreeSet<usize> = core.iter().map(|op| op.key).collect();
    let mut sentences = Vec::new();
    if listed.len() <= LISTED_MAX {
        for ops in by_client.values() {
            let with_time = |op: &&Op| {
                format!(
                    "{} ({})",
                    describe(op),
                    clock.at(history.operation(op.id).invoked)
                )
            };
            let steps: Vec<String> = ops.iter().map(with_time).collect();
            let who = sentence(&client_via(history.operation(ops[0].id)));
            sentences.push(format!("{who}: {}.", steps.join(", then ")));
        }
    } else {
        let names = keys.iter().filter_map(|&key| objects.keys[key].name);
        let names: Vec<String> = names.map(|name| format!("key {name}")).collect();
        let on = if names.is_empty() { "" } else { " on " };
        let (count, clients) = (
            counted(core.len() as u64, "operation"),
            counted(by_client.len() as u64, "client"),
        );
        let names = list_first(names.into_iter(), STUCK_MAX);
        sentences.push(format!("{count} of {clients}{on}{names} contradict each other."));
    }
    sentences.push(match is_impossible {
        true => "No order of the operations gives these results, however late any of them took effect.".to_owned(),
        false => "No single order gives these results and keeps the order of each client, even if real time is ignored.".to_owned(),
    });
    if (1..=LISTED_MAX).contains(&listed.len()) && listed.len() < core.len() {
        let others = counted((core.len() - listed.len()) as u64, "other change");
        sentences.push(format!("It makes no difference where the {others} go."));
    }
    let partial = longest.map(|longest| partial(objects, core, longest, is_impossible));
    if let Some(Partial { steps, stuck }) = &partial {
        let ends = stuck.iter().map(|stuck| {
            let operation = history.operation(stuck.operation);
            let began = clock.at(operation.invoked);
            format!(
                "the {} of {} {began} can't follow ({})",
                operation.f,
                client(operation),
                stuck.why
            )
        });
        let ends = list_first(ends, STUCK_MAX);
        sentences.push(format!(
            "At best {} of the {} can be put in order, and then {ends}.",
            steps.len(),
            core.len()
        ));
    }
    let pairs = by_client.values().flat_map(|ops| ops.windows(2));
    let edge = |pair: &[&Op]| Edge {
        before: pair[0].id,
        after: pair[1].id,
        why: format!("client {} did them in this order", pair[0].process),
        kind: EdgeKind::Process,
        key: None,
    };
    let (kind, gloss) = match is_impossible {
        true => (AnomalyKind::ImpossibleResult, ""),
        false => (
            AnomalyKind::NoSequentialOrder,
            "Clients saw operations in an order that contradicts their own, or each other's.",
        ),
    };
    let operations = core.iter().map(|op| op.id).collect();
    let key = keys
        .first()
        .filter(|_| keys.len() == 1)
        .map(|&key| &objects.keys[key]);
    let anomaly = Anomaly::new(history, kind.name(), operations, sentences.join(" "));
    Anomaly {
        gloss: gloss.to_owned(),
        key: key.and_then(|key| key.name.cloned()),
        culprit: listed
            .iter()
            .max_by_key(|op| op.deadline)
            .map_or(anomaly.culprit, |op| op.id),
        initial: key.map(|key| key.specification.initial()).unwrap_or_default(),
        edges: pairs
            .take(if is_impossible { 0 } else { LISTED_MAX })
            .map(edge)
            .collect(),
        partials: partial.into_iter().filter(|_| core.len() <= LISTED_MAX).collect(),
        ..anomaly
    }
}

/// The longest order in words, and why the operations that would be next are impossible.
fn partial(objects: &Objects<'_>, core: &[Op], longest: &[usize], in_any_order: bool) -> Partial {
    let mut states: BTreeMap<usize, Value> = BTreeMap::new();
    let state_of = |states: &BTreeMap<usize, Value>, op: &Op| {
        states
            .get(&op.key)
            .cloned()
            .unwrap_or_else(|| objects.keys[op.key].specification.initial())
    };
    let mut steps = Vec::new();
    for op in longest.iter().map(|&at| &core[at]) {
        let key = &objects.keys[op.key];
        let state = key
            .specification
            .step(&state_of(&states, op), objects.class(op))
            .unwrap_or_default();
        steps.push(Step {
            operation: op.id,
            state: key.specification.describe_state(key.name, &state),
        });
        states.insert(op.key, state);
    }
    let (taken, mut clients): (BTreeSet<_>, _) = (longest.iter().collect(), BTreeSet::new());
    let left = core
        .iter()
        .enumerate()
        .filter(|(at, op)| op.deadline.is_some() && !taken.contains(at));
    let next = left
        .filter(|(_, op)| clients.insert(op.process) || in_any_order)
        .map(|(_, op)| {
            let (key, state) = (&objects.keys[op.key], state_of(&states, op));
            let why = match key.specification.step(&state, objects.class(op)) {
                Some(_) => "it would change what another operation has yet to see".to_owned(),
                None => format!(
                    "{}, but {}",
                    key.specification.describe_need(objects.class(op)),
                    key.specification.describe_state(key.name, &state)
                ),
            };
            Stuck {
                operation: op.id,
                why,
            }
        });
    Partial {
        stuck: next.take(LISTED_MAX).collect(),
        steps,
    }
}
