//! What clients sent and were answered, for whoever wants to see it.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Keeps nothing until it is told to.
#[derive(Debug, Default)]
pub(super) struct RequestLog {
    is_on: AtomicBool,
    /// Each as it was sent, and as it was answered.
    kept: Mutex<Vec<(String, String)>>,
}

impl RequestLog {
    pub(super) fn note(&self, exchange: impl FnOnce() -> (String, String)) {
        if self.is_on.load(Relaxed) {
            crate::lock(&self.kept).push(exchange());
        }
    }

    /// Gives those that were kept since it was last asked, and keeps those to come.
    pub(super) fn take(&self) -> Vec<(String, String)> {
        self.is_on.store(true, Relaxed);
        std::mem::take(&mut *crate::lock(&self.kept))
    }
}
