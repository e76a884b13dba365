//! Draws the latency of each message, and measures how much longer messages really took.

use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;

use super::message::Party;
use crate::{LatencyDistribution, Options};

/// How finely lateness is measured, in microseconds.
const RESOLUTION_US: u128 = 100;

/// How long pipes and relay take for a message in virtual time, in nanoseconds. Without that, no time would pass while nodes keep
/// answering each other, and two events could have the same time.
const HOP_NS: Range<u64> = 50_000..250_000;

pub(super) struct Latency {
    mean: Duration,
    distribution: LatencyDistribution,
    seed: u64,
    /// A random stream for each sender and receiver, so that a delay does not depend on how the messages of others happen to interleave.
    streams: HashMap<(Party, Party), ChaCha8Rng>,
    /// In virtual time, for each sender and receiver: its stream, and when its last message is through.
    hops: Option<HashMap<(Party, Party), (ChaCha8Rng, Instant)>>,
    /// How many messages were late by how much.
    late: BTreeMap<u64, u64>,
    /// The scheduler's statistics of the router's thread, once it has woken; an error if the kernel has none.
    schedstat: Option<std::io::Result<File>>,
    /// How long the thread had run or waited for a core when it last woke.
    awake: Duration,
    /// How long what nodes have written may have waited for the thread to read it.
    pub(super) unread: Duration,
}

impl Latency {
    pub(super) fn new(options: &Options) -> Latency {
        Latency {
            mean: options.latency,
            distribution: options.latency_distribution,
            seed: options.seed,
            streams: HashMap::new(),
            hops: options.virtual_time.then(HashMap::new),
            late: BTreeMap::new(),
            schedstat: None,
            awake: Duration::ZERO,
            unread: Duration::ZERO,
        }
    }

    /// The delay of the next message from one to the other.
    pub(super) fn draw(&mut self, (from, to): (Party, Party)) -> Duration {
        if self.distribution == LatencyDistribution::Constant {
            return self.mean;
        }
        let stream = self
            .streams
            .entry((from, to))
            .or_insert_with(|| stream(self.seed, (from, to)));
        self.distribution.quantile(self.mean, stream.random())
    }

    /// When a message that is sent now is through, apart from its latency. Those of one sender and receiver keep their order.
    pub(super) fn hop(&mut self, link: (Party, Party), now: Instant) -> Instant {
        let Some(hops) = &mut self.hops else { return now };
        let (stream, last) = hops
            .entry(link)
            .or_insert_with(|| (stream(!self.seed, link), now));
        let through = now + Duration::from_nanos(stream.random_range(HOP_NS));
        *last = through.max(*last + Duration::from_micros(1));
        *last
    }

    /// Call it on the router's thread, whenever that has woken. A pipe does not say when it was written to, but nothing can
    /// have waited there longer than the thread has been busy or kept from a core since it last looked.
    pub(super) fn woke(&mut self) {
        let open = || File::open("/proc/thread-self/schedstat");
        let Ok(file) = self.schedstat.get_or_insert_with(open) else {
            return;
        };
        let mut bytes = [0; 64];
        let length = file.read_at(&mut bytes, 0).unwrap_or(0);
        let text = String::from_utf8_lossy(&bytes[..length]);
        let awake = Duration::from_nanos(text.split(' ').take(2).flat_map(str::parse::<u64>).sum());
        self.unread = awake.saturating_sub(std::mem::replace(&mut self.awake, awake));
    }

    /// Records that a message took this much longer than its delay.
    pub(super) fn record(&mut self, late: Duration) {
        let us = late.as_micros().next_multiple_of(RESOLUTION_US);
        *self
            .late
            .entry(u64::try_from(us).unwrap_or(u64::MAX))
            .or_default() += 1;
    }

    /// The median and the 99th percentile of that.
    pub(super) fn lateness(&self) -> Option<(Duration, Duration)> {
        let all: u64 = self.late.values().sum();
        let percentile = |percent: u64| {
            let mut so_far = 0;
            let reaches = |(_, count): &(&u64, &u64)| {
                so_far += **count;
                100 * so_far >= percent * all
            };
            Some(Duration::from_micros(*self.late.iter().find(reaches)?.0))
        };
        percentile(50).zip(percentile(99))
    }
}

fn stream(seed: u64, (from, to): (Party, Party)) -> ChaCha8Rng {
    let number = |party: Party| party.node().map_or(0, |node| node as u64 + 1);
    let mut stream = ChaCha8Rng::seed_from_u64(seed);
    stream.set_stream(number(from) << 32 | number(to));
    stream
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINK: (Party, Party) = (Party::Node(0), Party::Node(1));

    fn latency(distribution: LatencyDistribution, seed: u64) -> Latency {
        Latency::new(&Options {
            latency: Duration::from_millis(100),
            latency_distribution: distribution,
            seed,
            ..Options::default()
        })
    }

    #[test]
    fn each_distribution_has_the_mean_and_its_own_shape() {
        for (distribution, median, greatest) in [
            (LatencyDistribution::Constant, 100, 100..=100),
            (LatencyDistribution::Uniform, 100, 195..=199),
            (LatencyDistribution::Exponential, 69, 600..=2_000),
        ] {
            let mut latency = latency(distribution, 1);
            let mut drawn = Vec::from_iter((0..10_000).map(|_| latency.draw(LINK)));
            drawn.sort();
            let mean = drawn.iter().sum::<Duration>() / 10_000;
            assert!(mean.as_millis().abs_diff(100) <= 3, "{distribution:?}: {mean:?}");
            assert!(drawn[5_000].as_millis().abs_diff(median) <= 3, "{distribution:?}");
            assert!(greatest.contains(&drawn[9_999].as_millis()), "{distribution:?}");
        }
    }

    #[test]
    fn delays_depend_on_the_seed_and_not_on_other_links() {
        let [mut alone, mut among_others, mut other_seed] =
            [1, 1, 2].map(|seed| latency(LatencyDistribution::Uniform, seed));
        let back = among_others.draw((LINK.1, LINK.0));
        let first = alone.draw(LINK);
        assert_eq!(among_others.draw(LINK), first);
        assert!(other_seed.draw(LINK) != first && back != first);
    }

    #[test]
    fn two_slow_messages_in_a_hundred_show() {
        let mut latency = latency(LatencyDistribution::Constant, 1);
        assert_eq!(latency.lateness(), None);
        let [quick, slow] = [1, 30].map(Duration::from_millis);
        (0..98).for_each(|_| latency.record(quick));
        (0..2).for_each(|_| latency.record(slow));
        assert_eq!(latency.lateness(), Some((quick, slow)));
    }
}
