//! The processes of one life of a node, under ptrace. Only one of their threads runs at a time.
//!
//! - [`scheduler`]: which thread runs, and what happens when it stops. [`processes`]: how threads and processes begin and end.
//! - [`system_calls`]: the calls that we answer, or that wait. [`timers`] and [`timer_targets`]: those that set timers.
//! - [`descriptors`] and [`open_file`]: what each descriptor stands for. [`blocking`]: how a call on one waits.
//! - [`file_calls`] hands reads and writes, as [`messages`], to [`kernel_transfers`] or [`socket_transfers`]. Other calls on descriptors
//!   are in [`poll_calls`], [`lock_calls`], [`splice_calls`] and [`socket_options`].
//! - Only for servers: [`socket_calls`], [`machine_calls`], [`signal_files`], and [`spin`] for a thread that waits without any call.
//! - [`waits`]: what a thread waits for, and when that is over. [`state`]: the threads and processes.
//! - [`file_times`] and [`listings`]: what a server learns about its files. [`touch`]: how a call changes them.
//! - [`launch`]: the start of the first process. [`clock_page`]: how a program reads the clock without stopping.

mod blocking;
mod clock_page;
mod descriptors;
mod file_calls;
mod file_times;
mod kernel_transfers;
mod launch;
mod listings;
mod lock_calls;
mod machine_calls;
mod messages;
mod open_file;
mod poll_calls;
mod processes;
mod scheduler;
mod signal_files;
mod socket_calls;
mod socket_options;
mod socket_transfers;
mod spin;
mod splice_calls;
mod state;
mod system_calls;
#[cfg(test)]
mod tests;
mod timer_targets;
mod timers;
mod touch;
mod waits;

pub(crate) use self::state::Traced;
