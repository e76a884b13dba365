//! Checks each key separately: first the verdict, then minimal counterexamples and their explanations.

use partita_history::{History, OpId, Value};
use rayon::iter::{IntoParallelIterator, ParallelIterator};

use super::verdict_sentence;
use crate::engine::one_key::{self, Judgement, KeyOutcome, Violation};
use crate::engine::{Object, all_keys};
use crate::explain::anomaly_builder;
use crate::input_error::InputError;
use crate::monitor::Monitor;
use crate::per_key_specification::KeySpecifications;
use crate::registry::{self, Registration};
use crate::search::Budget;
use crate::specification::{InitialState, Model, Options, Specification};
use crate::subhistory::{Classes, Entry};
use crate::verdict::anomaly_operations::Involved;
use crate::verdict::severity::Severity;
use crate::verdict::{Analysis, Anomaly, KeyResult, Verdict};
use crate::witness::Witness;
use crate::{minimise, severity};

/// The budget of an explanation that starts after the time limit: a fraction of a second. So violations on easy keys are
/// explained even if a hard key took all the time.
const LATE: u64 = 100_000;
/// Added to that, for each operation on the key.
const LATE_ROUNDS: u64 = 4;

/// A history whose keys were judged by themselves, and not yet explained.
pub(super) struct ByKey<'h> {
    history: &'h History,
    origins: KeySpecifications,
    options: Options,
    registration: &'static Registration,
    keys: Vec<Key<'h>>,
    judgements: Vec<Judgement>,
    /// Why nothing could have failed, if that is so.
    unexercised: Option<&'static str>,
    analysis: Analysis,
}

/// An [`Object`] without what it borrows of its specification.
struct Key<'h> {
    key: Option<&'h Value>,
    /// Which of its origins it is judged from.
    origin: usize,
    classes: Classes,
    monitor: Option<Box<dyn Monitor>>,
    entries: Vec<Entry>,
}

/// Judges each key of a history.
///
/// # Errors
/// When an operation makes no sense to the model.
pub(super) fn judge<'h>(
    history: &'h History,
    model: &Model,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Result<ByKey<'h>, InputError> {
    let by_key: Vec<(Option<&'h Value>, Vec<OpId>)> = history.by_key().into_iter().collect();
    let origins = KeySpecifications::new(history, &by_key, model, options)?;
    let registration = registry::of(model, options);
    let algorithms = registration.algorithms(options.engine);
    let object = |place: usize, specification| {
        let (key, operations) = &by_key[place];
        Object::new(history, *key, operations, specification, algorithms)
    };
    let first = |place| object(place, origins.first(place));
    let objects: Vec<Result<Object<'_>, InputError>> = match by_key.len() {
        1 => vec![first(0)],
        all => (0..all).into_par_iter().map(first).collect(),
    };
    // The error of the first key that has one, whichever was found first.
    let mut objects: Vec<Object<'_>> = objects.into_iter().collect::<Result<_, _>>()?;
    // Where nobody knows how a key began, its first violation need not be one.
    let first_only = options.first_violation_only && options.before != InitialState::Any;
    let budget = budget(options, stop);
    let mut judgements = all_keys::judge_all(&objects, budget, first_only);
    let chosen = try_others(&origins, &mut objects, &mut judgements, object, budget)?;
    let results: Vec<KeyResult> = objects
        .iter()
        .zip(&judgements)
        .map(verdict_sentence::key_result)
        .collect();
    let keys = objects
        .into_iter()
        .zip(&by_key)
        .zip(chosen)
        .map(|((object, &(key, _)), origin)| Key {
            key,
            origin,
            classes: object.classes,
            monitor: object.monitor,
            entries: object.entries,
        })
        .collect();
    let unexercised = verdict_sentence::unexercised(history, origins.first(0));
    let verdict = results
        .iter()
        .map(|key| key.verdict)
        .fold(Verdict::Valid, Verdict::join)
        .join(unexercised.map_or(Verdict::Valid, |_| Verdict::NotExercised));
    let mut judged = ByKey {
        history,
        options: options.clone(),
        registration,
        keys,
        judgements,
        unexercised,
        analysis: Analysis {
            checker: "linearizability".to_owned(),
            model: model.name.to_owned(),
            verdict,

            keys: results,
            assumptions: options.assumptions(),
            ..Analysis::default()
        },
        origins,
    };
    judged.analysis.reason = judged.reason(&[]);
    Ok(judged)
}

fn budget<'a>(options: &Options, stop: &'a (dyn Fn() -> bool + Sync)) -> Budget<'a> {
    Budget {
        configurations: options.configurations_max,
        bytes: options.memory_bytes_max,
        stop,
    }
}

