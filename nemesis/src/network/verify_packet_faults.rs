//! Probes whether links really delay, drop, duplicate or reorder packets as a fault intends.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

use super::link::{Interference, Jitter, Link};
use super::message_switch::{MessageSwitch, on_messages};
use super::netns::Netns;
use super::switch::Counters;
use super::udp_prober::Arrivals;
use crate::fault_evidence::FaultEvidence;

/// Datagrams at a time.
const COUNT: u32 = 24;
/// A datagram size at which a rate limit shows.
const LONG: usize = 1_400;
/// How long batches are repeated, until one shows the fault.
const TIMEOUT: Duration = Duration::from_millis(1_500);
/// How many batches are sent at least, since on a busy machine a single batch may take all of [`TIMEOUT`].
const BATCHES_MIN: usize = 3;
/// What is not delayed arrives within this, on a machine that is busy.
const DRAIN: Duration = Duration::from_millis(120);
/// Any echo over a saturated link takes longer than this.
const SLOW: Duration = Duration::from_millis(8);

/// How often it has been tried.
struct Trials {
    begun: Instant,
    batches: usize,
}

impl Trials {
    fn begin() -> Trials {
        Trials {
            begun: Instant::now(),
            batches: 0,
        }
    }

    /// Whether the batch that has just been looked at was the last.
    fn are_over(&mut self) -> bool {
        self.batches += 1;
        self.batches >= BATCHES_MIN && self.begun.elapsed() >= TIMEOUT
    }
}

/// Sends probe datagrams over links until they show the interference.
pub(super) async fn probe(
    netns: &Netns,
    fault: u64,
    interference: Interference,
    links: &BTreeSet<Link>,
) -> FaultEvidence {
    let mut trials = Trials::begin();
    let before = tally(netns, links);
    loop {
        let others = cut_by_others(netns, fault);
        let open: BTreeSet<Link> = links.difference(&others).copied().collect();
        if open.is_empty() {
            if trials.are_over() {
                return FaultEvidence::uncertain("other faults cut all of the links");
            }
            tokio::time::sleep(DRAIN).await;
            continue;
        }
        let echoes = match echoes(netns, open, interference).await {
            Ok(echoes) => echoes,
            Err(error) => return FaultEvidence::uncertain(format!("the probe failed: {error}")),
        };
        let counted = tally(netns, links) - before;
        let (shows, text) = judge(interference, &echoes);
        let certain = shows && counts(interference, counted);
        if certain || trials.are_over() {
            return FaultEvidence::new(certain, format!("{text}; the switch: {counted}"));
        }
    }
}

