//! The PostgreSQL client. Every operation is a transaction: `BEGIN`, a statement for each read and write, `COMMIT`.

use std::net::IpAddr;
use std::time::Duration;

use tokio::time::{Instant, timeout, timeout_at};

use super::connection::{Connection, Hosts, LOGIN_LIMIT, Login, PostgresError};
use super::errors;
use super::operations;
use super::schema;
use crate::client_skeleton::{Driver, OpError, not_sent, within};
use crate::{ClientOptions, Completion, Node, Reads, Request, micro_ops};

/// The SQLSTATE of a privilege that is missing.
const NOT_ALLOWED: &str = "42501";

/// A replica has no serializable transactions. A read-only transaction sees the same at this level.
const LEVEL_OF_REPLICAS: &str = "repeatable-read";

pub(super) struct PostgresClient {
    cluster: Vec<Node>,
    home: usize,
    options: ClientOptions,
    /// The index of the node that was writable when the client connected, and the connection.
    writable: Option<(usize, Connection)>,
    /// A connection to the node where it begins, for local reads.
    local: Option<Connection>,
    /// A login for each node.
    logins: Vec<Login>,
}

impl PostgresClient {
    pub(super) fn new(
        cluster: &[Node],
        hosts: &Hosts,
        home: usize,
        options: ClientOptions,
    ) -> PostgresClient {
        PostgresClient {
            cluster: cluster.to_vec(),
            home,
            options,
            writable: None,
            local: None,
            logins: Login::all(cluster, hosts),
        }
    }

    /// A connection for an operation, and to which node.
    async fn reach(&mut self, is_local: bool) -> Result<(usize, Connection), String> {
        if is_local {
            if let Some(connection) = self.local.take().filter(|open| !open.is_closed()) {
                return Ok((self.home, connection));
            }
            let node = &self.cluster[self.home];
            let opened = self.logins[self.home].finish(node, node.client, None, self.options.timeout);
            return Ok((self.home, opened.await.map_err(|error| error.to_string())?));
        }
        match self.writable.take() {
            Some((at, connection)) if !connection.is_closed() => Ok((at, connection)),
            _ => {
                let timeout = self.options.timeout;
                find_writable(&self.cluster, &mut self.logins, self.home, None, timeout).await
            }
        }
    }
}

impl Driver for PostgresClient {
    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        let only_reads = micro_ops::is_read_only(request);
        let is_local = only_reads && self.options.reads == Reads::Local;
        let (at, connection) = timeout_at(deadline, self.reach(is_local))
            .await
            .unwrap_or_else(|_| Err("none answered".into()))
            .map_err(|why| OpError::Unavailable(not_sent(format!("no server was reached: {why}"))))?;
        let level = match self.options.isolation {
            Some("serializable") | None if is_local => LEVEL_OF_REPLICAS,
            Some(level) => level,
            None => "serializable",
        };
        let mut is_committing = false;
        let transaction = transact(
            connection,
            level,
            self.options.object,
            request,
            &mut is_committing,
        );
        // A timeout closes the connection.
        let ended = timeout_at(deadline, transaction).await;
        let (ended, connection) =
            ended.unwrap_or_else(|_| (Err(PostgresError::new("no answer in time")), None));
        match connection {
            Some(connection) if is_local => self.local = Some(connection),
            Some(connection) => self.writable = Some((at, connection)),
            None => {}
        }
        let may_commit = is_committing && !only_reads;
        let completion = ended.unwrap_or_else(|error| classify(&error, may_commit).complete(request));
        let node = (at != self.home).then(|| self.cluster[at].name.clone());
        Ok(Completion { node, ..completion })
    }
}

/// What an error says of its transaction. `may_commit` is whether `COMMIT` may have been sent for any writes.
fn classify(error: &PostgresError, may_commit: bool) -> OpError {
    match error
        .code
        .as_deref()
        .map(|code| errors::refusal(code, &error.why))
    {
        // How the connection ended does not matter, and would sound as if it did.
        None if !may_commit => {
            OpError::Definite("the server stopped answering before COMMIT was sent".into())
        }
        _ if !may_commit => OpError::Definite(error.to_string()),
        Some(Some(why)) => OpError::Definite(format!("{error}: {why}")),
        _ => OpError::Indefinite(format!("{error}, during COMMIT")),
    }
}

