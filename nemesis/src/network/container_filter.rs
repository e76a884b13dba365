//! Faults on the links between containers. The agent at a link's receiving node applies them.
//!
//! While a link has a fault, a rule drops its packets. A packet socket still sees them, the switch's [`Core`] decides what becomes of
//! each, and a raw socket sends those that are to arrive. The rules end with the agent.
//!
//! The agent connects for the clients from [`CLIENTS`], so their links pass the same filter.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::libc;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use socket2::{Domain, Protocol, SockFilter, Socket, Type};

use super::link::{Endpoint, Link, LinkFault, LinkFaults};
use super::probe_endpoint::{self, AddressBook, LocalEnd, RemoteEnd};
use super::shorten_tcp_backoff::Recovery;
use super::switch::frame::{self, IP};
use super::switch::{Action, Core, Counters};
use crate::channel::{self, Channel, Topic};
use crate::namespaces::NetnsThread;
use crate::netlink::nftables::{OwnedTable, Rule};

/// The address of the clients in each container. It is on loopback, so it needs no set-up.
pub(super) const CLIENTS: Ipv4Addr = Ipv4Addr::new(127, 77, 0, 254);
/// The mark of packets that have passed the filter.
const PASSED: u32 = 0x7061_0000;
/// How soon the filter notices that a change has made packets due.
const POLL: Duration = Duration::from_millis(20);
/// How many packets are read at a time.
const TURN: usize = 1_024;

#[derive(Serialize, Deserialize)]
enum Request {
    /// The addresses of each node, and all faults.
    Set(Vec<Vec<Ipv4Addr>>, Vec<(Link, Vec<LinkFault>)>),
    Tally(BTreeSet<Link>),
}

/// The filters of all containers, as the controller sees them.
#[derive(Debug)]
pub(crate) struct ContainerFilters {
    pub(crate) ends: Vec<Arc<RemoteEnd>>,
    pub(super) faults: Arc<Mutex<LinkFaults>>,
    /// By node. It stays locked during a change, so the filters end up matching the latest table.
    addresses: Mutex<Vec<Vec<Ipv4Addr>>>,
    /// Whether the agents have filters. Without faults of links they lack the privileges.
    pub(crate) are_on: bool,
}

impl ContainerFilters {
    pub(crate) fn new(nodes: usize, are_on: bool) -> ContainerFilters {
        ContainerFilters {
            ends: (0..nodes).map(|_| Arc::default()).collect(),
            faults: Arc::default(),
            addresses: Mutex::new(vec![Vec::new(); nodes]),
            are_on,
        }
    }

    /// A node has a new agent, and perhaps new addresses.
    pub(crate) fn connect(
        &self,
        node: usize,
        agent: &Arc<Channel>,
        addresses: Vec<Ipv4Addr>,
    ) -> Result<(), String> {
        let mut all = self.addresses.lock();
        // A node that is down may have had one of them.
        all.iter_mut()
            .for_each(|other| other.retain(|address| !addresses.contains(address)));
        all[node] = addresses;
        let agents = self
            .ends
            .iter()
            .filter_map(|end| end.channel())
            .chain([Arc::clone(agent)]);
        self.set(&all, agents.collect())?;
        self.ends[node].connect(agent);
        Ok(())
    }

    /// Returns once the table of faults is in force.
    pub(super) fn enforce(&self) -> Result<(), String> {
        channel::blocking(|| {
            let addresses = self.addresses.lock();
            self.set(
                &addresses,
                self.ends.iter().filter_map(|end| end.channel()).collect(),
            )
        })
    }

    fn set(&self, addresses: &[Vec<Ipv4Addr>], agents: Vec<Arc<Channel>>) -> Result<(), String> {
        let in_force = Vec::from_iter(self.faults.lock().in_force());
        match (self.are_on, in_force.is_empty()) {
            (true, _) => ask_all(agents, &Request::Set(addresses.to_vec(), in_force)).map(drop),
            (false, true) => Ok(()),
            (false, false) => Err("the agents were started without filters".into()),
        }
    }

