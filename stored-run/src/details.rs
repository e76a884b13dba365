//! What the judge has worked out on its way to a verdict, for reports and hunts. Times are on the run's clock.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use partita_checker::Verdict;
use serde::{Deserialize, Serialize};

use crate::Site;
use crate::groups::{if_named, named};
use crate::node_record::{Event, NodeRecord};

/// The member `details` of `verdict.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Details {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas_differ_since: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub broken_invariants: Vec<BrokenInvariant>,
    /// By the name of a check: its first violation, unless that is a crash, a logged error or a broken invariant.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sites: BTreeMap<String, Site>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traced: Option<Traced>,
    #[serde(skip_serializing_if = "ReachedGroups::is_empty")]
    pub groups: ReachedGroups,
    /// By check and by Raft group, if the check judges groups apart.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub by_group: BTreeMap<String, BTreeMap<String, Verdict>>,
    /// `None` for a system without majorities.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outages: Option<LongestOutages>,
}

impl Details {
    pub fn is_empty(&self) -> bool {
        *self == Details::default()
    }

    pub fn longest_outage(&self) -> Option<&Range<u64>> {
        self.outages.as_ref()?.longest_outage.as_ref()
    }
}

/// The longest times in which a healthy majority did not serve.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LongestOutages {
    pub longest_outage: Option<Range<u64>>,
    /// The longest outage that began under each fault or just after it, and under no fault of another name.
    pub by_fault: BTreeMap<String, u64>,
}

/// The named groups of one run, or of several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReachedGroups {
    pub all: BTreeSet<String>,
    /// The groups whose position rose by more than their elections explain.
    pub written: BTreeSet<String>,
    /// The groups that a fault has drawn.
    pub drawn: BTreeSet<String>,
}

/// What the trace has shown after the cluster's first election. A count is `None` if the trace lacks its events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traced {
    pub elections: Option<u64>,
    /// The times at which several nodes stood before one of them had won.
    pub contested_elections: Option<u64>,
    pub truncations: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenInvariant {
    pub name: String,
    pub story: String,
    /// The lines of the trace that show it.
    #[serde(default)]
    pub lines: Vec<u64>,
    #[serde(default)]
    pub site: Site,
}

impl ReachedGroups {
    pub fn note(&mut self, part: &NodeRecord) {
        let statuses = part.entries.iter().filter_map(|it| match &it.event {
            Event::Status(status) => Some((status.applied, status.term)),
            _ => None,
        });
        // A follower may lag behind the entries of the start.
        let first = statuses
            .clone()
            .take(part.header.nodes.len())
            .max()
            .unwrap_or_default();
        let last = statuses.max().unwrap_or_default();
        self.all.extend(if_named(&part.header.group));
        if last.0 - first.0 > last.1.saturating_sub(first.1) {
            self.written.extend(if_named(&part.header.group));
        }
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn add(&mut self, other: ReachedGroups) {
        self.all.extend(other.all);
        self.written.extend(other.written);
        self.drawn.extend(other.drawn);
    }

    /// What a pass does not cover, as a clause.
    pub fn gap(&self) -> Option<String> {
        let idle = Vec::from_iter(self.all.difference(&self.written));
        match self.written.is_empty() {
            _ if idle.is_empty() => None,
            true => Some("whether the writes reached every group, since no position rose; see `position` under [status]".into()),
            false => Some(format!(
                "{}, which got no write, by the positions in the statuses; a higher --key-count may reach more",
                named(idle)
            )),
        }
    }
}
