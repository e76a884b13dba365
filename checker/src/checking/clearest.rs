//! Explains the violated keys of a history, and puts the clearest example of the worst kind first.
//!
//! A read that was stale by microseconds invites doubts about clocks, and often has no fault near it. So among examples that
//! rest on real time, one with a wide margin is clearer, even if it came later.

use std::cmp::Reverse;

use partita_history::OpId;

use crate::engine::Object;
use crate::engine::one_key::{self, KeyOutcome, Violation};
use crate::explain::{Template, anomaly_builder};
use crate::minimise::{self, Core};
use crate::search::Budget;
use crate::severity;
use crate::severity::read_origin::{Origin, origins};
use crate::severity::register_history::RegisterHistory;
use crate::subhistory::Entry;
use crate::verdict::{Anomaly, AnomalyKind};

/// A margin below this, in nanoseconds, is narrow.
const NARROW: u64 = 1_000_000;
/// How many times staler a later read must be to be told instead of the first violation of its key.
const STALER: u64 = 10;
/// How many configurations may be visited to show that a later read is wrong by itself, beside a few for each operation.
const CONFIGURATIONS_MAX: u64 = 100_000;

/// An explained violation.
pub(super) struct Example {
    /// The index of its object.
    pub(super) object: usize,
    pub(super) anomaly: Anomaly,
    /// The shortest time between two operations whose order its story rests on.
    margin: Option<u64>,
}

/// Explains violations of objects of one model.
pub(super) struct Teller<'o, 'a> {
    pub(super) objects: &'o mut [Object<'a>],
    pub(super) template: Template,
}

impl Teller<'_, '_> {
    pub(super) fn tell(&mut self, object: usize, violation: &Violation, budget: Budget<'_>) -> Example {
        let core = self.minimise(object, violation, budget);
        self.example(object, violation, &core, budget)
    }

    fn minimise(&mut self, object: usize, violation: &Violation, budget: Budget<'_>) -> Core {
        let object = &mut self.objects[object];
        object.classes.add_blind(object.specification);
        object.monitor = object.algorithms.monitor(&object.classes, object.specification);
        minimise::minimise(object, violation, budget)
    }

    fn example(&self, object: usize, violation: &Violation, core: &Core, budget: Budget<'_>) -> Example {
        let of = &self.objects[object];
        let (anomaly, story) = anomaly_builder::anomaly(of, violation, core, self.template, budget);
        Example {
            object,
            anomaly,
            margin: story.margin(of.history),
        }
    }

    /// Puts the stalest read of all `violated` registers first, if it is far clearer than the first example. It takes the place
    /// of its key's example, or else of the last one.
    pub(super) fn prefer_stalest_read(
        &mut self,
        examples: &mut Vec<Example>,
        violated: &[usize],
        budget: Budget<'_>,
    ) {
        let Some(margin) = examples
            .first()
            .filter(|it| it.is_late_read())
            .and_then(|it| it.margin)
        else {
            return;
        };
        let place_of = |object: usize| examples.iter().position(|it| it.object == object);
        let reads = violated
            .iter()
            .take_while(|_| !(budget.stop)())
            .filter(|&&object| place_of(object).is_none_or(|at| examples[at].is_late_read()))
            .filter_map(|&object| Some((stalest_read(&self.objects[object])?, object)));
        let Some(((stale_by, read), object)) = reads.min_by_key(|&((stale_by, _), _)| Reverse(stale_by))
        else {
            return;
        };
        let wanted = margin.saturating_mul(STALER).max(NARROW);
        if stale_by < wanted {
            return;
        }
        let place = place_of(object).unwrap_or(examples.len() - 1);
        let severity = match examples[place].object == object {
            true => examples[place].anomaly.severity.clone(),
            false => Some(severity::measure(&self.objects[object], budget)),
        };
        let clearer = self.tell_read(object, read, budget);
        if let Some(mut clearer) = clearer.filter(|it| it.margin > Some(margin)) {
            clearer.anomaly.severity = severity;
            examples.remove(place);
            examples.insert(0, clearer);
        }
    }

