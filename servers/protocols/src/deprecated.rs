//! Former names of modules, kept so that existing programs compile.

pub use crate::{input_log as steps, registry as kind, snapshot_transfer as transfer};
