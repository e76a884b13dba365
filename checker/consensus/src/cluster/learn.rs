//! The first half of an event: what it adds to the entries, votes and reads.

use std::collections::BTreeMap;

use super::{Cluster, Effect, Term, quorum};
use crate::disk::Disk;
use crate::event::{Content, Entry, Event, Kind, Last, Name, Position, Protocol};
use crate::evidence;
use crate::node::Shown;
use crate::reads::Read;
use crate::window::{self, Limit, TERMS};

impl Cluster {
    /// Also takes out of the event what is [void](super::void).
    pub(crate) fn learn(&mut self, event: &mut Event) -> Effect {
        self.evidence |= evidence::of(event);
        self.allowed.extend(event.allows.iter().flatten().cloned());
        self.protocol = event.protocol.unwrap_or(self.protocol);
        self.drop_unmatched_ack(event);
        let (stale_log, event) = (self.drop_stale_log(event), &*event);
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
        let was_known = disk.is_some();
        let disk = disk.and_then(|it| it.after(event, self.protocol));
        if was_known && disk.is_none() {
            self.reached.set(Some(Limit::Runs));
        }
        let on_disk = || disk.as_ref()?.at(event.entries().first()?.index.checked_sub(1)?);
        let before = event.prev.or(event.snapshot).or_else(on_disk);
        let mut effect = Effect {
            disk,
            before,
            commit: 0,
            committed: None,
            vote: self.vote_in(event),
            leads: event.term_of(Kind::Propose),
            read: self.learn_of_read(event),
            stale_log,
        };
        self.learn_voters(event);
        // A learner of Paxos need not know in which ballot a value was chosen.
        let has_terms = self.is_raft() || event.kind != Kind::Apply;
        for (before, entry) in effect.links(event).filter(|_| has_terms) {
            let is_raft = self.is_raft();
            self.entries
                .add(before.filter(|_| is_raft), entry, event.line, is_raft);
            if let Content::Voters(voters) = &entry.content {
                self.named.extend(voters.each().cloned());
            }
        }
        effect.leads = effect.leads.or_else(|| self.term_led_alone(event, &effect));
        self.learn_of_term(event, &effect);
        if let (Protocol::SequencePaxos, Some(disk)) = (self.protocol, &effect.disk) {
            self.learn_choices(disk, event.line);
        }
        (effect.commit, effect.committed) = self.claimed_commit(event);
        if effect.commit > 0 {
            self.evidence |= evidence::COMMITTED;
        }
        effect
    }

    fn learn_of_read(&mut self, event: &Event) -> Option<Read> {
        match event.kind {
            Kind::Start => self.reads.forget(&event.by),
            Kind::Read => {
                let read = Read {
                    line: event.line,
                    before: self.reads.progress,
                    commit: self.commit,
                    term: self.committed_by(u64::MAX).map_or(0, |it| it.0.term),
                };
                self.reads.begin(&event.by, event.id.as_ref()?, read);
            }
            Kind::Serve => {
                let Some(read) = self.reads.end(&event.by, event.id.as_ref()?) else {
                    match self.reads.has_dropped_some {
                        true => self.reached.set(Some(Limit::Reads)),
                        false => self.unpaired_serve = self.unpaired_serve.or(Some(event.line)),
                    }
                    return None;
                };
                self.evidence |= evidence::READ
                    | match event.lease {
                        Some(true) => evidence::LEASED,
                        _ => evidence::UNLEASED,
                    };
                let visible = &mut self.reads.progress.visible;
                *visible = first_to_reach(*visible, (event.index?, event.line));
                return Some(read);
            }
            Kind::Apply => {
                let at = event.entry.as_ref()?.position();
                let follows = |term| self.leader(term).is_some_and(|it| *it != event.by);
                let is_follower = follows(at.term) && follows(self.led_term);
                let (progress, new) = (&mut self.reads.progress, (at.index, event.line));
                progress.applied = first_to_reach(progress.applied, new);
                if !is_follower {
                    progress.visible = first_to_reach(progress.visible, new);
                }
            }
            _ => {}
        }
        None
    }

    fn learn_voters(&mut self, event: &Event) {
        let Some(voters) = event.voters.as_ref().filter(|it| it.are_known()) else {
            return;
        };
        self.named.extend(voters.each().cloned());
        let at = event.last.unwrap_or(event.snapshot.unwrap_or_default().into());
        // The voters of Sequence Paxos never change, so no `members` can be missing.
        if self.protocol == Protocol::SequencePaxos {
            self.evidence |= evidence::MEMBERS;
        }
        if !self.is_raft() {
            self.slot_voters
                .entry(at.index)
                .or_insert_with(|| (voters.clone(), event.line));
            window::trim(&mut self.slot_voters, TERMS);
        } else if let Some(at) = at.position() {
            self.entries.note_voters(at, voters, event.line);
        }
    }

