//! Searches for a violation in real processes, by learning which faults bring new behaviour.
//!
//! A hunt is a series of episodes: short runs, each a `partita run` of its own. What an episode showed that no other did is a
//! reason to try its faults again.
//!
//! - [`templates`], [`observations`]: what an episode showed, from its run directory.
//! - [`corpus`]: what the hunt has learned; [`place`]: its directory.
//! - [`choice`]: which schedule comes next; [`opening`]: the first; [`tracks`]: when faults come in the others.
//! - [`estimate`]: what more of the same would bring.
//! - [`setting`]: what all episodes have in common, and what they may differ in.
//! - [`search`]: the episodes, until one finds a violation; [`confirm`]: how often it comes again, and the least that it needs.

pub(crate) mod choice;
pub(crate) mod confirm;
pub(crate) mod corpus;
pub(crate) mod estimate;
pub(crate) mod observations;
mod opening;
pub(crate) mod place;
pub(crate) mod search;
pub(crate) mod setting;
mod templates;
mod tracks;

use crate::plan::Options;

/// The faults to choose from: those that a correct server survives.
pub(crate) const FAULTS: &str = "hard";
/// How long the load of an episode is.
pub(crate) const EPISODE: &str = "10s";

/// The options that a hunt has if nobody gives any.
pub(crate) fn usual_options() -> Options {
    let words = ["run", "--nemesis", FAULTS, "--time-limit", EPISODE];
    Options::parse(words).unwrap_or_default()
}
