//! Starts and ends the twin of a node: a second process under its name. It is none of the cluster's nodes, so no other fault
//! hits it, and its exit is no violation.

use std::path::PathBuf;
use std::sync::{Arc, PoisonError, mpsc};
use std::time::Duration;
use std::{fs, io};

use parking_lot::Mutex;
use partita_target::{Relay, TwinStatus};

use super::Cluster;
use super::stdio_cluster::piped_node;
use crate::disk::DATA;
use crate::fault_evidence::FaultEvidence;
use crate::mark::Mark;
use crate::node::{Node, Pipes, ProcessState};
use crate::sandbox::Sandbox;

/// How long a killed twin may take to be gone.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// What a cluster needs to start twins, and what it remembers of them.
#[derive(Debug)]
pub(super) struct Twins {
    mark: Mark,
    is_isolated: bool,
    /// The nodes that have had one, the earliest first.
    faulty: Mutex<Vec<usize>>,
}

impl Twins {
    pub(super) fn new(sandbox: &Sandbox) -> Twins {
        Twins {
            mark: sandbox.mark().clone(),
            is_isolated: sandbox.netns().is_some(),
            faulty: Mutex::default(),
        }
    }
}

/// Dropping it ends it.
pub(crate) struct Twin {
    process: Arc<dyn Node>,
    pid: i32,
    data: PathBuf,
    relay: Arc<dyn Relay>,
    status: Arc<std::sync::Mutex<TwinStatus>>,
}

impl Cluster {
    /// Starts the twin of a node, with an empty directory. Its log is `twin/node.log` in the node's folder. Nobody hears it
    /// until the peers are [split](Twin::split).
    pub(crate) fn start_twin(&self, node: usize) -> Result<Twin, String> {
        let relay = Arc::clone(self.twin_relay()?);
        let (name, folder) = (format!("{}'", self.name(node)), self.folder(node).join("twin"));
        let failed = |error: &dyn std::fmt::Display| format!("can't start {name}: {error}");
        let mut command = self.command(node).ok_or_else(|| failed(&"the node never ran"))?;
        let data = folder.join(DATA);
        let _ = fs::remove_dir_all(&data);
        fs::create_dir_all(&data).map_err(|error| failed(&error))?;
        command.directory = Some(data.clone());

        let (sender, pipes) = mpsc::channel();
        let take = Pipes(Box::new(move |input, output| drop(sender.send((input, output)))));
        let process = piped_node(&name, &folder, &self.twins.mark, self.twins.is_isolated, take);
        let process = process.map_err(|error| failed(&error))?;
        let pid = process
            .start(command)
            .map_err(|error| failed(&io::Error::from(error)))?;
        let started = pid.zip(pipes.try_recv().ok());
        let (pid, (input, output)) = started.ok_or_else(|| failed(&"it has no pipes"))?;
        Ok(Twin {
            status: relay.add_twin(node, input, output),
            process,
            pid,
            data,
            relay,
        })
    }

    /// How many messages each node has got from its peers.
    pub(crate) fn messages_heard(&self) -> Result<Vec<u64>, String> {
        Ok(self.twin_relay()?.messages_heard())
    }

    fn twin_relay(&self) -> Result<&Arc<dyn Relay>, &'static str> {
        self.relay
            .0
            .get()
            .ok_or("Partita does not carry these nodes' messages")
    }

    /// Records that a node has had a twin. Returns all that have.
    pub(crate) fn note_twin(&self, node: usize) -> Vec<usize> {
        let mut faulty = self.twins.faulty.lock();
        if !faulty.contains(&node) {
            faulty.push(node);
        }
        faulty.clone()
    }

    /// The first node that had a twin.
    pub(crate) fn first_with_twin(&self) -> Option<usize> {
        self.twins.faulty.lock().first().copied()
    }
}

impl Twin {
    pub(crate) fn status(&self) -> TwinStatus {
        self.status.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Gives it these peers, in place of the first copy.
    pub(crate) fn split(&self, peers: &[usize]) {
        self.relay.split(peers);
    }

    /// How it ended by itself, if it did.
    pub(crate) fn why_ended(&self) -> Option<String> {
        let ProcessState::Exited(exit) = self.process.state() else {
            return None;
        };
        let last_words = self.process.log_tail(1);
        Some(format!("the twin ended ({exit}): {}", last_words.trim()))
    }

    /// Ends it, and checks that its processes are gone.
    pub(crate) async fn end(self) -> FaultEvidence {
        let pid = self.pid;
        self.relay.remove_twin();
        self.process.kill();
        let wait = move || {
            self.process
                .wait_for_exit(self.pid, EXIT_TIMEOUT)
                .map(|_| drop(self))
        };
        match tokio::task::spawn_blocking(wait).await {
            Ok(Some(())) => FaultEvidence::new(true, format!("the twin (pid {pid}) is gone")),
            _ => FaultEvidence::uncertain(format!("the twin (pid {pid}) was killed and is not gone")),
        }
    }
}

impl Drop for Twin {
    fn drop(&mut self) {
        self.relay.remove_twin();
        self.process.kill();
        let _ = fs::remove_dir_all(&self.data);
    }
}
