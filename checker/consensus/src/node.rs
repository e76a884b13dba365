//! What the trace has shown of one node.

use std::collections::{BTreeMap, BTreeSet};

use crate::disk::{Disk, StaleLog};
use crate::event::{Last, Name, Voters};
use crate::window::{self, TERMS, VOTER_SETS};

/// A value, and the line that has shown it.
pub(crate) type Shown<T> = (T, u64);

#[derive(Debug)]
pub(crate) struct Vote {
    pub(crate) to: Name,
    pub(crate) line: u64,
    /// Whether the node has granted it, or has stood with it. Until then it is only on the disk, and nobody can have counted it.
    pub(crate) is_cast: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Node {
    /// Partita's name for it.
    pub(crate) label: Option<String>,
    pub(crate) disk: Option<Disk>,
    /// A process may die between a write and its line, so the disk is known again only at the next `start`.
    pub(crate) is_restarting: bool,
    /// What its present process has started with, and has not deleted yet.
    pub(crate) stale_log: Option<Shown<StaleLog>>,
    /// The highest term in which it has granted a vote, or outside Multi-Paxos acknowledged anything.
    pub(crate) promised: Shown<u64>,
    /// By term.
    pub(crate) votes: BTreeMap<u64, Vote>,
    /// The votes that its present process has stored before it knew a later term.
    pub(crate) timely_votes: BTreeSet<(u64, Name)>,
    /// The latest term in which its present process has asked for votes or has led.
    pub(crate) stood_in: Option<u64>,
    /// Its highest acknowledgement in the latest term that has one.
    pub(crate) acked: Option<Shown<(u64, Last)>>,
    /// The commit index of its present process.
    pub(crate) commit: Shown<u64>,
    /// The last entry that its present process has applied.
    pub(crate) applied: u64,
    /// Whether it has ever applied one, or copied its state. A witness has no state.
    pub(crate) has_state: bool,
    /// The voters that it says it uses, and the index that they come from.
    pub(crate) voters: Option<(Voters, u64)>,
    /// The voters that it used before, each with the highest index that existed then.
    pub(crate) earlier_voters: Vec<(Voters, u64)>,
    /// That index, for the last of them that is forgotten.
    pub(crate) forgotten_voters: Option<u64>,
}

impl Node {
    pub(crate) fn present_disk(&self) -> Option<&Disk> {
        self.disk.as_ref().filter(|_| !self.is_restarting)
    }

    /// Returns the candidate of a vote that this one replaces.
    pub(crate) fn note_vote(&mut self, term: u64, vote: Vote) -> Option<Name> {
        match self.votes.get_mut(&term) {
            Some(old) if old.to == vote.to => old.is_cast |= vote.is_cast,
            Some(old) if !old.is_cast => return Some(std::mem::replace(old, vote).to),
            Some(_) => {}
            None => drop(self.votes.insert(term, vote)),
        }
        window::trim(&mut self.votes, TERMS);
        None
    }

    /// Notes a vote that the node has just stored.
    pub(crate) fn note_stored_vote(&mut self, vote: (u64, Name)) {
        if self.promised.0 <= vote.0 && self.disk.as_ref().is_none_or(|it| it.term <= vote.0) {
            self.timely_votes.insert(vote);
        }
        if self.timely_votes.len() > TERMS {
            self.timely_votes.pop_first();
        }
    }

    pub(crate) fn use_voters(&mut self, new: Option<(Voters, u64)>, highest: u64) {
        if let Some((old, _)) = std::mem::replace(&mut self.voters, new) {
            self.earlier_voters.retain(|it| it.0 != old);
            self.earlier_voters.push((old, highest));
            if self.earlier_voters.len() > VOTER_SETS {
                self.forgotten_voters = Some(self.earlier_voters.remove(0).1);
            }
        }
    }

    /// It has promised nothing any more. What it decided before was decided with its old voters.
    pub(crate) fn wipe(&mut self, highest: u64) {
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
