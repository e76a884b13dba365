//! The single things that faults have hit: threads, and in virtual time the exchanges on connections. Traps wait for such an exchange.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

pub use partita_virtual_time::{Cause, Exchange, Message, Sent};

use super::Cluster;
use super::supervisor_channel::{self as channel, ask, tell};
use crate::event::{Event, Kind, has_words};
use crate::network::{Endpoint, Link, Network, address};
use crate::shape::CLIENTS;

/// A thread that has stood still for long, or in a function.
#[derive(Debug)]
pub struct Stalled {
    /// The number of the fault.
    pub fault: u64,
    /// The index of the node.
    pub node: usize,
    /// When it was stopped.
    pub at: Instant,
    /// For how long.
    pub length: Duration,
    /// The name of the system call.
    pub call: String,
    /// How the text begins, if that call wrote to the log.
    pub line: Option<String>,
    /// In place of a call: the function that it was in.
    pub function: Option<String>,
}

/// The supervisor's side of a trap.
#[derive(Debug)]
pub(super) struct Awaited(pub(super) Event, pub(super) Vec<[Ipv4Addr; 2]>);

impl partita_virtual_time::Trap for Awaited {
    fn is_like(&self, link: [Ipv4Addr; 2], request: &[u8], reply: Option<&[u8]>) -> bool {
        let Awaited(event, links) = self;
        reply.is_some() == (event.kind == Kind::Reply)
            && links.contains(&link)
            && has_words(request, &event.words)
            && has_words(reply.unwrap_or_default(), &event.reply_words)
    }

    fn count(&self) -> usize {
        self.0.count
    }
}

/// The controller's side. Dropping it lets the message go on, or resets its connection.
pub(crate) struct Trap {
    fault: u64,
    links: BTreeSet<Link>,
    pub(crate) resets: bool,
}

fn addresses(link: &Link) -> [Ipv4Addr; 2] {
    [link.from, link.to].map(address)
}

impl Trap {
    /// The link of the message that it holds.
    pub(crate) fn link(&self) -> Option<Link> {
        let held: [Ipv4Addr; 2] = ask(&channel::Message::Trapped(self.fault))?;
        self.links.iter().copied().find(|it| addresses(it) == held)
    }
}

impl Drop for Trap {
    fn drop(&mut self) {
        tell(&channel::Message::RemoveTrap {
            fault: self.fault,
            resets: self.resets,
        });
    }
}

impl Cluster {
    /// Whether its nodes are servers in virtual time.
    pub(crate) fn carries_all_bytes(&self) -> bool {
        matches!(self.network, Network::Virtual(_))
    }

    pub(crate) fn set_trap(&self, fault: u64, event: Event, links: BTreeSet<Link>) -> Result<Trap, String> {
        if !self.carries_all_bytes() {
            return Err("only servers in virtual time show their requests and replies".into());
        }
        tell(&channel::Message::SetTrap(
            fault,
            event,
            links.iter().map(addresses).collect(),
        ));
        Ok(Trap {
            fault,
            links,
            resets: false,
        })
    }

    /// Takes the stalls of the faults that were healed since the last call.
    #[doc(hidden)]
    pub fn take_stalls(&self) -> Vec<Stalled> {
        std::mem::take(&mut self.stalls.lock())
    }

    /// Why threads were not held in functions, if a healed fault was to do that.
    #[doc(hidden)]
    pub fn breakpoint_gap(&self) -> Option<String> {
        self.breakpoint_gap.lock().clone()
    }

    /// In the supervisor: the exchanges that were hit, and the instant from which their times count.
    #[doc(hidden)]
    pub fn take_exchanges(&self) -> Option<(Vec<Exchange>, Instant)> {
        let mut supervisor = self.supervisor.as_ref()?.lock();
        Some((
            supervisor.network()?.0.take_exchanges(),
            supervisor.origin.into_std(),
        ))
    }

    /// In the supervisor: takes the latest writes to connections, and the instant from which their times count. Call it before
    /// the exchanges are taken.
    #[doc(hidden)]
    pub fn take_traffic(&self) -> Option<(Vec<Sent>, Instant)> {
        let mut supervisor = self.supervisor.as_ref()?.lock();
        Some((
            supervisor.network()?.0.take_traffic(),
            supervisor.origin.into_std(),
        ))
    }

    /// The node that has this address, or the clients. Our own requests for the status have none.
    #[doc(hidden)]
    pub fn name_at(&self, at: Ipv4Addr) -> Option<&str> {
        let node = (0..self.len()).find(|&it| address(Endpoint::Node(it)) == at);
        node.map(|it| self.name(it))
            .or((at == address(Endpoint::Clients)).then_some(CLIENTS))
    }
}
