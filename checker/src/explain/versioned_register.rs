//! Explains violations of versioned registers: versions that contradict each other.

use partita_history::Value;

use super::claim::{Claim, Datum, Measure, Said, Story};
use super::explainer::{Explainer, precedes};
use super::source;
use crate::specification::OpClass;
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

/// What a completed operation says: this version has this value; and whether it made it.
struct Version<'t> {
    entry: &'t Entry,
    number: i64,
    value: &'t Value,
    made: bool,
}

impl Version<'_> {
    fn said(&self) -> Said {
        Said::Version {
            version: self.number,
            value: self.value.clone(),
        }
    }

    fn answer(&self) -> Claim {
        Claim::answer(self.entry.id, self.said())
    }
}

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let suspects = explainer.suspects();
    let versions: Vec<Version<'_>> = suspects
        .iter()
        .filter_map(|entry| version(explainer, entry))
        .collect();
    let pairs = || versions.iter().flat_map(|a| versions.iter().map(move |b| (a, b)));
    pairs()
        .find_map(|(a, b)| two_of_one(a, b))
        .or_else(|| pairs().find_map(|(a, b)| backwards(a, b)))
        .or_else(|| versions.iter().find_map(|it| phantom(explainer, it)))
        .or_else(|| versions.iter().find_map(|it| stale(explainer, it)))
        .or_else(|| {
            suspects
                .iter()
                .find_map(|entry| value_from_nowhere(explainer, entry))
        })
}

fn version<'t>(explainer: &'t Explainer<'_>, entry: &'t Entry) -> Option<Version<'t>> {
    entry.deadline?;
    let class = explainer.class(entry);
    let (number, value) = match (class.action, &class.result) {
        ("read", seen) => match seen.as_pair()? {
            (Value::Int(version), value) => (*version, value),
            _ => return None,
        },
        ("write" | "cas", Value::Int(version)) => (*version, written(class)?),
        // It succeeded, so it made the version after the one that it expected.
        ("cas", _) => match class.argument.as_pair()? {
            (Value::Int(expected), value) => (expected.checked_add(1)?, value),
            _ => return None,
        },
        _ => return None,
    };
    Some(Version {
        entry,
        number,
        value,
        made: class.action != "read",
    })
}

fn written(class: &OpClass) -> Option<&Value> {
    match class.action {
        "write" => Some(&class.argument),
        "cas" => Some(class.argument.as_pair()?.1),
        _ => None,
    }
}

fn two_of_one(a: &Version<'_>, b: &Version<'_>) -> Option<Story> {
    let both_made = a.made && b.made;
    if a.number != b.number || a.entry.deadline >= b.entry.deadline || (a.value == b.value && !both_made) {
        return None;
    }
    let (kind, law) = match both_made {
        true => (
            AnomalyKind::TwoWritesOfOneVersion,
            "only one operation can make a version",
        ),
        false => (AnomalyKind::TwoValuesOfOneVersion, "a version has only one value"),
    };
    Some(Story::new(kind, [a.answer(), b.answer(), Claim::Law(law)]))
}

fn backwards(a: &Version<'_>, b: &Version<'_>) -> Option<Story> {
    // What makes a version makes it larger.
    let least = a.number.checked_add(i64::from(b.made))?;
    (precedes(a.entry, b.entry) && b.number < least).then(|| {
        let second = Claim::answer_after(a.entry.id, b.entry.id, b.said());
        Story::new(
            AnomalyKind::VersionWentBackwards,
            [
                a.answer(),
                second,
                Claim::Law("each change makes the version larger"),
            ],
        )
    })
}

/// The version that the register began with.
fn first_version(explainer: &Explainer<'_>) -> Option<i128> {
    match explainer.object.specification.initial().as_pair()? {
        (Value::Int(first), _) => Some((*first).into()),
        _ => None,
    }
}

/// A version that is smaller than the number of writes acknowledged before.
fn stale(explainer: &Explainer<'_>, version: &Version<'_>) -> Option<Story> {
    let is_before =
        |other: &&Entry| written(explainer.class(other)).is_some() && precedes(other, version.entry);
    let before = || explainer.prefix.iter().filter(is_before);
    let (last, changes) = (before().max_by_key(|entry| entry.deadline)?.id, before().count());
    let bound = first_version(explainer)? + changes as i128 + i128::from(version.made);
    let at_least = Claim::AtLeast {
        of: version.entry.id,
        measure: Measure::Version,
        bound,
        changes,
        last,
    };
    let kind = if version.made {
        AnomalyKind::VersionWentBackwards
    } else {
        AnomalyKind::StaleRead
    };
    (i128::from(version.number) < bound).then(|| Story::new(kind, [version.answer(), at_least]))
}

/// A value that was read with or without its version, and that nobody can have written.
fn value_from_nowhere(explainer: &Explainer<'_>, entry: &Entry) -> Option<Story> {
    let class = explainer.class(entry);
    let seen = match class.action {
        "read" => class.result.as_pair()?.1,
        "read value" => &class.result,
        _ => return None,
    };
    if explainer.object.specification.initial().as_pair()?.1 == seen {
        return None;
    }
    let no_source = source::no_source(explainer, Datum::Value(seen.clone()), entry, |it| {
        written(it) == Some(seen)
    })?;
    Some(Story::new(
        source::kind(&no_source),
        [Claim::answer(entry.id, Said::Value(seen.clone())), no_source],
    ))
}

/// A version for which there were too few writes, whether or not they succeeded.
fn phantom(explainer: &Explainer<'_>, version: &Version<'_>) -> Option<Story> {
    let begun = explainer.begun_by(version.entry).iter();
    let bound =
        first_version(explainer)? + begun.filter_map(|it| written(explainer.class(it))).count() as i128;
    let at_most = Claim::AtMost {
        of: version.entry.id,
        measure: Measure::Version,
        bound,
    };
    (i128::from(version.number) > bound)
        .then(|| Story::new(AnomalyKind::PhantomVersion, [version.answer(), at_most]))
}
