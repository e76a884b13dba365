//! A special search for registers with repeated values and many clients.
//!
//! The *source* of a read or a compare-and-set is the change whose value it found. If two writes of 1 overlap a read of 1, either may
//! be its source. Once every source is chosen, the two writes can be told apart as if they had written different values, and the fast
//! monitor of registers decides.
//!
//! So this search guesses all sources. As long as the monitor finds a violation, one operation in it gets another source at random.
//! That mends a wrong guess where it is, whereas a depth-first search would try all orders of the operations that are open there.
//! Guessing can find an order but never prove that there is none, so it takes turns with the depth-first search.
//!
//! Each guess is judged on the whole history, so this suits thousands of operations, not millions.

use super::history_layout::Layout;
use super::{Budget, SearchResult, Strategy};
use crate::monitor::MonitorResult;
use crate::monitor::register::{self, BEGINNING, INITIAL, NEVER, Operation, RegisterStep, Time};
use crate::subhistory::Subhistory;

/// With fewer open operations the depth-first search is as good.
const SLOTS_MIN: usize = 24;
/// The configurations of that search's first turn: a fixed number, and more for each operation.
const FIRST_TURN: u64 = 50_000;
const FIRST_TURN_EACH: u64 = 16;
/// Each further turn has this many times as many.
const GROWTH: u64 = 8;
/// The monitor takes as long for so many operations as the search for one configuration.
const OPERATIONS_EACH: u64 = 16;
/// Where a completed change may be the source, one of unknown outcome is tried once in so many times.
const PENDING_ODDS: usize = 8;

pub(crate) fn search(
    layout: &Layout,
    ops: Subhistory<'_>,
    budget: Budget<'_>,
) -> Option<(SearchResult, u64)> {
    if layout.slots < SLOTS_MIN {
        return None;
    }
    let (size, mut guess, mut visited) = (ops.entries.len() as u64, None, 0);
    let mut turn = FIRST_TURN + FIRST_TURN_EACH * size;
    loop {
        let part = Budget {
            configurations: turn.min(budget.configurations - visited),
            ..budget
        };
        let (found, more) = super::run(Strategy::DepthFirst { foresight: true }, layout, ops, None, part);
        visited += more;
        if !matches!(found, SearchResult::Spent { .. }) {
            return Some((found, visited));
        }
        // Guessing gets half as much as the search has just had, and so a third of the whole.
        let until = budget.configurations.min(visited + more / 2);
        while visited < until
            && !(budget.stop)()
            && let Some(guess) = guess.get_or_insert_with(|| Guess::new(ops))
        {
            visited += size.div_ceil(OPERATIONS_EACH);
            if let Some(order) = guess.judge_and_change() {
                return Some((SearchResult::Linearizable(Some(order)), visited));
            }
        }
        // Another turn helps only if the search ran out of this turn, and not out of memory, time or the whole budget.
        if more <= turn || visited > budget.configurations {
            return Some((found, visited));
        }
        turn = turn.saturating_mul(GROWTH);
    }
}

/// A change that others may have seen.
#[derive(Clone, Copy)]
struct Source {
    version: u32,
    began: Time,
    ended: Time,
}

/// The changes that leave one value, in the order of their invocations.
#[derive(Clone, Default)]
struct Sources {
    /// Each comes with the latest end among it and those before it, which allows a binary search.
    completed: Vec<(Source, Time)>,
    pending: Vec<Source>,
}

struct Guess {
    /// Operation `i` makes version `i + 1`, and needs the version that is guessed.
    operations: Vec<Operation>,
    /// The value that each needs.
    needs: Vec<Option<u32>>,
    by_value: Vec<Sources>,
    /// The ends of completed changes, ascending. Each comes with the latest beginning among the changes that had ended by then.
    overwrites: Vec<(Time, Time)>,
    random_state: u64,
}

