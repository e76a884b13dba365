//! The reads and writes that a transaction is made of.

use std::borrow::Cow;
use std::fmt;

use super::value_store::{self, APPEND, FUNCTIONS, PackedMicroOp, ValueStore};
use crate::Value;

/// One step of a transaction, as in Elle: `["r", key, value]` (or `read`), `["w", key, value]` (or `write`), or
/// `["append", key, element]`. A read may lack its value.
#[derive(Clone, Copy)]
pub struct MicroOp<'a> {
    step: PackedMicroOp,
    store: &'a ValueStore,
}

impl<'a> MicroOp<'a> {
    /// Its function, as the history spells it.
    pub fn f(self) -> &'static str {
        FUNCTIONS[self.step.f() as usize]
    }

    /// Whether it reads.
    #[inline]
    pub fn is_read(self) -> bool {
        value_store::is_read(self.step.f())
    }

    /// Whether it appends to a list.
    #[inline]
    pub fn is_append(self) -> bool {
        self.step.f() == APPEND
    }

    /// Its key.
    #[inline]
    pub fn key(self) -> &'a Value {
        self.store.interner.get(self.step.key)
    }

    /// What it wrote or read. A list that was read is copied; [`MicroOp::elements`] borrows it.
    pub fn value(self) -> Cow<'a, Value> {
        self.store.value_of(self.step)
    }

    /// What it wrote or appended; none for a read.
    #[inline]
    pub fn written(self) -> Option<&'a Value> {
        let number = self.step.number().filter(|_| !self.is_read())?;
        Some(self.store.interner.get(number))
    }

    /// The elements of its value, if that is a list.
    #[inline]
    pub fn elements(self) -> Option<&'a [Value]> {
        match self.step.number().map(|number| self.store.interner.get(number)) {
            None => self.store.list_of(self.step),
            Some(Value::List(elements)) => Some(elements),
            Some(_) => None,
        }
    }

    /// A number for its key, below [`History::value_numbers`](crate::History::value_numbers). Within a history, equal values
    /// have equal numbers, and null has 0.
    #[inline]
    pub fn key_number(self) -> u32 {
        self.step.key
    }

    /// A number for the value, as for the key. It is `None` for a list that was read.
    #[inline]
    pub fn value_number(self) -> Option<u32> {
        self.step.number()
    }
}

/// `[append, x, 1]`.
impl fmt::Display for MicroOp<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}, {}, {}]", self.f(), self.key(), self.value())
    }
}

/// The micro-operations of a transaction, in order.
#[derive(Clone)]
pub struct MicroOps<'a> {
    steps: std::slice::Iter<'a, PackedMicroOp>,
    store: &'a ValueStore,
}

impl<'a> MicroOps<'a> {
    /// None unless the value of that number is a list of micro-operations.
    #[inline]
    pub(super) fn of(store: &'a ValueStore, number: u32) -> Option<MicroOps<'a>> {
        let is_empty = || matches!(store.get(number), Value::List(items) if items.is_empty());
        let steps = store.steps(number).or_else(|| is_empty().then_some(&[]))?;
        Some(MicroOps {
            steps: steps.iter(),
            store,
        })
    }

    #[inline]
    fn view(&self, step: Option<&PackedMicroOp>) -> Option<MicroOp<'a>> {
        let store = self.store;
        step.map(|&step| MicroOp { step, store })
    }
}

impl<'a> Iterator for MicroOps<'a> {
    type Item = MicroOp<'a>;

    #[inline]
    fn next(&mut self) -> Option<MicroOp<'a>> {
        self.nth(0)
    }

    #[inline]
    fn nth(&mut self, n: usize) -> Option<MicroOp<'a>> {
        let step = self.steps.nth(n);
        self.view(step)
    }

    #[inline]
    fn size_hint(&self) -> (usize, Option<usize>) {
        self.steps.size_hint()
    }
}

impl DoubleEndedIterator for MicroOps<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let step = self.steps.next_back();
        self.view(step)
    }
}

impl ExactSizeIterator for MicroOps<'_> {}
