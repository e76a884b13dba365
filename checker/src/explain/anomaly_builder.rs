//! Builds the [`Anomaly`] for a minimal counterexample: its real-time edges, its longest partial linearizations, and the
//! confirmation by brute force.

use partita_history::{OpId, Value};

use super::claim::Story;
use super::{Template, register_cycle, words};
use crate::brute_force::BruteForce;
use crate::engine::Object;
use crate::engine::one_key::Violation;
use crate::minimise::Core;
use crate::monitor::MonitorResult;
use crate::prose::Clock;
use crate::search::{Budget, SearchResult, Strategy};
use crate::subhistory::Entry;
use crate::verdict::{Anomaly, Edge, EdgeKind, Partial, PartialStep, Stuck};

/// The most completed operations that the brute-force search is asked about.
const CONFIRMED_MAX: usize = 16;
/// How many steps the brute-force search makes for one explanation: half a second, and some 60 MB, at most. And if the
/// budget was spent before.
pub(crate) const STEPS_MAX: usize = 1_500_000;
const STEPS_MAX_HURRIED: usize = 300_000;
/// The most partial linearizations shown.
const PARTIALS_MAX: usize = 3;
/// How many configurations may be visited for a partial linearization of a counterexample too large for the oracle.
const PARTIAL_CONFIGURATIONS_MAX: u64 = 1_000_000;
/// The most edges shown of a counterexample that is too large for finding out which of them matter.
const EDGES_MAX: usize = 40;
/// A counterexample with more operations gives way to two that contradict each other.
const SHOWN_MAX: usize = 5;

/// Explains a violation by its minimal entries. The story holds the claims that the anomaly has in words.
pub(crate) fn anomaly(
    object: &Object<'_>,
    violation: &Violation,
    core: &Core,
    template: Template,
    budget: Budget<'_>,
) -> (Anomaly, Story) {
    let Core {
        entries: core,
        blind,
        is_minimal,
    } = core;
    let completed = core.iter().filter(|entry| entry.deadline.is_some()).count();
    let has_time = *is_minimal && !(budget.stop)();
    let steps = if has_time { STEPS_MAX } else { STEPS_MAX_HURRIED };
    let oracle = (completed <= CONFIRMED_MAX && core.len() <= BruteForce::OPERATIONS_MAX)
        .then(|| BruteForce::new(object.specification, object.classes.resolve(core)).limited_to(steps));
    let confirmed = oracle.as_ref().and_then(BruteForce::is_linearizable) == Some(false);
    let exact = oracle.filter(|_| confirmed);
    // The minimiser leaves open the ends that do not matter. An order that is shown must respect them all the same.
    let with_end = |entry: &Entry| Entry {
        deadline: object
            .history
            .operation(entry.id)
            .deadline()
            .filter(|&end| end <= violation.position),
        ..*entry
    };
    let recorded: Vec<Entry> = core.iter().map(with_end).collect();
    let mut partials = exact.as_ref().map_or(Vec::new(), |_| {
        let oracle = BruteForce::new(object.specification, object.classes.resolve(&recorded));
        maximal(object, &oracle.limited_to(steps), &recorded)
    });
    if partials.is_empty() {
        partials.extend(without_culprit(object, &recorded, violation.culprit, budget));
    }
    let edges = match &exact {
        Some(oracle) => essential_edges(oracle, core, budget),
        None => nearest_edges(core),
    };
    let clock = Clock::new(object.history);
    let history = object.history;
    let edges: Vec<Edge> = edges
        .into_iter()
        .map(|(a, b)| (core[a].id, core[b].id))
        .map(|(before, after)| Edge {
            before,
            after,
            why: clock.before(history.operation(before), history.operation(after)),
            kind: EdgeKind::RealTime,
            key: None,
        })
        .collect();
    let story = super::story(object, violation, core, &partials, template, budget);
    let anomaly = Anomaly {
        name: story.kind.name().to_owned(),
        key: object.key.cloned(),
        initial: object.specification.initial(),
        story: words::paragraph(object, &story) + &caveats(blind.len(), *is_minimal),
        operations: core.iter().map(|entry| entry.id).collect(),
        culprit: violation.culprit,
        prefix_events: violation.position + 1,
        edges,
        cycle: cycle(object, core, violation.culprit, &story),
        partials,
        confirmed,
        blind: blind.clone(),
        minimal: *is_minimal,
        ..Anomaly::default()
    };
    let Some([first, second]) = story.pair.filter(|_| core.len() > SHOWN_MAX) else {
        return (anomaly, story);
    };
    let [before, after] = [first, second].map(|it| history.operation(it));
    let in_real_time = (before.deadline().is_some_and(|it| it < after.invoked.position)).then(|| Edge {
        before: first,
        after: second,
        why: clock.before(before, after),
        kind: EdgeKind::RealTime,
        key: None,
    });
    let anomaly = Anomaly {
        story: words::paragraph(object, &story),
        operations: vec![first.min(second), first.max(second)],
        culprit: second,
        prefix_events: after.deadline().map_or(0, |it| it + 1).max(anomaly.prefix_events),
        edges: Vec::from_iter(in_real_time),
        name: anomaly.name,
        key: anomaly.key,
        initial: anomaly.initial,
        minimal: true,
        ..Anomaly::default()
    };
    (anomaly, story)
}

