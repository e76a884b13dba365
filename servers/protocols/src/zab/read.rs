//! Linearizable reads without a transaction (SYNC).
//!
//! A leader may have been replaced without knowing it. So, before it serves a read from its own state, it makes sure
//! that it led after the read came: it pings all, and waits until a quorum has answered that very round. A node that
//! answers has promised no later epoch by then; so no later leader had a quorum of promises, and none had committed
//! anything. Reads that come during a round share the next.
//!
//! A follower serves reads, too: it asks its leader how far it must have applied (SYNC), the leader confirms
//! that it leads in the same way and names the last committed transaction, and the follower serves the read
//! when it has applied that one.
//!
//! That is more than ZooKeeper's `sync`, which the leader answers without asking anyone, so that one that has
//! been replaced may answer it (ZOOKEEPER-1675, "make sync a quorum operation").

use super::defects;
use super::leader::Phase;
use super::message::Body;
use super::node::{Effects, State, Zab};
use super::zxid::Zxid;
use crate::common::{refusal, refuse};
use crate::config::NodeId;
use crate::protocol::{Effect, Query, RequestId};

/// A read that waits for a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PendingRead {
    /// A client of the leader's own.
    Client(RequestId),
    /// A follower, with all that it has asked up to this number.
    Follower { node: NodeId, number: u64 },
}

impl PendingRead {
    pub(super) fn client(self) -> Option<RequestId> {
        match self {
            PendingRead::Client(request) => Some(request),
            PendingRead::Follower { .. } => None,
        }
    }
}

/// The reads that a follower has not answered.
#[derive(Debug, Default)]
pub(super) struct FollowerReads {
    /// The reads that wait for the leader's answer, each with the number of its question.
    asked: Vec<(u64, RequestId)>,
    /// The reads that wait until a transaction is applied, each with that transaction.
    applying: Vec<(Zxid, RequestId)>,
}

impl FollowerReads {
    /// The last question, if there is one without an answer.
    pub(super) fn unanswered(&self) -> Option<u64> {
        self.asked.last().map(|(number, _)| *number)
    }

    pub(super) fn abandon(self, effects: &mut Effects) {
        let asked = self.asked.into_iter().map(|(_, request)| request);
        let applying = self.applying.into_iter().map(|(_, request)| request);
        effects.extend(asked.chain(applying).map(refusal));
    }
}

impl Zab {
    pub(super) fn read(&mut self, queries: Vec<Query>, effects: &mut Effects) {
        let requests = queries.into_iter().map(|query| query.request);
        let leader = self.leader();
        match &mut self.state {
            State::Leading(leading) if leading.phase == Phase::Broadcast => {
                leading.reads.waiting.extend(requests.map(PendingRead::Client));
                self.begin_read_round(effects);
            }
            State::Following(following) if following.established => {
                if self.config.has(&defects::LOCAL_READS) {
                    effects.extend(requests.map(Effect::ReadReady));
                    return;
                }
                self.syncs += 1;
                let number = self.syncs;
                following
                    .reads
                    .asked
                    .extend(requests.map(|request| (number, request)));
                let leader = following.leader;
                self.send(leader, Body::Sync { number }, effects);
            }
            _ => refuse(requests, leader, effects),
        }
    }

    /// A follower asks how far it must have applied.
    pub(super) fn synced_asked(&mut self, node: NodeId, number: u64, effects: &mut Effects) {
        if let State::Leading(leading) = &mut self.state
            && leading.phase == Phase::Broadcast
        {
            // One place a follower: its later questions cover its earlier ones.
            let same = |reader: &PendingRead| matches!(reader, PendingRead::Follower { node: of, .. } if *of == node);
            leading.reads.waiting.retain(|reader| !same(reader));
            leading.reads.waiting.push(PendingRead::Follower { node, number });
            self.begin_read_round(effects);
        }
    }

    /// Begins a round for the reads that wait, unless one is under way.
    pub(super) fn begin_read_round(&mut self, effects: &mut Effects) {
        let State::Leading(leading) = &mut self.state else {
            return;
        };
        if leading.phase == Phase::Broadcast && leading.reads.begin_batch() {
            leading.reads.next_round();
            self.send_pings(effects);
            self.answer_reads(effects);
        }
    }

    /// Answers the reads whose round a quorum has answered. What was committed when they came was applied in
    /// the same step, so the state is there already.
    pub(super) fn answer_reads(&mut self, effects: &mut Effects) {
        let me = self.config.me;
        let State::Leading(leading) = &self.state else {
            return;
        };
        let Some(round) = leading.reads.awaited() else {
            return;
        };
        let answered = |node| {
            let peer = leading.peers.get(&node);
            node == me || peer.is_some_and(|peer| peer.round >= round)
        };
        let confirmed = self.ensemble().is_quorum(answered);
        let confirmed = self.config.bug(&defects::LOCAL_SYNC, confirmed, || true);
        if !confirmed {
            return;
        }
        let Some((leading, source)) = self.leading() else {
            return;
        };
        let commit = source.commit;
        for reader in leading.reads.take_batch() {
            match reader {
                PendingRead::Client(request) => effects.push(Effect::ReadReady(request)),
                PendingRead::Follower { node, number } => {
                    source.send(node, Body::Synced { number, commit }, effects);
                }
            }
        }
        self.begin_read_round(effects);
    }

    /// The leader answers the SYNCs up to this number with the zxid that the follower must have applied.
    pub(super) fn handle_synced(&mut self, number: u64, commit: Zxid, effects: &mut Effects) {
        let State::Following(following) = &mut self.state else {
            return;
        };
        let reads = &mut following.reads;
        // An answer to a question from before a restart says nothing about today's reads, however large its number.
        let last = reads.asked.iter().rposition(|(asked, _)| *asked == number);
        let answered = last.map_or(0, |last| last + 1);
        let requests = reads
            .asked
            .drain(..answered)
            .map(|(_, request)| (commit, request));
        reads.applying.extend(requests);
        self.handle_commit(commit, effects);
    }

    /// Serves the reads whose transactions are now applied.
    pub(super) fn answer_synced(&mut self, effects: &mut Effects) {
        let Some(applied) = self.history.zxid_at(self.applied) else {
            return;
        };
        let State::Following(following) = &mut self.state else {
            return;
        };
        following.reads.applying.retain(|&(wanted, request)| {
            let ready = wanted <= applied;
            if ready {
                effects.push(Effect::ReadReady(request));
            }
            !ready
        });
    }
}
