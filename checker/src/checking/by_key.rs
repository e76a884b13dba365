//! Checks each key separately: first the verdict, then minimal counterexamples and their explanations.

use partita_history::{History, KeyGroups, OpId};
use rayon::iter::{IntoParallelIterator, IntoParallelRefIterator, ParallelIterator};

use super::clearest::{self, Example, Teller};
use super::verdict_sentence;
use crate::engine::all_keys::AfterViolation;
use crate::engine::one_key::{self, Judgement, KeyOutcome, Violation};
use crate::engine::{Object, all_keys};
use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::monitor::Monitor;
use crate::per_key_specification::KeySpecifications;
use crate::registry::{self, Registration};
use crate::search::Budget;
use crate::severity;
use crate::specification::{EXTERNAL, InitialState, Model, Options};
use crate::subhistory::{Classes, Entry};
use crate::verdict::anomaly_operations::Involved;
use crate::verdict::severity::Severity;
use crate::verdict::{Analysis, Anomaly, KeyResult, Verdict};
use crate::witness::Witness;

/// The budget of an explanation that starts after the time limit: a fraction of a second. So violations on easy keys are
/// explained even if a hard key took all the time.
const LATE: u64 = 100_000;
/// Added to that, for each operation on the key.
const LATE_ROUNDS: u64 = 4;

/// A key with at most so many operations is judged as soon as it is set up. If it is linearizable, only that is kept: there may
/// be millions of them.
const SMALL: usize = 1_000;

/// The time of the wrong answers is cut into this many equal parts, and one answer of each part is kept.
const WRONG_ANSWERS_MAX: u64 = 1_000;

/// A history whose keys were judged by themselves, and not yet explained.
pub(super) struct ByKey<'h> {
    history: &'h History,
    origins: KeySpecifications,
    options: Options,
    registration: &'static Registration,
    groups: KeyGroups<'h>,
    /// By their places: the keys that were not settled at once.
    kept: Vec<Key>,
    judgements: Vec<Judgement>,
    /// Why nothing could have failed, if that is so.
    unexercised: Option<&'static str>,
    analysis: Analysis,
}

/// An [`Object`] without what it borrows of its specification.
struct Key {
    place: usize,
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
    let groups = history.key_groups();
    let origins = KeySpecifications::new(history, groups.iter(), model, options)?;
    judge_groups(history, groups, origins, model, options, stop)
}

/// Judges these groups of keys with these specifications.
pub(super) fn judge_groups<'h>(
    history: &'h History,
    groups: KeyGroups<'h>,
    origins: KeySpecifications,
    model: &Model,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Result<ByKey<'h>, InputError> {
    let registration = registry::of(model, options);
    let algorithms = registration.algorithms(options);
    let object = |place: usize, specification| {
        let (key, operations) = groups.get(place);
        Object::new(history, key, operations, specification, algorithms, stop)
    };
    let first = |place| object(place, origins.first(place));
    // Where nobody knows how a key began, its first violation need not be one.
    let after_violation = match (options.before == InitialState::Any, options.first_violation_only) {
        (true, _) => AfterViolation::GoOn,
        (false, true) => AfterViolation::Stop,
        // A step that a script did not answer looks like a violation, until it is withdrawn.
        (false, false) if origins.first(0).facts().model == EXTERNAL => AfterViolation::GoOn,
        (false, false) => AfterViolation::OnlyEasyKeys,
    };
    let first_only = after_violation == AfterViolation::Stop;
    let budget = budget(options, stop);
    let at_once = |place: usize| {
        let (key, operations) = groups.get(place);
        let in_one_pass = algorithms.in_one_pass.filter(|_| !first_only && !stop());
        if let Some((judged, order)) = in_one_pass.and_then(|find| {
            find(
                history,
                operations,
                origins.first(place),
                &Interruption::new(stop),
            )
        }) {
            let judgement = Judgement {
                outcome: KeyOutcome::Linearizable(Some(order)),
                verified_events: history.events(),
                ..Judgement::none()
            };
            return (verdict_sentence::key_result(key, judged, &judgement), judgement);
        }
        let small = (operations.len() <= SMALL && !first_only)
            .then(|| first(place).ok())
            .flatten();
        let configurations = all_keys::FIRST_ROUND.min(budget.configurations);
        let judged = small.map(|it| {
            (
                it.entries.len(),
                one_key::judge_within(&it, budget, configurations),
            )
        });
        let judged = judged.filter(|(_, judgement)| is_linearizable(judgement) || judgement.is_violated());
        let (operations, judgement) = judged.unwrap_or((0, Judgement::none()));
        (
            verdict_sentence::key_result(key, operations, &judgement),
            judgement,
        )
    };
    let (mut results, mut judgements): (Vec<KeyResult>, Vec<Judgement>) = match groups.len() {
        1 => std::iter::once(0).map(at_once).unzip(),
        all => (0..all).into_par_iter().map(at_once).unzip(),
    };
    let open: Vec<usize> = (0..groups.len())
        .filter(|&place| !is_linearizable(&judgements[place]))
        .collect();
    // A violation that is known already is kept, however late it is.
    let again = |&place: &usize| match judgements[place].is_violated() {
        true => {
            let (key, operations) = groups.get(place);
            Object::new(
                history,
                key,
                operations,
                origins.first(place),
                algorithms,
                &|| false,
            )
        }
        false => first(place),
    };
    let objects: Vec<Result<Object<'_>, InputError>> = match open[..] {
        [] | [_] => open.iter().map(again).collect(),
        _ => open.par_iter().map(again).collect(),
    };
    // The error of the first key that has one, whichever was found first.
    let (mut made, mut ready) = (Vec::new(), Vec::new());
    for (place, object) in open.into_iter().zip(objects) {
        match object {
            Ok(object) => {
                made.push(place);
                ready.push(object);
            }
            Err(error) if error.is_interrupted() => {
                let (key, operations) = groups.get(place);
                results[place] = verdict_sentence::key_result(key, operations.len(), &Judgement::none());
                judgements[place] = Judgement::none();
            }
            Err(error) => return Err(error),
        }
    }
    let (open, objects) = (made, ready);
    let known = open.iter().map(|&place| judgements[place].clone()).collect();
    let judged = all_keys::judge_all(&objects, known, budget, after_violation);
    let (mut kept, mut is_settled) = (Vec::new(), false);
    for ((place, mut judged_object), mut judgement) in open.into_iter().zip(objects).zip(judged) {
        let others = origins
            .of(place)
            .skip(1)
            .map(|specification| object(place, specification));
        let origin = match is_settled && !is_linearizable(&judgement) {
            true => {
                judgement = Judgement::none();
                0
            }
            false => try_others(&mut judged_object, &mut judgement, others, budget)?,
        };
        is_settled |= options.first_violation_only && !first_only && judgement.is_violated();
        results[place] =
            verdict_sentence::key_result(judged_object.key, judged_object.entries.len(), &judgement);
        judgements[place] = judgement;
        kept.push(Key {
            place,
            origin,
            classes: judged_object.classes,
            monitor: judged_object.monitor,
            entries: judged_object.entries,
        });
    }
    let unexercised = verdict_sentence::unexercised(history, origins.first(0));
    let mut judged = ByKey {
        history,
        options: options.clone(),
        registration,
        groups,
        kept,
        judgements,
        unexercised,
        analysis: Analysis {
            checker: "linearizability".to_owned(),
            model: model.name.to_owned(),
            keys: results,
            assumptions: options.assumptions(),
            ..Analysis::default()
        },
        origins,
    };
    judged.conclude();
    Ok(judged)
}

