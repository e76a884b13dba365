//! The faults of a hunt's first episode, which are the same for every system.
//!
//! Many broken systems fail one of two simple tests: a change of leader while some nodes lag, and a crash of all nodes.
//! Random schedules take minutes to get to these.

use std::ops::Range;

use partita_nemesis::fault::{Category, Fault};

use super::search_space::PossibleFault;

/// Each fault with its shape and its time in milliseconds, as far as such a fault is possible.
pub(super) fn first_faults(
    possible: &[PossibleFault],
    load_ms: u64,
) -> impl Iterator<Item = (&'static str, &str, Range<u64>)> {
    // Rank 0 does not count. Ties go to a standard fault.
    let best = |rank: fn(&dyn Fault, &str) -> u8| {
        let all = possible
            .iter()
            .flat_map(|it| it.shapes.iter().map(|shape| (it.fault, shape.as_str())));
        let ranked = all.filter(|&(fault, shape)| rank(fault, shape) > 0);
        ranked.max_by_key(|&(fault, shape)| (rank(fault, shape), fault.facts().is_standard))
    };
    let cut = best(|fault, shape| match fault.facts().category {
        Category::Partition => fault.shape_facts(shape).election_rank,
        _ => 0,
    });
    let crash = best(|fault, shape| match fault.shape_facts(shape).hits_all {
        true => fault.facts().crash_rank,
        false => 0,
    });
    // Times are in percent of the load, because a system with slow elections gets longer episodes. The winner of an
    // election is random, so there are two cuts.
    let steps = [(cut, 3, 21), (crash, 42, 43), (cut, 68, 86)];
    steps.into_iter().filter_map(move |(choice, from, to)| {
        let (fault, shape) = choice?;
        Some((fault.name(), shape, load_ms / 100 * from..load_ms / 100 * to))
    })
}

#[cfg(test)]
mod tests {
    use super::super::saved_state::named;
    use super::super::search_space::tests::possible;
    use super::*;

    fn opened(kinds: &[(&str, &[&str])]) -> Vec<String> {
        let kinds = kinds.iter().map(|&(name, shapes)| possible(name, shapes));
        first_faults(&kinds.collect::<Vec<_>>(), 10_000)
            .map(|(fault, shape, _)| named(fault, shape))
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
