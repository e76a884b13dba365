//! Interns states and operation classes, and caches the transitions between them.

use std::hash::Hash;
use std::sync::Arc;

use partita_history::Value;
use rustc_hash::FxHashMap;

use crate::specification::{OpClass, Specification};

/// No state: the operation is impossible.
const IMPOSSIBLE: u32 = u32::MAX;

/// The states and classes met so far.
pub(super) struct TransitionCache {
    specification: Arc<dyn Specification>,
    pub(super) states: Interned<Value>,
    pub(super) classes: Interned<OpClass>,
    next: FxHashMap<u64, u32>,
}

impl TransitionCache {
    pub(super) fn new(specification: Arc<dyn Specification>) -> TransitionCache {
        TransitionCache {
            specification,
            states: Interned(Vec::new(), FxHashMap::default()),
            classes: Interned(Vec::new(), FxHashMap::default()),
            next: FxHashMap::default(),
        }
    }

    /// With the same specification, and nothing met.
    pub(super) fn emptied(&self) -> TransitionCache {
        TransitionCache::new(Arc::clone(&self.specification))
    }

    /// How many states and classes there are.
    pub(super) fn len(&self) -> usize {
        self.states.0.len() + self.classes.0.len()
    }

    pub(super) fn is_observer(&self, class: &OpClass) -> bool {
        self.specification.is_observer(class)
    }

    /// The state after an operation of this class; none if it is impossible in this state.
    pub(super) fn after(&mut self, state: u32, class: u32) -> Option<u32> {
        let pair = u64::from(state) << 32 | u64::from(class);
        let next = match self.next.get(&pair) {
            Some(&next) => next,
            None => {
                let after = self
                    .specification
                    .step(self.states.get(state), self.classes.get(class));
                let next = after.map_or(IMPOSSIBLE, |value| self.states.id(value));
                self.next.insert(pair, next);
                next
            }
        };
        (next != IMPOSSIBLE).then_some(next)
    }
}

/// Values by their numbers, and numbers by their values.
pub(super) struct Interned<T>(Vec<T>, FxHashMap<T, u32>);

impl<T: Clone + Eq + Hash> Interned<T> {
    pub(super) fn id(&mut self, value: T) -> u32 {
        *self.1.entry(value).or_insert_with_key(|value| {
            self.0.push(value.clone());
            self.0.len() as u32 - 1
        })
    }

    pub(super) fn get(&self, id: u32) -> &T {
        &self.0[id as usize]
    }
}
