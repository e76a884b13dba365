//! The network of nodes that have no networking code: the [switch's core](super::switch) decides about each message that a
//! [relay](partita_target::Relay) carries, as it does about a frame.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use partita_target::MessageNetwork;
use tokio::time::Instant;

use super::link::{Endpoint, Interference, Link, LinkFault, LinkFaults, all_links};
use super::netns::Expected;
use super::switch::{Action, Core, Counters};
use crate::node::{Node, ProcessState};

#[derive(Debug)]
pub(crate) struct MessageSwitch {
    /// Weak, because the relay may outlive the cluster, and must not keep its disks mounted.
    nodes: Vec<Weak<dyn Node>>,
    began: Instant,
    /// In virtual time, the time of day when it began.
    pub(crate) start_of_day: Option<SystemTime>,
    /// Its lock is taken before the core's.
    faults: Mutex<LinkFaults>,
    core: Mutex<Core>,
}

/// What a fault does to a whole message. There is no connection to reset, and a receiver drops a corrupted packet.
pub(super) fn on_messages(interference: Interference) -> Interference {
    match interference {
        Interference::Reset => Interference::Stall,
        Interference::Corrupt(share) => Interference::Loss(share),
        other => other,
    }
}

impl MessageSwitch {
    pub(crate) fn new(nodes: Vec<Weak<dyn Node>>) -> MessageSwitch {
        MessageSwitch {
            nodes,
            began: Instant::now(),
            start_of_day: None,
            faults: Mutex::default(),
            core: Mutex::default(),
        }
    }

    pub(super) fn impose(&self, force: LinkFault, links: BTreeSet<Link>) {
        let interference = on_messages(force.interference);
        self.change(|table| {
            table.impose(
                LinkFault {
                    ports: crate::network::Ports::All,
                    interference,
                    ..force
                },
                links,
            )
        });
    }

    /// Changes the table of faults, and puts it in force.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut LinkFaults) -> T) -> T {
        let mut table = self.faults.lock();
        let changed = change(&mut table);
        let in_force = table.in_force();
        self.core.lock().set(self.began.elapsed(), in_force);
        changed
    }

    pub(super) fn cut(&self) -> BTreeSet<Link> {
        self.faults.lock().cut()
    }

    pub(super) fn tally(&self, links: &BTreeSet<Link>) -> Counters {
        let core = self.core.lock();
        links.iter().map(|link| core.tally(*link)).sum()
    }

    /// Sends a probe message of this many bytes over each link. Returns those that it passed at once.
    pub(super) fn send_probes(&self, links: &BTreeSet<Link>, length: usize) -> BTreeSet<Link> {
        // No message begins with a zero.
        let probe = || vec![0; length];
        let passes = |link: &Link| self.passes(link.from.node(), link.to.node(), &probe);
        links.iter().copied().filter(passes).collect()
    }

    /// Sends a probe message over each link that is cut or has no fault. Returns these links, and those that it passed.
    pub(super) fn probe_all(&self) -> (Expected, BTreeSet<Link>) {
        // No fault begins or ends meanwhile.
        let table = self.faults.lock();
        let (in_force, mut open): (BTreeMap<_, _>, _) = (table.in_force(), all_links(self.nodes.len()));
        open.retain(|link| !in_force.contains_key(link));
        let cut = table.cut();
        let carried = self.send_probes(&(&cut | &open), 1);
        (Expected { cut, open }, carried)
    }
}

impl MessageNetwork for MessageSwitch {
    fn passes(&self, from: Option<usize>, to: Option<usize>, message: &dyn Fn() -> Vec<u8>) -> bool {
        let [from, to] = [from, to].map(|end| end.map_or(Endpoint::Clients, Endpoint::Node));
        let (link, mut core) = (Link { from, to }, self.core.lock());
        let frame = if core.is_busy(link) { message() } else { Vec::new() };
        core.arrive(self.began.elapsed(), link, &frame) == Action::PassOn
    }

    fn next_due(&self) -> Option<std::time::Instant> {
        let due = self.core.lock().next_due();
        due.map(|due: Duration| (self.began + due).into_std())
    }

    fn kept_bytes(&self) -> usize {
        self.core.lock().kept()
    }

    fn time_of_day(&self) -> SystemTime {
        let start = self.start_of_day;
        start.map_or_else(SystemTime::now, |start| start + self.began.elapsed())
    }

    fn take_due(&self) -> Option<(Option<usize>, Option<usize>, Vec<u8>)> {
        let mut core = self.core.lock();
        loop {
            let from = core.next_sender()?;
            let (to, message) = core.take_due(self.began.elapsed())?;
            if message.first() != Some(&0) {
                return Some((from.node(), to.node(), message));
            }
        }
    }

    fn is_running(&self, node: usize) -> bool {
        let state = self.nodes[node].upgrade().map(|node| node.state());
        matches!(state, Some(ProcessState::Running { .. }))
    }
}

#[cfg(test)]
mod tests {
    use partita_history::FaultOutcome;

    use super::*;
    use crate::network::{Network, Share};
    use crate::node::AttachedNode;

    #[tokio::test]
    async fn each_fault_acts_on_whole_messages_and_is_probed() {
        let all = Share::percent(100);
        for (interference, arrivals) in [
            (Interference::Stall, 0),
            (Interference::Reset, 0),
            (Interference::Corrupt(all), 0),
            (Interference::Loss(all), 0),
            (Interference::Hold, 1),
            (Interference::delay(Duration::from_secs(3_600)), 1),
            (Interference::Duplicate(all), 2),
        ] {
            let nodes = vec![Weak::<AttachedNode>::new() as Weak<dyn Node>; 3];
            let switch = std::sync::Arc::new(MessageSwitch::new(nodes));
            let (network, links) = (
                Network::Messages(switch.clone()),
                BTreeSet::from([Link::between(0, 1)]),
            );
            let passes = |from, to| switch.passes(from, to, &|| b"{}".to_vec());
            let period = network.begin_period(&links);
            let probe = || network.probe_interference(1, interference, &period, &links);
            if interference == Interference::Stall {
                assert_eq!(
                    probe().await.outcome(),
                    FaultOutcome::Uncertain,
                    "nothing is imposed yet"
                );
            }
            switch.impose(
                LinkFault {
                    ports: crate::network::Ports::All,
                    interference,
                    fault: 1,
                    seed: 1,
                },
                links.clone(),
            );
            assert_eq!(probe().await.outcome(), FaultOutcome::Confirmed, "{interference}");
            assert!(!passes(Some(0), Some(1)) && passes(Some(1), Some(0)) && passes(None, Some(1)));
            network.lift(1).await.unwrap();
            let arrived = Vec::from_iter(std::iter::from_fn(|| switch.take_due()));
            assert_eq!(
                arrived,
                vec![(Some(0), Some(1), b"{}".to_vec()); arrivals],
                "{interference}"
            );
            assert_eq!(
                network.probe_healed(&period).await.outcome(),
                FaultOutcome::Confirmed
            );
        }
    }
}
