//! Checks that every item of a queue comes out, in any order.
//!
//! The check compares three counts for each item: the enqueues that may have happened, those that were
//! acknowledged, and the dequeues.

use partita_history::{History, OpId, Outcome, Value, counted};
use rustc_hash::FxHashMap;

use super::claim::{Claim, Noun};
use super::evidence::{ConvergenceEvidence, Kind};
use super::final_reads::FinalReads;
use super::models::QUEUE;
use super::queue_findings;
use super::split_by_key::{Object, each_object};
use super::words::shown;
use crate::findings::Fate;
use crate::history_checker::CheckContext;
use crate::history_checker::CheckResult;
use crate::input_error::InputError;
use crate::models::queue_and_stack_common::{Effect, effect};
use crate::specification::{Options, items_of};
use crate::verdict::AnomalyKind;

const LOST: Kind = Kind {
    of: AnomalyKind::LostItem,
    noun: "item",
    said: "that never came out",
};
const UNEXPECTED: Kind = Kind {
    of: AnomalyKind::UnexpectedItem,
    noun: "item",
    said: "that came out and had not gone in",
};

/// The result of [`queue`](fn@queue), for all keys together. An item is listed once for each copy.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct QueueResult {
    /// The verdict, with its reason and violations.
    pub check: CheckResult,
    /// How many enqueues were invoked.
    pub attempted: usize,
    /// How many of them ended ok.
    pub acknowledged: usize,
    /// How many items went in and came out.
    pub ok: usize,
    /// Acknowledged items that a drained queue never gave out, if dequeues of unknown outcome can't have taken them all.
    pub lost: Vec<Value>,
    /// The other acknowledged items that never came out: such dequeues may have taken them, or the queue was not drained.
    pub unaccounted: Vec<Value>,
    /// Items that came out when no enqueue can have put them in.
    pub unexpected: Vec<Value>,
    /// Items that came out more often than they went in. That is no violation: delivery is at least once.
    pub duplicated: Vec<Value>,
    /// Items that came out though their enqueue was not acknowledged.
    pub recovered: Vec<Value>,
}

impl QueueResult {
    fn by_fate(&self) -> [(Fate, &[Value]); 4] {
        [
            (Fate::Lost, &self.lost),
            (Fate::Unaccounted, &self.unaccounted),
            (Fate::Unexpected, &self.unexpected),
            (Fate::Duplicated, &self.duplicated),
        ]
    }
}

/// Checks a history of `enqueue` and `dequeue` as the model `eventual-queue` does. A `drain` must have been
/// [interpreted](crate::interpret::interpret).
///
/// # Errors
/// When an operation is none of a queue.
pub fn queue(history: &History, options: &Options) -> Result<QueueResult, InputError> {
    let (evidence, figures) = judge_all(history, &CheckContext::new(options, &|| false))?;
    Ok(QueueResult {
        check: evidence.conclude(),
        ..figures
    })
}

pub(super) fn find<'h>(
    history: &'h History,
    context: &CheckContext<'_>,
) -> Result<ConvergenceEvidence<'h>, InputError> {
    judge_all(history, context).map(|(evidence, _)| evidence)
}

fn judge_all<'h>(
    history: &'h History,
    context: &CheckContext<'_>,
) -> Result<(ConvergenceEvidence<'h>, QueueResult), InputError> {
    let mut evidence = ConvergenceEvidence::new(history, context.options);
    let mut figures = QueueResult::default();
    let mut series = context.wants_findings.then(queue_findings::series);
    let judged = each_object(history, &QUEUE, context, |object| {
        let (ok_before, before) = (figures.ok, figures.by_fate().map(|(_, items)| items.len()));
        judge(object, &mut evidence, &mut figures)?;
        if let Some(series) = &mut series {
            let lists = figures.by_fate().into_iter().zip(before);
            let fates =
                lists.flat_map(|((fate, items), from)| items[from..].iter().map(move |it| (fate, it)));
            queue_findings::add(object, fates, series, &mut evidence.findings);
            evidence.findings.add_unlisted(std::iter::repeat_n(
                (object.key, Fate::Ok),
                figures.ok - ok_before,
            ));
        }
        Ok(())
    });
    evidence.after(judged)?;
    evidence.findings.series.extend(series);
    let mut parts = vec![format!("{} came out", counted(figures.ok as u64, "item"))];
    for (items, said) in [
        (&figures.recovered, "of them not acknowledged"),
        (&figures.duplicated, "more than once"),
        (
            &figures.unaccounted,
            "more may have gone to dequeues of unknown outcome",
        ),
    ] {
        parts.extend((!items.is_empty()).then(|| format!("{} {said}", items.len())));
    }
    let lost = if figures.unaccounted.is_empty() {
        "was lost"
    } else {
        "is known to be lost"
    };
    evidence.passed = format!("Nothing {lost}: {}", parts.join(", "));
    Ok((evidence, figures))
}

/// The operations on one item.
#[derive(Default)]
struct Item {
    /// Its last acknowledged enqueue, and its first one that failed.
    put: Option<OpId>,
    failed: Option<OpId>,
    /// The position from which it may be there.
    possible_from: Option<u32>,
    possible: usize,
    acknowledged: usize,
    taken: usize,
    /// The operation that gave it out first, by its end.
    first_out: Option<(u32, OpId)>,
}

