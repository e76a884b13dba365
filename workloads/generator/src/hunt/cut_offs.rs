//! The turns of the strategy of late messages in which one node after another is cut off, and the load [reacts](Reaction) to that.
//!
//! The node keeps running, and its clients keep asking it. What it answers, at once or after the healing, rests on old news.

use std::ops::Range;

use rand::RngExt;

use super::fault_timing::{first_ms, in_elections};
use super::late_messages::from_start;
use super::lingering_leader::CLOCK_RATE;
use super::search_space::{Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};
use crate::reaction::Reaction;
use crate::settings::Value;

const CUT: &str = "partition";
const SKEW: &str = "clock-skew";

/// One cut.
struct Round {
    /// The node that is cut off, or the links that are.
    shape: &'static str,
    reaction: Reaction,
    /// Whether the node's clocks run slowly, from before the cut.
    has_slow_clock: bool,
    /// The length of the cut, in elections.
    elections: Range<f64>,
}

/// The rounds take turns in this order.
#[rustfmt::skip]
const ROUNDS: [Round; 8] = [
    // A deposed leader may answer reads until it resigns.
    Round { shape: "leader", reaction: Reaction::Reads, has_slow_clock: false, elections: 1.5..2.0 },
    // A follower passes a write on, and hears of no result. It may give up and send it again.
    Round { shape: "leader>follower", reaction: Reaction::OneWrite, has_slow_clock: false, elections: 2.0..3.0 },
    Round { shape: "leader", reaction: Reaction::Reads, has_slow_clock: false, elections: 1.5..2.0 },
    // A follower's lease outlasts the time for which the others wait.
    Round { shape: "follower", reaction: Reaction::Reads, has_slow_clock: true, elections: 2.5..3.5 },
    // A leader has one entry that it can't commit, and that the others may have.
    Round { shape: "followers>leader", reaction: Reaction::OneWrite, has_slow_clock: false, elections: 2.0..3.0 },
    Round { shape: "leader", reaction: Reaction::Reads, has_slow_clock: true, elections: 2.0..3.0 },
    Round { shape: "leader>follower", reaction: Reaction::OneWrite, has_slow_clock: false, elections: 2.0..3.0 },
    // A follower must catch up with no new write to tell it that it lags.
    Round { shape: "follower", reaction: Reaction::Rest, has_slow_clock: false, elections: 1.5..2.5 },
];
/// In elections: how long a clock is slow before the cut, so that it is behind by then, and the time between rounds.
const WARMING: Range<f64> = 1.0..2.0;
const BETWEEN: Range<f64> = 0.7..1.0;
/// Each time between rounds is so much longer, since clients and connections have timeouts of their own.
const MARGIN_MS: u64 = 300;
/// Rounds begin for so many times the usual load.
const RUN_TIMES: u64 = 2;

pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    if !space.may_aim(CUT) {
        return None;
    }
    let possible = ROUNDS
        .iter()
        .filter(|it| !it.has_slow_clock || space.may_aim(SKEW));
    // Three has no divisor in common with their number, so each round comes first in some turn.
    let mut rounds = possible.cycle().skip(3 * turn.number as usize % ROUNDS.len());
    let (mut faults, mut at_ms) = (Vec::new(), first_ms(space.load_ms));
    while at_ms < RUN_TIMES * space.load_ms {
        faults.extend(rounds.next()?.faults(rng, turn.election_ms, &mut at_ms));
    }
    let (concurrency, rate) = space.usual_load()?;
    Some(Schedule {
        nodes: space.clusters.first()?.0,
        concurrency,
        rate,
        time_limit_ms: Some(at_ms),
        faults: numbered(faults),
        ..turn.random.clone()
    })
}

impl Round {
    /// The round's faults, if it begins at `at_ms`, which then is the time for the next.
    fn faults(&self, rng: &mut Random, election_ms: u64, at_ms: &mut u64) -> Vec<PlannedFault> {
        let time = |rng: &mut Random, elections| in_elections(rng, elections, election_ms);
        let began_ms = *at_ms;
        let cut_ms = began_ms
            + if self.has_slow_clock {
                time(rng, WARMING)
            } else {
                0
            };
        let end_ms = cut_ms + time(rng, self.elections.clone());
        let mut cut = PlannedFault {
            settings: [from_start()].into_iter().collect(),
            ..planned(rng, CUT, self.shape, cut_ms..end_ms)
        };
        self.reaction.to(&mut cut);
        let settings = [
            ("rate", Value::Fraction(CLOCK_RATE)),
            ("clock", Value::Text("both".into())),
            from_start(),
        ];
        let skew = self.has_slow_clock.then(|| PlannedFault {
            settings: settings.into_iter().collect(),
            ..planned(rng, SKEW, self.shape, began_ms..end_ms)
        });
        let rest_ms = match self.reaction {
            Reaction::Rest => (end_ms - cut_ms) / 2,
            Reaction::Reads | Reaction::OneWrite => 0,
        };
        *at_ms = end_ms + rest_ms + time(rng, BETWEEN) + MARGIN_MS;
        // The same seed picks the same follower.
        let seed = rng.random::<u32>().into();
        Vec::from_iter(
            skew.into_iter()
                .chain([cut])
                .map(|it| PlannedFault { seed, ..it }),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hunt::strategies::tests::{of_five, with_strategy};
    use crate::possible_fault::tests::possible;

    #[test]
    fn a_follower_whose_clock_is_slow_is_cut_off_and_gets_only_reads() {
        let mut space = of_five();
        space.clusters[0].1.push(possible(SKEW, &["one"]));
        let faults = Vec::from_iter(with_strategy(&space, "late-messages").flat_map(|it| it.faults));
        let pairs = faults
            .windows(2)
            .filter(|it| (&*it[0].fault, &*it[0].shape) == (SKEW, "follower"));
        let pairs = Vec::from_iter(pairs);
        assert!(!pairs.is_empty());
        for pair in pairs {
            let (skew, cut) = (&pair[0], &pair[1]);
            assert_eq!((&*cut.fault, &cut.shape, cut.seed), (CUT, &skew.shape, skew.seed));
            assert_eq!(Reaction::of(&cut.settings), Some(Reaction::Reads));
            assert!(skew.at_ms < cut.at_ms && skew.at_ms + skew.for_ms == cut.at_ms + cut.for_ms);
        }
    }
}
