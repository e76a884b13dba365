//! Turns an objection to the draft into a rule that the draft breaks, and that every order which explains the history meets.
//!
//! The main rule: if a read has not found what a write leaves, then that write is not in effect at the read, or a *source* of what was
//! found lies between the two. A unique value has one source. The sources of a missing key are its removals.

use rustc_hash::FxHashMap;

use super::choices::Choices;
use super::lists::NONE;
use super::replay::{Mismatch, Objection};
use super::solver::{Halt, Literal, TRUE};
use super::steps::{NEVER, StepId};
use super::table::{EntryId, Key};
use super::writers::Writers;

/// Among so many writes before a read, one is looked for that it must have seen.
const RECENT_MAX: usize = 64;
/// What it costs to ask for more sources, which is the last resort.
const MORE_PRICE: u32 = 1 << 30;
/// A write of unknown outcome that is in use this many slots from a read is as likely a source as one that is not in use.
const NEAR: usize = 64;

/// Hundreds of sources may have an unknown outcome or lie several crashes back, and few reads need one of those. So a flag stands for
/// them until the draft sets it.
struct MoreSources {
    flag: Literal,
    /// The sources that are named one by one, and for which the flag does not stand.
    named: Vec<StepId>,
    /// How many sources are named next.
    count: usize,
}

pub(super) struct Rules {
    writers: Writers,
    more: FxHashMap<Mismatch, MoreSources>,
    /// The read, the writer and the only source of the last rule. The other keys of two batches would repeat it.
    last: [StepId; 3],
    any: Vec<Literal>,
    all: Vec<Literal>,
}

impl Rules {
    pub(super) fn new(choices: &Choices<'_, '_>) -> Rules {
        Rules {
            writers: Writers::of(choices),
            more: FxHashMap::default(),
            last: [NONE; 3],
            any: Vec::new(),
            all: Vec::new(),
        }
    }

    /// The writes of a key that may come between `after`, which may be [`NONE`], and a read.
    fn between(
        &self,
        choices: &Choices<'_, '_>,
        key: Key,
        after: StepId,
        read: StepId,
    ) -> impl Iterator<Item = (StepId, EntryId)> {
        let first = if after == NONE {
            0
        } else {
            choices.window(after)[0]
        };
        let all = self.writers.within(key, [first, choices.window(read)[1]]);
        all.filter(move |it| may_be_between(choices, after, it.0, read))
    }

    /// Whether the windows of the writes of this key alone rule out what was read.
    pub(super) fn is_plain(
        &self,
        choices: &Choices<'_, '_>,
        Mismatch { read, wanted, held }: Mismatch,
    ) -> bool {
        let has_source = |after| match choices.table.only_source(wanted) {
            Some(source) => may_be_between(choices, after, source, read),
            None => self
                .between(choices, held.key, after, read)
                .any(|it| it.1 == wanted),
        };
        let is_certain = |write: StepId| {
            !choices.solver.timeline.may_precede(read, write)
                && choices.roles[write].happens == TRUE
                && choices.threats(write, read).next().is_none()
        };
        if held.writer == NONE || is_certain(held.writer) {
            return !has_source(held.writer);
        }
        // A source that may come after the read has begun may come after all writes that must be in effect.
        let first = choices.window(read)[0];
        match choices.table.only_source(wanted) {
            Some(source) if choices.window(source)[1] >= first => !has_source(NONE),
            _ => {
                let mut recent = self.writers.within(held.key, [0, first]).take(RECENT_MAX);
                (recent.find(|it| is_certain(it.0)))
                    .is_some_and(|(write, left)| left != wanted && !has_source(write))
            }
        }
    }

    pub(super) fn add(&mut self, choices: &mut Choices<'_, '_>, objection: Objection) -> Result<(), Halt> {
        self.any.clear();
        match objection {
            Objection::Mismatch(it) => match choices.table.only_source(it.wanted) {
                Some(source) if !choices.roles[it.read].may_idle => {
                    self.of_only_source(choices, [it.read, it.held.writer, source])
                }
                _ => self.of_sources(choices, it),
            },
            Objection::OutOfReach(step, crash) => {
                let any = [
                    !choices.roles[step].happens,
                    choices.solver.before(step, crash.cut),
                    choices.solver.before(crash.step, step),
                ];
                choices.solver.require(&any, crash.step)
            }
            Objection::Idle(write, cells) => {
                self.any.push(!choices.roles[write].happens);
                for held in cells {
                    self.or_not_in_effect(choices, held.writer, write);
                    let others = self.between(choices, held.key, held.writer, write);
                    for (other, _) in Vec::from_iter(others.filter(|it| it.1 != held.entry)) {
                        self.or_between(choices, held.writer, other, write);
                    }
                }
                choices.solver.require(&self.any, write)
            }
        }
    }

