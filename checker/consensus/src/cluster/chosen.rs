//! The slots that Sequence Paxos has chosen, whether or not any node knows that: a majority has stored them in one ballot.

use std::collections::BTreeMap;

use super::Cluster;
use crate::disk::Disk;
use crate::event::{Content, Name};
use crate::window::{self, ENTRIES};

#[derive(Debug)]
pub(crate) struct Choice {
    pub(crate) content: Content,
    pub(crate) ballot: u64,
    /// The write that completed the majority.
    pub(crate) line: u64,
}

pub(crate) type Chosen = BTreeMap<u64, Choice>;

impl Cluster {
    pub(crate) fn content_on(&self, disk: &Disk, slot: u64) -> Option<&Content> {
        let at = disk.at(slot).filter(|_| slot > disk.snapshot.index)?;
        Some(&self.entries.contents.get(&at)?.0)
    }

    /// The slot's choice, if that was made before this ballot. Every leader from this ballot on then has it.
    pub(crate) fn chosen_before(&self, ballot: u64, slot: u64) -> Option<&Choice> {
        self.chosen.get(&slot).filter(|it| it.ballot < ballot)
    }

    /// Notes what a write has chosen. `disk` is the writer's, after it.
    pub(crate) fn learn_choices(&mut self, disk: &Disk, line: u64) {
        let ballot = disk.ballot();
        let known = self.chosen.last_key_value().map_or(0, |it| *it.0);
        for slot in (known.max(disk.snapshot.index)..disk.last().index).map(|it| it + 1) {
            let Some(content) = self
                .content_on(disk, slot)
                .filter(|_| self.is_chosen(ballot, slot))
            else {
                break;
            };
            let choice = Choice {
                content: content.clone(),
                ballot,
                line,
            };
            self.chosen.insert(slot, choice);
        }
        window::trim(&mut self.chosen, ENTRIES);
    }

    fn is_chosen(&self, ballot: u64, slot: u64) -> bool {
        let (Some(term), Some((voters, _))) = (self.terms.get(&ballot), self.voters_of_slot(slot)) else {
            return false;
        };
        voters.have_quorum(|name: &Name| term.stored.get(name).is_some_and(|it| it.0 >= slot))
    }
}
