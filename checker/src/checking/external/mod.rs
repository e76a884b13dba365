//! Linearizability against a model outside this process. Each step is expensive there, and may get no answer.
//!
//! - [`step_table`]: asks for each step once, and gives the search numbers in place of states and operations.
//! - [`story`]: explains a violation with the model's own sentence.

mod step_table;
mod story;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use partita_history::{History, KeyGroups, Operation, Outcome, Value};

use self::step_table::{Effort, StepTable};
use super::by_key;
use crate::history_checker::{CheckContext, CheckResult, unspecified};
use crate::input_error::InputError;
use crate::per_key_specification::KeySpecifications;
use crate::specification::{FailMeaning, InitialState, NilReads, Options, Specification};
use crate::verdict::Verdict;

/// How many new steps are asked for to make counterexamples small.
const EXPLANATION_STEPS: u64 = 30_000;
/// How many steps of a key are asked for again before its verdict is believed: for a violation, and for any other verdict.
const REPEATS_OF_VIOLATION: usize = 1_000;
const REPEATS: usize = 4;

/// A model as a function from a state and an operation to the next states. `None` is no answer: the key is then undecided.
pub trait ExternalModel: Send + Sync {
    /// Whether the keys are independent objects.
    fn is_by_key(&self) -> bool;
    /// Whether this function never changes the state.
    fn is_read_only(&self, f: &str) -> bool;
    /// All that the model is told of an operation. Those with the same text have the same effect.
    fn text(&self, operation: &Operation<'_>) -> String;
    /// The states in which the object with this key may begin.
    fn initial(&self, key: Option<&Value>) -> Option<Vec<Value>>;
    /// The states after the operation with this text, or why there is none.
    fn step(&self, state: &Value, operation: &str) -> Option<Result<Vec<Value>, String>>;
    /// Like [`step`](Self::step), for a state that the history may never have been in. A model that breaks there is not to blame.
    fn try_step(&self, state: &Value, operation: &str) -> Option<Result<Vec<Value>, String>> {
        self.step(state, operation)
    }
    /// A state in words, if the model has any.
    fn describe(&self, state: &Value) -> Option<String>;
}

/// Checks a history against such a model.
///
/// # Errors
/// When the model contradicts itself, or the options or keys make no sense with it.
pub fn check_external(
    history: &History,
    model: &Arc<dyn ExternalModel>,
    context: &CheckContext<'_>,
) -> Result<CheckResult, InputError> {
    let options = &plain_options(context.options)?;
    let effort = Arc::new(Effort::default());
    let tables = Vec::from_iter(
        groups(history, &**model)?
            .iter()
            .map(|(key, _)| StepTable::new(model, key, &effort)),
    );
    // The other half is for the search.
    let stop = || (context.stop)() || effort.bytes.load(Relaxed) > options.memory_bytes_max / 2;
    let mut analysis = loop {
        let specifications = tables
            .iter()
            .map(|it| Box::new(it.clone()) as Box<dyn Specification>);
        let origins = KeySpecifications::one_each(
            specifications.collect(),
            (unspecified("", "").specification)(options),
        );
        let groups = groups(history, &**model)?;
        let mut judged =
            by_key::judge_groups(history, groups, origins, &unspecified("", ""), options, &stop)?;
        if StepTable::begin_again(&tables) {
            continue;
        }
        judged.withdraw(|place| tables[place].is_void());
        let enough = effort.steps.load(Relaxed) + EXPLANATION_STEPS;
        let (analysis, _) = judged.explain(&|| stop() || effort.steps.load(Relaxed) > enough);
        if !StepTable::begin_again(&tables) {
            break analysis;
        }
    };
    for (table, key) in tables.iter().zip(&analysis.keys) {
        table.repeat(match key.verdict {
            Verdict::Invalid => REPEATS_OF_VIOLATION,
            _ => REPEATS,
        });
    }
    if let Some(complaint) = tables.iter().find_map(StepTable::complaint) {
        return Err(InputError::of_check(complaint));
    }
    for anomaly in &mut analysis.anomalies {
        let place = analysis.keys.partition_point(|it| it.key < anomaly.key);
        story::tell(anomaly, history, &tables[place]);
    }
    Ok(CheckResult {
        anomalies: analysis.anomalies,
        assumptions: vec![
            "a failed operation had no effect".to_owned(),
            "an operation of unknown outcome may take effect at any moment after its invocation, or never"
                .to_owned(),
        ],
        keys: Some(analysis.keys),
        ..CheckResult::new(analysis.verdict, analysis.reason)
    })
}

/// Refuses the assumptions that only built-in models heed.
fn plain_options(options: &Options) -> Result<Options, InputError> {
    let is_empty = options.before == InitialState::Same || options.before == InitialState::nothing();
    let given = [
        ("an initial value", !is_empty || !options.initial.is_null()),
        ("a meaning of failures", options.fail != FailMeaning::Dropped),
        ("a meaning of null", options.nil_reads != NilReads::Exact),
    ];
    match given.into_iter().find(|(_, is_given)| *is_given) {
        Some((what, _)) => Err(InputError::of_check(format!(
            "{what} can be given only to a built-in model: leave out the option, and say it in the model"
        ))),
        None => Ok(options.starting_as(Value::Null)),
    }
}

fn groups<'h>(history: &'h History, model: &dyn ExternalModel) -> Result<KeyGroups<'h>, InputError> {
    if !model.is_by_key() {
        return Ok(history.as_one_group());
    }
    let groups = history.key_groups();
    // A listing that is judged apart from what it lists would be a false alarm.
    let keyless = groups
        .iter()
        .next()
        .filter(|(key, _)| key.is_none() && groups.len() > 1);
    let mut keyless = keyless.into_iter().flat_map(|(_, operations)| operations);
    match keyless.find(|&&id| history.row(id).outcome() == Outcome::Ok) {
        Some(&id) => Err(InputError::new(
            id,
            &history.operation(id),
            "it has no key, and others have one. Give it one, or set `by_key` to false in the model, whose state then \
             holds all keys"
                .to_owned(),
        )),
        None => Ok(groups),
    }
}

#[cfg(test)]
mod tests;
