//! A network namespace for each node, and what joins them.
//!
//! ```text
//! controller, 10.77.0.254 (clients) and .253 (control)    node i, 10.77.0.i
//!   br0 --- v<i> ========================================== eth0            cut by packet filters
//!   eth0 ====== vc  hub namespace, our switch  v<i> ======= eth0            cut by the switch
//! ```
//! The namespaces have no names and belong to threads, so two sandboxes on one machine use the same addresses and
//! never meet. With packet filters a link a > b is cut where it ends: the filter of b drops what comes from a. What
//! the controller itself wants to know of a node it asks from the control address, which no fault cuts.
//!
//! A node on another machine has an empty namespace here, whose frames its agent relays to the real one. Containers bring their own
//! namespaces and addresses, and are cut by [filters in their agents](super::container_filter).

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, spawn_blocking};

use super::addresses::{CLIENTS, CONTROL, address};
use super::container_filter::ContainerFilters;
use super::iptables::{self, Iptables};
use super::link::{Endpoint, Lifted, Link, LinkFault, LinkFaults, all_links};
use super::probe_endpoint::{self, End, Ends, LocalEnd, RemoteEnd};
use super::shorten_tcp_backoff::{Recovery, TcpChoice, write_setting};
use super::switch::{Counters, Switch, relay_frames};
use super::udp_prober::Prober;
use crate::channel::Channel;
use crate::namespaces::NetnsThread;
use crate::netlink;

/// All namespaces share the kernel's neighbour table, which has 1024 entries by default. A full mesh of more nodes would
/// evict the host's own entries.
const NODES_MAX: usize = 30;

/// The links for which a probe has an expectation. Slow or lossy links may show either result.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Expected {
    /// Nothing gets through.
    pub(crate) cut: BTreeSet<Link>,
    /// The links that have no fault.
    pub(crate) open: BTreeSet<Link>,
}

/// What cuts the links of a network of namespaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NetnsBackend {
    Filters(Iptables),
    Switch,
}

/// How to build a network of namespaces.
#[derive(Clone, Debug)]
pub(crate) struct NetnsSetup {
    pub(crate) backend: NetnsBackend,
    /// iproute2's `ss`, which can reset connections.
    pub(crate) ss: Option<std::path::PathBuf>,
    pub(crate) tcp: TcpChoice,
}

/// The mechanism that connects and partitions the namespaces.
#[derive(Debug)]
enum Fabric {
    /// A bridge, and a packet filter at each end.
    Filters(Iptables, Namespaces),
    /// A switch of our own, in the namespace of the hub.
    Switch {
        switch: Switch,
        _hub: NetnsThread,
        _namespaces: Namespaces,
    },
    /// The network of containers, and a filter in each of their agents.
    Containers(Arc<ContainerFilters>),
}

type Namespaces = BTreeMap<Endpoint, Arc<NetnsThread>>;

#[derive(Debug)]
pub(crate) struct Netns {
    means: Fabric,
    ends: Ends,
    faults: Arc<Mutex<LinkFaults>>,
    pub(super) prober: Arc<Prober>,
    recovery: Recovery,
}

