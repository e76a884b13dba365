//! Monitors: near-linear algorithms for special cases of linearizability (docs/internals/algorithms.md).
//!
//! In general, finding an order of the operations takes a search. But often the results give the order away: if each value is written
//! only once, a read names the write that it saw. A monitor uses such a precondition. Where that does not hold it says so, and the
//! engine goes on to its other algorithms. A pass comes with a linearization, a failure with a few operations that have none. A
//! monitor may guess in order to find a linearization, but a failure never rests on a guess. So where it answers, it agrees with
//! the search, and tests compare them.
//!
//! | idea | monitors |
//! |---|---|
//! | a value is current for one stretch of time, and these must not overlap | [`register`]; [`kv`] and [`tagged_register`] translate into it |
//! | results number the states, and the numbers must rise with time ([`order_by_level`]) | [`versioned`], [`grow_only`] |
//! | change the state only when a return forces it ([`sweep`]) | [`counter`], [`lock`], [`set`], [`list_with_duplicates`] |
//! | an item is certainly present for some time, and is then in the way of others | [`collection`] |
//!
//! Some words are used throughout. An *entry* is an operation on the key. Entries of one *class* have the same function, argument and
//! result. An *observer* changes nothing. A *pending* or *crashed* operation has an unknown outcome: it may take effect at any time
//! after its invocation, or never. A *core* is the few operations that show a violation.
//!
//! To add a monitor, write a file here that implements [`Monitor`], and name it in `crate::registry`.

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
    /// A core, in the order of invocations: a few operations that have no linearization by themselves, for a reason that holds
    /// for the whole history as well.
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
/// returns how many of them say something about the object. `None` is no verdict: the usual check follows.
pub(crate) type InOnePass =
    fn(&History, &[OpId], &dyn Specification, &Interruption<'_>) -> Option<(usize, Vec<OpId>)>;

/// Why a monitor returns no linearization.
pub(crate) enum Failure {
    /// There is none. These operations show it, together with those that they depend on.
    Violation(Vec<u32>),
    NotApplicable(&'static str),
}
