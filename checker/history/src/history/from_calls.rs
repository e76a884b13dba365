//! Operations by their call and return, as a program records them or a test writes them.

use std::ops::Range;

use rustc_hash::FxHashSet;

use super::Record;
use crate::{EventType, History, Outcome, PairingError, Value};

/// One operation with the times of its call and its return.
///
/// ```
/// use partita_history::{Call, History};
///
/// let history = History::from_calls([
///     Call::new(1, 0..90, "write", 100),
///     Call::new(2, 20..60, "read", ()).returned(100).on("x").via("n1"),
///     Call::new(3, 30..50, "cas", [1, 2]).failed(),
///     Call::new(4, 40..99, "write", 7).unknown(),
/// ])?;
/// assert_eq!(history.len(), 4);
/// # Ok::<(), partita_history::PairingError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    client: u64,
    times: Range<u64>,
    f: String,
    key: Option<Value>,
    argument: Value,
    outcome: Outcome,
    result: Value,
    node: Option<String>,
    error: Option<String>,
}

impl Call {
    /// A client called the function `f` at the first time, and it returned at the second one. Times are nanoseconds of one
    /// clock. The operation succeeded and returned nothing, unless one of the other methods says more.
    pub fn new(client: u64, times: Range<u64>, f: &str, argument: impl Into<Value>) -> Call {
        Call {
            client,
            times,
            f: f.to_owned(),
            key: None,
            argument: argument.into(),
            outcome: Outcome::Ok,
            result: Value::Null,
            node: None,
            error: None,
        }
    }

    /// Marks the call as having succeeded with this result.
    pub fn returned(self, result: impl Into<Value>) -> Call {
        Call {
            outcome: Outcome::Ok,
            result: result.into(),
            ..self
        }
    }

    /// Marks the call as having failed, certainly without effect.
    pub fn failed(self) -> Call {
        Call {
            outcome: Outcome::Fail,
            ..self
        }
    }

    /// Marks the call's outcome as unknown, as after a timeout: it may have taken effect, or may do so later.
    pub fn unknown(self) -> Call {
        Call {
            outcome: Outcome::Info,
            ..self
        }
    }

    /// The object that it was for, if there are several.
    pub fn on(self, key: impl Into<Value>) -> Call {
        Call {
            key: Some(key.into()),
            ..self
        }
    }

    /// The node that the client spoke to.
    pub fn via(self, node: &str) -> Call {
        Call {
            node: Some(node.to_owned()),
            ..self
        }
    }

    /// Why it failed, or its outcome is unknown.
    pub(crate) fn because(self, error: &str) -> Call {
        Call {
            error: Some(error.to_owned()),
            ..self
        }
    }

    pub(crate) fn by(self, client: u64) -> Call {
        Call { client, ..self }
    }

    /// The event of its call, or of its return.
    fn record(&self, process: u64, is_return: bool) -> Record<'_> {
        Record {
            time: if is_return {
                self.times.end
            } else {
                self.times.start
            },
            process,
            kind: if is_return {
                self.outcome.into()
            } else {
                EventType::Invoke
            },
            f: &self.f,
            key: self.key.as_ref(),
            value: if is_return { &self.result } else { &self.argument },
            observed: None,
            node: self.node.as_deref(),
            error: self.error.as_deref().filter(|_| is_return),
        }
    }
}

impl History {
    /// The history of these operations, which may come in any order. Two operations that touch, one returning at the
    /// very time at which the other is called, count as concurrent. A client whose last operation has not returned, or
    /// ended with an unknown outcome, goes on under a new number.
    ///
    /// # Errors
    /// When there are too many operations, values or names, or one returned before it was called.
    pub fn from_calls(calls: impl IntoIterator<Item = Call>) -> Result<History, PairingError> {
        let calls: Vec<Call> = calls.into_iter().collect();
        let mut events: Vec<(u64, bool, usize)> = Vec::with_capacity(2 * calls.len());
        for (at, call) in calls.iter().enumerate() {
            events.extend([(call.times.start, false, at), (call.times.end, true, at)]);
        }
        events.sort_unstable();
        let mut processes: Vec<u64> = calls.iter().map(|call| call.client).collect();
        let mut next = processes.iter().max().map_or(0, |last| last.wrapping_add(1));
        let mut busy = FxHashSet::default();
        let mut history = History::default();
        for (_, is_return, at) in events {
            let call = &calls[at];
            if !is_return && !busy.insert(call.client) {
                processes[at] = next;
                next = next.wrapping_add(1);
            }
            history.record(call.record(processes[at], is_return))?;
            if is_return && processes[at] == call.client && call.outcome != Outcome::Info {
                busy.remove(&call.client);
            }
        }
        Ok(history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_ordered_by_their_times() {
        let history = History::from_calls([
            Call::new(2, 20..30, "read", ()).returned(1).on("x"),
            Call::new(1, 0..20, "write", 1).on("x").via("n1"),
        ])
        .unwrap();
        let read = history.operation(1);
        assert_eq!((read.process, read.output), (2, &Value::Int(1)));
        // They touch.
        let write = history.operation(0);
        assert_eq!((write.node, write.deadline()), (Some("n1"), Some(2)));
        assert_eq!((read.invoked.position, read.invoked.time), (1, 20));
    }

    #[test]
    fn a_client_that_does_not_wait_counts_as_several() {
        let history = History::from_calls([
            Call::new(1, 0..10, "write", 1).unknown(),
            Call::new(1, 20..40, "write", 2),
            Call::new(1, 30..50, "write", 3).failed(),
        ])
        .unwrap();
        let processes: Vec<u64> = history.operations().map(|operation| operation.process).collect();
        assert_eq!(processes, [1, 2, 3]);
        assert_eq!(history.operation(0).deadline(), None);
        let backwards = Range { start: 9, end: 3 };
        assert!(History::from_calls([Call::new(1, backwards, "read", ())]).is_err());
    }
}
