//! What can be measured of a run, for whoever compares it with another.

use partita_checker::run::all_and_write_outages;

use std::path::Path;

use crate::load::{LoadError, Run, load};
use crate::roles::roles;

/// How well a cluster was led, in numbers.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Leadership {
    /// How often another leader was elected.
    pub changes: usize,
    /// How long there was no leader, at the longest, in nanoseconds.
    pub longest_without_ns: u64,
}

/// How well a cluster served and was led.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Availability {
    /// The longest that clients asked and nothing succeeded, in nanoseconds.
    pub longest_without_success_ns: u64,
    /// The same of operations that change something; none where it is not known which do.
    pub longest_without_write_ns: Option<u64>,
    /// None where the nodes do not tell who leads.
    pub leadership: Option<Leadership>,
}

/// How well the cluster of a run served and was led until a time, in nanoseconds.
pub fn availability(run: &Run, until_ns: u64) -> Availability {
    let (all, writes) = all_and_write_outages(&run.summary.checks, &run.history, until_ns, u64::MAX);
    let led = crate::leadership::leadership(run, &roles(run), until_ns);
    Availability {
        longest_without_success_ns: all.longest_ns,
        longest_without_write_ns: writes.map(|writes| writes.longest_ns),
        leadership: led.map(|led| Leadership {
            changes: led.changes.len(),
            longest_without_ns: led.longest_ns(),
        }),
    }
}

/// Reads a run and returns the [`Availability::leadership`] up to `end_ns`. The number of nodes is read from the run.
///
/// # Errors
/// When the run can't be read.
pub fn leadership(directory: &Path, _nodes: usize, end_ns: u64) -> Result<Option<Leadership>, LoadError> {
    Ok(availability(&load(directory)?, end_ns).leadership)
}