fn is_linearizable(judgement: &Judgement) -> bool {
    matches!(judgement.outcome, KeyOutcome::Linearizable(_))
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

    /// Sets the verdict and its reason from those of the keys.
    fn conclude(&mut self) {
        let least = self.unexercised.map_or(Verdict::Valid, |_| Verdict::NotExercised);
        self.analysis.verdict = self
            .analysis
            .keys
            .iter()
            .map(|key| key.verdict)
            .fold(least, Verdict::join);
        self.analysis.reason = self.reason(&[]);
    }

    /// Takes back what was found on the keys at these places.
    pub(super) fn withdraw(&mut self, is_void: impl Fn(usize) -> bool) {
        for place in (0..self.groups.len()).filter(|&place| is_void(place)) {
            self.judgements[place] = Judgement::none();
            let (key, operations) = (self.groups.get(place).0, self.analysis.keys[place].operations);
            self.analysis.keys[place] =
                verdict_sentence::key_result(key, operations, &self.judgements[place]);
        }
        self.conclude();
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

    /// The operations for `Findings::wrong_answers`.
    pub(super) fn wrong_answers(&self, stop: &(dyn Fn() -> bool + Sync)) -> Vec<OpId> {
        let algorithms = self.registration.algorithms(&self.options);
        let mut wrong = Vec::new();
        for &Key { place, origin, .. } in &self.kept {
            let KeyOutcome::Violated(violation) = &self.judgements[place].outcome else {
                continue;
            };
            wrong.push(violation.culprit);
            let ((key, operations), origin) = (self.groups.get(place), self.origins.nth(place, origin));
            if origin.facts().model != EXTERNAL
                && !stop()
                && let Ok(object) = Object::new(self.history, key, operations, origin, algorithms, stop)
            {
                wrong.extend(clearest::stale_reads(&object).into_iter().map(|(_, id)| id));
            }
        }
        let ended = |id: OpId| self.history.row(id).completed().map_or(0, |it| it.time);
        wrong.sort_unstable_by_key(|&id| (ended(id), id));
        let length = wrong.last().map_or(0, |&last| ended(last) - ended(wrong[0]));
        wrong.dedup_by_key(|id| ended(*id) / (1 + length / WRONG_ANSWERS_MAX));
        wrong
    }

    /// Explains the violations, and gives for each linearizable key the linearization found.
    pub(super) fn explain(mut self, stop: &(dyn Fn() -> bool + Sync)) -> (Analysis, Vec<Witness>) {
        let anomalies =
            match self.judgements.iter().any(Judgement::is_violated) && self.options.explained_max > 0 {
                true => self.anomalies(stop),
                false => Vec::new(),
            };
        let reason = self.reason(&anomalies);
        let witnesses = self
            .groups
            .iter()
            .zip(self.judgements)
            .filter_map(|((key, _), judgement)| match judgement.outcome {
                KeyOutcome::Linearizable(order) => Some(Witness {
                    key: key.cloned(),
                    order: order?,
                }),
                _ => None,
            });
        let analysis = Analysis {
            anomalies,
            reason,
            ..self.analysis
        };
        (analysis, witnesses.collect())
    }

    fn anomalies(&mut self, stop: &(dyn Fn() -> bool + Sync)) -> Vec<Anomaly> {
        let budget = budget(&self.options, stop);
        let algorithms = self.registration.algorithms(&self.options);
        let mut kept = std::mem::take(&mut self.kept).into_iter().peekable();
        // The severity of a violation depends on all keys, if there is time to set up those that were not kept.
        let (mut objects, mut judgements) = (Vec::new(), Vec::new());
        for (place, (key, operations)) in self.groups.iter().enumerate() {
            let object = match kept.next_if(|kept| kept.place == place) {
                Some(kept) => Ok(Object {
                    history: self.history,
                    specification: self.origins.nth(place, kept.origin),
                    key,
                    classes: kept.classes,
                    monitor: kept.monitor,
                    algorithms,
                    entries: kept.entries,
                }),
                None => Object::new(
                    self.history,
                    key,
                    operations,
                    self.origins.first(place),
                    algorithms,
                    stop,
                ),
            };
            if let Ok(object) = object {
                objects.push(object);
                judgements.push(&self.judgements[place]);
            }
        }
        let is_late = stop();
        let violated = earliest(&objects, &judgements, self.options.explained_max);
        let is_external = self.origins.first(0).facts().model == EXTERNAL;
        let together = match violated.is_empty() || is_external || objects.len() < self.groups.len() {
            true => None,
            false => severity::measure_together(&objects, budget),
        };
        let severities: Vec<Option<Severity>> = violated
            .iter()
            .map(|&(i, _)| (!is_external).then(|| severity::measure(&objects[i], budget)))
            .collect();
        let mut teller = Teller {
            objects: &mut objects,
            template: self.registration.explain,
        };
        let mut examples = Vec::new();
        for ((i, violation), severity) in violated.into_iter().zip(severities) {
            let budget = match is_late {
                true => Budget {
                    configurations: LATE + LATE_ROUNDS * teller.objects[i].entries.len() as u64,
                    stop: &|| false,
                    ..budget
                },
                false => budget,
            };
            let mut example = teller.tell(i, violation, budget);
            example.anomaly.severity = severity;
            examples.push(example);
        }
        clearest::sort(&mut examples);
        if !is_external {
            let violated = Vec::from_iter((0..judgements.len()).filter(|&i| judgements[i].is_violated()));
            teller.prefer_stalest_read(&mut examples, &violated, budget);
        }
        let complete = |example: Example| {
            let (is_missed_write, mut anomaly) = (example.is_missed_write(), example.anomaly);
            if let Some(mut severity) = anomaly.severity.take() {
                if is_missed_write {
                    severity::add_stale_read(&mut severity, &objects[example.object], &anomaly);
                }
                severity.levels.extend(together.clone());
                anomaly.severity = Some(severity);
            }
            if self.options.before == InitialState::Any {
                anomaly.story +=
                    " (This is told for the initial state that fits longest; no other fits to the end.)";
            }
            anomaly.involved = Involved::of(self.history, &anomaly);
            anomaly
        };
        examples.into_iter().map(complete).collect()
    }
}

/// The violations whose prefixes are shortest, with the indices of their objects.
fn earliest<'j>(
    objects: &[Object<'_>],
    judgements: &[&'j Judgement],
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

/// Tries the same key from its other origins, unless it is linearizable from the first. Returns the number of the origin that
/// it is judged from. Where none will do, that is the one from which most can be explained.
fn try_others<'a>(
    object: &mut Object<'a>,
    judgement: &mut Judgement,
    mut others: impl Iterator<Item = Result<Object<'a>, InputError>>,
    budget: Budget<'_>,
) -> Result<usize, InputError> {
    let (mut origin, mut chosen) = (0, 0);
    while !is_linearizable(judgement)
        && others.size_hint().1 != Some(0)
        && !(chosen == origin && one_key::is_violated_from_any_start(object, judgement))
        && let Some(other) = others.next()
    {
        let other = match other {
            Err(error) if error.is_interrupted() => {
                *judgement = Judgement::none();
                break;
            }
            other => other?,
        };
        origin += 1;
        let second = one_key::judge(&other, budget);
        // As long as one of them may do, there is no violation.
        let is_better = match (&judgement.outcome, &second.outcome) {
            (_, KeyOutcome::Linearizable(_)) => true,
            (KeyOutcome::Violated(first), KeyOutcome::Violated(second)) => second.position > first.position,
            (KeyOutcome::Violated(_), _) => true,
            _ => false,
        };
        if is_better {
            (*object, *judgement, chosen) = (other, second, origin);
        }
    }
    Ok(chosen)
}
