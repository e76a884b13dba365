//! What the trace has shown so far. It judges nothing.
//!
//! Each event is taken in two halves. [`Cluster::learn`] adds its entries and votes, which can't undo anything. The invariants then see
//! the node as it was before, and [`Cluster::finish`] updates that.

use std::collections::{BTreeMap, BTreeSet};

use crate::disk::Disk;
use crate::entries::Entries;
use crate::event::{Content, Entry, Event, Kind, Last, Name, Position, Protocol, Voters};
use crate::evidence::{self, Evidence};
use crate::window::{self, ENTRIES, TERMS, VOTER_SETS};

/// A value, and the line that has shown it.
pub(crate) type Shown<T> = (T, u64);

#[derive(Debug, Default)]
pub(crate) struct Node {
    /// Partita's name for it.
    label: Option<String>,
    pub(crate) disk: Option<Disk>,
    /// A process may die between a write and its line, so the disk is known again only at the next `start`.
    is_restarting: bool,
    /// The highest term in which it has granted a vote, or in Raft acknowledged anything.
    pub(crate) promised: Shown<u64>,
    /// Its candidate in each term.
    pub(crate) votes: BTreeMap<u64, Shown<Name>>,
    /// Its highest acknowledgement in the latest term that has one.
    pub(crate) acked: Option<Shown<(u64, Last)>>,
    /// The commit index of its present process.
    pub(crate) commit: Shown<u64>,
    /// The voters that it says it uses, and the index that they come from.
    pub(crate) voters: Option<(Voters, u64)>,
    /// Those that it used before, each with the highest index that existed then.
    pub(crate) earlier_voters: Vec<(Voters, u64)>,
    /// That index, for the last of them that is forgotten.
    pub(crate) forgotten_voters: Option<u64>,
}

impl Node {
    pub(crate) fn present_disk(&self) -> Option<&Disk> {
        self.disk.as_ref().filter(|_| !self.is_restarting)
    }

    fn use_voters(&mut self, new: Option<(Voters, u64)>, highest: u64) {
        if let Some((old, _)) = std::mem::replace(&mut self.voters, new) {
            self.earlier_voters.retain(|it| it.0 != old);
            self.earlier_voters.push((old, highest));
            if self.earlier_voters.len() > VOTER_SETS {
                self.forgotten_voters = Some(self.earlier_voters.remove(0).1);
            }
        }
    }

    /// It has promised nothing any more. What it decided before was decided with its old voters.
    fn wipe(&mut self, highest: u64) {
        self.use_voters(None, highest);
        let Node {
            label,
            earlier_voters,
            forgotten_voters,
            ..
        } = std::mem::take(self);
        *self = Node {
            label,
            earlier_voters,
            forgotten_voters,
            ..Node::default()
        };
    }
}

#[derive(Debug, Default)]
pub(crate) struct Term {
    pub(crate) leader: Option<Shown<Name>>,
    /// The end of each candidate's log.
    pub(crate) candidates: BTreeMap<Name, Shown<Position>>,
    /// Pairs of a voter and its candidate.
    pub(crate) votes: BTreeSet<(Name, Name)>,
    /// How far each node has acknowledged in this term, and has stored entries of it.
    pub(crate) acked: BTreeMap<Name, Shown<u64>>,
    pub(crate) stored: BTreeMap<Name, Shown<u64>>,
}

impl Term {
    /// Otherwise its entries may be those that a new cluster is given.
    pub(crate) fn had_election(&self) -> bool {
        self.leader.is_some() || !self.votes.is_empty()
    }
}

/// The first `apply` at an index.
#[derive(Debug)]
pub(crate) struct Applied {
    pub(crate) content: Content,
    /// It was committed in this term or before.
    pub(crate) by_term: u64,
    pub(crate) line: u64,
}

/// What follows from an event.
#[derive(Debug)]
pub(crate) struct Effect {
    /// The node's disk after a `start` or `stored`.
    pub(crate) disk: Option<Disk>,
    /// The entry before the event's entries.
    before: Option<Position>,
    /// The highest index that the node takes for committed, and the highest such entry that it identifies.
    pub(crate) commit: u64,
    pub(crate) committed: Option<Position>,
}

