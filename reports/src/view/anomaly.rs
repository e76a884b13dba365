//! The data for drawing an anomaly: lanes, bars, arrows and partial linearizations.

use std::collections::BTreeSet;

use partita_checker::{Analysis, Anomaly, Edge, Partial, PartialStep, Stuck};
use partita_history::{History, Moment, OpId, Operation};
use partita_stored_run::history_queries;
use serde::Serialize;

use super::anomaly_operations::{core, named};
use super::faults::Band;
use super::revision_chart::{self, RevisionChart};
use super::{isolation, seconds, severity};
use crate::anomaly_context;
use crate::anomaly_op_labels::OpLabels;
use crate::display;
use crate::item_table::{self, ItemTable};
use crate::report::Report;
use crate::transaction_labels::KeyFilter;

/// How many anomalies are drawn. The rest is counted.
pub(super) const ANOMALIES_MAX: usize = 20;
/// How many operations around the counterexample are drawn, in grey.
const CONTEXT_MAX: usize = 48;
/// How many attempts at an order are shown, and how many operations at which each is stuck.
const PARTIALS_MAX: usize = 12;
const STUCK_MAX: usize = 100;
/// The longest state or reason that is shown, in characters.
const STATE_CHARS_MAX: usize = 300;
/// How many items of a set or queue are listed.
const ITEMS_MAX: usize = 50;
/// How many lanes are drawn, unless the counterexample itself needs more.
const LANES_MAX: usize = 9;

/// One anomaly.
#[derive(Serialize)]
pub(super) struct Drawing {
    checker: String,
    name: String,
    key: Option<String>,
    /// What the name means, if the story does not begin with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    gloss: Option<String>,
    /// The isolation level that allows it, if it is no violation of the one that was asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    allowed_by: Option<&'static str>,
    story: String,
    /// What the nodes were at the time, in sentences.
    evidence: Vec<String>,
    /// When the contradiction became certain, in seconds.
    moment: f64,
    /// Whether the exhaustive checker confirmed it; none if nobody asked it.
    confirmed: Option<bool>,
    /// Whether the history has times; if not, positions take their place.
    timed: bool,
    /// The processes, from top to bottom.
    lanes: Vec<u64>,
    operations: Vec<Bar>,
    edges: Vec<Edge>,
    /// A cycle of operations, each of which had to precede the next.
    cycle: Vec<Edge>,
    /// The severity of the violation, if it was measured.
    severity: Option<severity::SeverityView>,
    /// For transactions: what each saw of the keys involved.
    #[serde(skip_serializing_if = "Option::is_none")]
    seen: Option<isolation::Seen>,
    /// For sets and queues: the problematic items.
    #[serde(skip_serializing_if = "Option::is_none")]
    ledger: Option<ItemTable>,
    /// For revisions and watches: the same along the store's revisions.
    #[serde(skip_serializing_if = "Option::is_none")]
    revisions: Option<RevisionChart>,
    /// For a test case of SQL transactions: what is drawn in place of the operations.
    #[serde(skip_serializing_if = "Option::is_none")]
    sessions: Option<partita_checker::findings::SqlTestCase>,
    partials: Vec<Attempt>,
    /// How many operations of the counterexample are not drawn.
    core_left_out: usize,
    /// How many operations on the same key in the same stretch are not drawn.
    left_out: usize,
    /// Faults in force in that stretch.
    faults: Vec<InForce>,
}

/// One operation.
#[derive(Serialize)]
struct Bar {
    id: OpId,
    process: u64,
    label: String,
    /// The label where there is little room.
    short: String,
    node: Option<String>,
    error: Option<String>,
    outcome: &'static str,
    part: Part,
    /// Begin and end: positions in the history.
    at: (u32, Option<u32>),
    /// Begin and end: seconds.
    time: (f64, Option<f64>),
}

/// The role of an operation in the anomaly.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Part {
    /// Its result is wrong, or it is one of the transactions that contradict each other.
    Culprit,
    /// Belongs to the counterexample.
    Core,
    /// Ran at the same time on the same key.
    Context,
}

/// A partial linearization, and why it can't be extended.
#[derive(Serialize)]
struct Attempt {
    /// Steps before those shown.
    skipped: usize,
    steps: Vec<PartialStep>,
    stuck: Vec<Stuck>,
}

#[derive(Serialize)]
struct InForce {
    name: String,
    certain: f64,
    label: String,
    from: f64,
    to: f64,
    gone: f64,
}

/// The violations of all checks, followed by the anomalies that the isolation level allows.
pub(super) fn drawings(run: &Report<'_>, bands: &[Band]) -> Vec<Drawing> {
    let violations = run.anomalies().map(|(check, it)| (check, it, None));
    let allowed = run.summary.checks.iter().flat_map(|check| {
        let level = check.isolation.as_ref().map(|it| it.consistency.name());
        isolation::allowed(check).map(move |it| (check, it, level))
    });
    violations
        .chain(allowed)
        .take(ANOMALIES_MAX)
        .map(|(check, anomaly, allowed_by)| Drawing {
            allowed_by,
            ..draw(run, bands, check, anomaly)
        })
        .collect()
}

