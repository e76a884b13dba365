//! Former names of public items.

pub use crate::compression as lines;
