//! The first schedule of a hunt. It is the same for every system.
//!
//! Most broken systems fail one of two simple tests: a change of leader while some nodes lag, and a crash of all nodes. Among
//! hundreds of faults and shapes, random schedules take minutes to get to these.

use partita_generator::Random;
use partita_generator::faults::{FaultKind, PlannedFault};
use rand::RngExt;

/// Faults with their shapes. Of each list, the first that is possible is injected.
const CUT: &[(&str, &str)] = &[
    ("partition", "handover"),
    ("partition", "isolate-leader"),
    ("partition", "halves"),
];
const CRASH: &[(&str, &str)] = &[("power-cut", "all"), ("kill", "all")];

/// Those of the opening's faults that are among `kinds`.
pub(super) fn opening(rng: &mut Random, kinds: &[FaultKind], load_ms: u64) -> Vec<PlannedFault> {
    let is_possible = |(fault, shape): &&(&str, &str)| {
        let kind = kinds.iter().find(|kind| kind.name == *fault);
        kind.is_some_and(|kind| kind.shapes.iter().any(|it| it == shape))
    };
    // When, and for how long, in percent of the load: a system with slow elections is given longer episodes. Who wins an
    // election is luck, so there are two cuts.
    let steps = [(CUT, 3, 18), (CRASH, 42, 1), (CUT, 68, 18)];
    let faults = steps.into_iter().filter_map(|(choices, at, length)| {
        let &(fault, shape) = choices.iter().find(is_possible)?;
        Some(PlannedFault {
            id: 0,
            at_ms: load_ms / 100 * at,
            for_ms: load_ms / 100 * length,
            fault: fault.into(),
            shape: shape.into(),
            required: false,
            when: None,
            seed: rng.random::<u32>().into(),
            settings: Default::default(),
        })
    });
    faults.collect()
}

#[cfg(test)]
mod tests {
    use partita_generator::random;

    use super::super::corpus::named;
    use super::*;

    fn opened(kinds: &[(&str, &[&str])]) -> Vec<String> {
        let kinds = kinds.iter().map(|&(name, shapes)| FaultKind {
            name: name.into(),
            shapes: shapes.iter().map(|&shape| shape.into()).collect(),
            lengths_ms: vec![100..=700],
        });
        let faults = opening(&mut random(1, "opening"), &kinds.collect::<Vec<_>>(), 10_000);
        faults.iter().map(|it| named(&it.fault, &it.shape)).collect()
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
