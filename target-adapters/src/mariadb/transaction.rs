//! A transaction on MariaDB, which tracks whether an interrupted operation may have committed.

use super::connection::{Connection, MariaDbError};
use super::protocol::QueryResult;
use crate::client_skeleton::OpError;

/// A connection in use, and what is known of the changes made with it.
pub(super) struct Transaction {
    pub(super) connection: Connection,
    /// Was a statement sent that commits changes?
    pub(super) is_committing: bool,
    /// Has it begun, and not been committed?
    pub(super) is_open: bool,
}

impl Transaction {
    pub(super) async fn begin(&mut self) -> Result<(), MariaDbError> {
        self.is_open = true;
        self.connection.query("START TRANSACTION").await.map(drop)
    }

    /// Changes something within a transaction.
    pub(super) async fn change(&mut self, statement: &str) -> Result<(), MariaDbError> {
        self.connection.query(statement).await.map(drop)
    }

    /// Changes something outside a transaction: that is committed as it ends.
    pub(super) async fn autocommit(&mut self, statement: &str) -> Result<QueryResult, MariaDbError> {
        self.is_committing = true;
        self.connection.query(statement).await
    }

    pub(super) async fn commit(&mut self, has_changes: bool) -> Result<(), MariaDbError> {
        (self.is_committing, self.is_open) = (has_changes, false);
        self.connection.query("COMMIT").await.map(drop)
    }

    pub(super) async fn roll_back(&mut self) -> Result<(), MariaDbError> {
        self.connection.query("ROLLBACK").await.map(drop)
    }

    /// The error of an operation that was cut short. Unless it was being committed, the server rolls it back. The message
    /// says so, because timeouts and broken connections are usually indefinite.
    pub(super) fn cut_short(&self, why: &str, before: &str) -> OpError {
        match self.is_committing {
            true => OpError::Indefinite(why.into()),
            false => OpError::Definite(format!("{before} before anything was to be committed")),
        }
    }
}
