//! What the controller sees during a run, and remembers for the checks and the report. Nothing here decides a verdict.
//!
//! - [`recorder`] writes the history. The steps of the run return all else that they have [`seen`], and add [`facts`] for the report.
//! - Of the clients: [`service_record`].
//! - Of the nodes: [`assertions`], [`crash`], [`empty_disk`], [`log_arrivals`], [`node_diagnostics`], and their [`traffic`].
//! - Of the run itself: [`phase_timings`], [`resources`], [`impairments`].

pub(crate) mod assertions;

pub(crate) mod crash;
pub(crate) mod empty_disk;
pub(crate) mod exits;
pub(crate) mod facts;
pub(crate) mod hits;
pub(crate) mod impairments;

mod log_arrivals;
pub(crate) mod logged_elections;
pub(crate) mod logged_errors;
pub(crate) mod node_diagnostics;
pub(crate) mod phase_timings;
pub(crate) mod recorder;
pub(crate) mod resources;
pub(crate) mod sanitizers;
pub(crate) mod seen;
pub(crate) mod service_record;
#[cfg(test)]
mod signature_tests;
pub(crate) mod traffic;