    /// A sole voter of Raft sends nothing. It shows that it leads by storing an entry of a term in which it has voted for itself.
    fn term_led_alone(&self, event: &Event, effect: &Effect) -> Option<u64> {
        let term = event.entries().last()?.term;
        if event.kind != Kind::Stored || !self.is_raft() || term == 0 || self.leader(term).is_some() {
            return None;
        }
        let vote = (term, event.by.clone());
        let has_stood =
            event.vote.as_ref() == Some(&vote) || self.nodes[&event.by].timely_votes.contains(&vote);
        let (before, _) = effect.links(event).find(|it| it.1.term == term)?;
        let before = before.filter(|_| has_stood)?;
        let voters = quorum::possible_voters(self, Some(&event.by), before.index, before)?;
        let is_alone = voters
            .first()
            .is_some_and(|it| it.are_known() && it.have_quorum(|name| *name == event.by));
        is_alone.then_some(term)
    }

    fn learn_of_term(&mut self, event: &Event, effect: &Effect) {
        let (by, line) = (&event.by, event.line);
        let raise = |indexes: &mut BTreeMap<Name, Shown<u64>>, index| match indexes.get_mut(by) {
            Some(old) => *old = (index, line).max(*old),
            None => drop(indexes.insert(by.clone(), (index, line))),
        };
        if let Some((term, to)) = &effect.vote {
            self.named.insert(to.clone());
            let term = self.terms.entry(*term).or_default();
            term.votes.insert((by.clone(), to.clone()));
        }
        // The vote with which a node first starts is older than the trace.
        let is_inherited = event.kind == Kind::Start && self.nodes[by].disk.is_none();
        let vote = event
            .vote
            .as_ref()
            .filter(|_| matches!(event.kind, Kind::Start | Kind::Stored));
        let stood = vote.filter(|it| it.1 == *by || is_inherited && !self.is_blank(it));
        if let Some((term, name)) = stood
            .map(|it| (it.0, &it.1))
            .or(event.term_of(Kind::Ask).zip(Some(by)))
        {
            self.terms.entry(term).or_default().stood.insert(name.clone());
        }
        if let (Kind::Grant | Kind::Ack | Kind::Follow, Some(term)) = (event.kind, event.term) {
            let answered = &mut self.terms.entry(term).or_default().answered;
            match answered.get_mut(by) {
                Some(old) => *old = line,
                None => drop(answered.insert(by.clone(), line)),
            }
        }
        if let Some(term) = effect.leads {
            self.led_term = self.led_term.max(term);
            let leader = &mut self.terms.entry(term).or_default().leader;
            leader.get_or_insert_with(|| (by.clone(), line));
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
            (Kind::Ack, Some(term), Some(last)) => {
                raise(&mut self.terms.entry(term).or_default().acked, last.index)
            }
            (Kind::Start | Kind::Stored, ..) if self.protocol == Protocol::SequencePaxos => {
                if let Some(disk) = effect.disk.as_ref().filter(|it| it.log_line == line) {
                    raise(
                        &mut self.terms.entry(disk.ballot()).or_default().stored,
                        disk.last().index,
                    );
                }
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

    /// Whether a candidate of Raft has the votes of a majority. It may crash before it acts as the leader.
    fn has_won(&self, name: &Name, term: u64) -> bool {
        let has_won = |term: &Term| {
            let &(last, _) = term.candidates.get(name)?;
            let agrees = |it: &Name| it == name || term.votes.contains(&(it.clone(), name.clone()));
            let possible = quorum::possible_voters(self, Some(name), last.index, last)?;
            Some(possible.iter().any(|it| it.are_known() && it.have_quorum(agrees)))
        };
        self.is_raft() && self.terms.get(&term).and_then(has_won) == Some(true)
    }

    /// A candidate's request shows no vote, since it may leave before its own is stored. Nor does a node that stores the winner.
    fn vote_in(&self, event: &Event) -> Option<(u64, Name)> {
        let has_voted = |term| self.nodes[&event.by].votes.contains_key(&term);
        let is_winner = |(term, name): &(u64, Name)| match self.leader(*term) {
            Some(leader) => leader == name,
            None => has_voted(*term) && self.has_won(name, *term),
        };
        let is_vote = |it: &&(u64, Name)| it.1 == event.by || !self.is_blank(it) && !is_winner(it);
        match event.kind {
            Kind::Grant => event.term.zip(event.to.clone()),
            Kind::Stored => event.vote.as_ref().filter(is_vote).cloned(),
            _ => None,
        }
    }
}

fn first_to_reach(old: Shown<u64>, new: Shown<u64>) -> Shown<u64> {
    if new.0 > old.0 { new } else { old }
}
