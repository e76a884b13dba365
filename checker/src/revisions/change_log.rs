//! Reconstructs which changes each revision holds: from acknowledged writes, and from what reads and events show.
//!
//! Acknowledged writes go into the log first. A write of unknown outcome joins them when a read or an event
//! shows a value that no other write has. A revision that belongs to no write in the log is *open*. To find
//! gaps, open revisions are matched greedily with the unplaced writes and the leases that began before them.

use partita_history::{History, OpId, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::anomalies::{Anomalies, Focus, Kind};
use super::claim::{Claim, Event, Member, Writer};
use super::index::{Entry, Index, Key, Lease, NEVER, Request, RequestStep, Revision, Source};
use super::real_time::HighWater;

pub(super) type ChangeId = usize;

/// What a key holds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Absent,
    Put(ChangeId),
    Unknown,
}

/// A put or delete of one key at one revision.
#[derive(Clone, Copy)]
pub(super) struct Change<'h> {
    pub(super) key: Key,
    pub(super) revision: Revision,
    pub(super) is_delete: bool,
    pub(super) value: Option<&'h Value>,
    pub(super) create: Option<Revision>,
    pub(super) version: Option<i64>,
    pub(super) lease: Option<i64>,
    /// The write that made it, if that is known.
    pub(super) author: Option<OpId>,
    /// The first operation that saw it.
    pub(super) seen_by: Option<OpId>,
    /// Whether the change is an anomaly in itself, so that nothing is concluded from it.
    pub(super) is_doubtful: bool,
    /// What the key was last known to hold before it, and whether it certainly still did. The replay fills this in.
    pub(super) before: Option<(Content, bool)>,
}

impl<'h> Change<'h> {
    pub(super) fn new(key: Key, revision: Revision, is_delete: bool) -> Change<'h> {
        Change {
            key,
            revision,
            is_delete,
            value: None,
            create: None,
            version: None,
            lease: None,
            author: None,
            seen_by: None,
            is_doubtful: false,
            before: None,
        }
    }

    /// The operation that best shows that it happened.
    pub(super) fn witness(&self) -> OpId {
        self.author.or(self.seen_by).expect("a change was made or seen")
    }

    /// What a story says of it.
    pub(super) fn event(&self) -> Event {
        Event {
            key: self.key,
            revision: self.revision,
            is_delete: self.is_delete,
            value: self.value.cloned(),
            author: self.author,
            seen_by: self.seen_by,
        }
    }
}

/// A request whose revision is known, and the branch that it took.
#[derive(Clone, Copy)]
pub(super) struct Placed {
    pub(super) revision: Revision,
    pub(super) branch: usize,
}

/// The requests that put one value to one key.
#[derive(Default)]
struct Writers {
    placed: Option<(OpId, Revision)>,
    failed: Option<OpId>,
    /// The requests and branches that may have put it at an unknown revision, in the order of invocation.
    unplaced: Vec<(usize, usize)>,
    /// At how many revisions those were seen.
    seen: usize,
    /// Whether it was seen at a revision that may be older than the history.
    is_old: bool,
}

impl Writers {
    fn is_empty(&self) -> bool {
        self.placed.is_none() && self.failed.is_none() && self.unplaced.is_empty()
    }
}

pub(super) struct ChangeLog<'a> {
    index: &'a Index<'a>,
    pub(super) changes: Vec<Change<'a>>,
    by_place: FxHashMap<(Key, Revision), ChangeId>,
    /// The change that each entry shows, if it includes its revision.
    pub(super) shown_by: Vec<Option<ChangeId>>,
    /// The request that made a revision. Any other revision is open: its changes are known in part at most.
    pub(super) owners: FxHashMap<Revision, usize>,
    /// For each request that wrote.
    pub(super) placed: Vec<Option<Placed>>,
    /// Revisions up to this one may be older than the history.
    pub(super) base: Revision,
    writers: FxHashMap<(Key, &'a Value), Writers>,
}