fn draw(run: &Report<'_>, bands: &[Band], check: &Analysis, anomaly: &Anomaly) -> Drawing {
    let history = &run.history;
    let named = named(history, anomaly);
    let core = core(history, anomaly);
    let (from, to) = window(history, &core);
    let window = (from.position, to.position);
    let filter = KeyFilter::of(anomaly);
    let (context, left_out) = context(history, anomaly, &core, &named, &filter, window);
    let mut drawn: Vec<(OpId, Part)> = core.iter().map(|&id| (id, part(check, anomaly, id))).collect();
    drawn.extend(context.iter().map(|&id| (id, Part::Context)));
    drawn.sort_by_key(|&(id, _)| id);
    let drawn_ids: BTreeSet<OpId> = drawn.iter().map(|&(id, _)| id).collect();
    let labels = OpLabels::of(run, anomaly);
    let is_of_transactions = check.isolation.is_some();
    let in_table = drawn.iter().map(|&(id, part)| (id, part != Part::Context));
    let attempts = anomaly.partials.iter().take(PARTIALS_MAX);
    let (from, to) = (seconds(from.time), seconds(to.time));
    Drawing {
        checker: check.checker.clone(),
        name: display::capitalized(&anomaly.name),
        key: anomaly.key.as_ref().map(display::key),
        gloss: anomaly.unsaid().map(str::to_owned),
        allowed_by: None,
        story: display::story(&anomaly.story),
        evidence: anomaly_context::evidence(run, run.timeline(), anomaly).sentences,
        moment: seconds(
            history
                .get(anomaly.culprit)
                .map_or(0, |it| history_queries::ended(&it)),
        ),
        confirmed: (display::is_linearizability(check) && !is_of_transactions && !anomaly.is_unreadable())
            .then_some(anomaly.confirmed),
        timed: history_queries::is_timed(history),
        lanes: lanes(history, &core, &context),
        operations: drawn
            .iter()
            .map(|&(id, part)| bar(id, history.operation(id), part, &labels))
            .collect(),
        edges: anomaly
            .edges
            .iter()
            .filter(|edge| drawn_ids.contains(&edge.before) && drawn_ids.contains(&edge.after))
            .map(severity::clipped)
            .collect(),
        // Omitted if the arrows already show the whole cycle.
        cycle: match anomaly.cycle == anomaly.edges {
            true => Vec::new(),
            false => severity::cycle(anomaly),
        },
        seen: match is_of_transactions {
            true => isolation::seen(history, &filter, &in_table.collect::<Vec<_>>()),
            false => None,
        },
        severity: severity::severity(anomaly),
        ledger: item_table::of(run, check, anomaly, ITEMS_MAX),
        revisions: run
            .findings(check)
            .and_then(|it| revision_chart::chart(history, it.watches.as_ref()?, anomaly)),
        sessions: run.sql_test_case(check, anomaly).cloned(),
        partials: Vec::from_iter(attempts.map(|partial| attempt(partial, &drawn_ids))),
        core_left_out: named.len() - core.len(),
        left_out,
        faults: bands
            .iter()
            .filter(|band| band.in_force && band.from <= to && band.gone >= from)
            .map(|band| InForce {
                label: band.label(),
                name: band.name.clone(),
                certain: band.certain,
                from: band.from,
                to: band.to,
                gone: band.gone,
            })
            .collect(),
    }
}

/// The last steps, as far back as their operations are drawn.
fn attempt(partial: &Partial, drawn: &BTreeSet<OpId>) -> Attempt {
    let steps = partial.steps.iter().rev();
    let skipped = partial.steps.len() - steps.take_while(|step| drawn.contains(&step.operation)).count();
    let clip = |text: &str| display::clip(text, STATE_CHARS_MAX);
    let step = |step: &PartialStep| PartialStep {
        operation: step.operation,
        state: clip(&step.state),
    };
    let stuck = |stuck: &Stuck| Stuck {
        operation: stuck.operation,
        why: clip(&stuck.why),
    };
    Attempt {
        skipped,
        steps: partial.steps[skipped..].iter().map(step).collect(),
        stuck: partial.stuck.iter().take(STUCK_MAX).map(stuck).collect(),
    }
}

/// The transaction that ends last may only be a witness, such as a reader that shows the order of two writes.
fn part(check: &Analysis, anomaly: &Anomaly, id: OpId) -> Part {
    let is_at_fault = match (&check.isolation, &anomaly.edges[..]) {
        (None, _) => id == anomaly.culprit,
        // The transactions that have observed it come first, and a lost update has two.
        (Some(_), []) => {
            let is_lost_update = anomaly.name == "lost-update";
            let mut observers = anomaly.operations.iter().take(1 + usize::from(is_lost_update));
            observers.any(|&it| it == id)
        }
        (Some(_), edges) => edges.iter().any(|it| it.before == id),
    };
    if is_at_fault { Part::Culprit } else { Part::Core }
}