    /// The violation that this read is with the changes alone; none if they are one without it.
    fn tell_read(&mut self, object: usize, read: OpId, budget: Budget<'_>) -> Option<Example> {
        let of = &mut self.objects[object];
        let is_needed = |it: &&Entry| it.id == read || !of.classes.is_observer(it.class);
        let needed: Vec<Entry> = of.entries.iter().filter(is_needed).copied().collect();
        let budget = Budget {
            configurations: budget
                .configurations
                .min(CONFIGURATIONS_MAX + 4 * needed.len() as u64),
            ..budget
        };
        let all = std::mem::replace(&mut of.entries, needed);
        let found = match one_key::judge(of, budget).outcome {
            KeyOutcome::Violated(violation) if violation.culprit == read => {
                Some((self.minimise(object, &violation, budget), violation))
            }
            _ => None,
        };
        // What the story says of later reads must be true of all.
        self.objects[object].entries = all;
        let (core, violation) = found?;
        Some(self.example(object, &violation, &core, budget)).filter(Example::is_missed_write)
    }
}

impl Example {
    fn is_late_read(&self) -> bool {
        matches!(
            self.anomaly.kind(),
            AnomalyKind::StaleRead | AnomalyKind::NewOldInversion
        )
    }

    /// Whether its story is that a read missed an acknowledged write.
    pub(super) fn is_missed_write(&self) -> bool {
        matches!(
            self.anomaly.kind(),
            AnomalyKind::StaleRead | AnomalyKind::LostWrite
        )
    }
}

/// A loss first. Then the smallest, unless its margin is narrow; and of its kind, the one with the widest margin.
pub(super) fn sort(examples: &mut [Example]) {
    let is_narrow = |it: &Example| it.margin.is_some_and(|margin| margin < NARROW);
    examples.sort_by_key(|it| (!it.anomaly.is_loss(), is_narrow(it), it.anomaly.operations.len()));
    let alike = (0..examples.len()).filter(|&at| examples[at].anomaly.name == examples[0].anomaly.name);
    if let Some(widest) = alike.min_by_key(|&at| Reverse(examples[at].margin)) {
        examples[..=widest].rotate_right(1);
    }
}

fn stalest_read(object: &Object<'_>) -> Option<(u64, OpId)> {
    stale_reads(object)
        .into_iter()
        .min_by_key(|&(stale_by, _)| Reverse(stale_by))
}

/// For how long its value had certainly been overwritten when a read began, and the read. Empty if the object is no register.
pub(super) fn stale_reads(object: &Object<'_>) -> Vec<(u64, OpId)> {
    let Some(register) = RegisterHistory::new(object, &object.entries) else {
        return Vec::new();
    };
    let row = |id| object.history.row(id);
    let stale = register
        .ops
        .iter()
        .zip(origins(&register))
        .filter_map(|(read, origin)| {
            let Origin::Overwritten { overwriter, .. } = origin else {
                return None;
            };
            let overwritten = row(register.ops[overwriter as usize].id).completed()?.time;
            Some((row(read.id).invoked().time.saturating_sub(overwritten), read.id))
        });
    stale.collect()
}

#[cfg(test)]
mod tests {
    use partita_history::{Call, History};

    use crate::{Model, Options, check};

    const MS: u64 = 1_000_000;

    /// The first example for reads that are stale by so many nanoseconds, on these keys.
    fn first_story(reads: &[(&str, u64)], explained_max: usize) -> String {
        let calls = (0..).zip(reads).flat_map(|(round, &(key, stale_by)): (u64, _)| {
            let (at, value) = (round * 1_000 * MS, 2 * round as i64);
            let read = at + 3 * MS + stale_by;
            [
                Call::new(0, at..at + MS, "write", value),
                Call::new(0, at + 2 * MS..at + 3 * MS, "write", value + 1),
                Call::new(1, read..read + MS, "read", ()).returned(value),
            ]
            .map(|call| call.on(key))
        });
        let history = History::from_calls(calls).unwrap();
        let options = Options {
            explained_max,
            ..Options::default()
        };
        let mut analysis = check(&history, Model::by_name("register").unwrap(), &options, &|| false).unwrap();
        assert_eq!(analysis.anomalies.len(), analysis.keys.len().min(explained_max));
        analysis.anomalies.remove(0).story
    }

    #[test]
    fn the_stalest_read_is_told_first() {
        for (reads, explained_max, told) in [
            (&[("a", 52_000), ("b", 295 * MS)], 5, "295 ms"),
            (&[("a", 52_000), ("b", 295 * MS)], 1, "295 ms"),
            (&[("a", 52_000), ("a", 295 * MS)], 5, "295 ms"),
            (&[("a", 100 * MS), ("b", 295 * MS)], 5, "295 ms"),
            // On one key the first violation is nearer to its cause.
            (&[("a", 100 * MS), ("a", 295 * MS)], 5, "100 ms"),
        ] {
            let story = first_story(reads, explained_max);
            assert!(
                story.contains(&format!("{told} before this read began")),
                "{reads:?}: {story}"
            );
        }
    }
}
