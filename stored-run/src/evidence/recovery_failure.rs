//! One way in which a cluster did not recover, and its story: where, since when, after which fault, and with which error.

use crate::groups::{named, preface};
use partita_history::{FaultEvent, FaultPhase, History, clock, printable};

/// What is said of a node that stays behind. A leader catches up with nobody: what it lacks is not coming.
pub const LAGS: &str = "has not caught up";
pub const LEADS_BEHIND: &str = "leads, but has been behind another node";

/// How many characters of a panic are quoted.
const PANIC_MAX: usize = 300;
/// Of how many disks the losses are told.
const LOSSES_MAX: usize = 3;

/// Why a cluster has not recovered. Real runs and simulations have the same causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[serde(into = "&str", try_from = "String")]
pub enum RecoveryCause {
    /// Every node denies the stream, table or queue to which writes were acknowledged.
    DataGone,
    NoLeader,
    LeaderDoesNotServe,
    /// Only a simulation tries an append while nothing else happens.
    LoneAppendUnanswered,
    /// For a system without a leader.
    NoNodeServes,
    NodeDoesNotServe,
    /// A node knows no leader or another one, or leads as well.
    LeaderNotFollowed,
    MemberNotRestored,
    /// A node lacks a member that the leader lists.
    MembersDiffer,
    StuckReplica,
}

impl RecoveryCause {
    const ALL: [Self; 10] = [
        Self::DataGone,
        Self::NoLeader,
        Self::LeaderDoesNotServe,
        Self::LoneAppendUnanswered,
        Self::NoNodeServes,
        Self::NodeDoesNotServe,
        Self::LeaderNotFollowed,
        Self::MemberNotRestored,
        Self::MembersDiffer,
        Self::StuckReplica,
    ];

    /// Stored runs and suppressions have these words, so they must not change.
    pub const fn words(self) -> &'static str {
        match self {
            Self::DataGone => "acknowledged data is gone",
            Self::NoLeader => "no node leads",
            Self::LeaderDoesNotServe => "a leader does not serve",
            Self::LoneAppendUnanswered => "a lone append is not answered",
            Self::NoNodeServes => "no node serves",
            Self::NodeDoesNotServe => "a node does not serve",
            Self::LeaderNotFollowed => "a node does not follow the leader",
            Self::MemberNotRestored => "a member is not restored",
            Self::MembersDiffer => "the nodes list different members",
            Self::StuckReplica => "a replica stays behind",
        }
    }
}

impl From<RecoveryCause> for &str {
    fn from(cause: RecoveryCause) -> Self {
        cause.words()
    }
}

impl TryFrom<String> for RecoveryCause {
    type Error = String;

    fn try_from(words: String) -> Result<Self, String> {
        let cause = Self::ALL.into_iter().find(|it| it.words() == words);
        cause.ok_or_else(|| format!("`{words}` is no cause of a failed recovery"))
    }
}

/// Something that no longer works. Times are on the run's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RecoveryFailure {
    /// Empty if it concerns no node in particular.
    pub nodes: Vec<String>,
    /// A clause that "since ..." can follow.
    pub what: String,
    /// When it last worked, if that is known.
    pub since: Option<u64>,
    /// When it was first seen not to work, if that is known.
    pub noticed: Option<u64>,
    pub error: Option<String>,
    /// Whether the node works, and only stays behind the others.
    pub is_behind: bool,
    /// A failure without one is no finding beside those that have one. Earlier versions stored none for real runs.
    #[serde(default, alias = "symptom", skip_serializing_if = "Option::is_none")]
    pub cause: Option<RecoveryCause>,
    /// The words with which the nodes most often refused, as one of them said it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// The functions that the nodes don't serve, if that is the failure.
    pub functions: Vec<String>,
    /// The Raft group, if it has a name, and then the others with such a failure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
}

impl RecoveryFailure {
    /// A failure of which only this is known.
    pub fn new(what: String) -> Self {
        RecoveryFailure {
            what,
            ..Self::default()
        }
    }

