//! Settles who may trace a node, since a thread can have only one tracer.
//!
//! Other work that needs ptrace, such as changing clocks, comes first. Then come faults that wait for a function, and then all
//! other stalls.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use parking_lot::Mutex;

/// The right to trace the threads of one node.
#[derive(Debug, Default)]
pub(crate) struct TracerTurn {
    /// How many [`Untraced`] guards exist.
    untraced_guards: AtomicUsize,
    /// How many faults wait for a thread to enter a function.
    pub(super) awaiting_function: AtomicUsize,
    /// The fault that traces the node holds this lock.
    pub(super) tracing: Mutex<()>,
    /// Whoever changes the node's clocks holds this lock. A thread that is held at the function of an event stays held without
    /// the turn, and must not go on during such a change.
    pub(crate) changing_clocks: Mutex<()>,
}

/// A guard that keeps stalls away: until it is dropped, they trace no thread of the node that can run.
#[derive(Debug)]
pub(crate) struct Untraced(Arc<TracerTurn>);

impl TracerTurn {
    /// Makes all stalls give way, and waits until they have.
    pub(crate) fn untraced(self: &Arc<Self>) -> Untraced {
        self.untraced_guards.fetch_add(1, SeqCst);
        drop(self.tracing.lock());
        Untraced(Arc::clone(self))
    }

    /// Whether a fault may trace the node, because nothing more urgent wants to.
    pub(super) fn is_free_for(&self, awaits_function: bool) -> bool {
        self.untraced_guards.load(SeqCst) == 0
            && (awaits_function || self.awaiting_function.load(SeqCst) == 0)
    }
}

impl Drop for Untraced {
    fn drop(&mut self) {
        self.0.untraced_guards.fetch_sub(1, SeqCst);
    }
}