/// Connects to the first writable server, starting at `home`. Each gets a share of the time, since one that is cut off never
/// answers. The next call resumes a login that takes longer.
async fn find_writable(
    cluster: &[Node],
    logins: &mut [Login],
    home: usize,
    source: Option<IpAddr>,
    time: Duration,
) -> Result<(usize, Connection), String> {
    let share = time / u32::try_from(cluster.len()).unwrap_or(u32::MAX).saturating_add(1);
    let mut why = Vec::new();
    for at in (home..cluster.len()).chain(0..home) {
        let node = &cluster[at];
        let address = match source {
            Some(_) => node.control,
            None => node.client,
        };
        let asked = async {
            let connection = logins[at].finish(node, address, source, time).await?;
            let rows = connection.rows("SHOW transaction_read_only").await?;
            Ok::<_, PostgresError>((connection, rows))
        };
        let answered = timeout(share, asked).await;
        why.push(match answered {
            Ok(Ok((connection, rows))) if is_off(&rows) => {
                logins.iter_mut().for_each(Login::cancel);
                return Ok((at, connection));
            }
            Ok(Ok(_)) => format!("{} is a replica", node.name),
            Ok(Err(error)) if error.is_refusal() => format!("{}: {error}", node.name),
            _ => format!("{} does not answer", node.name),
        });
    }
    // Give the same message whichever node a client starts at.
    why.sort();
    Err(why.join("; "))
}

fn is_off(rows: &[super::connection::Row]) -> bool {
    matches!(rows, [row] if matches!(row.as_slice(), [Some(value)] if value == "off"))
}

/// Carries out an operation in a transaction. Returns the connection, too, if it can be used again.
async fn transact(
    connection: Connection,
    level: &str,
    object: &str,
    request: Request<'_>,
    is_committing: &mut bool,
) -> (Result<Completion, PostgresError>, Option<Connection>) {
    let begin = format!("BEGIN ISOLATION LEVEL {}", level.replace('-', " "));
    let done = match connection.run(&begin).await {
        Ok(_) => operations::perform(&connection, object, request).await,
        Err(error) => return (Err(error), None),
    };
    if let Ok((done, true)) = done {
        *is_committing = true;
        return match connection.run("COMMIT").await {
            Ok(_) => (Ok(done), Some(connection)),
            // Any answer has ended the transaction, one way or the other.
            Err(error) => {
                let answered = error.code.is_some();
                (Err(error), answered.then_some(connection))
            }
        };
    }
    let undone = connection.run("ROLLBACK").await;
    (done.map(|(done, _)| done), undone.is_ok().then_some(connection))
}

/// Like [`find_writable`], but waits for logins that take longer.
pub(super) async fn await_writable(
    cluster: &[Node],
    hosts: &Hosts,
    home: usize,
    source: Option<IpAddr>,
    time: Duration,
) -> Result<(usize, Connection), String> {
    let mut logins = Login::all(cluster, hosts);
    let deadline = Instant::now() + LOGIN_LIMIT;
    loop {
        match find_writable(cluster, &mut logins, home, source, time).await {
            Err(_) if logins.iter().any(Login::is_under_way) && Instant::now() < deadline => {}
            found => return found,
        }
    }
}

/// Creates the tables that clients use.
///
/// # Errors
/// When it is not done yet.
pub(super) async fn create_tables(connection: &Connection, time: Duration) -> Result<(), String> {
    let created = async {
        for statement in schema::creation() {
            let created = connection.run(&statement).await;
            created.map_err(|error| match error.code.as_deref() {
                Some(NOT_ALLOWED) => format!(
                    "{error}: the role must be allowed to create tables (GRANT CREATE ON SCHEMA public TO ...)"
                ),
                _ => error.to_string(),
            })?;
        }
        Ok::<_, String>(())
    };
    // A distributed database may need seconds for a table.
    within(time.max(LOGIN_LIMIT), created).await
}
