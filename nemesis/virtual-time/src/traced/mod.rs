//! The processes of one life of a node, under ptrace. Only one of their threads runs at a time.
//!
//! - [`scheduler`]: which thread runs, and what happens when it stops. [`processes`]: how threads and processes begin and end.
//! - [`system_calls`]: the calls that we answer, or that wait. [`file_calls`]: those on descriptors. [`timers`]: those that set timers.
//! - Only for servers: [`socket_calls`], [`machine_calls`], [`signal_files`], and [`spin`] for a thread that waits without any call.
//! - [`waits`]: what a thread waits for, and when that is over. [`state`]: the threads and processes.
//! - [`file_times`] and [`listings`]: what a server learns about its files.
//! - [`launch`]: the start of the first process. [`clock_page`]: how a program reads the clock without stopping.

mod clock_page;
mod file_calls;
mod file_times;
mod launch;
mod listings;
mod machine_calls;
mod processes;
mod scheduler;
mod signal_files;
mod socket_calls;
mod spin;
mod state;
mod system_calls;
#[cfg(test)]
mod tests;
mod timers;
mod waits;

pub(crate) use self::state::Traced;
