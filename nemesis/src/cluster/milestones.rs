//! What a fault can aim at: the nodes that the last one has hit, the milestones that another has reached, and the nodes' events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use partita_generator::milestone::Milestone;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::Cluster;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Debug, Default)]
pub(super) struct Milestones {
    /// By the id of each fault that is followed.
    of_faults: Mutex<BTreeMap<u64, Progress>>,
    /// The ids of the faults that aimed at a state which has not come.
    missed: Mutex<BTreeSet<u64>>,
    /// The listeners that wait for the nodes' events.
    listeners: Mutex<Vec<UnboundedSender<(Milestone, usize)>>>,
}

/// How far a fault has come.
#[derive(Clone, Debug, Default)]
struct Progress {
    /// Each with its node.
    reached: Vec<(Milestone, usize)>,
    is_over: bool,
}

impl Cluster {
    /// The nodes that the latest fault hit.
    pub(crate) fn last_hit(&self) -> Option<Vec<usize>> {
        self.last_hit.lock().clone()
    }

    /// Records the nodes that a fault hit. A fault that hit only links does not count.
    pub(crate) fn remember_hit(&self, nodes: &[usize]) {
        if !nodes.is_empty() {
            *self.last_hit.lock() = Some(nodes.to_vec());
        }
    }

    /// Tells those who wait for this milestone of a fault, and gives them the time to notice.
    pub(crate) async fn reach(&self, fault: u64, milestone: Milestone, node: usize) {
        let is_awaited = self
            .milestones
            .of_faults
            .lock()
            .get_mut(&fault)
            .map(|it| it.reached.push((milestone, node)))
            .is_some();
        if is_awaited {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Tells those who wait for such [an event](Milestone::is_event) that this node has reported it.
    #[doc(hidden)]
    pub fn announce(&self, event: Milestone, node: usize) {
        self.milestones
            .listeners
            .lock()
            .retain(|it| it.send((event, node)).is_ok());
    }

    /// The events from now on, each with its node.
    #[doc(hidden)]
    pub fn events(&self) -> UnboundedReceiver<(Milestone, usize)> {
        let (listener, events) = unbounded_channel();
        self.milestones.listeners.lock().push(listener);
        events
    }

    /// The state or the moment at which this fault aims will not come any more.
    #[doc(hidden)]
    pub fn note_missed_aim(&self, fault: u64) {
        self.milestones.missed.lock().insert(fault);
    }

    pub(crate) fn has_missed_aim(&self, fault: u64) -> bool {
        self.milestones.missed.lock().contains(&fault)
    }

    /// Begins to record the milestones of a fault.
    pub(crate) fn follow_milestones(&self, fault: u64) {
        self.milestones
            .of_faults
            .lock()
            .insert(fault, Progress::default());
    }

    /// The fault was healed or skipped.
    pub(crate) fn end_milestones(&self, fault: u64) {
        self.milestones
            .of_faults
            .lock()
            .entry(fault)
            .and_modify(|it| it.is_over = true);
    }

    /// Waits until these faults, which are followed, are over.
    pub(crate) async fn until_over(&self, faults: &[u64]) {
        while faults.iter().any(|fault| {
            self.milestones
                .of_faults
                .lock()
                .get(fault)
                .is_some_and(|it| !it.is_over)
        }) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until a fault that is followed has reached the milestone, and returns its node; `None` if the fault ends without that.
    pub(crate) async fn milestone(&self, fault: u64, milestone: Milestone) -> Option<usize> {
        loop {
            let Progress { reached, is_over } = self.milestones.of_faults.lock().get(&fault)?.clone();
            match reached.into_iter().find(|it| it.0 == milestone) {
                Some((_, node)) => return Some(node),
                None if is_over => return None,
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }
}
