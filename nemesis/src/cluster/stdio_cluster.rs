//! A cluster whose nodes have no networking code: a relay carries their messages, on standard input and output.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use partita_target::{MessageNetwork, Relay};

use super::{Cluster, ClusterError, folders, system};
use crate::mark::Mark;
use crate::namespaces::NetnsThread;
use crate::network::{MessageSwitch, Network};
use crate::node::{LocalNode, Node, Pipes};
use crate::sandbox::Sandbox;
use crate::{fd_limit, netlink};

/// A cluster's relay, once it has one.
#[derive(Clone, Default)]
pub(super) struct RelaySlot(pub(super) Arc<OnceLock<Arc<dyn Relay>>>);

impl RelaySlot {
    /// Hands the pipes of a node to the relay.
    pub(super) fn pipes(&self, node: usize) -> Pipes {
        let slot = self.clone();
        Pipes(Box::new(move |input, output| {
            if let Some(relay) = slot.0.get() {
                relay.started(node, input, output);
            }
        }))
    }
}

impl std::fmt::Debug for RelaySlot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RelaySlot")
    }
}

impl Cluster {
    /// Like [`start_network`](Cluster::start_network), for nodes that exchange messages on standard input and output. Call
    /// [`start_relay`](Cluster::start_relay) before the first node is started.
    pub fn relayed(
        sandbox: &Sandbox,
        names: &[String],
        run_dir: &Path,
    ) -> Result<Arc<Cluster>, ClusterError> {
        // Each node needs several descriptors.
        fd_limit::allow_many();
        let (folders, slot) = (folders(names, run_dir)?, RelaySlot::default());
        let mut nodes = Vec::<Arc<dyn Node>>::new();
        for (index, (name, folder)) in names.iter().zip(&folders).enumerate() {
            nodes.push(piped_node(
                name,
                folder,
                sandbox.mark(),
                sandbox.netns().is_some(),
                slot.pipes(index),
            )?);
        }
        let switch = MessageSwitch::new(nodes.iter().map(Arc::downgrade).collect());
        Ok(Arc::new(Cluster::of_relay(
            sandbox, names, folders, nodes, switch, slot,
        )))
    }

    pub(super) fn of_relay(
        sandbox: &Sandbox,
        names: &[String],
        folders: Vec<PathBuf>,
        nodes: Vec<Arc<dyn Node>>,
        switch: MessageSwitch,
        slot: RelaySlot,
    ) -> Cluster {
        let network = Network::Messages(Arc::new(switch));
        let mut cluster = Cluster::new(sandbox, names.to_vec(), folders, nodes, network);
        cluster.facts.extend(cluster.network.facts());
        cluster.relay = slot;
        cluster
    }

    /// Starts the relay of a [`relayed`](Cluster::relayed) cluster on its network. Does nothing for another cluster.
    pub fn start_relay(
        &self,
        start: impl FnOnce(Arc<dyn MessageNetwork>) -> io::Result<Arc<dyn Relay>>,
    ) -> Result<(), ClusterError> {
        if let Network::Messages(switch) = &self.network {
            let relay = start(switch.clone()).map_err(system("start the relay"))?;
            self.relay.0.get_or_init(|| relay);
        }
        Ok(())
    }

    /// The relay that carries the nodes' messages, if there is one.
    pub fn relay(&self) -> Option<&dyn Relay> {
        self.relay.0.get().map(|relay| &**relay)
    }
}

/// A node whose standard input and output go to `pipes`. If it `is_isolated`, it has no network but its own loopback.
pub(super) fn piped_node(
    name: &str,
    folder: &Path,
    mark: &Mark,
    is_isolated: bool,
    pipes: Pipes,
) -> Result<Arc<dyn Node>, ClusterError> {
    let thread = NetnsThread::open(name, is_isolated).map_err(system("make a network namespace"))?;
    if is_isolated {
        thread
            .run(|| netlink::set_up("lo"))
            .map_err(system("set up loopback"))?;
    }
    let mut node = LocalNode::new(name, folder, mark, Arc::new(thread));
    node.pipes = Some(pipes);
    Ok(Arc::new(node))
}
