//! Explains violations of locks and semaphores: too many holders, or a release without a holder.

use partita_history::Value;

use super::claim::{Claim, Said, Story};
use super::explainer::{Explainer, by_end, may_come_between, precedes};
use crate::models::fenced_lock::{has_lease, may_expire, process_of};
use crate::specification::OpClass;
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

pub(crate) fn mutex(explainer: &Explainer<'_>) -> Option<Story> {
    without_owner(explainer, false)
}

pub(crate) fn semaphore(explainer: &Explainer<'_>) -> Option<Story> {
    without_owner(explainer, true)
}

pub(crate) fn owned_mutex(explainer: &Explainer<'_>) -> Option<Story> {
    with_owner(explainer, false)
}

pub(crate) fn reentrant_mutex(explainer: &Explainer<'_>) -> Option<Story> {
    with_owner(explainer, true)
}

pub(crate) fn fenced_lock(explainer: &Explainer<'_>) -> Option<Story> {
    let suspects = explainer.suspects();
    let backwards = |entry: &&Entry| token_backwards(explainer, entry, &suspects);
    let story = suspects.iter().find_map(backwards).map(|story| story.of("lock"));
    story.or_else(
        || match suspects.iter().any(|it| has_lease(&explainer.class(it).argument)) {
            // Any release is possible then.
            true => (suspects.iter())
                .find_map(|it| Some(held_by_two(explainer, it, &suspects, false)?.of("lock"))),
            false => with_owner(explainer, false),
        },
    )
}

/// What nobody in particular holds: a lock, or the permits of a semaphore.
fn without_owner(explainer: &Explainer<'_>, has_permits: bool) -> Option<Story> {
    let suspects = explainer.suspects();
    let too_many = |entry: &&Entry| over_subscribed(explainer, entry, has_permits);
    let too_often = |entry: &&Entry| released_too_often(explainer, entry);
    let story = suspects
        .iter()
        .find_map(too_many)
        .or_else(|| suspects.iter().find_map(too_often));
    Some(story?.of(if has_permits { "semaphore" } else { "lock" }))
}

