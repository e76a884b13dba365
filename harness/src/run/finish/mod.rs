//! The end of a run: the check of the whole history, and all that is saved and explained.
//!
//! - [`offline_checker`] judges the history while [`teardown`] stops the nodes.
//! - [`explanation`] tells the story of a violation. [`evidence`] and [`crash_choice`] keep the logs and disks that show its cause.
//! - [`after_verdict`] writes the reports, with the [`message_diagram`] and the list of [`used_files`].
//! - [`judgement`] joins all results to the verdict, and [`last_look`] has the order of what follows it.

pub(crate) mod after_verdict;
pub(crate) mod crash_choice;
pub(crate) mod evidence;
pub(crate) mod explanation;
pub(super) mod judgement;
pub(super) mod last_look;
pub(crate) mod message_diagram;
pub(crate) mod offline_checker;
pub(crate) mod teardown;
pub(crate) mod used_files;
