//! What a run in virtual time has beyond a real one, apart from its [clock](super::clock).
//!
//! - [`departures`] are the calls that did not do what they do on Linux.
//! - [`environment`] records what the run depends on beyond its plan.
//! - [`guided_faults`] can follow the messages of Maelstrom's nodes.
//! - [`request_times`] decides when clients begin their operations.
//! - [`timed_logs`] and [`annotate_diagram`] put the nodes' log lines on the clock of the run.

pub(crate) mod annotate_diagram;
pub(crate) mod departures;
pub(crate) mod environment;
pub(crate) mod guided_faults;
pub(crate) mod request_times;
pub(crate) mod timed_logs;