/// A cycle that agrees with the story. Its edge from the culprit is how reports learn which change was missed.
fn cycle(object: &Object<'_>, core: &[Entry], culprit: OpId, story: &Story) -> Vec<Edge> {
    let of_register = register_cycle::cycle(object, core, culprit);
    let missed = story
        .missed_by(culprit)
        .filter(|&change| core.iter().any(|it| it.id == change));
    let Some(change) = missed.filter(|&change| {
        !of_register
            .iter()
            .any(|it| (it.before, it.after) == (culprit, change))
    }) else {
        return of_register;
    };
    let history = object.history;
    let in_real_time = Clock::new(history).before(history.operation(change), history.operation(culprit));
    let edge = |before, after, kind, why| Edge {
        before,
        after,
        why,
        kind,
        key: None,
    };
    vec![
        edge(change, culprit, EdgeKind::RealTime, in_real_time),
        edge(
            culprit,
            change,
            EdgeKind::VersionOrder,
            "its answer lacks the effect of the other".to_owned(),
        ),
    ]
}

/// What else must be said of a counterexample.
fn caveats(blind: usize, is_minimal: bool) -> String {
    let blind = match blind {
        0 => String::new(),
        1 => " (One of these operations counts only for the value that it wrote, not for the value that it expected.)"
            .to_owned(),
        n => format!(
            " ({n} of these operations count only for the values that they wrote, not for the values that they \
             expected.)"
        ),
    };
    let larger = if is_minimal {
        ""
    } else {
        " (The budget ran out before this counterexample was as small as possible.)"
    };
    blind + larger
}

/// The gap between the end of `a` and the beginning of `b`, if there is one.
fn gap(core: &[Entry], a: usize, b: usize) -> Option<u32> {
    core[b]
        .invoked
        .checked_sub(core[a].deadline?)
        .filter(|&gap| gap > 0)
}

/// Pairs in real-time order, the closest first.
fn ordered_pairs(core: &[Entry]) -> Vec<(usize, usize)> {
    let all = (0..core.len()).flat_map(|a| (0..core.len()).map(move |b| (a, b)));
    let mut pairs: Vec<_> = all.filter_map(|(a, b)| Some((gap(core, a, b)?, a, b))).collect();
    pairs.sort_unstable();
    pairs.into_iter().map(|(_, a, b)| (a, b)).collect()
}

