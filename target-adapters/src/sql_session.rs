//! The client of the object `sql`: one connection, which runs the statements that it is given. An adapter supplies a [`Server`].
//!
//! `fail` means that the server refused a statement, and that the connection lives on. Anything else ends the session with
//! `info`. It never reconnects, because the rest of a transaction would then run outside it.

use std::time::Duration;

use partita_history::Value;
use tokio::time::{Instant, timeout};

use crate::client_skeleton::{OpError, back_off, not_sent, within};
use crate::{BoxFuture, Client, Completion, Request};

/// The name of the object of SQL sessions. It is not among the declared types, because users' definitions may have an object of
/// their own with this name.
pub(crate) const OBJECT: &str = "sql";
pub(crate) const FUNCTIONS: &[&str] = &["execute", "dialect"];

/// Opening may take this long even if statements may not, since all sessions log in at once.
const OPEN_LIMIT: Duration = Duration::from_secs(5);

/// The way to a server, in its protocol.
pub(crate) trait Server: Send + 'static {
    type Connection: Send;

    fn open(&mut self) -> impl Future<Output = Result<Opened<Self::Connection>, String>> + Send;

    /// Whether `next` means the same in one query with those `before` it as it does in a query of its own.
    fn can_join(_before: &[&str], _next: &str) -> bool {
        true
    }

    /// Sends the statements as one query, and returns each result: a list of rows, or a count.
    fn query(
        &mut self,
        connection: &mut Self::Connection,
        statements: &[&str],
    ) -> impl Future<Output = Result<Vec<Value>, OpError>> + Send;
}

pub(crate) struct Opened<C> {
    pub(crate) connection: C,
    pub(crate) dialect: &'static str,
    /// The node that it leads to, if not the client's own.
    pub(crate) node: Option<String>,
}

pub(crate) fn client(server: impl Server, timeout: Duration) -> Box<dyn Client> {
    Box::new(Session {
        server,
        timeout,
        state: None,
    })
}

struct Session<S: Server> {
    server: S,
    timeout: Duration,
    /// The connection, or why there is none. `None` before the one attempt to open it.
    state: Option<Result<Opened<S::Connection>, String>>,
}

impl<S: Server> Session<S> {
    async fn open(&mut self) {
        if self.state.is_none() {
            // Boxed, or each call would move a future as large as that of a TLS handshake.
            let opening = Box::pin(self.server.open());
            self.state = Some(within(self.timeout.max(OPEN_LIMIT), opening).await);
        }
    }

    async fn call(&mut self, request: Request<'_>) -> Completion {
        self.open().await;
        // It is put back only after an answer, so a call that is cancelled ends the session too.
        let mut opened = match self.state.replace(Err("the session has ended".into())) {
            Some(Ok(opened)) => opened,
            ended => {
                let why = ended.and_then(Result::err).unwrap_or_default();
                back_off(Instant::now() + self.timeout).await;
                return Completion::unknown(request, not_sent(why));
            }
        };
        let result = match (request.f, statements(request.value)) {
            ("dialect", _) => Ok(opened.dialect.into()),
            ("execute", Some(statements)) => {
                let executed = execute(&mut self.server, &mut opened.connection, &statements);
                let executed = timeout(self.timeout, executed).await;
                executed.unwrap_or_else(|_| Err(OpError::Indefinite("timed out".into())))
            }
            _ => Err(OpError::Definite(not_sent(
                "expected `dialect`, or `execute` with a list of statements",
            ))),
        };
        let node = opened.node.clone();
        if !matches!(result, Err(OpError::Indefinite(_))) {
            self.state = Some(Ok(opened));
        }
        let completion = result.map_or_else(|error| error.complete(request), Completion::ok);
        Completion { node, ..completion }
    }
}

impl<S: Server> Client for Session<S> {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(self.call(request))
    }

    fn ready(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(self.open())
    }
}

fn statements(argument: &Value) -> Option<Vec<&str>> {
    let Value::List(items) = argument else { return None };
    let texts = items.iter().map(|item| match item {
        Value::Str(text) => Some(text.as_str()),
        _ => None,
    });
    texts.collect()
}

async fn execute<S: Server>(
    server: &mut S,
    connection: &mut S::Connection,
    mut rest: &[&str],
) -> Result<Value, OpError> {
    // Any other text may have several results, or none. It is sent alone, and its last result counts.
    let is_single = |text: &str| !text.is_empty() && !text.contains(';');
    let mut all = Vec::with_capacity(rest.len());
    while let [first, ..] = rest {
        let mut count = 1;
        if rest.len() > 1 && is_single(first) {
            while count < rest.len() && is_single(rest[count]) && S::can_join(&rest[..count], rest[count]) {
                count += 1;
            }
        }
        let mut results = server.query(connection, &rest[..count]).await?;
        match results.len() {
            got if got == count => all.append(&mut results),
            2.. if count == 1 => all.extend(results.pop()),
            got => return Err(OpError::unclear(format!("{got} results for {count} statements"))),
        }
        rest = &rest[count..];
    }
    Ok(Value::List(all))
}

