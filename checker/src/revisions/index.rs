//! The requests, responses and watches of a history in parsed form, with the keys numbered in their order.

use std::ops::{Range, RangeInclusive};

use partita_history::{OpId, Outcome, Value};
use rustc_hash::FxHashMap;

use super::fields::{Parsed, integer, map, revision, text};

/// The place of a key among all keys and ends of ranges.
pub(super) type Key = u32;

pub(super) type Revision = i64;

/// Below every revision.
pub(super) const NEVER: Revision = -1;

/// Keys are ordered by namespace, and the end of a namespace comes after its keys.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct KeyName<'h> {
    pub(super) namespace: Option<&'h Value>,
    is_end: bool,
    pub(super) text: &'h str,
}

/// One key, or those before `end`.
#[derive(Clone, Copy)]
pub(super) struct Selection {
    pub(super) key: Key,
    pub(super) end: Option<Key>,
}

impl Selection {
    pub(super) fn keys(self) -> Range<Key> {
        self.key..self.end.map_or(self.key + 1, |end| end.max(self.key))
    }
}

/// Where an entry was seen.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Read,
    PutEvent,
    DeleteEvent,
    Previous,
}

/// What a client saw of a key.
pub(super) struct Entry<'h> {
    pub(super) op: OpId,
    pub(super) source: Source,
    pub(super) key: Key,
    pub(super) value: Option<&'h Value>,
    pub(super) modified: Option<Revision>,
    pub(super) create: Option<Revision>,
    pub(super) version: Option<i64>,
    pub(super) lease: Option<i64>,
}

pub(super) struct Read {
    pub(super) selection: Selection,
    /// The older revision that was asked for.
    pub(super) revision: Option<Revision>,
    pub(super) limit: Option<i64>,
    pub(super) entries: Option<Range<usize>>,
    pub(super) count: Option<i64>,
}

impl Read {
    /// Whether these entries of its result are all that its selection held: its limit has cut nothing off.
    pub(super) fn is_complete(&self, entries: &[Entry<'_>]) -> bool {
        let length = entries.len() as i64;
        self.limit.is_none_or(|it| length < it) || self.count == Some(length)
    }

    /// The keys that are absent unless they are among these entries. A limit hides only keys after the last entry.
    pub(super) fn covered(&self, entries: &[Entry<'_>]) -> Range<Key> {
        match entries.last().filter(|_| !self.is_complete(entries)) {
            Some(last) => self.selection.key..last.key.max(self.selection.key),
            None => self.selection.keys(),
        }
    }
}

pub(super) enum RequestStep<'h> {
    Put {
        key: Key,
        value: &'h Value,
        lease: i64,
    },
    Delete {
        selection: Selection,
        deleted: Option<i64>,
    },
    Range(Read),
}

/// A comparison of a transaction. With 0, the key must be absent.
pub(super) struct Condition {
    pub(super) key: Key,
    pub(super) is_version: bool,
    pub(super) equals: i64,
}

/// A put, delete, range or transaction. The first three are transactions of one step.
pub(super) struct Request {
    pub(super) op: OpId,
    pub(super) outcome: Outcome,
    pub(super) invoked: u32,
    /// The revision in the response.
    pub(super) revision: Option<Revision>,
    pub(super) conditions: Range<usize>,
    /// The steps of `then` and of `else`.
    pub(super) branches: [Range<usize>; 2],
    /// The branch that ran, if the response says.
    pub(super) taken: Option<usize>,
    /// Whether it changed the store, if the response says.
    pub(super) wrote: Option<bool>,
}

impl Request {
    /// The branches that may have run.
    pub(super) fn possible(&self) -> Range<usize> {
        match (self.outcome, self.taken) {
            (Outcome::Fail, _) => 0..0,
            (_, Some(taken)) => taken..taken + 1,
            (_, None) => 0..2,
        }
    }

    /// The revision that it made, according to its response.
    pub(super) fn made(&self) -> Option<Revision> {
        self.revision.filter(|_| self.wrote == Some(true))
    }
}

/// A revision, and the operation that reports it.
pub(super) type ObservedRevision = (Revision, OpId);

/// A namespace, and the id of a lease in it.
pub(super) type Lease<'h> = (Option<&'h Value>, i64);