    /// A failure with this cause.
    pub fn of(cause: RecoveryCause, what: String) -> Self {
        RecoveryFailure {
            cause: Some(cause),
            is_behind: cause == RecoveryCause::StuckReplica,
            ..Self::new(what)
        }
    }

    /// Suppressions may go by it, so it does not depend on who leads.
    pub fn name(&self) -> String {
        match &self.nodes[..] {
            [node] if self.is_behind => format!("{node} {LAGS}"),
            _ => self.what.clone(),
        }
    }

    /// Adds the last panic in this end of its node's log. A Rust program may live on without the thread that did its work.
    pub fn add_panic(&mut self, log: &str) {
        let Some(thread) = log.lines().rfind(|line| line.contains(" panicked at ")) else {
            return;
        };
        let rest = &log[log.rfind(thread).unwrap_or_default()..];
        let panic = partita_target::internal::stack_trace::gist(rest).unwrap_or_else(|| thread.to_owned());
        let panic = partita_secrets::hide(&panic);
        let before = self.error.take().map_or(String::new(), |error| error + "; ");
        self.error = Some(format!("{before}its log has: {:.PANIC_MAX$}", panic.trim()));
    }

    /// The story, as a clause.
    pub fn describe(&self, history: &History) -> String {
        let mut text = preface(&self.groups) + &self.what;
        let suspect = self.suspect(history);
        // The last sign of life is often a little older than the fault.
        let since = self.since.max(self.since.and(suspect).map(|it| it.value.started));
        match (since, self.noticed) {
            (Some(since), _) => text += &format!(" since {}", clock(since, 1)),
            (None, Some(noticed)) => text += &format!(" since {} or earlier", clock(noticed, 1)),
            (None, None) => {}
        }
        if let Some(FaultEvent { f, value, .. }) = suspect {
            text += &format!(", after `{f}`");
            if !value.nodes.is_empty() {
                text += &format!(" of {}", value.nodes.join(", "));
            }
            text += &format!(" at {}", clock(value.started, 1));
        }
        if let Some(error) = &self.error {
            text += &format!(" ({})", printable(error));
        }
        if let [_, others @ ..] = &self.groups[..]
            && !others.is_empty()
        {
            text += &format!("; likewise in {}", named(others));
        }
        // Later crashes of a node that already failed explain nothing.
        text + &last_losses(history, &self.nodes, self.noticed.unwrap_or(u64::MAX), suspect)
    }

    /// The last fault that began before the failure was noticed. One that was not healed when things last worked comes first,
    /// and then one that hit the node.
    fn suspect<'a>(&self, history: &'a History) -> Option<&'a FaultEvent> {
        let noticed = self.noticed?;
        let begun = history
            .applied_faults()
            .filter(|it| it.possible().start <= noticed);
        let last = begun.max_by_key(|it| {
            let has_hit = it.event.value.nodes.iter().any(|node| self.nodes.contains(node));
            (
                Some(it.possible().end) >= self.since,
                has_hit,
                it.possible().start,
            )
        });
        last.map(|it| it.event)
    }
}