/// The stretch of the history that the counterexample covers.
fn window(history: &History, core: &[OpId]) -> (Moment, Moment) {
    let operations = || core.iter().map(|&id| history.operation(id));
    let end = |it: Operation<'_>| {
        it.completed
            .filter(|_| it.deadline().is_some())
            .unwrap_or(it.invoked)
    };
    let from = operations().map(|it| it.invoked).min_by_key(|it| it.position);
    let to = operations().map(end).max_by_key(|it| it.position);
    let none = Moment { position: 0, time: 0 };
    (from.unwrap_or(none), to.unwrap_or(none))
}

/// Operations on the same key that overlap the window, those nearest to the culprit; and how many more there
/// are.
fn context(
    history: &History,
    anomaly: &Anomaly,
    core: &[OpId],
    named: &BTreeSet<OpId>,
    filter: &KeyFilter,
    (from, to): (u32, u32),
) -> (Vec<OpId>, usize) {
    let Some(culprit) = history.get(anomaly.culprit) else {
        return (Vec::new(), 0);
    };
    let near = |operation: Operation<'_>| operation.invoked.position.abs_diff(culprit.invoked.position);
    let mut candidates: Vec<OpId> = history
        .operations()
        .enumerate()
        .filter(|(id, operation)| {
            operation.key == culprit.key
                && operation.invoked.position < to
                && operation.deadline().is_none_or(|deadline| deadline > from)
                && !named.contains(id)
                && filter.touches(operation)
        })
        .map(|(id, _)| id)
        .collect();
    candidates.sort_by_key(|&id| (near(history.operation(id)), id));
    let mut lanes: BTreeSet<u64> = core.iter().map(|&id| history.operation(id).process).collect();
    let mut kept = Vec::new();
    for &id in &candidates {
        let process = history.operation(id).process;
        if kept.len() < CONTEXT_MAX && (lanes.contains(&process) || lanes.len() < LANES_MAX) {
            lanes.insert(process);
            kept.push(id);
        }
    }
    let left_out = candidates.len() - kept.len();
    (kept, left_out)
}

/// Processes of the counterexample in the order in which they enter it, then the others.
fn lanes(history: &History, core: &[OpId], context: &[OpId]) -> Vec<u64> {
    let mut context = context.to_vec();
    context.sort_unstable();
    let mut seen = BTreeSet::new();
    let processes = core
        .iter()
        .chain(&context)
        .map(|&id| history.operation(id).process);
    processes.filter(|&process| seen.insert(process)).collect()
}

fn bar(id: OpId, operation: Operation<'_>, part: Part, labels: &OpLabels) -> Bar {
    Bar {
        id,
        process: operation.process,
        label: labels.numbered(id, &operation),
        short: labels.operation_briefly(&operation),
        node: operation.node.map(|node| display::clip(node, 60)),
        error: operation.error.map(|error| display::clip(error, 200)),
        outcome: display::outcome_id(operation.outcome),
        part,
        at: (
            operation.invoked.position,
            operation.completed.map(|moment| moment.position),
        ),
        time: (
            seconds(operation.invoked.time),
            operation.completed.map(|moment| seconds(moment.time)),
        ),
    }
}

#[cfg(test)]
mod tests {
    use partita_checker::EdgeKind;
    use partita_history::{Event, EventType, OpEvent, Value};

    use super::*;
    use crate::view::anomaly_operations::CORE_MAX;

    #[test]
    fn of_a_long_counterexample_the_end_is_drawn() {
        let mut history = History::default();
        for id in 0..200_u64 {
            let event = OpEvent {
                index: 0,
                time: 0,
                process: id,
                kind: EventType::Invoke,
                f: "read".into(),
                key: None,
                value: Value::Null,
                observed: None,
                node: None,
                error: None,
            };
            history.push(Event::Op(event)).unwrap();
        }
        let anomaly = Anomaly {
            name: String::new(),
            key: None,
            initial: Default::default(),
            story: String::new(),
            operations: (0..150).collect(),
            culprit: 149,
            prefix_events: 0,
            edges: vec![Edge {
                before: 3,
                after: 149,
                why: String::new(),
                kind: EdgeKind::RealTime,
                key: None,
            }],
            cycle: Vec::new(),
            partials: Vec::new(),
            confirmed: true,
            blind: Vec::new(),
            minimal: true,
            severity: None,
            ..Anomaly::default()
        };
        let expected: Vec<OpId> = [3].into_iter().chain(150 - (CORE_MAX - 1)..150).collect();
        assert_eq!(core(&history, &anomaly), expected);
        let named = named(&history, &anomaly);
        let (context, _) = context(
            &history,
            &anomaly,
            &expected,
            &named,
            &KeyFilter::default(),
            (0, 200),
        );
        assert!(context.iter().all(|id| !named.contains(id)), "{context:?}");

        let step = |operation| PartialStep {
            operation,
            state: String::new(),
        };
        let partial = Partial {
            steps: (0..149).map(step).collect(),
            stuck: Vec::new(),
        };
        let with_attempt = Anomaly {
            partials: vec![partial.clone()],
            confirmed: false,
            ..anomaly
        };
        let end = core(&history, &with_attempt);
        assert_eq!(end, Vec::from_iter(142..150));
        assert_eq!(attempt(&partial, &BTreeSet::from_iter(end)).skipped, 142);
    }
}
