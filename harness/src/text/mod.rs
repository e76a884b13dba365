//! Text for people: what is printed, and the pages that are served. The forms that verdicts use too are in [`partita_judge::text`].
//!
//! - [`console`]: all terminal output passes through it, and is made safe there.
//! - [`html`]: the parts that pages share.

pub(crate) mod console;
#[cfg(test)]
pub(crate) mod documented_formats;
pub(crate) mod html;

pub(crate) use partita_judge::text::{log_templates, refusals, units};
