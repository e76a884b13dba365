//! Clusters whose nodes the controller reaches through agents: on other machines, and in containers.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Cluster, ClusterError, folders, system};
use crate::containers::{Access, Container, ContainerNode};
use crate::hosts::{Host, RemoteNode};
use crate::namespaces::NetnsThread;
use crate::network::container_filter::ContainerFilters;
use crate::network::port_forward::Front;
use crate::network::{Netns, Network, PORT};
use crate::node::{CommandSpec, Node};
use crate::sandbox::Sandbox;
use crate::{channel, fd_limit};

impl Cluster {
    /// Like [`start_network`](Cluster::start_network), with each node on the host that was [connected](crate::hosts::connect) for
    /// it. The sandbox must have the switch. `programs` are this program, and then those to copy if a command names them.
    pub async fn on_hosts(
        sandbox: &Sandbox,
        names: &[String],
        run_dir: &Path,
        hosts: &[Host],
        programs: &[PathBuf],
    ) -> Result<Arc<Cluster>, ClusterError> {
        let folders = folders(names, run_dir)?;
        let setup = sandbox.netns().filter(|_| hosts.len() == names.len());
        let setup = setup.ok_or_else(|| {
            ClusterError::Network("it needs namespaces here, and a host for each node".into())
        })?;
        let run_dir = std::path::absolute(run_dir).map_err(system("find the run directory"))?;
        let (mut nodes, mut threads, mut facts) = (Vec::<Arc<dyn Node>>::new(), Vec::new(), Vec::new());
        for (name, host) in names.iter().zip(hosts) {
            let node =
                RemoteNode::new(host, &run_dir, name, programs).map_err(system("create a node's log"))?;
            let (milliseconds, machine) = (node.round_trip().as_secs_f64() * 1e3, &host.machine.description);
            facts.push(format!(
                "{name} on {}: {machine}, round trip {milliseconds:.1} ms",
                host.destination
            ));
            nodes.push(Arc::new(node));
            threads.push(Arc::new(
                NetnsThread::open(name, true).map_err(system("make a network namespace"))?,
            ));
        }
        let agents = Vec::from_iter(hosts.iter().map(|host| Arc::clone(&host.agent.channel)));
        let network = Network::Netns(
            Netns::build(setup, threads, &agents)
                .await
                .map_err(ClusterError::Network)?,
        );
        let mut cluster = Cluster::new(sandbox, names.to_vec(), folders, nodes, network);
        cluster.facts.extend(cluster.network.facts());
        cluster.facts.insert("hosts".into(), facts.join("; "));
        Ok(Arc::new(cluster))
    }

    /// The cluster of these running containers, one for each name. Their agents come from `agent_image`, and get no more privileges
    /// than `access` needs.
    pub async fn attach_containers(
        sandbox: &Sandbox,
        nodes: &[(String, Container)],
        run_dir: &Path,
        agent_image: &str,
        access: &BTreeSet<Access>,
    ) -> Result<Arc<Cluster>, ClusterError> {
        // Each connection needs two descriptors.
        fd_limit::allow_many();
        let names = Vec::from_iter(nodes.iter().map(|(name, _)| name.clone()));
        let folders = folders(&names, run_dir)?;
        let filters = Arc::new(ContainerFilters::new(
            nodes.len(),
            access.contains(&Access::Network),
        ));
        let attach = |index: usize| -> Result<Arc<dyn Node>, ClusterError> {
            let (name, container) = &nodes[index];
            let node = ContainerNode::attach(
                (index, name, &folders[index]),
                container,
                agent_image,
                access,
                &filters,
            );
            Ok(Arc::new(node.map_err(|why| {
                system("attach to a container")(std::io::Error::other(format!("{name}: {why}")))
            })?))
        };
        let attach_all = || {
            // A wrong image then leaves its trace in one pod only.
            let first = attach(0)?;
            std::thread::scope(|scope| {
                let begun = Vec::from_iter((1..nodes.len()).map(|index| scope.spawn(move || attach(index))));
                let others = begun
                    .into_iter()
                    .map(|node| node.join().expect("attaching does not panic"));
                std::iter::once(Ok(first))
                    .chain(others)
                    .collect::<Result<Vec<_>, _>>()
            })
        };
        let attached = channel::blocking(attach_all)?;
        let fronts = filters
            .ends
            .iter()
            .map(|end| Ok([Front::open(end, true)?, Front::open(end, false)?]));
        let fronts = fronts
            .collect::<Result<_, _>>()
            .map_err(system("open a port on loopback"))?;
        let network = Network::Containers(Netns::of_containers(filters), fronts);
        if let Some(broken) = network.leftovers().await {
            let why = format!(
                "before any fault, {broken}: the containers must reach each other's port {PORT}, by UDP and TCP"
            );
            return Err(ClusterError::Network(why));
        }
        let mut cluster = Cluster::new(sandbox, names, folders, attached, network);
        cluster.facts.extend(cluster.network.facts());
        Ok(Arc::new(cluster))
    }

    /// What a short command prints on the machine of each node, where it succeeds. Call it before the first start.
    #[doc(hidden)]
    pub fn outputs_of(&self, spec: &CommandSpec) -> Vec<Option<String>> {
        channel::blocking(|| {
            std::thread::scope(|scope| {
                let asked = Vec::from_iter(
                    self.nodes
                        .iter()
                        .map(|node| scope.spawn(|| node.output_of(spec.clone()))),
                );
                asked.into_iter().map(|asked| asked.join().ok()?.ok()).collect()
            })
        })
    }

    /// The first container whose client port has not taken a connection yet.
    #[doc(hidden)]
    pub fn container_never_reached(&self) -> Option<usize> {
        let Network::Containers(_, fronts) = &self.network else {
            return None;
        };
        fronts
            .iter()
            .position(|both| !both.iter().all(|front| front.has_opened()))
    }

    /// Whether its nodes are containers that already ran.
    pub(crate) fn has_containers(&self) -> bool {
        matches!(self.network, Network::Containers(..))
    }

    /// Says which agent is lost, if one is. Nothing that its node did or failed to do is then a finding.
    pub fn lost_agent(&self) -> Option<String> {
        let describe = |(node, name): (&Arc<dyn Node>, &String)| {
            Some(format!("lost the agent of {name} {}", node.why_lost()?))
        };
        self.nodes.iter().zip(&self.names).find_map(describe)
    }

    /// Says what has happened, other than faults, that can make a correct system look slow or unavailable.
    pub fn disturbance(&self) -> Option<String> {
        let describe =
            |(node, name): (&Arc<dyn Node>, &String)| Some(format!("{name}: {}", node.disturbance()?));
        self.nodes.iter().zip(&self.names).find_map(describe)
    }

    /// Makes all agents heal everything and end, and waits for that.
    pub(super) fn dismiss_agents(&self) {
        channel::blocking(|| {
            std::thread::scope(|scope| {
                self.nodes
                    .iter()
                    .for_each(|node| drop(scope.spawn(|| node.dismiss())))
            })
        });
    }
}