impl Netns {
    /// Joins the threads, each of which has a network namespace of its own, to a network. If there are `agents`, one for each
    /// thread, the nodes are on their machines.
    pub(crate) async fn build(
        setup: &NetnsSetup,
        netns_threads: Vec<Arc<NetnsThread>>,
        agents: &[Arc<Channel>],
    ) -> Result<Netns, String> {
        if netns_threads.len() > NODES_MAX {
            return Err(format!("it supports at most {NODES_MAX} nodes"));
        }
        let open = |name, own_network| {
            NetnsThread::open(name, own_network)
                .map_err(|error| format!("set up the namespace of the {name}: {error}"))
        };
        let controller = Arc::new(open("controller", false)?);
        let recovery = Recovery::choose(setup.tcp, setup.ss.clone());
        // The veth pairs must exist before the nodes' ends can be configured.
        let veths = veths(&netns_threads, &controller);
        let mut namespaces: Namespaces = (0..).map(Endpoint::Node).zip(netns_threads).collect();
        namespaces.insert(Endpoint::Clients, Arc::clone(&controller));
        let means = match &setup.backend {
            NetnsBackend::Filters(_) if !agents.is_empty() => {
                return Err("other machines need the switch".into());
            }
            NetnsBackend::Filters(tools) => {
                answer(controller.start(move || build_bridge(&veths).map_err(context("create the bridge"))))
                    .await?;
                Fabric::Filters(tools.clone(), namespaces.clone())
            }
            NetnsBackend::Switch => {
                let hub = open("hub", true)?;
                let built = hub.start(move || build_hub(&veths).map_err(context("create the switch")));
                Fabric::Switch {
                    switch: answer(built).await?,
                    _hub: hub,
                    _namespaces: namespaces.clone(),
                }
            }
        };
        let agent_of = |end: Endpoint| agents.get(end.node()?).cloned();
        let begin = |(&end, thread): (&Endpoint, &Arc<NetnsThread>)| {
            let filters = match &setup.backend {
                NetnsBackend::Filters(tools) => Some((tools.clone(), thread.lock_file())),
                NetnsBackend::Switch => None,
            };
            let (recovery, agent) = (recovery.clone(), agent_of(end));
            thread.start(move || match agent {
                Some(agent) => relay_frames(INTERFACE, &agent).map_err(context("relay frames")),
                None => configure(end, filters, &recovery),
            })
        };
        for configured in Vec::from_iter(namespaces.iter().map(begin)) {
            answer(configured).await?;
        }
        let mut ends = Ends::new();
        for (end, thread) in namespaces {
            let opened: Arc<dyn End> = match agent_of(end) {
                Some(agent) => {
                    let remote = RemoteEnd::default();
                    remote.connect(&agent);
                    Arc::new(remote)
                }
                None => open_end(end, thread, recovery.clone())?,
            };
            ends.insert(end, opened);
        }
        Ok(Netns::new(means, ends, Arc::default(), recovery))
    }

    /// The network of these containers.
    pub(crate) fn of_containers(filters: Arc<ContainerFilters>) -> Netns {
        let ends = filters.ends.iter().map(|end| Arc::clone(end) as Arc<dyn End>);
        let (ends, faults) = (
            (0..).map(Endpoint::Node).zip(ends).collect(),
            Arc::clone(&filters.faults),
        );
        Netns::new(Fabric::Containers(filters), ends, faults, Recovery::KernelDefault)
    }

    fn new(means: Fabric, ends: Ends, faults: Arc<Mutex<LinkFaults>>, recovery: Recovery) -> Netns {
        let prober = Arc::new(Prober::new(ends.clone()));
        Netns {
            means,
            ends,
            faults,
            prober,
            recovery,
        }
    }

    pub(crate) fn facts(&self) -> BTreeMap<String, String> {
        let cut_by = match &self.means {
            Fabric::Filters(tools, _) => ("packet filter".into(), tools.restore.display().to_string()),
            Fabric::Containers(_) => (
                "packet filter".into(),
                "nftables, in the agent of each container".into(),
            ),
            Fabric::Switch { switch, .. } => {
                let others = match switch.obstacle() {
                    None => "links without a fault are left to the kernel".to_owned(),
                    Some(obstacle) => {
                        format!("all links, as the kernel can't redirect packets (u32, mirred): {obstacle}")
                    }
                };
                let fact = format!(
                    "our own; {others}; a frame is what TCP hands over at once, up to 64 KiB; a corrupted one is \
                     dropped by the receiver's kernel"
                );
                ("switch".into(), fact)
            }
        };
        BTreeMap::from([("recovery of tcp".into(), self.recovery.fact()), cut_by])
    }

