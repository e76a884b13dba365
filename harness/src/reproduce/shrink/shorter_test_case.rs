//! The passes that make a test case smaller. It has only its steps, the size of its values, and variables.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_delta_debug::Shrinker;
use partita_history::ordered_map::{MAINTAIN, WRITES};

use super::plainer_faults;
use super::plan_reductions::changed;
use super::search::{GROUPS, Search};
use super::test_case_reductions::{
    self, Choice, all, loose_calls, reseeded, restarts, without, without_writes, writes,
};
use crate::plan::{Plan, TestCaseStep};

/// With so many seeds a test case from virtual time is tried alone. Without the test cases before it, its threads run in another order.
const SEEDS: u64 = 32;
/// A fault that draws its damage gets at most so many other seeds in a smaller test case.
const DRAWS_MAX: u64 = 12;
/// Up to this many steps or writes are always tried one by one.
const FEW: usize = 24;
/// More are not split into as many groups as this. A bug that has needed half as many groups probably needs their bulk.
const GROUPS_MAX: usize = 16;
/// How many large batches are shrunk one by one.
const BATCHES_MAX: usize = 4;

const FEWER_STEPS: &str = "trying fewer steps";

/// Which groups of items are left out.
#[derive(Clone, Copy, PartialEq)]
enum Grain {
    /// Large ones, and smaller ones as long as there are few.
    Coarse,
    /// Groups of at most this size, down to single items.
    Fine(usize),
}

impl Search<'_, '_> {
    /// Starts take most of the time of a test case.
    pub(super) fn fewer_starts(&mut self) -> anyhow::Result<()> {
        self.leave_out_steps(restarts, Grain::Coarse, 0)?;
        // A failpoint counts calls, and so needs most steps until it strikes.
        if self.steps().iter().rev().skip(2).any(TestCaseStep::is_aimed) {
            self.plainer_faults()?;
        }
        Ok(())
    }

    pub(super) fn less_bulk_with_other_seeds(&mut self) -> anyhow::Result<()> {
        self.draws = self.draws_needed();
        while self.draws > 0 && self.less_bulk(self.draws)? {}
        Ok(())
    }

    pub(super) fn small_values(&mut self) -> anyhow::Result<()> {
        let small = self.with_each([None], |plan, size| plan.value_size = size);
        self.improve_test_case("trying small values", &small, self.draws)
            .map(drop)
    }

    /// A plan from virtual time has all test cases of its run. It ends the search if the last does not fail without the others.
    pub(super) fn single_out_test_case(&mut self) -> anyhow::Result<()> {
        if self.plan().failed_test_case.is_none() {
            return Ok(());
        }
        let alone = self.with_each(0..SEEDS, |plan, more| {
            plan.single_out_failed_test_case();
            plan.seed = plan.seed.map(|seed| seed ^ more);
        });
        self.is_done = !self.improve("trying the last test case alone", alone)?;
        if self.is_done {
            // All test cases together still repeat it.
            self.improve("repeating the plan", vec![self.plan().clone()])?;
        }
        Ok(())
    }

    /// Ends the search unless the test case fails again.
    pub(super) fn repeat_test_case(&mut self) -> anyhow::Result<()> {
        self.trials.unchanged = Vec::from_iter(changed(self.plan(), |_| {}));
        self.is_done = !self.trials.is_repeated()
            && !self.improve("repeating the plan", self.trials.unchanged.clone())?;
        Ok(())
    }

    fn steps(&self) -> &[TestCaseStep] {
        test_case_reductions::steps(self.plan())
    }

    /// Leaves out what goes in few runs. Returns whether anything did.
    pub(super) fn less_bulk(&mut self, draws: u64) -> anyhow::Result<bool> {
        let before = self.steps().to_vec();
        if draws > 0 {
            self.leave_out_steps(restarts, Grain::Coarse, draws)?;
        }
        self.leave_out_steps(loose_calls, Grain::Coarse, draws)?;
        self.smaller_batches(draws)?;
        Ok(self.steps() != before)
    }

