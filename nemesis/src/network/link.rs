//! Directed links, and the faults that are in force on them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use rand::RngExt as _;
use serde::{Deserialize, Serialize};

/// One end of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Endpoint {
    /// A node, by its position in the list of nodes.
    Node(usize),
    /// All clients. They live in the controller.
    Clients,
}

impl Endpoint {
    pub(crate) fn node(self) -> Option<usize> {
        match self {
            Endpoint::Node(node) => Some(node),
            Endpoint::Clients => None,
        }
    }

    /// The endpoint as a number in messages.
    pub(crate) fn code(self) -> u32 {
        self.node().map_or(u32::MAX, |node| node as u32)
    }

    pub(crate) fn from_code(code: u32) -> Endpoint {
        match code {
            u32::MAX => Endpoint::Clients,
            node => Endpoint::Node(node as usize),
        }
    }
}

/// One direction between two ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Link {
    /// The sender.
    pub from: Endpoint,
    /// The receiver.
    pub to: Endpoint,
}

impl Link {
    /// From one end to another.
    pub fn new(from: Endpoint, to: Endpoint) -> Link {
        Link { from, to }
    }

    /// From one node to another.
    pub fn between(from: usize, to: usize) -> Link {
        Link::new(Endpoint::Node(from), Endpoint::Node(to))
    }
}

/// Every directed link among nodes, and between clients and nodes.
pub(crate) fn all_links(nodes: usize) -> BTreeSet<Link> {
    let ends = || (0..nodes).map(Endpoint::Node).chain([Endpoint::Clients]);
    ends()
        .flat_map(|from| ends().map(move |to| Link { from, to }))
        .filter(|link| link.from != link.to)
        .collect()
}

/// A share of all packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Share(u32);

impl Share {
    const WHOLE: u32 = 1_000_000;

    /// This percentage, capped at 100.
    pub fn percent(percent: u32) -> Share {
        Share(percent.saturating_mul(Self::WHOLE / 100).min(Self::WHOLE))
    }

    /// Whether this one is among them.
    pub(crate) fn draw(self, rng: &mut impl rand::Rng) -> bool {
        rng.random_ratio(self.0, Self::WHOLE)
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} %", f64::from(self.0) * 100.0 / f64::from(Self::WHOLE))
    }
}

/// How delays vary above their minimum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Jitter {
    /// Uniformly, up to this much.
    Even(Duration),
    /// A Pareto distribution with this scale, capped at five times the scale.
    LongTailed(Duration),
}

impl Jitter {
    pub(crate) fn draw(self, rng: &mut impl rand::Rng) -> Duration {
        let unit: f64 = rng.random();
        match self {
            Jitter::Even(most) => most.mul_f64(unit),
            Jitter::LongTailed(scale) => scale.mul_f64(((1.0 - unit).powf(-1.0 / 3.0) - 1.0).clamp(0.0, 5.0)),
        }
    }
}

/// What a fault does to a link. Several can be in force at once; the later variants are applied first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Interference {
    /// What is sent arrives later by this much, in the same order.
    Delay {
        /// Each packet's delay.
        least: Duration,
        /// Additional random delay.
        jitter: Jitter,
    },
    /// Limits the bytes per second; packets that would wait too long are dropped.
    Rate(u64),
    /// Some packets are held up, and overtaken by others.
    Reorder {
        /// How many.
        share: Share,
        /// For how long.
        by: Duration,
    },
    /// Some packets arrive twice.
    Duplicate(Share),
    /// A bit of the IP header of some packets is flipped. The receiver's kernel finds that by the checksum and
    /// drops them, as it would on a real network.
    Corrupt(Share),
    /// Some packets do not arrive.
    Loss(Share),
    /// Nothing arrives while it lasts, and everything afterwards: nothing is lost.
    Hold,
    /// Nothing arrives, and connections stay open.
    Stall,
    /// Nothing arrives, connections break, and new ones are refused.
    Reset,
}

impl Interference {
    /// A delay that is always the same.
    pub fn delay(least: Duration) -> Interference {
        Interference::Delay {
            least,
            jitter: Jitter::Even(Duration::ZERO),
        }
    }