impl<'a> ChangeLog<'a> {
    pub(super) fn new(
        index: &'a Index<'a>,
        reached: &HighWater,
        anomalies: &mut Anomalies<'_>,
    ) -> ChangeLog<'a> {
        let mut log = ChangeLog {
            index,
            changes: Vec::new(),
            by_place: FxHashMap::default(),
            shown_by: vec![None; index.entries.len()],
            owners: FxHashMap::default(),
            placed: vec![None; index.requests.len()],
            base: NEVER,
            writers: FxHashMap::default(),
        };
        for (number, request) in index.requests.iter().enumerate() {
            match request.made().zip(request.taken) {
                Some((revision, branch)) => log.place(number, Placed { revision, branch }, anomalies),
                None => log.add_writers(number, request),
            }
        }
        log.base = log.find_base(reached);
        // Previous values come last, so that a wrong one is blamed and not what contradicts it.
        for is_previous in [false, true] {
            for (number, entry) in index.entries.iter().enumerate() {
                if let Some(revision) = entry
                    .modified
                    .filter(|_| is_previous == (entry.source == Source::Previous))
                {
                    log.shown_by[number] = Some(log.see(entry, revision, reached, anomalies));
                }
            }
        }
        log
    }

    pub(super) fn at(&self, key: Key, revision: Revision) -> Option<ChangeId> {
        self.by_place.get(&(key, revision)).copied()
    }

    /// A new etcd is empty at revision 1.
    pub(super) fn begins_empty(&self) -> bool {
        self.base <= 1 && self.changes.iter().all(|it| it.revision > self.base)
    }

    /// Whether this is a put from before the history whose key may expire.
    pub(super) fn may_have_old_lease(&self, change: &Change<'_>) -> bool {
        change.revision <= self.base && !change.is_delete && change.lease != Some(0)
    }

    /// Adds a change, unless its key has one at its revision.
    pub(super) fn add(&mut self, change: Change<'a>) -> ChangeId {
        *self
            .by_place
            .entry((change.key, change.revision))
            .or_insert_with(|| {
                self.changes.push(change);
                self.changes.len() - 1
            })
    }

    /// Whether anybody saw this value, which the history may have put.
    pub(super) fn was_seen(&self, key: Key, value: &'a Value) -> bool {
        let writers = &self.writers[&(key, value)];
        writers.seen > 0 || writers.is_old
    }

    fn add_writers(&mut self, number: usize, request: &Request) {
        for branch in 0..2 {
            for step in self.index.branch(request, branch) {
                let RequestStep::Put { key, value, .. } = *step else {
                    continue;
                };
                let writers = self.writers.entry((key, value)).or_default();
                match request.possible().contains(&branch) {
                    true => writers.unplaced.push((number, branch)),
                    false => writers.failed = writers.failed.or(Some(request.op)),
                }
            }
        }
    }

    fn find_base(&self, reached: &HighWater) -> Revision {
        let before = |it: &Request| Some(it.revision? - Revision::from(it.made().is_some()));
        let reported = self.index.requests.iter().filter_map(before).min();
        reported
            .or_else(|| Some(self.first_own(reached)? - 1))
            .unwrap_or(Revision::MAX)
    }

    /// Where no write returns a revision, the history begins with the first of its values that is seen. An equal value is
    /// older if the store had its revision before the write began, or if later ones account for all the writes.
    fn first_own(&self, reached: &HighWater) -> Option<Revision> {
        let mut seen: FxHashMap<(Key, &Value), Vec<Revision>> = FxHashMap::default();
        for entry in &self.index.entries {
            if let Some((value, revision)) = entry.value.zip(entry.modified) {
                seen.entry((entry.key, value)).or_default().push(revision);
            }
        }
        let first = |(put, mut revisions): ((Key, &'a Value), Vec<Revision>)| {
            let writers = &self.writers.get(&put)?.unplaced;
            let floor = reached.floor(self.index.requests[writers.first()?.0].invoked);
            revisions.sort_unstable();
            revisions.dedup();
            let latest = revisions.into_iter().rev().take(writers.len());
            latest.filter(|&it| it > floor).min()
        };
        seen.into_iter().filter_map(first).min()
    }

    /// Gives a revision to a request, and adds its puts. The replay adds its deletes.
    fn place(&mut self, number: usize, placed: Placed, anomalies: &mut Anomalies<'_>) {
        let (index, revision) = (self.index, placed.revision);
        let op = index.requests[number].op;
        self.placed[number] = Some(placed);
        let other = index.requests[*self.owners.entry(revision).or_insert(number)].op;
        if other != op {
            anomalies.add(Kind::SharedRevision, Focus::on(revision, None), || {
                Claim::SharedRevision {
                    writes: [other, op],
                    revision,
                }
            });
        }
        for branch in 0..2 {
            for step in index.branch(&index.requests[number], branch) {
                let RequestStep::Put { key, value, lease } = *step else {
                    continue;
                };
                let writers = self.writers.entry((key, value)).or_default();
                if branch != placed.branch {
                    writers.failed = writers.failed.or(Some(op));
                    if let Ok(at) = writers.unplaced.binary_search(&(number, branch)) {
                        writers.unplaced.remove(at);
                    }
                    continue;
                }
                writers.placed = Some((op, revision));
                if index.requests[number].made().is_none() && !self.by_place.contains_key(&(key, revision)) {
                    writers.seen += 1;
                }
                let id = self.add(Change::new(key, revision, false));
                let change = &mut self.changes[id];
                if change.author.is_none() && !change.is_delete && change.value.is_none_or(|it| it == value) {
                    (change.author, change.value, change.lease) = (Some(op), Some(value), Some(lease));
                }
            }
        }
    }

    /// Finds or adds the change that an entry shows.
    fn see(
        &mut self,
        entry: &Entry<'a>,
        revision: Revision,
        reached: &HighWater,
        anomalies: &mut Anomalies<'_>,
    ) -> ChangeId {
        let seen = Change {
            value: entry.value.filter(|_| entry.source != Source::DeleteEvent),
            seen_by: Some(entry.op),
            ..Change::new(entry.key, revision, entry.source == Source::DeleteEvent)
        };
        let id = match self.at(entry.key, revision) {
            Some(id) => id,
            None => {
                let is_doubtful =
                    !seen.is_delete && !self.find_author(entry, &seen, None, reached, anomalies);
                self.add(Change { is_doubtful, ..seen })
            }
        };
        let change = &mut self.changes[id];
        let known = *change;
        if known.is_doubtful {
            return id;
        }
        if known.is_delete != seen.is_delete || differ(known.value, seen.value) {
            self.find_author(entry, &seen, Some(known), reached, anomalies);
            return id;
        }
        change.seen_by = known.seen_by.or(seen.seen_by);
        if known.is_delete {
            return id;
        }
        change.value = known.value.or(seen.value);
        change.lease = known.lease.or(entry.lease);
        (change.create, change.version) = (known.create.or(entry.create), known.version.or(entry.version));
        let members = [
            (
                Member::Lease,
                known.lease,
                entry.lease,
                wrong(entry.source),
                known.witness(),
            ),
            (
                Member::Create,
                known.create,
                entry.create,
                Kind::WrongVersion,
                known.seen_by.unwrap_or(entry.op),
            ),
            (
                Member::Version,
                known.version,
                entry.version,
                Kind::WrongVersion,
                known.seen_by.unwrap_or(entry.op),
            ),
        ];
        if let Some((member, Some(first), Some(second), kind, by)) =
            members.into_iter().find(|it| differ(it.1, it.2))
        {
            let kind = if entry.source == Source::Previous {
                Kind::WrongPrevious
            } else {
                kind
            };
            anomalies.add(kind, Focus::on(revision, entry.key), || Claim::Differ {
                change: known.event(),
                member,
                found: [(first, by), (second, entry.op)],
            });
        }
        id
    }

    /// Looks for the write behind a change that is new, or that differs from the `known` one. False after an anomaly.
    fn find_author(
        &mut self,
        entry: &Entry<'a>,
        seen: &Change<'a>,
        known: Option<Change<'a>>,
        reached: &HighWater,
        anomalies: &mut Anomalies<'_>,
    ) -> bool {
        let (index, revision) = (self.index, seen.revision);
        let owner = self.owners.get(&revision).map(|&it| index.requests[it].op);
        let mut nobody = Writers::default();
        let writers = seen
            .value
            .and_then(|it| self.writers.get_mut(&(seen.key, it)))
            .unwrap_or(&mut nobody);
        let unplaced = writers
            .unplaced
            .first()
            .copied()
            .filter(|_| writers.seen < writers.unplaced.len());
        let is_in_time = unplaced.is_some_and(|(it, _)| reached.floor(index.requests[it].invoked) < revision);
        if known.is_none() && owner.is_none() {
            let is_of_missing_writer = index.lacks_writers && writers.is_empty();
            // An old value may equal one of the history, so it places no request.
            if revision <= self.base || seen.value.is_none() || is_of_missing_writer {
                writers.is_old = true;
                return true;
            }
            if let Some((number, branch)) = unplaced.filter(|_| is_in_time) {
                match writers.unplaced.len() == 1 && self.placed[number].is_none() {
                    true => self.place(number, Placed { revision, branch }, anomalies),
                    false => writers.seen += 1,
                }
                return true;
            }
        }
        let unplaced = unplaced.map(|(it, _)| index.requests[it].op);
        let rival = known.map(|it| it.witness()).or(owner);
        let history = anomalies.words.history;
        let failed = writers
            .failed
            .filter(|&it| !history.operation(entry.op).precedes(&history.operation(it)));
        let (kind, writer) = match (unplaced, writers.placed, failed) {
            (Some(op), ..) if !is_in_time => (Kind::FromTheFuture, Writer::Later(op)),
            (Some(op), ..) => (Kind::SharedRevision, Writer::Other(op)),
            (_, Some((op, at)), _) if known.is_some() => (wrong(entry.source), Writer::At((at, op))),
            (_, Some((op, at)), _) if owner.is_some() => (Kind::SharedRevision, Writer::At((at, op))),
            (_, Some((op, at)), _) => (Kind::AppliedTwice, Writer::At((at, op))),
            _ if !writers.unplaced.is_empty() => (
                Kind::AppliedTwice,
                Writer::TooFew(index.requests[writers.unplaced[0].0].op),
            ),
            (.., Some(op)) => (Kind::FailedWriteVisible, Writer::Refused(op)),
            _ if seen.value.is_none() => (wrong(entry.source), Writer::NotKnown),
            _ => (Kind::FromNowhere, Writer::Nobody),
        };
        let reported_kind = if entry.source == Source::Previous {
            Kind::WrongPrevious
        } else {
            kind
        };
        anomalies.add(reported_kind, Focus::on(revision, seen.key), || {
            Claim::Unaccounted {
                change: seen.event(),
                is_previous: entry.source == Source::Previous,
                writer,
                rival: rival.map(|op| (op, known.map(|it| it.event()))),
            }
        });
        false
    }

    /// Where the history has the store to itself, each open revision needs a write of unknown outcome, or the end of a lease.
    pub(super) fn check_gaps(&self, history: &History, reached: &HighWater, anomalies: &mut Anomalies<'_>) {
        let index = self.index;
        let Some(&(highest, highest_op)) = index.reached.iter().max().filter(|_| !index.is_shared) else {
            return;
        };
        let mut floors = self.fillers(history, reached);
        floors.sort_unstable();
        let mut owned: Vec<(Revision, OpId)> = self
            .owners
            .iter()
            .map(|(&at, &it)| (at, index.requests[it].op))
            .collect();
        owned.push((highest + 1, highest_op));
        owned.sort_unstable();
        let (mut last, mut last_op, mut used) = (self.base, None, 0);
        for (next, op) in owned.into_iter().filter(|it| it.0 > self.base) {
            let mut open = last + 1;
            while open < next && floors.get(used).is_some_and(|&floor| floor < open) {
                (open, used) = (open + 1, used + 1);
            }
            if open < next {
                anomalies.add(Kind::Gap, Focus::on(open, None), || Claim::Gap {
                    from: last,
                    after: last_op,
                    until: (next.min(highest), op),
                    count: (next - open) as u64,
                });
            }
            (last, last_op) = (next, Some(op));
        }
    }

    /// For each thing that may have made one open revision, a revision that this lies above.
    fn fillers(&self, history: &History, reached: &HighWater) -> Vec<Revision> {
        let index = self.index;
        let (mut floors, mut leases) = (Vec::new(), FxHashSet::default());
        let grants = |lease: Lease<'a>| index.grants_of(lease);
        // A lease that is used before a grant of it is acknowledged may have a life from before the history.
        let is_older =
            |lease: Lease<'a>, used: u32| grants(lease).last().is_none_or(|it| used < it.acknowledged);
        let revoked = index
            .revocations
            .iter()
            .filter(|it| is_older(it.1, history.operation(it.0).invoked.position));
        let mut older: FxHashSet<Lease<'a>> = revoked.map(|it| it.1).collect();
        for (request, placed) in index.requests.iter().zip(&self.placed) {
            for step in index.possible_steps(request) {
                if let RequestStep::Put { lease, .. } = *step
                    && lease != 0
                    && leases.insert(lease)
                {
                    let lease = (None, lease);
                    older.extend(is_older(lease, request.invoked).then_some(lease));
                    let lives = grants(lease).len();
                    floors.extend(std::iter::repeat_n(reached.floor(request.invoked), lives));
                }
            }
            if placed.is_none() && index.may_write(request) {
                floors.push(reached.floor(request.invoked));
            }
        }
        floors.extend(std::iter::repeat_n(NEVER, older.len()));
        let other = self.changes.iter().filter(|it| {
            it.is_doubtful && !self.owners.contains_key(&it.revision) || self.may_have_old_lease(it)
        });
        floors.extend(other.map(|it| it.revision - 1));
        floors
    }
}

/// Whether both are known, and not the same.
pub(super) fn differ<T: PartialEq>(a: Option<T>, b: Option<T>) -> bool {
    a.zip(b).is_some_and(|(a, b)| a != b)
}

fn wrong(source: Source) -> Kind {
    match source {
        Source::Read => Kind::WrongRead,
        Source::PutEvent | Source::DeleteEvent => Kind::WrongEvent,
        Source::Previous => Kind::WrongPrevious,
    }
}
