//! Draws faults as Jepsen's combined nemesis does: each is in force and healed in turn, for times that are uniform between
//! nothing and twice the interval.

use std::collections::BTreeSet;

use partita_generator::faults::{FIRST_MS, FaultKind, PlannedFault};
use partita_generator::random;
use partita_generator::settings::Settings;
use partita_nemesis::fault;
use rand::RngExt;
use rand::seq::SliceRandom;

use super::Plan;

/// Jepsen's default interval, in milliseconds.
pub(super) const INTERVAL_MS: u64 = 10_000;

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
    let mut faults: Vec<_> = tracks.iter().flat_map(|kinds| track(plan, kinds)).collect();
    faults.sort_by_key(|fault| fault.at_ms);
    for (id, fault) in (0..).zip(&mut faults) {
        fault.id = id;
    }
    faults
}

fn track(plan: &Plan, kinds: &[FaultKind]) -> Vec<PlannedFault> {
    let Some(first) = kinds.first() else {
        return Vec::new();
    };
    let mut rng = random(plan.seed, &format!("flip-flop {}", first.name));
    let (load_ms, longest) = (
        plan.time_limit_ms,
        2 * plan.nemesis_interval_ms.unwrap_or(INTERVAL_MS),
    );
    // Unlike Jepsen's, a run always has a fault that is long enough to matter, and the cluster works before it.
    let least = FIRST_MS.min(load_ms / 4).min(longest / 2);
    let mut at_ms = rng.random_range(least..=longest.min(load_ms / 2));
    let mut shapes = vec![Vec::new(); kinds.len()];
    let mut faults = Vec::new();
    for turn in (0..kinds.len()).cycle() {
        if at_ms >= load_ms {
            break;
        }
        if shapes[turn].is_empty() {
            shapes[turn].clone_from(&kinds[turn].shapes);
            shapes[turn].shuffle(&mut rng);
        }
        let Some(shape) = shapes[turn].pop() else { break };
        let shortest = if faults.len() < kinds.len() { least } else { 0 };
        let for_ms = rng.random_range(shortest..=longest).min(load_ms - at_ms);
        faults.push(PlannedFault {
            id: 0,
            at_ms,
            for_ms,
            fault: kinds[turn].name.clone(),
            shape,
            required: false,
            when: None,
            seed: rng.random::<u32>().into(),
            settings: Settings::default(),
        });
        at_ms += for_ms + rng.random_range(1..=longest);
    }
    faults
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