/// What is known of a lease by one of its grants and those that began earlier.
#[derive(Clone, Copy)]
pub(super) struct Grant {
    pub(super) invoked: u32,
    /// The first position at which one was acknowledged; [`u32::MAX`] if none was.
    pub(super) acknowledged: u32,
    /// The position by which all were acknowledged; [`u32::MAX`] if one never was.
    pub(super) all_acknowledged: u32,
    /// The highest revision at which one may have happened; [`Revision::MAX`] if that is unknown.
    pub(super) revision: Revision,
}

#[derive(Default)]
pub(super) struct Index<'h> {
    pub(super) keys: Vec<KeyName<'h>>,
    numbers: FxHashMap<KeyName<'h>, Key>,
    /// In the order of invocation.
    pub(super) requests: Vec<Request>,
    pub(super) steps: Vec<RequestStep<'h>>,
    pub(super) conditions: Vec<Condition>,
    pub(super) entries: Vec<Entry<'h>>,
    pub(super) watches: Vec<Watch<'h>>,
    /// Revisions that the store had reached when an operation ended.
    pub(super) reached: Vec<ObservedRevision>,
    /// Revisions below which the store was compacted when an operation ended.
    pub(super) compacted: Vec<ObservedRevision>,
    /// The exact revisions of compactions that may have happened, in order.
    pub(super) compactions: Vec<ObservedRevision>,
    /// Revisions that were refused as being in the future.
    pub(super) refused_as_future: Vec<ObservedRevision>,
    /// For each lease, the grants that may have happened, in the order of invocation.
    pub(super) grants: FxHashMap<Lease<'h>, Vec<Grant>>,
    /// The revocations that may have happened: the operation, its lease, and the revision in its response.
    pub(super) revocations: Vec<(OpId, Lease<'h>, Option<Revision>)>,
    /// Whether others may write to the store, outside the namespaces of the history.
    pub(super) is_shared: bool,
    /// Whether others may write the history's own keys too: at an open revision, anything may have happened.
    pub(super) lacks_writers: bool,
}

impl<'h> Index<'h> {
    pub(super) fn branch(&self, request: &Request, branch: usize) -> &[RequestStep<'h>] {
        &self.steps[request.branches[branch].clone()]
    }

    /// The steps that may have run.
    pub(super) fn possible_steps(&self, request: &Request) -> impl Iterator<Item = &RequestStep<'h>> {
        request
            .possible()
            .flat_map(move |branch| self.branch(request, branch))
    }

    /// Whether it may have changed the store.
    pub(super) fn may_write(&self, request: &Request) -> bool {
        request.wrote != Some(false)
            && self
                .possible_steps(request)
                .any(|it| !matches!(it, RequestStep::Range(_)))
    }

    /// The lease that a key has with this id; 0 stands for none.
    pub(super) fn lease(&self, key: Key, id: i64) -> Option<Lease<'h>> {
        (id != 0).then(|| (self.keys[key as usize].namespace, id))
    }

    pub(super) fn grants_of(&self, lease: Lease<'h>) -> &[Grant] {
        self.grants.get(&lease).map_or(&[], Vec::as_slice)
    }

    pub(super) fn number(&mut self, namespace: Option<&'h Value>, text: &'h str, is_end: bool) -> Key {
        let name = KeyName {
            namespace,
            is_end,
            text,
        };
        *self.numbers.entry(name).or_insert_with(|| {
            self.keys.push(name);
            (self.keys.len() - 1) as Key
        })
    }

    pub(super) fn key(&mut self, namespace: Option<&'h Value>, of: &'h Value) -> Parsed<Key> {
        let key = text(map(of)?, "key")?.ok_or("expected a member `key`")?;
        Ok(self.number(namespace, key, false))
    }

    pub(super) fn selection(&mut self, namespace: Option<&'h Value>, of: &'h Value) -> Parsed<Selection> {
        Ok(Selection {
            key: self.key(namespace, of)?,
            end: match text(of, "end")? {
                None | Some("") => None,
                Some(end) => Some(self.number(namespace, end, end == "\0")),
            },
        })
    }

    /// Adds an entry, and returns its number.
    pub(super) fn entry(
        &mut self,
        op: OpId,
        namespace: Option<&'h Value>,
        source: Source,
        of: &'h Value,
    ) -> Parsed<usize> {
        let entry = Entry {
            op,
            source,
            key: self.key(namespace, of)?,
            value: of.get("value"),
            modified: revision(of, "mod")?,
            create: revision(of, "create")?,
            version: integer(of, "version")?,
            lease: integer(of, "lease")?,
        };
        self.entries.push(entry);
        Ok(self.entries.len() - 1)
    }

    /// Renumbers the keys, so that a selection is a range of numbers.
    pub(super) fn sort_keys(&mut self) {
        self.keys.sort_unstable();
        let mut places = vec![0; self.keys.len()];
        for (place, name) in self.keys.iter().enumerate() {
            places[self.numbers[name] as usize] = place as Key;
        }
        self.numbers = FxHashMap::default();
        let renumber = |key: &mut Key| *key = places[*key as usize];
        let renumber_both = |it: &mut Selection| it.end.iter_mut().chain([&mut it.key]).for_each(renumber);
        for step in &mut self.steps {
            match step {
                RequestStep::Put { key, .. } => renumber(key),
                RequestStep::Delete { selection, .. } | RequestStep::Range(Read { selection, .. }) => {
                    renumber_both(selection)
                }
            }
        }
        self.watches
            .iter_mut()
            .for_each(|it| renumber_both(&mut it.selection));
        self.conditions.iter_mut().for_each(|it| renumber(&mut it.key));
        self.entries.iter_mut().for_each(|it| renumber(&mut it.key));
    }
}

