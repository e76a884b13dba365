//! An operation as the eventual checks see it.

use std::ops::Deref;

use partita_history::{History, OpId, Operation, Outcome};

/// An operation with its number, under the model's name for its function.
#[derive(Clone, Copy)]
pub(super) struct Op<'h> {
    pub(super) id: OpId,
    pub(super) operation: Operation<'h>,
}

impl<'h> Deref for Op<'h> {
    type Target = Operation<'h>;

    fn deref(&self) -> &Operation<'h> {
        &self.operation
    }
}

impl<'h> Op<'h> {
    pub(super) fn of(history: &'h History, id: OpId) -> Op<'h> {
        let operation = history.operation(id);
        Op { id, operation }
    }

    pub(super) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }

    /// The position of its last event.
    pub(super) fn end(&self) -> u32 {
        self.completed.unwrap_or(self.invoked).position
    }

    /// The time of its last event.
    pub(super) fn end_time(&self) -> u64 {
        self.completed.unwrap_or(self.invoked).time
    }
}
