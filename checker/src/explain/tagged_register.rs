//! Explains violations of registers with tags: what an operation found was never there, or no longer.

use super::claim::{Claim, Said, Story};
use super::explainer::{Explainer, by_end, precedes};
use crate::models::tagged_register::{CAS, READ, state_after};
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let suspects = explainer.suspects();
    let mut completed = suspects.iter().filter(|it| it.deadline.is_some());
    completed
        .clone()
        .find_map(|entry| not_there(explainer, entry))
        .or_else(|| completed.find_map(|a| suspects.iter().find_map(|b| two_winners(explainer, a, b))))
}

/// The changes after which this operation is possible, and which began in time. `None` stands for the initial state.
fn enablers<'t>(explainer: &'t Explainer<'_>, entry: &Entry) -> Vec<Option<&'t Entry>> {
    let specification = explainer.object.specification;
    let allows = |state| specification.step(&state, explainer.class(entry)).is_some();
    let changes = explainer.begun_by(entry).iter();
    let changes = changes
        .filter(|other| other.id != entry.id && state_after(explainer.class(other)).is_some_and(allows));
    let initial = allows(specification.initial()).then_some(None);
    initial.into_iter().chain(changes.map(Some)).collect()
}

fn not_there(explainer: &Explainer<'_>, entry: &Entry) -> Option<Story> {
    let (of, enablers) = (entry.id, enablers(explainer, entry));
    let (answer, is_read) = (
        Claim::answer(of, Said::Result),
        explainer.class(entry).action == READ,
    );
    if enablers.is_empty() {
        let kind = if is_read {
            AnomalyKind::ReadFromNowhere
        } else {
            AnomalyKind::ConditionNeverHeld
        };
        return Some(Story::new(kind, [answer, Claim::NeverPossible { of }]));
    }
    // One of the counterexample is best, since the drawing shows it.
    let replaces_all = |change: &&Entry| {
        state_after(explainer.class(change)).is_some()
            && precedes(change, entry)
            && enablers.iter().flatten().all(|it| precedes(it, change))
    };
    let change = explainer
        .suspects()
        .into_iter()
        .chain(&explainer.prefix)
        .find(replaces_all)?
        .id;
    let claims = [
        answer,
        Claim::Acknowledged {
            change,
            datum: None,
            before: of,
        },
        Claim::NoLongerPossible { of, change },
    ];
    Some(Story::new(
        if is_read {
            AnomalyKind::StaleRead
        } else {
            AnomalyKind::ConditionNoLongerHeld
        },
        claims,
    ))
}

/// Two conditions held, although only one state allowed either, and the first to take effect replaced it.
fn two_winners(explainer: &Explainer<'_>, a: &Entry, b: &Entry) -> Option<Story> {
    let are_swaps = [a, b]
        .iter()
        .all(|it| it.deadline.is_some() && explainer.class(it).action == CAS);
    let only = (are_swaps && a.id < b.id).then(|| enablers(explainer, a))?;
    (only.len() == 1 && only == enablers(explainer, b)).then(|| {
        let answers = by_end(a, b).map(|it| Claim::answer(it.id, Said::Result));
        let law = Claim::Law("only one of two writes with that condition can succeed");
        Story::new(
            AnomalyKind::TwoCompareAndSetsFromOneValue,
            answers.into_iter().chain([law]),
        )
    })
}
