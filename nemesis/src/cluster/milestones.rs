//! What one fault leaves for the next to aim at: the nodes that it has hit, and the milestones that it has reached.

use std::time::Duration;

use partita_generator::milestone::Milestone;

use super::Cluster;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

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

    /// Tells the faults that wait for this milestone, and gives them the time to notice.
    pub(crate) async fn reach(&self, milestone: Milestone, node: usize) {
        self.milestones.lock().push((milestone, node));
        tokio::time::sleep(POLL_INTERVAL).await;
    }

    /// Waits until the milestone of this name is next reached, and returns its node.
    pub(crate) async fn next_milestone(&self, name: &str) -> usize {
        let before = self.milestones.lock().len();
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if let Some(&(_, node)) = self.milestones.lock()[before..]
                .iter()
                .find(|(it, _)| it.name() == name)
            {
                return node;
            }
        }
    }
}
