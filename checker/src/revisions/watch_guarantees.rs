//! Checks what each watch delivered against the log of changes.

use std::ops::RangeInclusive;

use partita_history::{History, OpId};

use super::anomalies::{Anomalies, Focus, Kind};
use super::change_log::{Change, ChangeId, ChangeLog, Content};
use super::claim::{Claim, Compaction, OfWatch};
use super::index::{Arrival, Watch};
use super::index::{Index, NEVER, Revision, Source, passes};
use super::writes_without_revision::{self, Unseen};

/// The changes that watches are owed.
pub(super) struct ExpectedEvents<'a> {
    pub(super) log: &'a ChangeLog<'a>,
    /// For each filter that a watch has.
    passed: Vec<FilteredChanges>,
}

/// The changes that pass a filter, by revision and by key.
struct FilteredChanges {
    filter: Option<Source>,
    by_revision: Vec<(Revision, ChangeId)>,
    by_key: Vec<Vec<(Revision, ChangeId)>>,
}

impl<'a> ExpectedEvents<'a> {
    pub(super) fn new(index: &Index<'_>, log: &'a ChangeLog<'a>) -> ExpectedEvents<'a> {
        let passed = |filter: Option<Source>| {
            let changes = log.changes.iter().enumerate();
            let changes = changes.filter(|(_, it)| !it.is_doubtful && passes(filter, it.is_delete));
            let mut by_revision: Vec<_> = changes.map(|(id, it)| (it.revision, id)).collect();
            by_revision.sort_unstable();
            let mut by_key = vec![Vec::new(); index.keys.len()];
            for &(revision, id) in &by_revision {
                by_key[log.changes[id].key as usize].push((revision, id));
            }
            FilteredChanges {
                filter,
                by_revision,
                by_key,
            }
        };
        let filters = [None, Some(Source::PutEvent), Some(Source::DeleteEvent)].into_iter();
        let filters = filters.filter(|&filter| index.watches.iter().any(|it| it.filter == filter));
        ExpectedEvents {
            log,
            passed: filters.map(passed).collect(),
        }
    }

    /// The changes that a watch asked for in these revisions, in order.
    pub(super) fn to(&self, watch: &Watch<'_>, revisions: RangeInclusive<Revision>) -> Vec<ChangeId> {
        let within = |all: &[(Revision, ChangeId)]| {
            let first = all.partition_point(|it| it.0 < *revisions.start());
            first..all.partition_point(|it| it.0 <= *revisions.end()).max(first)
        };
        let is_wanted = |it: &&(Revision, ChangeId)| {
            let change = &self.log.changes[it.1];
            watch.wants(change.key, change.is_delete)
        };
        let passed = self.passed.iter().find(|it| it.filter == watch.filter);
        let passed = passed.expect("each watch's filter is listed");
        let (all, keys) = (
            &passed.by_revision[within(&passed.by_revision)],
            watch.selection.keys(),
        );
        // Going by key is quicker for few keys and many revisions.
        if keys.len() * 16 >= all.len() {
            return all.iter().filter(is_wanted).map(|it| it.1).collect();
        }
        let of_keys = keys
            .map(|key| &passed.by_key[key as usize])
            .flat_map(|all| &all[within(all)]);
        let mut found: Vec<_> = of_keys.filter(is_wanted).collect();
        found.sort();
        found.into_iter().map(|it| it.1).collect()
    }
}

/// Where a watch went wrong.
#[derive(Clone, Copy)]
pub(super) struct Flaw {
    pub(super) kind: Kind,
    pub(super) revision: Revision,
    pub(super) poll: OpId,
    /// The place among its arrivals.
    pub(super) at: usize,
}

/// Checks all watches, and returns the first flaw of each kind on each. It leaves out the rest once `stop` is true.
pub(super) fn check<'a>(
    history: &'a History,
    index: &'a Index<'a>,
    owed: &ExpectedEvents<'_>,
    anomalies: &mut Anomalies<'a>,
    stop: &dyn Fn() -> bool,
) -> Vec<Vec<Flaw>> {
    let mut delivered = vec![(usize::MAX, 0); owed.log.changes.len()];
    let unseen = writes_without_revision::unseen(history, index, owed.log);
    let check = |(number, watch)| {
        let mut check = Check {
            history,
            index,
            log: owed.log,
            anomalies,
            watch,
            number,
            delivered: &mut delivered,
            flaws: Vec::new(),
        };
        check.arrivals();
        check.completeness(owed);
        check.unseen_writes(&unseen);
        check.flaws
    };
    index
        .watches
        .iter()
        .take_while(|_| !stop())
        .enumerate()
        .map(check)
        .collect()
}

/// The check of one watch.
struct Check<'c, 'a> {
    history: &'a History,
    index: &'a Index<'a>,
    log: &'c ChangeLog<'c>,
    anomalies: &'c mut Anomalies<'a>,
    watch: &'a Watch<'a>,
    number: usize,
    /// For each change, the last watch that delivered it, and the poll.
    delivered: &'c mut [(usize, OpId)],
    flaws: Vec<Flaw>,
}

