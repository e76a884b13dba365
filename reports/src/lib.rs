//! Run directory in; one offline HTML file out.
//!
//! - [`run`]: what a run directory holds: the files and their shapes; [`compression`]: its line files, plain or packed.
//! - [`load()`]: reads one, whole or half-written, and [`load_judged()`] what is not yet at hand; [`write()`] and
//!   [`write_loaded()`] also put the reports into it. Only these and [`compression`] touch
//!   the disk.
//! - [`Run::of_history`]: a history that was checked by itself, for [`html()`].
//! - [`sequence`]: message sequence diagrams of simulated runs, as SVG.
//! - [`html()`], [`text()`], [`junit()`], [`markdown()`]: the same run for a browser, a terminal, a CI system, a page
//!   that renders Markdown. [`svg()`]: the anomaly alone.
//! - `evidence`: what the nodes were at the time of an anomaly; `ledger`: what became of the items of a set or queue;
//!   `clock`: logs on the run's clock; `columns`: every operation, small enough for a page.
//!
//! The page is made of two halves: a view model that this crate computes (so that a million operations become
//! a small file), and a script in `assets/` that draws it.

mod availability;
mod columns;
pub mod compression;
mod deprecated;
mod display;
mod events;
mod evidence;
mod failover;
mod from_history;
mod headline;
mod html;
mod junit;
pub mod junit_xml;
mod leadership;
mod legacy;
mod load;
mod log_timestamps;
mod lost_items;
mod markdown;
pub mod markup;
mod op_labels;
mod roles;
pub mod run;
mod save;
pub mod sequence;
mod svg;
mod text;
mod transactions;
mod view;
mod weak_pass;

pub use availability::{Availability, Leadership, availability, leadership};
#[expect(deprecated, reason = "their released paths")]
pub use deprecated::{elected, lines, tested};
pub use failover::no_failover;
pub use html::html;
pub use junit::junit;
pub use legacy::TIME_ZERO;
pub use load::{LoadError, NodeLog, Run, history, load, load_judged};
pub use log_timestamps::logged_us;
pub use markdown::markdown;
pub use markup::escape as escaped;
pub use save::{write, write_loaded};
pub use svg::{order, svg};
pub use text::{Part, text, text_part};
