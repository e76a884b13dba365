//! The story of a violation of an external model.
//!
//! A counterexample may have hundreds of operations, if the state depends on them all. The story tells only their end.

use partita_history::{History, OpId, Outcome, Value, printable};

use super::step_table::{StepTable, describe};
use crate::prose::{Clock, client_via};
use crate::specification::Specification;
use crate::verdict::anomaly_operations::Involved;
use crate::verdict::{Anomaly, Edge, EdgeKind, Partial};

/// How many steps before the refusal are told.
const TOLD_MAX: usize = 3;

/// All that a story claims.
pub(super) struct Story {
    /// What had happened by its end has no order.
    pub(super) culprit: OpId,
    pub(super) attempt: Option<Attempt>,
}

/// An order of some operations that real time allows and the model accepts, and one that it refuses next.
pub(super) struct Attempt {
    pub(super) steps: Vec<OpId>,
    pub(super) refused: OpId,
    /// The state after the steps, and what the model says there.
    pub(super) why: String,
}

impl Attempt {
    fn told(&self) -> &[OpId] {
        &self.steps[self.steps.len().saturating_sub(TOLD_MAX)..]
    }
}

impl Story {
    pub(super) fn of(anomaly: &Anomaly) -> Story {
        let stuck = anomaly
            .partials
            .iter()
            .flat_map(|partial| partial.stuck.iter().map(move |stuck| (partial, stuck)));
        let nearest = stuck.min_by_key(|(_, it)| it.operation != anomaly.culprit);
        Story {
            culprit: anomaly.culprit,
            attempt: nearest.map(|(partial, stuck)| Attempt {
                steps: partial.steps.iter().map(|step| step.operation).collect(),
                refused: stuck.operation,
                why: stuck.why.trim_end_matches('.').to_owned(),
            }),
        }
    }

    pub(super) fn text(&self, history: &History) -> String {
        let name = |&id: &OpId| {
            let operation = history.operation(id);
            format!("{} by {}", describe(&operation), client_via(operation))
        };
        let opening = format!(
            "No order of the operations explains {}, which ended {}.",
            name(&self.culprit),
            Clock::new(history).ended(history.operation(self.culprit)),
        );
        let Some(attempt) = &self.attempt else {
            return opening;
        };
        let told = Vec::from_iter(attempt.told().iter().map(name)).join(", then ");
        let when = match attempt.steps.len() {
            0 => "In one attempt, at the start".to_owned(),
            1..=TOLD_MAX => format!("In one attempt, after {told},"),
            all => format!("In one attempt, after {all} steps of the counterexample that end with {told},"),
        };
        match attempt.refused == self.culprit {
            true => format!("{opening} {when} {}.", attempt.why),
            false => format!(
                "{opening} {when} {} can't come next: {}.",
                name(&attempt.refused),
                attempt.why
            ),
        }
    }

    /// Where real time puts one of the operations that are told before the next.
    fn edges(&self, history: &History) -> Vec<Edge> {
        let told = self
            .attempt
            .iter()
            .flat_map(|it| it.told().iter().chain([&it.refused]));
        let edge = |(&before, &after): (&OpId, &OpId)| {
            let (first, second) = (history.operation(before), history.operation(after));
            (first.deadline()? < second.invoked.position).then(|| Edge {
                before,
                after,
                why: Clock::new(history).before(first, second),
                kind: EdgeKind::RealTime,
                key: None,
            })
        };
        told.clone().zip(told.skip(1)).filter_map(edge).collect()
    }
}

/// Replaces what the general explanation says of states and operations, which it knows only as numbers.
pub(super) fn tell(anomaly: &mut Anomaly, history: &History, table: &StepTable) {
    anomaly.name = format!("impossible {}", printable(history.row(anomaly.culprit).f()));
    anomaly.initial = <[Value; 1]>::try_from(table.states(&anomaly.initial)).map_or(Value::Null, |[it]| it);
    for partial in &mut anomaly.partials {
        give_reasons(partial, history, table);
    }
    if table.is_void() {
        return take_whole_prefix(anomaly, history);
    }
    // A page opens at the first attempt, so that is the one to tell.
    let culprit = anomaly.culprit;
    let is_elsewhere = |partial: &Partial| partial.stuck.iter().all(|it| it.operation != culprit);
    anomaly.partials.sort_by_key(is_elsewhere);
    let story = Story::of(anomaly);
    anomaly.story = story.text(history);
    // Of so many operations nobody has found out which orders matter.
    if !anomaly.confirmed {
        anomaly.edges = story.edges(history);
    }
}

/// Asks the model why it refuses the operations at which an order is stuck.
fn give_reasons(partial: &mut Partial, history: &History, table: &StepTable) {
    let state = partial.steps.iter().try_fold(table.initial(), |state, step| {
        table.step(&state, &table.classify(&history.operation(step.operation)).ok()??)
    });
    let Some(state) = state else { return };
    for stuck in &mut partial.stuck {
        let refusal = table.refusal(&state, &history.operation(stuck.operation));
        let refusal = refusal.map_or("refuses it".to_owned(), |it| format!("says: {it}"));
        stuck.why = format!("{}, and the model {refusal}", table.describe_state(None, &state));
    }
}

/// The model did not answer while the counterexample was made smaller, so only the verdict holds.
fn take_whole_prefix(anomaly: &mut Anomaly, history: &History) {
    let prefix = history.rows().filter(|row| {
        let is_on_key = anomaly.key.is_none() || row.key() == anomaly.key.as_ref();
        is_on_key && row.outcome() != Outcome::Fail && row.invoked().position < anomaly.prefix_events
    });
    anomaly.operations = prefix.map(|row| row.id()).collect();
    (anomaly.confirmed, anomaly.minimal) = (false, false);
    (anomaly.edges, anomaly.partials) = Default::default();
    anomaly.involved = Involved::of(history, anomaly);
    anomaly.story =
        Story::of(anomaly).text(history) + " (There was no time to make this counterexample smaller.)";
}
