//! Sends UDP datagrams over links, to see which carry them and with what delay, loss and order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::{JoinError, spawn_blocking};

use super::link::{Endpoint, Link, all_links};
use super::probe_endpoint::{Ends, sender};

/// How long a cut link is watched, so that several datagrams have had the time to get through.
const WATCH: Duration = Duration::from_millis(90);
/// How long a healthy link may take to deliver a datagram.
const TIMEOUT: Duration = Duration::from_millis(2_000);
/// Time between two rounds of datagrams.
const ROUND: Duration = Duration::from_millis(25);
/// The time between two rounds when each datagram is tracked.
const CLOSE_ROUND: Duration = Duration::from_millis(5);
const POLL: Duration = Duration::from_millis(1);

/// Probes run side by side, since one may take seconds. They share the sockets, so whichever receives a datagram sorts it for all.
#[derive(Debug)]
pub(crate) struct Prober {
    ends: Ends,
    inboxes: Mutex<Inboxes>,
}

#[derive(Debug, Default)]
struct Inboxes {
    last_probe: u64,
    /// By running probe: the link and the number of each datagram that has come for it.
    waiting: BTreeMap<u64, Vec<(Link, u32)>>,
}

/// One probe. Its methods block.
pub(crate) struct Probe {
    prober: Arc<Prober>,
    id: u64,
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
        Prober {
            ends,
            inboxes: Mutex::default(),
        }
    }

    /// Runs a probe on a thread that may block. `probe` also gets a function that says whether anybody still awaits it.
    pub(crate) async fn run<T: Send + 'static>(
        self: &Arc<Self>,
        probe: impl FnOnce(Probe, &dyn Fn() -> bool) -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let (prober, (wanted, _wanting)) = (Arc::clone(self), oneshot::channel::<()>());
        spawn_blocking(move || probe(Probe::begin(prober), &|| !wanted.is_closed())).await
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        self.prober.inboxes.lock().waiting.remove(&self.id);
    }
}

impl Probe {
    fn begin(prober: Arc<Prober>) -> Probe {
        let mut inboxes = prober.inboxes.lock();
        inboxes.last_probe += 1;
        let id = inboxes.last_probe;
        inboxes.waiting.insert(id, Vec::new());
        drop(inboxes);
        Probe { prober, id }
    }

    /// Sends over every directed link at once, a few times, and returns those links over which anything
    /// arrived. Takes 0.1 s; longer if one that is awaited does not carry at once, and the result `is_wanted` still.
    pub(crate) fn carried(self, awaited: &BTreeSet<Link>, is_wanted: impl Fn() -> bool) -> BTreeSet<Link> {
        let links = all_links(self.prober.ends.keys().filter_map(|end| end.node()).count());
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
    /// briefly for duplicates.
    pub(crate) fn echoes(
        self,
        links: &BTreeSet<Link>,
        count: u32,
        length: usize,
        drain: Duration,
        is_wanted: impl Fn() -> bool,
    ) -> BTreeMap<Link, Arrivals> {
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
            if !is_wanted() || all_sent && (quiet_for >= drain || all_came && quiet_for >= ROUND) {
                return echoes;
            }
        }
    }

    /// Whether it was sent. A full queue on the way refuses it at once.
    fn send(&self, link: Link, number: u32, length: usize) -> bool {
        let datagram = Datagram {
            probe: self.id,
            from: link.from.code().into(),
            number,
        };
        sender(&self.prober.ends, link).send_probe(link, &datagram.bytes(length))
    }

    fn receive(&self, mut record: impl FnMut(Link, u32)) {
        // The lock also keeps the datagrams in the order of their arrival.
        let waiting = &mut self.prober.inboxes.lock().waiting;
        for (to, bytes) in self.prober.ends.values().flat_map(|end| end.receive_probes()) {
            if let Some(datagram) = Datagram::read(&bytes)
                && let Some(inbox) = waiting.get_mut(&datagram.probe)
            {
                inbox.push((
                    Link::new(Endpoint::from_code(datagram.from as u32), to),
                    datagram.number,
                ));
            }
        }
        for (link, number) in waiting.entry(self.id).or_default().drain(..) {
            record(link, number);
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
