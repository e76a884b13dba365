//! Waits for a fault's `when` condition: a leader, no leader, or a line in a log.

use std::time::Duration;

use partita_generator::faults::When;

use crate::cluster::Cluster;
use crate::fault::{Context, LEADER};

/// How long it is waited for.
const TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Returns as soon as the condition holds, or an error at the timeout.
pub(crate) async fn wait(when: &When, context: &Context) -> Result<(), String> {
    let waited = tokio::time::timeout(TIMEOUT, hold(when, context)).await;
    waited.map_err(|_| format!("it did not hold within {} s", TIMEOUT.as_secs()))
}

async fn hold(when: &When, context: &Context) {
    let mut logs = match when {
        When::Log(text) => Some(Logs::from_now_on(&context.cluster, text)),
        When::Leader | When::NoLeader => None,
    };
    loop {
        let holds = match &mut logs {
            Some(logs) => logs.has_match(),
            None => {
                let roles = context.observer.roles().await;
                roles.values().any(|role| role == LEADER) == (*when == When::Leader)
            }
        };
        if holds {
            return;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Watches what nodes write to their logs for a text.
struct Logs<'a> {
    cluster: &'a Cluster,
    text: &'a str,
    /// For each node: how far its log was read, and its unfinished last line.
    read: Vec<(u64, Vec<u8>)>,
}

impl<'a> Logs<'a> {
    fn from_now_on(cluster: &'a Cluster, text: &'a str) -> Self {
        let end = |node| cluster.node(node).read_log(None).map_or(0, |(_, end)| end);
        let read = (0..cluster.len()).map(|node| (end(node), Vec::new())).collect();
        Logs { cluster, text, read }
    }

    fn has_match(&mut self) -> bool {
        let mut found = false;
        for (node, (offset, line)) in self.read.iter_mut().enumerate() {
            if let Some((new, end)) = self.cluster.node(node).read_log(Some(*offset)) {
                *offset = end;
                line.extend(new);
                found |= String::from_utf8_lossy(line).contains(self.text);
                let finished = line.iter().rposition(|&byte| byte == b'\n');
                line.drain(..finished.map_or(0, |end| end + 1));
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;
    use crate::sandbox::Sandbox;

    #[tokio::test]
    async fn a_line_counts_once_it_is_written_after_the_beginning_even_in_pieces() {
        let folder = tempfile::tempdir().unwrap();
        let (sandbox, names) = (Sandbox::none(), ["n1".to_owned()]);
        let cluster = Cluster::start_network(&sandbox, &names, folder.path())
            .await
            .unwrap();
        std::fs::create_dir_all(cluster.folder(0)).unwrap();
        let mut file = std::fs::File::create(cluster.folder(0).join("node.log")).unwrap();
        writeln!(file, "took a snapshot").unwrap();
        let mut logs = Logs::from_now_on(&cluster, "snapshot");
        assert!(!logs.has_match(), "that was before");
        write!(file, "begins a snap").unwrap();
        assert!(!logs.has_match());
        writeln!(file, "shot").unwrap();
        assert!(logs.has_match());
        assert!(!logs.has_match(), "it is reported once");
    }
}
