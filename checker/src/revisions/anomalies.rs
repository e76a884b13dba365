//! The kinds of anomalies of revisions and watches, and the rules for which of them count.

use partita_history::Value;

use super::claim::Claim;
use super::index::{Key, Revision};
use super::words::Words;
use crate::collector::{self, CheckedKind, Collector, EXAMPLES_MAX};
use crate::history_checker::CheckResult;
use crate::prose::list;
use crate::specification::items_of;
use crate::verdict::{Anomaly, AnomalyKind};

/// How many responses, events or entries of a long result are shown.
const ITEMS_MAX: usize = 3;

/// In the order in which they are reported: causes before their effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    FailedWriteVisible,
    RevisionDecreased,
    LostWrite,
    SharedRevision,
    AppliedTwice,
    FromNowhere,
    FromTheFuture,
    StaleRead,
    Gap,
    UnexplainedRevision,
    RevokedLease,
    RevokedTwice,
    WrongRead,
    WrongDelete,
    WrongBranch,
    WrongVersion,
    CompactedRead,
    WrongRefusal,
    MissingEvent,
    MissingFirstEvent,
    MissingDelete,
    DuplicateEvent,
    UnorderedEvent,
    BeforeStart,
    SplitRevision,
    EarlyProgress,
    ProgressWentBack,
    UnwantedEvent,
    WrongEvent,
    WrongPrevious,
    UnjustifiedCancellation,
}

impl CheckedKind for Kind {
    #[rustfmt::skip]
    fn kind_and_gloss(self) -> (AnomalyKind, &'static str) {
        match self {
            Kind::FailedWriteVisible => (AnomalyKind::FailedWriteVisible, "A write that was refused took effect."),
            Kind::RevisionDecreased => (AnomalyKind::RevisionWentBack, "The store's revision decreased, or a write got an old one."),
            Kind::LostWrite => (AnomalyKind::LostWrite, "A read lacks an acknowledged write, though it is at a later revision."),
            Kind::SharedRevision => (AnomalyKind::SharedRevision, "Two writes have one revision: one was lost, or members disagree."),
            Kind::AppliedTwice => (AnomalyKind::WriteAppliedTwice, "One write has two revisions."),
            Kind::FromNowhere => (AnomalyKind::ValueFromNowhere, "A key has a value that nobody wrote to it."),
            Kind::FromTheFuture => (AnomalyKind::RevisionFromTheFuture, "A response holds what had not happened yet."),
            Kind::StaleRead => (AnomalyKind::StaleRead, "A read was answered at a revision that the store had already passed."),
            Kind::Gap => (AnomalyKind::RevisionGap, "The store has revisions that no operation can have made."),
            Kind::UnexplainedRevision => (AnomalyKind::UnexplainedRevision, "Whichever writes of unknown outcome took effect, and whichever leases ended, a response contradicts it."),
            Kind::RevokedLease => (AnomalyKind::PutWithRevokedLease, "A key was attached to a lease that no longer existed."),
            Kind::RevokedTwice => (AnomalyKind::LeaseRevokedTwice, "A revocation succeeded for a lease that no longer existed."),
            Kind::WrongRead => (AnomalyKind::WrongRead, "A read differs from what the store held at its revision."),
            Kind::WrongDelete => (AnomalyKind::WrongDelete, "A delete counts other keys than the store held."),
            Kind::WrongBranch => (AnomalyKind::WrongBranch, "A transaction took the branch that its conditions rule out."),
            Kind::WrongVersion => (AnomalyKind::WrongVersion, "A key's version or create revision does not follow from its changes."),
            Kind::CompactedRead => (AnomalyKind::CompactedRead, "A read below a compaction was answered."),
            Kind::WrongRefusal => (AnomalyKind::WrongRefusal, "A revision that the store had was refused as compacted or future."),
            Kind::MissingEvent => (AnomalyKind::MissingEvent, "A watch is not reliable: it skipped an event."),
            Kind::MissingFirstEvent => (AnomalyKind::MissingFirstEvent, "A watch is not resumable: it began after the revision asked for, and was not cancelled."),
            Kind::MissingDelete => (AnomalyKind::MissingDeleteAtCompaction, "A watch is not reliable: it skipped a delete at the very revision of a compaction."),
            Kind::DuplicateEvent => (AnomalyKind::DuplicateEvent, "Events are not unique: one came twice on a watch."),
            Kind::UnorderedEvent => (AnomalyKind::UnorderedEvent, "Events are not ordered: one came after that of a later revision."),
            Kind::BeforeStart => (AnomalyKind::EventBeforeStart, "A watch got an event from before the revision that it starts at."),
            Kind::SplitRevision => (AnomalyKind::SplitRevision, "A watch is not atomic: a response held only a part of a revision."),
            Kind::EarlyProgress => (AnomalyKind::EarlyProgress, "A watch can't be resumed safely: a progress notification overtook an event."),
            Kind::ProgressWentBack => (AnomalyKind::ProgressWentBack, "A watch can't be resumed safely: a progress notification is behind what was delivered."),
            Kind::UnwantedEvent => (AnomalyKind::UnwantedEvent, "A watch got an event of a key or a type that it had not asked for."),
            Kind::WrongEvent => (AnomalyKind::WrongEvent, "An event differs from the change at its revision."),
            Kind::WrongPrevious => (AnomalyKind::WrongPreviousValue, "An event's previous value is not what its key held before."),
            Kind::UnjustifiedCancellation => (AnomalyKind::UnjustifiedCancellation, "A watch was cancelled for a compaction that took nothing from it."),
        }
    }

