//! What the lives of a run have tried beyond what its history shows.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// `lives.json`, from which a hunt takes its counts.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tried {
    pub(crate) lives: u64,
    /// How many different data directories the store has recovered from, outside lives.
    pub(crate) crash_states: u64,
    /// The same for those with a flipped bit.
    pub(crate) flipped_bits: u64,
    /// The faults of those states, and those that were aimed at a recorded call and struck.
    pub(crate) faults: BTreeSet<String>,
    /// The values with which lives began, each as `NAME=VALUE`.
    pub(crate) drawn: BTreeSet<String>,
    /// Whether a life had too much data to be recorded in full.
    #[serde(skip)]
    pub(crate) is_cut_short: bool,
    /// Each describes a state on which the store has not done the same again.
    #[serde(skip)]
    pub(crate) failed_once: Option<String>,
    #[serde(skip)]
    pub(crate) wrong_once: Option<String>,
}
