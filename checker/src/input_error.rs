//! The error for a history that does not fit its model.

use std::fmt;

use partita_history::{OpId, Operation};

/// A history does not fit the model: bad input, and no verdict.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct InputError {
    /// The operation.
    pub operation: OpId,
    /// The position of its invocation in the history, from 0.
    pub position: u32,
    process: u64,
    f: Option<String>,
    message: String,
    cause: Cause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    Input,
    NotUnderstood,
    Interrupted,
}

impl InputError {
    /// Says in `message` why the operation with this index makes no sense.
    pub fn new(id: OpId, operation: &Operation, message: String) -> Self {
        InputError {
            operation: id,
            position: operation.invoked.position,
            process: operation.process,
            f: Some(operation.f.to_owned()),
            message,
            cause: Cause::Input,
        }
    }

    /// The check itself broke, at no particular operation.
    pub fn of_check(message: String) -> Self {
        InputError {
            operation: 0,
            position: 0,
            process: 0,
            f: None,
            message,
            cause: Cause::Input,
        }
    }

    pub(crate) fn not_understood(id: OpId, operation: &Operation, message: String) -> Self {
        InputError {
            cause: Cause::NotUnderstood,
            ..InputError::new(id, operation, message)
        }
    }

    /// Whether the calls made sense, but the results of some function never did. The client or the choice of model is then
    /// at fault, and the test has shown nothing.
    pub fn is_not_understood(&self) -> bool {
        self.cause == Cause::NotUnderstood
    }

    /// The caller said stop. This only unwinds a check: no public function returns it.
    pub(crate) fn interrupted() -> Self {
        InputError {
            cause: Cause::Interrupted,
            ..InputError::of_check("The time ran out before the whole history was checked.".to_owned())
        }
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.cause == Cause::Interrupted
    }
}

impl fmt::Display for InputError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(function) = &self.f {
            write!(
                f,
                "event {} (`{function}` by process {}): ",
                self.position, self.process
            )?;
        }
        f.write_str(&self.message)
    }
}
