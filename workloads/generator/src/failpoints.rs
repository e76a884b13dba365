//! Aims drawn faults at crash points. A failpoint such as `at any crash point during snapshot within 3s` leaves the call to the run,
//! which sees what the node does to its disk. So the same schedule suits any system.

use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::faults::PlannedFault;
use crate::possible_fault::{FaultRole, PossibleFault, with_role};
use crate::settings::{Settings, Value};
use crate::{Random, random};

/// The setting that holds a fault's failpoint.
pub const SETTING: &str = "failpoint";

/// The setting that says how a node is restarted after a failed call.
pub const THEN: &str = "then";

/// How many of five crashes come during a rewrite, if a fault can cause one. The load alone seldom reaches those crash points.
const DURING_IN_FIVE: u32 = 3;
/// A rewrite begins at once, so a crash waits only this long for one of its calls.
const REWRITE_SECONDS: u32 = 3;
/// The steps in which most systems put a snapshot in place of their state and their log. A node that lags so far writes hardly
/// anything else until then, so its calls can be counted.
pub(crate) const INSTALLING: [&str; 8] = [
    "after create",
    "before rename",
    "after rename",
    "before rename 2",
    "after rename 2",
    "after fsync",
    "after fsync 2",
    "after fsync 3",
];

/// The first steps of any catch-up: a node stores its term or epoch, mostly by a rename, and then the entries. A kill keeps what was not
/// synced, so only writes and renames lead to different states.
pub(crate) const CATCHING_UP: [&str; 6] = [
    "after write",
    "after write 2",
    "after write 3",
    "before write 3",
    "after rename",
    "after rename 2",
];

/// Whether a failpoint of a catch-up waits for a rename.
pub fn is_rename(failpoint: &str) -> bool {
    failpoint.starts_with("after rename")
}

/// Where a fault strikes. Mostly that is the crash point which the run most wants to visit, and this says what the node is doing.
#[derive(Clone, Copy)]
pub(crate) enum Aim<'a> {
    /// The node serves clients.
    Load,
    /// This fault makes it rewrite its files.
    During(&'a str),
    /// The node is about to be set up anew, as after a change of members.
    Rejoining,
    /// The node has just been cut off, or begins to catch up. That is soon over.
    InSituation,
    /// The node is about to make the fsync of this number on the first file that it writes, which is as a rule its log.
    BeforeFsync(u32),
    /// The node stores a snapshot that it gets from the leader, and makes this one of [`INSTALLING`].
    Installing(&'a str),
    /// The node returns to the others, and makes this one of [`CATCHING_UP`]. The schedule says for how long that counts.
    CatchingUp(&'a str),
}

/// Draws one of these rewrites, or plain load.
pub(crate) fn during_any<'a>(rng: &mut Random, rewrites: &[&'a PossibleFault]) -> Aim<'a> {
    let rewrite = rewrites
        .choose(rng)
        .filter(|_| rng.random_ratio(DURING_IN_FIVE, 5));
    rewrite.map_or(Aim::Load, |&rewrite| Aim::During(&rewrite.name))
}

impl Aim<'_> {
    /// The settings of a fault with this aim, as a plan stores them.
    pub(crate) fn settings(self) -> Settings {
        let text = match self {
            Aim::Load => "at any crash point".to_owned(),
            Aim::During(rewrite) => format!("at any crash point during {rewrite} within {REWRITE_SECONDS}s"),
            // The node makes its ordinary calls before it is set up anew. Without `new`, those would get every crash.
            Aim::Rejoining => "at any new crash point".to_owned(),
            // For the same reason, and as the situation is soon over.
            Aim::InSituation => "at any new crash point within 1s".to_owned(),
            Aim::Installing(call) => format!("{call} within {REWRITE_SECONDS}s"),
            Aim::CatchingUp(call) => call.to_owned(),
            Aim::BeforeFsync(number) => format!("before fsync {number} of file 1 within 1s"),
        };
        Settings::from_iter([(SETTING, Value::Text(text))])
    }
}

/// Gives a failpoint to each fault of a schedule that is good for one. `faults` describes the planned faults, in their order.
pub fn aim(seed: u64, schedule: &mut [PlannedFault], faults: &[PossibleFault]) {
    let rng = &mut random(seed, "failpoints");
    let rewrites = with_role(faults, FaultRole::Rewrite);
    // When the previous fault is healed, if that sets a node up anew.
    let mut rejoins_ms = 0;
    for (planned, fault) in schedule.iter_mut().zip(faults) {
        if fault.is(FaultRole::AtCrashPoints) {
            let mut aim = during_any(rng, &rewrites);
            let again = fault.shape(|shape| shape.hits_previous);
            if let Some(again) = again.filter(|_| planned.at_ms < rejoins_ms) {
                (planned.shape, aim) = (again.to_owned(), Aim::Rejoining);
            }
            planned.settings = aim.settings();
        }
        rejoins_ms = match fault.is(FaultRole::Rejoin) {
            true => planned.at_ms + planned.for_ms,
            false => 0,
        };
    }
}