    fn is_loss(self) -> bool {
        use Kind::*;
        matches!(self, LostWrite | MissingEvent | MissingFirstEvent | MissingDelete)
    }
}

impl Kind {
    /// Whether any change stream rules it out, whatever the store promises otherwise.
    fn is_about_streams(self) -> bool {
        use Kind::*;
        self >= MissingEvent
            || matches!(
                self,
                FailedWriteVisible | SharedRevision | AppliedTwice | FromNowhere | FromTheFuture
            )
    }

    /// Whether it is found by comparing with the log of changes, of which there is no single one after a fork.
    fn needs_one_log(self) -> bool {
        use Kind::*;
        matches!(
            self,
            AppliedTwice | Gap | WrongRead | WrongDelete | WrongBranch | WrongVersion
        ) || matches!(
            self,
            MissingEvent | MissingFirstEvent | MissingDelete | WrongEvent | WrongPrevious
        )
    }
}

/// What an anomaly is about. Long results are cut down to it.
#[derive(Clone, Copy)]
pub(super) struct Focus {
    pub(super) revision: Revision,
    pub(super) key: Option<Key>,
}

impl Focus {
    pub(super) fn on(revision: Revision, key: impl Into<Option<Key>>) -> Self {
        Focus {
            revision,
            key: key.into(),
        }
    }
}

/// What has been found so far.
pub(super) struct Anomalies<'a> {
    pub(super) words: Words<'a>,
    only_streams: bool,
    /// The lowest revision that members disagree on: two writes have it, or one that its own member refused.
    fork: Option<Revision>,
    pub(super) found: Collector<Kind, (Claim, Focus)>,
}

