//! The state of every node after each event of a trace. A long trace is thinned, but each frame that stays is exact.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;

use serde::Serialize;

use super::reader::{Happened, Reader};
use super::words;
use crate::event::{Kind, Name, Position, Voters};
use crate::evidence::{LOG, VOTES};
use crate::transition::Transition;

const FRAMES_MAX: usize = 8_000;
/// So many lines on both sides of a marked one are the last to be thinned.
const NEAR: u64 = 200;
/// So many stretches at the end of a log are told apart.
const RUNS_MAX: usize = 100;
/// So many entries of a node are marked as odd.
const ODD_MAX: usize = 8;

/// What is known of a node. Whatever it has not reported is `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct NodeState {
    /// Its name.
    pub node: String,
    /// The highest that its present process has shown.
    pub term: Option<u64>,
    /// What it has been in that term. A trace does not show when a leader steps down.
    pub role: Option<String>,
    /// The stored term and candidate, which is empty for nobody.
    pub vote: Option<(u64, String)>,
    /// The groups of which each needs a majority.
    pub members: Option<Vec<Vec<String>>>,
    /// The last index in its snapshot, or 0.
    pub snapshot: u64,
    /// The stored entries after that, as stretches with a first index, a last index and a term. Old ones may be joined, without a term.
    pub log: Option<Vec<(u64, u64, Option<u64>)>>,
    /// The indexes at which it has another command than the first that the trace has shown with that index and term.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub odd: Vec<u64>,
    /// The commit index.
    pub commit: Option<u64>,
    /// The index that it has applied last.
    pub applied: Option<u64>,
}

/// An event, and all nodes just after it.
#[derive(Clone, Debug, Default)]
pub struct Frame {
    /// In its file, counted from 1.
    pub line: u64,
    /// Its position among all events, counted from 1. A gap between those of two frames shows how many are left out.
    pub ordinal: u64,
    /// It happened no earlier than so many nanoseconds into the run.
    pub time: Option<u64>,
    /// Whose event it is.
    pub node: String,
    /// What follows the node's name in a sentence.
    pub what: String,
    /// The first and the last index that it is about.
    pub indexes: Option<(u64, u64)>,
    /// Whether it is more than the replication of entries, as an election or a restart is.
    pub is_notable: bool,
    /// Whether it is the arrival of a read at its node, or the answer to one.
    pub is_read: bool,
    /// Frames of the lowest rank are left out first. Each rank has half as many frames as the one below, spread evenly.
    pub rank: u32,
    /// Frames share the states that have not changed.
    pub nodes: Vec<Rc<NodeState>>,
}

/// The ranks that a frame gains if it is notable, if it is near a marked line, and if it may belong to a wrong answer.
const NOTABLE_RANKS: u32 = 8;
const NEAR_RANKS: u32 = 16;
const WRONG_ANSWER_RANKS: u32 = 24;

/// What a node's present process has shown, beside its disk.
#[derive(Default)]
struct Process {
    id: Name,
    term: Option<u64>,
    role: Option<&'static str>,
    commit: Option<u64>,
    applied: Option<u64>,
    odd: BTreeSet<Position>,
    /// It is made when a frame needs it.
    state: Option<Rc<NodeState>>,
}

impl Process {
    fn follow(
        &mut self,
        Happened {
            event,
            commit,
            transition,
            ..
        }: &Happened,
        reader: &Reader,
    ) {
        if event.kind == Kind::Start || self.id != event.by {
            *self = Process {
                id: event.by.clone(),
                ..Process::default()
            };
        }
        self.state = None;
        if event.term > self.term {
            (self.term, self.role) = (event.term, None);
        }
        self.commit = self.commit.max(Some(*commit).filter(|&it| it > 0));
        for entry in event.entries() {
            let first = reader.cluster.entries.contents.get(&entry.position());
            match first.is_some_and(|it| it.0 != entry.content && !entry.content.is_stripped_of(&it.0)) {
                true if self.odd.len() < ODD_MAX => self.odd.insert(entry.position()),
                true => false,
                false => self.odd.remove(&entry.position()),
            };
        }
        match event.kind {
            Kind::Ask if event.term == self.term => self.role = self.role.or(Some("candidate")),
            Kind::Propose if event.term == self.term => self.role = Some("leader"),
            Kind::Ack if event.term == self.term => self.role = self.role.filter(|&it| it == "leader"),
            Kind::Stored if matches!(transition, Some(Transition::Elected(_))) => self.role = Some("leader"),
            Kind::Commit => self.commit = Some(*commit),
            Kind::Apply => self.applied = event.entry.as_ref().map(|it| it.index),
            _ => {}
        }
    }

    fn describe(&self, node: &str, reader: &Reader) -> NodeState {
        let (cluster, disk) = (&reader.cluster, reader.disk(&self.id));
        let label = |it: &Name| cluster.label(it).to_owned();
        let log = disk.filter(|_| cluster.has(LOG)).map(|disk| {
            let runs = Vec::from_iter(disk.runs());
            let (old, shown) = runs.split_at(runs.len().saturating_sub(RUNS_MAX));
            let joined = old
                .first()
                .zip(old.last())
                .map(|it| (it.0.first, it.1.last, None));
            Vec::from_iter(
                joined
                    .into_iter()
                    .chain(shown.iter().map(|it| (it.first, it.last, Some(it.term)))),
            )
        });
        let vote = disk
            .filter(|_| cluster.has(VOTES))
            .and_then(|it| it.vote.as_ref());
        let groups = |voters: &Voters| voters.0.iter().map(|it| it.iter().map(label).collect()).collect();
        let is_there = |it: &&Position| log.is_none() || disk.is_some_and(|disk| disk.holds((**it).into()));
        NodeState {
            node: node.into(),
            term: self.term,
            role: self.role.map(str::to_owned),
            vote: vote.map(|it| (it.0, label(&it.1))),
            members: self.voters(reader).map(groups),
            snapshot: disk.map_or(0, |it| it.snapshot.index),
            odd: Vec::from_iter(self.odd.iter().filter(is_there).map(|it| it.index)),
            log,
            commit: self.commit,
            applied: self.applied,
        }
    }