    pub(super) fn tally(&self, links: &BTreeSet<Link>) -> Counters {
        let agents = self
            .ends
            .iter()
            .filter_map(|end| end.channel())
            .filter(|_| self.are_on)
            .collect();
        channel::blocking(|| ask_all(agents, &Request::Tally(links.clone()))).unwrap_or_default()
    }
}

/// Asks all at once. An agent that ends meanwhile takes its filter with it, which is no error here.
fn ask_all(agents: Vec<Arc<Channel>>, request: &Request) -> Result<Counters, String> {
    let ask = |agent: &Channel| match agent.call(Topic::Filter, request) {
        Err(_) if !agent.is_open() => Ok(Counters::default()),
        answer => answer,
    };
    std::thread::scope(|scope| {
        let asked = Vec::from_iter(agents.iter().map(|agent| scope.spawn(move || ask(agent))));
        asked
            .into_iter()
            .map(|asked| asked.join().expect("a call does not panic"))
            .sum()
    })
}

/// One container's filter, in its agent.
struct Filter {
    node: usize,
    addresses: Vec<Vec<Ipv4Addr>>,
    table: OwnedTable,
    /// The rules in the table.
    taken: BTreeMap<Rule, Link>,
    core: Core,
    began: Instant,
    captured: Arc<Socket>,
    raw: Socket,
}

/// In an agent: serves the filter and the probes of the node that has this address.
pub(crate) fn serve(controller: &Arc<Channel>, node: usize, own: Ipv4Addr) -> Result<(), String> {
    let filter = Filter::open(node).map_err(|error| {
        format!("can't filter packets: {error}; that needs NET_ADMIN, NET_RAW and Linux 5.12")
    })?;
    let (captured, filter) = (Arc::clone(&filter.captured), Arc::new(Mutex::new(filter)));
    let known = Arc::clone(&filter);
    let address_of: AddressBook = Arc::new(move |end| match end {
        Endpoint::Clients => Some(CLIENTS),
        Endpoint::Node(other) if other == node => Some(own),
        Endpoint::Node(other) => known.lock().addresses.get(other)?.first().copied(),
    });
    let thread = Arc::new(NetnsThread::open("probes", false).map_err(|error| error.to_string())?);
    let open = |end| {
        LocalEnd::open(
            end,
            Arc::clone(&address_of),
            Arc::clone(&thread),
            Recovery::KernelDefault,
        )
    };
    probe_endpoint::serve(
        controller,
        open(Endpoint::Node(node))?,
        Some(open(Endpoint::Clients)?),
    );
    let served = Arc::clone(&filter);
    controller.serve(Topic::Filter, move |request| {
        served.lock().handle(request).map_err(|error| error.to_string())
    });
    std::thread::spawn(move || {
        loop {
            let wait = filter.lock().work();
            channel::is_readable(&[&*captured], wait);
        }
    });
    Ok(())
}

