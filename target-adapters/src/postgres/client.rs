//! Clients. Every operation is a transaction: `BEGIN`, a statement for each read and write, `COMMIT`.

use std::net::IpAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::connection::{Connection, LOGIN_LIMIT, Login, Trouble};
use super::errors;
use super::operations::{Done, work};
use super::schema;
use crate::{BoxFuture, Client, ClientOptions, Completion, Node, Reads, Request, micro_ops};

/// How long a client waits that found no server for its operation, before it says so and tries the next thing.
const TURNED_AWAY_WAIT: Duration = Duration::from_millis(100);

/// The SQLSTATE of a privilege that is missing.
const NOT_ALLOWED: &str = "42501";

/// A replica has no serializable transactions. One that only reads sees there what it would see in this one.
const LEVEL_OF_REPLICAS: &str = "repeatable-read";

pub(super) struct PostgresClient {
    cluster: Vec<Node>,
    home: usize,
    options: ClientOptions,
    /// The server that took writes when it was connected to, an index into the cluster.
    writable: Option<(usize, Connection)>,
    /// A connection to the node where it begins, for local reads.
    local: Option<Connection>,
    /// One for each node.
    logins: Vec<Login>,
}

/// How far a transaction has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The server would undo it.
    Open,
    /// `COMMIT` may have been sent.
    Committing,
}

impl PostgresClient {
    pub(super) fn new(cluster: &[Node], home: usize, options: ClientOptions) -> PostgresClient {
        PostgresClient {
            cluster: cluster.to_vec(),
            home,
            options,
            writable: None,
            local: None,
            logins: logins(cluster),
        }
    }

    async fn perform_op(&mut self, request: Request<'_>) -> Completion {
        let deadline = Instant::now() + self.options.timeout;
        let only_reads = only_reads(request);
        let is_local = only_reads && self.options.reads == Reads::Local;
        let reached = timeout_at(deadline, self.reach(is_local)).await;
        let (at, connection) = match reached {
            Ok(Ok(reached)) => reached,
            missed => {
                let why = missed.map_or_else(
                    |_| "none answered".to_owned(),
                    |told| told.err().unwrap_or_default(),
                );
                sleep_until(deadline.min(Instant::now() + TURNED_AWAY_WAIT)).await;
                return Completion::refused(request, format!("no server was reached: {why}"));
            }
        };
        let level = match self.options.isolation {
            Some("serializable") | None if is_local => LEVEL_OF_REPLICAS,
            Some(level) => level,
            None => "serializable",
        };
        let mut stage = Stage::Open;
        let transaction = transact(connection, level, self.options.object, request, &mut stage);
        let (ended, connection) = match timeout_at(deadline, transaction).await {
            Ok(ended) => ended,
            // The connection is closed by now.
            Err(_) => (Err(Trouble::new("no answer in time")), None),
        };
        let mut completion = match ended {
            Ok(Done::Value(value)) => Completion::ok(value),
            Ok(Done::NotApplied(observed)) => Completion::not_applied(request, observed),
            Ok(Done::Unreadable(text)) => Completion::unreadable(text),
            Ok(Done::Refused(why)) => Completion::refused(request, why),
            Err(trouble) => {
                let is_certain = stage == Stage::Open || only_reads;
                let why = trouble.code.as_deref().and_then(errors::refusal);
                match why {
                    // How the connection ended does not matter, and would sound as if it did.
                    _ if is_certain && trouble.code.is_none() => {
                        Completion::refused(request, "the server stopped answering before COMMIT was sent")
                    }
                    _ if is_certain => Completion::refused(request, trouble.to_string()),
                    Some(why) => Completion::refused(request, format!("{trouble}: {why}")),
                    None => Completion::unknown(request, format!("{trouble}, during COMMIT")),
                }
            }
        };
        if at != self.home {
            completion.node = Some(self.cluster[at].name.clone());
        }
        match connection {
            Some(connection) if is_local => self.local = Some(connection),
            Some(connection) => self.writable = Some((at, connection)),
            None => {}
        }
        completion
    }