    /// The voters that the node says it uses, unless its log has a later change that counts once it is appended.
    fn voters<'a>(&self, reader: &'a Reader) -> Option<&'a Voters> {
        let cluster = &reader.cluster;
        let said = cluster.nodes.get(&self.id)?.voters.as_ref();
        let appended = reader
            .disk(&self.id)
            .filter(|_| cluster.is_raft() && !cluster.entries.has_applied_changes)
            .and_then(|it| cluster.entries.change_at(it.last()))
            .filter(|change| said.is_none_or(|it| it.1 < change.at.index));
        appended.map(|it| &it.voters).or(said.map(|it| &it.0))
    }
}

/// Makes the frames of a trace, line by line and with bounded memory.
#[derive(Default)]
pub struct Frames {
    /// In the order of the trace.
    pub kept: Vec<Frame>,
    events: u64,
    /// How many of the events were no part of a read.
    others: u64,
    reader: Reader,
    marked: BTreeSet<u64>,
    wrong_answers: Vec<(String, Range<u64>)>,
    lowest_rank: u32,
    processes: BTreeMap<String, Process>,
}

impl Frames {
    /// The frames of the `marked` lines get the rank `u32::MAX`. Each of the `wrong_answers` is a node and the time in which it worked
    /// on that answer. Its reads in that time are the last of the others to be left out.
    pub fn marking(marked: BTreeSet<u64>, wrong_answers: Vec<(String, Range<u64>)>) -> Frames {
        Frames {
            marked,
            wrong_answers,
            ..Frames::default()
        }
    }

    /// Takes the next line, with its line break.
    pub fn line(&mut self, line: &[u8]) {
        let evidence = self.reader.cluster.evidence;
        let Some(happened) = self.reader.line(line) else {
            return;
        };
        let (reader, event) = (&self.reader, &happened.event);
        let node = reader.subject(event).to_owned();
        match event.kind {
            Kind::Launch | Kind::Wipe => {
                self.processes.entry(node.clone()).and_modify(|it| {
                    *it = Process {
                        id: it.id.clone(),
                        ..Process::default()
                    }
                });
            }
            _ => self
                .processes
                .entry(node.clone())
                .or_default()
                .follow(&happened, reader),
        }
        if matches!(event.kind, Kind::Start | Kind::Wipe) || reader.cluster.evidence != evidence {
            // A start tells a name that the others' votes and members have, and a wipe may concern any node without one.
            // The first event of a kind shows that all nodes report it.
            self.processes.values_mut().for_each(|it| it.state = None);
        }
        let is_near = self
            .marked
            .range(event.line.saturating_sub(NEAR)..=event.line + NEAR)
            .next()
            .is_some();
        let is_of_read = matches!(event.kind, Kind::Read | Kind::Follow | Kind::Serve);
        let is_of_wrong_answer = matches!(event.kind, Kind::Read | Kind::Serve)
            && (self.wrong_answers.iter())
                .any(|(by, during)| *by == node && reader.time.is_some_and(|it| during.contains(&it)));
        self.events += 1;
        self.others += u64::from(!is_of_read);
        // A node that is cut off asks for votes without end.
        let is_notable = matches!(event.kind, Kind::Start | Kind::Wipe)
            || happened
                .transition
                .is_some_and(|it| !matches!(it, Transition::Candidate(_)))
            || event.kind == Kind::Propose && event.snapshot.is_some();
        let rank = match self.marked.contains(&event.line) {
            true => u32::MAX,
            false if is_of_wrong_answer => self.events.trailing_zeros() + WRONG_ANSWER_RANKS,
            false if is_near => {
                self.events.trailing_zeros() + NEAR_RANKS + NOTABLE_RANKS * u32::from(is_notable)
            }
            // Reads change no log, and would crowd out the events that do.
            false if is_of_read => 0,
            false => 1 + self.others.trailing_zeros() + NOTABLE_RANKS * u32::from(is_notable),
        };
        if rank < self.lowest_rank {
            return;
        }
        let nodes = self.processes.iter_mut().map(|(name, it)| {
            let state = it
                .state
                .take()
                .unwrap_or_else(|| Rc::new(it.describe(name, reader)));
            Rc::clone(it.state.insert(state))
        });
        let entries = event
            .entries()
            .first()
            .zip(event.entries().last())
            .filter(|_| event.kind != Kind::Start);
        let named = event
            .last
            .map(|it| it.index)
            .or(event.snapshot.map(|it| it.index));
        self.kept.push(Frame {
            line: event.line,
            ordinal: self.events,
            time: reader.time,
            node,
            what: words::event(reader, &happened, line),
            indexes: entries
                .map(|it| (it.0.index, it.1.index))
                .or(named.map(|it| (it, it))),
            is_notable,
            is_read: matches!(event.kind, Kind::Read | Kind::Serve),
            rank,
            nodes: nodes.collect(),
        });
        while self.kept.len() > FRAMES_MAX + self.marked.len() {
            self.lowest_rank += 1;
            self.kept.retain(|it| it.rank >= self.lowest_rank);
        }
    }

    /// `term`, or `ballot` in Paxos.
    pub fn term_word(&self) -> &'static str {
        self.reader.term_word()
    }

    /// The line that could not be read, before which the frames end.
    pub fn malformed(&self) -> Option<u64> {
        self.reader.malformed
    }
}
