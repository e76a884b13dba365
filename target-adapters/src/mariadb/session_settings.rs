//! The session settings of a MariaDB client, above all its isolation level.

use super::DATABASE;
use super::connection::{Connection, MariaDbError};
use super::errors::UNKNOWN_VARIABLE;
use crate::{ClientOptions, Reads};

/// The level that old releases don't have. InnoDB's "repeatable read" lets a transaction change a row that others have
/// changed since its snapshot. With `innodb_snapshot_isolation` it refuses to, which is snapshot isolation.
pub(super) const SNAPSHOT: &str = "snapshot-isolation";

/// The levels that clients can ask for, the default first. All but [`SNAPSHOT`] are named as in SQL.
pub(super) const NAMES: &[&str] = &[
    "serializable",
    SNAPSHOT,
    REPEATABLE_READ,
    "read-committed",
    "read-uncommitted",
];
const REPEATABLE_READ: &str = "repeatable-read";

/// `wsrep_sync_wait`, a bit for each kind of statement: before it begins, the node waits until it has applied whatever was
/// committed anywhere.
const WAIT_FOR_ALL: u32 = 7;

/// Sets up a new connection.
pub(super) async fn apply(
    connection: &mut Connection,
    options: &ClientOptions,
    is_cluster: bool,
) -> Result<(), MariaDbError> {
    // A client that has timed out should not keep others waiting for its locks.
    let patience = options.timeout.as_secs().max(1);
    let mut settings =
        format!("SET SESSION sql_mode = 'STRICT_ALL_TABLES', innodb_lock_wait_timeout = {patience}");
    if is_cluster {
        let is_local = options.reads == Reads::Local;
        let wait = if is_local { 0 } else { WAIT_FOR_ALL };
        settings += &format!(", wsrep_sync_wait = {wait}");
    }
    connection.query(&settings).await?;
    let asked = options.isolation.unwrap_or(NAMES[0]);
    if NAMES.contains(&asked) {
        let is_snapshot = asked == SNAPSHOT;
        let level = if is_snapshot { REPEATABLE_READ } else { asked };
        let sql = level.replace('-', " ").to_uppercase();
        connection
            .query(&format!("SET SESSION TRANSACTION ISOLATION LEVEL {sql}"))
            .await?;
        if level == REPEATABLE_READ {
            // It is off by default before 11.6.2, and on from then.
            let set = format!(
                "SET SESSION innodb_snapshot_isolation = {}",
                u8::from(is_snapshot)
            );
            match connection.query(&set).await {
                // Before 10.6.18 it is always off.
                Err(MariaDbError::Refused(error)) if !is_snapshot && error.number == UNKNOWN_VARIABLE => {}
                set => drop(set?),
            }
        }
    }
    connection.query(&format!("USE {DATABASE}")).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_strictest_level_is_the_default() {
        assert_eq!(NAMES.first(), Some(&"serializable"));
        assert!(NAMES.contains(&"snapshot-isolation") && NAMES.contains(&"read-uncommitted"));
    }
}
