//! Explains violations of write-once registers: decisions that contradict each other.

use partita_history::Value;

use super::{Explainer, Explanation, precedes};
use crate::models::write_once_register::{PROPOSE, READ};
use crate::prose::sentence;
use crate::subhistory::Entry;

/// What a completed operation says: this value is decided.
struct Claim<'t> {
    entry: &'t Entry,
    value: &'t Value,
}

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Explanation> {
    let suspects = explainer.suspects();
    let claims: Vec<Claim<'_>> = suspects
        .iter()
        .filter_map(|entry| claim(explainer, entry))
        .collect();
    let pairs = || claims.iter().flat_map(|a| claims.iter().map(move |b| (a, b)));
    pairs()
        .find_map(|(a, b)| two_decisions(explainer, a, b))
        .or_else(|| claims.iter().find_map(|claim| unproposed(explainer, claim)))
        .or_else(|| suspects.iter().find_map(|entry| missed(explainer, entry)))
}

fn claim<'t>(explainer: &'t Explainer<'_>, entry: &'t Entry) -> Option<Claim<'t>> {
    entry.deadline?;
    let value = &explainer.class(entry).result;
    (!value.is_null()).then_some(Claim { entry, value })
}

/// `at 2.000 s n3 answered client 7 that 5 is decided for x`
fn describe(explainer: &Explainer<'_>, claim: &Claim<'_>) -> String {
    format!(
        "{} that {}",
        explainer.answer(claim.entry),
        explainer.holds(claim.value)
    )
}

fn two_decisions(explainer: &Explainer<'_>, a: &Claim<'_>, b: &Claim<'_>) -> Option<Explanation> {
    (a.value != b.value && a.entry.deadline < b.entry.deadline).then(|| {
        let text = format!(
            "{}, and {}: only one value can ever be decided.",
            sentence(&describe(explainer, a)),
            describe(explainer, b)
        );
        Explanation::new("two decisions", text).proved_by(explainer.with_mutators(&[a.entry, b.entry]))
    })
}

/// No client had proposed the value, or its proposer got another decision.
fn unproposed(explainer: &Explainer<'_>, claim: &Claim<'_>) -> Option<Explanation> {
    let in_time = |other: &Entry| Some(other.invoked) < claim.entry.deadline;
    let may_be = |other: &Entry| {
        let class = explainer.class(other);
        class.action == PROPOSE && class.argument == *claim.value && in_time(other)
    };
    if explainer.object.specification.initial() == *claim.value || explainer.prefix.iter().any(may_be) {
        return None;
    }
    let claimed = sentence(&describe(explainer, claim));
    let lost = explainer.object.entries.iter().find(|other| {
        let operation = explainer.operation(other);
        let proposed = operation.f == PROPOSE && operation.input == claim.value;
        proposed && explainer.class(other).action == READ && in_time(other)
    });
    let (name, text) = match lost {
        Some(entry) => {
            let value = &explainer.class(entry).result;
            let own = describe(explainer, &Claim { entry, value });
            let text = format!(
                "{claimed}, though its proposer got another answer: {own}. Only one value can ever be decided."
            );
            ("two decisions", text)
        }
        None => (
            "phantom decision",
            format!("{claimed}, but nobody had proposed it by then."),
        ),
    };
    Some(Explanation::new(name, text).proved_by(explainer.with_mutators(&[claim.entry])))
}

/// Somebody had made or learned a decision before.
fn missed(explainer: &Explainer<'_>, entry: &Entry) -> Option<Explanation> {
    let class = explainer.class(entry);
    if class.action != READ || !class.result.is_null() || entry.deadline.is_none() {
        return None;
    }
    let decides = |other: &&Entry| {
        let class = explainer.class(other);
        precedes(other, entry) && (class.action == PROPOSE || !class.result.is_null())
    };
    let earlier = explainer.prefix.iter().find(decides)?;
    let known = claim(explainer, earlier).map_or_else(
        || {
            format!(
                "{} had proposed and been answered {}",
                explainer.who(earlier),
                explainer.when(earlier)
            )
        },
        |claim| describe(explainer, &claim),
    );
    let text = format!(
        "{} that {}; but {known}, {} this read began: a stale read.",
        sentence(&explainer.answer(entry)),
        explainer.holds(&Value::Null),
        explainer.lead(earlier, entry)
    );
    Some(Explanation::new("stale read", text).proved_by(explainer.with_mutators(&[entry, earlier])))
}
