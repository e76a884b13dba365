//! The client interface: requests and their completions.

use std::time::Duration;

use partita_history::{Cause, Outcome, Value};
use serde::{Deserialize, Serialize};

use crate::BoxFuture;

/// The function by which the server of an ordered map opens a second store, reads it and closes it. Its argument is `{"directory": PATH}`.
/// Its result has a pair for each space: the name, or null without spaces, and the entries as a `scan` returns them.
pub const RECOVER: &str = "recover";

/// One logical client. It performs one operation at a time.
pub trait Client: Send {
    /// Performs one operation. Returns when it has ended, or at the client's timeout.
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion>;

    /// Waits until the client can start an operation at once, or gives up. It is awaited before each operation, and is not
    /// timed. If it gave up, [`perform`](Client::perform) reports why.
    fn ready(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// Whether operations go to the node that the client was created for, unless a [completion](Completion::node) names
    /// another. If false, the history records a node only when the completion names one.
    fn asks_its_own_node(&self) -> bool {
        true
    }

    /// From now on, each operation goes to the client's own node, and to another only if that node names it. The check of
    /// recovery asks for this, because a client that tries other nodes by itself hides one that no longer serves.
    fn disable_failover(&mut self) {}

    /// Asks the client to wait this long for an answer that comes after its timeout, and returns whether it will. Only one
    /// that gets such answers anyway, over a connection that it shares, has a reason to.
    fn await_late_answers(&mut self, _limit: Duration) -> bool {
        false
    }
}

/// The options of a client.
#[derive(Clone, Copy, Debug)]
pub struct ClientOptions {
    /// The [type of the objects](partita_history::object) that it uses: `register`, `queue`, ...
    pub object: &'static str,
    /// How consistent its reads are.
    pub reads: Reads,
    /// The isolation level that it asks of a database: one of the [target's](crate::TargetFacts::isolations), if there are any.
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
    /// The object to use. If the value names the objects, as in a transaction, the key is a namespace for those names.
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
    /// The reply as it came, or its beginning. A finding quotes it.
    pub reply: Option<String>,
}

impl Completion {
    /// The start of the error of an operation whose response said neither that it happened nor that it did not. The summary of a
    /// run counts these.
    pub const UNCLEAR: &str = Cause::Unclear.words();

    /// The start of the error of a read whose result could not be found in the response. That response might have shown a
    /// violation, so the run does not pass.
    pub const NO_RESULT: &str = Cause::NoResult.words();

    /// The start of the error of an operation whose reply has no status of HTTP, and is not listed in the definition.
    pub const UNLISTED: &str = "a reply that the definition does not list";

    /// The operation happened.
    pub fn ok(value: Value) -> Self {
        Completion {
            outcome: Outcome::Ok,
            value,
            observed: None,
            node: None,
            reply: None,
            error: None,
        }
    }

    /// The system responded in full and without an error, but returned these bytes, which no client could have written. That is
    /// a violation. Use it also when an update reads such bytes.
    pub fn unreadable(bytes: impl AsRef<[u8]>) -> Self {
        Completion::ok(Value::unreadable(bytes.as_ref()))
    }

    /// There is an answer, but it does not say whether the operation happened.
    pub fn unclear(request: Request<'_>, answer: impl std::fmt::Display) -> Self {
        Completion::unknown(request, Cause::Unclear.error(answer))
    }

    /// The operation certainly did not happen.
    pub fn refused(request: Request<'_>, error: impl Into<String>) -> Self {
        Completion {
            outcome: Outcome::Fail,
            value: request.value.clone(),
            observed: None,
            node: None,
            reply: None,
            error: Some(error.into()),
        }
    }

    /// The operation may have happened, or may still happen.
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
