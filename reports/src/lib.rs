//! Turns a [stored run](partita_stored_run) into reports: one offline HTML file, text, Markdown, JUnit XML and SVG.
//!
//! From the bottom up:
//!
//! - A [`Report`] is a loaded run with the findings of its checks. [`write_loaded`] puts the reports into the run's directory.
//! - Analysis. [`availability()`]: how much a run shows.
//!   `anomaly_context`: the state of the nodes during an anomaly. `item_table`: the items of a set or queue.
//!   `cause`: which faults are shown to matter, and what they hit.
//! - Text. `display`, `anomaly_op_labels`, `transaction_labels`, `headline`: wording that all formats share. [`markup`]: all escaping,
//!   and the HTML document. [`junit_xml`]: the JUnit writer.
//! - Formats. [`html()`], [`text()`], [`markdown()`], [`junit()`]; [`svg()`] draws the anomaly alone, and [`sequence`] a
//!   message sequence diagram. `bug_report`: the page for an issue tracker.
//!
//! The HTML report has two halves. `view` and `columns` compute its data, so that a million operations make a small file,
//! and the script in `assets/` draws it.
//!
//! No verdict is decided here, and no fate of an item: both come from the checker.

#![expect(missing_docs, reason = "the crate is internal")]

mod anomaly_context;
mod anomaly_op_labels;
mod availability_figures;
pub mod bug_report;
pub mod cause;
mod columns;
mod display;
mod first_step;
mod headline;
mod html;
mod item_table;
mod junit;
pub mod junit_xml;
mod markdown;
pub mod markup;
mod operators_steps;
mod report;
mod run_words;
mod save_reports;
pub mod sequence;
mod svg;
mod terminal_summary;
mod transaction_labels;
mod view;

pub use anomaly_context::undelivered::undelivered_write;
pub use availability_figures::{Availability, Leadership, availability, leadership};
pub use html::html;
pub use junit::junit;
pub use markdown::markdown;
pub use report::Report;
pub use save_reports::{write, write_loaded};
pub use svg::{order, svg};
pub use terminal_summary::Screen;
pub use terminal_summary::{Part, text, text_part};
