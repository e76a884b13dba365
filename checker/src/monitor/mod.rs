//! Monitors: near-linear algorithms for special cases of linearizability (docs/algorithms.md).
//!
//! A monitor states its precondition and never guesses: where that does not hold it says so, and the search
//! decides. A pass comes with a linearization, a failure with a few operations that have none. The answer is
//! that of the search in every case (and is compared with it in tests).
//!
//! To add one, write a file here that implements [`Monitor`], and name it in `crate::registry`.

pub(crate) mod collection;
pub(crate) mod counter;
pub(crate) mod frontier;
pub(crate) mod grow_only;
pub(crate) mod kv;
mod list_with_duplicates;
pub(crate) mod lock;
mod order_by_level;
pub(crate) mod register;
pub(crate) mod set;
pub(crate) mod sweep;
pub(crate) mod sweep_adapter;
pub(crate) mod tagged_register;
mod two_state_sweep;
pub(crate) mod versioned;

use partita_history::{History, OpId};

use crate::interruption::Interruption;
use crate::specification::Specification;
use crate::subhistory::{Classes, Entry};

/// Why neither monitor of counters applies.
const NOT_BY_ONE: &str = "the counter is changed by other amounts than one";

/// What a monitor says of some operations; they are named by their indices.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MonitorResult {
    /// A linearization: all completed operations, and the pending ones that must have happened.
    Pass(Vec<u32>),
    /// In the order of their invocations, a few that have no linearization even by themselves, for a reason that
    /// holds for the whole as well.
    Fail(Vec<u32>),
    /// The precondition does not hold; why not, as the end of a sentence that begins with "because".
    NotApplicable(&'static str),
}

/// Judges operations on one object.
pub(crate) trait Monitor: Send + Sync {
    /// Judges some of the object's operations, in the order of their invocations. If it applies to them, it mostly
    /// applies to every part of them, whichever of them are pending. The exceptions are collections
    /// (`collection::crashed_removals`), and monitors that guess an order.
    fn judge(&self, entries: &[Entry]) -> MonitorResult;
}

/// Makes the monitor of an object whose operations are of these classes, if it can judge any of them.
pub(crate) type MakeMonitor = fn(&Classes, &dyn Specification) -> Option<Box<dyn Monitor>>;

/// Finds a linearization of these operations on one key, as a monitor would, without keeping their classes. Also
/// returns how many of them say something about the object. None says nothing.
pub(crate) type InOnePass =
    fn(&History, &[OpId], &dyn Specification, &Interruption<'_>) -> Option<(usize, Vec<OpId>)>;

/// Why a monitor returns no linearization.
pub(crate) enum Failure {
    /// There is none, for these operations and what they depend on.
    Violation(Vec<u32>),
    NotApplicable(&'static str),
}