    /// Whether nothing gets through.
    pub(crate) fn is_cut(self) -> bool {
        self >= Interference::Hold
    }

    /// Whether all packets are dropped, so that TCP backs off.
    fn loses_all(self) -> bool {
        self > Interference::Hold
    }
}

/// What is done, in words.
impl fmt::Display for Interference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = |duration: &Duration| duration.as_secs_f64() * 1e3;
        match self {
            Interference::Delay { least, jitter } => {
                write!(f, "{:.0} ms later", ms(least))?;
                match jitter {
                    Jitter::Even(most) if most.is_zero() => Ok(()),
                    Jitter::Even(most) => write!(f, ", plus a random 0 to {:.0} ms", ms(most)),
                    Jitter::LongTailed(scale) => {
                        write!(f, ", with a long tail of {:.0} ms at the most", 5.0 * ms(scale))
                    }
                }
            }
            Interference::Rate(bytes) => write!(f, "{} kB a second", *bytes as f64 / 1e3),
            Interference::Reorder { share, by } => write!(f, "{share} overtaken, for {:.0} ms", ms(by)),
            Interference::Duplicate(share) => write!(f, "{share} twice"),
            Interference::Corrupt(share) => write!(f, "{share} corrupted"),
            Interference::Loss(share) => write!(f, "{share} lost"),
            Interference::Hold => f.write_str("all held"),
            Interference::Stall => f.write_str("nothing arrives"),
            Interference::Reset => f.write_str("all refused"),
        }
    }
}

/// The ports at the end of a link that a cut applies to. Only packet filters and the switch can tell them apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Ports {
    /// The ports up to [`Ports::LISTENING_MAX`], so that the answers on a node's own connections arrive.
    Listening,
    All,
}

impl Ports {
    /// In a new network namespace, the kernel gives outgoing connections the ports above this (`ip_local_port_range`).
    pub(crate) const LISTENING_MAX: u16 = 32_767;
}

/// What one fault does to a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct LinkFault {
    pub(crate) interference: Interference,
    pub(crate) ports: Ports,
    pub(crate) fault: u64,
    /// Decides which packets are hit.
    pub(crate) seed: u64,
}

/// The interference of each fault, so that healing one leaves the others in force.
#[derive(Clone, Debug, Default)]
pub(crate) struct LinkFaults {
    by_fault: BTreeMap<u64, (LinkFault, BTreeSet<Link>)>,
}

impl LinkFaults {
    pub(crate) fn impose(&mut self, force: LinkFault, links: BTreeSet<Link>) {
        self.by_fault.insert(force.fault, (force, links));
    }

    pub(crate) fn lift(&mut self, fault: u64) -> Lifted {
        let lost_all = self.lost_all();
        let links = self.by_fault.remove(&fault).map(|(_, links)| links);
        Lifted {
            links: links.unwrap_or_default(),
            opened: &lost_all - &self.lost_all(),
        }
    }

    pub(crate) fn lift_all(&mut self) -> Lifted {
        let opened = self.lost_all();
        let links = std::mem::take(&mut self.by_fault)
            .into_values()
            .flat_map(|(_, links)| links);
        Lifted {
            links: links.collect(),
            opened,
        }
    }

    /// All interference on each link, the strongest last.
    pub(crate) fn in_force(&self) -> BTreeMap<Link, Vec<LinkFault>> {
        let mut forces: BTreeMap<Link, Vec<LinkFault>> = BTreeMap::new();
        for (force, links) in self.by_fault.values() {
            for link in links {
                forces.entry(*link).or_default().push(*force);
            }
        }
        forces.values_mut().for_each(|forces| forces.sort_unstable());
        forces
    }

    /// The links that nothing gets through.
    pub(crate) fn cut(&self) -> BTreeSet<Link> {
        self.under(Interference::is_cut)
    }

    fn lost_all(&self) -> BTreeSet<Link> {
        self.under(Interference::loses_all)
    }

    /// The links with matching interference.
    fn under(&self, is: fn(Interference) -> bool) -> BTreeSet<Link> {
        let such = self.by_fault.values().filter(|(force, _)| is(force.interference));
        such.flat_map(|(_, links)| links.iter().copied()).collect()
    }
}

