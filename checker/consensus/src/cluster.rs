//! What the trace has shown so far. It judges nothing.
//!
//! Each event is taken in two halves. [`Cluster::learn`] adds its entries and votes, which can't undo anything. The invariants then see
//! the node as it was before, and [`Cluster::finish`] updates that.

mod chosen;
mod learn;
pub(crate) mod quorum;
mod void;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use self::chosen::Chosen;
use crate::disk::{Disk, StaleLog};
use crate::entries::Entries;
use crate::event::{Content, Entry, Event, Kind, Name, Position, Protocol, Voters};
use crate::evidence::TraceEvidence;
use crate::node::{Node, Shown, Vote};
use crate::reads::{Read, Reads};
use crate::window::{self, ENTRIES, Limit, TERMS};

#[derive(Debug, Default)]
pub(crate) struct Term {
    pub(crate) leader: Option<Shown<Name>>,
    /// The end of each candidate's log.
    pub(crate) candidates: BTreeMap<Name, Shown<Position>>,
    /// All who have asked for votes, or have stored one for themselves.
    pub(crate) stood: BTreeSet<Name>,
    /// The last line in which each node has accepted the term's leader, by any answer.
    pub(crate) answered: BTreeMap<Name, u64>,
    /// Pairs of a voter and its candidate.
    pub(crate) votes: BTreeSet<(Name, Name)>,
    /// How far each node has acknowledged in this term, and has stored entries of it or a log that is accepted in it.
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
    /// The vote that the event shows, as a term and a candidate.
    pub(crate) vote: Option<(u64, Name)>,
    /// The term in which it shows the node to lead.
    pub(crate) leads: Option<u64>,
    /// The read that it answers.
    pub(crate) read: Option<Read>,
    /// What a `start` had beside its disk.
    stale_log: Option<Shown<StaleLog>>,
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
    /// The invariants whose doubtful step the design allows for.
    pub(crate) allowed: std::collections::BTreeSet<String>,
    /// The line of the first `serve` whose node has no such `read`.
    pub(crate) unpaired_serve: Option<u64>,
    /// Set by whoever lets the present event pass because of a limit.
    pub(crate) reached: Cell<Option<Limit>>,
    pub(crate) protocol: Protocol,
    pub(crate) evidence: TraceEvidence,
    pub(crate) nodes: BTreeMap<Name, Node>,
    /// All who were named as voters or candidates.
    pub(crate) named: BTreeSet<Name>,
    pub(crate) terms: BTreeMap<u64, Term>,
    /// The highest term that has had a leader.
    pub(crate) led_term: u64,
    pub(crate) entries: Entries,
    /// The last entry that was committed in each term or before.
    committed: BTreeMap<u64, Shown<Position>>,
    /// The highest index that was committed in each term or before, which needs no entries to be traced.
    commits: BTreeMap<u64, Shown<u64>>,
    /// The highest index that anybody has taken for committed.
    pub(crate) commit: u64,
    pub(crate) applied: BTreeMap<u64, Applied>,
    /// The highest snapshot that a node has started with. What led to it may be older than the trace.
    pub(crate) inherited: u64,
    /// In Paxos, the voters of the slots after each index.
    pub(crate) slot_voters: BTreeMap<u64, Shown<Voters>>,
    pub(crate) chosen: Chosen,
    pub(crate) reads: Reads,
}

impl Cluster {
    pub(crate) fn is_raft(&self) -> bool {
        self.protocol == Protocol::Raft
    }

    /// Whether each slot is accepted by itself. Otherwise a node accepts a log as a whole.
    pub(crate) fn has_free_slots(&self) -> bool {
        self.protocol == Protocol::MultiPaxos
    }

    /// In Paxos.
    pub(crate) fn voters_of_slot(&self, slot: u64) -> Option<&Shown<Voters>> {
        self.slot_voters.range(..slot).next_back().map(|it| it.1)
    }

    pub(crate) fn is_too_large(&self) -> bool {
        self.nodes.len().max(self.named.len()) > window::NODES
    }

    /// The limit beyond which an entry or a term of this event lies.
    pub(crate) fn limit_for(&self, event: &Event, effect: &Effect) -> Option<Limit> {
        let oldest = effect.links(event).map(|it| it.1.position()).min();
        let index = oldest.map(|it| {
            it.index
                .min(event.after.map_or(u64::MAX, |it| it.saturating_add(1)))
        });
        let is_old_entry = |index| {
            window::has_forgotten(&self.entries.contents, ENTRIES, &Position { index, term: 0 })
                || window::has_forgotten(&self.applied, ENTRIES, &index)
        };
        if index.is_some_and(is_old_entry) {
            return Some(Limit::Entries);
        }
        let mut terms = [event.term, effect.vote.as_ref().map(|it| it.0)]
            .into_iter()
            .flatten();
        let mut positions = [oldest, effect.committed].into_iter().flatten();
        let is_old = terms.any(|it| window::has_forgotten(&self.terms, TERMS, &it))
            || self.is_raft() && positions.any(|it| self.entries.has_forgotten_term_of(it))
            || index.is_some_and(|it| window::has_forgotten(&self.slot_voters, TERMS, &it));
        is_old.then_some(Limit::Terms)
    }

