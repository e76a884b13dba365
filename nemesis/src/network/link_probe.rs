//! Probes whether links really are cut, or really carry traffic again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

use super::link::{Interference, Link};
use super::message_switch::MessageSwitch;
use super::netns::{Expected, Netns};
use super::proxy::{Proxy, Traffic};
use super::switch::Counters;
use super::{NOT_OURS, Network, verify_packet_faults};
use crate::fault_evidence::FaultEvidence;

/// The traffic of the links of a fault when it began, for comparison when it ends.
#[derive(Clone, Debug)]
pub(crate) struct Period {
    begun: Instant,
    traffic: BTreeMap<Link, Traffic>,
    /// What the switch had counted on these links, if there is one.
    counted: Option<(BTreeSet<Link>, Counters)>,
}

/// How long the proxy watches links. Not every pair of nodes talks; that some do is enough.
const WATCH: Duration = Duration::from_millis(250);
/// How long it waits for anything to try to cross.
const TIMEOUT: Duration = Duration::from_millis(1_000);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long a relay may take to pass on what a fault has kept back.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a UDP probe is repeated if other faults disturb it, as a flapping one does.
const PROBES: usize = 8;

impl Network {
    /// Records the counters just before a fault begins.
    pub(crate) fn begin_period(&self, links: &BTreeSet<Link>) -> Period {
        let traffic = match self {
            Network::Proxy(proxy) => proxy.traffic(links),
            _ => BTreeMap::new(),
        };
        let counted = self.tally(links).map(|tally| (links.clone(), tally));
        Period {
            begun: Instant::now(),
            traffic,
            counted,
        }
    }

    /// What the switch has counted on these links, if there is one.
    fn tally(&self, links: &BTreeSet<Link>) -> Option<Counters> {
        match self {
            Network::Netns(netns) | Network::Containers(netns, _) => netns.tally(links),
            Network::Messages(switch) => Some(switch.tally(links)),
            Network::Proxy(_) | Network::Virtual(_) | Network::Attached(_) => None,
        }
    }

    /// The result of a probe that may take no longer than its fault lasts. If it is cut short, only the switch can confirm the fault.
    pub(crate) async fn within(
        &self,
        length: Option<Duration>,
        interference: Interference,
        period: &Period,
        probe: impl Future<Output = FaultEvidence>,
    ) -> FaultEvidence {
        const CUT_SHORT: &str = "the fault was over before its probe";
        let Some(length) = length else { return probe.await };
        if let Ok(evidence) = tokio::time::timeout_at(period.begun + length, probe).await {
            return evidence;
        }
        match self.counted_in(period) {
            Some(counted) => FaultEvidence::new(
                verify_packet_faults::counts(interference, counted),
                format!("{CUT_SHORT}; the switch: {counted}"),
            ),
            None => FaultEvidence::uncertain(CUT_SHORT),
        }
    }

    fn counted_in(&self, period: &Period) -> Option<Counters> {
        let (links, before) = period.counted.as_ref()?;
        Some(self.tally(links).unwrap_or_default() - *before)
    }

    /// Probes whether these links are cut, just after they were, and [`within`](Self::within) this length.
    pub(crate) async fn probe_cut(
        &self,
        links: &BTreeSet<Link>,
        length: Option<Duration>,
    ) -> (FaultEvidence, Period) {
        let period = self.begin_period(links);
        let probe = async {
            match self {
                Network::Netns(netns) | Network::Containers(netns, _) => probe_by_datagrams(netns).await,
                Network::Messages(switch) => probe_by_messages(switch).await,
                Network::Proxy(proxy) => watch_cut(proxy, &period).await,
                Network::Virtual(table) => table.evidence(),
                Network::Attached(_) => FaultEvidence::uncertain(NOT_OURS),
            }
        };
        let evidence = self.within(length, Interference::Stall, &period, probe).await;
        (evidence, period)
    }

    /// Probes whether connections over these links, which are cut, are refused. A forwarder breaks them, which
    /// the probe of the cut has seen.
    pub(crate) async fn probe_refusal(&self, links: &BTreeSet<Link>) -> Option<FaultEvidence> {
        match self {
            Network::Netns(netns) | Network::Containers(netns, _) => {
                Some(verify_packet_faults::probe_refusal(netns, links).await)
            }
            Network::Proxy(_) | Network::Messages(_) | Network::Virtual(_) | Network::Attached(_) => None,
        }
    }

