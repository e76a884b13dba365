//! What clients sent and were answered, for whoever wants to see it.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

/// Keeps nothing until it is told to.
#[derive(Debug, Default)]
pub(super) struct Exchanges {
    is_on: AtomicBool,
    /// Each as it was sent, and as it was answered.
    kept: Mutex<Vec<(String, String)>>,
}

impl Exchanges {
    pub(super) fn note(&self, exchange: impl FnOnce() -> (String, String)) {
        if self.is_on.load(Relaxed) {
            self.kept
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .push(exchange());
        }
    }

    /// Gives those that were kept since it was last asked, and keeps those to come.
    pub(super) fn take(&self) -> Vec<(String, String)> {
        self.is_on.store(true, Relaxed);
        std::mem::take(&mut *self.kept.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
