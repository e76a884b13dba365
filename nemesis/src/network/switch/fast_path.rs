//! Lets the kernel forward the links without a fault, and the controller's status requests, so that an idle switch is as fast
//! as a bridge. A link is taken from the kernel before a fault begins, and given back once it is healed and its queue is
//! empty.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv4Addr;

use super::socket::Port;
use crate::netlink::Netlink;
use crate::netlink::redirect::Redirect;
use crate::network::addresses::{CONTROL, address};
use crate::network::link::{Endpoint, Link};

/// Control's redirects have numbers above those of the links.
const CONTROL_NUMBERS: u32 = 0x100;

#[derive(Debug)]
pub(super) struct FastPath {
    netlink: Netlink,
    /// The index of each end's interface.
    interfaces: BTreeMap<Endpoint, i32>,
    /// The links that the kernel does not serve.
    taken: BTreeSet<Link>,
}

impl FastPath {
    /// Makes the kernel forward all links between these ports, in the calling thread's network namespace.
    ///
    /// # Errors
    /// If it can't serve all of them it serves none.
    pub(super) fn open(ports: &BTreeMap<Endpoint, Port>) -> io::Result<FastPath> {
        let fast_path = FastPath {
            netlink: Netlink::open()?,
            interfaces: ports.iter().map(|(end, port)| (*end, port.interface)).collect(),
            taken: BTreeSet::new(),
        };
        let laid = fast_path.install();
        if laid.is_err() {
            for interface in fast_path.interfaces.values() {
                // Interfaces that the failed set-up did not reach have no qdisc.
                let _ = fast_path.netlink.remove_ingress(*interface);
            }
        }
        laid.map(|()| fast_path)
    }

    fn install(&self) -> io::Result<()> {
        for interface in self.interfaces.values() {
            self.netlink.add_ingress(*interface)?;
        }
        let ends = || self.interfaces.keys().copied();
        // The redirects for control traffic stay, so that no ingress is ever without one.
        for redirect in ends().flat_map(|end| self.of_control(end)) {
            self.netlink.add_redirect(&redirect)?;
        }
        let links = ends().flat_map(|from| ends().map(move |to| Link { from, to }));
        for link in links.filter(|link| link.from != link.to) {
            self.netlink.add_redirect(&self.of_link(link))?;
        }
        Ok(())
    }

    /// When it returns the kernel no longer serves these links, though a frame of them may still be under way. On an
    /// error some of them may have been taken.
    pub(super) fn take(&mut self, links: impl IntoIterator<Item = Link>) -> io::Result<()> {
        for link in links {
            if !self.taken.contains(&link) {
                self.netlink.remove_redirect(&self.of_link(link))?;
                self.taken.insert(link);
            }
        }
        Ok(())
    }

    /// When it returns the kernel serves this link again.
    pub(super) fn give_back(&mut self, link: Link) -> io::Result<()> {
        self.netlink.add_redirect(&self.of_link(link))?;
        self.taken.remove(&link);
        Ok(())
    }

    pub(super) fn taken(&self) -> &BTreeSet<Link> {
        &self.taken
    }

    fn of_link(&self, link: Link) -> Redirect {
        let target = address(link.to);
        Redirect {
            enters: self.interfaces[&link.from],
            leaves: self.interfaces[&link.to],
            source: address(link.from),
            target,
            number: last_byte(target),
        }
    }

    /// The redirects for this endpoint's control traffic.
    fn of_control(&self, end: Endpoint) -> Vec<Redirect> {
        let pass_on = |source, target, to| Redirect {
            enters: self.interfaces[&end],
            leaves: self.interfaces[&to],
            source,
            target,
            number: CONTROL_NUMBERS + last_byte(target),
        };
        let others = self.interfaces.keys().filter(|other| **other != end);
        match end {
            Endpoint::Clients => others
                .map(|node| pass_on(CONTROL, address(*node), *node))
                .collect(),
            Endpoint::Node(_) => others
                .filter(|other| **other == Endpoint::Clients)
                .map(|clients| pass_on(address(end), CONTROL, *clients))
                .collect(),
        }
    }
}

fn last_byte(address: Ipv4Addr) -> u32 {
    address.octets()[3].into()
}
