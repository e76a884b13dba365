//! Explains violations of registers: stale reads, lost writes, values from nowhere, conflicting compare-and-sets.

use partita_history::Value;

use super::claim::{Claim, Datum, Said, Story};
use super::explainer::{Explainer, by_end, precedes};
use super::{lost_or_stale, source};
use crate::contradiction::orphan_read;
use crate::specification::{Access, OpClass};
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let suspects = explainer.suspects();
    let story = explain_one_read(explainer)
        .or_else(|| {
            suspects
                .iter()
                .find_map(|a| suspects.iter().find_map(|b| two_swaps(explainer, a, b)))
        })
        .or_else(|| inversion(explainer, &suspects));
    Some(story?.of("register"))
}

/// What the culprit alone shows; in near-linear time.
pub(super) fn explain_one_read(explainer: &Explainer<'_>) -> Option<Story> {
    // The culprit need not be the first wrong read: the stalest may be told instead.
    let is_needed = |it: &&Entry| it.id == explainer.culprit || !explainer.is_observer(it);
    let entries: Vec<Entry> = explainer.prefix.iter().filter(is_needed).copied().collect();
    let orphan = orphan_read::find(explainer.object.subhistory(&entries))?;
    let reader = Some(&entries[orphan.reader]).filter(|it| it.id == explainer.culprit)?;
    let story = match (found(explainer, reader), orphan.overwriter) {
        (None, _) => {
            let seen = Said::RefusedAt(explainer.operation(reader).observed?.clone());
            let law = Claim::Law("that is the very value which it expected");
            Story::new(
                AnomalyKind::ContradictoryRefusal,
                [Claim::answer(reader.id, seen), law],
            )
        }
        (Some(value), None) => {
            let specification = explainer.object.specification;
            let writes =
                |class: &OpClass| specification.access(class).and_then(Access::produces) == Some(value);
            let no_source = source::no_source(explainer, Datum::Value(value.clone()), reader, writes)?;
            Story::new(
                source::kind(&no_source),
                [answer(explainer, reader, None)?, no_source],
            )
        }
        (Some(value), Some(overwriter)) => {
            // One of the counterexample is best, since the drawing shows it.
            let changes = explainer.suspects().into_iter().chain([&entries[overwriter]]);
            changes
                .filter(|it| precedes(it, reader))
                .find_map(|change| overwritten(explainer, reader, change, value))?
        }
    };
    Some(story.of("register"))
}

/// What a completed operation certainly found.
fn found<'a>(explainer: &Explainer<'a>, entry: &Entry) -> Option<&'a Value> {
    entry.deadline.and(explainer.access(entry)?.requires())
}

fn left<'a>(explainer: &Explainer<'a>, entry: &Entry) -> Option<&'a Value> {
    explainer.access(entry)?.produces()
}

fn answer(explainer: &Explainer<'_>, entry: &Entry, after: Option<&Entry>) -> Option<Claim> {
    let (value, operation) = (found(explainer, entry)?.clone(), explainer.operation(entry));
    let expected = operation.input.as_pair().map(|(from, _)| from);
    let said = match explainer.access(entry)? {
        Access::Swap { .. } => Said::SwappedFrom(value),
        _ if operation.f != "cas" => Said::State(value),
        // One that would write what it expects only reads.
        _ if expected == Some(&value) => Said::SwappedFrom(value),
        _ => Said::RefusedAt(value),
    };
    Some(Claim::Answer {
        of: entry.id,
        said,
        after: after.map(|it| it.id),
    })
}

/// What may have written a value before `reader` ended.
fn writers<'e>(explainer: &'e Explainer<'_>, value: &Value, reader: &Entry) -> Vec<&'e Entry> {
    explainer
        .begun_by(reader)
        .iter()
        .filter(|it| left(explainer, it) == Some(value))
        .collect()
}

/// How often a value can have been there before `reader` ended.
fn sources(explainer: &Explainer<'_>, value: &Value, reader: &Entry) -> usize {
    writers(explainer, value, reader).len() + usize::from(explainer.object.specification.initial() == *value)
}