/// The statements as one query. The line break ends a comment.
pub(crate) fn joined(statements: &[&str]) -> String {
    statements.join("\n;")
}

pub(crate) fn begins_with(statement: &str, keyword: &str) -> bool {
    let start = statement.as_bytes().trim_ascii_start().get(..keyword.len());
    start.is_some_and(|start| start.eq_ignore_ascii_case(keyword.as_bytes()))
}

/// Whether an error that came after so many results may be that of a `COMMIT`.
pub(crate) fn was_committing(statements: &[&str], results: usize) -> bool {
    let failed = statements.get(results).or(statements.last());
    let commits = |part| begins_with(part, "COMMIT") || begins_with(part, "END");
    failed.is_some_and(|text| text.split(';').any(commits))
}

pub(crate) fn cell(text: Option<&str>) -> Value {
    let Some(text) = text else { return Value::Null };
    text.parse().map_or_else(|_| text.into(), Value::Int)
}

#[cfg(test)]
pub(crate) mod tests {
    use partita_history::Outcome;

    use super::*;
    use crate::{ClientOptions, Node, Reads, Target};

    async fn ask(session: &mut Box<dyn Client>, f: &str, statements: &[&str]) -> Completion {
        let value = &Value::List(statements.iter().map(|&it| it.into()).collect());
        session.perform(Request { f, key: None, value }).await
    }

    async fn gives(session: &mut Box<dyn Client>, statements: &[&str], json: &str) {
        let expected = Completion::ok(Value::from_json(json).unwrap());
        assert_eq!(ask(session, "execute", statements).await, expected);
    }

    /// A new session, which must have this dialect.
    pub(crate) async fn session(target: &dyn Target, node: &Node, dialect: &str) -> Box<dyn Client> {
        let options = ClientOptions {
            object: OBJECT,
            reads: Reads::Linearizable,
            isolation: Some("read-committed"),
            timeout: partita_skip::wait_limit(),
        };
        let cluster = std::slice::from_ref(node);
        let mut session = target.client(cluster, 0, "session", options).unwrap();
        assert_eq!(ask(&mut session, "dialect", &[]).await.value, dialect.into());
        session
    }

    /// What holds for the sessions of any real server. `duplicate` begins its error for a key that exists.
    pub(crate) async fn try_sessions(target: &dyn Target, node: &Node, dialect: &str, duplicate: &str) {
        let a = &mut session(target, node, dialect).await;
        let b = &mut session(target, node, dialect).await;
        let (read, delete) = ("SELECT * FROM lives ORDER BY k", "DELETE FROM lives");
        let create = "CREATE TABLE lives (k int PRIMARY KEY, v text) -- a comment";
        let insert = "INSERT INTO lives VALUES (-1, 'x'), (2, NULL)";
        gives(
            a,
            &[create, insert, "BEGIN", delete, read, "ROLLBACK"],
            "[0,2,0,2,[],0]",
        )
        .await;
        let refused = ask(a, "execute", &[read, insert, delete, "COMMIT"]).await;
        assert_eq!(refused.outcome, Outcome::Fail);
        assert!(refused.error.unwrap().starts_with(duplicate));
        gives(a, &["SELECT 1; SELECT 2", read], r#"[[[2]],[[-1,"x"],[2,null]]]"#).await;

        gives(a, &["BEGIN", delete], "[0,2]").await;
        gives(b, &["BEGIN", "SELECT count(*) FROM lives"], "[0,[[2]]]").await;
        let blocked = timeout(Duration::from_millis(20), ask(b, "execute", &[delete])).await;
        assert!(blocked.is_err());
        gives(a, &["COMMIT"], "[0]").await;
        assert_eq!(ask(b, "execute", &[read]).await.outcome, Outcome::Info);
    }

    #[test]
    fn an_error_belongs_to_the_statement_after_the_last_result() {
        let statements = ["BEGIN", "DELETE FROM t", " commit", "SELECT 1"];
        let commits = [0, 1, 2, 3].map(|results| was_committing(&statements, results));
        assert_eq!(commits, [false, false, true, false]);
        assert!(was_committing(&["SELECT 1; COMMIT"], 1));
    }
}
