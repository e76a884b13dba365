//! Imposes faults on links and lifts them, and notes when that happened.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::fault_span::FaultSpan;
use tokio::time::Instant;

use super::{Cluster, ClusterError};
use crate::network::{Interference, Link, LinkFault};

#[derive(Debug, Default)]
pub(super) struct Spans {
    /// By the number under which the links are imposed.
    followed: BTreeMap<u64, Followed>,
    /// By the number of the fault, until they are recorded.
    ended: BTreeMap<u64, Vec<Ended>>,
}

#[derive(Debug)]
struct Followed {
    fault: u64,
    nodes: Vec<usize>,
    imposed: Option<[Instant; 2]>,
}

#[derive(Debug)]
struct Ended {
    nodes: Vec<usize>,
    links: BTreeSet<Link>,
    imposed: [Instant; 2],
    lifted: [Instant; 2],
}

impl Cluster {
    /// Begins to interfere with links on behalf of a fault; returns once it is in force. Each fault is undone by
    /// itself, whatever others do to the same links.
    pub async fn impose(
        &self,
        fault: u64,
        interference: Interference,
        links: BTreeSet<Link>,
    ) -> Result<(), ClusterError> {
        self.impose_seeded(fault, fault, interference, links).await
    }

    /// Like [`impose`](Cluster::impose), with a seed that decides which packets are hit.
    pub async fn impose_seeded(
        &self,
        fault: u64,
        seed: u64,
        interference: Interference,
        links: BTreeSet<Link>,
    ) -> Result<(), ClusterError> {
        let force = LinkFault {
            ports: crate::network::Ports::All,
            interference,
            fault,
            seed,
        };
        let began = Instant::now();
        self.imposed.lock().insert(fault, began);
        self.network
            .impose(force, links)
            .await
            .map_err(ClusterError::Network)?;
        if let Some(followed) = self.spans.lock().followed.get_mut(&fault) {
            followed.imposed = Some([began, Instant::now()]);
        }
        Ok(())
    }

    /// Undoes what one fault does to links, and nothing else. Returns the links.
    pub async fn lift(&self, fault: u64) -> Result<BTreeSet<Link>, ClusterError> {
        let began = Instant::now();
        let links = self.network.lift(fault).await.map_err(ClusterError::Network)?;
        let Spans { followed, ended } = &mut *self.spans.lock();
        if let Some(it) = followed.get_mut(&fault)
            && let Some(imposed) = it.imposed.take()
        {
            ended.entry(it.fault).or_default().push(Ended {
                nodes: it.nodes.clone(),
                links: links.clone(),
                imposed,
                lifted: [began, Instant::now()],
            });
        }
        Ok(links)
    }

    /// From now on, what is imposed under `number` and then lifted is a span of this fault on these nodes.
    pub(crate) fn follow_spans(&self, number: u64, fault: u64, nodes: &[usize]) {
        let followed = Followed {
            fault,
            nodes: nodes.to_vec(),
            imposed: None,
        };
        self.spans.lock().followed.insert(number, followed);
    }

    /// The spans of a fault that have ended since this was last asked. Their times count from `zero`.
    #[doc(hidden)]
    pub fn take_spans(&self, fault: u64, zero: Instant) -> Vec<FaultSpan> {
        let time = |at: Instant| u64::try_from((at - zero).as_nanos()).unwrap_or(u64::MAX);
        let span = |it: Ended| FaultSpan {
            nodes: it.nodes.iter().map(|&node| self.name(node).to_owned()).collect(),
            links: it.links.iter().map(|&link| self.named(link)).collect(),
            imposed: it.imposed.map(time).into(),
            lifted: Some(it.lifted.map(time).into()),
        };
        let ended = self.spans.lock().ended.remove(&fault);
        ended.into_iter().flatten().map(span).collect()
    }
}