fn judge<'h>(
    object: &Object<'h, '_>,
    evidence: &mut ConvergenceEvidence<'h>,
    figures: &mut QueueResult,
) -> Result<(), InputError> {
    let mut items: FxHashMap<&Value, Item> = FxHashMap::default();
    // The items in the order of their first mention.
    let mut order: Vec<&Value> = object.initial.iter().flat_map(items_of).collect();
    for &value in &order {
        let it = items.entry(value).or_default();
        (it.possible_from, it.possible, it.acknowledged) = (Some(0), it.possible + 1, it.acknowledged + 1);
    }
    // A dequeue that found nothing, if no later one found something.
    let (mut unknown, mut empty, mut written) = (0, None, None);
    // A drain of unknown outcome stands for as many such dequeues as items are missing, all with its times.
    let (mut of_drains, mut last_unknown) = (0, None);
    for op in object.ops() {
        let class = object.classify(&op)?;
        let effect = class.as_ref().map(effect);
        let value = if op.f == "enqueue" { op.input } else { op.output };
        match effect {
            Some(Effect::Remove) => {
                let times = (op.invoked.time, op.end_time());
                unknown += 1;
                of_drains += usize::from(last_unknown.replace(times) == Some(times));
            }
            Some(Effect::Empty) => empty = Some(op),
            None if op.f != "enqueue" => {}
            _ => {
                let it = items.entry(value).or_insert_with(|| {
                    order.push(value);
                    Item::default()
                });
                if op.f == "enqueue" {
                    let is_acknowledged = op.is_ok() && effect.is_some();
                    it.put = is_acknowledged.then_some(op.id).or(it.put);
                    it.failed = it.failed.or((op.outcome == Outcome::Fail).then_some(op.id));
                    it.possible_from = it.possible_from.or(effect.map(|_| op.invoked.position));
                    it.possible += usize::from(effect.is_some());
                    it.acknowledged += usize::from(is_acknowledged);
                    figures.attempted += 1;
                    figures.acknowledged += usize::from(is_acknowledged);
                    written = written.max(Some(op.end()));
                } else {
                    it.taken += usize::from(op.f == "dequeue");
                    it.first_out = it.first_out.into_iter().chain([(op.end(), op.id)]).min();
                    empty = None;
                }
            }
        }
    }
    let (mut missing, mut unexpected) = (Vec::new(), Vec::new());
    for value in order {
        let Some(it) = items.remove(value) else { continue };
        let copies = |count| std::iter::repeat_n(value, count).cloned();
        let too_early = it
            .first_out
            .filter(|&(end, _)| it.possible_from.is_none_or(|from| from > end));
        if let (Some((end, out)), Some(_)) = (too_early, &object.initial) {
            let failed = it.failed.filter(|&put| object.op(put).invoked.position < end);
            unexpected.push((value, failed, out));
            figures.unexpected.extend(copies(it.taken.max(1)));
            continue;
        }
        let ok = it.taken.min(it.possible);
        figures.ok += ok;
        figures
            .recovered
            .extend(copies(ok.saturating_sub(it.acknowledged)));
        figures
            .duplicated
            .extend(copies(if it.possible > 0 { it.taken - ok } else { 0 }));
        let absent = it.acknowledged.saturating_sub(it.taken);
        missing.extend(std::iter::repeat_n((value, it.put), absent));
        evidence.is_exercised |= it.acknowledged > 0 && it.taken > 0;
    }
    // A drain stands for a queue's final reads.
    let finals = FinalReads::default();
    if let Some((&(value, failed, read), others)) = unexpected.split_first() {
        let (of, item) = (Noun::Queue, value.clone());
        let claim = match failed {
            Some(write) => Claim::FailedWriteSeen {
                of,
                item,
                write,
                read,
            },
            None => Claim::SeenTooEarly {
                of,
                item,
                later: None,
                read,
            },
        };
        let others = (others.len(), others.iter().map(|it| it.0));
        evidence.violation(&UNEXPECTED, unexpected.len(), &finals, claim, others);
    }
    let drain =
        empty.filter(|empty| Some(empty.invoked.position) > written && object.ending.is_healed(empty));
    evidence.final_reads += usize::from(drain.is_some());
    evidence.is_settled |= drain.is_some();
    let values = missing.iter().map(|(value, _)| (*value).clone());
    match (drain, missing.first()) {
        (Some(drain), Some(&(value, put))) if missing.len() > unknown => {
            let claim = Claim::LostItem {
                item: value.clone(),
                put,
                came_out: object
                    .ops()
                    .any(|op| op.f == "dequeue" && op.is_ok() && op.output == value),
                drain: drain.id,
                unknown,
            };
            let others = (missing.len() - 1, missing[1..].iter().map(|it| it.0));
            evidence.violation(&LOST, missing.len() - unknown, &finals, claim, others);
            figures.lost.extend(values);
        }
        (None, Some((value, _))) => {
            evidence.doubt(|| {
                format!(
                    "{} has not come out, and nobody found the queue empty in the end",
                    shown(value)
                )
            });
            figures.unaccounted.extend(values);
        }
        _ => {
            if missing.len() > unknown - of_drains {
                let items = counted(missing.len() as u64, "item");
                evidence.doubt(|| format!("{items} never came out, unless in a drain of unknown outcome"));
            }
            figures.unaccounted.extend(values);
        }
    }
    Ok(())
}
