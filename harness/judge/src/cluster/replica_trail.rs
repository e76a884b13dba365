//! What the samples of a run show of when its replicas parted. A verdict rests on it only if checksums are atomic: under load, other
//! nodes may read their position and their checksum at different moments. Times are on the run's clock.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher as _};

use partita_history::Value;
use partita_target::Checksum;

/// How many checksums of each node are remembered: those of its highest positions.
const REMEMBERED: usize = 10_000;

/// How and when replicas were found to differ.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Divergence {
    /// The first item that differs. The nodes were known to differ at `seen`.
    Item {
        name: String,
        variants: Vec<Variant>,
        seen: u64,
    },
    /// The first checksums of two nodes that differed for good, and the last ones that did not.
    Sums {
        nodes: [String; 2],
        same: Option<Compared>,
        different: Compared,
    },
    /// Atomic checksums that differed at this time, and may agree again.
    Once { nodes: [String; 2], seen: u64 },
    /// The operations that were applied, somewhere after the position `after`.
    Applied {
        nodes: [String; 2],
        after: u64,
        seen: u64,
    },
}

impl Divergence {
    pub(crate) fn nodes(&self) -> Vec<&String> {
        match self {
            Divergence::Item { variants, .. } => variants.iter().flat_map(|it| &it.nodes).collect(),
            Divergence::Sums { nodes, .. }
            | Divergence::Once { nodes, .. }
            | Divergence::Applied { nodes, .. } => nodes.iter().collect(),
        }
    }
}

/// What some of the nodes have for an item.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Variant {
    pub(crate) nodes: Vec<String>,
    /// A key and a value in it that other nodes lack there.
    pub(crate) written: Option<(Value, Value)>,
    /// If it is an entry of the log: the first of these nodes that got so far, and by when.
    pub(crate) reached: Option<(u64, String)>,
}

/// A position, and when each of two nodes gave its checksum for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Compared {
    pub(crate) position: u64,
    pub(crate) times: [u64; 2],
}

impl Compared {
    pub(crate) fn known(self) -> u64 {
        self.times[0].max(self.times[1])
    }
}

#[derive(Clone, Debug, Default)]
struct Pair {
    /// How often their checksums have agreed, and how often they have differed.
    agreed: u64,
    differed: u64,
    /// How often they have just differed in a row, and the first of those times.
    streak: Option<(u64, Compared)>,
    longest_streak: Option<(u64, Compared)>,
    same: Option<Compared>,
    different: Option<Compared>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ReplicaTrail {
    /// By node and position: since when it has not been seen below that.
    positions: BTreeMap<String, BTreeMap<u64, u64>>,
    /// By node and position: a hash of its last checksum, and when it gave that.
    sums: BTreeMap<String, BTreeMap<u64, (u64, u64)>>,
    pairs: BTreeMap<[String; 2], Pair>,
    /// The first checksums that differed, even if a snapshot or later writes have mended that.
    first: Option<([String; 2], Compared)>,
    /// How often the checksums of two nodes were of the same position.
    pub(crate) comparisons: u64,
    /// Whether the sums are of blocks of operations, which a node must also repeat when it replays its log.
    is_of_blocks: bool,
}

impl ReplicaTrail {
    pub(crate) fn of_blocks() -> Self {
        ReplicaTrail {
            is_of_blocks: true,
            ..Self::default()
        }
    }

    pub(crate) fn note_position(&mut self, node: &str, position: u64, now: u64) {
        let positions = self.positions.entry(node.to_owned()).or_default();
        // A node that falls back may get other entries.
        let since = positions.split_off(&position).into_values().next();
        positions.insert(position, since.unwrap_or(now));
    }

    /// Since when every status of a node has had at least this position.
    pub(crate) fn reached(&self, node: &str, position: u64) -> Option<u64> {
        Some(*self.positions.get(node)?.range(position..).next()?.1)
    }

    pub(crate) fn note_sum(&mut self, node: &str, checksum: &Checksum, now: u64) {
        let mut hasher = DefaultHasher::new();
        hasher.write(checksum.sum.as_bytes());
        let (position, sum) = (checksum.position, hasher.finish());
        for (other, sums) in self
            .sums
            .iter()
            .filter(|(other, _)| self.is_of_blocks || *other != node)
        {
            let Some(&(its, then)) = sums.get(&position) else {
                continue;
            };
            let mut both = [(node, now), (other.as_str(), then)];
            both.sort_unstable();
            let compared = Compared {
                position,
                times: both.map(|it| it.1),
            };
            let pair = self.pairs.entry(both.map(|it| it.0.to_owned())).or_default();
            self.comparisons += 1;
            if its != sum {
                let streak = pair.streak.get_or_insert((0, compared));
                (streak.0, pair.differed) = (streak.0 + 1, pair.differed + 1);
                if pair.longest_streak.is_none_or(|it| it.0 < streak.0) {
                    pair.longest_streak = Some(*streak);
                }
                pair.different.get_or_insert(compared);
                self.first
                    .get_or_insert_with(|| (both.map(|it| it.0.to_owned()), compared));
                continue;
            }
            (pair.streak, pair.agreed) = (None, pair.agreed + 1);
            // A node that replays its log agrees again at old positions, which mends nothing.
            pair.different.take_if(|it| it.position <= position);
            if pair.same.is_none_or(|it| it.position <= position) {
                pair.same = Some(compared);
            }
        }
        let sums = self.sums.entry(node.to_owned()).or_default();
        sums.insert(position, (sum, now));
        if sums.len() > REMEMBERED {
            sums.pop_first();
        }
    }