    /// A store that flushes after every six writes may do without six of them, but not without four or eight.
    pub(super) fn later_beginning(&mut self) -> anyhow::Result<()> {
        let calls = loose_calls(self.steps());
        let counts = (2..calls.len())
            .rev()
            .filter(|_| (GROUPS..=2 * FEW).contains(&calls.len()));
        let test_cases = Vec::from_iter(counts.flat_map(|count| without(self.plan(), &calls[..count])));
        self.improve_test_case(FEWER_STEPS, &test_cases, 0).map(drop)
    }

    /// Tries the test case without each step, and again whenever a fault or a batch has changed.
    pub(super) fn single_steps(&mut self) -> anyhow::Result<()> {
        loop {
            self.leave_out_steps(all, Grain::Fine(self.steps().len() / GROUPS), 0)?;
            let before = self.steps().to_vec();
            self.plainer_faults()?;
            self.smaller_batches(0)?;
            if self.steps() == before || self.trials.is_over() {
                return Ok(());
            }
        }
    }

    /// How many other seeds a smaller test case should get. With other calls before it, a fault draws other damage from the same seed.
    /// So the test case needs as much luck as this one does with a new seed.
    fn draws_needed(&mut self) -> u64 {
        let mut hits = 0;
        for nth in 1..=DRAWS_MAX {
            let Some(other) = reseeded(self.plan(), nth).filter(|_| !self.trials.is_over()) else {
                return 0;
            };
            hits += self.trials.failing(vec![other]).len();
            if hits == 3 {
                return nth - 1;
            }
        }
        DRAWS_MAX
    }

    /// Makes one of these test cases the best, as it is or with one of `draws` other seeds. Returns its position.
    pub(super) fn improve_test_case(
        &mut self,
        what: &'static str,
        test_cases: &[Plan],
        draws: u64,
    ) -> anyhow::Result<Option<usize>> {
        for nth in 0..=draws {
            let drawn = |test_case: &Plan| {
                if nth == 0 {
                    Some(test_case.clone())
                } else {
                    reseeded(test_case, nth)
                }
            };
            let drawn = test_cases
                .iter()
                .enumerate()
                .filter_map(|(at, test_case)| Some((at, drawn(test_case)?)));
            let (positions, test_cases): (Vec<_>, Vec<_>) = drawn.unzip();
            let best = match nth > 0 || self.trials.test_cases_repeat() {
                true => self.once(|search| search.trials.improve(what, &test_cases))?,
                false => self.trials.improve(what, &test_cases)?,
            };
            if best.is_some() || self.trials.is_over() {
                return Ok(best.map(|at| positions[at]));
            }
        }
        Ok(None)
    }

    /// Leaves out groups of `count` items by delta debugging. `without` takes a group out of the items that the best test case still has.
    fn leave_out_groups(
        &mut self,
        what: &'static str,
        count: usize,
        grain: Grain,
        draws: u64,
        without: impl Fn(&Plan, Range<usize>) -> Vec<Plan>,
    ) -> anyhow::Result<()> {
        let size = match grain {
            Grain::Coarse => count,
            Grain::Fine(size) => size,
        };
        let mut shrinker = Shrinker::with_group_size(Vec::from_iter(0..count), size);
        while !shrinker.is_done() && !self.trials.is_over() {
            let kept = shrinker.kept();
            let groups = (0..GROUPS).map_while(|position| {
                let left = shrinker.candidate(position)?;
                let start = left.iter().zip(kept).take_while(|(a, b)| a == b).count();
                Some(start..start + kept.len() - left.len())
            });
            let groups = Vec::from_iter(groups);
            let is_too_fine =
                groups[0].start == 0 && kept.len() > FEW.max((GROUPS_MAX - 1) * groups[0].len());
            if grain == Grain::Coarse && is_too_fine {
                break;
            }
            let test_cases = groups.into_iter().enumerate().flat_map(|(position, group)| {
                without(self.plan(), group)
                    .into_iter()
                    .map(move |test_case| (position, test_case))
            });
            let (positions, test_cases): (Vec<_>, Vec<_>) = test_cases.unzip();
            match self.improve_test_case(what, &test_cases, draws)? {
                Some(best) => shrinker.accept(positions[best]),
                None => shrinker.reject(GROUPS),
            }
        }
        Ok(())
    }

