//! Explains violations of locks and semaphores: too many holders, or a release without a holder.

use partita_history::Value;

use super::{Explainer, Explanation, may_come_between, precedes};
use crate::prose::list_first;
use crate::specification::OpClass;
use crate::subhistory::Entry;

/// The most holders that are named.
const HOLDERS_MAX: usize = 4;

pub(crate) fn mutex(explainer: &Explainer<'_>) -> Option<Explanation> {
    without_owner(explainer, false)
}

pub(crate) fn semaphore(explainer: &Explainer<'_>) -> Option<Explanation> {
    without_owner(explainer, true)
}

pub(crate) fn owned_mutex(explainer: &Explainer<'_>) -> Option<Explanation> {
    with_owner(explainer, false)
}

pub(crate) fn reentrant_mutex(explainer: &Explainer<'_>) -> Option<Explanation> {
    with_owner(explainer, true)
}

pub(crate) fn fenced_lock(explainer: &Explainer<'_>) -> Option<Explanation> {
    let suspects = explainer.suspects();
    let backwards = |entry: &&Entry| token_backwards(explainer, entry, &suspects);
    suspects
        .iter()
        .find_map(backwards)
        .or_else(|| with_owner(explainer, false))
}

/// What nobody in particular holds: a lock, or the permits of a semaphore.
fn without_owner(explainer: &Explainer<'_>, has_permits: bool) -> Option<Explanation> {
    let suspects = explainer.suspects();
    let too_many = |entry: &&Entry| over_subscribed(explainer, entry, has_permits);
    let too_often = |entry: &&Entry| released_too_often(explainer, entry, has_permits);
    suspects
        .iter()
        .find_map(too_many)
        .or_else(|| suspects.iter().find_map(too_often))
}

/// `may_again` says whether the holder may acquire it again.
fn with_owner(explainer: &Explainer<'_>, may_again: bool) -> Option<Explanation> {
    let suspects = explainer.suspects();
    let by_two = |entry: &&Entry| held_by_two(explainer, entry, &suspects, may_again);
    let by_another = |entry: &&Entry| released_by_another(explainer, entry);
    suspects
        .iter()
        .find_map(by_two)
        .or_else(|| suspects.iter().find_map(by_another))
}

fn acquires(explainer: &Explainer<'_>, entry: &Entry) -> bool {
    explainer.class(entry).action == "acquire"
}

fn releases(explainer: &Explainer<'_>, entry: &Entry) -> bool {
    matches!(explainer.class(entry).action, "release" | "release token")
}

/// Permits are counted; a lock is one.
fn permits(explainer: &Explainer<'_>, entry: &Entry) -> i128 {
    match explainer.class(entry).argument {
        Value::Int(permits) => permits.into(),
        _ => 1,
    }
}

/// How many may be held at once, and how many are at first.
fn capacity(explainer: &Explainer<'_>) -> (i128, i128) {
    match explainer.object.specification.initial() {
        Value::Int(all) => (all.into(), 0),
        Value::Str(state) if state == "held" => (1, 1),
        _ => (1, 0),
    }
}

