//! What the controller sees during a run, and remembers for the checks and the report. Nothing here decides a verdict.
//!
//! - [`recorder`] writes the history. All else that is seen goes into [`controller_observations`].
//! - Of the clients: [`service_record`], [`failed_final_reads`], [`broken_clients`].
//! - Of the nodes: [`assertions`], [`crash`], [`log_arrivals`], [`node_diagnostics`], [`work_in_flight`].
//! - Of their messages: [`traffic`], [`gossip_stats`], [`actual_message_latency`].
//! - Of the run itself: [`phase_timings`], [`lives`], [`resources`], [`impairments`].

pub(crate) mod actual_message_latency;
pub(crate) mod assertions;
pub(crate) mod broken_clients;
pub(crate) mod controller_observations;
pub(crate) mod crash;
pub(crate) mod failed_final_reads;
pub(crate) mod gossip_stats;
pub(crate) mod hits;
pub(crate) mod impairments;
pub(crate) mod lives;
mod log_arrivals;
pub(crate) mod logged_elections;
pub(crate) mod logged_errors;
pub(crate) mod node_diagnostics;
pub(crate) mod phase_timings;
pub(crate) mod recorder;
pub(crate) mod resources;
pub(crate) mod sanitizers;
pub(crate) mod service_record;
pub(crate) mod traffic;
pub(crate) mod work_in_flight;