impl Check<'_, '_> {
    /// Reports each kind once for a watch.
    fn report(&mut self, flaw: Flaw, claim: impl FnOnce() -> OfWatch) {
        if self.flaws.iter().any(|it| it.kind == flaw.kind) {
            return;
        }
        let (watch, poll) = (self.number, flaw.poll);
        let is_new = self
            .anomalies
            .add(flaw.kind, Focus::on(flaw.revision, None), || Claim::Watch {
                watch,
                poll,
                claim: claim(),
            });
        self.flaws.extend(is_new.then_some(flaw));
    }

    fn change(&self, arrival: &Arrival) -> Option<ChangeId> {
        self.log.shown_by[arrival.event?]
    }

    /// All that shows in the order of arrival.
    fn arrivals(&mut self) {
        let watch = self.watch;
        let start = watch.earliest();
        // The highest of each so far.
        let (mut event, mut progress): (Option<Arrival>, Option<Arrival>) = (None, None);
        for (at, arrival) in watch.arrivals.iter().enumerate() {
            let Arrival { poll, revision, .. } = *arrival;
            let flaw = |kind| Flaw {
                kind,
                revision,
                poll,
                at,
            };
            let Some((entry, id)) = arrival.event.zip(self.change(arrival)) else {
                match event
                    .into_iter()
                    .chain(progress)
                    .find(|it| it.revision > revision)
                {
                    Some(ahead) => self.report(flaw(Kind::ProgressWentBack), || OfWatch::ProgressWentBack {
                        ahead: (ahead.revision, ahead.poll),
                        revision,
                    }),
                    None => progress = Some(*arrival),
                }
                continue;
            };
            let (seen, change) = (&self.index.entries[entry], &self.log.changes[id]);
            let (last_watch, first_poll) = std::mem::replace(&mut self.delivered[id], (self.number, poll));
            if !watch.wants(seen.key, seen.source == Source::DeleteEvent) {
                self.report(flaw(Kind::UnwantedEvent), || OfWatch::Unwanted(change.event()));
                continue;
            } else if last_watch == self.number {
                self.report(flaw(Kind::DuplicateEvent), || OfWatch::Duplicate {
                    change: change.event(),
                    first: first_poll,
                    reached: event.map_or(revision, |it| it.revision),
                });
            } else if revision < start {
                self.report(flaw(Kind::BeforeStart), || OfWatch::BeforeStart(change.event()));
            } else if let Some(ahead) = event.filter(|it| it.revision > revision) {
                self.report(flaw(Kind::UnorderedEvent), || OfWatch::Unordered {
                    change: change.event(),
                    ahead: (ahead.revision, ahead.poll),
                });
            } else if let Some(ahead) = progress.filter(|it| it.revision >= revision) {
                self.report(flaw(Kind::EarlyProgress), || OfWatch::Overtaken {
                    change: change.event(),
                    ahead: (ahead.revision, ahead.poll),
                });
            } else if let Some(part) = event.filter(|it| it.revision == revision && arrival.begins_response) {
                self.report(flaw(Kind::SplitRevision), || OfWatch::Split {
                    change: change.event(),
                    part: part.poll,
                });
            }
            if event.is_none_or(|it| it.revision <= revision) {
                event = Some(*arrival);
            }
            if arrival.has_previous {
                self.previous(flaw(Kind::WrongPrevious), change, entry + 1);
            }
        }
        // Progress does not count: etcd does not advance an idle watch by it, and may cancel that after a snapshot.
        let wanted = start.max(event.map_or(NEVER, |it| it.revision + 1));
        if let Some((revision, poll)) = watch.compacted.filter(|it| it.0 <= wanted) {
            let flaw = Flaw {
                kind: Kind::UnjustifiedCancellation,
                revision,
                poll,
                at: watch.arrivals.len(),
            };
            self.report(flaw, || OfWatch::Cancelled {
                compaction: revision,
                wanted,
                last_event: event.map(|it| it.poll),
            });
        }
    }

    fn previous(&mut self, flaw: Flaw, change: &Change<'_>, number: usize) {
        let (log, entry) = (self.log, &self.index.entries[number]);
        let Some((before, is_certain)) = change.before.filter(|_| !change.is_doubtful) else {
            return;
        };
        let is_right = match (log.shown_by[number], before) {
            _ if entry.key != change.key => false,
            (Some(id), _) if log.changes[id].is_doubtful => true,
            (Some(id), Content::Unknown) => log.changes[id].revision < change.revision,
            (Some(id), _) => before == Content::Put(id),
            (None, Content::Put(id)) if is_certain => {
                entry.value.zip(log.changes[id].value).is_none_or(|(a, b)| a == b)
            }
            (None, _) => !is_certain,
        };
        if !is_right {
            self.report(flaw, || OfWatch::WrongPrevious {
                change: change.event(),
                value: entry.value.cloned(),
                modified: entry.modified,
                before: match before {
                    Content::Put(id) => Some(log.changes[id].event()),
                    _ => None,
                },
            });
        }
    }

