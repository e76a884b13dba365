//! A bag, or unordered queue: any of its items may come out.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `enqueue` | the item, not null | anything |
//! | `dequeue` | anything | some item; null: it was empty |
//!
//! Equal items may be there several times. Each key is a bag of its own. Initially empty, or the list that
//! `initial` gives. An `enqueue` of unknown outcome may have put the item in. A `dequeue` of unknown outcome may
//! have removed any one of the items that were there: which one is left open until somebody finds the bag empty,
//! and is then decided for all at once (see [`Layers`]). A `fail` did nothing; if `fail` means "observed", a
//! failed `dequeue` found the bag empty.

use partita_history::{Operation, Value};

use super::helpers::last_mentions;
use super::queue_and_stack_common::{Collection, Effect, Kind, Next, effect};
use crate::specification::description_phrases::{self, Name};
use crate::specification::{Facts, Function, Model, OpClass, Specification, function_names, items_of};

pub(crate) const MODEL: Model = Model {
    name: "bag",
    summary: "enqueue, dequeue any item (null: empty); an unordered queue",
    specification: |options| Box::new(Bag(Collection::new(&KIND, options))),
};

/// The bag reads and describes operations like any collection; `next` only sorts its initial items.
static KIND: Kind = Kind {
    facts: Facts { model: MODEL.name },
    noun: "bag",
    functions: &[function_names::ENQUEUE, function_names::DEQUEUE],
    next: Next::Largest,
    order: "",
    looser: &[],
};

/// The items of a state in which no removal is left open.
pub(crate) fn items(state: &Value) -> Vec<Value> {
    let Layers(layers) = Layers::of(state);
    layers.into_iter().flat_map(|(items, _)| items).collect()
}

struct Bag(Collection);

/// Which items a removal of unknown outcome may have taken depends only on when it happened: those that had come
/// by then and were not taken otherwise. So the items are kept in layers by the time at which they came, and each
/// layer says how many such removals happened after it and before the next one.
///
/// Each removal took at most one item: one that took none is one that never happened. To find the bag empty, the
/// items left must all be covered, each by a removal of its own layer or of a later one. Items of later layers are
/// the harder to cover, so of several equal items the latest is the one to be taken by a known removal.
struct Layers(Vec<(Vec<Value>, i64)>);

impl Layers {
    /// From a state: `[[items, removals], ...]`.
    fn of(state: &Value) -> Layers {
        let layer = |layer: &Value| match layer.as_pair() {
            Some((items, Value::Int(removals))) => Some((items_of(items).to_vec(), *removals)),
            _ => None,
        };
        Layers(items_of(state).iter().filter_map(layer).collect())
    }

    /// The layers as a state. States are equal whenever the same things may happen: they have no empty layers, and no more
    /// removals than there are items for.
    fn state(self) -> Value {
        let mut kept: Vec<(Vec<Value>, i64)> = Vec::new();
        for (items, removals) in self.0 {
            match kept.last_mut() {
                // Nothing came between these removals and the ones before.
                Some(last) if items.is_empty() => last.1 = last.1.saturating_add(removals),
                // Nothing came between these items and the ones before, that anybody could tell.
                Some(last) if last.1 == 0 => {
                    last.0.extend(items);
                    last.0.sort_unstable();
                    last.1 = removals;
                }
                None if items.is_empty() => {}
                _ => kept.push((items, removals)),
            }
        }
        let mut free = 0;
        for (items, removals) in &mut kept {
            free += items.len() as i64;
            *removals = (*removals).min(free);
            free -= *removals;
        }
        let layer = |(items, removals)| Value::pair(Value::List(items), Value::Int(removals));
        Value::List(kept.into_iter().map(layer).collect())
    }

    fn put(mut self, item: &Value) -> Value {
        self.0.push((vec![item.clone()], 0));
        self.state()
    }

    fn take(mut self, item: &Value) -> Option<Value> {
        let (items, at) = self.0.iter_mut().rev().find_map(|(items, _)| {
            let at = items.iter().position(|other| other == item)?;
            Some((items, at))
        })?;
        items.remove(at);
        Some(self.state())
    }

    fn remove_any(mut self) -> Value {
        if let Some((_, removals)) = self.0.last_mut() {
            *removals = removals.saturating_add(1);
        }
        self.state()
    }

    /// Whether the removals can have taken all that is left.
    fn can_be_empty(&self) -> bool {
        let mut unused = 0;
        self.0.iter().rev().all(|(items, removals)| {
            unused += removals - items.len() as i64;
            unused >= 0
        })
    }
}

impl Specification for Bag {
    fn initial(&self) -> Value {
        Layers(vec![(items_of(&self.0.initial()).to_vec(), 0)]).state()
    }

    fn functions(&self) -> &'static [Function] {
        KIND.functions
    }

    fn facts(&self) -> &'static Facts {
        &KIND.facts
    }

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        self.0.classify(operation)
    }

    /// No operation only observes, not even one that finds the bag empty: that decides what removals of unknown outcome have taken.
    fn is_observer(&self, _: &OpClass) -> bool {
        false
    }

    fn can_be_wrong(&self, class: &OpClass) -> bool {
        self.0.can_be_wrong(class)
    }

    fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
        let layers = Layers::of(state);
        match effect(class) {
            Effect::Put(item) => Some(layers.put(item)),
            Effect::Take(item) => layers.take(item),
            Effect::Empty => layers.can_be_empty().then(|| Value::List(Vec::new())),
            _ => Some(layers.remove_any()),
        }
    }

    fn describe(&self, operation: &Operation) -> String {
        self.0.describe(operation)
    }

    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        let name = Name("bag", key);
        let Layers(layers) = Layers::of(state);
        if layers.is_empty() {
            return format!("{name} is empty");
        }
        let removals: i64 = layers.iter().map(|(_, removals)| removals).sum();
        let all: Vec<Value> = layers.into_iter().flat_map(|(items, _)| items).collect();
        let less = match removals {
            0 => String::new(),
            n => format!(" (operations of unknown outcome may have taken up to {n})"),
        };
        format!("{name} holds {}{less}", description_phrases::items(&all))
    }

    fn describe_need(&self, class: &OpClass) -> String {
        match effect(class) {
            Effect::Remove => "it takes any item".to_owned(),
            _ => self.0.describe_need(class),
        }
    }

    /// An item that nobody takes may as well not have gone in.
    fn last_use(&self, completed: &[&OpClass], crashed: &[&OpClass]) -> Vec<Option<usize>> {
        let taken = last_mentions(completed, |class| std::slice::from_ref(&class.result));
        let empty = completed.iter().rposition(|class| effect(class) == Effect::Empty);
        let uses = |mutator: &OpClass| match effect(mutator) {
            Effect::Put(item) => taken.get(item).copied(),
            _ => empty,
        };
        crashed.iter().map(|mutator| uses(mutator)).collect()
    }
}
