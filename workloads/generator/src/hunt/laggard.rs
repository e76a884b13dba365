//! The strategy of the laggard: one node stays behind while another catches up, comes to lead, and serves it.
//!
//! A node may catch up well enough to follow, and yet keep a log with a hole. That shows only when it passes the log on, to a node that
//! is still older than the hole. Two nodes are away at once, so this takes five.

use std::ops::Range;

use rand::seq::SliceRandom;

use super::fault_timing::first_ms;
use super::late_messages::from_start;
use super::search_space::{Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};

const CUT: &str = "partition";
const NODES: usize = 5;
/// In elections: how long a node is away or is helped to lead, and how long the cluster is then left to work.
const CUT_ELECTIONS: u64 = 2;
const REST_ELECTIONS: u64 = 1;
/// Each of these times is so much longer, since clients and connections have timeouts of their own.
const MARGIN_MS: u64 = 500;

pub(super) fn is_possible(space: &SearchSpace) -> bool {
    space.names.len() == NODES && space.has_leader() && space.may_aim(CUT)
}

struct Story<'a> {
    rng: &'a mut Random,
    election_ms: u64,
    now_ms: u64,
    faults: Vec<PlannedFault>,
}

impl Story<'_> {
    fn cut(&mut self, shape: &str, ms: Range<u64>) {
        self.faults.push(PlannedFault {
            settings: [from_start()].into_iter().collect(),
            ..planned(self.rng, CUT, shape, ms)
        });
    }

    /// The time of the next cut. A rest follows it.
    fn step(&mut self) -> Range<u64> {
        let cut = self.now_ms..self.now_ms + CUT_ELECTIONS * self.election_ms + MARGIN_MS;
        self.now_ms = cut.end + REST_ELECTIONS * self.election_ms + MARGIN_MS;
        cut
    }

    /// Makes a follower the leader without a call for that. The leader loses the others, so only this node gets its next entries. It
    /// then loses this node too, which has the longest log of the only majority.
    fn promote(&mut self, node: &str, others: &[&str]) {
        let ms = self.step();
        self.cut(&format!("leader<>{}", others.join("+")), ms.clone());
        let ahead_ms = ms.start + self.election_ms / 3;
        self.cut(&format!("leader<>{node}"), ahead_ms..ms.end);
    }
}

pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let mut names = Vec::from_iter(space.names.iter().map(String::as_str));
    names.shuffle(rng);
    let &[laggard, relay, ref others @ ..] = &names[..] else {
        return None;
    };
    let began_ms = first_ms(space.load_ms);
    let mut story = Story {
        rng,
        election_ms: turn.election_ms,
        // The laggard may have been the leader.
        now_ms: began_ms + CUT_ELECTIONS * turn.election_ms,
        faults: Vec::new(),
    };
    // A deposed leader has entries to give up, and so often catches up in another way than a follower.
    if turn.number.is_multiple_of(2) {
        story.promote(relay, others);
    }
    let away = story.step();
    story.cut(relay, away);
    story.promote(relay, others);
    story.cut(laggard, began_ms..story.now_ms);
    let end_ms = story.step().end;
    // After a short lag a node gets entries, and after a long one a snapshot.
    let (concurrency, usual) = space.usual_load()?;
    let rates = [space.idle_rate(), space.lowest_rate(), None];
    Some(Schedule {
        nodes: NODES,
        concurrency,
        rate: rates[(turn.number / 2) as usize % rates.len()].unwrap_or(usual),
        time_limit_ms: Some(end_ms),
        faults: numbered(story.faults),
        ..turn.random.clone()
    })
}

#[cfg(test)]
mod tests {
    use crate::hunt::strategies::tests::{of_five, with_strategy};

    #[test]
    fn the_laggard_returns_only_when_the_node_that_has_caught_up_is_the_leader() {
        let schedules = Vec::from_iter(with_strategy(&of_five(), "laggard"));
        assert!(schedules.len() > 1);
        for (turn, schedule) in schedules.into_iter().enumerate() {
            let [laggard, first @ .., away, rest, second] = &schedule.faults[..] else {
                panic!("{schedule:?}");
            };
            assert_eq!(second.shape, format!("leader<>{}", away.shape));
            assert_eq!(
                first.last().map(|it| &it.shape),
                (turn % 2 == 0).then_some(&second.shape)
            );
            assert!(!rest.shape.contains(&away.shape) && !rest.shape.contains(&laggard.shape));
            assert!(away.at_ms + away.for_ms < rest.at_ms && rest.at_ms < second.at_ms);
            assert!(second.at_ms + second.for_ms < laggard.at_ms + laggard.for_ms);
        }
    }
}