    /// Probes whether these links show the interference, just after it began.
    pub(crate) async fn probe_interference(
        &self,
        fault: u64,
        interference: Interference,
        period: &Period,
        links: &BTreeSet<Link>,
    ) -> FaultEvidence {
        match self {
            Network::Netns(netns) | Network::Containers(netns, _) => {
                verify_packet_faults::probe(netns, fault, interference, links).await
            }
            Network::Messages(switch) => {
                verify_packet_faults::probe_messages(switch, interference, links).await
            }
            Network::Proxy(proxy) if interference.is_cut() => {
                watch_cut(proxy, &self.begin_period(links)).await
            }
            Network::Proxy(proxy) => watch_slowed(proxy, period).await,
            Network::Virtual(table) => table.evidence(),
            Network::Attached(_) => FaultEvidence::uncertain(NOT_OURS),
        }
    }

    /// Probes whether these links carry again, as far as no other fault cuts them.
    pub(crate) async fn probe_healed(&self, period: &Period) -> FaultEvidence {
        let mut evidence = match self {
            Network::Netns(netns) | Network::Containers(netns, _) => probe_by_datagrams(netns).await,
            Network::Messages(switch) => probe_by_messages(switch).await,
            Network::Proxy(proxy) => watch_healed(proxy, period).await,
            Network::Virtual(table) => table.evidence(),
            Network::Attached(_) => FaultEvidence::uncertain(NOT_OURS),
        };
        if let Some(counted) = self.counted_in(period) {
            evidence.note(format!("since it began: {counted}"));
        }
        evidence
    }

    /// Probes whether these links are free of interference, except that of other faults.
    pub(crate) async fn probe_cleared(&self, period: &Period, links: &BTreeSet<Link>) -> FaultEvidence {
        let carried = self.probe_healed(period).await;
        let (Network::Netns(netns) | Network::Containers(netns, _)) = self else {
            return carried;
        };
        let clear = verify_packet_faults::probe_clear(netns, links).await;
        carried.and(clear)
    }

    /// Describes the links that don't carry traffic although no fault is in force.
    pub(crate) async fn leftovers(&self) -> Option<String> {
        let evidence = match self {
            Network::Containers(netns, _) if !netns.has_probes() => return None,
            Network::Netns(netns) | Network::Containers(netns, _) => probe_by_datagrams(netns).await,
            Network::Messages(switch) => probe_by_messages(switch).await,
            Network::Proxy(_) | Network::Virtual(_) | Network::Attached(_) => return None,
        };
        (!evidence.is_certain()).then(|| evidence.to_string())
    }
}

/// Every link, cut or not, is tried: a fault that cuts too much is as wrong as one that cuts too little.
async fn probe_by_datagrams(netns: &Netns) -> FaultEvidence {
    for _ in 0..PROBES {
        // Faults begin and end during the probe, which must not go on waiting for a link that is cut by now.
        let expected = netns.expected();
        let open = expected.open.clone();
        let changed = async {
            while expected == netns.expected() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            carried = netns.prober.run(move |probe, is_wanted| probe.carried(&open, is_wanted)) => match carried {
                Ok(carried) if expected == netns.expected() => return judge(&expected, &carried),
                Ok(_) => {}
                Err(error) => return FaultEvidence::uncertain(format!("the probe failed: {error}")),
            },
            () = changed => {}
        }
    }
    FaultEvidence::uncertain("other faults changed the network during every probe")
}

/// Tries every link of the message switch. A link that has just been healed passes nothing at once until the relay has taken what
/// waited there.
async fn probe_by_messages(switch: &MessageSwitch) -> FaultEvidence {
    let began = Instant::now();
    loop {
        let (expected, carried) = switch.probe_all();
        let evidence = judge(&expected, &carried);
        if evidence.is_certain() || began.elapsed() >= DRAIN_TIMEOUT {
            return evidence;
        }
        tokio::time::sleep(WATCH).await;
    }
}

fn judge(Expected { cut, open }: &Expected, carried: &BTreeSet<Link>) -> FaultEvidence {
    let others = open.len();
    let leaks = cut.intersection(carried).count();
    let carrying = open.intersection(carried).count();
    let text = if cut.is_empty() {
        format!("{carrying} of {others} links carried probe datagrams")
    } else {
        let dropped = cut.len() - leaks;
        let cut = cut.len();
        format!(
            "{dropped} of {cut} cut links dropped probe datagrams, {carrying} of {others} others carried them"
        )
    };
    FaultEvidence::new(leaks == 0 && carrying == others, text)
}

