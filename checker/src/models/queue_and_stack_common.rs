//! The shared specification of queues, stacks and priority queues: items go in, and one of them is next to come out.

use partita_history::{Operation, Outcome, Value};

use super::helpers::{Setup, class, false_as_fail, function, last_mentions, wrong};
use crate::specification::description_phrases::{self, Name, Quoted};
use crate::specification::{Facts, FailMeaning, Function, OpClass, Options, Specification, items_of};

const PUT: &str = "put";
const TAKE: &str = "take";
const PEEK: &str = "peek";
/// The action of an operation that found the collection empty.
const EMPTY: &str = "empty";
/// A removal of unknown outcome: what is next is gone, whatever it is.
const REMOVE: &str = "remove";

/// What an operation does to a collection of items, ordered or not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect<'a> {
    /// The operation puts this item in.
    Put(&'a Value),
    /// The operation takes this item out.
    Take(&'a Value),
    /// The operation finds that this item is the next to come out.
    Peek(&'a Value),
    /// The operation finds nothing there.
    Empty,
    /// The operation takes some item out, or none.
    Remove,
}

/// What an operation of a class of this file's models does.
pub(crate) fn effect(class: &OpClass) -> Effect<'_> {
    match class.action {
        PUT => Effect::Put(&class.argument),
        TAKE => Effect::Take(&class.result),
        PEEK => Effect::Peek(&class.result),
        EMPTY => Effect::Empty,
        _ => Effect::Remove,
    }
}

/// The items of a state of this file's models: the front first, or the top or the largest last.
pub(crate) fn items(state: &Value) -> Vec<Value> {
    items_of(state).to_vec()
}

/// Which item is the next to come out.
#[derive(Clone, Copy)]
pub(crate) enum Next {
    /// The item that went in first.
    First,
    /// The item that went in last.
    Last,
    /// The largest, by the order of values.
    Largest,
}

/// What tells the collections apart.
pub(super) struct Kind {
    pub(super) facts: Facts,
    /// What it is, in prose.
    pub(super) noun: &'static str,
    /// Functions: puts an item in, takes the next one, and perhaps looks at it.
    pub(super) functions: &'static [Function],
    pub(super) next: Next,
    /// Where the next one is in a list of all, in prose.
    pub(super) order: &'static str,
    /// What somebody may have meant who does not mind the order.
    pub(super) looser: &'static [&'static str],
}

/// A collection; its state is the list of its items, the next one being first in a queue and last otherwise.
pub(super) struct Collection {
    kind: &'static Kind,
    setup: Setup,
}

impl Collection {
    pub(super) fn new(kind: &'static Kind, options: &Options) -> Collection {
        let sorted = matches!(kind.next, Next::Largest);
        Collection {
            kind,
            setup: Setup::items(kind.facts.model, options, sorted),
        }
    }

    fn next(&self, items: &[Value]) -> Option<usize> {
        match self.kind.next {
            Next::First => (!items.is_empty()).then_some(0),
            Next::Last | Next::Largest => items.len().checked_sub(1),
        }
    }

    fn without_next(&self, items: &[Value]) -> Value {
        let mut items = items.to_vec();
        if let Some(next) = self.next(&items) {
            items.remove(next);
        }
        Value::List(items)
    }
}

impl Specification for Collection {
    fn initial(&self) -> Value {
        self.setup.state()
    }

    fn functions(&self) -> &'static [Function] {
        self.kind.functions
    }

    fn facts(&self) -> &'static Facts {
        &self.kind.facts
    }

    fn looser(&self) -> &'static [&'static str] {
        self.kind.looser
    }

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        self.setup.check()?;
        let [put, take] = [0, 1].map(|at| self.kind.functions[at].name);
        let f = function(self.kind.facts.model, self.kind.functions, operation)?;
        let operation = &if f == put {
            false_as_fail(operation)
        } else {
            *operation
        };
        let Operation { input, output, .. } = *operation;
        if f == put && input.is_null() {
            // Null is what an empty collection answers.
            return wrong(&format!("what `{put}` puts in"), "an item", input);
        }
        Ok(match operation.outcome {
            Outcome::Fail if f == take && self.setup.fail == FailMeaning::Observed => {
                Some(class(EMPTY, Value::Null, Value::Null))
            }
            Outcome::Fail => None,
            Outcome::Ok | Outcome::Info if f == put => Some(class(PUT, input.clone(), Value::Null)),
            Outcome::Info => (f == take).then(|| class(REMOVE, Value::Null, Value::Null)),
            Outcome::Ok if output.is_null() => Some(class(EMPTY, Value::Null, Value::Null)),
            Outcome::Ok if f != take => Some(class(PEEK, Value::Null, output.clone())),
            Outcome::Ok => Some(class(TAKE, Value::Null, output.clone())),
        })
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        matches!(class.action, PEEK | EMPTY)
    }

    fn can_be_wrong(&self, class: &OpClass) -> bool {
        class.action != PUT
    }

    fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
        let items = items_of(state);
        let is_next = || self.next(items).is_some_and(|next| items[next] == class.result);
        match class.action {
            PUT => {
                let mut items = items.to_vec();
                let at = match self.kind.next {
                    Next::First | Next::Last => items.len(),
                    Next::Largest => items.partition_point(|item| *item <= class.argument),
                };
                items.insert(at, class.argument.clone());
                Some(Value::List(items))
            }
            TAKE => is_next().then(|| self.without_next(items)),
            PEEK => is_next().then(|| state.clone()),
            EMPTY => items.is_empty().then(|| state.clone()),
            _ => Some(self.without_next(items)),
        }
    }

    fn describe(&self, operation: &Operation) -> String {
        let name = Name(self.kind.noun, operation.key);
        let f = &operation.f;
        let known = description_phrases::known(operation);
        if *f == self.kind.functions[0].name {
            return format!("{f} {} on {name}{known}", Quoted(operation.input));
        }
        match operation.outcome {
            Outcome::Ok if operation.output.is_null() => format!("{f} on {name}, found empty"),
            Outcome::Ok => format!("{f} {} from {name}", Quoted(operation.output)),
            _ => format!("{f} on {name}{known}"),
        }
    }

    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        let name = Name(self.kind.noun, key);
        match items_of(state) {
            [] => format!("{name} is empty"),
            [one] => format!("{name} holds {}", Quoted(one)),
            items => format!(
                "{name} holds {} ({})",
                description_phrases::items(items),
                self.kind.order
            ),
        }
    }

    fn describe_need(&self, class: &OpClass) -> String {
        match class.action {
            PUT => format!("it puts in {}", Quoted(&class.argument)),
            TAKE => format!("it took {}", Quoted(&class.result)),
            PEEK => format!("it saw {} next", Quoted(&class.result)),
            EMPTY => "it found nothing there".to_owned(),
            _ => "it takes what is next".to_owned(),
        }
    }

    /// An item that nobody takes or sees may as well not have gone in; nor need it then have been removed.
    fn last_use(&self, completed: &[&OpClass], crashed: &[&OpClass]) -> Vec<Option<usize>> {
        let seen = last_mentions(completed, |class| std::slice::from_ref(&class.result));
        let uses = |mutator: &OpClass| match mutator.action {
            PUT => seen.get(&mutator.argument).copied(),
            _ => completed.len().checked_sub(1),
        };
        crashed.iter().map(|mutator| uses(mutator)).collect()
    }
}
