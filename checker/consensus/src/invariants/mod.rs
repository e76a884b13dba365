//! The invariants. Each is a function of one event and of all that came before it.

mod applied_in_order;
mod candidate_knows_members;
mod commit_before_change;
mod commit_needs_quorum;
mod durable_first;
mod leader_completeness;
mod leader_needs_quorum;
mod log_matching;
mod no_later_term;
mod one_change_at_a_time;
mod one_leader;
mod one_vote;
mod promise_kept;
mod quorums_meet;
mod read_needs_quorum;
mod read_up_to_date;
pub(crate) mod rising_commits;
pub(crate) mod rising_terms;
mod same_entries;
mod same_members;
mod same_state;
mod vote_up_to_date;
mod vote_was_asked;

use crate::cluster::{Cluster, Effect, Term};
use crate::entries::Change;
use crate::event::{Content, Event, Kind, Position};
use crate::evidence::TraceEvidence;
use crate::node::Node;

/// If one event breaks several, the earlier one here is told first.
pub(crate) const ALL: &[Invariant] = &[
    one_leader::INVARIANT,
    one_vote::INVARIANT,
    rising_terms::INVARIANT,
    rising_commits::INVARIANT,
    durable_first::INVARIANT,
    promise_kept::INVARIANT,
    vote_up_to_date::INVARIANT,
    vote_was_asked::INVARIANT,
    candidate_knows_members::INVARIANT,
    leader_needs_quorum::INVARIANT,
    leader_completeness::INVARIANT,
    no_later_term::INVARIANT,
    log_matching::INVARIANT,
    commit_needs_quorum::INVARIANT,
    one_change_at_a_time::INVARIANT,
    quorums_meet::INVARIANT,
    commit_before_change::INVARIANT,
    same_entries::INVARIANT,
    applied_in_order::INVARIANT,
    same_state::INVARIANT,
    same_members::INVARIANT,
    read_needs_quorum::INVARIANT,
    read_up_to_date::INVARIANT,
    read_up_to_date::WITH_LEASE,
];

pub(crate) struct Invariant {
    pub(crate) name: &'static str,
    /// It is said to hold only if the trace has one of these sets. With less, it may still find something.
    needs: &'static [TraceEvidence],
    in_paxos: InPaxos,
    pub(crate) start: fn() -> Check,
}

/// What becomes of an invariant in Multi-Paxos and Sequence Paxos.
enum InPaxos {
    Same,
    /// It rests on other evidence.
    Needs(&'static [TraceEvidence]),
    /// That evidence differs between the two.
    NeedsEach {
        multi: &'static [TraceEvidence],
        sequence: &'static [TraceEvidence],
    },
    /// It is no rule of these protocols.
    Void,
}

impl Invariant {
    pub(crate) fn needs(&self, cluster: &Cluster) -> &'static [TraceEvidence] {
        match self.in_paxos {
            InPaxos::Needs(needs) if !cluster.is_raft() => needs,
            InPaxos::NeedsEach { multi, .. } if cluster.has_free_slots() => multi,
            InPaxos::NeedsEach { sequence, .. } if !cluster.is_raft() => sequence,
            _ => self.needs,
        }
    }

    pub(crate) fn applies(&self, cluster: &Cluster) -> bool {
        cluster.is_raft() || !matches!(self.in_paxos, InPaxos::Void)
    }
}

pub(crate) type Check = Box<dyn FnMut(&NodeStep<'_>) -> Option<Breach> + Send>;

pub(crate) struct NodeStep<'a> {
    pub(crate) cluster: &'a Cluster,
    /// The event's node, as it was before.
    pub(crate) node: &'a Node,
    pub(crate) event: &'a Event,
    pub(crate) effect: &'a Effect,
}

impl NodeStep<'_> {
    /// The term whose first step as a leader this is.
    fn won_term(&self) -> Option<(u64, &Term)> {
        let number = self.effect.leads?;
        let term = self.cluster.terms.get(&number)?;
        (term.leader.as_ref()?.1 == self.event.line).then_some((number, term))
    }

    /// The end of the log with which the node has won this term, after it had `asked` for votes. A node that has lost the term in a
    /// crash may stand in it again with a newer log, and as a sole voter it then asks nobody.
    fn winning_log(&self, term: u64, asked: Position) -> Position {
        let parent = self.cluster.entries.branches.get(&term).and_then(|it| it.parent);
        let is_newer = |it: &Position| it.term < term && it.recency() > asked.recency();
        parent.or(self.event.prev).filter(is_newer).unwrap_or(asked)
    }

    /// The changes of members among the entries that the event stores, sends or applies.
    fn changes(&self) -> impl Iterator<Item = &Change> {
        let entries = self.effect.links(self.event).map(|it| it.1);
        let own =
            entries.filter(|it| matches!(it.content, Content::Voters(_)) && self.event.kind != Kind::Start);
        own.filter_map(|it| self.cluster.entries.change_at(it.position()))
    }
}

pub(crate) struct Breach {
    /// What the event's node did. Its name goes before this.
    pub(crate) what: String,
    /// The earlier lines that show it.
    pub(crate) lines: Vec<u64>,
    /// The kinds of which an event could have excused it.
    pub(crate) needs: TraceEvidence,
    /// If a correct design may take this step: on what condition. The verdict is then unknown, unless the trace allows the step.
    pub(crate) safe_if: Option<&'static str>,
}

impl Breach {
    fn new(what: String, lines: impl IntoIterator<Item = u64>) -> Breach {
        Breach {
            what,
            lines: lines.into_iter().collect(),
            needs: 0,
            safe_if: None,
        }
    }

    fn safe_if(self, condition: Option<&'static str>) -> Breach {
        Breach {
            safe_if: condition,
            ..self
        }
    }

    fn needing(self, evidence: TraceEvidence) -> Breach {
        Breach {
            needs: self.needs | evidence,
            ..self
        }
    }
}