    fn completeness(&mut self, owed: &ExpectedEvents<'_>) {
        let Some(revisions) = self.watch.owed() else {
            return;
        };
        let (changes, number) = (owed.to(self.watch, revisions), self.number);
        let is_delivered = |id: ChangeId| self.delivered[id].0 == number;
        let holes = changes
            .chunk_by(|&a, &b| is_delivered(a) == is_delivered(b))
            .filter(|it| !is_delivered(it[0]));
        // Each hole costs a pass over the arrivals, and later ones seldom add a kind.
        for hole in holes.take(8).collect::<Vec<_>>() {
            self.hole(hole, hole[0] == changes[0]);
        }
    }

    /// Explains why a run of changes should have been delivered.
    fn hole(&mut self, hole: &[ChangeId], is_first: bool) {
        let (log, watch, compactions) = (self.log, self.watch, &self.index.compactions);
        let (first, last) = (&log.changes[hole[0]], &log.changes[hole[hole.len() - 1]]);
        let is_later = |it: &Arrival| it.revision >= last.revision;
        let later_event = watch
            .arrivals
            .iter()
            .position(|it| is_later(it) && it.event.is_some());
        let Some(at) = later_event.or_else(|| watch.arrivals.iter().position(is_later)) else {
            return;
        };
        let next = watch.arrivals[at];
        let only_deletes =
            first.revision == last.revision && hole.iter().all(|&it| log.changes[it].is_delete);
        // A compaction may be known only from a later cancellation; a request counts if it came in time.
        let read = self
            .history
            .operation(next.poll)
            .completed
            .map_or(u32::MAX, |it| it.position);
        let within = &compactions[compactions.partition_point(|it| it.0 < first.revision)..];
        let mut within = within.iter().take_while(|it| it.0 <= next.revision).filter(|it| {
            let op = self.history.operation(it.1);
            op.f == "poll" || op.invoked.position < read
        });
        let exact = within
            .clone()
            .find(|it| only_deletes && it.0 == first.revision)
            .copied();
        let above = within.find(|it| it.0 > first.revision).copied();
        let is_ever_compacted = !self.index.compacted.is_empty();
        let kind = match next.event {
            _ if exact.is_some() => Kind::MissingDelete,
            None => Kind::EarlyProgress,
            Some(_) if next.revision == first.revision && last.revision == first.revision => {
                Kind::SplitRevision
            }
            Some(_) if is_first && watch.revision.is_some() => Kind::MissingFirstEvent,
            Some(_) => Kind::MissingEvent,
        };
        if self.anomalies.is_forked(first.revision) {
            return;
        }
        let compaction = match (exact, above.filter(|_| next.event.is_some())) {
            (Some(exact), _) => Some(Compaction::Exact(exact)),
            (_, Some(above)) => Some(Compaction::Above(above)),
            _ => (only_deletes && is_ever_compacted).then_some(Compaction::Suspected),
        };
        let flaw = Flaw {
            kind,
            revision: first.revision,
            poll: next.poll,
            at,
        };
        self.report(flaw, || OfWatch::Hole {
            first: first.event(),
            more: (hole.len() as u64 - 1, last.revision),
            next: next.revision,
            is_event: next.event.is_some(),
            compaction,
        });
    }

    /// Where writes do not return their revisions, real time shows that one lies between two events.
    fn unseen_writes(&mut self, unseen: &[Unseen<'_>]) {
        let (watch, history) = (self.watch, self.history);
        let Some(first) = watch.arrivals.first().filter(|_| !unseen.is_empty()) else {
            return;
        };
        let author = |it: &Arrival| Some(history.operation(self.log.changes[self.change(it)?].author?));
        let created = watch.created.filter(|_| watch.revision.is_none()).map(|it| it.0);
        let polls = created.into_iter().chain(first.event.map(|_| first.poll));
        let begun = polls.filter_map(|it| history.operation(it).deadline());
        let begun = begun
            .chain(watch.arrivals.iter().filter_map(|it| author(it)?.deadline()))
            .min();
        let invoked = |(at, it)| Some((author(it)?.invoked.position, at));
        let Some((begun, (until, at))) =
            begun.zip(watch.arrivals.iter().enumerate().filter_map(invoked).max())
        else {
            return;
        };
        let later = unseen[unseen.partition_point(|it| it.request.invoked < begun)..].iter();
        let missing = later.take_while(|it| it.request.invoked < until).find(|it| {
            watch.wants(it.keys.start, it.is_delete)
                && watch.wants(it.keys.end - 1, it.is_delete)
                && history
                    .operation(it.request.op)
                    .deadline()
                    .is_some_and(|it| it < until)
        });
        let Some(Unseen { request, keys, .. }) = missing else {
            return;
        };
        let Arrival { revision, poll, .. } = watch.arrivals[at];
        let later = self
            .change(&watch.arrivals[at])
            .map(|it| self.log.changes[it].witness());
        let flaw = Flaw {
            kind: Kind::MissingEvent,
            revision,
            poll,
            at,
        };
        self.report(flaw, || OfWatch::UnseenWrite {
            write: request.op,
            key: keys.start,
            is_range: keys.len() > 1,
            revision,
            later,
        });
    }
}
