//! The faults of a hunt's first run, which are the same for every system.
//!
//! Many broken systems fail one of two simple tests: a change of leader while some nodes lag, and a crash of all nodes.
//! Random schedules take minutes to get to these. With all faults to choose from, the run has `partition:handover`,
//! `power-cut:all` and `partition:handover` again.

use std::ops::Range;

use super::search_space::{Focus, Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{numbered, planned};
use crate::possible_fault::{FaultRole, PossibleFault, PossibleShape};

/// When each fault is in force. Times are in percent of the load, because a system with slow elections gets longer runs.
const FIRST_CUT_PERCENT: Range<u64> = 3..21;
const CRASH_PERCENT: Range<u64> = 42..43;
/// The winner of an election is random, so the cut gets a second try.
const SECOND_CUT_PERCENT: Range<u64> = 68..86;

pub(super) fn is_possible(space: &SearchSpace) -> bool {
    !matches!(space.focus, Focus::Failpoints | Focus::Application)
        && first_faults(space.faults(), space.load_ms).next().is_some()
}

pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let ((nodes, kinds), (concurrency, rate)) = (space.clusters.first()?, space.usual_load()?);
    let faults = first_faults(kinds, space.load_ms).map(|(fault, shape, ms)| planned(rng, fault, shape, ms));
    Some(Schedule {
        nodes: *nodes,
        concurrency,
        rate,
        snapshot_entries: *space.snapshot_entries.first()?,
        faults: numbered(faults.collect()),
        ..turn.random.clone()
    })
}

/// Each fault with its shape and its time in milliseconds, as far as such a fault is possible.
fn first_faults(possible: &[PossibleFault], load_ms: u64) -> impl Iterator<Item = (&str, &str, Range<u64>)> {
    // Rank 0 does not count. Ties go to a plain fault: `partition` rather than `reject`.
    let best = |rank: fn(&PossibleFault, &PossibleShape) -> u8| {
        let all = possible
            .iter()
            .flat_map(|fault| fault.shapes.iter().map(move |shape| (fault, shape)));
        let ranked = all.filter(|&(fault, shape)| rank(fault, shape) > 0);
        ranked.max_by_key(|&(fault, shape)| (rank(fault, shape), fault.is(FaultRole::PlainAbsence)))
    };
    let cut = best(|fault, shape| match fault.is(FaultRole::Cut) {
        true => shape.election_rank,
        false => 0,
    });
    let crash = best(|fault, shape| match shape.hits_all {
        true => fault.crash_rank,
        false => 0,
    });
    let steps = [
        (cut, FIRST_CUT_PERCENT),
        (crash, CRASH_PERCENT),
        (cut, SECOND_CUT_PERCENT),
    ];
    steps.into_iter().filter_map(move |(choice, percent)| {
        let (fault, shape) = choice?;
        let ms = load_ms / 100 * percent.start..load_ms / 100 * percent.end;
        Some((fault.name.as_str(), shape.name.as_str(), ms))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::possible_fault::tests::possible;

    fn opened(kinds: &[(&str, &[&str])]) -> Vec<String> {
        let kinds = kinds.iter().map(|&(name, shapes)| possible(name, shapes));
        first_faults(&kinds.collect::<Vec<_>>(), 10_000)
            .map(|(fault, shape, _)| format!("{fault}:{shape}"))
            .collect()
    }

    #[test]
    fn it_has_the_strongest_faults_that_are_allowed() {
        assert_eq!(
            opened(&[
                ("kill", &["all"]),
                ("power-cut", &["all"]),
                ("partition", &["halves", "handover"]),
                ("reject", &["handover"])
            ]),
            ["partition:handover", "power-cut:all", "partition:handover"]
        );
        assert_eq!(
            opened(&[("kill", &["all"]), ("power-cut", &["one"])]),
            ["kill:all"]
        );
        assert_eq!(opened(&[("pause", &["all"])]), [""; 0]);
    }
}
