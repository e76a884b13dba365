//! Changes that make a test case smaller. Each start that remains keeps its options.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_generator::possible_fault::FaultRole;
use partita_generator::{Op, random};
use partita_history::Value;
use partita_nemesis::fault;
use rand::RngExt;

use super::plan_reductions::changed;
use crate::plan::{Plan, TestCaseStep};
use crate::reproduce::starts::{self, Heir};

pub(super) fn steps(test_case: &Plan) -> &[TestCaseStep] {
    test_case.steps.as_deref().unwrap_or_default()
}

/// Chooses the positions of some steps. Once some of those are gone, it must choose the rest of them.
pub(super) type Choice = fn(&[TestCaseStep]) -> Vec<usize>;

pub(super) fn all(steps: &[TestCaseStep]) -> Vec<usize> {
    (0..steps.len()).collect()
}

pub(super) fn restarts(steps: &[TestCaseStep]) -> Vec<usize> {
    (0..steps.len())
        .filter(|&at| starts::count(&steps[at]) > 0)
        .collect()
}

/// The calls that can go in groups. A group would mostly pass if it took along a restart, the call in which a fault strikes, or
/// the space of later calls.
pub(super) fn loose_calls(steps: &[TestCaseStep]) -> Vec<usize> {
    let is_loose = |&at: &usize| {
        starts::count(&steps[at]) == 0
            && steps[at].call().is_some_and(|op| op.f != "create-space")
            && !steps[..at].last().is_some_and(TestCaseStep::is_aimed)
    };
    (0..steps.len()).filter(is_loose).collect()
}

/// The test case without the steps at these positions. There are two if it is open which options a process then has.
pub(super) fn without(test_case: &Plan, gone: &[usize]) -> Vec<Plan> {
    let (steps, gone) = (steps(test_case), BTreeSet::from_iter(gone.iter().copied()));
    let left = |at| if gone.contains(&at) { 0 } else { usize::MAX };
    let remaining = [Heir::Later, Heir::Earlier].map(|heir| starts::remaining(steps, heir, left));
    let mut variables = Vec::from(remaining.map(|it| starts::variables_of(&test_case.variables, &it)));
    variables.dedup();
    let test_cases = variables.into_iter().filter_map(|variables| {
        let kept = (0..steps.len()).filter(|at| !gone.contains(at));
        changed(test_case, |plan| {
            (plan.steps, plan.variables) = (Some(kept.map(|at| steps[at].clone()).collect()), variables);
        })
    });
    test_cases.collect()
}

/// How many writes a batch or a load has. Other steps have none.
pub(super) fn writes(step: &TestCaseStep) -> usize {
    step.call().map_or(0, |op| op.value.member("value").items().len())
}

/// The test case without these writes, which are counted through all its batches. A store need not take an empty batch, so that goes.
pub(super) fn without_writes(test_case: &Plan, gone: Range<usize>) -> Option<Plan> {
    let mut numbers = 0..;
    let smaller = |step: &TestCaseStep| {
        let Some(op) = step.call() else {
            return Some(step.clone());
        };
        let (Value::Map(members), Value::List(writes)) = (&op.value, op.value.member("value")) else {
            return Some(step.clone());
        };
        let left = writes
            .iter()
            .zip(numbers.by_ref())
            .filter(|it| !gone.contains(&it.1));
        let left = Some(Vec::from_iter(left.map(|it| it.0.clone()))).filter(|it| !it.is_empty())?;
        let members = members.entries().iter().cloned();
        let value = Value::map(members.chain([("value".into(), Value::List(left))]));
        Some(TestCaseStep::of(&Op { value, ..op }))
    };
    let steps = steps(test_case).iter().filter_map(smaller).collect();
    changed(test_case, |plan| plan.steps = Some(steps))
}

/// The test case with the `nth` other seed for the faults that draw what they lose or damage. `None` if it has none.
pub(super) fn reseeded(test_case: &Plan, nth: u64) -> Option<Plan> {
    let draws = |name: &str| {
        fault::find(name).is_some_and(|it| {
            it.facts().needs_strict_disks || fault::roles(it).contains(&FaultRole::FileDamage)
        })
    };
    let mut steps = test_case.steps.clone()?;
    let mut seeds = Vec::from_iter(steps.iter_mut().filter_map(|step| match step {
        TestCaseStep::Fault(it) if draws(&it.fault) => Some(&mut it.seed),
        _ => None,
    }));
    // Two faults are seldom lucky at once, so they take turns.
    let turn = (nth as usize).checked_rem(seeds.len())?;
    *seeds[turn] = random(*seeds[turn], &format!("seed {nth}"))
        .random::<u32>()
        .into();
    changed(test_case, |plan| plan.steps = Some(steps))
}