/// Anonymous locks: more was certainly acquired by the end of `entry` than can have been released.
fn over_subscribed(explainer: &Explainer<'_>, entry: &Entry, has_permits: bool) -> Option<Explanation> {
    let now = entry.deadline?;
    if !acquires(explainer, entry) {
        return None;
    }
    let sum = |entries: &[&Entry]| {
        entries
            .iter()
            .map(|entry| permits(explainer, entry))
            .sum::<i128>()
    };
    let taken: Vec<&Entry> = explainer
        .prefix
        .iter()
        .filter(|other| acquires(explainer, other) && other.deadline.is_some_and(|deadline| deadline <= now))
        .collect();
    let given: Vec<&Entry> = explainer
        .prefix
        .iter()
        .filter(|other| releases(explainer, other) && other.invoked < now)
        .collect();
    let (all, held) = capacity(explainer);
    let (held, given_back) = (held + sum(&taken), sum(&given));
    if held - given_back <= all {
        return None;
    }
    let name = explainer.name(if has_permits { "semaphore" } else { "lock" });
    // Those who have not begun to release since, as far as processes do what they seem to do.
    let still = |other: &&&Entry| {
        let process = explainer.operation(other).process;
        other.id != entry.id
            && !given
                .iter()
                .any(|release| explainer.operation(release).process == process && !precedes(release, other))
    };
    let mut holders: Vec<&Entry> = taken.iter().filter(still).copied().collect();
    holders.sort_by_key(|other| std::cmp::Reverse(other.deadline));
    let names = holders.iter().map(|other| explainer.who_when(other));
    let by_then = match given_back {
        0 => "and nobody had begun to release anything".to_owned(),
        n => format!("and only {n} releases of it had begun"),
    };
    let others = match names.len() {
        0 => String::new(),
        _ => format!(
            " It had been acquired by {}, too.",
            list_first(names, HOLDERS_MAX)
        ),
    };
    let explanation = if has_permits {
        let text = format!(
            "{} acquired {name}, but by then {held} permits had been acquired and at most {given_back} of them \
             released: more than the {all} that exist.{others}",
            explainer.subject(entry)
        );
        Explanation::new("semaphore over-subscribed", text)
    } else {
        let text = format!(
            "{} acquired {name}, but by then it had been acquired {held} times, {by_then}: it was held twice at once.{others}",
            explainer.subject(entry)
        );
        Explanation::new("lock held twice", text)
    };
    Some(explanation.proved_by(explainer.with_mutators(&[])))
}

/// Anonymous locks: more was certainly released by the end of `entry` than can have been acquired.
fn released_too_often(explainer: &Explainer<'_>, entry: &Entry, has_permits: bool) -> Option<Explanation> {
    let now = entry.deadline?;
    if !releases(explainer, entry) {
        return None;
    }
    let (mut given, mut taken) = (0, capacity(explainer).1);
    for other in &explainer.prefix {
        if releases(explainer, other) && other.deadline.is_some_and(|deadline| deadline <= now) {
            given += permits(explainer, other);
        } else if acquires(explainer, other) && other.invoked < now {
            taken += permits(explainer, other);
        }
    }
    if given <= taken {
        return None;
    }
    let name = explainer.name(if has_permits { "semaphore" } else { "lock" });
    let text = format!(
        "{} released {name}, but nobody can have held it: by then {given} had been released, and at \
         most {taken} acquired.",
        explainer.subject(entry)
    );
    Some(Explanation::new("release without holder", text).proved_by(explainer.with_mutators(&[])))
}

/// Whether `release`, if it happened, may have ended what `acquire` began.
fn may_end(explainer: &Explainer<'_>, release: &Entry, acquire: &Entry) -> bool {
    let (release, acquire) = (explainer.class(release), explainer.class(acquire));
    match (release.action, &acquire.result) {
        ("release", _) => release.argument == acquire.argument,
        ("release token", Value::Int(token)) => release.argument == Value::Int(*token),
        ("release token", _) => true,
        _ => false,
    }
}

/// Locks that know their holder: of two who acquired it, neither can have released it before the other acquired.
fn held_by_two(
    explainer: &Explainer<'_>,
    second: &Entry,
    suspects: &[&Entry],
    may_again: bool,
) -> Option<Explanation> {
    let can_follow = |a: &Entry, b: &Entry| {
        !precedes(b, a)
            && explainer.prefix.iter().any(|other| {
                releases(explainer, other) && may_end(explainer, other, a) && may_come_between(other, a, b)
            })
    };
    let completed = |entry: &Entry| acquires(explainer, entry) && entry.deadline.is_some();
    let whose = |entry: &Entry| &explainer.class(entry).argument;
    let first = suspects
        .iter()
        .copied()
        .filter(|first| first.id != second.id && completed(first) && completed(second))
        .filter(|first| first.deadline < second.deadline)
        .filter(|first| !may_again || whose(first) != whose(second))
        .find(|first| !can_follow(first, second) && !can_follow(second, first))?;
    let name = explainer.name("lock");
    let again = if whose(first) == whose(second) {
        " again"
    } else {
        ""
    };
    let release = explainer.prefix.iter().find(|other| {
        releases(explainer, other) && may_end(explainer, other, first) && !precedes(other, first)
    });
    let until = release.map_or_else(
        || "and nobody had begun to release it for them".to_owned(),
        |release| {
            format!(
                "and began to release it only {}",
                explainer.clock.at(explainer.operation(release).invoked)
            )
        },
    );
    let text = format!(
        "{} acquired {name}{again}, but {} had acquired it {}, {until}: it was held twice at once.",
        explainer.subject(second),
        explainer.who(first),
        explainer.when(first)
    );
    Some(Explanation::new("lock held twice", text).proved_by(explainer.with_mutators(&[])))
}

