//! Explains violations of versioned registers: versions that contradict each other.

use partita_history::Value;

use super::{Explainer, Explanation, precedes};
use crate::prose::sentence;
use crate::subhistory::Entry;

/// What a completed operation says: this version has this value; and whether it made it.
struct Claim<'t> {
    entry: &'t Entry,
    version: i64,
    value: &'t Value,
    made: bool,
}

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Explanation> {
    let suspects = explainer.suspects();
    let claims: Vec<Claim<'_>> = suspects
        .iter()
        .filter_map(|entry| claim(explainer, entry))
        .collect();
    let pairs = || claims.iter().flat_map(|a| claims.iter().map(move |b| (a, b)));
    pairs()
        .find_map(|(a, b)| two_of_one(explainer, a, b))
        .or_else(|| pairs().find_map(|(a, b)| backwards(explainer, a, b)))
        .or_else(|| claims.iter().find_map(|claim| phantom(explainer, claim)))
        .or_else(|| claims.iter().find_map(|claim| stale(explainer, claim)))
        .or_else(|| {
            suspects
                .iter()
                .find_map(|entry| value_from_nowhere(explainer, entry))
        })
}

fn claim<'t>(explainer: &'t Explainer<'_>, entry: &'t Entry) -> Option<Claim<'t>> {
    entry.deadline?;
    let class = explainer.class(entry);
    let made = class.action != "read";
    let (version, value) = match (class.action, &class.result) {
        ("read", seen) => match seen.as_pair()? {
            (Value::Int(version), value) => (*version, value),
            _ => return None,
        },
        ("write", Value::Int(version)) => (*version, &class.argument),
        ("cas", Value::Int(version)) => (*version, class.argument.as_pair()?.1),
        // It succeeded, so it made the version after the one that it expected.
        ("cas", _) => match class.argument.as_pair()? {
            (Value::Int(expected), value) => (expected.checked_add(1)?, value),
            _ => return None,
        },
        _ => return None,
    };
    Some(Claim {
        entry,
        version,
        value,
        made,
    })
}

/// `at 2.000 s n3 answered client 7 that 5 was version 3`
fn describe(explainer: &Explainer<'_>, claim: &Claim<'_>) -> String {
    let what = match claim.made {
        true => format!(
            "its {} of {} made",
            explainer.operation(claim.entry).f,
            claim.value
        ),
        false => format!("{} was", claim.value),
    };
    format!(
        "{} that {what} version {}",
        explainer.answer(claim.entry),
        claim.version
    )
}

fn two_of_one(explainer: &Explainer<'_>, a: &Claim<'_>, b: &Claim<'_>) -> Option<Explanation> {
    if a.version != b.version || a.entry.id >= b.entry.id || (a.value == b.value && !(a.made && b.made)) {
        return None;
    }
    let (name, ending) = if a.made && b.made {
        ("two writes of one version", "only one operation can have made it")
    } else {
        ("two values of one version", "a version has one value")
    };
    let text = format!(
        "{}, and {}: {ending}.",
        sentence(&describe(explainer, a)),
        describe(explainer, b)
    );
    Some(Explanation::new(name, text).proved_by(explainer.with_mutators(&[a.entry, b.entry])))
}

fn backwards(explainer: &Explainer<'_>, a: &Claim<'_>, b: &Claim<'_>) -> Option<Explanation> {
    // What makes a version makes it larger.
    let least = a.version.checked_add(i64::from(b.made))?;
    (precedes(a.entry, b.entry) && b.version < least).then(|| {
        let text = format!(
            "{}; that was {} another operation began, and {}: versions only grow.",
            sentence(&describe(explainer, a)),
            explainer.lead(a.entry, b.entry),
            describe(explainer, b)
        );
        Explanation::new("version went backwards", text)
            .proved_by(explainer.with_mutators(&[a.entry, b.entry]))
    })
}

fn changes(explainer: &Explainer<'_>, entry: &Entry) -> bool {
    matches!(explainer.class(entry).action, "write" | "cas")
}

/// The version that the register began with.
fn first_version(explainer: &Explainer<'_>) -> Option<i64> {
    match explainer.object.specification.initial().as_pair()? {
        (Value::Int(first), _) => Some(*first),
        _ => None,
    }
}

/// A version that is smaller than the number of writes acknowledged before.
fn stale(explainer: &Explainer<'_>, claim: &Claim<'_>) -> Option<Explanation> {
    let is_before = |other: &&Entry| changes(explainer, other) && precedes(other, claim.entry);
    let before = || explainer.prefix.iter().filter(is_before);
    let last = before().max_by_key(|entry| entry.deadline)?;
    let number = before().count() as i64;
    let least = first_version(explainer)?.checked_add(number + i64::from(claim.made))?;
    (claim.version < least).then(|| {
        let text = format!("{}, but {number} changes had been acknowledged before this {} began, the last to {}, {}: it must \
             have been at least version {least}.", sentence(&describe(explainer, claim)), explainer.operation(claim.entry).f, explainer.who_when(last), explainer.lead(last, claim.entry));
        let name = if claim.made { "version went backwards" } else { "stale read" };
        Explanation::new(name, text).proved_by(explainer.with_mutators(&[claim.entry]))
    })
}

/// A value that was read with or without its version, and that nobody can have written.
fn value_from_nowhere(explainer: &Explainer<'_>, entry: &Entry) -> Option<Explanation> {
    let ends = entry.deadline?;
    let class = explainer.class(entry);
    let seen = match class.action {
        "read" => class.result.as_pair()?.1,
        "read value" => &class.result,
        _ => return None,
    };
    let left = |other: &Entry| {
        let class = explainer.class(other);
        match class.action {
            "write" => class.argument == *seen,
            "cas" => class.argument.as_pair().is_some_and(|(_, value)| value == seen),
            _ => false,
        }
    };
    let initial = explainer.object.specification.initial();
    let may_be = initial.as_pair()?.1 == seen
        || explainer
            .prefix
            .iter()
            .any(|other| other.invoked < ends && left(other));
    (!may_be).then(|| {
        let text = format!(
            "{} that the value was {seen}, but nobody had begun to write it by then.",
            sentence(&explainer.answer(entry))
        );
        Explanation::new("read from nowhere", text).proved_by(explainer.with_mutators(&[entry]))
    })
}

/// A version for which there were too few writes, whether or not they succeeded.
fn phantom(explainer: &Explainer<'_>, claim: &Claim<'_>) -> Option<Explanation> {
    let may_have = |other: &&Entry| changes(explainer, other) && Some(other.invoked) < claim.entry.deadline;
    let writes = explainer.prefix.iter().filter(may_have).count() as i64;
    let most = first_version(explainer)?.checked_add(writes)?;
    (claim.version > most).then(|| {
        let text = format!(
            "{}, but only {writes} operations that could change it had begun by then, so that there can be no version \
             above {most}: a phantom version.",
            sentence(&describe(explainer, claim))
        );
        Explanation::new("phantom version", text).proved_by(explainer.with_mutators(&[claim.entry]))
    })
}
