//! Checks all keys in parallel. The result does not depend on the timing of threads.
//!
//! A hard key must not take the time that the easy ones need. So keys are judged in rounds. In the first, each may visit 20,000
//! configurations of the search. Those for which that was too little begin again in the next round with eight times as many, and so
//! on up to the budget. Within a round the largest keys come first, so that no large one is left to run alone at the end.
//!
//! Each thread gets an equal share of the memory. A key for which that is too little is judged once more at the end, alone and with
//! all of it.
//!
//! One violated key settles the verdict. After that, the others get only as much as an easy key of their size needs.

use std::cmp::Reverse;
use std::sync::atomic::{AtomicUsize, Ordering};

use rayon::iter::{ParallelBridge, ParallelIterator};

use super::Object;
use super::one_key::{self, Judgement, Shortage};
use crate::search::Budget;

/// How many configurations a key may visit in the first round: a few milliseconds.
pub(crate) const FIRST_ROUND: u64 = 20_000;
/// Each further round allows this many times as many.
const GROWTH: u64 = 8;

/// Once the verdict is settled, a key gets another round only if it has had fewer configurations than this for each operation.
const EASY_PER_OPERATION: u64 = 8;

/// What a violation on one key means for the others.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AfterViolation {
    /// The other keys are judged in full, as the violation may not stand.
    GoOn,
    /// The other keys get further rounds only as far as an easy key would need them.
    OnlyEasyKeys,
    /// Keys with fewer operations are not judged.
    Stop,
}

/// Judges all keys that are not `known` to be violated, in the threads of the rayon pool that this is called in.
pub(crate) fn judge_all(
    objects: &[Object<'_>],
    known: Vec<Judgement>,
    budget: Budget<'_>,
    after_violation: AfterViolation,
) -> Vec<Judgement> {
    let first_violation_only = after_violation == AfterViolation::Stop;
    let mut order: Vec<usize> = (0..objects.len()).collect();
    order.sort_by_key(|&i| Reverse(objects[i].entries.len()));
    // The place in the order of the first key known to be violated: what comes after it need not be judged.
    let violated = AtomicUsize::new(usize::MAX);
    let threads = rayon::current_num_threads().min(objects.len()).max(1);
    let is_skipped = |rank: usize| first_violation_only && violated.load(Ordering::Relaxed) < rank;
    let judge = |rank: usize, bytes: u64, configurations: u64| {
        let stop = || (budget.stop)() || is_skipped(rank);
        let part = Budget {
            bytes,
            stop: &stop,
            ..budget
        };
        let judgement = one_key::judge_within(&objects[order[rank]], part, configurations);
        if judgement.is_violated() {
            violated.fetch_min(rank, Ordering::Relaxed);
        }
        judgement
    };
    let part = budget.bytes / threads as u64;
    let mut judgements: Vec<Judgement> = order.iter().map(|&i| known[i].clone()).collect();
    let mut waiting: Vec<usize> = (0..order.len())
        .filter(|&rank| !judgements[rank].is_violated())
        .collect();
    let is_settled = |judgements: &[Judgement]| {
        after_violation == AfterViolation::OnlyEasyKeys && judgements.iter().any(Judgement::is_violated)
    };
    // A single key need not leave time for others, so it gets the whole budget at once.
    let mut configurations = match objects.len() {
        1 => budget.configurations,
        _ => FIRST_ROUND.min(budget.configurations),
    };
    while !waiting.is_empty() {
        let round: Vec<(usize, Judgement)> = if threads == 1 {
            let judge = |&rank: &usize| (rank, judge(rank, part, configurations));
            waiting.iter().map(judge).collect()
        } else {
            let ranks = waiting.iter().copied().par_bridge();
            ranks
                .map(|rank| (rank, judge(rank, part, configurations)))
                .collect()
        };
        for (rank, judgement) in round {
            judgements[rank].and_then(judgement);
        }
        if configurations == budget.configurations {
            break;
        }
        waiting.retain(|&rank| judgements[rank].wants == Shortage::Configurations);
        if is_settled(&judgements) {
            waiting.retain(|&rank| {
                configurations < EASY_PER_OPERATION * objects[order[rank]].entries.len() as u64
            });
        }
        configurations = configurations.saturating_mul(GROWTH).min(budget.configurations);
    }
    if threads > 1 && !is_settled(&judgements) {
        for (rank, judgement) in judgements.iter_mut().enumerate() {
            if judgement.wants == Shortage::Memory && !is_skipped(rank) {
                let second = judge(rank, budget.bytes, budget.configurations);
                judgement.and_then(second);
            }
        }
    }
    if first_violation_only {
        let violated = violated.load(Ordering::Relaxed);
        for judgement in judgements.iter_mut().skip(violated.saturating_add(1)) {
            *judgement = Judgement::none();
        }
    }
    let mut judged: Vec<(usize, Judgement)> = order.into_iter().zip(judgements).collect();
    judged.sort_by_key(|&(i, _)| i);
    judged.into_iter().map(|(_, judgement)| judgement).collect()
}