impl Filter {
    fn open(node: usize) -> io::Result<Filter> {
        let ip = Protocol::from(i32::from((libc::ETH_P_IP as u16).to_be()));
        let captured = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), Some(ip))?;
        captured.attach_filter(&capture(false))?;
        nix::sys::socket::setsockopt(&captured, nix::sys::socket::sockopt::RcvBufForce, &(8 << 20))
            .or_else(|_| captured.set_recv_buffer_size(8 << 20))?;
        let raw = Socket::new(
            Domain::IPV4,
            Type::RAW.nonblocking(),
            Some(libc::IPPROTO_RAW.into()),
        )?;
        raw.set_mark(PASSED)?;
        Ok(Filter {
            node,
            addresses: Vec::new(),
            table: OwnedTable::create(PASSED)?,
            taken: BTreeMap::new(),
            core: Core::default(),
            began: Instant::now(),
            captured: Arc::new(captured),
            raw,
        })
    }

    fn handle(&mut self, request: Request) -> io::Result<Counters> {
        match request {
            Request::Tally(links) => Ok(links.iter().map(|link| self.core.tally(*link)).sum()),
            Request::Set(addresses, in_force) => {
                self.addresses = addresses;
                self.core
                    .set(self.began.elapsed(), in_force.into_iter().collect());
                self.take_busy_links().map(|()| Counters::default())
            }
        }
    }

    /// Passes on what has arrived or is due. Returns how long it may wait.
    fn work(&mut self) -> Duration {
        self.receive();
        while let Some((_, frame)) = self.core.take_due(self.began.elapsed()) {
            self.send(frame);
        }
        if let Err(error) = self.take_busy_links() {
            tracing::warn!("can't change the rules: {error}");
        }
        let due = self
            .core
            .next_due()
            .map(|due| due.saturating_sub(self.began.elapsed()));
        due.map_or(POLL, |due| due.min(POLL))
    }

    /// Leaves all links to the kernel but those with a fault, or with packets that still wait.
    fn take_busy_links(&mut self) -> io::Result<()> {
        let here = Endpoint::Node(self.node);
        let mut wanted = BTreeMap::from([
            (Rule::From(CLIENTS), Link::new(Endpoint::Clients, here)),
            (Rule::To(CLIENTS), Link::new(here, Endpoint::Clients)),
        ]);
        for (peer, addresses) in self
            .addresses
            .iter()
            .enumerate()
            .filter(|(peer, _)| *peer != self.node)
        {
            wanted.extend(
                addresses
                    .iter()
                    .map(|&address| (Rule::From(address), Link::between(peer, self.node))),
            );
        }
        wanted.retain(|_, link| self.core.is_busy(*link));
        if wanted == self.taken {
            return Ok(());
        }
        self.captured.attach_filter(&capture(true))?;
        self.table.set(wanted.keys().copied())?;
        // It is not known which rules met the packets in the socket. A few may now arrive twice, and none is lost.
        self.taken.extend(&wanted);
        self.receive();
        self.taken = wanted;
        self.captured.attach_filter(&capture(!self.taken.is_empty()))
    }

    fn receive(&mut self) {
        let mut buffer = vec![0; frame::LENGTH_MAX];
        for _ in 0..TURN {
            let Ok(length) = (&*self.captured).read(&mut buffer[IP..]) else {
                return;
            };
            // A card may have padded it.
            let length = length.min(u16::from_be_bytes([buffer[IP + 2], buffer[IP + 3]]).into());
            let frame = &buffer[..IP + length];
            let Some([from, to]) = addresses(frame) else {
                continue;
            };
            let is_ours = to == CLIENTS || self.addresses.get(self.node).is_some_and(|own| own.contains(&to));
            let link = self
                .taken
                .get(&Rule::From(from))
                .or(self.taken.get(&Rule::To(to)));
            let Some(&link) = link.filter(|_| is_ours) else {
                continue;
            };
            match self.core.arrive(self.began.elapsed(), link, frame) {
                Action::PassOn => self.send(frame.to_vec()),
                Action::SendBack(answer) => self.send(answer),
                Action::Taken => {}
            }
        }
    }

    /// What can't be sent is lost, as in any network.
    fn send(&self, mut frame: Vec<u8>) {
        if let Some([_, to]) = addresses(&frame)
            && frame::complete_checksums(&mut frame[IP..])
        {
            let _ = self.raw.send_to(&frame[IP..], &SocketAddr::from((to, 0)).into());
        }
    }
}

/// The sender and the receiver.
fn addresses(frame: &[u8]) -> Option<[Ipv4Addr; 2]> {
    let at = |offset: usize| {
        Some(
            <[u8; 4]>::try_from(frame.get(IP + offset..)?.get(..4)?)
                .ok()?
                .into(),
        )
    };
    Some([at(12)?, at(16)?])
}

/// A socket filter that keeps the packets that have not passed yet, or none.
fn capture(is_on: bool) -> [SockFilter; 4] {
    let step = |code: u32, skip_if_true, value| SockFilter::new(code as u16, skip_if_true, 0, value);
    let mark = (libc::SKF_AD_OFF + libc::SKF_AD_MARK).cast_unsigned();
    [
        step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, mark),
        step(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, 1, PASSED),
        step(libc::BPF_RET | libc::BPF_K, 0, if is_on { u32::MAX } else { 0 }),
        step(libc::BPF_RET | libc::BPF_K, 0, 0),
    ]
}
