//! Records the requests and responses of a definition's clients, for `partita check-target`.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// A log of requests that records nothing before the first call of `take`.
#[derive(Debug, Default)]
pub(super) struct RequestLog {
    is_on: AtomicBool,
    /// Pairs of a request and its response.
    kept: Mutex<Vec<(String, String)>>,
}

impl RequestLog {
    pub(super) fn note(&self, exchange: impl FnOnce() -> (String, String)) {
        if self.is_on.load(Relaxed) {
            let hidden = <[String; 2]>::from(exchange()).map(|it| partita_secrets::hide(&it).into_owned());
            crate::lock(&self.kept).push(hidden.into());
        }
    }

    /// Returns the pairs recorded since the last call, and turns recording on.
    pub(super) fn take(&self) -> Vec<(String, String)> {
        self.is_on.store(true, Relaxed);
        std::mem::take(&mut *crate::lock(&self.kept))
    }
}
