//! Text for people: what is printed, the pages that are served, and durations and sizes.
//!
//! - [`console`]: all terminal output passes through it, and is made safe there.
//! - [`html`]: the parts that pages share.
//! - `log_templates`: a line without the parts that differ from run to run.
//! - [`units`]: durations and sizes, read and written. The parser of durations is in `partita-history`, as other crates need it too.

pub(crate) mod console;
#[cfg(test)]
pub(crate) mod documented_formats;
pub(crate) mod html;
#[cfg(target_os = "linux")]
pub(crate) mod log_templates;
pub(crate) mod refusals;
pub(crate) mod units;
