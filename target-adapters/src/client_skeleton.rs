//! What all clients share: the deadline of an operation, reconnecting, backing off, and the one place where an error
//! becomes `fail` or `info`.
//!
//! An adapter implements [`Driver`], and classifies its own errors as an [`OpError`].

use std::fmt::Display;
use std::time::Duration;

use partita_history::{Cause, Value};
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::{BoxFuture, Changed, Client, Completion, Request};

/// How long a client waits after it was turned away, so that it does not spin while a node is down.
const BACKOFF: Duration = Duration::from_millis(100);

/// Why an operation has no result. If in doubt it is `Indefinite`: a `fail` that did happen makes a correct system look
/// broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum OpError {
    /// The operation certainly had no effect: `fail`.
    Definite(String),
    /// The operation certainly had no effect, and the next one would probably be turned away too. The client backs off first.
    Unavailable(String),
    /// The operation may have taken effect, or may yet: `info`.
    Indefinite(String),
}

impl OpError {
    /// There is a response, but it does not say whether the operation happened.
    pub(crate) fn unclear(response: impl Display) -> OpError {
        OpError::Indefinite(Cause::Unclear.error(response))
    }

    /// How the operation is recorded.
    pub(crate) fn complete(self, request: Request<'_>) -> Completion {
        match self {
            OpError::Definite(why) | OpError::Unavailable(why) => Completion::refused(request, why),
            OpError::Indefinite(why) => Completion::unknown(request, why),
        }
    }
}

/// The message alone, for requests that change nothing.
impl From<OpError> for String {
    fn from(error: OpError) -> String {
        let (OpError::Definite(why) | OpError::Unavailable(why) | OpError::Indefinite(why)) = error;
        why
    }
}

impl From<OpError> for Changed {
    fn from(error: OpError) -> Changed {
        match error {
            OpError::Definite(why) | OpError::Unavailable(why) => Changed::Rejected(why),
            OpError::Indefinite(why) => Changed::Unknown(why),
        }
    }
}

/// The part of a client that speaks the protocol of one system.
pub(crate) trait Driver: Send + Sized + 'static {
    /// Performs an operation, and returns by the deadline. The skeleton does not cancel it, because only the driver
    /// knows whether a request that timed out can still take effect.
    fn execute(
        &mut self,
        request: Request<'_>,
        deadline: Instant,
    ) -> impl Future<Output = Result<Completion, OpError>> + Send;

    /// See [`Client::ready`].
    fn get_ready(&mut self, _timeout: Duration) -> impl Future<Output = ()> + Send {
        async {}
    }

    /// See [`Client::disable_failover`].
    fn disable_failover(&mut self) {}

    /// A client that gives each operation this much time.
    fn into_client(self, timeout: Duration) -> Box<dyn Client> {
        Box::new(Skeleton(self, timeout))
    }
}

struct Skeleton<D>(D, Duration);

impl<D: Driver> Client for Skeleton<D> {
    fn ready(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(self.0.get_ready(self.1))
    }

    fn disable_failover(&mut self) {
        self.0.disable_failover();
    }

    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        let Skeleton(driver, timeout) = self;
        Box::pin(async move {
            let deadline = Instant::now() + *timeout;
            let result = driver.execute(request, deadline).await;
            if let Err(OpError::Unavailable(_)) = result {
                back_off(deadline).await;
            }
            result.unwrap_or_else(|error| error.complete(request))
        })
    }
}

/// Waits after being turned away, but not beyond the deadline.
pub(crate) async fn back_off(deadline: Instant) {
    sleep_until(deadline.min(Instant::now() + BACKOFF)).await;
}

/// Reuses the connection that was `kept`, or else awaits `open`. Its errors are definite, since nothing was sent yet.
///
/// A driver takes its connection out for each request, and puts it back only when the response has arrived. So a late
/// response is never taken for that of the next request.
pub(crate) async fn reconnect<C>(
    kept: Option<C>,
    deadline: Instant,
    open: impl Future<Output = Result<C, String>>,
    timed_out: &str,
) -> Result<C, OpError> {
    if let Some(connection) = kept {
        return Ok(connection);
    }
    let opened = timeout_at(deadline, open).await;
    opened
        .map_err(|_| OpError::Definite(not_sent(timed_out)))?
        .map_err(|why| OpError::Unavailable(not_sent(why)))
}

/// The text of an error that came before the request left. Without these words, `partita check` takes a `fail` that
/// mentions a timeout or a reset for a mistake of the client.
pub(crate) fn not_sent(why: impl Display) -> String {
    Cause::NotSent.error(why)
}

/// Awaits a request until the deadline. A timeout is an error like any other.
pub(crate) async fn until<T, E: Display>(
    deadline: Instant,
    request: impl Future<Output = Result<T, E>>,
) -> Result<T, String> {
    let response = timeout_at(deadline, request).await;
    response
        .map_err(|_| "timed out")?
        .map_err(|error| error.to_string())
}

/// Awaits a request for at most this long. A timeout is an error like any other.
pub(crate) async fn within<T, E: Display>(
    timeout: Duration,
    request: impl Future<Output = Result<T, E>>,
) -> Result<T, String> {
    until(Instant::now() + timeout, request).await
}

/// Keys and values are stored as JSON, so that an integer comes back as an integer.
pub(crate) fn to_json(value: &Value) -> String {
    serde_json::to_string(value).unwrap_or_default()
}

/// A stored value, or the bytes if no client could have written them.
pub(crate) fn from_json(bytes: &[u8]) -> Result<Value, Vec<u8>> {
    serde_json::from_slice(bytes).map_err(|_| bytes.to_vec())
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use partita_history::Outcome;

    use super::*;

    struct Failing(fn(String) -> OpError);

    impl Driver for Failing {
        async fn execute(&mut self, _: Request<'_>, _: Instant) -> Result<Completion, OpError> {
            Err(self.0("why".into()))
        }
    }

    #[tokio::test]
    async fn only_definite_errors_fail_and_a_client_that_is_turned_away_backs_off() {
        let request = Request {
            f: "write",
            key: None,
            value: &Value::Int(1),
        };
        for (driver, outcome, least) in [
            (Failing(OpError::Definite), Outcome::Fail, Duration::ZERO),
            (Failing(OpError::Unavailable), Outcome::Fail, BACKOFF),
            (Failing(OpError::Indefinite), Outcome::Info, Duration::ZERO),
        ] {
            let began = Instant::now();
            let completion = driver
                .into_client(partita_skip::wait_limit())
                .perform(request)
                .await;
            assert_eq!(
                (completion.outcome, completion.error),
                (outcome, Some("why".into()))
            );
            assert!(began.elapsed() >= least);
        }
    }

    #[tokio::test]
    async fn a_connection_is_reused_and_failing_to_open_one_is_definite() {
        let now = Instant::now();
        assert_eq!(reconnect(Some(1), now, pending(), "late").await, Ok(1));
        assert_eq!(reconnect(None, now, ready(Ok(2)), "late").await, Ok(2));
        let refused = reconnect::<u8>(None, now, ready(Err("no".into())), "late").await;
        assert_eq!(refused, Err(OpError::Unavailable("not sent: no".into())));
        let late = reconnect::<u8>(None, now, pending(), "late").await;
        assert_eq!(late, Err(OpError::Definite("not sent: late".into())));
    }
}
