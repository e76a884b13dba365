//! [Sessions](crate::sql_session) in MySQL's protocol.

use partita_history::Value;

use super::client::MariaDbClient;
use super::connection::{Connection, MariaDbError};
use super::errors;
use super::protocol::{QueryResult, Row};
use crate::client_skeleton::OpError;
use crate::sql_session::{Opened, Server, cell, joined, was_committing};

async fn mentions(connection: &mut Connection, query: &str, word: &str) -> Result<bool, String> {
    let rows = connection.rows(query).await.map_err(|error| error.to_string())?;
    Ok(rows.iter().flatten().flatten().any(|it| it.contains(word)))
}

impl Server for MariaDbClient {
    type Connection = Connection;

    async fn open(&mut self) -> Result<Opened<Connection>, String> {
        self.login.joins_statements = true;
        let mut connection = self.connect().await.map_err(|error| error.to_string())?;
        // MariaDB's dialect relies on `innodb_snapshot_isolation`, which means nothing to other engines, such as MyRocks.
        let is_mariadb = mentions(&mut connection, "SELECT version()", "MariaDB").await?
            && mentions(&mut connection, "SELECT @@default_storage_engine", "InnoDB").await?;
        Ok(Opened {
            connection,
            dialect: if is_mariadb { "mariadb" } else { "mysql" },
            node: None,
        })
    }

    async fn query(
        &mut self,
        connection: &mut Connection,
        statements: &[&str],
    ) -> Result<Vec<Value>, OpError> {
        let row = |row: &Row| Value::List(row.iter().map(|text| cell(text.as_deref())).collect());
        let mut results = Vec::new();
        let mut next = connection.query(&joined(statements)).await;
        let error = loop {
            results.push(match next {
                Ok(QueryResult::Rows(rows)) => Value::List(rows.iter().map(row).collect()),
                Ok(QueryResult::Done { changed, .. }) => Value::Int(changed.cast_signed()),
                Err(MariaDbError::Refused(error)) => break error,
                Err(MariaDbError::Broken(error)) => return Err(OpError::Indefinite(error.to_string())),
            });
            if !connection.has_more_results {
                return Ok(results);
            }
            next = connection.next_result().await;
        };
        let is_refusal = match error.number {
            number if errors::HANGS_UP.contains(&number) => false,
            _ if !was_committing(statements, results.len()) => true,
            // A node that has lost the others meanwhile does not know what they decide about the transaction.
            errors::DEADLOCK if self.has_peers => connection.query("ROLLBACK").await.is_ok(),
            number => errors::refusal(number, connection.version).is_some(),
        };
        let text = format!("{}: {}", error.number, error.text);
        Err(match is_refusal {
            true => OpError::Definite(text),
            false => OpError::Indefinite(text),
        })
    }
}
