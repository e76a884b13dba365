//! Explains violations of write-once registers: decisions that contradict each other.

use partita_history::Value;

use super::claim::{Claim, Datum, Said, Story};
use super::explainer::{Explainer, by_end, precedes};
use super::source;
use crate::models::write_once_register::{PROPOSE, READ};
use crate::specification::OpClass;
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let suspects = explainer.suspects();
    let first =
        |template: &dyn Fn(&Entry) -> Option<Story>| suspects.iter().find_map(|entry| template(entry));
    first(&|a| first(&|b| two_decisions(explainer, a, b)))
        .or_else(|| first(&|entry| unproposed(explainer, entry)))
        .or_else(|| first(&|entry| missed(explainer, entry)))
}

/// The value that a completed operation says is decided.
fn decided<'a>(explainer: &Explainer<'a>, entry: &Entry) -> Option<&'a Value> {
    entry
        .deadline
        .and(Some(&explainer.class(entry).result))
        .filter(|value| !value.is_null())
}

fn said(explainer: &Explainer<'_>, entry: &Entry) -> Said {
    Said::State(explainer.class(entry).result.clone())
}

fn two_decisions(explainer: &Explainer<'_>, a: &Entry, b: &Entry) -> Option<Story> {
    (decided(explainer, a)? != decided(explainer, b)?).then(|| {
        let answers = by_end(a, b).map(|it| Claim::answer(it.id, said(explainer, it)));
        Story::new(
            AnomalyKind::TwoDecisions,
            answers
                .into_iter()
                .chain([Claim::Law("only one value can ever be decided")]),
        )
    })
}

/// No client had proposed the value, or its proposer got another decision.
fn unproposed(explainer: &Explainer<'_>, entry: &Entry) -> Option<Story> {
    let value =
        decided(explainer, entry).filter(|value| explainer.object.specification.initial() != **value)?;
    let proposes = |class: &OpClass| class.action == PROPOSE && class.argument == *value;
    let no_source = source::no_source(explainer, Datum::Decision(value.clone()), entry, proposes)?;
    let outvoted = explainer.object.entries.iter().find(|other| {
        let operation = explainer.operation(other);
        operation.f == PROPOSE && operation.input == value && !precedes(entry, other)
    });
    match outvoted {
        Some(proposer) => two_decisions(explainer, entry, proposer),
        None => Some(Story::new(
            AnomalyKind::PhantomDecision,
            [Claim::answer(entry.id, said(explainer, entry)), no_source],
        )),
    }
}

/// Somebody had made or learned a decision before.
fn missed(explainer: &Explainer<'_>, entry: &Entry) -> Option<Story> {
    let class = explainer.class(entry);
    if class.action != READ || !class.result.is_null() || entry.deadline.is_none() {
        return None;
    }
    let proposes = |other: &Entry| explainer.class(other).action == PROPOSE;
    let decides =
        |other: &&Entry| precedes(other, entry) && (proposes(other) || decided(explainer, other).is_some());
    let earlier = explainer
        .suspects()
        .into_iter()
        .chain(&explainer.prefix)
        .find(decides)?;
    let claims = match proposes(earlier) {
        true => {
            let proposed = Datum::Decision(explainer.class(earlier).argument.clone());
            vec![
                Claim::answer(entry.id, said(explainer, entry)),
                Claim::acknowledged(earlier.id, &proposed, entry.id),
            ]
        }
        false => vec![
            Claim::answer(earlier.id, said(explainer, earlier)),
            Claim::answer_after(earlier.id, entry.id, said(explainer, entry)),
            Claim::Law("a decision is never undone"),
        ],
    };
    Some(Story::new(AnomalyKind::StaleRead, claims))
}
