//! The search of crash points: which ones a system has, how often each was visited, and which to visit next.
//!
//! A *crash point* is a kind of call to the disk, told apart by its file and by the call before it, as in
//! `rename of MANIFEST following create of #.sst`. It has two *sides*: before the call takes effect, and after. A *visit* is a crash
//! at one side under one fault, such as `kill`. The search aims to visit both sides of every point under every fault.
//!
//! Nothing is known in advance, so the search learns while it crashes:
//!
//! 1. Before each crash, `candidates.rs` decides from the counts in this file which calls the disk may hold. It explains how.
//! 2. The disk (`disk/failpoints.rs`) counts the crash points that it sees, and holds the first call that meets the terms of a candidate.
//! 3. The fault (`fault/disk_call_trigger.rs`) strikes while the call is held. What was seen and visited is added to the counts, and
//!    the restart is searched in the same way.
//!
//! Test cases choose among the calls of a recording instead, by the `contexts.rs` that each point still lacks. For a fault of a test case
//! that waits for any crash point, `in_test_cases.rs` takes the place of the first step.
//!
//! A hunt adds up the counts of its runs, so each goes on where those before it ended.

pub(crate) mod candidates;
mod contexts;
pub(crate) mod in_test_cases;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

pub use self::contexts::Context;
use self::contexts::Contexts;
use crate::disk::{CRASH_POINTS_MAX, CrashPoint};
use crate::failpoint::Failpoint;
pub use crate::node::{Place, RecordedDisk, StateFolder};

/// The activity of a node that only serves its clients. If a fault such as `snapshot` sets it to work, the activity has that name.
pub(crate) const LOAD: &str = "load";
/// The activity of a node that recovers from a crash.
pub(crate) const RESTART: &str = "restart";

/// The activity of a node during a test case, which may be anything from a call to a clean close.
pub(crate) const TEST_CASE: &str = "life";

/// The crash points that were seen.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CrashPoints(BTreeMap<CrashPoint, Counts>);

/// What is known of one crash point. All of these add up over runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Counts {
    /// How often its call came, by the activity of the node.
    pub(crate) seen: BTreeMap<String, u64>,
    /// The visits on each side of the call, by fault.
    pub(crate) before: BTreeMap<String, u64>,
    pub(crate) after: BTreeMap<String, u64>,
    /// How long other crash points were passed over for this one in vain.
    pub(crate) awaited_ms: u64,
    #[serde(default, skip_serializing_if = "Contexts::is_empty")]
    pub(crate) contexts: Contexts,
}

impl Counts {
    pub(crate) fn visit(&mut self, fault: &str, is_after: bool) {
        let side = if is_after {
            &mut self.after
        } else {
            &mut self.before
        };
        *side.entry(fault.into()).or_default() += 1;
    }

    /// The visits before the call, and after it.
    fn visits(&self, fault: &str) -> (u64, u64) {
        let count = |side: &BTreeMap<String, u64>| side.get(fault).copied().unwrap_or(0);
        (count(&self.before), count(&self.after))
    }
}

impl CrashPoints {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether further ones are ignored.
    pub fn is_full(&self) -> bool {
        self.len() >= CRASH_POINTS_MAX
    }

    /// Whether any was seen during this fault.
    pub fn has_any_during(&self, fault: &str) -> bool {
        self.0.values().any(|counts| counts.seen.contains_key(fault))
    }

    /// Each as a failpoint names it, with the number of its sides that were visited, summed over these faults.
    pub fn sides_visited(&self, faults: &[String]) -> impl Iterator<Item = (String, usize)> {
        self.0.iter().map(|(point, counts)| {
            let sides = faults
                .iter()
                .flat_map(|fault| <[u64; 2]>::from(counts.visits(fault)));
            (point.clone().into(), sides.filter(|&visits| visits > 0).count())
        })
    }

    /// Adds what another run has counted.
    pub fn add(&mut self, other: &CrashPoints) {
        self.combine(other, u64::saturating_add);
    }

    /// Takes in a search that began from the same counts as this one, without counting those twice.
    pub fn unite(&mut self, other: &CrashPoints) {
        self.combine(other, u64::max);
    }

    fn combine(&mut self, other: &CrashPoints, both: fn(u64, u64) -> u64) {
        for (point, theirs) in &other.0 {
            self.update(point, |ours| {
                ours.awaited_ms = both(ours.awaited_ms, theirs.awaited_ms);
                ours.contexts.unite(&theirs.contexts);
                let ours = [&mut ours.seen, &mut ours.before, &mut ours.after];
                for (ours, theirs) in ours
                    .into_iter()
                    .zip([&theirs.seen, &theirs.before, &theirs.after])
                {
                    for (name, &count) in theirs {
                        let ours = ours.entry(name.clone()).or_default();
                        *ours = both(*ours, count);
                    }
                }
            });
        }
    }

    fn update(&mut self, point: &CrashPoint, change: impl FnOnce(&mut Counts)) {
        if !self.is_full() || self.0.contains_key(point) {
            change(self.0.entry(point.clone()).or_default());
        }
    }
}

/// The search in one run.
#[derive(Clone, Debug, Default)]
pub struct Search {
    /// The counts of earlier runs and of this one.
    pub all: CrashPoints,
    /// The counts of this run alone.
    pub own: CrashPoints,
    /// Where the faults struck that waited for any crash point, or for the first file, by their ids.
    pub visits: BTreeMap<u64, Visit>,
}

/// What it takes to strike at the same place again.
#[derive(Clone, Debug)]
pub struct Visit {
    /// From when calls were counted.
    pub from: Instant,
    /// How long after that the call came.
    pub waited: Duration,
    /// The failpoint that names the call.
    pub failpoint: Failpoint,
}

impl Search {
    pub(crate) fn update(&mut self, point: &CrashPoint, change: impl Fn(&mut Counts)) {
        self.all.update(point, &change);
        self.own.update(point, &change);
    }
}
