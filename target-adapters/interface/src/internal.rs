//! What Partita's own crates share. A target needs none of it, and it may change in any release.

pub mod keys;
pub mod padding;
pub mod script_modules;
pub mod stack_trace;