async fn watch_cut(proxy: &Proxy, period: &Period) -> FaultEvidence {
    let links: BTreeSet<Link> = period.traffic.keys().copied().collect();
    let count = links.len();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let traffic = since(proxy, period);
        let total = sum(&traffic);
        let waited = period.begun.elapsed();
        if total.forwarded > 0 {
            let text = format!("{} bytes got through {count} cut links", total.forwarded);
            return FaultEvidence::uncertain(text);
        }
        let held_by = traffic.values().filter(|traffic| traffic.was_held()).count();
        if waited >= WATCH && (held_by > 0 || waited >= TIMEOUT) {
            let Traffic {
                held,
                held_connections,
                ..
            } = total;
            let text = if held_by == 0 {
                format!(
                    "nothing tried to cross the {count} cut links in {} ms",
                    waited.as_millis()
                )
            } else {
                format!(
                    "in {} ms no byte crossed the {count} cut links; {held} bytes and {held_connections} new \
                     connections were held on {held_by} of them",
                    waited.as_millis()
                )
            };
            return FaultEvidence::new(held_by > 0, text);
        }
    }
}

/// A delay or a rate limit shows as soon as anything crosses.
async fn watch_slowed(proxy: &Proxy, period: &Period) -> FaultEvidence {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let traffic = since(proxy, period);
        let slowed: u64 = traffic.values().map(|traffic| traffic.slowed).sum();
        let by = traffic.values().filter(|traffic| traffic.slowed > 0).count();
        let waited = period.begun.elapsed();
        if waited >= WATCH && (by > 0 || waited >= TIMEOUT) {
            let text = format!(
                "in {} ms {slowed} bytes were made to wait on {by} of {} links",
                waited.as_millis(),
                traffic.len()
            );
            return FaultEvidence::new(by > 0, text);
        }
    }
}

async fn watch_healed(proxy: &Proxy, period: &Period) -> FaultEvidence {
    let lasted = period.begun.elapsed();
    let held = sum(&since(proxy, period));
    let still_cut = proxy.cut();
    let open: BTreeSet<Link> = period
        .traffic
        .keys()
        .filter(|link| !still_cut.contains(link))
        .copied()
        .collect();
    let healed = Instant::now();
    let story = format!(
        "{} bytes and {} new connections were held in {:.1} s",
        held.held,
        held.held_connections,
        lasted.as_secs_f64()
    );
    if open.is_empty() {
        return FaultEvidence::new(true, format!("{story}; other faults still cut all of the links"));
    }
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let traffic = since(proxy, period);
        let flowing = open.iter().filter(|link| traffic[link].forwarded > 0).count();
        let waited = healed.elapsed();
        if flowing == open.len() || waited >= WATCH && (flowing > 0 || waited >= TIMEOUT) {
            let text = format!(
                "{story}; bytes flow again over {flowing} of {} healed links",
                open.len()
            );
            return FaultEvidence::new(flowing > 0, text);
        }
    }
}

fn since(proxy: &Proxy, period: &Period) -> BTreeMap<Link, Traffic> {
    let links = period.traffic.keys().copied().collect();
    let now = proxy.traffic(&links);
    now.into_iter()
        .map(|(link, traffic)| (link, traffic.since(period.traffic[&link])))
        .collect()
}

fn sum(traffic: &BTreeMap<Link, Traffic>) -> Traffic {
    traffic.values().fold(Traffic::default(), |sum, traffic| Traffic {
        forwarded: sum.forwarded + traffic.forwarded,
        slowed: sum.slowed + traffic.slowed,
        held: sum.held + traffic.held,
        held_connections: sum.held_connections + traffic.held_connections,
    })
}

#[cfg(test)]
mod tests {
    use partita_history::FaultOutcome;

    use super::*;
    use crate::network::link::all_links;

    #[test]
    fn a_leak_and_a_dead_link_both_make_a_cut_uncertain() {
        let all = all_links(2);
        let cut = BTreeSet::from([Link::between(0, 1)]);
        let open = &all - &cut;
        let expected = Expected {
            cut,
            open: open.clone(),
        };
        let good = judge(&expected, &open);
        assert_eq!(good.outcome(), FaultOutcome::Confirmed);
        assert_eq!(
            good.to_string(),
            "1 of 1 cut links dropped probe datagrams, 5 of 5 others carried them"
        );
        assert_eq!(judge(&expected, &all).outcome(), FaultOutcome::Uncertain);
        let dead: BTreeSet<Link> = open.iter().skip(1).copied().collect();
        let bad = judge(&expected, &dead);
        assert_eq!(bad.outcome(), FaultOutcome::Uncertain);
        assert_eq!(
            bad.to_string(),
            "1 of 1 cut links dropped probe datagrams, 4 of 5 others carried them"
        );
        let healed = Expected {
            cut: BTreeSet::new(),
            open: all.clone(),
        };
        assert_eq!(
            judge(&healed, &all).to_string(),
            "6 of 6 links carried probe datagrams"
        );
        // A lossy or very slow link says nothing about the others.
        let lossy = Expected {
            cut: BTreeSet::new(),
            open: dead.clone(),
        };
        assert_eq!(judge(&lossy, &dead).outcome(), FaultOutcome::Confirmed);
    }
}
