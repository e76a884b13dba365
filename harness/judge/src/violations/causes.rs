//! What each kind of violation can cause.
//!
//! A suppression excuses what its violation can have caused, so each row is as short as it can be. A wrong vote loses no write by itself:
//! it elects a leader that lacks one, and only that can cause anything. Until then, the rest of the run is judged as usual.

use partita_stored_run::CheckKind;

use self::Effects::{Anything, Only};
use crate::triage::known::Suppression;
use crate::triage::signature::{HISTORY, LOST, LOST_OR_STALE, STALE, Signature};

enum Effects {
    Only(&'static [&'static [&'static str]]),
    /// The nodes no longer agree, or have broken a promise that others rely on.
    Anything,
}

/// A crash of a node that keeps no files.
pub(super) const AMNESIA: &str = "amnesia";

/// `invariants` is the check of our own servers, which may have seen the same step.
const LOST_ENTRY: &[&str] = &[
    "leader-completeness",
    "promise-kept",
    "same-entries",
    "rising-commits",
    "invariants",
];
const TWO_LEADERS: &[&str] = &["one-leader", "leaders"];
const WRONG_QUORUM: &[&str] = &["one-vote", "leader-needs-quorum", "commit-needs-quorum"];

/// A read changes no state, so only clients can see more of it.
const WRONG_READ: &[&str] = &[STALE];

/// Each is named by its [`kind`]. One without a row causes nothing. Among those are the wrong steps that change no state, which some
/// libraries take in every run.
const TABLE: &[(&[&str], Effects)] = &[
    (&["vote-up-to-date", "commit-needs-quorum"], Only(&[LOST_ENTRY])),
    (
        &["one-vote", "leader-needs-quorum"],
        Only(&[LOST_ENTRY, TWO_LEADERS]),
    ),
    // A node whose stored term has fallen goes on to answer in the later one, and may vote again in the earlier one.
    (
        &["rising-terms"],
        Only(&[LOST_ENTRY, TWO_LEADERS, &["durable-first", "one-vote"]]),
    ),
    (
        &[
            "durable-first",
            "same-members",
            "one-change-at-a-time",
            "quorums-meet",
            "commit-before-change",
            "candidate-knows-members",
        ],
        Only(&[LOST_ENTRY, TWO_LEADERS, WRONG_QUORUM]),
    ),
    (&["rising-commits"], Only(&[&["applied-in-order", "invariants"]])),
    (&["read-up-to-date", "lease-kept"], Only(&[WRONG_READ])),
    (&[AMNESIA, "durability"], Only(&[&[LOST, STALE]])),
    // Whoever reads a key whose write was lost gets an older value.
    (&[LOST], Only(&[&[STALE]])),
    (
        &[
            "one-leader",
            "promise-kept",
            "leader-completeness",
            "log-matching",
            "same-entries",
        ],
        Anything,
    ),
    (
        &[
            "applied-in-order",
            "same-state",
            "invariants",
            "leaders",
            "replicas",
        ],
        Anything,
    ),
];

/// The invariant of a trace, the family of what clients saw, and otherwise the check.
pub(super) fn kind(signature: &Signature) -> &str {
    match signature.kind() == CheckKind::Consensus || signature.check == HISTORY {
        true => &signature.family,
        false => &signature.check,
    }
}

fn effects(kind: &str) -> Option<&'static Effects> {
    TABLE.iter().find(|it| it.0.contains(&kind)).map(|it| &it.1)
}

pub(super) fn has_effects(kind: &str) -> bool {
    effects(kind).is_some()
}

pub(crate) fn can_cause(cause: &str, effect: &str) -> bool {
    match effects(cause) {
        Some(Anything) => true,
        Some(Only(kinds)) => kinds.iter().any(|it| it.contains(&effect)),
        None => false,
    }
}

/// Whether a run that has broken this invariant is worth going on with. Either the nodes are none the worse for it, or the user knows of
/// it and something is left to judge.
pub fn may_go_past(known: &[Suppression], invariant: &str) -> bool {
    let covers = |it: &Suppression| it.is_of_trace() && ["", invariant].contains(&it.family.as_str());
    match effects(invariant) {
        None | Some(Only([WRONG_READ])) => true,
        Some(Only(_)) => known.iter().any(covers),
        Some(Anything) => false,
    }
}

/// Whether a wrong answer may be a suppressed one. A run then goes on as if it had none, since it may show another bug.
pub fn may_excuse_answers(known: &[Suppression]) -> bool {
    known.iter().any(Suppression::excuses_answers)
}

impl Suppression {
    /// Whether it may excuse a wrong answer, which would otherwise end a run before its final reads.
    pub fn excuses_answers(&self) -> bool {
        let is_of_history = self.check == HISTORY
            || self.check.is_empty() && [LOST, STALE, LOST_OR_STALE].contains(&&*self.family);
        let is_of_reads =
            self.family.is_empty() || can_cause(&self.family, STALE) && !can_cause(&self.family, LOST);
        is_of_history && self.trigger.is_none() || self.is_of_trace() && is_of_reads
    }

    /// Whether it can match a broken invariant of a trace.
    pub fn is_of_trace(&self) -> bool {
        self.check == CheckKind::Consensus.name()
            || self.check.is_empty() && self.family != LOST && effects(&self.family).is_some()
    }
}
