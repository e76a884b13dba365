//! Helpers for writing models: the initial state, checks of arguments, and common answers to `last_use`.

use std::hash::Hash;

use partita_history::{Operation, Outcome, Value};
use rustc_hash::FxHashMap;

use crate::specification::description_phrases::Quoted;
use crate::specification::{FailMeaning, Function, NilReads, OpClass, Options, items_of};

pub(super) fn class(action: &'static str, argument: Value, result: Value) -> OpClass {
    OpClass {
        action,
        argument,
        result,
    }
}

/// The function of an operation, if it is one of those that the model knows.
pub(super) fn function(
    model: &str,
    functions: &[Function],
    operation: &Operation,
) -> Result<&'static str, String> {
    let mut names = functions.iter().map(|function| function.name);
    names.find(|f| *f == operation.f).ok_or_else(|| {
        let names: Vec<&str> = functions.iter().map(|function| function.name).collect();
        format!("the model `{model}` knows {}", names.join(", "))
    })
}

/// Treats an operation that ended ok with `false`, such as a `trylock`, as failed.
pub(super) fn false_as_fail<'a>(operation: &Operation<'a>) -> Operation<'a> {
    let was_refused = operation.outcome == Outcome::Ok && *operation.output == Value::Bool(false);
    Operation {
        outcome: if was_refused {
            Outcome::Fail
        } else {
            operation.outcome
        },
        ..*operation
    }
}

/// The integer that a value is, or says: many clients return numbers as text.
pub(super) fn integer(value: &Value) -> Option<Value> {
    match value {
        Value::Int(_) => Some(value.clone()),
        Value::Str(text) => text.trim().parse().ok().map(Value::Int),
        _ => None,
    }
}

/// The error for a value of the wrong type.
pub(super) fn wrong<T>(what: &str, expected: &str, found: &Value) -> Result<T, String> {
    Err(format!("{what} must be {expected}, not {}", found.kind()))
}

/// For each value, the last of the completed operations that mentions it, as `mentions` says.
pub(super) fn last_mentions<'a>(
    completed: &[&'a OpClass],
    mentions: impl Fn(&'a OpClass) -> &'a [Value],
) -> FxHashMap<&'a Value, usize> {
    let mut last = FxHashMap::default();
    for (i, class) in completed.iter().enumerate() {
        last.extend(mentions(class).iter().map(|value| (value, i)));
    }
    last
}

/// What the options mean for one object: its initial state, and how to read `fail` and null.
#[derive(Clone)]
pub(super) struct Setup {
    initial: Value,
    /// Why `initial` in the options is no state of this model.
    error: Option<String>,
    pub(super) fail: FailMeaning,
    pub(super) nil_reads: NilReads,
}

impl Setup {
    /// From the options: null stands for `default`, and `read` makes a state of what it can.
    pub(super) fn new(
        model: &str,
        options: &Options,
        default: Value,
        expected: &str,
        read: impl Fn(&Value) -> Option<Value>,
    ) -> Setup {
        let initial = &options.initial;
        let state = (!initial.is_null()).then(|| read(initial));
        let error = matches!(state, Some(None)).then(|| {
            let found = Quoted(initial);
            format!("the initial state of the model `{model}` must be {expected}, not {found}")
        });
        Setup {
            initial: state.flatten().unwrap_or(default),
            error,
            fail: options.fail,
            nil_reads: options.nil_reads,
        }
    }

    /// For a model that accepts every value as its initial state.
    pub(super) fn any(options: &Options) -> Setup {
        Setup::new("", options, Value::Null, "", |initial| Some(initial.clone()))
    }

    /// A list of items, null being the empty one.
    pub(super) fn items(model: &str, options: &Options, sorted: bool) -> Setup {
        let read = |initial: &Value| match initial.clone() {
            Value::List(mut items) if !items.iter().any(Value::is_null) => {
                if sorted {
                    items.sort_unstable();
                }
                Some(Value::List(items))
            }
            _ => None,
        };
        Setup::new(
            model,
            options,
            Value::List(Vec::new()),
            "a list without nulls",
            read,
        )
    }

    pub(super) fn state(&self) -> Value {
        self.initial.clone()
    }

    /// Fails if the initial state in the options is invalid.
    pub(super) fn check(&self) -> Result<(), String> {
        self.error.clone().map_or(Ok(()), Err)
    }
}

/// Implements `initial`, `functions` and `facts` for a tuple struct around a [`Setup`], beside its `MODEL` and `FUNCTIONS`.
macro_rules! common_methods {
    () => {
        fn initial(&self) -> Value {
            self.0.state()
        }

        fn functions(&self) -> &'static [$crate::specification::Function] {
            FUNCTIONS
        }

        fn facts(&self) -> &'static $crate::specification::Facts {
            &$crate::specification::Facts { model: MODEL.name }
        }
    };
}
pub(super) use common_methods;

/// [`last_use`](crate::specification::Specification::last_use) where only a result that contains an item shows that it was added.
pub(super) fn last_read_of_item(completed: &[&OpClass], crashed: &[&OpClass]) -> Vec<Option<usize>> {
    let seen = last_mentions(completed, |class| items_of(&class.result));
    crashed
        .iter()
        .map(|class| seen.get(&class.argument).copied())
        .collect()
}

/// [`last_use`](crate::specification::Specification::last_use) for operations that need some values and write others. A crashed
/// write matters until the last operation that needs one of its values, and at least until `at_least`. A crashed operation
/// needs its values for as long as it matters itself.
pub(super) fn last_need<'a, V: Hash + Eq, I: IntoIterator<Item = V>>(
    (completed, crashed): (&[&'a OpClass], &[&'a OpClass]),
    needs: impl Fn(&'a OpClass) -> I,
    writes: impl Fn(&'a OpClass) -> I,
    at_least: Option<usize>,
) -> Vec<Option<usize>> {
    let mut last: FxHashMap<V, usize> = FxHashMap::default();
    for (at, class) in completed.iter().enumerate() {
        last.extend(needs(class).into_iter().map(|value| (value, at)));
    }
    let mut writers: FxHashMap<V, Vec<usize>> = FxHashMap::default();
    for (i, class) in crashed.iter().enumerate() {
        for value in writes(class) {
            writers.entry(value).or_default().push(i);
        }
    }
    let mut uses = vec![at_least; crashed.len()];
    let mut work: Vec<(V, usize)> = last.into_iter().collect();
    while let Some((value, at)) = work.pop() {
        for &i in writers.get(&value).into_iter().flatten() {
            if uses[i] < Some(at) {
                uses[i] = Some(at);
                work.extend(needs(crashed[i]).into_iter().map(|value| (value, at)));
            }
        }
    }
    uses
}