    /// Begins to interfere with links. Returns once it is in force.
    pub(crate) async fn impose(&self, force: LinkFault, links: BTreeSet<Link>) -> Result<(), String> {
        if let Fabric::Filters(..) = self.means
            && let Some(obstacle) = iptables::obstacle(force.interference)
        {
            return Err(obstacle);
        }
        self.faults.lock().impose(force, links.clone());
        self.enforce(&links).await
    }

    /// Undoes what the fault did, and nothing else.
    pub(crate) async fn lift(&self, fault: u64) -> Result<BTreeSet<Link>, String> {
        let Lifted { links, opened } = self.faults.lock().lift(fault);
        self.enforce(&links).await?;
        self.reset_opened(&opened).await?;
        Ok(links)
    }

    /// Heals all links, blocking the calling thread. Every endpoint is reset, regardless of the table and of errors at
    /// others. Returns the first error.
    pub(crate) fn lift_all(&self) -> Result<BTreeSet<Link>, String> {
        let Lifted { links, opened } = self.faults.lock().lift_all();
        let mut result = Ok(());
        match &self.means {
            Fabric::Switch { switch, .. } => result = set_switch(switch, &self.faults.lock()),
            Fabric::Containers(filters) => result = filters.enforce(),
            Fabric::Filters(tools, namespaces) => {
                for (&end, thread) in namespaces {
                    result = result.and(thread.run(self.enforcement(tools, end, thread)));
                }
            }
        }
        for (end, peers) in self.peers(&opened) {
            result = result.and(end.reset_connections(peers));
        }
        result.map(|()| links)
    }

    pub(crate) fn cut(&self) -> BTreeSet<Link> {
        self.faults.lock().cut()
    }

    /// The current faults of all links.
    pub(crate) fn in_force(&self) -> BTreeMap<Link, Vec<LinkFault>> {
        self.faults.lock().in_force()
    }

    pub(crate) fn has_probes(&self) -> bool {
        !matches!(&self.means, Fabric::Containers(filters) if !filters.are_on)
    }

    fn links(&self) -> BTreeSet<Link> {
        all_links(self.ends.keys().filter_map(|end| end.node()).count())
    }

    /// The links from and to ends that are down. They can't be probed.
    pub(crate) fn down(&self) -> BTreeSet<Link> {
        let is_down = |end| self.ends.get(&end).is_some_and(|end| !end.is_up());
        self.links()
            .into_iter()
            .filter(|link| is_down(link.from) || is_down(link.to))
            .collect()
    }

    /// What probes should see now.
    pub(crate) fn expected(&self) -> Expected {
        let mut open = &self.links() - &self.down();
        let table = self.faults.lock();
        let in_force = table.in_force();
        open.retain(|link| !in_force.contains_key(link));
        Expected {
            cut: table.cut(),
            open,
        }
    }

    /// Whether a new connection over a link is refused. Only a fault can refuse it.
    pub(crate) fn start_connect(&self, link: Link) -> JoinHandle<bool> {
        let end = Arc::clone(probe_endpoint::sender(&self.ends, link));
        spawn_blocking(move || end.is_refused(link))
    }

    /// What the switch has counted on these links, if it is one.
    pub(crate) fn tally(&self, links: &BTreeSet<Link>) -> Option<Counters> {
        match &self.means {
            Fabric::Switch { switch, .. } => Some(switch.tallies(links).into_values().sum()),
            Fabric::Containers(filters) => Some(filters.tally(links)),
            Fabric::Filters(..) => None,
        }
    }

    /// Whether the switch leaves all these links to the kernel, which counts nothing.
    pub(crate) fn leaves(&self, links: &BTreeSet<Link>) -> bool {
        matches!(&self.means, Fabric::Switch { switch, .. } if switch.leaves(links))
    }

