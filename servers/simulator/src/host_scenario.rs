//! The part of a scenario that only a user's host has.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What a [`Scenario`](crate::Scenario) says of a user's host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostScenario {
    /// The path of its definition, with the variant after a colon.
    pub definition: String,
    /// The value of each variable of that definition.
    pub variables: BTreeMap<String, String>,
    /// The promised longest outage in milliseconds, if an option has replaced that of the definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_outage_ms: Option<u64>,
    /// The promised level of consistency, if an option has replaced that of the definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consistency: Option<String>,
    /// Whether the recovery begins with a bare majority.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bare_majority: bool,
    /// Whether that majority has the last leader.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_leader: bool,
    /// What is wrong with the other nodes meanwhile.
    #[serde(default, skip_serializing_if = "Absence::is_cut_off")]
    pub absence: Absence,
    /// Whether an earlier run has shown that the leader is not fixed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_failover: bool,
    /// Whether a clean stop gets all the time that it needs. Otherwise the node is killed when the fault ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_stops: bool,
    /// Whether the run ends with a test of the promises about a calm cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_calmly: bool,
    /// Whether a write is slow only under a fault. Otherwise one in a hundred outlasts an election.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub steady_disks: bool,
    /// Whether the rules of version 1 hold: a paused node loses its ticks, a node that exits may lose its pending writes, and the final
    /// read does not wait.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub first_rules: bool,
    /// What its run showed when it was stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shown: Option<Shown>,
}

/// The fault of the nodes outside a bare majority.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Absence {
    /// They are cut off, or else down.
    #[default]
    CutOff,
    /// None of their writes ends.
    StuckDisk,
    /// They reach only one node of the majority.
    Bridge,
}

impl Absence {
    fn is_cut_off(&self) -> bool {
        *self == Absence::CutOff
    }
}

/// What a scenario has shown. It has no effect on a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    /// Differs if the host does anything else.
    pub fingerprint: String,
    /// The signature of the finding for which it was stored, in one line.
    pub symptom: Option<String>,
}