    pub(crate) fn has(&self, evidence: TraceEvidence) -> bool {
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

    pub(crate) fn commit_by(&self, term: u64) -> Option<Shown<u64>> {
        self.commits.range(..=term).next_back().map(|it| *it.1)
    }

    pub(crate) fn leader(&self, term: u64) -> Option<&Name> {
        Some(&self.terms.get(&term)?.leader.as_ref()?.0)
    }

    pub(crate) fn had_election(&self, term: u64) -> bool {
        self.terms.get(&term).is_some_and(Term::had_election)
    }

    pub(crate) fn has_stood(&self, name: &Name, term: u64) -> bool {
        self.leader(term) == Some(name) || self.terms.get(&term).is_some_and(|it| it.stood.contains(name))
    }

    /// Whether a stored vote is for nobody. Libraries also spell that 0 or -1, and a node may have such a name too.
    pub(crate) fn is_blank(&self, (term, to): &(u64, Name)) -> bool {
        to.is_nobody() || ["0", "-1"].contains(&to.0.as_str()) && !self.has_stood(to, *term)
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

    pub(crate) fn finish(&mut self, event: Event, effect: Effect) {
        let line = event.line;
        let by_term = self
            .entries
            .branches
            .last_key_value()
            .map_or(0, |it| *it.0)
            .max(self.led_term);
        if effect.commit > self.commit {
            self.commit = effect.commit;
            let term = by_term.max(effect.committed.map_or(0, |it| it.term));
            self.commits.insert(term, (effect.commit, line));
            window::trim(&mut self.commits, TERMS);
        }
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
        if let Some((term, to)) = effect.vote {
            let is_cast = event.kind == Kind::Grant || to == event.by && node.stood_in == Some(term);
            if let Some((old, term)) = node
                .note_vote(term, Vote { to, line, is_cast })
                .zip(self.terms.get_mut(&term))
            {
                term.votes.remove(&(event.by.clone(), old));
            }
        }
        let (term, highest) = (event.term.unwrap_or(0), self.entries.highest);
        if matches!(event.kind, Kind::Ask | Kind::Propose) && node.stood_in.replace(term) != Some(term) {
            let own = node.votes.get_mut(&term).filter(|it| it.to == event.by);
            own.into_iter().for_each(|it| it.is_cast = true);
        }
        // In Multi-Paxos, to accept a value for one slot promises nothing about the others.
        if event.kind == Kind::Grant || event.kind == Kind::Ack && self.protocol != Protocol::MultiPaxos {
            node.promised = node.promised.max((term, line));
        }
        match event.kind {
            Kind::Start => node.stale_log = effect.stale_log,
            Kind::Stored => drop(node.stale_log.take_if(|it| it.0.is_removed_by(&event))),
            _ => {}
        }
        if let (Kind::Stored, Some(vote)) = (event.kind, event.vote) {
            node.note_stored_vote(vote);
        }
        let voters = event.voters.filter(Voters::are_known);
        let snapshot = event.snapshot.unwrap_or_default().index;
        match (event.kind, event.last, event.entry) {
            (Kind::Start, ..) => {
                self.inherited = self.inherited.max(snapshot);
                (node.is_restarting, node.commit) = (false, (0, 0));
                (node.stood_in, node.applied) = (None, 0);
                node.timely_votes.clear();
                node.use_voters(voters.map(|it| (it, snapshot)), highest);
            }
            (Kind::Stored, ..) if snapshot > node.voters.as_ref().map_or(0, |it| it.1) => {
                node.use_voters(voters.map(|it| (it, snapshot)), highest);
            }
            (Kind::Members, Some(last), _) => node.use_voters(voters.map(|it| (it, last.index)), highest),
            (Kind::Capture, ..) => node.has_state = true,
            (Kind::Commit, Some(last), _) => node.commit = (last.index, line),
            (Kind::Ack, Some(last), _)
                if node
                    .acked
                    .is_none_or(|(old, _)| (old.0, old.1.index) < (term, last.index)) =>
            {
                node.acked = Some(((term, last), line));
            }
            (Kind::Apply, _, Some(Entry { index, content, .. })) => {
                (node.applied, node.has_state) = (index, true);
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