/// The real-time edges that the violation needs. Dropping an edge only weakens the history, so the rest still proves the
/// violation.
fn essential_edges(oracle: &BruteForce<'_>, core: &[Entry], budget: Budget<'_>) -> Vec<(usize, usize)> {
    let mut oracle = oracle.clone();
    let pairs = ordered_pairs(core);
    // What others imply goes first: a reader sees more in a chain than in its ends.
    let between = |&(a, b): &(usize, usize)| {
        (0..core.len()).any(|c| gap(core, a, c).is_some() && gap(core, c, b).is_some())
    };
    let (implied, direct): (Vec<_>, Vec<_>) = pairs.into_iter().partition(between);
    let mut essential = Vec::new();
    for &(a, b) in implied.iter().chain(&direct) {
        oracle.set_before(a, b, false);
        // Without the time to find out, every pair counts.
        if (budget.stop)() || oracle.is_linearizable() != Some(false) {
            oracle.set_before(a, b, true);
            essential.push((a, b));
        }
    }
    essential.sort_unstable();
    essential
}

/// The pairs with nothing between them.
fn nearest_edges(core: &[Entry]) -> Vec<(usize, usize)> {
    // The operations that began after `a` ended, and before any of them ended.
    let mut edges: Vec<(usize, usize)> = Vec::new();
    for (a, entry) in core.iter().enumerate() {
        let Some(deadline) = entry.deadline else { continue };
        let first = core.partition_point(|other| other.invoked <= deadline);
        let mut end = u32::MAX;
        for (b, other) in core.iter().enumerate().skip(first) {
            if other.invoked > end || edges.len() == EDGES_MAX {
                break;
            }
            end = end.min(other.deadline.unwrap_or(u32::MAX));
            edges.push((a, b));
        }
    }
    edges
}

/// The orders that get furthest, and where each is stuck.
fn maximal(object: &Object<'_>, oracle: &BruteForce<'_>, core: &[Entry]) -> Vec<Partial> {
    let maximal = oracle.maximal(PARTIALS_MAX);
    maximal
        .iter()
        .map(|order| {
            let (steps, state) = replay(object, order.iter().map(|&i| &core[i]));
            let done = order.iter().fold(0, |set, i| set | 1 << i);
            let due = oracle.next(done).filter(|&i| core[i].deadline.is_some());
            Partial {
                steps,
                stuck: due.map(|i| stuck(object, &core[i], &state)).collect(),
            }
        })
        .collect()
}

/// For a counterexample too large for the oracle: the order that the search finds for all but the operation
/// that made it one.
fn without_culprit(
    object: &Object<'_>,
    core: &[Entry],
    culprit: OpId,
    budget: Budget<'_>,
) -> Option<Partial> {
    if (budget.stop)() {
        return None;
    }
    let last = core.iter().find(|entry| entry.id == culprit)?;
    let others: Vec<Entry> = core.iter().filter(|entry| entry.id != culprit).copied().collect();
    if let MonitorResult::Pass(order) = object.monitored(&others) {
        return Some(up_to(object, &others, &order, last));
    }
    let budget = Budget {
        configurations: budget.configurations.min(PARTIAL_CONFIGURATIONS_MAX),
        ..budget
    };
    let (finding, _) = object.search(Strategy::DepthFirst { foresight: true }, &others, budget);
    let SearchResult::Linearizable(Some(order)) = finding else {
        return None;
    };
    Some(up_to(object, &others, &order, last))
}

/// An order of all others, and why `last` can't come next.
fn up_to(object: &Object<'_>, others: &[Entry], order: &[u32], last: &Entry) -> Partial {
    let (steps, state) = replay(object, order.iter().map(|&i| &others[i as usize]));
    Partial {
        steps,
        stuck: vec![stuck(object, last, &state)],
    }
}

fn replay<'e>(object: &Object<'_>, order: impl Iterator<Item = &'e Entry>) -> (Vec<PartialStep>, Value) {
    let mut state = object.specification.initial();
    let mut steps = Vec::new();
    for entry in order {
        let Some(next) = object.specification.step(&state, object.classes.get(entry.class)) else {
            break;
        };
        state = next;
        steps.push(PartialStep {
            operation: entry.id,
            state: object.specification.describe_state(object.key, &state),
        });
    }
    (steps, state)
}

fn stuck(object: &Object<'_>, entry: &Entry, state: &Value) -> Stuck {
    let specification = object.specification;
    Stuck {
        operation: entry.id,
        why: format!(
            "{}, but {}",
            specification.describe_state(object.key, state),
            specification.describe_need(object.classes.get(entry.class))
        ),
    }
}