    /// Applies the table of faults to these links: all at once, or with packet filters, one endpoint at a time.
    async fn enforce(&self, links: &BTreeSet<Link>) -> Result<(), String> {
        let (tools, namespaces) = match &self.means {
            Fabric::Switch { switch, .. } => return set_switch(switch, &self.faults.lock()),
            Fabric::Containers(filters) => return filters.enforce(),
            Fabric::Filters(tools, namespaces) => (tools, namespaces),
        };
        let ends: BTreeSet<Endpoint> = links.iter().map(|link| link.to).collect();
        let begun: Vec<_> = ends
            .into_iter()
            .map(|end| namespaces[&end].start(self.enforcement(tools, end, &namespaces[&end])))
            .collect();
        let mut result = Ok(());
        for enforced in begun {
            result = answer(enforced).await.and(result);
        }
        result
    }

    /// Writes the rules of one endpoint. The jobs of a namespace run in order, and read the table when they run, so the
    /// rules end up matching the latest table.
    fn enforcement(
        &self,
        tools: &Iptables,
        end: Endpoint,
        thread: &NetnsThread,
    ) -> impl FnOnce() -> Result<(), String> + Send + use<> + 'static {
        let (tools, faults, lock) = (tools.clone(), Arc::clone(&self.faults), thread.lock_file());
        move || {
            let in_force = faults.lock().in_force();
            tools.restore(&lock, &iptables::rules(end, &in_force))
        }
    }

    /// Resets the connections over links that dropped everything, on kernels where TCP's back-off can't be bounded.
    async fn reset_opened(&self, links: &BTreeSet<Link>) -> Result<(), String> {
        let reset = |(end, peers): (Arc<dyn End>, _)| spawn_blocking(move || end.reset_connections(peers));
        for done in Vec::from_iter(self.peers(links).into_iter().map(reset)) {
            done.await.map_err(|error| error.to_string())??;
        }
        Ok(())
    }

    /// Each end of these links, with its peers on them.
    fn peers(&self, links: &BTreeSet<Link>) -> Vec<(Arc<dyn End>, BTreeSet<Endpoint>)> {
        let mut peers: BTreeMap<Endpoint, BTreeSet<Endpoint>> = BTreeMap::new();
        for link in links
            .iter()
            .filter(|_| !matches!(self.means, Fabric::Containers(_)))
        {
            peers.entry(link.to).or_default().insert(link.from);
            peers.entry(link.from).or_default().insert(link.to);
        }
        let with_end = |(end, peers)| Some((Arc::clone(self.ends.get(&end)?), peers));
        peers.into_iter().filter_map(with_end).collect()
    }
}

/// In an agent: connects the namespace of a node to the controller's switch.
pub(crate) fn join_switch(
    setup: &NetnsSetup,
    node: usize,
    thread: &Arc<NetnsThread>,
    controller: &Arc<Channel>,
) -> Result<(), String> {
    let (end, recovery) = (
        Endpoint::Node(node),
        Recovery::choose(setup.tcp, setup.ss.clone()),
    );
    netlink::add_veth("cable", INTERFACE, thread.namespace()).map_err(context("create a veth pair"))?;
    relay_frames("cable", controller).map_err(context("relay frames"))?;
    let own = recovery.clone();
    thread.run(move || configure(end, None, &own))?;
    probe_endpoint::serve(controller, open_end(end, Arc::clone(thread), recovery)?, None);
    Ok(())
}

fn open_end(end: Endpoint, thread: Arc<NetnsThread>, recovery: Recovery) -> Result<Arc<LocalEnd>, String> {
    LocalEnd::open(end, Arc::new(|end| Some(address(end))), thread, recovery)
}

async fn answer<T>(answer: oneshot::Receiver<Result<T, String>>) -> Result<T, String> {
    answer
        .await
        .map_err(|_| "a thread of the network ended early".to_owned())?
}

fn context(doing: &'static str) -> impl Fn(io::Error) -> String {
    move |error| format!("{doing}: {error}")
}

