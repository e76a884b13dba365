//! The end of a run: its evidence is stored and judged, and what explains the verdict is saved.
//!
//! - [`teardown`] records how the nodes were found, and stops them. [`store_evidence`] stores all that was seen.
//! - [`judging`] waits for the judge, and [`last_look`] has the order of what follows the verdict.
//! - [`diagnostics`] and [`crash_choice`] keep the logs and disks that show the cause of a violation.
//! - [`conclusion`] tells the verdict, and hands the run to the [ending](crate::ending).
//! - [`after_verdict`] adds to that the [`message_diagram`] and the list of [`used_files`], and tidies up.

pub(crate) mod after_verdict;
pub(crate) mod conclusion;
pub(crate) mod crash_choice;
pub(crate) mod diagnostics;
pub(crate) mod judging;
pub(super) mod last_look;
pub(crate) mod message_diagram;
pub(super) mod store_evidence;
pub(crate) mod teardown;
pub(crate) mod used_files;