    fn leave_out_steps(&mut self, choice: Choice, grain: Grain, draws: u64) -> anyhow::Result<()> {
        self.leave_out_groups(
            FEWER_STEPS,
            choice(self.steps()).len(),
            grain,
            draws,
            |test_case, group| without(test_case, &choice(test_case_reductions::steps(test_case))[group]),
        )
    }

    /// A test case reads the whole store anyway, so few bugs need reads or snapshots among its steps.
    pub(super) fn no_reads(&mut self) -> anyhow::Result<()> {
        self.leave_out_calls(|f| !WRITES.contains(&f) && ![MAINTAIN, "sync"].contains(&f))
    }

    /// A test case that stays long needs many calls of some functions, and often none of the others.
    pub(super) fn fewer_functions(&mut self) -> anyhow::Result<()> {
        for function in BTreeSet::from_iter(self.steps().iter().filter_map(|it| Some(it.call()?.f))) {
            if self.steps().len() > FEW {
                self.leave_out_calls(|f| f == function)?;
            }
        }
        Ok(())
    }

    fn leave_out_calls(&mut self, goes: impl Fn(&str) -> bool) -> anyhow::Result<()> {
        let mut gone = loose_calls(self.steps());
        gone.retain(|&at| self.steps()[at].call().is_some_and(|op| goes(op.f)));
        if !gone.is_empty() {
            self.improve_test_case("trying fewer functions", &without(self.plan(), &gone), 0)?;
        }
        Ok(())
    }

    pub(super) fn plainer_faults(&mut self) -> anyhow::Result<()> {
        for at in restarts(self.steps()).into_iter().rev() {
            self.improve_test_case(
                "trying plainer faults",
                &plainer_faults::in_test_case(self.plan(), at),
                0,
            )?;
        }
        Ok(())
    }

    fn smaller_batches(&mut self, draws: u64) -> anyhow::Result<()> {
        let sizes = |search: &Self| Vec::from_iter(search.steps().iter().map(writes));
        let are_many = |sizes: &[usize]| sizes.iter().filter(|&&size| size > FEW).count() > BATCHES_MAX;
        if are_many(&sizes(self)) {
            self.leave_out_writes(0..sizes(self).iter().sum(), draws)?;
        }
        let sizes = sizes(self);
        let mut end = sizes.iter().sum();
        // From the last on, so that the writes of the others keep their numbers.
        for &size in sizes.iter().rev() {
            if size > 1 && (size <= FEW || !are_many(&sizes)) {
                self.leave_out_writes(end - size..end, draws)?;
            }
            end -= size;
        }
        Ok(())
    }

    /// Leaves at least one of these writes: whole steps are tried elsewhere.
    fn leave_out_writes(&mut self, among: Range<usize>, draws: u64) -> anyhow::Result<()> {
        let count = |test_case: &Plan| {
            test_case_reductions::steps(test_case)
                .iter()
                .map(writes)
                .sum::<usize>()
        };
        let others = count(self.plan()) - among.len();
        self.leave_out_groups(
            "trying smaller batches",
            among.len(),
            Grain::Coarse,
            draws,
            |test_case, group| {
                let smaller = without_writes(test_case, among.start + group.start..among.start + group.end);
                Vec::from_iter(smaller.filter(|it| count(it) > others))
            },
        )
    }
}
