//! Explains violations of strings with write and append.

use partita_history::Value;

use super::claim::{Claim, Datum, Said, Story};
use super::explainer::{Explainer, may_come_between};
use super::lost_or_stale::{self, Fate, Trace};
use crate::contradiction::kv::{self, WrongRead};
use crate::models::kv::{APPEND, READ, WRITE, text};
use crate::specification::OpClass;
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let (found, fault) = kv::fault(explainer.subhistory())?;
    let read = Some(&explainer.prefix[found.culprit]).filter(|it| it.id == explainer.culprit)?;
    let answer = Claim::answer(read.id, Said::State(explainer.class(read).result.clone()));
    match fault {
        WrongRead::Nowhere => Some(Story::new(
            AnomalyKind::ReadFromNowhere,
            [answer, Claim::NeverPossible { of: read.id }],
        )),
        WrongRead::TooOften(piece) => {
            let piece = Value::from(piece.as_str());
            let begun = explainer.begun_by(read).iter();
            let times = begun.filter(|it| appends(explainer.class(it), &piece)).count();
            let at_most = Claim::PutAtMost {
                datum: Datum::Item(piece),
                times,
                by: read.id,
            };
            Some(match times {
                0 => Story::new(
                    AnomalyKind::ReadFromNowhere,
                    [answer, Claim::NeverPossible { of: read.id }],
                ),
                _ => Story::new(AnomalyKind::DuplicateAppend, [answer, at_most]),
            })
        }
        WrongRead::Missing(missing) => {
            let append = &explainer.prefix[*missing.first()?];
            let piece = &explainer.class(append).argument;
            let overwrites =
                |it: &Entry| explainer.class(it).action == WRITE && may_come_between(it, append, read);
            if text(&explainer.class(read).result).contains(text(piece))
                || explainer.prefix.iter().any(overwrites)
            {
                return None;
            }
            let (datum, fate) = (Datum::Item(piece.clone()), fate(explainer, append, read));
            let acknowledged = Claim::acknowledged(append.id, &datum, read.id);
            let kept = Claim::NotRemoved {
                datum,
                since: Some(append.id),
                until: read.id,
            };
            Some(Story::new(
                fate.kind(AnomalyKind::LostWrite),
                [answer, acknowledged, kept].into_iter().chain(fate.claims),
            ))
        }
    }
}

fn appends(class: &OpClass, piece: &Value) -> bool {
    class.action == APPEND && class.argument == *piece
}

fn fate(explainer: &Explainer<'_>, append: &Entry, read: &Entry) -> Fate {
    let item = &explainer.class(append).argument;
    let piece = text(item);
    let shows = |class: &OpClass| (class.action == READ).then(|| text(&class.result).contains(piece));
    // A read of "12" has not seen the append of "1", nor one of "a" and "b" that of "ab".
    let may_spell_it = |other: &str| {
        other.contains(piece)
            || piece
                .char_indices()
                .skip(1)
                .any(|(at, _)| other.ends_with(&piece[..at]))
    };
    let (classes, initial) = (
        &explainer.object.classes,
        explainer.object.specification.initial(),
    );
    let mut others = classes
        .iter()
        .filter(|it| it.action != READ && !appends(it, item))
        .map(|it| text(&it.argument));
    if classes.iter().any(|it| shows(it) == Some(true))
        && (may_spell_it(text(&initial)) || others.any(may_spell_it))
    {
        return Fate::default();
    }
    let trace = Trace {
        item,
        puts: &|it| appends(it, item),
        may_remove: &|it| it.action == WRITE,
        shows: &shows,
    };
    lost_or_stale::of_item(explainer, &trace, Some(append), read)
}
