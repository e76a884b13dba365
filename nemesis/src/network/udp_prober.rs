//! Sends UDP datagrams over links, to see which carry them and with what delay, loss and order.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use super::link::{Endpoint, Link, all_links};
use super::probe_endpoint::{Ends, sender};

/// How long a cut link is watched, so that several datagrams have had the time to get through.
const WATCH: Duration = Duration::from_millis(90);
/// How long a healthy link may take to deliver a datagram.
const TIMEOUT: Duration = Duration::from_millis(2_000);
/// Time between two rounds of datagrams.
const ROUND: Duration = Duration::from_millis(25);
/// The same, when each datagram is tracked.
const CLOSE_ROUND: Duration = Duration::from_millis(5);
const POLL: Duration = Duration::from_millis(1);

#[derive(Debug)]
pub(crate) struct Prober {
    ends: Ends,
    probes: u64,
}

/// What became of the probe datagrams sent over one link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Arrivals {
    pub(crate) sent: u32,
    /// The latency of each that arrived, in the order of arrival.
    pub(crate) took: Vec<Duration>,
    pub(crate) twice: u32,
    pub(crate) overtaken: u32,
    seen: BTreeSet<u32>,
}

/// The content of a probe datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Datagram {
    probe: u64,
    from: u64,
    number: u32,
}

const LENGTH: usize = 20;

impl Datagram {
    fn bytes(self, length: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(length);
        bytes.extend(self.probe.to_le_bytes());
        bytes.extend(self.from.to_le_bytes());
        bytes.extend(self.number.to_le_bytes());
        bytes.resize(length.max(LENGTH), 0);
        bytes
    }

    fn read(bytes: &[u8]) -> Option<Datagram> {
        Some(Datagram {
            probe: u64::from_le_bytes(bytes.get(..8)?.try_into().ok()?),
            from: u64::from_le_bytes(bytes.get(8..16)?.try_into().ok()?),
            number: u32::from_le_bytes(bytes.get(16..LENGTH)?.try_into().ok()?),
        })
    }
}

impl Prober {
    pub(crate) fn new(ends: Ends) -> Prober {
        Prober { ends, probes: 0 }
    }

    /// Sends over every directed link at once, a few times, and returns those links over which anything
    /// arrived. Takes 0.1 s; longer if one that is awaited does not carry at once, and the result `is_wanted` still. Blocks.
    pub(crate) fn carried(
        &mut self,
        awaited: &BTreeSet<Link>,
        is_wanted: impl Fn() -> bool,
    ) -> BTreeSet<Link> {
        self.probes += 1;
        let links = all_links(self.ends.keys().filter_map(|end| end.node()).count());
        let mut carried = BTreeSet::new();
        let begun = Instant::now();
        let mut sent: Option<Instant> = None;
        loop {
            if sent.is_none_or(|sent| sent.elapsed() >= ROUND) {
                sent = Some(Instant::now());
                for link in &links {
                    self.send(*link, 0, LENGTH);
                }
            }
            std::thread::sleep(2 * POLL);
            self.receive(|link, _| {
                carried.insert(link);
            });
            let elapsed = begun.elapsed();
            if elapsed >= TIMEOUT || (elapsed >= WATCH && (awaited.is_subset(&carried) || !is_wanted())) {
                return carried;
            }
        }
    }

    /// Sends this many datagrams of this length over each link. Waits until all have arrived or the timeout is over, and
    /// briefly for duplicates. Blocks.
    pub(crate) fn echoes(
        &mut self,
        links: &BTreeSet<Link>,
        count: u32,
        length: usize,
        drain: Duration,
    ) -> BTreeMap<Link, Arrivals> {
        self.probes += 1;
        let mut echoes: BTreeMap<Link, Arrivals> =
            links.iter().map(|link| (*link, Arrivals::default())).collect();
        let mut sent_at: Vec<Instant> = Vec::new();
        loop {
            let due = sent_at.last().is_none_or(|last| last.elapsed() >= CLOSE_ROUND);
            if sent_at.len() < count as usize && due {
                let number = u32::try_from(sent_at.len()).unwrap_or(u32::MAX);
                sent_at.push(Instant::now());
                for (link, echo) in &mut echoes {
                    echo.sent += u32::from(self.send(*link, number, length));
                }
            }
            std::thread::sleep(POLL);
            self.receive(|link, number| {
                if let (Some(echo), Some(sent)) = (echoes.get_mut(&link), sent_at.get(number as usize)) {
                    echo.record(number, sent.elapsed());
                }
            });
            let quiet_for = sent_at.last().map_or(drain, Instant::elapsed);
            let all_sent = sent_at.len() == count as usize;
            let all_came = echoes.values().all(|echo| echo.missing() == 0);
            if all_sent && (quiet_for >= drain || all_came && quiet_for >= ROUND) {
                return echoes;
            }
        }
    }

    /// Whether it was sent. A full queue on the way refuses it at once.
    fn send(&self, link: Link, number: u32, length: usize) -> bool {
        let datagram = Datagram {
            probe: self.probes,
            from: link.from.code().into(),
            number,
        };
        sender(&self.ends, link).send_probe(link, &datagram.bytes(length))
    }

    fn receive(&self, mut record: impl FnMut(Link, u32)) {
        for (to, bytes) in self.ends.values().flat_map(|end| end.receive_probes()) {
            // Ignore datagrams of earlier probes.
            if let Some(datagram) = Datagram::read(&bytes).filter(|datagram| datagram.probe == self.probes) {
                record(
                    Link::new(Endpoint::from_code(datagram.from as u32), to),
                    datagram.number,
                );
            }
        }
    }
}

impl Arrivals {
    fn record(&mut self, number: u32, took: Duration) {
        if self.seen.last().is_some_and(|last| *last > number) && !self.seen.contains(&number) {
            self.overtaken += 1;
        }
        if self.seen.insert(number) {
            self.took.push(took);
        } else {
            self.twice += 1;
        }
    }

    pub(crate) fn missing(&self) -> u32 {
        let arrived = u32::try_from(self.took.len()).unwrap_or(u32::MAX);
        self.sent.saturating_sub(arrived)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_echo_distinguishes_duplicates_from_reordering() {
        let mut echo = Arrivals {
            sent: 6,
            ..Arrivals::default()
        };
        for number in [0, 1, 1, 4, 2] {
            echo.record(number, Duration::ZERO);
        }
        assert_eq!((echo.twice, echo.overtaken, echo.missing()), (1, 1, 2));
    }

    #[test]
    fn foreign_datagrams_are_ignored() {
        let datagram = Datagram {
            probe: 1,
            from: 2,
            number: 3,
        };
        assert_eq!(Datagram::read(&datagram.bytes(200)), Some(datagram));
        assert_eq!(Datagram::read(&datagram.bytes(0)[..19]), None);
    }
}
