//! One node of a cluster that keeps lists. The program is a host for `partita simulate`, and a real server for
//! `partita run` and `partita hunt`.
//!
//! So far it is a small Raft, without snapshots or changes of members. The comments that begin with YOUR LIBRARY say
//! what goes where. `cargo doc --open -p partita-host` describes all calls of `Io`.
//!
//! Its messages have the form of the trace's events (docs/cluster/trace.md), so each is reported as it is.

use std::collections::{BTreeMap, BTreeSet};

use partita_host::{Answer, Call, Input, Io, Lists, Node, RequestId, Role, Status};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const LOG_FILE: &str = "log";

/// An index and a term.
type Position = (usize, u64);

/// An index, a term and a command. A new leader's first entry has no command.
#[derive(Clone, Serialize, Deserialize)]
struct Entry(usize, u64, Option<String>);

impl Entry {
    fn position(&self) -> Position {
        (self.0, self.1)
    }
}

#[derive(Serialize, Deserialize)]
enum Record {
    Vote(u64, Option<u64>),
    /// They replace the log from their first index on.
    Entries(Vec<Entry>),
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "e", rename_all = "lowercase")]
enum Message {
    Ask {
        last: Position,
    },
    Grant,
    Propose {
        prev: Position,
        entries: Vec<Entry>,
        commit: usize,
    },
    Ack {
        last: usize,
    },
    Refuse {
        resend_after: usize,
    },
}

/// All that survives a crash.
struct Durable {
    term: u64,
    vote: Option<u64>,
    /// It begins with a stand-in at index 0.
    log: Vec<Entry>,
}

impl Durable {
    fn load(&mut self, record: Record) {
        match record {
            Record::Vote(term, vote) => (self.term, self.vote) = (term, vote),
            Record::Entries(entries) => {
                self.log.truncate(entries[0].0);
                self.log.extend(entries);
            }
        }
    }

    fn last(&self) -> Position {
        self.log[self.log.len() - 1].position()
    }

    fn has(&self, (index, term): Position) -> bool {
        self.log.get(index).is_some_and(|entry| entry.1 == term)
    }
}

struct Replica {
    io: Io,
    syncs: bool,
    durable: Durable,
    role: Role,
    leader: Option<u64>,
    ticks_left: u64,
    commit: usize,
    lists: Lists,
    votes: BTreeSet<u64>,
    /// Up to which index the leader has sent its log to each peer.
    sent: BTreeMap<u64, usize>,
    /// Up to which index each voter has stored the leader's log.
    matched: BTreeMap<u64, usize>,
    /// The requests that wait for an answer, by the positions of their entries.
    requests: BTreeMap<Position, RequestId>,
}

impl Node for Replica {
    // YOUR LIBRARY: list what it can do, of "voter", "learner", "demote", "remove", "transfer" and "snapshot".
    // Keep "run" only if its nodes share nothing through a `static`.
    const COMMANDS: &[&str] = &["run"];

    // YOUR LIBRARY: create its node from the stored records, with `io.id()`, `io.founders()`, `io.election_ticks()`
    // and `io.heartbeat_ticks()`. Seed it from `io.random()`, and make each of its options a variable.
    fn start(io: Io) -> Self {
        let mut durable = Durable {
            term: 0,
            vote: None,
            log: vec![Entry(0, 0, None)],
        };
        for record in io.records(LOG_FILE) {
            durable.load(serde_json::from_slice(&record).expect("a record is JSON"));
        }
        let mut start = vote_event("start", durable.term, durable.vote);
        start["entries"] = json!(durable.log[1..]);
        start["voters"] = json!(io.founders());
        start["node"] = json!(io.name());
        trace(&io, start);
        Self {
            syncs: io.is_on("sync"),
            durable,
            role: Role::Follower,
            leader: None,
            ticks_left: election_timeout(&io),
            commit: 0,
            lists: Lists::default(),
            votes: BTreeSet::new(),
            sent: BTreeMap::new(),
            matched: BTreeMap::new(),
            requests: BTreeMap::new(),
            io,
        }
    }

