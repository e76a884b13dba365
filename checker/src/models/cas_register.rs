//! A register with compare-and-set.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `read` | anything | the value |
//! | `write` | the value | anything |
//! | `cas` | `[from, to]`: writes `to` if the value is `from` | anything; false: it was refused, as by a `fail` |
//!
//! Each key is a register of its own. Initially it holds null, or the value that `initial` gives. A `write` or `cas` of
//! unknown outcome may have happened. A `fail` did nothing; a failed `cas` that recorded in `observed` the value that it
//! saw counts as a read. One whose error begins with `found another value` did not find `from`; if `fail` means "observed",
//! no failed `cas` did.

use super::register_common::Cell;
use crate::specification::function_names::{CAS, READ, WRITE};
use crate::specification::{Function, Model};

const FUNCTIONS: &[Function] = &[READ, WRITE, CAS];

pub(crate) const MODEL: Model = Model {
    name: "cas-register",
    summary: "one value: read, write, compare-and-set",
    specification: |options| Box::new(Cell::new("cas-register", FUNCTIONS, options)),
};