    /// A connection for an operation, and to which node.
    async fn reach(&mut self, is_local: bool) -> Result<(usize, Connection), String> {
        if is_local {
            if let Some(connection) = self.local.take().filter(|open| !open.is_closed()) {
                return Ok((self.home, connection));
            }
            let node = &self.cluster[self.home];
            let opened = self.logins[self.home].finish(node, node.client, None, self.options.timeout);
            return opened
                .await
                .map(|connection| (self.home, connection))
                .map_err(|trouble| trouble.to_string());
        }
        match self.writable.take() {
            Some((at, connection)) if !connection.is_closed() => Ok((at, connection)),
            _ => {
                find_writable(
                    &self.cluster,
                    &mut self.logins,
                    self.home,
                    None,
                    self.options.timeout,
                )
                .await
            }
        }
    }
}

impl Client for PostgresClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(self.perform_op(request))
    }
}

/// Does it change nothing, whatever becomes of it?
fn only_reads(request: Request<'_>) -> bool {
    match request.f {
        "read" => true,
        "txn" => micro_ops::only_read(request.value),
        _ => false,
    }
}

fn logins(cluster: &[Node]) -> Vec<Login> {
    cluster.iter().map(|_| Login::default()).collect()
}

/// Connects to the first server that takes writes, beginning with the node `home`. Each is given its share of the time, since one
/// that is cut off does not answer at all. A login that needs longer is taken up by the next call.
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
            Ok::<_, Trouble>((connection, rows))
        };
        let answered = timeout(share, asked).await;
        why.push(match answered {
            Ok(Ok((connection, rows))) if is_off(&rows) => {
                logins.fill_with(Login::default);
                return Ok((at, connection));
            }
            Ok(Ok(_)) => format!("{} is a replica", node.name),
            Ok(Err(trouble)) if trouble.is_refusal() => format!("{}: {trouble}", node.name),
            _ => format!("{} does not answer", node.name),
        });
    }
    // In the same words from whichever node a client begins.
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
    stage: &mut Stage,
) -> (Result<Done, Trouble>, Option<Connection>) {
    let begin = format!("BEGIN ISOLATION LEVEL {}", level.replace('-', " "));
    let done = match connection.run(&begin).await {
        Ok(_) => work(&connection, object, request).await,
        Err(trouble) => return (Err(trouble), None),
    };
    if let Ok(Done::Value(_)) = done {
        *stage = Stage::Committing;
        return match connection.run("COMMIT").await {
            Ok(_) => (done, Some(connection)),
            // Any answer has ended the transaction, one way or the other.
            Err(trouble) => {
                let answered = trouble.code.is_some();
                (Err(trouble), answered.then_some(connection))
            }
        };
    }
    let undone = connection.run("ROLLBACK").await;
    (done, undone.is_ok().then_some(connection))
}

/// Creates the tables that clients use.
///
/// # Errors
/// When it is not done yet.
pub(super) async fn create_tables(
    cluster: &[Node],
    source: Option<IpAddr>,
    time: Duration,
) -> Result<(), String> {
    let mut logins = logins(cluster);
    let deadline = Instant::now() + LOGIN_LIMIT;
    let connection = loop {
        match find_writable(cluster, &mut logins, 0, source, time).await {
            Ok((_, connection)) => break connection,
            Err(_) if logins.iter().any(Login::is_under_way) && Instant::now() < deadline => {}
            Err(why) => return Err(why),
        }
    };
    let created = async {
        for statement in schema::creation() {
            let created = connection.run(&statement).await;
            created.map_err(|trouble| match trouble.code.as_deref() {
                Some(NOT_ALLOWED) => format!(
                    "{trouble}: the role must be allowed to create tables (GRANT CREATE ON SCHEMA public TO ...)"
                ),
                _ => trouble.to_string(),
            })?;
        }
        Ok(())
    };
    timeout(time, created).await.map_err(|_| "timed out".to_owned())?
}