    // YOUR LIBRARY: give it each input, and then store, send and apply what it asks for, as `save`, `send` and
    // `commit_up_to` do. Seeds repeat only if it reads no real clock and starts no thread.
    fn step(&mut self, inputs: Vec<Input>) {
        let mut calls = Vec::new();
        for input in inputs {
            match input {
                Input::Tick => self.tick(),
                Input::Message { from, bytes } => {
                    let (term, message) = serde_json::from_slice(&bytes).expect("a message is JSON");
                    self.receive(from, term, message);
                }
                // YOUR LIBRARY: tell it of a durable write or of a new connection, if it wants to know.
                Input::Stored(_) | Input::Reconnected(_) => {}
                Input::Request(request, call) => calls.push((request, call)),
            }
        }
        // The commands of one step share a write.
        let mut commands = Vec::new();
        for (request, call) in calls {
            let index = self.durable.log.len() + commands.len();
            commands.extend(self.admit(request, call, index).map(Some));
        }
        if !commands.is_empty() {
            self.propose(commands);
        }
    }

    // YOUR LIBRARY: give its role, term and members, and how far it has applied its log. Faults aim by them.
    fn status(&self) -> Status {
        Status {
            role: self.role,
            leader: self.leader,
            term: self.durable.term,
            applied: self.commit as u64,
            checksum: self.lists.checksum(),
            voters: self.io.founders().to_vec(),
            ..Status::default()
        }
    }
}

// Inputs, storage and messages
impl Replica {
    fn tick(&mut self) {
        self.ticks_left -= 1;
        match (self.ticks_left, self.role) {
            (0, Role::Leader) => self.replicate(),
            (0, _) => self.stand(),
            _ => {}
        }
    }

    fn receive(&mut self, from: u64, term: u64, message: Message) {
        if term > self.durable.term {
            if self.role == Role::Leader {
                self.ticks_left = election_timeout(&self.io);
            }
            (self.role, self.leader) = (Role::Follower, None);
            self.save(Record::Vote(term, None));
        }
        if term < self.durable.term {
            return;
        }
        match (message, self.role) {
            (Message::Ask { last }, Role::Follower) => self.consider(from, last),
            (Message::Grant, Role::Candidate) => self.count_vote(from),
            (
                Message::Propose {
                    prev,
                    entries,
                    commit,
                },
                _,
            ) => self.follow(from, prev, entries, commit),
            (Message::Ack { last }, Role::Leader) => self.count_ack(from, last),
            (Message::Refuse { resend_after }, Role::Leader) => {
                // Several refusals may come between two heartbeats, and the one that goes back furthest counts.
                self.sent.insert(from, resend_after.min(self.sent[&from]));
            }
            _ => {}
        }
    }

    // YOUR LIBRARY: propose the command, keep `request`, and answer it when the command is applied. Answer `Fail` only
    // if the request certainly has no effect, now or later.
    fn admit(&mut self, request: RequestId, call: Call, index: usize) -> Option<String> {
        if self.role != Role::Leader {
            self.io.answer(request, Answer::fail("this node does not lead"));
            return None;
        }
        let command = match &call {
            Call::Append { key, value } => Lists::append_command(key, value),
            // A read goes through the log too, since this node may have been replaced without knowing it.
            Call::Read { key } => Lists::read_command(key),
            _ => unreachable!("`COMMANDS` lists no other call"),
        };
        if !self.syncs && matches!(call, Call::Append { .. }) {
            // This is the sample's bug: no disk has the entry yet.
            self.io.answer(request, Answer::Ok);
        } else {
            self.requests.insert((index, self.durable.term), request);
        }
        Some(String::from_utf8(command).expect("a command is text"))
    }

    /// Waits until the record is durable, since the node's next message vouches for it.
    fn save(&mut self, record: Record) {
        let write = self.io.append(LOG_FILE, json!(record).to_string().into_bytes());
        self.io.wait_for(write);
        let event = match &record {
            Record::Vote(term, vote) => vote_event("stored", *term, *vote),
            Record::Entries(entries) => json!({"e": "stored", "entries": entries}),
        };
        trace(&self.io, event);
        self.durable.load(record);
    }

    fn send(&self, to: u64, message: Message) {
        let term = self.durable.term;
        let mut event = json!(message);
        let kind = event["e"].as_str().expect("a message has a kind").to_owned();
        if !matches!(message, Message::Refuse { .. }) {
            (event["term"], event["to"]) = (json!(term), json!(to));
            trace(&self.io, event);
        }
        let bytes = json!((term, message)).to_string().into_bytes();
        self.io.send(to, kind, bytes);
    }

    fn peers(&self) -> Vec<u64> {
        let founders = self.io.founders().iter().copied();
        founders.filter(|&it| it != self.io.id()).collect()
    }

    fn majority(&self) -> usize {
        self.io.founders().len() / 2 + 1
    }
}

