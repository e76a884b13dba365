//! The events of a history, in the order in which they happened.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Value;
use crate::disk_loss::DiskLoss;
use crate::fault_span::{DirectedLink, FaultSpan};

/// One line of a history.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A client began or ended an operation.
    Op(OpEvent),
    /// A fault entered a phase.
    Fault(FaultEvent),
    /// An event of a process that is not a client, such as Jepsen's nemesis. It does not affect verdicts.
    Other,
}

/// What a client's event says about its operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EventType {
    /// The operation began.
    Invoke,
    /// The operation happened.
    Ok,
    /// The operation certainly did not happen.
    Fail,
    /// Nobody knows whether the operation happened, or will.
    Info,
}

/// A client began or ended an operation.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct OpEvent {
    /// Position in the history.
    pub index: u64,
    /// Nanoseconds since the start of the run, on one monotonic clock; 0 where the source has no times.
    pub time: u64,
    /// The logical client. It has at most one operation open at a time, and none after an `info`.
    pub process: u64,
    /// Invocation or completion.
    #[serde(rename = "type")]
    pub kind: EventType,
    /// The function: `read`, `write`, `cas`, ...
    pub f: String,
    /// The object acted upon, where there are several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<Value>,
    /// Argument (in an invocation) or result (in a completion).
    pub value: Value,
    /// The value that a refused compare-and-set saw.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed: Option<Value>,
    /// The node that the client spoke to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Why it ended in `fail` or `info`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl OpEvent {
    /// An event with only the required fields. The others can be set afterwards.
    pub fn new(process: u64, kind: EventType, f: &str, value: impl Into<Value>) -> OpEvent {
        OpEvent {
            index: 0,
            time: 0,
            process,
            kind,
            f: f.to_owned(),
            key: None,
            value: value.into(),
            observed: None,
            node: None,
            error: None,
        }
    }
}

/// A fault entered a phase. In JSON: `process` is `"nemesis"`, `type` is `"fault"`.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultEvent {
    /// Position in the history.
    pub index: u64,
    /// Nanoseconds since the start of the run at which the phase was complete, its probe included.
    pub time: u64,
    /// The fault's name: `partition`, `kill`, `pause`, ...
    pub f: String,
    /// What happened.
    pub value: FaultValue,
}

/// The phases of a fault. Each but the first is followed by a probe, whose answer is the event's outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FaultPhase {
    /// The seeded schedule asked for it.
    Planned,
    /// The fault was applied, and probed.
    Injected,
    /// The fault was undone, and probed again.
    Healed,
}

/// What a probe found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FaultOutcome {
    /// The probe confirmed the fault, or its healing.
    #[serde(rename = "took")]
    Confirmed,
    /// The fault was not applied, for example because there was no leader to hit.
    Skipped,
    /// The fault was applied, but the probe could not confirm it.
    Uncertain,
}

/// The details of a [`FaultEvent`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FaultValue {
    /// The number of the fault in the schedule; the same in all its phases.
    #[serde(default)]
    pub id: u64,
    /// Which phase.
    pub phase: FaultPhase,
    /// What the probe found; absent in [`FaultPhase::Planned`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<FaultOutcome>,
    /// What was asked for, as text: `isolate the leader`, `a minority`, ...
    #[serde(default)]
    pub what: String,
    /// Nanoseconds since the start of the run at which applying (or undoing) began.
    #[serde(default)]
    pub started: u64,
    /// The nodes that were hit.
    #[serde(default)]
    pub nodes: Vec<String>,
    /// The role (`leader`, `follower`, ...) that each hit node had just before, as far as it was known.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<String, String>,
    /// For network faults: the directed links that were hit, each as `n1>n2`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<String>,
    /// What it did, as data. Injections have it in the histories of newer builds, and so does the healing of a fault that has missed its aim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<FaultEffect>,
    /// What the probe saw, as text.
    #[serde(default)]
    pub evidence: String,
    /// What the disks lost in this phase: an entry for each node that lost its power, even if it lost no data. The phase `healed`
    /// has the losses of crashes during the restart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disk_losses: Vec<DiskLoss>,
    /// For faults on links: the spans that ended in this phase. [`History::fault_spans`](crate::History::fault_spans) joins them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spans: Vec<FaultSpan>,
}

impl FaultValue {
    /// Whether this is the injection of a fault that was not skipped.
    pub fn has_hit(&self) -> bool {
        self.phase == FaultPhase::Injected && self.outcome != Some(FaultOutcome::Skipped)
    }

    /// Whether this is the healing of a fault whose state did not come. Such a fault has not taken effect.
    pub fn has_missed_aim(&self) -> bool {
        self.effect.as_ref().is_some_and(|it| it.has_missed_aim)
    }
}

/// What an injected fault did to the cluster. The fault reports this itself, so readers need no list of faults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FaultEffect {
    /// What happened to the nodes that were hit, to follow "n1 was": `killed`. Empty if the other members say it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub nodes_were: String,
    /// The links over which nothing arrived.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cut: Vec<DirectedLink>,
    /// Whether these links were opened and cut again all the time.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub intermittent: bool,
    /// The clocks that were changed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clocks: Vec<ClockChange>,
    /// How long it had to wait for earlier faults, once it was due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub late_ms: Option<u64>,
    /// In a healing: the fault aimed at a state, such as the installation of a snapshot, and that did not come.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_missed_aim: bool,
}

/// How a clock of a node was changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockChange {
    /// The node.
    pub node: String,
    /// `wall` or `monotonic`.
    pub clock: String,
    /// How far it was set ahead, in nanoseconds; negative: back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ahead_ns: Option<i64>,
    /// How much too fast it ran, in parts per million; negative: too slow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift_ppm: Option<i64>,
    /// The nanoseconds between two changes, if the clock changed back and forth.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every_ns: Option<u64>,
}