/// Sends probe messages over links until the switch has counted the interference.
pub(super) async fn probe_messages(
    switch: &MessageSwitch,
    interference: Interference,
    links: &BTreeSet<Link>,
) -> FaultEvidence {
    let (mut trials, before) = (Trials::begin(), switch.tally(links));
    let length = if matches!(interference, Interference::Rate(_)) {
        LONG
    } else {
        1
    };
    let counted = || switch.tally(links) - before;
    loop {
        let open = if interference.is_cut() {
            links.clone()
        } else {
            links - &switch.cut()
        };
        let shows = (0..COUNT).any(|_| {
            switch.send_probes(&open, length);
            counts(on_messages(interference), counted())
        });
        if shows || trials.are_over() {
            return FaultEvidence::new(shows, format!("the switch, with probe messages: {}", counted()));
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Probes whether healed links deliver everything.
pub(super) async fn probe_clear(netns: &Netns, links: &BTreeSet<Link>) -> FaultEvidence {
    let mut trials = Trials::begin();
    loop {
        let busy: BTreeSet<Link> = netns.in_force().into_keys().chain(netns.down()).collect();
        let clear: BTreeSet<Link> = links.difference(&busy).copied().collect();
        if clear.is_empty() {
            return FaultEvidence::new(true, "other faults hold all of the links");
        }
        let before = tally(netns, &clear);
        let echoes = match echoes(netns, clear.clone(), Interference::Stall).await {
            Ok(echoes) => echoes,
            Err(error) => return FaultEvidence::uncertain(format!("the probe failed: {error}")),
        };
        let counted = tally(netns, &clear) - before;
        let arrived: usize = echoes.values().map(|echo| echo.took.len()).sum();
        let all_pass = Counters {
            bytes: counted.bytes,
            arrived: counted.arrived,
            forwarded: counted.arrived,
            ..Counters::default()
        };
        let certain = echoes.values().all(|echo| !echo.took.is_empty()) && counted == all_pass;
        // If not, another fault may have begun in the meantime: then its links are left out the next time.
        if certain || trials.are_over() {
            let by = if netns.leaves(&clear) {
                "the kernel serves them again".to_owned()
            } else {
                format!("the switch: {counted}")
            };
            let text = format!("{arrived} probe datagrams came over {} links; {by}", clear.len());
            return FaultEvidence::new(certain, text);
        }
    }
}

fn tally(netns: &Netns, links: &BTreeSet<Link>) -> Counters {
    netns.tally(links).unwrap_or_default()
}

fn cut_by_others(netns: &Netns, fault: u64) -> BTreeSet<Link> {
    let in_force = netns.in_force().into_iter();
    in_force
        .filter(|(_, forces)| {
            forces
                .iter()
                .any(|force| force.fault != fault && force.interference.is_cut())
        })
        .map(|(link, _)| link)
        .chain(netns.down())
        .collect()
}

async fn echoes(
    netns: &Netns,
    links: BTreeSet<Link>,
    interference: Interference,
) -> Result<BTreeMap<Link, Arrivals>, String> {
    let (length, drain) = match interference {
        Interference::Rate(_) => (LONG, 4 * DRAIN),
        Interference::Delay { least, jitter } => {
            let (Jitter::Even(spread) | Jitter::LongTailed(spread)) = jitter;
            (0, least + spread.max(2 * DRAIN))
        }
        Interference::Reorder { by, .. } => (0, by + DRAIN),
        _ => (0, DRAIN),
    };
    netns
        .prober
        .run(move |probe, is_wanted| probe.echoes(&links, COUNT, length, drain, is_wanted))
        .await
        .map_err(|error| error.to_string())
}

/// Whether the switch's counters show the interference.
pub(super) fn counts(interference: Interference, tally: Counters) -> bool {
    let count = match interference {
        Interference::Delay { .. } => tally.delayed,
        Interference::Rate(_) => tally.throttled,
        Interference::Reorder { .. } => tally.reordered,
        Interference::Duplicate(_) => tally.duplicated,
        Interference::Corrupt(_) => tally.corrupted,
        Interference::Loss(_) => tally.lost,
        Interference::Hold => tally.held,
        Interference::Stall => tally.cut,
        Interference::Reset => tally.refused,
    };
    count > 0
}

/// Whether the echoes show the interference, and what they show, in words.
fn judge(interference: Interference, echoes: &BTreeMap<Link, Arrivals>) -> (bool, String) {
    let links = echoes.len();
    let sum = |what: fn(&Arrivals) -> u32| echoes.values().map(what).sum::<u32>();
    let sent = sum(|echo| echo.sent);
    let missing = sum(Arrivals::missing);
    let told = |count: u32, what: &str| {
        (
            count > 0,
            format!("of {sent} probe datagrams over {links} links {count} {what}"),
        )
    };
    let took = || echoes.values().flat_map(|echo| &echo.took);
    let (quickest, slowest) = (took().min().copied(), took().max().copied());
    let span = format!(
        "probe datagrams took {} to {} ms over {links} links",
        quickest.unwrap_or_default().as_millis(),
        slowest.unwrap_or_default().as_millis()
    );
    let every = |shows: &dyn Fn(&Arrivals) -> bool| echoes.values().all(shows);
    match interference {
        Interference::Delay { least, .. } => (
            every(&|echo| !echo.took.is_empty()) && quickest.is_some_and(|quickest| quickest >= least),
            span,
        ),
        Interference::Rate(_) => (
            every(&|echo| echo.missing() > 0 || echo.took.iter().any(|took| *took >= SLOW)),
            format!("{span}, {missing} of {sent} did not arrive in time"),
        ),
        Interference::Reorder { .. } => told(sum(|echo| echo.overtaken), "were overtaken"),
        Interference::Duplicate(_) => told(sum(|echo| echo.twice), "arrived twice"),
        Interference::Corrupt(_) | Interference::Loss(_) => told(missing, "did not arrive"),
        Interference::Hold | Interference::Stall | Interference::Reset => (
            missing == sent,
            format!("of {sent} probe datagrams over {links} links {missing} did not arrive"),
        ),
    }
}

/// Connects over each link, and counts the refusals. Every end has a listener, so only a link can refuse.
pub(super) async fn probe_refusal(netns: &Netns, links: &BTreeSet<Link>) -> FaultEvidence {
    let links = links - &netns.down();
    let begun: Vec<_> = links.iter().map(|link| netns.start_connect(*link)).collect();
    let mut refused = 0;
    for connected in begun {
        refused += usize::from(connected.await.unwrap_or(false));
    }
    let count = links.len();
    FaultEvidence::new(
        refused == count,
        format!("on {refused} of {count} links a new connection was refused at once"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::link::Share;

    fn echo(sent: u32, took_ms: &[u64]) -> Arrivals {
        let mut echo = Arrivals::default();
        echo.sent = sent;
        echo.took = took_ms.iter().map(|ms| Duration::from_millis(*ms)).collect();
        echo
    }

    #[test]
    fn a_delay_has_to_show_on_every_link() {
        let delay = Interference::delay(Duration::from_millis(20));
        let on = |second: Arrivals| {
            judge(
                delay,
                &BTreeMap::from([
                    (Link::between(0, 1), echo(2, &[21, 25])),
                    (Link::between(1, 0), second),
                ]),
            )
        };
        let (shows, text) = on(echo(2, &[30]));
        assert!(shows);
        assert_eq!(text, "probe datagrams took 21 to 30 ms over 2 links");
        assert!(!on(echo(2, &[3, 40])).0, "one was too quick");
        assert!(!on(echo(2, &[])).0, "nothing came");
    }

    #[test]
    fn losses_are_counted_over_all_links() {
        let loss = Interference::Loss(Share::percent(10));
        let links = BTreeMap::from([
            (Link::between(0, 1), echo(3, &[0, 0])),
            (Link::between(1, 0), echo(3, &[0, 0, 0])),
        ]);
        let (shows, text) = judge(loss, &links);
        assert!(shows);
        assert_eq!(text, "of 6 probe datagrams over 2 links 1 did not arrive");
        assert!(!judge(Interference::Hold, &links).0);
        assert!(!judge(Interference::Rate(1_000), &links).0, "one link was quick");
    }
}