    fn of_only_source(&mut self, choices: &mut Choices<'_, '_>, steps: [StepId; 3]) -> Result<(), Halt> {
        if std::mem::replace(&mut self.last, steps) == steps {
            return Ok(());
        }
        let [read, writer, source] = steps;
        self.all.clear();
        choices.in_effect(source, read, &mut self.all);
        for &part in &self.all {
            choices.solver.require(&[part], read)?;
        }
        if writer == NONE || !choices.solver.timeline.may_precede(source, writer) {
            return Ok(());
        }
        self.or_not_in_effect(choices, writer, read);
        self.any.push(choices.solver.before(writer, source));
        choices.solver.require(&self.any, read)
    }

    fn of_sources(&mut self, choices: &mut Choices<'_, '_>, it: Mismatch) -> Result<(), Halt> {
        let Mismatch { read, wanted, held } = it;
        let sources = self.between(choices, held.key, held.writer, read);
        let mut rest = Vec::from_iter(sources.filter(|it| it.1 == wanted).map(|it| it.0));
        drop_implied(choices, held.writer, &mut rest);
        let (sources, mut named, count) = match self.more.remove(&it) {
            Some(MoreSources { flag, named, count }) => {
                self.any.push(!flag);
                rest.retain(|id| named.binary_search(id).is_err());
                rest.sort_by_cached_key(|&id| unlikelihood(choices, id, read));
                (
                    Vec::from_iter(rest.drain(..count.min(rest.len()))),
                    named,
                    2 * count,
                )
            }
            None => {
                let role = choices.roles[read];
                self.any.extend(role.may_idle.then_some(role.happens));
                self.or_not_in_effect(choices, held.writer, read);
                let is_likely = |&mut id: &mut StepId| {
                    (choices.roles[id].happens == TRUE || choices.roles[id].may_idle)
                        && choices.threats(id, read).nth(1).is_none()
                };
                (rest.extract_if(.., is_likely).collect(), Vec::new(), 1)
            }
        };
        for &source in &sources {
            self.or_between(choices, held.writer, source, read);
        }
        if !rest.is_empty() {
            let flag = choices.solver.flag(read, MORE_PRICE);
            self.any.push(flag);
            named.extend(sources);
            named.sort_unstable();
            self.more.insert(it, MoreSources { flag, named, count });
        }
        choices.solver.require(&self.any, read)
    }

    fn or_not_in_effect(&mut self, choices: &mut Choices<'_, '_>, write: StepId, read: StepId) {
        if write != NONE {
            self.all.clear();
            choices.in_effect(write, read, &mut self.all);
            self.any.extend(self.all.iter().map(|&it| !it));
        }
    }

    fn or_between(&mut self, choices: &mut Choices<'_, '_>, after: StepId, write: StepId, read: StepId) {
        self.all.clear();
        self.all
            .extend((after != NONE).then(|| choices.solver.before(after, write)));
        choices.in_effect(write, read, &mut self.all);
        self.any.push(choices.solver.all(&self.all));
    }
}

fn may_be_between(choices: &Choices<'_, '_>, after: StepId, write: StepId, read: StepId) -> bool {
    let timeline = &choices.solver.timeline;
    (after == NONE || timeline.may_precede(after, write)) && timeline.may_precede(write, read)
}

/// Sorts the sources, and drops each that is in effect only if an earlier one is too. Thousands may lie in one unsynced log.
fn drop_implied(choices: &Choices<'_, '_>, after: StepId, sources: &mut Vec<StepId>) {
    sources.sort_unstable();
    // The slots from the end of such an earlier one to the next crash.
    let mut implied = 0..0;
    sources.retain(|&id| {
        let [first, last] = choices.window(id);
        if implied.contains(&first) && implied.contains(&last) {
            return choices.step(id).may_bypass_log;
        }
        let is_later = after == NONE || choices.window(after)[1] < first;
        if is_later && first >= implied.end && choices.roles[id].happens == TRUE {
            let crash = choices.crashes_from(first).first();
            implied = last + 1..crash.map_or(NEVER, |it| choices.step(it.step).invoked);
        }
        true
    });
}

/// A write that is in use far away is probably needed there, and one of many keys probably contradicts other reads.
fn unlikelihood(choices: &Choices<'_, '_>, write: StepId, read: StepId) -> usize {
    let slot = |id| choices.solver.timeline.time(id).slot();
    match choices.solver.holds(choices.roles[write].happens) {
        true => slot(write).abs_diff(slot(read)) as usize,
        false => {
            NEAR + choices
                .table
                .edits
                .of(write)
                .iter()
                .map(|it| it.keys.len())
                .sum::<usize>()
        }
    }
}

/// Equal writes of unknown outcome can trade places, so they are used in the order in which they began. Otherwise all their orders
/// would be tried if there is one too few.
pub(super) fn order_twins(choices: &mut Choices<'_, '_>) -> Result<(), Halt> {
    let (table, mut latest) = (choices.table, FxHashMap::default());
    for (id, step) in (0..).zip(choices.steps) {
        let happens = choices.roles[id].happens;
        if !step.is_certain
            && choices.solver.value(happens).is_none()
            && let Some(twin) = latest.insert((table.edits.of(id), step.deadline, step.may_bypass_log), id)
        {
            for then in [choices.roles[twin].happens, choices.solver.before(twin, id)] {
                choices.solver.require(&[!happens, then], id)?;
            }
        }
    }
    Ok(())
}
