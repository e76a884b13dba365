//! Clients: one operation in, its outcome out.

use std::time::Duration;

use partita_history::{Outcome, Value};
use serde::{Deserialize, Serialize};

use crate::BoxFuture;

/// One logical client. It performs one operation at a time.
pub trait Client: Send {
    /// Performs one operation. Returns when it has ended, or at the client's timeout.
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion>;

    /// Returns when the client can begin an operation at once, or has given up on that. It is awaited before each
    /// operation, outside of any operation's time. Why it gave up is for [`perform`](Client::perform) to say.
    fn ready(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// Whether an operation goes to the node that the client was made for, unless its [completion](Completion::node) names
    /// another. If not, the history names a node only where the completion does.
    fn asks_its_own_node(&self) -> bool {
        true
    }
}

/// How a client works.
#[derive(Clone, Copy, Debug)]
pub struct ClientOptions {
    /// The type of the objects that it uses: `register`, `queue`, ...
    pub object: &'static str,
    /// How consistent its reads are.
    pub reads: Reads,
    /// The isolation level that it asks of a database: one of [`Target::isolations`](crate::Target::isolations), if there are any.
    pub isolation: Option<&'static str>,
    /// How long it waits for an operation.
    pub timeout: Duration,
}

/// How consistent reads are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// A read sees every operation that completed before it began
    #[default]
    Linearizable,
    /// A read sees the state of the node asked, which may be old; most workloads then find violations
    Local,
}

/// An operation to perform.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// The function.
    pub f: &'a str,
    /// The object to use. If the objects are named in the value, as those of transactions, the key is the name of their group:
    /// the same name means another object in another group.
    pub key: Option<&'a Value>,
    /// The argument.
    pub value: &'a Value,
}

/// How an operation ended.
///
/// If an operation is reported as failed but did happen, a correct system looks broken. So use
/// [`refused`](Completion::refused) only if the operation certainly had no effect, and [`unknown`](Completion::unknown) for
/// timeouts, broken connections and unfamiliar errors. A value that can't be decoded is neither: it is
/// [`unreadable`](Completion::unreadable), or a system that damages data would pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Completion {
    /// `Ok`, `Fail` or `Info`.
    pub outcome: Outcome,
    /// The result, or the argument if there is no result.
    pub value: Value,
    /// The value that a rejected compare-and-set found.
    pub observed: Option<Value>,
    /// The node that answered, if it isn't the one asked first.
    pub node: Option<String>,
    /// Why the operation is `Fail` or `Info`.
    pub error: Option<String>,
}

impl Completion {
    /// What stands in the error of an operation whose answer said neither that it happened nor that it did not. A run counts
    /// these in its summary.
    pub const UNCLEAR: &str = "an answer that can't be read";

    /// What the error of an operation begins with that seems to have read something, if nobody can tell what. It may have been
    /// the answer that shows a violation, so a run with such an operation does not pass.
    pub const NO_RESULT: &str = "no result was found in the answer";

    /// The same, of an answer that may well say that there is nothing. It keeps a run from passing only if the function never
    /// gives a value.
    pub const NO_RESULT_YET: &str = "no result was found in the answer, nor in any before it";

    /// The operation happened.
    pub fn ok(value: Value) -> Self {
        Completion {
            outcome: Outcome::Ok,
            value,
            observed: None,
            node: None,
            error: None,
        }
    }

    /// The system answered in full and without an error, and what it has read is nothing that a client could have written:
    /// these bytes. That is a violation. It is also how an operation ends that read them in order to change something.
    pub fn unreadable(bytes: impl AsRef<[u8]>) -> Self {
        Completion::ok(Value::unreadable(bytes.as_ref()))
    }

    /// There is an answer, but it does not say whether the operation happened.
    pub fn unclear(request: Request<'_>, answer: impl std::fmt::Display) -> Self {
        Completion::unknown(request, format!("{}: {answer}", Completion::UNCLEAR))
    }

    /// The operation certainly did not happen.
    pub fn refused(request: Request<'_>, error: impl Into<String>) -> Self {
        Completion {
            outcome: Outcome::Fail,
            value: request.value.clone(),
            observed: None,
            node: None,
            error: Some(error.into()),
        }
    }

    /// Nobody can know whether the operation happened, or will.
    pub fn unknown(request: Request<'_>, error: impl Into<String>) -> Self {
        Completion {
            outcome: Outcome::Info,
            ..Completion::refused(request, error)
        }
    }

    /// The system answered that its state did not allow the operation: a register had another value, or a lock was held.
    pub fn not_applied(request: Request<'_>, observed: Value) -> Self {
        Completion {
            observed: Some(observed),
            error: None,
            ..Completion::refused(request, "")
        }
    }
}
