//! A register: read and write.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `read` | anything | the value |
//! | `write` | the value | anything |
//!
//! Each key is a register of its own. Initially it holds null, or the value that `initial` gives. A `write` of unknown
//! outcome may have happened. A `fail` did nothing.

use super::register_common::Cell;
use crate::specification::function_names::{READ, WRITE};
use crate::specification::{Function, Model};

const FUNCTIONS: &[Function] = &[READ, WRITE];

pub(crate) const MODEL: Model = Model {
    name: "register",
    summary: "one value: read, write",
    specification: |options| Box::new(Cell::new("register", FUNCTIONS, options)),
};
