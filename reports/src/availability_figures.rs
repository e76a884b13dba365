//! Availability figures of a run, for comparing it with another: outages and changes of leader.

use std::path::Path;

use partita_stored_run::measures::all_and_write_outages;
use partita_stored_run::timeline::Timeline;
use partita_stored_run::{LoadError, Run, load};

/// How stable the leadership of a cluster was.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Leadership {
    /// How often another leader was elected.
    pub changes: usize,
    /// The longest time without a leader, in nanoseconds.
    pub longest_without_ns: u64,
}

/// How available a cluster was.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Availability {
    /// The longest time in which clients sent requests and none succeeded, in nanoseconds.
    pub longest_without_success_ns: u64,
    /// The longest time in which no write succeeded; none if it is unknown which operations are writes.
    pub longest_without_write_ns: Option<u64>,
    /// None if the nodes do not report their roles.
    pub leadership: Option<Leadership>,
}

/// Measures the availability of a run up to `until_ns`.
pub fn availability(run: &Run, until_ns: u64) -> Availability {
    let (all, writes) = all_and_write_outages(&run.summary.checks, &run.history, until_ns, u64::MAX);
    let led = partita_stored_run::leadership::leadership(
        &run.summary,
        &run.history,
        &Timeline::of_run(run),
        until_ns,
    );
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
