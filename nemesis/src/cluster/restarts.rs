//! Which nodes are started again after an exit, and where in a node's log its latest start begins.

use std::fs::{self, File};
use std::io::{self, Write};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use partita_target::LOG_START_FILE;
use partita_target::internal::stack_trace::Trace;
use tokio::sync::MutexGuard;
use tokio::time::{Instant, timeout};

use super::{Cluster, ClusterError, UnexpectedExit};
use crate::node::{OsError, ProcessState};

/// What Partita has done to a node.
#[derive(Clone, Copy, Debug)]
pub enum NodeChange {
    /// Its process was started.
    Started,
    /// Its data was deleted.
    Wiped,
}

impl Cluster {
    /// Each start and wipe so far, with its time and its node.
    #[doc(hidden)]
    pub fn node_changes(&self) -> Vec<(Instant, usize, NodeChange)> {
        self.changes.lock().clone()
    }

    /// Creates the nodes' trace, which then also gets each start and wipe.
    #[doc(hidden)]
    pub fn begin_trace(&self, path: &Path) -> io::Result<()> {
        let file = File::options().create(true).append(true).open(path)?;
        self.trace.get_or_init(|| file);
        Ok(())
    }

    fn trace(&self, node: usize, event: &str) -> io::Result<()> {
        let Some(mut file) = self.trace.get() else {
            return Ok(());
        };
        file.write_all(format!("{}\n", serde_json::json!({"e": event, "node": self.name(node)})).as_bytes())
    }

    /// Tells the trace that the cluster is taken back to an earlier state.
    #[doc(hidden)]
    pub fn note_rewind(&self) -> io::Result<()> {
        self.trace
            .get()
            .map_or(Ok(()), |mut it| it.write_all(b"{\"e\":\"rewind\"}\n"))
    }

    /// Notes that a node need not remember anything, since its data was deleted or damaged.
    pub(crate) fn note_wipe(&self, node: usize) -> io::Result<()> {
        self.changes
            .lock()
            .push((Instant::now(), node, NodeChange::Wiped));
        self.trace(node, "wipe")
    }

    /// Declares that a node is done when it exits with 0. Healing then does not start it again.
    #[doc(hidden)]
    pub fn let_finish(&self, node: usize) {
        self.may_finish.lock().insert(node);
    }

    /// Whether a node [is done](Cluster::let_finish).
    #[doc(hidden)]
    pub fn has_finished(&self, node: usize) -> bool {
        let may_finish = self.may_finish.lock().contains(&node);
        may_finish && matches!(self.status(node), ProcessState::Exited(exit) if exit.code() == Some(0))
    }

    /// The unexpected exits, but for those with which a node was done. Each has the stack trace in which its output ended.
    #[doc(hidden)]
    pub fn crashes(&self) -> Vec<(UnexpectedExit, Option<Trace>)> {
        let of_node = |node: usize| {
            let mut exits = self.nodes[node].exits().unexpected;
            exits.retain(|(it, _)| it.exit.code() != Some(0) || !self.may_finish.lock().contains(&node));
            exits
        };
        (0..self.len()).flat_map(of_node).collect()
    }

    /// The bytes of a node's log in which a panic is no news. A process wrote them that has ended by itself, that had a reason to, or
    /// that we had killed or asked for its stacks.
    #[doc(hidden)]
    pub fn explained_output(&self, node: usize) -> Vec<Range<u64>> {
        self.nodes[node].exits().explained_output
    }

    /// How a node has ended, each time that a fault explains it.
    #[doc(hidden)]
    pub fn excused_exits_of(&self, node: usize) -> Vec<String> {
        self.nodes[node]
            .exits()
            .expected
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    /// Waits until no other fault has the disks of these nodes, and has them until the result is dropped. A fault takes them before it
    /// kills nodes to change their files, since a node that started on such a disk would fail through no fault of its own.
    #[doc(hidden)]
    pub async fn take_disks(&self, nodes: &[usize]) -> Vec<MutexGuard<'_, ()>> {
        /// The holder may be stuck in a call to a disk that only the caller can release.
        const PATIENCE: Duration = Duration::from_secs(15);
        let mut taken = Vec::new();
        // Always in the same order, so that two faults never wait for each other.
        for node in (0..self.len()).filter(|it| nodes.contains(it)) {
            taken.extend(timeout(PATIENCE, self.disk_turns[node].lock()).await);
        }
        taken
    }

    /// [Restarts](Cluster::restart) a node once no other fault [has its disk](Cluster::take_disks).
    pub(crate) async fn restart_in_turn(&self, node: usize) -> Result<Option<i32>, ClusterError> {
        let _disk = self.take_disks(&[node]).await;
        self.restart(node)
    }

    /// Restarts the nodes that exited because of a fault. That can still happen shortly after everything was healed.
    pub fn restart_excused(&self) -> Result<(), ClusterError> {
        let is_down =
            |&node: &usize| self.nodes[node].exits().is_down_as_expected && !self.has_finished(node);
        let mut down = (0..self.len()).filter(is_down);
        down.try_for_each(|node| self.restart(node).map(drop))
    }

    /// If `start` starts the node, notes how long its log was before.
    pub(super) fn marking_log(
        &self,
        node: usize,
        start: impl FnOnce() -> Result<Option<i32>, OsError>,
    ) -> Result<Option<i32>, OsError> {
        let folder = self.folder(node);
        let length = fs::metadata(folder.join("node.log")).map_or(0, |it| it.len());
        if self.trace.get().is_some() && self.status(node).pid().is_none() {
            self.trace(node, "launch")?;
        }
        let (at, started) = (Instant::now(), start()?);
        self.changes
            .lock()
            .extend(started.map(|_| (at, node, NodeChange::Started)));
        if started.is_some() && length > 0 {
            // A reader must never find it empty. Without it, only `ready.log` is less exact.
            let new = folder.join(format!("{LOG_START_FILE}.new"));
            let _ = fs::write(&new, length.to_string())
                .and_then(|()| fs::rename(new, folder.join(LOG_START_FILE)));
        }
        Ok(started)
    }
}
