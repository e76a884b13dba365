//! What a client sets for its connection: above all, how its transactions are isolated from others.

use super::DATABASE;
use super::connection::{Connection, Trouble};
use super::errors::UNKNOWN_VARIABLE;
use crate::{ClientOptions, Reads};

/// A level that clients can ask for.
struct Isolation {
    name: &'static str,
    /// As SQL has it.
    sql: &'static str,
    /// `innodb_snapshot_isolation`, where it matters. Off was the only way before 10.6.18, and is the default before 11.6.2.
    snapshot: Option<bool>,
}

/// InnoDB's "repeatable read" lets a transaction change a row that others have changed since its snapshot. With
/// `innodb_snapshot_isolation` it refuses to, which is what "snapshot isolation" means.
const ISOLATIONS: [Isolation; 5] = [
    Isolation::new("serializable", "SERIALIZABLE", None),
    Isolation::new(SNAPSHOT, "REPEATABLE READ", Some(true)),
    Isolation::new("repeatable-read", "REPEATABLE READ", Some(false)),
    Isolation::new("read-committed", "READ COMMITTED", None),
    Isolation::new("read-uncommitted", "READ UNCOMMITTED", None),
];

/// The level that old releases don't have.
pub(super) const SNAPSHOT: &str = "snapshot-isolation";

/// Their names, the default first.
pub(super) const NAMES: &[&str] = &{
    let mut names = [""; ISOLATIONS.len()];
    let mut at = 0;
    while at < names.len() {
        names[at] = ISOLATIONS[at].name;
        at += 1;
    }
    names
};

impl Isolation {
    const fn new(name: &'static str, sql: &'static str, snapshot: Option<bool>) -> Isolation {
        Isolation { name, sql, snapshot }
    }
}

/// `wsrep_sync_wait`, a bit for each kind of statement: before it begins, the node waits until it has applied whatever was
/// committed anywhere.
const WAIT_FOR_ALL: u32 = 7;

/// Sets up a new connection.
pub(super) async fn apply(
    connection: &mut Connection,
    options: &ClientOptions,
    is_cluster: bool,
) -> Result<(), Trouble> {
    // Whoever gives up waiting for a lock should not keep others waiting.
    let patience = options.timeout.as_secs().max(1);
    let mut settings =
        format!("SET SESSION sql_mode = 'STRICT_ALL_TABLES', innodb_lock_wait_timeout = {patience}");
    if is_cluster {
        let wait = if options.reads == Reads::Local {
            0
        } else {
            WAIT_FOR_ALL
        };
        settings += &format!(", wsrep_sync_wait = {wait}");
    }
    connection.query(&settings).await?;
    let asked = options.isolation.unwrap_or(ISOLATIONS[0].name);
    if let Some(isolation) = ISOLATIONS.iter().find(|isolation| isolation.name == asked) {
        let level = format!("SET SESSION TRANSACTION ISOLATION LEVEL {}", isolation.sql);
        connection.query(&level).await?;
        if let Some(is_on) = isolation.snapshot {
            let set = format!("SET SESSION innodb_snapshot_isolation = {}", u8::from(is_on));
            match connection.query(&set).await {
                // An old release, where it is always off.
                Err(Trouble::Refused(error)) if !is_on && error.number == UNKNOWN_VARIABLE => {}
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
