//! Former names of modules, kept so that existing programs compile.

pub use crate::input_log as steps;
