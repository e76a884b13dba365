//! The status and checksums of MariaDB nodes.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use super::DATABASE;
use super::connection::{Connection, MariaDbError};
use super::login::Login;
use crate::client_skeleton::within;
use crate::replica_contents::STILL_CHANGING;
use crate::{BoxFuture, Checksum, Node, Observer, Status};

pub(super) struct MariaDbObserver {
    pub(super) cluster: Vec<Node>,
    /// A login for each node.
    pub(super) logins: Vec<Login>,
    pub(super) source: Option<IpAddr>,
    pub(super) timeout: Duration,
    pub(super) is_cluster: bool,
    pub(super) has_tables: bool,
}

/// How long a node may take to say whether it has joined.
const SYNC_CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// The status variables to read.
const VARIABLES: &str = "'Innodb_lsn_current', 'Innodb_checkpoint_age', 'wsrep_cluster_status', 'wsrep_cluster_conf_id', \
     'wsrep_incoming_addresses', 'wsrep_last_committed', 'wsrep_local_state_comment'";

/// The values of the variables, by their names in lower case.
type Variables = BTreeMap<String, String>;

async fn variables(connection: &mut Connection) -> Result<Variables, MariaDbError> {
    let statement = format!("SHOW GLOBAL STATUS WHERE Variable_name IN ({VARIABLES})");
    let rows = connection.rows(&statement).await?;
    let pair = |row: Vec<Option<String>>| match &row[..] {
        [Some(name), Some(value)] => Some((name.to_lowercase(), value.clone())),
        _ => None,
    };
    Ok(rows.into_iter().filter_map(pair).collect())
}

/// Whether the node takes part in its cluster, and is up to date.
pub(super) async fn is_synced(at: SocketAddr, source: Option<IpAddr>) -> bool {
    let ask = async { variables(&mut Login::default().open(at, source).await?).await };
    within(SYNC_CHECK_TIMEOUT, ask)
        .await
        .is_ok_and(|reported| synced(&reported))
}

fn synced(reported: &Variables) -> bool {
    let is = |name: &str, expected: &str| reported.get(name).is_some_and(|value| value == expected);
    is("wsrep_cluster_status", "Primary") && is("wsrep_local_state_comment", "Synced")
}

impl MariaDbObserver {
    async fn connection(&self, node: usize) -> Result<Connection, MariaDbError> {
        self.logins[node]
            .open(self.cluster[node].control, self.source)
            .await
    }

    async fn status_of(&self, node: usize) -> Result<Status, String> {
        let ask = async { variables(&mut self.connection(node).await?).await };
        let reported = within(self.timeout, ask).await?;
        Ok(match self.is_cluster {
            true => member(&self.cluster, &reported),
            false => alone(&reported),
        })
    }

    async fn checksum_of(&self, node: usize) -> Result<Option<Checksum>, String> {
        if !self.is_cluster || !self.has_tables {
            return Ok(None);
        }
        let ask = async {
            let mut connection = self.connection(node).await?;
            let before = number(&variables(&mut connection).await?, "wsrep_last_committed");
            let tables = ["registers", "lists", "accounts", "ids"].map(|table| format!("{DATABASE}.{table}"));
            let sums = connection
                .rows(&format!("CHECKSUM TABLE {}", tables.join(", ")))
                .await?;
            let after = number(&variables(&mut connection).await?, "wsrep_last_committed");
            Ok::<_, MariaDbError>((before, after, sums))
        };
        let (before, position, sums) = within(self.timeout, ask).await?;
        if before != position {
            return Err(STILL_CHANGING.into());
        }
        let sums: Vec<String> = sums
            .into_iter()
            .filter_map(|row| row.into_iter().nth(1)?)
            .collect();
        Ok(Some(Checksum {
            position,
            sum: sums.join(" "),
        }))
    }
}

impl Observer for MariaDbObserver {
    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(self.status_of(node))
    }

    fn checksum_kind(&self) -> &'static str {
        "the checksums of their tables"
    }

    fn checksum(&self, node: usize) -> BoxFuture<'_, Result<Option<Checksum>, String>> {
        Box::pin(self.checksum_of(node))
    }
}

fn number(reported: &Variables, name: &str) -> u64 {
    // A node without a majority has -1 for its view.
    reported
        .get(name)
        .and_then(|value| value.parse().ok())
        .filter(|&it| it != u64::MAX)
        .unwrap_or(0)
}

/// The status of a standalone server. Its position is the log sequence number.
fn alone(reported: &Variables) -> Status {
    let position = number(reported, "innodb_lsn_current");
    Status {
        role: "server".into(),
        commit: position,
        applied: position,
        log_bytes: number(reported, "innodb_checkpoint_age"),
        ..Status::default()
    }
}

/// A node of a Galera cluster. Its term is the number of its view.
fn member(cluster: &[Node], reported: &Variables) -> Status {
    let text = |name: &str| reported.get(name).map_or("", String::as_str);
    let addresses: Vec<&str> = text("wsrep_incoming_addresses").split(',').collect();
    let is_member = |node: &&Node| addresses.contains(&node.client.to_string().as_str());
    // A node that is not up to date takes no part yet.
    let members = cluster.iter().filter(|node| synced(reported) && is_member(node));
    let position = number(reported, "wsrep_last_committed");
    Status {
        role: match text("wsrep_cluster_status") {
            "Primary" if text("wsrep_local_state_comment") == "Synced" => "member".into(),
            "Primary" => "member behind the others".into(),
            _ => "member without a majority".into(),
        },
        term: number(reported, "wsrep_cluster_conf_id"),
        commit: position,
        applied: position,
        log_bytes: number(reported, "innodb_checkpoint_age"),

        members: Some(members.map(|node| node.name.clone()).collect()),
        ..Status::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reported(pairs: &[(&str, &str)]) -> Variables {
        pairs
            .iter()
            .map(|(name, value)| ((*name).into(), (*value).into()))
            .collect()
    }

    #[test]
    fn only_an_up_to_date_node_of_the_majority_has_members() {
        let cluster = crate::tests::cluster();
        let mut variables = reported(&[
            ("wsrep_cluster_status", "Primary"),
            ("wsrep_local_state_comment", "Synced"),
            ("wsrep_incoming_addresses", "10.0.0.3:8000,10.0.0.1:8000"),
            ("wsrep_cluster_conf_id", "4"),
            ("wsrep_last_committed", "17"),
        ]);
        let status = member(&cluster, &variables);
        assert_eq!(
            (status.role.as_str(), status.term, status.commit),
            ("member", 4, 17)
        );
        assert_eq!(status.members, Some(vec!["n1".into(), "n3".into()]));
        variables.insert("wsrep_local_state_comment".into(), "Joined".into());
        assert_eq!(member(&cluster, &variables).members, Some(Vec::new()));
        variables.insert("wsrep_cluster_status".into(), "non-Primary".into());
        variables.insert("wsrep_cluster_conf_id".into(), u64::MAX.to_string());
        let status = member(&cluster, &variables);
        assert_eq!(
            (status.role.as_str(), status.term),
            ("member without a majority", 0)
        );
        assert_eq!(status.members, Some(Vec::new()));
    }

    #[test]
    fn a_server_alone_tells_its_position() {
        let status = alone(&reported(&[
            ("innodb_lsn_current", "44"),
            ("innodb_checkpoint_age", "9"),
        ]));
        assert_eq!((status.applied, status.log_bytes, status.members), (44, 9, None));
    }
}
