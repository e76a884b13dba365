//! Takes a run that has failed to the person who can mend the bug. As everywhere, what the commands print is in `cli`.
//!
//! - [`replay`] runs its [`stored_plan`] again. In virtual time, [`exact_replay`] shows that two runs were the same, or where they part.
//!   With other programs, it tests a [`fix`].
//! - [`replay_until`] stops it at a moment, and says what was going on.
//! - [`shrink`] finds the smallest plan, or the smallest history, that still fails.
//! - [`small_run`] keeps a run of the shrunk plan with its cause, and [`starts`] knows the options of each start in a test case.
//! - [`confirmation`] has the runs that follow a violation. Of those, [`on_ext4`] says whether a violation on strict disks needs them.
//! - [`unrecorded`] finds the failing runs that a hunt or a matrix run has lost track of.
//! - [`bug_report`] packs a page for a tracker, and an archive that repeats the run elsewhere.

pub(crate) mod bug_report;
pub(crate) mod confirmation;
pub(crate) mod exact_replay;
pub(crate) mod fix;
pub(crate) mod on_ext4;
pub(crate) mod replay;
pub(crate) mod replay_until;
pub(crate) mod shrink;
pub(crate) mod small_run;
mod starts;
pub(crate) mod stored_plan;
pub(crate) mod unrecorded;
