//! The keys of a history, each judged by itself, in two steps: the verdict, and then what explains it.

use partita_history::{History, OpId, Value};
use rayon::iter::{IntoParallelIterator, ParallelIterator};

use super::entry::{self, Classes, Entry, Object};
use super::judge::{Judgement, Outcome, Violation};
use super::origin::Origins;
use super::search::Budget;
use super::{explain, keys, minimise, summary};
use crate::model::{Before, Engine, Model, Options, Specification};
use crate::monitor::{self, Monitor};
use crate::severity::{self, Severity};
use crate::verdict::{Analysis, Anomaly, KeyResult, Verdict};
use crate::{InputError, Involved, Witness, answers};

/// What the explanation of a violation may spend if the time was up before it began: a fraction of a second. So the
/// violations of easy keys are told even if a hard one took all the time.
const LATE: u64 = 100_000;
/// And besides, as many times all operations on the key.
const LATE_ROUNDS: u64 = 4;

/// A history whose keys were judged by themselves, and not yet explained.
pub(super) struct ByKey<'h> {
    history: &'h History,
    origins: Origins,
    options: Options,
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

/// The monitor of an object with these classes, if there is one and the options allow it.
fn monitor_of(
    classes: &Classes,
    specification: &dyn Specification,
    engine: Engine,
) -> Option<Box<dyn Monitor>> {
    match engine {
        Engine::Search => None,
        Engine::Auto | Engine::Monitor => monitor::of(classes, specification),
    }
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
    let origins = Origins::new(history, &by_key, model, options)?;
    let object = |place: usize, specification| {
        let (key, operations) = &by_key[place];
        let (entries, classes) = entry::classify(history, operations, specification)?;
        Ok(Object {
            history,
            specification,
            key: *key,
            monitor: monitor_of(&classes, specification, options.engine),
            may_search: options.engine != Engine::Monitor,
            classes,
            entries,
        })
    };
    let first = |place| object(place, origins.first(place));
    let objects: Vec<Result<Object<'_>, InputError>> = match by_key.len() {
        1 => vec![first(0)],
        all => (0..all).into_par_iter().map(first).collect(),
    };
    // The error of the first key that has one, whichever was found first.
    let mut objects: Vec<Object<'_>> = objects.into_iter().collect::<Result<_, _>>()?;
    // Where nobody knows how a key began, its first violation need not be one.
    let first_only = options.first_violation_only && options.before != Before::Any;
    let budget = budget(options, stop);
    let mut judgements = keys::judge_all(&objects, budget, first_only);
    let chosen = origins.try_others(&mut objects, &mut judgements, object, budget)?;
    let results: Vec<KeyResult> = objects.iter().zip(&judgements).map(summary::key_result).collect();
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
    let unexercised = answers::unexercised(history, origins.first(0));
    let verdict = results
        .iter()
        .map(|key| key.verdict)
        .fold(Verdict::Valid, Verdict::join)
        .join(unexercised.map_or(Verdict::Valid, |_| Verdict::NotExercised));
    let mut judged = ByKey {
        history,
        options: options.clone(),
        keys,
        judgements,
        unexercised,
        analysis: Analysis {
            checker: "linearizability".to_owned(),
            model: model.name.to_owned(),
            verdict,
            reason: String::new(),
            anomalies: Vec::new(),
            keys: results,
            assumptions: options.assumptions(),
            isolation: None,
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
                Outcome::NotApplicable(why) => Some(why),
                _ => None,
            });
        summary::reason(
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
                may_search: self.options.engine != Engine::Monitor,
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
            object.monitor = monitor_of(&object.classes, object.specification, self.options.engine);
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
                    ..explain::explain(&objects[i], violation, &core, budget)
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
                Outcome::Linearizable(order) => Some(Witness {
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
            Outcome::Violated(violation) => Some((i, violation)),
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