impl ByKey<'_> {
    /// What is known: all but the anomalies. The reason names them once they are explained.
    pub(super) fn analysis(&self) -> &Analysis {
        &self.analysis
    }

    fn reason(&self, anomalies: &[Anomaly]) -> String {
        if let (Verdict::NotExercised, Some(why)) = (self.analysis.verdict, self.unexercised) {
            return why.to_owned();
        }
        let inapplicable = self
            .judgements
            .iter()
            .find_map(|judgement| match judgement.outcome {
                KeyOutcome::NotApplicable(why) => Some(why),
                _ => None,
            });
        verdict_sentence::reason(
            self.analysis.verdict,
            self.history,
            &self.analysis.keys,
            anomalies,
            inapplicable,
        )
    }

    /// Explains the violations, and gives for each linearizable key the linearization found.
    pub(super) fn explain(mut self, stop: &(dyn Fn() -> bool + Sync)) -> (Analysis, Vec<Witness>) {
        let budget = budget(&self.options, stop);
        let mut objects: Vec<Object<'_>> = std::mem::take(&mut self.keys)
            .into_iter()
            .enumerate()
            .map(|(place, key)| Object {
                history: self.history,
                specification: self.origins.nth(place, key.origin),
                key: key.key,
                classes: key.classes,
                monitor: key.monitor,
                algorithms: self.registration.algorithms(self.options.engine),
                entries: key.entries,
            })
            .collect();
        let is_late = stop();
        let violated = clearest(&objects, &self.judgements, self.options.explained_max);
        let together = match violated.is_empty() {
            true => None,
            false => severity::measure_together(&objects, budget),
        };
        let severities: Vec<Severity> = violated
            .iter()
            .map(|&(i, _)| severity::measure(&objects[i], budget))
            .collect();
        for &(i, _) in &violated {
            let object = &mut objects[i];
            object.classes.add_blind(object.specification);
            object.monitor = object.algorithms.monitor(&object.classes, object.specification);
        }
        let mut anomalies: Vec<Anomaly> = violated
            .into_iter()
            .zip(severities)
            .map(|((i, violation), mut severity)| {
                let budget = match is_late {
                    true => Budget {
                        configurations: LATE + LATE_ROUNDS * objects[i].entries.len() as u64,
                        stop: &|| false,
                        ..budget
                    },
                    false => budget,
                };
                let core = minimise::minimise(&objects[i], violation, budget);
                severity.levels.extend(together.clone());
                Anomaly {
                    severity: Some(severity),
                    ..anomaly_builder::anomaly(
                        &objects[i],
                        violation,
                        &core,
                        self.registration.explain,
                        budget,
                    )
                }
            })
            .collect();
        anomalies.sort_by_key(|anomaly| anomaly.operations.len());
        for anomaly in &mut anomalies {
            anomaly.involved = Involved::of(self.history, anomaly);
        }
        let witnesses = objects
            .iter()
            .zip(&mut self.judgements)
            .filter_map(|(object, judgement)| match &mut judgement.outcome {
                KeyOutcome::Linearizable(order) => Some(Witness {
                    key: object.key.cloned(),
                    order: order.take()?,
                }),
                _ => None,
            })
            .collect();
        drop(objects);
        let reason = self.reason(&anomalies);
        let analysis = Analysis {
            anomalies,
            reason,
            ..self.analysis
        };
        (analysis, witnesses)
    }
}

/// The violations whose prefixes are shortest, with the indices of their objects.
fn clearest<'j>(
    objects: &[Object<'_>],
    judgements: &'j [Judgement],
    at_most: usize,
) -> Vec<(usize, &'j Violation)> {
    let mut violated: Vec<_> = judgements
        .iter()
        .enumerate()
        .filter_map(|(i, judgement)| match &judgement.outcome {
            KeyOutcome::Violated(violation) => Some((i, violation)),
            _ => None,
        })
        .collect();
    violated.sort_by_key(|(i, violation)| {
        objects[*i]
            .entries
            .partition_point(|entry| entry.invoked < violation.position)
    });
    violated.truncate(at_most);
    violated
}

/// Tries the other origins of objects that are not linearizable from their first one, and tells for each object which
/// it is judged from. Where none will do, that is the one from which most can be explained.
fn try_others<'a>(
    origins: &'a KeySpecifications,
    objects: &mut [Object<'a>],
    judgements: &mut [Judgement],
    make: impl Fn(usize, &'a dyn Specification) -> Result<Object<'a>, InputError>,
    budget: Budget<'_>,
) -> Result<Vec<usize>, InputError> {
    let mut chosen = vec![0; objects.len()];
    for (place, (object, judgement)) in objects.iter_mut().zip(judgements).enumerate() {
        for (origin, specification) in origins.of(place).enumerate().skip(1) {
            if matches!(judgement.outcome, KeyOutcome::Linearizable(_)) {
                break;
            }
            let other = make(place, specification)?;
            let second = one_key::judge(&other, budget);
            // As long as one of them may do, there is no violation.
            let is_better = match (&judgement.outcome, &second.outcome) {
                (_, KeyOutcome::Linearizable(_)) => true,
                (KeyOutcome::Violated(first), KeyOutcome::Violated(second)) => {
                    second.position > first.position
                }
                (KeyOutcome::Violated(_), _) => true,
                _ => false,
            };
            if is_better {
                (*object, *judgement) = (other, second);
                chosen[place] = origin;
            }
        }
    }
    Ok(chosen)
}