/// An event or a progress notification.
#[derive(Clone, Copy)]
pub(super) struct Arrival {
    pub(super) poll: OpId,
    pub(super) revision: Revision,
    /// The number of an event's entry. That of its previous value, if it has one, is the next.
    pub(super) event: Option<usize>,
    pub(super) has_previous: bool,
    pub(super) begins_response: bool,
}

pub(super) struct Watch<'h> {
    pub(super) op: OpId,
    pub(super) id: &'h Value,
    pub(super) namespace: Option<&'h Value>,
    pub(super) selection: Selection,
    /// The type of events that it leaves out.
    pub(super) filter: Option<Source>,
    /// The first revision that it asked for; none for "from now on".
    pub(super) revision: Option<Revision>,
    /// The highest revision that its stream had reported before it was requested.
    pub(super) stream_revision: Revision,
    /// The poll that confirmed it, and the revision that this reported.
    pub(super) created: Option<(OpId, Option<Revision>)>,
    pub(super) arrivals: Vec<Arrival>,
    /// The compaction for which it was cancelled.
    pub(super) compacted: Option<ObservedRevision>,
    /// How many progress requests went before it on its stream.
    pub(super) earlier_requests: usize,
}

/// Whether a watch's filter lets an event of this type through.
pub(super) fn passes(filter: Option<Source>, is_delete: bool) -> bool {
    filter.is_none_or(|it| (it == Source::DeleteEvent) != is_delete)
}

impl Watch<'_> {
    pub(super) fn wants(&self, key: Key, is_delete: bool) -> bool {
        self.selection.keys().contains(&key) && passes(self.filter, is_delete)
    }

    /// The revisions of which the watch is owed every change: up to its last event or progress notification. It need not have
    /// caught up beyond.
    pub(super) fn owed(&self) -> Option<RangeInclusive<Revision>> {
        Some(self.start()?..=self.arrivals.iter().map(|it| it.revision).max()?)
    }

    /// The lowest revision that it may get. A watch from now on begins above what its stream had reported, or else above the
    /// revision of `created`: etcd sends the events of a revision before it counts that as reached. Without `created`, a
    /// client library may have moved the stream to a member that is further behind.
    pub(super) fn earliest(&self) -> Revision {
        let created = self
            .created
            .map(|(_, revision)| revision.unwrap_or(Revision::MAX));
        let present = created.map(|it| it.min(self.stream_revision) + 1);
        self.revision.or(present).unwrap_or(0)
    }

    /// The first revision that it is owed. etcd reads the revision of `created` after the watch has begun, so a watch from
    /// now on may begin a little earlier.
    pub(super) fn start(&self) -> Option<Revision> {
        let after_created = self.created.and_then(|(_, revision)| Some(revision? + 1));
        let first = self
            .arrivals
            .first()
            .map(|it| it.revision + Revision::from(it.event.is_none()));
        self.revision.or(after_created.into_iter().chain(first).min())
    }

    /// Whether a notification for the whole stream, with so many before it, certainly speaks for this watch. etcd queues
    /// `created` apart from notifications, so it may overtake one that was made before the watch existed.
    pub(super) fn is_meant_by(&self, revision: Revision, earlier_notifications: usize) -> bool {
        let is_later = |(_, created): (OpId, Option<Revision>)| {
            earlier_notifications >= self.earlier_requests || created.is_some_and(|it| revision > it)
        };
        !self.arrivals.is_empty() || self.created.is_some_and(is_later)
    }
}
