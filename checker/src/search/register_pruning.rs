//! Prunes the search on registers: a value must not be overwritten while a completed operation still needs it and no
//! remaining operation could write it again.
//!
//! For example, 1 is written only once, and a read that is still to come finds 1. Then each choice that overwrites 1 before that read
//! is *dead*. The plain search would notice only when the read returns, and would try all orders of the operations in between. With
//! unique values, this pruning leaves little to choose.
//!
//! A dead configuration might still have got past a few returns. So a search with this *foresight* says whether there is a
//! linearization, but not which return is the first that no configuration gets past.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::bitset::Mask;
use super::configuration::Configuration;
use super::crashed_operations_used::Usages;
use super::history_layout::Layout;
use super::transition_cache::Transitions;
use crate::subhistory::Subhistory;

/// A completed operation, and where the search finds out whether it has taken effect.
struct Due {
    level: usize,
    slot: u32,
    invoked: u32,
}

/// What needs a value and what produces it; completed operations in the order of their returns.
#[derive(Default)]
struct Uses {
    needs: Vec<Due>,
    producers: Vec<Due>,
    /// Index into [`Layout::crashed`], and how many there are.
    crashed: Vec<(u32, u32)>,
}

/// For each value, the operations that need it and those that produce it.
#[derive(Default)]
pub(crate) struct Lookahead {
    uses: Vec<Uses>,
    values: FxHashMap<Value, usize>,
    /// The value of each state met so far; none if nothing uses it.
    states: Vec<Option<usize>>,
}

impl Lookahead {
    /// None if some operation is not an access to a single value.
    pub(crate) fn new(layout: &Layout, ops: Subhistory<'_>) -> Option<Lookahead> {
        let access = |class| ops.specification.access(ops.classes.get(class));
        let mut this = Lookahead::default();
        for (level, due) in layout.levels.iter().map(|level| level.due).enumerate() {
            let access = access(due.class)?;
            let due = || Due {
                level,
                slot: due.slot,
                invoked: ops.entries[due.entry as usize].invoked,
            };
            if let Some(value) = access.requires() {
                this.uses_of(value).needs.push(due());
            }
            if let Some(value) = access.produces() {
                this.uses_of(value).producers.push(due());
            }
        }
        for (i, crashed) in layout.crashed.iter().enumerate() {
            if let Some(value) = access(crashed.class)?.produces() {
                this.uses_of(value).crashed.push((i as u32, crashed.len()));
            }
        }
        Some(this)
    }

    fn uses_of(&mut self, value: &Value) -> &mut Uses {
        let next = self.uses.len();
        let at = *self.values.entry(value.clone()).or_insert(next);
        if at == next {
            self.uses.push(Uses::default());
        }
        &mut self.uses[at]
    }

    /// Whether leaving the state `left` for `next`, before the return of `level`, rules out every linearization.
    pub(crate) fn is_dead<M: Mask>(
        &mut self,
        layout: &Layout,
        transitions: &Transitions<'_>,
        usages: &Usages,
        level: usize,
        left: u32,
        next: &Configuration<M>,
    ) -> bool {
        while self.states.len() <= left as usize {
            let value = transitions.state(self.states.len() as u32);
            self.states.push(self.values.get(value).copied());
        }
        let Some(at) = self.states[left as usize] else {
            return false;
        };
        let uses = &self.uses[at];
        let position = layout.levels[level].position;
        // Whether one of these operations has yet to take effect. The slot of one that is not yet invoked belongs to another.
        let remains = |list: &[Due]| {
            list.iter()
                .rev()
                .take_while(|due| due.level >= level)
                .any(|due| due.invoked > position || !next.mask.contains(due.slot))
        };
        remains(&uses.needs)
            && !remains(&uses.producers)
            && uses
                .crashed
                .iter()
                .all(|&(crashed, count)| usages.count(next.usage, crashed) == count)
    }
}
