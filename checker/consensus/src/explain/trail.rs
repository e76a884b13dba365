//! Follows an acknowledged write through a trace: to its entry, to the nodes that had it, and to what removed it.
//!
//! A trace has only hashes of commands, so the link is time. A write's entry can't appear before its client has sent it, and should
//! appear before the answer. Each entry that does so is a candidate. A client's retry puts one command into several entries, of which
//! only one has to survive. So the candidates are grouped by their commands, and each command is told by its surviving entry.

use std::collections::{BTreeMap, BTreeSet};

use super::claim::{Claim, Removal};
use super::reader::{Happened, Reader};
use super::words;
use crate::event::{Content, Entry, Kind, Position};
use crate::evidence::{ACK, LOG};
use crate::transition::Transition;

/// With more candidates than these, none is followed.
const CANDIDATES_MAX: usize = 200;
/// Of what happens to an entry later, so much is told.
const LATER_MAX: usize = 10;

struct Candidate {
    entry: Entry,
    line: u64,
    holders: BTreeSet<String>,
    /// The nodes that have acknowledged it.
    vouchers: BTreeSet<String>,
    /// The nodes whose last event about its index had this entry, whether they stored, sent or applied it.
    carriers: BTreeSet<String>,
    committed: Option<(u64, Claim)>,
    at_answer: Option<[Vec<String>; 2]>,
    later: Vec<(u64, Claim)>,
}

impl Candidate {
    /// In Paxos, a later ballot proposes the same value again.
    fn is(&self, entry: &Entry, is_raft: bool) -> bool {
        entry.index == self.entry.index
            && entry.content == self.entry.content
            && (!is_raft || entry.term == self.entry.term)
    }

    fn position(&self) -> (u64, u64) {
        (self.entry.index, self.entry.term)
    }

    /// An entry that nobody has committed may be lost in any correct run.
    fn is_lost_after_commit(&self) -> bool {
        let is_loss = |it: &Claim| matches!(it, Claim::Elected { .. } | Claim::Replaced { .. });
        (self.committed.as_ref())
            .is_some_and(|(committed, _)| self.later.iter().any(|it| it.0 > *committed && is_loss(&it.1)))
    }

    fn note(&mut self, line: u64, claim: Claim) {
        let is_told = |old: &Claim| match (old, &claim) {
            (Claim::Removed { node, .. }, Claim::Removed { node: new, .. }) => node == new,
            _ => std::mem::discriminant(old) == std::mem::discriminant(&claim),
        };
        if self.later.len() < LATER_MAX && !self.later.iter().any(|it| is_told(&it.1)) {
            self.later.push((line, claim));
        }
    }

    fn remove(&mut self, line: u64, node: &str, how: Removal) {
        // A write that is still on its way to the disk is not lost by another that gets there first.
        let has_had_it =
            self.holders.remove(node) || how != Removal::Truncation && self.vouchers.contains(node);
        if has_had_it {
            self.note(
                line,
                Claim::Removed {
                    node: node.into(),
                    how,
                },
            );
        }
    }