impl Effect {
    /// The entries of the event, each with the one before it. Those that a snapshot has replaced may be stale, and are left out.
    pub(crate) fn links<'a>(
        &self,
        event: &'a Event,
    ) -> impl Iterator<Item = (Option<Position>, &'a Entry)> + use<'a> {
        let (mut before, replaced) = (self.before, event.snapshot.map(|it| it.index));
        let entries = event.entries().iter().filter(move |it| Some(it.index) > replaced);
        entries.map(move |entry| {
            (
                before
                    .replace(entry.position())
                    .filter(|it| it.is_just_before(entry.index)),
                entry,
            )
        })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Cluster {
    pub(crate) protocol: Protocol,
    pub(crate) evidence: Evidence,
    pub(crate) nodes: BTreeMap<Name, Node>,
    /// All who were named as voters or candidates.
    pub(crate) named: BTreeSet<Name>,
    pub(crate) terms: BTreeMap<u64, Term>,
    /// The highest term that has had a leader.
    pub(crate) led_term: u64,
    pub(crate) entries: Entries,
    /// The last entry that was committed in each term or before.
    committed: BTreeMap<u64, Shown<Position>>,
    /// The highest index that anybody has taken for committed.
    pub(crate) commit: u64,
    pub(crate) applied: BTreeMap<u64, Applied>,
    /// The highest snapshot that a node has started with. What led to it may be older than the trace.
    pub(crate) inherited: u64,
    /// In Paxos, the voters of the slots after each index.
    pub(crate) slot_voters: BTreeMap<u64, Shown<Voters>>,
}

impl Cluster {
    pub(crate) fn is_raft(&self) -> bool {
        self.protocol == Protocol::Raft
    }

    pub(crate) fn is_too_large(&self) -> bool {
        self.nodes.len().max(self.named.len()) > window::NODES
    }

    pub(crate) fn has(&self, evidence: Evidence) -> bool {
        self.evidence & evidence == evidence
    }

    pub(crate) fn label<'a>(&'a self, name: &'a Name) -> &'a str {
        self.nodes
            .get(name)
            .and_then(|it| it.label.as_ref())
            .unwrap_or(&name.0)
    }

    pub(crate) fn listed(&self, voters: &Voters) -> String {
        let group = |names: &Vec<Name>| Vec::from_iter(names.iter().map(|it| self.label(it))).join(", ");
        Vec::from_iter(voters.0.iter().map(group)).join(" jointly with ")
    }

    /// Such a node may have done anything.
    pub(crate) fn is_untraced(&self, name: &Name) -> bool {
        !self.nodes.contains_key(name)
    }

    pub(crate) fn committed_by(&self, term: u64) -> Option<Shown<Position>> {
        self.committed.range(..=term).next_back().map(|it| *it.1)
    }

    /// A `launch` or `wipe`. It concerns every node that may be the one which Partita means.
    pub(crate) fn restart(&mut self, event: &Event) {
        let is_named =
            |name: &Name, node: &Node| event.node.as_ref() == Some(node.label.as_ref().unwrap_or(&name.0));
        let is_known = self.nodes.iter().any(|it| is_named(it.0, it.1));
        for (name, node) in &mut self.nodes {
            match event.kind {
                Kind::Launch if is_named(name, node) => (node.is_restarting, node.commit) = (true, (0, 0)),
                Kind::Wipe if is_named(name, node) || !is_known && node.label.is_none() => {
                    node.wipe(self.entries.highest)
                }
                _ => {}
            }
        }
    }

    pub(crate) fn learn(&mut self, event: &Event) -> Effect {
        self.evidence |= evidence::of(event);
        self.protocol = event.protocol.unwrap_or(self.protocol);
        if event.kind == Kind::Start || self.is_untraced(&event.by) {
            let node = self.nodes.entry(event.by.clone()).or_default();
            node.label = event.node.clone().filter(|it| !it.is_empty());
            if event.wiped {
                node.wipe(self.entries.highest);
            }
        }
        let disk = match event.kind {
            Kind::Start => Some(Disk::default()),
            Kind::Stored => self.nodes[&event.by].present_disk().cloned(),
            _ => None,
        };
        let disk = disk.and_then(|it| it.after(event, self.protocol));
        let on_disk = || disk.as_ref()?.at(event.entries().first()?.index.checked_sub(1)?);
        let before = event.prev.or(event.snapshot).or_else(on_disk);
        let mut effect = Effect {
            disk,
            before,
            commit: 0,
            committed: None,
        };
        self.learn_voters(event);
        // A learner of Paxos need not know in which ballot a value was chosen.
        let has_terms = self.is_raft() || event.kind != Kind::Apply;
        for (before, entry) in effect.links(event).filter(|_| has_terms) {
            self.entries
                .add(before.filter(|_| self.is_raft()), entry, event.line);
            if let Content::Voters(voters) = &entry.content {
                self.named.extend(voters.each().cloned());
            }
        }
        self.learn_of_term(event);
        (effect.commit, effect.committed) = self.claimed_commit(event);
        effect
    }

    fn learn_voters(&mut self, event: &Event) {
        let Some(voters) = event.voters.as_ref().filter(|it| it.are_known()) else {
            return;
        };
        self.named.extend(voters.each().cloned());
        let at = event.last.unwrap_or(event.snapshot.unwrap_or_default().into());
        if !self.is_raft() {
            self.slot_voters
                .entry(at.index)
                .or_insert_with(|| (voters.clone(), event.line));
            window::trim(&mut self.slot_voters, TERMS);
        } else if let Some(at) = at.position() {
            self.entries.note_voters(at, voters, event.line);
        }
    }

    fn learn_of_term(&mut self, event: &Event) {
        let (by, line) = (&event.by, event.line);
        let raise = |indexes: &mut BTreeMap<Name, Shown<u64>>, index| match indexes.get_mut(by) {
            Some(old) => *old = (index, line).max(*old),
            None => drop(indexes.insert(by.clone(), (index, line))),
        };
        if let Some((term, to)) = event.cast_vote() {
            self.named.insert(to.clone());
            self.terms
                .entry(term)
                .or_default()
                .votes
                .insert((by.clone(), to.clone()));
        }
        match (event.kind, event.term, event.last) {
            (Kind::Ask, Some(term), Some(last)) => {
                let candidates = &mut self.terms.entry(term).or_default().candidates;
                // A candidate that has crashed before it stored the term may stand in it again.
                let is_newer = |it: &Position| {
                    candidates
                        .get(by)
                        .is_none_or(|old| old.0.recency() < it.recency())
                };
                candidates.extend(
                    last.position()
                        .filter(is_newer)
                        .map(|it| (by.clone(), (it, line))),
                );
            }
            (Kind::Propose, Some(term), _) => {
                self.led_term = self.led_term.max(term);
                self.terms
                    .entry(term)
                    .or_default()
                    .leader
                    .get_or_insert_with(|| (by.clone(), line));
            }
            (Kind::Ack, Some(term), Some(last)) => {
                raise(&mut self.terms.entry(term).or_default().acked, last.index)
            }
            (Kind::Start | Kind::Stored, ..) => {
                for last in event
                    .entries()
                    .chunk_by(|a, b| a.term == b.term)
                    .filter_map(<[_]>::last)
                {
                    raise(&mut self.terms.entry(last.term).or_default().stored, last.index);
                }
            }
            _ => {}
        }
        window::trim(&mut self.terms, TERMS);
    }

    fn claimed_commit(&self, event: &Event) -> (u64, Option<Position>) {
        let (index, position) = match event.kind {
            Kind::Apply => (None, event.entry.as_ref().map(Entry::position)),
            Kind::Commit => (event.last.map(|it| it.index), event.last.and_then(Last::position)),
            Kind::Propose if event.snapshot.is_none() => {
                let end = event.entries().last().map(Entry::position).or(event.prev);
                (
                    event.commit,
                    end.zip(event.commit)
                        .and_then(|(end, commit)| self.entries.at(end, commit.min(end.index))),
                )
            }
            _ => (None, event.snapshot),
        };
        (
            index.or(position.map(|it| it.index)).unwrap_or(0),
            position.filter(|it| it.index > 0 && self.is_raft()),
        )
    }

    pub(crate) fn finish(&mut self, event: Event, effect: Effect) {
        let line = event.line;
        let by_term = self
            .entries
            .branches
            .last_key_value()
            .map_or(0, |it| *it.0)
            .max(self.led_term);
        self.commit = self.commit.max(effect.commit);
        if let Some(at) = effect
            .committed
            .filter(|at| self.committed_by(u64::MAX).is_none_or(|it| it.0.index < at.index))
        {
            self.committed.insert(by_term.max(at.term), (at, line));
            window::trim(&mut self.committed, TERMS);
        }
        let Some(node) = self.nodes.get_mut(&event.by) else {
            return;
        };
        if let Some((term, to)) = event.cast_vote() {
            node.votes.entry(term).or_insert_with(|| (to.clone(), line));
            window::trim(&mut node.votes, TERMS);
        }
        let (term, highest) = (event.term.unwrap_or(0), self.entries.highest);
        // In Paxos, to accept a value for one slot promises nothing about the others.
        if event.kind == Kind::Grant || event.kind == Kind::Ack && self.protocol == Protocol::Raft {
            node.promised = node.promised.max((term, line));
        }
        let voters = event.voters.filter(Voters::are_known);
        let snapshot = event.snapshot.unwrap_or_default().index;
        match (event.kind, event.last, event.entry) {
            (Kind::Start, ..) => {
                self.inherited = self.inherited.max(snapshot);
                (node.is_restarting, node.commit) = (false, (0, 0));
                node.use_voters(voters.map(|it| (it, snapshot)), highest);
            }
            (Kind::Stored, ..) if snapshot > node.voters.as_ref().map_or(0, |it| it.1) => {
                node.use_voters(voters.map(|it| (it, snapshot)), highest);
            }
            (Kind::Members, Some(last), _) => node.use_voters(voters.map(|it| (it, last.index)), highest),
            (Kind::Commit, Some(last), _) => node.commit = (last.index, line),
            (Kind::Ack, Some(last), _)
                if node
                    .acked
                    .is_none_or(|(old, _)| (old.0, old.1.index) < (term, last.index)) =>
            {
                node.acked = Some(((term, last), line));
            }
            (Kind::Apply, _, Some(Entry { index, content, .. })) => {
                self.applied.entry(index).or_insert(Applied {
                    content,
                    by_term,
                    line,
                });
                window::trim(&mut self.applied, ENTRIES);
            }
            _ => {}
        }
        if matches!(event.kind, Kind::Start | Kind::Stored) && !node.is_restarting {
            node.disk = effect.disk;
        }
    }
}
