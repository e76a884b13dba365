//! The record of the stalls of one fault on one node.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::breakpoints::Unfit;

/// A stall at a system call is listed if it lasts this long. Shorter ones are only counted.
const LISTED_FROM: Duration = Duration::from_millis(30);
/// How many stalls at system calls are listed at most.
const AT_CALLS_MAX: usize = 200;
/// How many stalls in functions are listed at most. Even brief ones matter there, and this is enough for some minutes.
const IN_FUNCTIONS_MAX: usize = 20_000;

/// A time during which one thread stands still, at a system call or in a function.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Stall {
    /// When the stall begins, counted from the start of the fault.
    pub(crate) at: Duration,
    pub(crate) length: Duration,
    /// The name of the system call. It is empty for a stall in a function.
    pub(crate) call: String,
    /// Whether the thread is held after the call has had its effect.
    pub(super) is_after: bool,
    /// The beginning of the text, if the call writes to the log.
    pub(crate) line: Option<String>,
    /// The function in which the thread has met a breakpoint.
    pub(crate) function: Option<String>,
    /// Whether this is the single stall at the fault's event.
    pub(super) is_pinned: bool,
}

impl Stall {
    /// Where the thread is held, such as `before fsync`.
    pub(super) fn place(&self) -> String {
        format!("{} {}", if self.is_after { "after" } else { "before" }, self.call)
    }
}

/// What a fault has done to the threads of a node so far.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct StallRecord {
    /// The number of all stalls, whether they are listed or not.
    pub(crate) count: u64,
    /// The evidence that the fault has taken effect: the first stall that was confirmed, or the breakpoints that were set.
    pub(crate) first: Option<String>,
    /// The stalls that are worth listing: long ones, the one at the fault's event, and all in functions.
    pub(crate) long: Vec<Stall>,
    /// How many threads the kernel still shows as traced by us once the stalls are over.
    pub(crate) still_traced: u64,
    /// The last error of ptrace.
    pub(crate) refusal: Option<String>,
    /// Why none of the node's programs can have the wanted breakpoints.
    pub(crate) unfit: Option<Unfit>,
}

impl StallRecord {
    /// Counts a stall, and lists it if it matters and the list has room.
    pub(super) fn add(&mut self, stall: Stall) {
        self.count += 1;
        let listed_max = match stall.function {
            Some(_) => IN_FUNCTIONS_MAX,
            None if stall.length >= LISTED_FROM || stall.is_pinned => AT_CALLS_MAX,
            None => return,
        };
        if self.long.len() < listed_max {
            self.long.push(stall);
        }
    }

    /// Cuts short the stalls that would last beyond `now`.
    pub(super) fn end_all(&mut self, now: Duration) {
        for stall in &mut self.long {
            stall.length = stall.length.min(now.saturating_sub(stall.at));
        }
    }
}
