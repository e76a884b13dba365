//! The time that a numbered request gets before it is sent again, and the count of those that were.

use std::sync::Mutex;

use tokio::time::Instant;

use super::MIN_ATTEMPT_TIME;
use crate::{Remark, lock};

/// A reply that never comes must leave time for another attempt.
pub(super) fn end_of_first_attempt(deadline: Instant) -> Instant {
    let half = deadline.saturating_duration_since(Instant::now()) / 2;
    if half > MIN_ATTEMPT_TIME {
        deadline - half
    } else {
        deadline
    }
}

/// How many requests of all clients were sent again; `None` while none has had a number.
#[derive(Default)]
pub(in crate::definition) struct Resent(Mutex<Option<u64>>);

impl Resent {
    pub(super) fn expect(&self) {
        lock(&self.0).get_or_insert(0);
    }

    pub(super) fn count(&self) {
        *lock(&self.0).get_or_insert(0) += 1;
    }

    pub(in crate::definition) fn remark(&self) -> Option<Remark> {
        lock(&self.0).map(Remark::Resent)
    }
}