/// More releases of what one acquired than there can have been acquisitions of it.
fn released_by_another(explainer: &Explainer<'_>, release: &Entry) -> Option<Explanation> {
    let now = release.deadline?;
    if !releases(explainer, release) {
        return None;
    }
    let class = explainer.class(release);
    let initially = usize::from(held_at_first(explainer, class));
    let is_same =
        |other: &&Entry| other.class == release.class && other.deadline.is_some_and(|end| end <= now);
    let may_hold = |other: &&Entry| {
        acquires(explainer, other) && may_end(explainer, release, other) && other.invoked < now
    };
    let released = explainer.prefix.iter().filter(is_same).count();
    let acquired = initially + explainer.prefix.iter().filter(may_hold).count();
    if released <= acquired {
        return None;
    }
    let whose = match class.action {
        "release token" => format!("with token {}", class.argument),
        _ => format!("as {}", class.argument),
    };
    let why = match acquired {
        0 => "nobody had begun to acquire it so by then".to_owned(),
        n => format!("by then it had been released so {released} times, and acquired at most {n} times"),
    };
    let text = format!(
        "{} released {} {whose}, but {why}: it can't have been held.",
        explainer.subject(release),
        explainer.name("lock")
    );
    Some(Explanation::new("release without holder", text).proved_by(explainer.with_mutators(&[])))
}

/// Whether the lock was held from the beginning by whom this class names.
fn held_at_first(explainer: &Explainer<'_>, class: &OpClass) -> bool {
    match explainer.object.specification.initial() {
        Value::Null => false,
        // A reentrant lock's state also has a count.
        Value::List(held) => held.first() == Some(&class.argument),
        holder => holder == class.argument,
    }
}

/// A token that is not larger than one before.
fn token_backwards(explainer: &Explainer<'_>, second: &Entry, suspects: &[&Entry]) -> Option<Explanation> {
    let token = |entry: &Entry| match explainer.class(entry).result {
        Value::Int(token) if acquires(explainer, entry) && entry.deadline.is_some() => Some(token),
        _ => None,
    };
    let smaller = token(second)?;
    if let Value::List(state) = explainer.object.specification.initial()
        && let [Value::Int(last)] = state[..]
        && smaller <= last
    {
        let text = format!(
            "{} acquired {} with token {smaller}, but the first token is larger than {last}.",
            explainer.subject(second),
            explainer.name("lock")
        );
        let explanation = Explanation::new("fencing token went backwards", text);
        return Some(explanation.proved_by(explainer.with_mutators(&[])));
    }
    let first = suspects.iter().copied().find(|first| {
        let not_larger = precedes(first, second) && token(first).is_some_and(|token| token >= smaller);
        first.id != second.id && (not_larger || token(first) == Some(smaller))
    })?;
    let name = if token(first) == Some(smaller) {
        "fencing token given twice"
    } else {
        "fencing token went backwards"
    };
    let text = format!(
        "{} acquired {} with token {smaller}, but {} had acquired it with token {} {}: each holder must have a larger \
         token than all before.",
        explainer.subject(second),
        explainer.name("lock"),
        explainer.who(first),
        token(first).unwrap_or_default(),
        explainer.when(first)
    );
    Some(Explanation::new(name, text).proved_by(explainer.with_mutators(&[])))
}