/// `may_again` says whether the holder may acquire it again.
fn with_owner(explainer: &Explainer<'_>, may_again: bool) -> Option<Story> {
    let suspects = explainer.suspects();
    let by_two = |entry: &&Entry| held_by_two(explainer, entry, &suspects, may_again);
    let by_another = |entry: &&Entry| released_by_another(explainer, entry);
    let story = suspects
        .iter()
        .find_map(by_two)
        .or_else(|| suspects.iter().find_map(by_another));
    Some(story?.of("lock"))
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

/// The token that a completed acquisition was given.
fn token(explainer: &Explainer<'_>, entry: &Entry) -> Option<i64> {
    match explainer.class(entry).result {
        Value::Int(token) if acquires(explainer, entry) && entry.deadline.is_some() => Some(token),
        _ => None,
    }
}

fn said(explainer: &Explainer<'_>, entry: &Entry) -> Said {
    let class = explainer.class(entry);
    match (class.action, &class.argument) {
        ("acquire", _) => Said::Acquired {
            token: token(explainer, entry),
        },
        ("release token", Value::Int(token)) => Said::Released { token: Some(*token) },
        _ => Said::Released { token: None },
    }
}

fn answer(explainer: &Explainer<'_>, entry: &Entry) -> Claim {
    Claim::answer(entry.id, said(explainer, entry))
}

/// Whether one operation had certainly taken effect when the other ended.
fn is_done_by(entry: &Entry, by: &Entry) -> bool {
    entry.deadline.is_some() && entry.deadline <= by.deadline
}

/// The permits of those operations that had begun when `by` ended, and are wanted.
fn sum(explainer: &Explainer<'_>, by: &Entry, is_wanted: impl Fn(&Entry) -> bool) -> i128 {
    explainer
        .begun_by(by)
        .iter()
        .filter(|it| is_wanted(it))
        .map(|it| permits(explainer, it))
        .sum()
}

/// Anonymous locks: more was certainly acquired by the end of `entry` than can have been released.
fn over_subscribed(explainer: &Explainer<'_>, entry: &Entry, has_permits: bool) -> Option<Story> {
    let is_taken = |it: &Entry| acquires(explainer, it) && is_done_by(it, entry);
    let (capacity, at_first) = Some(capacity(explainer)).filter(|_| is_taken(entry))?;
    let acquired = at_first + sum(explainer, entry, is_taken);
    let released = sum(explainer, entry, |it| releases(explainer, it));
    // Who else holds it is not known, since anybody may release it. The last who acquired it is the likeliest.
    let previous = explainer
        .prefix
        .iter()
        .filter(|it| it.id != entry.id && is_taken(it))
        .max_by_key(|it| it.deadline);
    let answers = previous
        .into_iter()
        .chain([entry])
        .map(|it| answer(explainer, it));
    let kind = if has_permits {
        AnomalyKind::SemaphoreOverSubscribed
    } else {
        AnomalyKind::LockHeldTwice
    };
    let overdrawn = Claim::Overdrawn {
        by: entry.id,
        acquired,
        released,
        capacity,
    };
    (acquired - released > capacity).then(|| Story::new(kind, answers.chain([overdrawn])))
}

/// Anonymous locks: more was certainly released by the end of `entry` than can have been acquired.
fn released_too_often(explainer: &Explainer<'_>, entry: &Entry) -> Option<Story> {
    let is_given = |it: &Entry| releases(explainer, it) && is_done_by(it, entry);
    let released = is_given(entry).then(|| sum(explainer, entry, is_given))?;
    let acquired = capacity(explainer).1 + sum(explainer, entry, |it| acquires(explainer, it));
    let claims = [
        answer(explainer, entry),
        Claim::OverReleased {
            by: entry.id,
            acquired,
            released,
            is_own: false,
        },
    ];
    (released > acquired).then(|| Story::new(AnomalyKind::ReleaseWithoutHolder, claims))
}

/// Whether `release`, if it happened, may have ended what `acquire` began.
fn may_end(explainer: &Explainer<'_>, release: &Entry, acquire: &Entry) -> bool {
    let (release, acquire) = (explainer.class(release), explainer.class(acquire));
    match (release.action, &acquire.result) {
        ("release", _) => release.argument == *process_of(&acquire.argument),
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
) -> Option<Story> {
    let can_follow = |a: &Entry, b: &Entry| {
        let is_release =
            |it: &Entry| releases(explainer, it) && may_end(explainer, it, a) && may_come_between(it, a, b);
        !precedes(b, a)
            && (may_expire(&explainer.class(a).argument, &explainer.class(b).argument)
                || explainer.prefix.iter().any(is_release))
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
    let claims = [
        answer(explainer, first),
        answer(explainer, second),
        Claim::NotReleased {
            acquire: first.id,
            by: second.id,
        },
    ];
    let expiry = match has_lease(whose(first)) {
        true => Some("its lease had not run out"),
        false => token(explainer, first)
            .map(|_| "this test states no lease, so it rules out that the lock had expired"),
    };
    Some(Story::new(
        AnomalyKind::LockHeldTwice,
        claims.into_iter().chain(expiry.map(Claim::Law)),
    ))
}

/// More releases of what one acquired than there can have been acquisitions of it.
fn released_by_another(explainer: &Explainer<'_>, release: &Entry) -> Option<Story> {
    if release.deadline.is_none() || !releases(explainer, release) {
        return None;
    }
    let count = |is_wanted: &dyn Fn(&Entry) -> bool| {
        explainer
            .begun_by(release)
            .iter()
            .filter(|it| is_wanted(it))
            .count() as i128
    };
    let released = count(&|it| it.class == release.class && is_done_by(it, release));
    let acquired = i128::from(held_at_first(explainer, explainer.class(release)))
        + count(&|it| acquires(explainer, it) && may_end(explainer, release, it));
    let claims = [
        answer(explainer, release),
        Claim::OverReleased {
            by: release.id,
            acquired,
            released,
            is_own: true,
        },
    ];
    (released > acquired).then(|| Story::new(AnomalyKind::ReleaseWithoutHolder, claims))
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
fn token_backwards(explainer: &Explainer<'_>, second: &Entry, suspects: &[&Entry]) -> Option<Story> {
    let smaller = token(explainer, second)?;
    if let Value::List(state) = explainer.object.specification.initial()
        && let [Value::Int(last)] = state[..]
        && smaller <= last
    {
        return Some(Story::new(
            AnomalyKind::FencingTokenWentBackwards,
            [answer(explainer, second), Claim::FirstToken(last)],
        ));
    }
    suspects
        .iter()
        .filter(|first| first.id != second.id)
        .find_map(|first| {
            let (kind, answers) = match token(explainer, first)? {
                same if same == smaller => (
                    AnomalyKind::FencingTokenGivenTwice,
                    by_end(first, second).map(|it| answer(explainer, it)),
                ),
                larger if larger > smaller && precedes(first, second) => {
                    let after = Claim::answer_after(first.id, second.id, said(explainer, second));
                    (
                        AnomalyKind::FencingTokenWentBackwards,
                        [answer(explainer, first), after],
                    )
                }
                _ => return None,
            };
            let law = Claim::Law("each holder must get a larger token than all before");
            Some(Story::new(kind, answers.into_iter().chain([law])))
        })
}
