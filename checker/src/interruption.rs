//! Lets the passes over a history give up when the caller says stop, as the searches do.

use std::cell::Cell;

use partita_history::Operation;

use crate::input_error::InputError;
use crate::specification::items_of;

/// How many operations or items are looked at between two polls. A small history thus always gets its verdict.
pub(crate) const INTERVAL: usize = 4096;

/// Polls the caller's stop as work is done.
pub(crate) struct Interruption<'a> {
    stop: &'a (dyn Fn() -> bool + Sync),
    work: Cell<usize>,
}

impl<'a> Interruption<'a> {
    pub(crate) fn new(stop: &'a (dyn Fn() -> bool + Sync)) -> Interruption<'a> {
        Interruption {
            stop,
            work: Cell::new(0),
        }
    }

    pub(crate) fn never() -> Interruption<'static> {
        Interruption::new(&|| false)
    }

    /// Counts so many operations or items.
    ///
    /// # Errors
    /// [`InputError::interrupted`], which the entry points turn into the verdict unknown.
    pub(crate) fn before(&self, work: usize) -> Result<(), InputError> {
        let work = self.work.get() + work;
        self.work.set(work % INTERVAL);
        match work >= INTERVAL && (self.stop)() {
            true => Err(InputError::interrupted()),
            false => Ok(()),
        }
    }

    /// Counts an operation, and the items of its result.
    pub(crate) fn before_operation(&self, operation: &Operation<'_>) -> Result<(), InputError> {
        self.before(1 + items_of(operation.output).len())
    }
}
