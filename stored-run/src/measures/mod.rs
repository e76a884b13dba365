//! What a test run shows apart from whether its history fits a model. The harness bases verdicts on this, and reports
//! draw it.
//!
//! - [`count_faults`]: which faults took effect.
//! - [`outages()`] and [`OutageTracker`]: when the system did not serve, after the run and during it. [`Writes`]: which
//!   operations change something.
//! - [`Effort::strength`]: how hard a run tested, and whether a pass is weak.
//! - [`RoleChange`]: who led which term, according to the nodes' logs.

mod fault_counts;
mod mutating_functions;
mod outage_tracker;
mod outages;
mod roles_from_logs;
mod success_under_faults;
mod test_strength;

pub use fault_counts::{FaultEffects, FaultTally, count_faults};
pub use mutating_functions::Writes;
pub use outage_tracker::OutageTracker;
pub use outages::{OUTAGE_NS_MIN, Outages, all_and_write_outages, is_answer, outages};
pub use roles_from_logs::{RoleChange, is_leader};
pub use success_under_faults::nothing_succeeded_under_faults;
pub use test_strength::{Effort, Strength};
