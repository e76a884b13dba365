//! Finds the writes of a key that may take effect within a window.

use super::choices::Choices;
use super::lists::{Lists, NONE};
use super::solver::FALSE;
use super::steps::StepId;
use super::table::{EntryId, Key};
use super::timeline::Window;

#[derive(Clone, Copy, Default)]
struct Writer {
    step: StepId,
    keys: [Key; 2],
    entry: EntryId,
    window: Window,
    /// The nearest one before it in its list whose window ends later, or [`NONE`].
    longer: u32,
}

/// The removals of several keys, and then a list for each key. Each list is in the order of the steps.
pub(super) struct Writers(Lists<Writer>);

impl Writers {
    pub(super) fn of(choices: &Choices<'_, '_>) -> Writers {
        let steps = (0..choices.roles.end()).filter(|&id| choices.roles[id].happens != FALSE);
        let all = steps.flat_map(|step| {
            choices.table.edits.of(step).iter().map(move |edit| {
                let writer = Writer {
                    step,
                    keys: [edit.keys.start, edit.keys.end],
                    entry: edit.entry,
                    window: [choices.step(step).invoked, choices.window(step)[1]],
                    longer: NONE,
                };
                (if edit.keys.len() == 1 { edit.keys.end } else { 0 }, writer)
            })
        });
        let count = choices.table.places.end() + 1;
        let mut lists = Lists::grouped(count, all);
        for list in 0..count {
            let list = lists.of_mut(list);
            for at in 1..list.len() {
                let mut longer = at as u32 - 1;
                while let Some(it) = list
                    .get(longer as usize)
                    .filter(|it| it.window[1] <= list[at].window[1])
                {
                    longer = it.longer;
                }
                list[at].longer = longer;
            }
        }
        Writers(lists)
    }

    /// Each with what it leaves. Those that name the key come first, from the latest back.
    pub(super) fn within(&self, key: Key, [first, last]: Window) -> impl Iterator<Item = (StepId, EntryId)> {
        [key + 1, 0].into_iter().flat_map(move |list| {
            let list = self.0.of(list);
            let mut at = list.partition_point(|it| it.window[0] <= last).wrapping_sub(1);
            std::iter::from_fn(move || {
                loop {
                    let it = list.get(at)?;
                    if it.window[1] < first {
                        at = it.longer as usize;
                        continue;
                    }
                    at = at.wrapping_sub(1);
                    if it.keys[0] <= key && key < it.keys[1] {
                        return Some((it.step, it.entry));
                    }
                }
            })
        })
    }
}