impl Guess {
    /// None if there are refusals, which no source explains.
    fn new(ops: Subhistory<'_>) -> Option<Guess> {
        let (steps, values) = register::steps(ops.classes, ops.specification)?;
        let mut this = Guess {
            operations: Vec::new(),
            needs: Vec::new(),
            by_value: vec![Sources::default(); values as usize],
            overwrites: Vec::new(),
            random_state: 1,
        };
        let initial = Source {
            version: INITIAL,
            began: BEGINNING,
            ended: BEGINNING,
        };
        this.by_value[INITIAL as usize]
            .completed
            .push((initial, BEGINNING));
        for (to, entry) in (1..).zip(ops.entries) {
            let (began, ended) = (entry.invoked + 1, entry.deadline.map_or(NEVER, |end| end + 1));
            let given = steps[entry.class as usize];
            // Until a source is chosen, the operation's own version is a placeholder for it.
            let step = match given {
                RegisterStep::Read(_) => RegisterStep::Read(to),
                RegisterStep::Write(_) => RegisterStep::Write(to),
                RegisterStep::Swap { .. } => RegisterStep::Swap { from: to, to },
                RegisterStep::Differs(_) | RegisterStep::Never => return None,
            };
            this.operations.push(Operation { step, began, ended });
            this.needs.push(given.requires());
            let Some(value) = given.produces() else { continue };
            let sources = &mut this.by_value[value as usize];
            let source = Source {
                version: to,
                began,
                ended,
            };
            if ended == NEVER {
                sources.pending.push(source);
            } else {
                let last = sources
                    .completed
                    .last()
                    .map_or(ended, |&(_, last)| last.max(ended));
                sources.completed.push((source, last));
                this.overwrites.push((ended, began));
            }
        }
        this.overwrites.sort_unstable();
        for at in 1..this.overwrites.len() {
            this.overwrites[at].1 = this.overwrites[at].1.max(this.overwrites[at - 1].1);
        }
        // The first guess is the completed change that overlaps the operation most.
        for at in 0..this.operations.len() {
            let Operation { began, ended, .. } = this.operations[at];
            let until = if ended == NEVER { began } else { ended };
            let overlap = |it: &&Source| i64::from(it.ended.min(until)) - i64::from(it.began.max(began));
            let (completed, pending) = this.candidates(at);
            if let Some(&Source { version, .. }) = completed.iter().max_by_key(overlap).or(pending.last()) {
                this.choose(at, version);
            }
        }
        Some(this)
    }

    /// The completed changes and the pending ones that an operation may have seen.
    fn candidates(&self, at: usize) -> (Vec<Source>, &[Source]) {
        let Some(value) = self.needs[at] else {
            return (Vec::new(), &[]);
        };
        let Operation { began, ended, .. } = self.operations[at];
        // A change that ended before `since` was certainly overwritten before this operation began.
        let over = self.overwrites.partition_point(|&(end, _)| end < began);
        let since = self.overwrites[..over]
            .last()
            .map_or(BEGINNING, |&(_, begin)| begin);
        let Sources { completed, pending } = &self.by_value[value as usize];
        let begun = &completed[..completed.partition_point(|(it, _)| it.began <= ended)];
        let recent = begun[begun.partition_point(|&(_, last)| last < since)..].iter();
        (
            recent.map(|&(it, _)| it).filter(|it| it.ended >= since).collect(),
            &pending[..pending.partition_point(|it| it.began <= ended)],
        )
    }

    fn choose(&mut self, at: usize, version: u32) {
        if let RegisterStep::Read(from) | RegisterStep::Swap { from, .. } = &mut self.operations[at].step {
            *from = version;
        }
    }

    /// A pseudo-random number below `bound`. The seed is fixed, so the same history always gets the same result.
    fn below(&mut self, bound: usize) -> usize {
        self.random_state = self
            .random_state
            .wrapping_mul(0x5851_f42d_4c95_7f2d)
            .wrapping_add(1);
        (self.random_state >> 33) as usize % bound.max(1)
    }

    /// A linearization, if the guess has one. Otherwise one of the operations that contradict each other gets another source.
    fn judge_and_change(&mut self) -> Option<Vec<u32>> {
        let mut core = match register::judge(&self.operations, self.operations.len() as u32 + 1) {
            MonitorResult::Pass(order) => return Some(order),
            MonitorResult::Fail(core) => core,
            MonitorResult::NotApplicable(_) => return None,
        };
        while !core.is_empty() {
            let place = self.below(core.len());
            let at = core.swap_remove(place) as usize;
            let (prefers_pending, pick) = (self.below(PENDING_ODDS) == 0, self.below(usize::MAX));
            let (completed, pending) = self.candidates(at);
            let others = |sources: &[Source]| {
                let versions = sources.iter().map(|it| it.version);
                Vec::from_iter(versions.filter(|&it| Some(it) != self.operations[at].step.requires()))
            };
            let others = match prefers_pending && !pending.is_empty() || completed.is_empty() {
                true => others(pending),
                false => others(&completed),
            };
            if !others.is_empty() {
                self.choose(at, others[pick % others.len()]);
                break;
            }
        }
        None
    }
}
