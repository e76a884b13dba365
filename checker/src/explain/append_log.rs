//! Explains violations of logs: offsets that contradict each other.

use partita_history::Value;

use super::claim::{Claim, Datum, Measure, Said, Story};
use super::explainer::{Explainer, precedes};
use super::source;
use crate::specification::{OpClass, items_of};
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

/// What a completed operation says is at an offset: an item, or nothing yet.
struct Slot<'t> {
    entry: &'t Entry,
    offset: i64,
    item: Option<&'t Value>,
    is_append: bool,
}

impl Slot<'_> {
    fn said(&self) -> Said {
        match self.item {
            Some(item) => Said::AtOffset {
                item: item.clone(),
                offset: self.offset,
            },
            None => Said::NothingAt(self.offset),
        }
    }

    fn answer(&self) -> Claim {
        Claim::answer(self.entry.id, self.said())
    }

    /// The kind of an answer that makes the log shorter than it was; none for a read that found something.
    fn too_short(&self) -> Option<AnomalyKind> {
        match (self.is_append, self.item) {
            (true, _) => Some(AnomalyKind::OffsetInversion),
            (false, None) => Some(AnomalyKind::StaleRead),
            (false, Some(_)) => None,
        }
    }
}

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let suspects = explainer.suspects();
    let slots: Vec<Slot<'_>> = suspects
        .iter()
        .filter_map(|entry| slot(explainer, entry))
        .collect();
    let pairs = || slots.iter().flat_map(|a| slots.iter().map(move |b| (a, b)));
    pairs()
        .find_map(|(a, b)| two_items(a, b))
        .or_else(|| pairs().find_map(|(a, b)| shrank(a, b)))
        .or_else(|| slots.iter().find_map(|slot| phantom(explainer, slot)))
        .or_else(|| slots.iter().find_map(|slot| beyond(explainer, slot)))
        .or_else(|| slots.iter().find_map(|slot| too_early(explainer, slot)))
}

fn slot<'t>(explainer: &'t Explainer<'_>, entry: &'t Entry) -> Option<Slot<'t>> {
    entry.deadline?;
    let class = explainer.class(entry);
    let (offset, item) = match (class.action, &class.argument, &class.result) {
        ("append", item, Value::Int(offset)) => (*offset, Some(item)),
        ("read", Value::Int(offset @ 0..), Value::Null) => (*offset, None),
        ("read", Value::Int(offset), item) if !item.is_null() => (*offset, Some(item)),
        _ => return None,
    };
    Some(Slot {
        entry,
        offset,
        item,
        is_append: class.action == "append",
    })
}

fn first_length(explainer: &Explainer<'_>) -> i128 {
    items_of(&explainer.object.specification.initial()).len() as i128
}

fn two_items(a: &Slot<'_>, b: &Slot<'_>) -> Option<Story> {
    let differ = a.item? != b.item? || (a.is_append && b.is_append);
    let law = Claim::Law("there can be only one item at an offset");
    (a.offset == b.offset && a.entry.deadline < b.entry.deadline && differ)
        .then(|| Story::new(AnomalyKind::TwoItemsAtOneOffset, [a.answer(), b.answer(), law]))
}

/// The log ended at or before an offset that had been in use already.
fn shrank(a: &Slot<'_>, b: &Slot<'_>) -> Option<Story> {
    let kind = a.item.and(b.too_short())?;
    (precedes(a.entry, b.entry) && a.offset >= b.offset).then(|| {
        let second = Claim::answer_after(a.entry.id, b.entry.id, b.said());
        Story::new(
            kind,
            [a.answer(), second, Claim::Law("a log only grows, at its end")],
        )
    })
}

fn phantom(explainer: &Explainer<'_>, slot: &Slot<'_>) -> Option<Story> {
    let item = slot
        .item
        .filter(|item| !items_of(&explainer.object.specification.initial()).contains(item))?;
    let appends = |class: &OpClass| class.action == "append" && class.argument == *item;
    let no_source = source::no_source(explainer, Datum::Item(item.clone()), slot.entry, appends)?;
    Some(Story::new(AnomalyKind::PhantomItem, [slot.answer(), no_source]))
}

/// An offset that the log can't have reached, whichever appends succeeded.
fn beyond(explainer: &Explainer<'_>, slot: &Slot<'_>) -> Option<Story> {
    slot.item?;
    let begun = explainer.begun_by(slot.entry).iter();
    let bound =
        first_length(explainer) + begun.filter(|it| explainer.class(it).action == "append").count() as i128;
    let mut claims = vec![slot.answer()];
    match i128::from(slot.offset) {
        ..0 => {}
        offset if offset >= bound => claims.push(Claim::AtMost {
            of: slot.entry.id,
            measure: Measure::Items,
            bound,
        }),
        _ => return None,
    }
    claims.push(Claim::Law("offsets begin at 0"));
    Some(Story::new(AnomalyKind::PhantomOffset, claims))
}

/// An offset, or an end, before what was appended before.
fn too_early(explainer: &Explainer<'_>, slot: &Slot<'_>) -> Option<Story> {
    let kind = slot.too_short()?;
    let is_before = |other: &&Entry| explainer.class(other).action == "append" && precedes(other, slot.entry);
    let before = || explainer.prefix.iter().filter(is_before);
    let (last, changes) = (before().max_by_key(|entry| entry.deadline)?.id, before().count());
    let bound = first_length(explainer) + changes as i128;
    let at_least = Claim::AtLeast {
        of: slot.entry.id,
        measure: Measure::Items,
        bound,
        changes,
        last,
    };
    (i128::from(slot.offset) < bound).then(|| Story::new(kind, [slot.answer(), at_least]))
}
