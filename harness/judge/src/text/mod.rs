//! The forms of text that verdicts and signatures are made of.
//!
//! - [`log_templates`] and [`refusals`]: what a node has said, without the parts that differ from run to run.
//! - [`units`]: durations and sizes, read and written. The parser of durations is in `partita-history`, as other crates need it too.

pub mod log_templates;
pub mod refusals;
pub mod units;
