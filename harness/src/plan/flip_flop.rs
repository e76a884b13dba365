//! Chooses the tracks and the shapes of `--nemesis-flip-flop`, from which [`partita_generator::flip_flop`] draws the schedule.

use std::collections::BTreeSet;

use partita_generator::faults::{FaultKind, PlannedFault};
use partita_generator::flip_flop::{self, INTERVAL_MS};
use partita_nemesis::fault;

use super::Plan;

/// Faults that were asked for by name are independent of each other. Those of sets take turns, as they would be too many at once.
pub(super) fn draw(plan: &Plan, kinds: Vec<FaultKind>) -> Vec<PlannedFault> {
    let named: BTreeSet<_> = plan
        .nemesis
        .iter()
        .map(|it| super::nemesis_syntax::named(it))
        .collect();
    let (mut tracks, mut of_sets) = (Vec::new(), Vec::new());
    for mut kind in kinds {
        let mut asked = named.iter().filter(|(name, _)| *name == kind.name);
        let is_named = asked.clone().next().is_some();
        if let Some(fault) = fault::find(&kind.name).filter(|_| asked.all(|(_, shape)| shape.is_none())) {
            let nodes = plan.nodes.len();
            let is_possible =
                |shape: &&str| fault::why_unsupported_shape(fault, shape, nodes, false).is_none();
            let shapes = fault.facts().jepsen_shapes.iter().copied();
            let shapes: Vec<_> = shapes.filter(is_possible).map(str::to_owned).collect();
            // Jepsen lacks most faults, and a single node can only be cut off from its clients.
            if !shapes.is_empty() {
                kind.shapes = shapes;
            }
        }
        match is_named {
            true => tracks.push(vec![kind]),
            false => of_sets.push(kind),
        }
    }
    tracks.push(of_sets);
    let interval_ms = plan.nemesis_interval_ms.unwrap_or(INTERVAL_MS);
    flip_flop::draw(plan.seed, &tracks, plan.time_limit_ms, interval_ms)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::request;

    fn faults(line: &str) -> Vec<PlannedFault> {
        let line = format!("maelstrom --nemesis-flip-flop {line}");
        let plan = Plan::new(request(&line).unwrap()).unwrap();
        assert_eq!(plan.no_time(), None, "{line}");
        // As `replay` reads it.
        Plan::of(plan.to_request()).unwrap().faults.clone()
    }

    #[test]
    fn every_seed_has_each_fault_for_long_enough() {
        for seed in 0..20 {
            let faults = faults(&format!(
                "--nemesis partition,pause --time-limit 10s --seed {seed}"
            ));
            for name in ["partition", "pause"] {
                let first = faults.iter().find(|fault| fault.fault == name).unwrap();
                assert!(
                    (1_500..=5_000).contains(&first.at_ms) && first.for_ms >= 1_500,
                    "{first:?}"
                );
            }
        }
    }

    #[test]
    fn partitions_have_jepsens_shapes_and_take_half_of_the_time() {
        const PARTITIONS: [&str; 4] = ["isolate-one", "minority-third", "halves", "majorities-ring"];
        for (nodes, expected) in [(2, &[0][..]), (3, &[0, 2]), (5, &[0, 1, 2, 3])] {
            let faults = faults(&format!(
                "--nemesis partition --time-limit 1h --nodes {nodes} --seed 1"
            ));
            let shapes: BTreeSet<_> = faults.iter().map(|fault| fault.shape.as_str()).collect();
            assert_eq!(shapes, expected.iter().map(|&shape| PARTITIONS[shape]).collect());
            assert!(faults.is_sorted_by(|a, b| a.at_ms + a.for_ms < b.at_ms));
            let cut_ms: u64 = faults.iter().map(|fault| fault.for_ms).sum();
            assert!((150..210).contains(&faults.len()) && (1_600_000..2_000_000).contains(&cut_ms));
        }
    }
}