// Elections
impl Replica {
    fn stand(&mut self) {
        (self.role, self.leader) = (Role::Candidate, None);
        self.ticks_left = election_timeout(&self.io);
        self.save(Record::Vote(self.durable.term + 1, Some(self.io.id())));
        let last = self.durable.last();
        for peer in self.peers() {
            self.send(peer, Message::Ask { last });
        }
        self.votes.clear();
        self.count_vote(self.io.id());
    }

    fn consider(&mut self, candidate: u64, (last_index, last_term): Position) {
        let (own_index, own_term) = self.durable.last();
        let is_free = self.durable.vote.is_none_or(|it| it == candidate);
        if is_free && (last_term, last_index) >= (own_term, own_index) {
            self.ticks_left = election_timeout(&self.io);
            self.save(Record::Vote(self.durable.term, Some(candidate)));
            self.send(candidate, Message::Grant);
        }
    }

    fn count_vote(&mut self, voter: u64) {
        self.votes.insert(voter);
        if self.votes.len() >= self.majority() {
            (self.role, self.leader) = (Role::Leader, Some(self.io.id()));
            let (last, _) = self.durable.last();
            self.sent = self.peers().into_iter().map(|it| (it, last)).collect();
            self.matched = self.io.founders().iter().map(|&it| (it, 0)).collect();
            // Entries of earlier terms are committed only together with one of this term.
            self.propose(vec![None]);
        }
    }
}

// Replication
impl Replica {
    fn propose(&mut self, commands: Vec<Option<String>>) {
        let entry = |(index, command)| Entry(index, self.durable.term, command);
        let entries = (self.durable.log.len()..).zip(commands).map(entry).collect();
        self.save(Record::Entries(entries));
        self.replicate();
        self.count_ack(self.io.id(), self.durable.last().0);
    }

    fn replicate(&mut self) {
        self.ticks_left = self.io.heartbeat_ticks();
        for peer in self.peers() {
            let sent = self.sent[&peer];
            let message = Message::Propose {
                prev: self.durable.log[sent].position(),
                entries: self.durable.log[sent + 1..].to_vec(),
                commit: self.commit,
            };
            self.send(peer, message);
            self.sent.insert(peer, self.durable.last().0);
        }
    }

    fn follow(&mut self, leader: u64, prev: Position, mut entries: Vec<Entry>, commit: usize) {
        (self.role, self.leader) = (Role::Follower, Some(leader));
        self.ticks_left = election_timeout(&self.io);
        if !self.durable.has(prev) {
            // If the logs differ, they still agree on what is committed.
            let (own_last, _) = self.durable.last();
            let resend_after = if own_last < prev.0 { own_last } else { self.commit };
            return self.send(leader, Message::Refuse { resend_after });
        }
        let last = prev.0 + entries.len();
        // A late message must not cut off the entries that came after it.
        entries.retain(|it| !self.durable.has(it.position()));
        if !entries.is_empty() {
            self.save(Record::Entries(entries));
        }
        self.send(leader, Message::Ack { last });
        self.commit_up_to(commit.min(last));
    }

    fn count_ack(&mut self, voter: u64, last: usize) {
        self.matched.insert(voter, last.max(self.matched[&voter]));
        let mut indexes = Vec::from_iter(self.matched.values().copied());
        indexes.sort_unstable();
        let index = indexes[indexes.len() - self.majority()];
        if self.durable.has((index, self.durable.term)) {
            self.commit_up_to(index);
        }
    }

    fn commit_up_to(&mut self, last: usize) {
        if last <= self.commit {
            return;
        }
        let log = &self.durable.log;
        trace(&self.io, json!({"e": "commit", "last": log[last].position()}));
        for entry in &log[self.commit + 1..=last] {
            let Entry(index, _, Some(command)) = entry else {
                continue;
            };
            let answer = self.lists.apply(command.as_bytes());
            let state = self.lists.checksum();
            let event = json!({"e": "apply", "entry": entry, "after": index - 1, "state": state});
            trace(&self.io, event);
            if let Some(request) = self.requests.remove(&entry.position()) {
                self.io.answer(request, answer);
            }
        }
        self.commit = last;
    }
}

fn election_timeout(io: &Io) -> u64 {
    io.election_ticks() + io.random() % io.election_ticks()
}

/// An event with a term and its vote. The trace has an empty text for no vote.
fn vote_event(kind: &str, term: u64, vote: Option<u64>) -> Value {
    json!({"e": kind, "term": term, "vote": [term, vote.map_or(json!(""), Value::from)]})
}

fn trace(io: &Io, mut event: Value) {
    if io.traces() {
        event["n"] = json!(io.id());
        io.trace_line(event.to_string());
    }
}

fn main() {
    partita_host::main::<Replica>();
}