    fn follow(
        &mut self,
        reader: &Reader,
        Happened {
            event,
            transition,
            commit,
            ..
        }: &Happened,
    ) {
        let (node, line, is_raft) = (reader.subject(event), event.line, reader.cluster.is_raft());
        let Entry { index, term, .. } = self.entry;
        // What a snapshot has is not known.
        let disk = reader.disk(&event.by).filter(|it| it.snapshot.index < index);
        if let (Some(Transition::Elected(won)), Some(disk)) = (*transition, disk)
            && is_raft
            && won > term
            && reader.cluster.has(LOG)
            && !self.holders.contains(node)
        {
            let voters = reader.voters_for(&event.by, won);
            let holders = voters
                .iter()
                .filter(|it| self.holders.contains(*it))
                .cloned()
                .collect();
            let last = (disk.last().index, disk.last().term);
            self.note(
                line,
                Claim::Elected {
                    node: node.into(),
                    term: won,
                    last,
                    voters,
                    holders,
                },
            );
        }
        let shown = event.entries().iter().find(|it| it.index == index);
        let is_own = shown.map(|it| self.is(it, is_raft));
        // An entry of an earlier term is a leftover, which ours is about to replace.
        if let Some(other) =
            shown.filter(|it| is_own == Some(false) && (it.term >= term || event.kind == Kind::Apply))
        {
            self.note(
                line,
                Claim::Replaced {
                    node: node.into(),
                    term: other.term,
                },
            );
        }
        let is_gone =
            is_own == Some(false) || reader.cluster.has(LOG) && disk.is_some_and(|it| it.at(index).is_none());
        if is_own == Some(true) {
            self.carriers.insert(node.into());
        } else if is_own == Some(false) || is_gone && matches!(event.kind, Kind::Start | Kind::Stored) {
            self.carriers.remove(node);
        }
        // A commit index says nothing of which entry it covers, once the index has had two.
        let has_rival = self.later.iter().any(|it| matches!(it.1, Claim::Replaced { .. }));
        let has_it = is_own.unwrap_or_else(|| self.carriers.contains(node) && !has_rival);
        if has_it && *commit >= index && self.at_answer.is_none() {
            self.committed
                .get_or_insert_with(|| (line, Claim::Committed { node: node.into() }));
        }
        match event.kind {
            Kind::Start | Kind::Stored if is_own == Some(true) => {
                self.holders.insert(node.into());
            }
            Kind::Start if is_gone => self.remove(line, node, Removal::Restart),
            Kind::Stored if is_gone => self.remove(line, node, Removal::Truncation),
            Kind::Wipe => self.remove(line, node, Removal::Wipe),
            Kind::Ack if event.term == Some(term) => {
                let last = event.last.map_or(0, |it| it.index);
                let first = if reader.cluster.has_free_slots() {
                    event.first.unwrap_or(last)
                } else {
                    0
                };
                self.vouchers
                    .extend((first..=last).contains(&index).then(|| node.into()));
            }
            _ => {}
        }
    }
}

/// Follows one write, line by line.
#[derive(Default)]
pub struct Trail {
    reader: Reader,
    write: std::ops::Range<u64>,
    read_ended: u64,
    read_at: Option<String>,
    applied_there: Option<(u64, Claim)>,
    candidates: Vec<Candidate>,
    has_too_many: bool,
}

impl Trail {
    /// For a write that was under way at these times, and a read that missed it. All three times must have a clock line.
    pub fn new(write: std::ops::Range<u64>, read_ended: u64, read_at: Option<&str>) -> Trail {
        Trail {
            write,
            read_ended,
            read_at: read_at.map(str::to_owned),
            ..Trail::default()
        }
    }

    /// Takes the next line, with its line break.
    pub fn line(&mut self, line: &[u8]) {
        if self.reader.time >= Some(self.read_ended) {
            return;
        }
        let happened = self.reader.line(line);
        let (reader, cluster) = (&self.reader, &self.reader.cluster);
        for it in self
            .candidates
            .iter_mut()
            .filter(|_| reader.time >= Some(self.write.end))
        {
            it.at_answer
                .get_or_insert_with(|| [&it.holders, &it.vouchers].map(|it| it.iter().cloned().collect()));
        }
        let Some(happened) = happened else { return };
        let (event, node) = (&happened.event, reader.subject(&happened.event));
        let is_under_way = reader.time.is_some_and(|it| self.write.contains(&it));
        for entry in event
            .entries()
            .iter()
            .filter(|it| is_under_way && matches!(it.content, Content::Command(_)))
        {
            // Two leaders of one term give one position two commands.
            let first = cluster.entries.contents.get(&entry.position());
            let is_new = first.is_some_and(|it| it.1 == event.line || it.0 != entry.content);
            // A later ballot of Paxos proposes old values again.
            let earlier = Position {
                term: 0,
                ..entry.position()
            }..entry.position();
            let is_adopted = !cluster.is_raft()
                && cluster
                    .entries
                    .contents
                    .range(earlier)
                    .any(|it| it.1.0 == entry.content);
            if is_new && !is_adopted && !self.candidates.iter().any(|it| it.is(entry, cluster.is_raft())) {
                self.has_too_many |= self.candidates.len() == CANDIDATES_MAX;
                self.candidates.extend((!self.has_too_many).then(|| Candidate {
                    entry: entry.clone(),
                    line: event.line,
                    holders: BTreeSet::new(),
                    vouchers: BTreeSet::new(),
                    carriers: BTreeSet::new(),
                    committed: None,
                    at_answer: None,
                    later: Vec::new(),
                }));
            }
        }
        self.candidates
            .iter_mut()
            .for_each(|it| it.follow(reader, &happened));
        if self.read_at.as_deref() == Some(node) && matches!(event.kind, Kind::Apply | Kind::Start) {
            let claim = |it: &Entry| Claim::ReaderApplied {
                node: node.into(),
                index: it.index,
            };
            self.applied_there = event.entry.as_ref().map(|it| (event.line, claim(it)));
        }
    }