/// What these nodes (all, if there are none) lost under the last fault that cut their power and began by this time: clauses that
/// each begin with a semicolon. Empty if that was nothing. `named` is a fault that the reader was just told of.
pub fn last_losses<'h>(
    history: &'h History,
    nodes: &[String],
    by: u64,
    named: Option<&FaultEvent>,
) -> String {
    let of_nodes = |fault: &'h FaultEvent| {
        let losses = fault.value.disk_losses.iter();
        losses.filter(|loss| nodes.is_empty() || nodes.contains(&loss.node))
    };
    let is_cut = |fault: &&'h FaultEvent| fault.value.started <= by && of_nodes(fault).next().is_some();
    let Some(last) = history.faults.iter().rfind(is_cut) else {
        return String::new();
    };
    let phases = history.faults.iter().filter(|it| it.value.id == last.value.id);
    let clauses = phases.filter(is_cut).flat_map(|fault| {
        let at = clock(fault.value.started, 1);
        let when = match fault.value.phase {
            FaultPhase::Healed => format!("in a crash of the restart that began at {at}, "),
            _ if named == Some(fault) => String::new(),
            _ => format!("in the `{}` at {at}, ", fault.f),
        };
        let losses = of_nodes(fault).filter(|loss| !loss.is_empty());
        losses.map(move |loss| format!("; on {}, {when}{loss}", loss.node))
    });
    clauses.take(LOSSES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn a_panic_that_the_node_survived_is_quoted() {
        let mut failure = RecoveryFailure::new("n1 has not caught up".into());
        failure.add_panic("all is well");
        failure.add_panic("started\nthread 'wal' panicked at wal.rs:3:1:\nno room\nlater\n");
        assert_eq!(
            failure.describe(&History::default()),
            "n1 has not caught up (its log has: thread 'wal' panicked at wal.rs:3:1: no room)"
        );
    }

    #[test]
    fn the_story_names_what_the_node_lost_before_it_failed() {
        let cut = |second: u64, node: &str, path: &str| {
            let lost = serde_json::json!({"kind": "data", "path": path, "bytes": 136, "size_before": 136, "size_after": 0});
            let value = serde_json::json!({"id": second, "phase": "injected", "started": second * SECOND, "nodes": [node],
                "disk_losses": [{"node": node, "changes": [lost]}]});
            format!(
                "{}\n",
                serde_json::json!({"process": "nemesis", "type": "fault", "f": "power-cut", "value": value})
            )
        };
        let lines = [
            cut(1, "n1", "survived"),
            cut(2, "n1", "MANIFEST"),
            cut(3, "n2", "other"),
            cut(5, "n1", "LOG"),
        ];
        let history = partita_history::jsonl::read(lines.concat().as_bytes(), false).unwrap();
        let failure = RecoveryFailure {
            nodes: vec!["n1".into()],
            noticed: Some(4 * SECOND),
            ..RecoveryFailure::new("n1 is silent".into())
        };
        assert_eq!(
            failure.describe(&history),
            "n1 is silent since 4.0 s or earlier, after `power-cut` of n1 at 2.0 s; on n1, `MANIFEST` lost its 136 bytes"
        );
        assert_eq!(
            last_losses(&history, &[], 4 * SECOND, None),
            "; on n2, in the `power-cut` at 3.0 s, `other` lost its 136 bytes"
        );
    }

    #[test]
    fn the_story_names_the_fault_at_which_the_node_stopped_and_not_the_last_one() {
        let planned = [
            ("pause", "n2", 1, 2),
            ("kill", "n2", 4, 6),
            ("kill", "n3", 5, 6),
            ("stop", "n2", 8, 9),
        ];
        let faults = planned.iter().enumerate().flat_map(|(id, &(f, node, from, to))| {
            [("injected", from * SECOND), ("healed", to * SECOND)].map(|(phase, time)| {
                let value = serde_json::json!({"id": id, "phase": phase, "started": time, "nodes": [node]});
                let value = serde_json::from_value(value).unwrap();
                FaultEvent {
                    index: 0,
                    time,
                    f: f.into(),
                    value,
                }
            })
        });
        let failure = RecoveryFailure {
            groups: Vec::new(),
            is_behind: false,
            cause: None,
            refusal: None,
            functions: Vec::new(),
            nodes: vec!["n2".into()],
            what: "n2 is silent".into(),
            since: Some(4 * SECOND - SECOND / 5),
            noticed: Some(5 * SECOND),
            error: Some("a\nb".into()),
        };
        assert_eq!(
            failure.describe(&History::from_events(faults.map(partita_history::Event::Fault)).unwrap()),
            r"n2 is silent since 4.0 s, after `kill` of n2 at 4.0 s (a\nb)"
        );
    }
}