/// What a healing did to links.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Lifted {
    /// The links that the fault had interfered with.
    pub(crate) links: BTreeSet<Link>,
    /// The links among them that dropped all packets until now, whatever other faults remain.
    pub(crate) opened: BTreeSet<Link>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn links(pairs: &[(usize, usize)]) -> BTreeSet<Link> {
        pairs.iter().map(|&(from, to)| Link::between(from, to)).collect()
    }

    fn force(fault: u64, interference: Interference) -> LinkFault {
        LinkFault {
            ports: Ports::All,
            interference,
            fault,
            seed: fault,
        }
    }

    #[test]
    fn healing_one_of_two_overlapping_cuts_keeps_the_other() {
        let mut faults = LinkFaults::default();
        faults.impose(force(1, Interference::Stall), links(&[(0, 1), (1, 2)]));
        faults.impose(force(2, Interference::Stall), links(&[(1, 2), (2, 0)]));
        assert_eq!(faults.cut(), links(&[(0, 1), (1, 2), (2, 0)]));
        let lifted = faults.lift(1);
        assert_eq!(lifted.links, links(&[(0, 1), (1, 2)]));
        assert_eq!(lifted.opened, links(&[(0, 1)]));
        assert_eq!(faults.cut(), links(&[(1, 2), (2, 0)]));
        assert_eq!(faults.lift(1).links, links(&[]));
        let lifted = faults.lift_all();
        assert_eq!(lifted.links, links(&[(1, 2), (2, 0)]));
        assert_eq!(lifted.opened, lifted.links);
        assert!(faults.in_force().is_empty());
    }

    #[test]
    fn only_total_loss_needs_tcp_recovery() {
        let mut faults = LinkFaults::default();
        faults.impose(force(1, Interference::delay(Duration::ZERO)), links(&[(0, 1)]));
        faults.impose(force(2, Interference::Hold), links(&[(0, 1), (1, 0)]));
        assert_eq!(faults.lift(1).opened, links(&[]));
        assert_eq!(faults.lift_all().opened, links(&[]));
    }

    #[test]
    fn the_strongest_interference_comes_last_and_a_delay_is_no_cut() {
        let mut faults = LinkFaults::default();
        let delay = Interference::delay(Duration::from_millis(5));
        faults.impose(force(1, Interference::Reset), links(&[(0, 1)]));
        faults.impose(force(2, Interference::Hold), links(&[(0, 1)]));
        faults.impose(force(3, delay), links(&[(0, 1), (1, 0)]));
        let on = |faults: &LinkFaults| -> Vec<Interference> {
            let forces = &faults.in_force()[&Link::between(0, 1)];
            forces.iter().map(|force| force.interference).collect()
        };
        assert_eq!(on(&faults), [delay, Interference::Hold, Interference::Reset]);
        assert_eq!(faults.cut(), links(&[(0, 1)]));
        faults.lift(1);
        assert_eq!(on(&faults), [delay, Interference::Hold]);
        faults.lift(2);
        assert_eq!(on(&faults), [delay]);
        assert!(faults.cut().is_empty());
    }

    #[test]
    fn jitter_keeps_to_its_bounds_and_long_tails_are_long() {
        let mut rng = partita_generator::random(1, "jitter");
        let ms = Duration::from_millis(10);
        let mut draw =
            |jitter: Jitter| -> Vec<Duration> { (0..2_000).map(|_| jitter.draw(&mut rng)).collect() };
        let (even, tailed) = (draw(Jitter::Even(ms)), draw(Jitter::LongTailed(ms)));
        assert!(even.iter().all(|jitter| *jitter <= ms));
        assert!(
            tailed.iter().all(|jitter| *jitter <= 5 * ms) && tailed.iter().any(|jitter| *jitter > 3 * ms)
        );
        assert!(2 * tailed.iter().filter(|jitter| **jitter < ms / 2).count() > tailed.len());
    }

    #[test]
    fn five_nodes_and_clients_have_thirty_links() {
        assert_eq!(all_links(5).len(), 30);
    }
}
