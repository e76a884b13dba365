//! Several registers that one operation reads and writes together.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `read` | anything (a list of keys, say) | a list of `[key, value]` |
//! | `write` | a list of `[key, value]` | anything |
//! | `txn` | a list of `[f, key, value]`, f being `r` (or `read`) or `w` (or `write`) | the same, with the values read |
//!
//! A register that was never written holds null. The parts of a `txn` happen in order, nothing coming between: it
//! reads what it has written itself.
//!
//! The keys of the registers are inside the values, so histories are not split by them. (The `key` of an event, if
//! there is one, names a group of registers that has nothing to do with other groups.) Initially every register
//! holds null, or the `initial` value; a list of `[key, value]` gives each its own. Of an operation of unknown
//! outcome all writes may have happened, or none. A `fail` did nothing.

use partita_history::{Operation, Outcome, Value};

use super::helpers::{Setup, class, common_methods, function, last_need, wrong};
use crate::specification::description_phrases::{self, Name, Quoted};
use crate::specification::{Function, Model, NilReads, OpClass, Specification, function_names, items_of};

pub(crate) const MODEL: Model = Model {
    name: "multi-register",
    summary: "registers read and written several at a time: read, write, txn",
    specification: |options| {
        let (unwritten, written) = match state_of(&options.initial) {
            Some(state) => (Value::Null, state),
            None => (options.initial.clone(), Value::List(Vec::new())),
        };
        let setup = Setup::new(MODEL.name, options, written.clone(), "a value", |_| {
            Some(written.clone())
        });
        Box::new(MultiRegister(setup, unwritten))
    },
};

const READ: &str = "read";
const WRITE: &str = "write";
const TXN: &str = "txn";

const FUNCTIONS: &[Function] = &[
    function_names::READ,
    function_names::WRITE,
    Function::new(TXN, &["transaction", "tx"]),
];

/// The only class action; the argument is a list of [`PART_READ`, key, value] and [`PART_WRITE`, key, value].
const PARTS: &str = "parts";
const PART_READ: &str = "r";
const PART_WRITE: &str = "w";

/// The second field is what unwritten registers hold. The state is a sorted list of `[key, value]` for all others.
struct MultiRegister(Setup, Value);

/// The state that a list of `[key, value]` describes, if it is one.
fn state_of(initial: &Value) -> Option<Value> {
    let Value::List(pairs) = initial else { return None };
    let mut state = Value::List(Vec::new());
    for pair in pairs {
        let (key, value) = pair.as_pair()?;
        state = put(&state, key, value, &Value::Null);
    }
    Some(state)
}

fn position(state: &Value, key: &Value) -> Result<usize, usize> {
    items_of(state).binary_search_by(|pair| {
        pair.as_pair()
            .map_or(std::cmp::Ordering::Less, |(k, _)| k.cmp(key))
    })
}

pub(super) fn get<'a>(state: &'a Value, key: &Value, unwritten: &'a Value) -> &'a Value {
    let pair = position(state, key).ok().and_then(|at| items_of(state).get(at));
    pair.and_then(Value::as_pair)
        .map_or(unwritten, |(_, value)| value)
}

pub(super) fn put(state: &Value, key: &Value, value: &Value, unwritten: &Value) -> Value {
    let mut pairs = items_of(state).to_vec();
    match position(state, key) {
        Ok(at) if value == unwritten => {
            pairs.remove(at);
        }
        Ok(at) => pairs[at] = Value::pair(key.clone(), value.clone()),
        Err(_) if value == unwritten => {}
        Err(at) => pairs.insert(at, Value::pair(key.clone(), value.clone())),
    }
    Value::List(pairs)
}

pub(super) fn part(kind: &str, key: &Value, value: &Value) -> Value {
    Value::List(vec![kind.into(), key.clone(), value.clone()])
}

/// The parts of a value that is a list of `[key, value]`.
fn pairs(f: &str, kind: &str, value: &Value) -> Result<Vec<Value>, String> {
    let Value::List(pairs) = value else {
        return wrong(&format!("the value of `{f}`"), "a list of [key, value]", value);
    };
    pairs
        .iter()
        .map(|pair| match pair.as_pair() {
            Some((key, value)) => Ok(part(kind, key, value)),
            None => wrong(&format!("each element of a `{f}`"), "[key, value]", pair),
        })
        .collect()
}

/// The parts of a value that is a list of `[f, key, value]`.
fn micro_operations(value: &Value) -> Result<Vec<Value>, String> {
    let Value::List(parts) = value else {
        return wrong("the value of `txn`", "a list of [f, key, value]", value);
    };
    let parse = |micro: &Value| match items_of(micro) {
        [Value::Str(f), key, value] if matches!(f.as_str(), PART_READ | READ) => {
            Ok(part(PART_READ, key, value))
        }
        [Value::Str(f), key, value] if matches!(f.as_str(), PART_WRITE | WRITE) => {
            Ok(part(PART_WRITE, key, value))
        }
        [Value::Str(f), _, _] => Err(format!(
            "a part of `txn` reads (r, read) or writes (w, write), and this one is `{f}`"
        )),
        _ => wrong("each part of a `txn`", "[f, key, value]", micro),
    };
    parts.iter().map(parse).collect()
}

pub(super) fn is_read(part: &Value) -> bool {
    matches!(items_of(part), [Value::Str(kind), ..] if kind == PART_READ)
}

/// A read or a write of one of the registers.
pub(crate) struct Part<'a> {
    pub(crate) register: &'a Value,
    pub(crate) value: &'a Value,
    pub(crate) is_read: bool,
}

