//! A client of one server: one transaction for each operation.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout_at};

use super::connection::{Connection, Trouble};
use super::errors;
use super::operations;
use super::protocol::{Answer, Row};
use super::session_settings;
use crate::{BoxFuture, Client, ClientOptions, Completion, Request};

/// How long a client waits that was turned away, before it says so and tries the next thing.
const TURNED_AWAY_WAIT: Duration = Duration::from_millis(100);

pub(super) struct DatabaseClient {
    pub(super) at: SocketAddr,
    pub(super) options: ClientOptions,
    pub(super) is_cluster: bool,
    pub(super) connection: Option<Connection>,
}

/// A connection in use, and what is known of the changes made with it.
pub(super) struct Transaction {
    connection: Connection,
    /// Was a statement sent that commits changes?
    is_committing: bool,
}

impl Transaction {
    pub(super) async fn begin(&mut self) -> Result<(), Trouble> {
        self.connection.query("START TRANSACTION").await.map(drop)
    }

    pub(super) async fn rows(&mut self, statement: &str) -> Result<Vec<Row>, Trouble> {
        self.connection.rows(statement).await
    }

    /// Changes something within a transaction.
    pub(super) async fn change(&mut self, statement: &str) -> Result<(), Trouble> {
        self.connection.query(statement).await.map(drop)
    }

    /// Changes something outside a transaction: that is committed as it ends.
    pub(super) async fn change_alone(&mut self, statement: &str) -> Result<Answer, Trouble> {
        self.is_committing = true;
        self.connection.query(statement).await
    }

    pub(super) async fn commit(&mut self, has_changes: bool) -> Result<(), Trouble> {
        self.is_committing = has_changes;
        self.connection.query("COMMIT").await.map(drop)
    }

    pub(super) async fn roll_back(&mut self) -> Result<(), Trouble> {
        self.connection.query("ROLLBACK").await.map(drop)
    }

    /// An operation that came to no end: unless it was about to be committed, the server rolls it back.
    /// The error says so, since errors like these are mostly open.
    fn cut_short(&self, request: Request<'_>, why: &str, before: &str) -> Completion {
        match self.is_committing {
            true => Completion::unknown(request, why),
            false => Completion::refused(request, format!("{before} before anything was to be committed")),
        }
    }
}

impl DatabaseClient {
    async fn perform_op(&mut self, request: Request<'_>) -> Completion {
        let begun = Instant::now();
        let deadline = begun + self.options.timeout;
        let connection = match self.connection.take().filter(|open| !open.is_closed()) {
            Some(connection) => connection,
            None => match timeout_at(begun + self.options.timeout / 2, self.connect()).await {
                Ok(Ok(connection)) => connection,
                Ok(Err(trouble)) => {
                    sleep_until(deadline.min(Instant::now() + TURNED_AWAY_WAIT)).await;
                    return Completion::refused(request, not_connected(&trouble));
                }
                Err(_) => return Completion::refused(request, "no connection in time"),
            },
        };
        let mut transaction = Transaction {
            connection,
            is_committing: false,
        };
        let performed = operations::perform(&mut transaction, self.options.object, request);
        match timeout_at(deadline, performed).await {
            Err(_) => transaction.cut_short(request, "timed out", "it took too long"),
            Ok(Ok(completion)) => {
                self.connection = Some(transaction.connection);
                completion
            }
            Ok(Err(Trouble::Broken(error))) => {
                transaction.cut_short(request, &error.to_string(), "the server hung up")
            }
            Ok(Err(Trouble::Refused(error))) => {
                let rolled_back = timeout_at(deadline, transaction.roll_back()).await;
                let is_well = matches!(rolled_back, Ok(Ok(())));
                let refusal = errors::refusal(error.number);
                let completion = match refusal {
                    _ if !transaction.is_committing => Completion::refused(request, error.to_string()),
                    // A node that has lost the others meanwhile does not know what they make of the transaction.
                    Some(_) if error.number == errors::DEADLOCK && self.is_cluster && !is_well => {
                        Completion::unknown(request, error.to_string())
                    }
                    Some(why) => Completion::refused(request, format!("{error} ({why})")),
                    None => Completion::unknown(request, error.to_string()),
                };
                if is_well {
                    self.connection = Some(transaction.connection);
                } else if error.number == errors::NOT_READY {
                    sleep_until(deadline.min(Instant::now() + TURNED_AWAY_WAIT)).await;
                }
                completion
            }
        }
    }

    async fn connect(&self) -> Result<Connection, Trouble> {
        let mut connection = Connection::open(self.at, None).await?;
        session_settings::apply(&mut connection, &self.options, self.is_cluster).await?;
        Ok(connection)
    }
}

fn not_connected(trouble: &Trouble) -> String {
    match trouble {
        Trouble::Broken(error) if error.kind() != ErrorKind::ConnectionRefused => {
            "can't connect: the server hung up".into()
        }
        trouble => format!("can't connect: {trouble}"),
    }
}

impl Client for DatabaseClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(self.perform_op(request))
    }
}
