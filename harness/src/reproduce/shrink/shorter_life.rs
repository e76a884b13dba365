//! The passes that make a life smaller. It has only its steps, the size of its values, and variables.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_delta_debug::Shrinker;
use partita_history::ordered_map::{MAINTAIN, WRITES};

use super::life_reductions::{
    self, Choice, all, loose_calls, reseeded, restarts, without, without_writes, writes,
};
use super::plainer_faults;
use super::plan_reductions::changed;
use super::search::{GROUPS, Search};
use crate::plan::{Plan, Step};

/// With so many seeds a life from virtual time is tried alone. Without the lives before it, its threads run in another order.
const SEEDS: u64 = 32;
/// A fault that draws its damage gets at most so many other seeds in a smaller life.
const DRAWS_MAX: u64 = 12;
/// So many steps or writes are always tried one by one.
const FEW: usize = 24;
/// More are not split into as many groups as this. A bug that has needed half as many groups probably needs their bulk.
const GROUPS_MAX: usize = 16;
/// So many large batches are shrunk one by one.
const BATCHES_MAX: usize = 4;

const FEWER_STEPS: &str = "trying fewer steps";

/// Which groups of items are left out.
#[derive(Clone, Copy, PartialEq)]
enum Grain {
    /// Large ones, and smaller ones as long as there are few.
    Coarse,
    /// Those of at most this size, down to single items.
    Fine(usize),
}

impl Search<'_, '_> {
    /// Starts take most of the time of a life.
    pub(super) fn fewer_starts(&mut self) -> anyhow::Result<()> {
        self.leave_out_steps(restarts, Grain::Coarse, 0)?;
        // A failpoint counts calls, and so needs most steps until it strikes.
        if self.steps().iter().rev().skip(2).any(Step::is_aimed) {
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
        self.improve_life("trying small values", &small, self.draws)
            .map(drop)
    }

    /// A plan from virtual time has all lives of its run. It ends the search if the last does not fail without the others.
    pub(super) fn single_out_life(&mut self) -> anyhow::Result<()> {
        if self.plan().failed_life.is_none() {
            return Ok(());
        }
        let alone = self.with_each(0..SEEDS, |plan, more| {
            plan.single_out_failed_life();
            plan.seed = plan.seed.map(|seed| seed ^ more);
        });
        self.is_done = !self.improve("trying the last test case alone", alone)?;
        if self.is_done {
            // All lives together still repeat it.
            self.improve("repeating the plan", vec![self.plan().clone()])?;
        }
        Ok(())
    }

    /// Ends the search unless the life fails again.
    pub(super) fn repeat_life(&mut self) -> anyhow::Result<()> {
        self.trials.unchanged = Vec::from_iter(changed(self.plan(), |_| {}));
        self.is_done = !self.trials.is_repeated()
            && !self.improve("repeating the plan", self.trials.unchanged.clone())?;
        Ok(())
    }

    fn steps(&self) -> &[Step] {
        life_reductions::steps(self.plan())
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
        let lives = Vec::from_iter(counts.flat_map(|count| without(self.plan(), &calls[..count])));
        self.improve_life(FEWER_STEPS, &lives, 0).map(drop)
    }

    /// Tries the life without each step, and again whenever a fault or a batch has changed.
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

    /// How many other seeds a smaller life should get. With other calls before it, a fault draws other damage from the same seed.
    /// So the life needs as much luck as this one does with a new seed.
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

    /// Makes one of these lives the best, as it is or with one of `draws` other seeds. Returns its position.
    pub(super) fn improve_life(
        &mut self,
        what: &'static str,
        lives: &[Plan],
        draws: u64,
    ) -> anyhow::Result<Option<usize>> {
        for nth in 0..=draws {
            let drawn = |life: &Plan| {
                if nth == 0 {
                    Some(life.clone())
                } else {
                    reseeded(life, nth)
                }
            };
            let drawn = lives
                .iter()
                .enumerate()
                .filter_map(|(at, life)| Some((at, drawn(life)?)));
            let (positions, lives): (Vec<_>, Vec<_>) = drawn.unzip();
            let best = match nth > 0 || self.trials.lives_repeat() {
                true => self.once(|search| search.trials.improve(what, &lives))?,
                false => self.trials.improve(what, &lives)?,
            };
            if best.is_some() || self.trials.is_over() {
                return Ok(best.map(|at| positions[at]));
            }
        }
        Ok(None)
    }

    /// Leaves out groups of `count` items by delta debugging. `without` takes a group out of the items that the best life still has.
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
            let lives = groups.into_iter().enumerate().flat_map(|(position, group)| {
                without(self.plan(), group)
                    .into_iter()
                    .map(move |life| (position, life))
            });
            let (positions, lives): (Vec<_>, Vec<_>) = lives.unzip();
            match self.improve_life(what, &lives, draws)? {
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
            |life, group| without(life, &choice(life_reductions::steps(life))[group]),
        )
    }

    /// A life reads the whole store anyway, so few bugs need reads or snapshots among its steps.
    pub(super) fn no_reads(&mut self) -> anyhow::Result<()> {
        self.leave_out_calls(|f| !WRITES.contains(&f) && ![MAINTAIN, "sync"].contains(&f))
    }

    /// A life that stays long needs many calls of some functions, and often none of the others.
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
            self.improve_life("trying fewer functions", &without(self.plan(), &gone), 0)?;
        }
        Ok(())
    }

    pub(super) fn plainer_faults(&mut self) -> anyhow::Result<()> {
        for at in restarts(self.steps()).into_iter().rev() {
            self.improve_life(
                "trying plainer faults",
                &plainer_faults::in_life(self.plan(), at),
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
        let count = |life: &Plan| life_reductions::steps(life).iter().map(writes).sum::<usize>();
        let others = count(self.plan()) - among.len();
        self.leave_out_groups(
            "trying smaller batches",
            among.len(),
            Grain::Coarse,
            draws,
            |life, group| {
                let smaller = without_writes(life, among.start + group.start..among.start + group.end);
                Vec::from_iter(smaller.filter(|it| count(it) > others))
            },
        )
    }
}