/// What an operation of a class of this model did, in order.
pub(crate) fn parts_of(class: &OpClass) -> impl Iterator<Item = Part<'_>> {
    items_of(&class.argument)
        .iter()
        .filter_map(|part| match items_of(part) {
            [_, register, value] => Some(Part {
                register,
                value,
                is_read: is_read(part),
            }),
            _ => None,
        })
}

/// The class of a read of one register.
pub(crate) fn read_of(register: &Value, value: &Value) -> OpClass {
    let parts = vec![part(PART_READ, register, value)];
    class(PARTS, Value::List(parts), Value::Null)
}

/// Whether two lists of parts ask for the same things, whatever their reads found.
fn ask_the_same(a: &[Value], b: &[Value]) -> bool {
    let question = |part: &Value| match items_of(part) {
        [kind, key, _] if is_read(part) => (kind.clone(), key.clone(), Value::Null),
        [kind, key, value] => (kind.clone(), key.clone(), value.clone()),
        _ => (Value::Null, Value::Null, Value::Null),
    };
    a.iter().map(question).eq(b.iter().map(question))
}

/// What an operation did, as far as it is known.
fn parts(f: &str, operation: &Operation) -> Result<Vec<Value>, String> {
    let Operation { input, output, .. } = *operation;
    let is_ok = operation.outcome == Outcome::Ok;
    match f {
        WRITE => pairs(f, PART_WRITE, input),
        READ if is_ok => pairs(f, PART_READ, output),
        READ => Ok(Vec::new()),
        _ => {
            let asked = micro_operations(input)?;
            if !is_ok {
                return Ok(asked.into_iter().filter(|part| !is_read(part)).collect());
            }
            let done = micro_operations(output)?;
            if !ask_the_same(&asked, &done) {
                return Err(
                    "the `txn` completed with other parts than those that it was invoked with".to_owned(),
                );
            }
            Ok(done)
        }
    }
}

/// A list of parts in words: `x = 3, write y = 4`.
fn in_words(parts: &[Value]) -> String {
    let word = |part: &Value| match items_of(part) {
        [_, key, value] if is_read(part) => format!("{key} = {}", Quoted(value)),
        [_, key, value] => format!("write {key} = {}", Quoted(value)),
        _ => String::new(),
    };
    parts.iter().map(word).collect::<Vec<_>>().join(", ")
}

impl Specification for MultiRegister {
    common_methods!();

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        let f = function("multi-register", FUNCTIONS, operation)?;
        let mut parts = parts(f, operation)?;
        if self.0.nil_reads == NilReads::Any {
            parts.retain(|part| !(is_read(part) && matches!(items_of(part), [_, _, Value::Null])));
        }
        let says_something = operation.outcome != Outcome::Fail && !parts.is_empty();
        Ok(says_something.then(|| class(PARTS, Value::List(parts), Value::Null)))
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        items_of(&class.argument).iter().all(is_read)
    }

    fn can_be_wrong(&self, class: &OpClass) -> bool {
        items_of(&class.argument).iter().any(is_read)
    }

    fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
        let mut state = state.clone();
        for part in items_of(&class.argument) {
            let [_, key, value] = items_of(part) else {
                return None;
            };
            if !is_read(part) {
                state = put(&state, key, value, &self.1);
            } else if get(&state, key, &self.1) != value {
                return None;
            }
        }
        Some(state)
    }

    fn describe(&self, operation: &Operation) -> String {
        let known = description_phrases::known(operation);
        let of = operation.key;
        let of = of.map_or(String::new(), |_| format!(" in {}", Name("registers", of)));
        let f = operation.f;
        match (f, parts(f, operation)) {
            (_, Ok(parts)) if parts.is_empty() => format!("{f}{of}{known}"),
            (READ, Ok(parts)) => format!("read {}{of}{known}", in_words(&parts)),
            (WRITE, Ok(parts)) => format!("{}{of}{known}", in_words(&parts)),
            (_, Ok(parts)) => format!("{f} ({}){of}{known}", in_words(&parts)),
            (_, Err(_)) => format!("{f} {}{of}{known}", Quoted(operation.input)),
        }
    }

    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        let group = key.map_or(String::new(), |_| format!("{}: ", Name("registers", key)));
        let words = |pair: &Value| {
            pair.as_pair()
                .map_or(String::new(), |(key, value)| format!("{key} = {}", Quoted(value)))
        };
        let written: Vec<String> = items_of(state).iter().map(words).collect();
        match (&written[..], &self.1) {
            ([], unwritten) => format!("{group}all registers are {}", Quoted(unwritten)),
            (written, unwritten) => {
                format!("{group}{}, others {}", written.join(", "), Quoted(unwritten))
            }
        }
    }

    fn describe_need(&self, class: &OpClass) -> String {
        let (reads, writes): (Vec<_>, Vec<_>) = items_of(&class.argument).iter().cloned().partition(is_read);
        match (in_words(&reads), in_words(&writes)) {
            (reads, _) if !reads.is_empty() => format!("it saw {reads}"),
            (_, writes) => format!("it tries to {writes}"),
        }
    }

    /// Take a crashed write out of an order. Only what read one of its values, before that register was written again,
    /// could tell. If no completed operation did, and no other crashed one that is kept, the rest is an order still:
    /// all others find what they found. So a crashed write matters until the last operation that needs one of its
    /// values; a crashed one that does needs it for as long as it matters itself.
    fn last_use(&self, completed: &[&OpClass], crashed: &[&OpClass]) -> Vec<Option<usize>> {
        fn of(class: &OpClass, reads: bool) -> impl Iterator<Item = (&Value, &Value)> {
            let meant = parts_of(class).filter(move |part| part.is_read == reads);
            meant.map(|part| (part.register, part.value))
        }
        last_need(
            (completed, crashed),
            |class| of(class, true),
            |class| of(class, false),
            None,
        )
    }
}