    /// Tells of two nodes whose checksums have differed for a while, although they nearly always agree. A checksum that is not read in
    /// one step with its position differs now and then, or all the time.
    pub(crate) fn lasting_difference(&self) -> Option<String> {
        const STREAK_MIN: u64 = 8;
        const AGREED_PER_SLIP: u64 = 10;
        self.pairs.iter().find_map(|([one, other], pair)| {
            let (count, first) = pair.longest_streak?;
            (count >= STREAK_MIN && pair.agreed >= AGREED_PER_SLIP * (1 + pair.differed - count)).then(|| {
                format!(
                    "{one} and {other} had different checksums at the same position {count} times in a row, from position {} on. If a \
                     node reads its sum and its position in one step, that is a violation: write atomic = true under [checksum], and \
                     otherwise false",
                    first.position
                )
            })
        })
    }

    /// Where and when checksums first differed.
    pub(crate) fn first_compared(&self) -> Option<Compared> {
        self.first.as_ref().map(|it| it.1)
    }

    /// The first two nodes that ever differed, in words and as data.
    pub(crate) fn first_difference(&self) -> Option<(String, Divergence)> {
        let (nodes, different) = self.first.as_ref()?;
        let [one, other] = nodes;
        if self.is_of_blocks {
            let (position, seen) = (different.position, different.known());
            let who = match one == other {
                true => format!("{one} applied different operations at different times"),
                false => format!("{one} and {other} applied different operations"),
            };
            let before = self
                .sums
                .values()
                .filter_map(|it| it.range(..position).next_back());
            let after = before.map(|it| *it.0).max().unwrap_or(0);
            return Some((
                format!("{who}, at position {position} or just before it"),
                Divergence::Applied {
                    nodes: nodes.clone(),
                    after,
                    seen,
                },
            ));
        }
        let what = format!(
            "{one} and {other} had different states at the same position {}",
            different.position
        );
        Some((
            what,
            Divergence::Once {
                nodes: nodes.clone(),
                seen: different.known(),
            },
        ))
    }

    /// Of the nodes whose checksums still differ, the two that were first known to.
    pub(crate) fn divergence(&self) -> Option<Divergence> {
        let apart = self
            .pairs
            .iter()
            .filter_map(|(nodes, it)| Some((nodes, it.same, it.different?)));
        let (nodes, same, different) = apart.min_by_key(|(.., different)| different.known())?;
        Some(Divergence::Sums {
            nodes: nodes.clone(),
            same,
            different,
        })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(crate) fn checksum(position: u64, sum: &str) -> Checksum {
        Checksum {
            position,
            sum: sum.into(),
        }
    }

    #[test]
    fn a_difference_counts_from_the_last_agreement_at_a_position_as_high() {
        let mut trail = ReplicaTrail::default();
        let samples = [(3, "torn"), (5, "a"), (8, "b"), (4, "a"), (9, "b")];
        for (now, (position, sum)) in (0..).step_by(10).zip(samples) {
            for (node, sum, now) in [("n2", "a", now), ("n1", sum, now + 1)] {
                trail.note_sum(node, &checksum(position, sum), now);
            }
        }
        let expected = Divergence::Sums {
            nodes: ["n1", "n2"].map(String::from),
            same: Some(Compared {
                position: 5,
                times: [11, 10],
            }),
            different: Compared {
                position: 8,
                times: [21, 20],
            },
        };
        assert_eq!(trail.divergence(), Some(expected));
    }

    #[test]
    fn the_first_block_that_differs_is_told() {
        let mut trail = ReplicaTrail::of_blocks();
        for (node, position, sum) in [
            ("n1", 64, "a"),
            ("n1", 128, "b"),
            ("n2", 64, "a"),
            ("n1", 128, "c"),
            ("n3", 64, "z"),
        ] {
            trail.note_sum(node, &checksum(position, sum), 5);
        }
        let what = "n1 applied different operations at different times, at position 128 or just before it";
        assert_eq!(
            trail.first_difference(),
            Some((
                what.into(),
                Divergence::Applied {
                    nodes: ["n1", "n1"].map(String::from),
                    after: 64,
                    seen: 5
                }
            ))
        );
    }

    #[test]
    fn a_position_that_was_given_up_is_reached_anew() {
        let mut trail = ReplicaTrail::default();
        for (now, position) in (0..).zip([2, 9, 9, 5, 12]) {
            trail.note_position("n1", position, now);
        }
        let reached = [2, 4, 6, 13].map(|position| trail.reached("n1", position));
        assert_eq!(reached, [Some(0), Some(1), Some(4), None]);
    }
}