impl<'a> Anomalies<'a> {
    pub(super) fn new(words: Words<'a>, only_streams: bool) -> Anomalies<'a> {
        Anomalies {
            words,
            only_streams,
            fork: None,
            found: Collector::new(EXAMPLES_MAX),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.found.groups().is_empty()
    }

    /// Whether the log of changes is in doubt at this revision.
    pub(super) fn is_forked(&self, revision: Revision) -> bool {
        self.fork.is_some_and(|fork| revision >= fork)
    }

    /// Counts an anomaly, unless it only follows from a fork; returns whether it did. `claim` is called only for the first few,
    /// so it may take linear time.
    pub(super) fn add(&mut self, kind: Kind, focus: Focus, claim: impl FnOnce() -> Claim) -> bool {
        if self.only_streams && !kind.is_about_streams()
            || kind.needs_one_log() && self.is_forked(focus.revision)
        {
            return false;
        }
        // A refused write may have deleted keys too, which is no loss of other writes.
        if kind == Kind::LostWrite
            && self.is_forked(focus.revision)
            && self
                .found
                .groups()
                .iter()
                .any(|it| it.kind == Kind::FailedWriteVisible)
        {
            return false;
        }
        if matches!(kind, Kind::SharedRevision | Kind::FailedWriteVisible) && !self.is_forked(focus.revision)
        {
            self.fork = Some(focus.revision);
        }
        self.found.add(kind, 1, || (claim(), focus));
        true
    }

    /// The result of a history that has anomalies.
    pub(super) fn into_violation(self, explained_max: usize) -> CheckResult {
        let words = self.words;
        let found = self
            .found
            .sorted()
            .told(|kind, (claim, focus)| anomaly(words, kind, claim, *focus));
        let counted = found.groups().iter().map(|it| match it.count {
            1 => it.kind.name().to_owned(),
            count => format!("{} ({count} times)", it.kind.name()),
        });
        let reason = format!("Found {}.", list(&counted.collect::<Vec<_>>()));
        let mut result = CheckResult::invalid(reason, found.one_of_each_first(explained_max, |_| false));
        result.findings.kinds = found.counts(|_| false);
        result.assumptions.extend(self.fork.map(|it| {
            format!(
                "from revision {it} on there is no single order, so what only follows from that is left out"
            )
        }));
        result
    }
}

fn anomaly(words: Words<'_>, kind: Kind, claim: &Claim, focus: Focus) -> Anomaly {
    let Words { history, index, .. } = words;
    let watch = match *claim {
        Claim::Watch { watch, .. } => Some(&index.watches[watch]),
        _ => None,
    };
    let operations = claim
        .operations(history)
        .into_iter()
        .chain(watch.map(|it| it.op))
        .collect();
    let mut anomaly = collector::anomaly(
        history,
        kind,
        operations,
        &words.story(kind.kind_and_gloss().0, claim),
    );
    let key = focus.key.map(|key| index.keys[key as usize].text.into());
    let about = About {
        revision: focus.revision,
        key: key.as_ref(),
        watch: watch.map(|it| it.id),
    };
    for operation in &mut anomaly.involved {
        operation.result = shortened(&operation.result, about);
    }
    anomaly
}

/// A [`Focus`] in the terms of results.
#[derive(Clone, Copy)]
struct About<'v> {
    revision: Revision,
    key: Option<&'v Value>,
    watch: Option<&'v Value>,
}

/// A result in which each long list has only the items nearest to the focus: a poll may have thousands.
fn shortened(result: &Value, about: About<'_>) -> Value {
    match result {
        Value::List(items) => {
            let mut kept: Vec<usize> = (0..items.len()).collect();
            kept.sort_by_cached_key(|&at| distance(&items[at], about));
            kept.truncate(ITEMS_MAX);
            kept.sort_unstable();
            let more = items.len() - kept.len();
            let kept = kept.into_iter().map(|at| shortened(&items[at], about));
            Value::List(
                kept.chain((more > 0).then(|| Value::Str(format!("({more} more)"))))
                    .collect(),
            )
        }
        Value::Map(map) => Value::map(map.entries().iter().map(|(name, value)| match name {
            Value::Str(it) if it == "value" => (name.clone(), value.clone()),
            Value::Str(it) if it == "results" => (
                name.clone(),
                Value::List(items_of(value).iter().map(|it| shortened(it, about)).collect()),
            ),
            _ => (name.clone(), shortened(value, about)),
        })),
        _ => result.clone(),
    }
}

fn distance(item: &Value, about: About<'_>) -> (bool, u64) {
    let differs = |name, wanted: Option<&Value>| item.get(name).zip(wanted).is_some_and(|(a, b)| a != b);
    let away = match (item.get("events"), item.get("mod").or(item.get("revision"))) {
        (Some(Value::List(events)), _) => events.iter().map(|it| distance(it, about).1).min(),
        (_, Some(Value::Int(revision))) => Some(revision.abs_diff(about.revision)),
        _ => None,
    };
    let is_other = differs("watch", about.watch) || item.get("type").is_none() && differs("key", about.key);
    (is_other, away.unwrap_or(0))
}
