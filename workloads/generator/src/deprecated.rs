//! Earlier functions, which judge a shape by its name. Each is re-exported at the path where it was.

use crate::faults::{self, FaultKind, PlannedFault};
use crate::tracks::{self, NoTime, Track};

fn by_name(_fault: &str, shape: &str) -> bool {
    shape.contains("leader")
}

/// Whether `leader` is in the name of this shape.
#[deprecated(note = "ask `Fault::shape_facts`")]
pub fn hits_leader(shape: &str) -> bool {
    by_name("", shape)
}

/// Whether this shape is `all`.
#[deprecated(note = "ask `Fault::shape_facts`")]
pub fn hits_all(shape: &str) -> bool {
    shape == "all"
}

/// [`faults::draw`], where a shape hits the leader if `leader` is in its name.
#[deprecated(note = "use `draw`")]
pub fn schedule(seed: u64, kinds: &[FaultKind], load_ms: u64) -> Vec<PlannedFault> {
    faults::draw(seed, kinds, load_ms, &by_name)
}

/// [`tracks::draw`], where a shape hits the leader if `leader` is in its name.
#[deprecated(note = "use `draw`")]
pub fn schedule_tracks(seed: u64, tracks: &[Track]) -> Result<Vec<PlannedFault>, NoTime> {
    tracks::draw(seed, tracks, &by_name)
}
