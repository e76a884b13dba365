//! The faults of a hunt's first episode, which are the same for every system.
//!
//! Many broken systems fail one of two simple tests: a change of leader while some nodes lag, and a crash of all nodes.
//! Random schedules take minutes to get to these.

use std::ops::Range;

use partita_generator::faults::FaultKind;

/// Faults and shapes in order of preference: the first possible one is injected.
const CUT: &[(&str, &str)] = &[
    ("partition", "handover"),
    ("partition", "isolate-leader"),
    ("partition", "halves"),
];
const CRASH: &[(&str, &str)] = &[("power-cut", "all"), ("kill", "all")];

/// Each fault with its shape and its time in milliseconds, as far as it is among `kinds`.
pub(super) fn first_faults(
    kinds: &[FaultKind],
    load_ms: u64,
) -> impl Iterator<Item = (&'static str, &'static str, Range<u64>)> {
    let is_possible = |(fault, shape): &&(&str, &str)| {
        let kind = kinds.iter().find(|kind| kind.name == *fault);
        kind.is_some_and(|kind| kind.shapes.iter().any(|it| it == shape))
    };
    // Times are in percent of the load, because a system with slow elections gets longer episodes. The winner of an
    // election is random, so there are two cuts.
    let steps = [(CUT, 3, 21), (CRASH, 42, 43), (CUT, 68, 86)];
    steps.into_iter().filter_map(move |(choices, from, to)| {
        let &(fault, shape) = choices.iter().find(is_possible)?;
        Some((fault, shape, load_ms / 100 * from..load_ms / 100 * to))
    })
}

#[cfg(test)]
mod tests {
    use super::super::corpus::named;
    use super::*;

    fn opened(kinds: &[(&str, &[&str])]) -> Vec<String> {
        let kinds = kinds.iter().map(|&(name, shapes)| FaultKind {
            name: name.into(),
            shapes: shapes.iter().map(|&shape| shape.into()).collect(),
            lengths_ms: vec![100..=700],
        });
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
                ("partition", &["halves", "handover"])
            ]),
            ["partition:handover", "power-cut:all", "partition:handover"]
        );
        assert_eq!(
            opened(&[("kill", &["all"]), ("power-cut", &["one"])]),
            ["kill:all"]
        );
        assert_eq!(opened(&[("pause", &["all"])]), [""; 0]);
    }

    #[test]
    fn its_faults_and_shapes_exist() {
        for (fault, shape) in CUT.iter().chain(CRASH) {
            let shapes = partita_nemesis::fault::find(fault).unwrap().shapes();
            assert!(shapes.iter().any(|it| it.name == *shape), "{fault}:{shape}");
        }
    }
}