/// The claim that all writes of what `reader` found were over when `than` began, if they were.
fn older(explainer: &Explainer<'_>, reader: &Entry, than: &Entry) -> Option<Claim> {
    let value = found(explainer, reader)?;
    let writers = writers(explainer, value, reader);
    (sources(explainer, value, reader) > 0 && writers.iter().all(|it| precedes(it, than))).then(|| {
        Claim::Older {
            datum: Datum::Value(value.clone()),
            writers: writers.iter().map(|it| it.id).collect(),
            than: than.id,
            by: reader.id,
        }
    })
}

/// The value had certainly been overwritten when the reader began.
fn overwritten(explainer: &Explainer<'_>, reader: &Entry, change: &Entry, value: &Value) -> Option<Story> {
    let newer = Datum::Value(left(explainer, change)?.clone());
    let older = older(explainer, reader, change)?;
    let is_between =
        |it: &&Entry| left(explainer, it).is_some() && precedes(change, it) && precedes(it, reader);
    let count = explainer.prefix.iter().filter(is_between).count();
    let fate = lost_or_stale::of_value(explainer, change, reader, value);
    let kind = fate.kind(AnomalyKind::LostWrite);
    let mut claims = vec![
        answer(explainer, reader, None)?,
        Claim::acknowledged(change.id, &newer, reader.id),
    ];
    claims.extend((count > 0).then_some(Claim::MoreChanges {
        change: change.id,
        count,
        before: reader.id,
    }));
    claims.push(older);
    claims.extend(fate.claims);
    Some(Story::new(kind, claims))
}

fn two_swaps(explainer: &Explainer<'_>, a: &Entry, b: &Entry) -> Option<Story> {
    let value = found(explainer, a).filter(|value| a.id != b.id && found(explainer, b) == Some(value))?;
    left(explainer, a).and(left(explainer, b))?;
    let ([first, second], datum) = (by_end(a, b), Datum::Value(value.clone()));
    let is_over = |writer: &&Entry| precedes(writer, a) && precedes(writer, b);
    let once = match sources(explainer, value, second) {
        1 => Claim::PutAtMost {
            datum,
            times: 1,
            by: second.id,
        },
        _ if writers(explainer, value, second).iter().all(is_over) => Claim::NotPutBetween {
            datum,
            first: first.id,
            second: second.id,
        },
        _ => return None,
    };
    let law = Claim::Law("the first of the two replaced it, so the second had to be refused");
    let claims = [
        answer(explainer, first, None)?,
        answer(explainer, second, None)?,
        once,
        law,
    ];
    Some(Story::new(AnomalyKind::TwoCompareAndSetsFromOneValue, claims))
}

/// A reader saw the newer of two values, and another one that began afterwards saw the older.
fn inversion(explainer: &Explainer<'_>, suspects: &[&Entry]) -> Option<Story> {
    let last = suspects.first().filter(|it| it.id == explainer.culprit)?;
    let value = found(explainer, last)?;
    let claims = suspects
        .iter()
        .filter(|it| precedes(it, last))
        .find_map(|first| {
            let newer = found(explainer, first).filter(|newer| *newer != value)?;
            let mut claims = vec![
                answer(explainer, first, None)?,
                answer(explainer, last, Some(first))?,
            ];
            let only_writer = match (
                sources(explainer, newer, first),
                &writers(explainer, newer, first)[..],
            ) {
                (1, [writer]) => Some(*writer),
                _ => None,
            };
            if let Some(older) = [*first]
                .into_iter()
                .chain(only_writer)
                .find_map(|than| older(explainer, last, than))
            {
                claims.push(older);
                return Some(claims);
            }
            // Its write may have been slow, but somebody had seen its effect already.
            let earlier = suspects
                .iter()
                .find(|it| precedes(it, first) && found(explainer, it) == Some(value))?;
            claims[0] = answer(explainer, first, Some(earlier))?;
            claims.insert(0, answer(explainer, earlier, None)?);
            claims.push(Claim::PutAtMost {
                datum: Datum::Value(value.clone()),
                times: 1,
                by: last.id,
            });
            (sources(explainer, value, last) == 1).then_some(claims)
        })?;
    Some(Story::new(AnomalyKind::NewOldInversion, claims))
}