    /// What the trace shows, each with the line that does so if there is one.
    pub fn claims(&self) -> Vec<(Option<u64>, Claim)> {
        if self.reader.time < Some(self.read_ended) {
            return vec![(None, Claim::Untimed)];
        }
        let commands = self.commands();
        if commands.is_empty() || self.has_too_many {
            let commands = commands.len();
            return vec![(None, Claim::Unlinked { commands })];
        }
        if let [only] = commands[..] {
            return self.claims_about(only, true);
        }
        let lost = Vec::from_iter(commands.iter().filter(|it| it.is_lost_after_commit()));
        let committed = commands.iter().filter(|it| it.committed.is_some());
        let several = Claim::Several {
            commands: commands.len(),
            committed: committed.map(|it| it.position()).collect(),
            lost: lost.len(),
        };
        let mut claims = vec![(None, several)];
        match lost.first() {
            Some(first) => claims.extend(self.claims_about(first, false)),
            None => claims.extend(self.applied_there.as_ref().map(placed)),
        }
        claims
    }

    /// For each command, the one of its entries that fared best, in the order of their positions.
    fn commands(&self) -> Vec<&Candidate> {
        let harm = |it: &Candidate| {
            (
                it.committed.is_none(),
                it.is_lost_after_commit(),
                !it.later.is_empty(),
            )
        };
        let mut by_hash = BTreeMap::new();
        for candidate in &self.candidates {
            if let Content::Command(hash) = candidate.entry.content {
                let best = by_hash.entry(hash).or_insert(candidate);
                if harm(candidate) <= harm(best) {
                    *best = candidate;
                }
            }
        }
        let mut commands = Vec::from_iter(by_hash.into_values());
        commands.sort_by_key(|it| it.position());
        commands
    }

    fn claims_about(&self, chosen: &Candidate, is_the_only: bool) -> Vec<(Option<u64>, Claim)> {
        let entry = chosen.position();
        let mut claims = vec![(Some(chosen.line), Claim::Linked { entry, is_the_only })];
        let copies = (self.candidates.iter())
            .filter(|it| it.entry.content == chosen.entry.content && it.position() != entry);
        claims.extend(copies.take(LATER_MAX).map(|it| {
            let entry = it.position();
            (Some(it.line), Claim::AlsoIn { entry })
        }));
        claims.extend(chosen.committed.as_ref().map(placed));
        let ([stored, acknowledged], cluster) =
            (chosen.at_answer.clone().unwrap_or_default(), &self.reader.cluster);
        claims.extend(
            cluster
                .has(LOG)
                .then_some((None, Claim::Stored { nodes: stored })),
        );
        claims.extend(
            cluster
                .has(ACK)
                .then_some((None, Claim::Acknowledged { nodes: acknowledged })),
        );
        claims.extend(chosen.later.iter().map(placed));
        if chosen.later.is_empty() {
            claims.push((None, Claim::Unharmed));
            claims.extend(self.applied_there.as_ref().map(placed));
        }
        claims
    }

    /// A claim in whole sentences.
    pub fn sentence(&self, claim: &Claim) -> String {
        words::claim(claim, self.reader.term_word())
    }
}

fn placed((line, claim): &(u64, Claim)) -> (Option<u64>, Claim) {
    (Some(*line), claim.clone())
}