/// The table stays locked meanwhile, so the switch ends up matching the latest table.
fn set_switch(switch: &Switch, table: &LinkFaults) -> Result<(), String> {
    let set = switch.set(table.in_force());
    set.map_err(context("remove the kernel's redirects"))
}

/// A veth pair between an endpoint and the bridge or switch.
struct VethPair {
    end: Endpoint,
    interface: String,
    namespace: std::path::PathBuf,
}

/// A pair of interfaces for each node, and one for the controller.
fn veths(netns_threads: &[Arc<NetnsThread>], controller: &NetnsThread) -> Vec<VethPair> {
    let of_nodes = netns_threads
        .iter()
        .enumerate()
        .map(|(index, netns_thread)| VethPair {
            end: Endpoint::Node(index),
            interface: format!("v{index}"),
            namespace: netns_thread.namespace().clone(),
        });
    let of_clients = VethPair {
        end: Endpoint::Clients,
        interface: "vc".into(),
        namespace: controller.namespace().clone(),
    };
    of_nodes.chain([of_clients]).collect()
}

/// The name of the interface in each endpoint.
pub(super) const INTERFACE: &str = "eth0";
const BRIDGE: &str = "br0";

/// A bridge in the controller's namespace, so the controller needs no veth pair.
fn build_bridge(veths: &[VethPair]) -> io::Result<()> {
    netlink::add_bridge(BRIDGE)?;
    netlink::add_address(BRIDGE, CLIENTS)?;
    netlink::add_address(BRIDGE, CONTROL)?;
    netlink::set_up(BRIDGE)?;
    for veth in veths.iter().filter(|veth| veth.end != Endpoint::Clients) {
        netlink::add_veth(&veth.interface, INTERFACE, &veth.namespace)?;
        netlink::set_master(&veth.interface, BRIDGE)?;
        netlink::set_up(&veth.interface)?;
    }
    Ok(())
}

/// All veth pairs end in the hub's namespace, where only the switch reads them.
fn build_hub(veths: &[VethPair]) -> io::Result<Switch> {
    let ipv6 = "/proc/sys/net/ipv6/conf/default/disable_ipv6";
    if fs::exists(ipv6).unwrap_or(false) {
        fs::write(ipv6, "1")?;
    }
    for veth in veths {
        netlink::add_veth(&veth.interface, INTERFACE, &veth.namespace)?;
        netlink::set_up(&veth.interface)?;
    }
    let interfaces = veths.iter().map(|veth| (veth.end, veth.interface.clone()));
    Switch::open(&interfaces.collect())
}

/// Sets up one end, in its own namespace.
fn configure(
    end: Endpoint,
    filters: Option<(Iptables, std::path::PathBuf)>,
    recovery: &Recovery,
) -> Result<(), String> {
    let address = address(end);
    if end != Endpoint::Clients {
        netlink::set_up("lo").map_err(context("set up loopback"))?;
    }
    if end != Endpoint::Clients || filters.is_none() {
        // Faults apply to IPv4 only, so IPv6 must not bypass them.
        let ipv6 = format!("/proc/sys/net/ipv6/conf/{INTERFACE}/disable_ipv6");
        if Path::new(&ipv6).exists() {
            write_setting(&ipv6, "1")?;
        }
        let mut addresses = vec![address];
        addresses.extend((end == Endpoint::Clients).then_some(CONTROL));
        for address in addresses {
            netlink::add_address(INTERFACE, address).map_err(context("assign an address"))?;
        }
        netlink::set_up(INTERFACE).map_err(context("set up an interface"))?;
    }
    if end == Endpoint::Clients {
        // With a connection for each request, the clients would run out of ports within a minute. A kernel that refuses this only
        // limits their rate.
        let _ = fs::write("/proc/sys/net/ipv4/tcp_tw_reuse", "1");
    }
    recovery.set_up()?;
    if let Some((tools, lock)) = filters {
        iptables::install(&tools, &lock)?;
    }
    Ok(())
}
