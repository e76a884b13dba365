//! The shared specification of the transaction models: what a transaction does if it runs alone.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `txn` | a list of `[f, key, value]`, f being `r` (or `read`), or what the model writes with | the same, with the values read |
//!
//! The keys are inside the values, so an operation has none of its own. Of a transaction of unknown outcome all writes
//! may have happened, or none. A `fail` did nothing.

use partita_history::{Operation, Outcome, Value};
use partita_transactions::{Level, Objects};

use super::helpers::{class, function, wrong};
use super::multi_register::{get, is_read, part, put};
use super::transaction_initial_state::initial;
use crate::specification::description_phrases::{self, Quoted};
use crate::specification::{Engine, Facts, Function, NilReads, OpClass, Options, Specification, items_of};

pub(crate) const TXN: &str = "txn";

const FUNCTIONS: &[Function] = &[Function::new(TXN, &["transaction", "tx"])];

/// Whether a function of this name is a transaction.
pub(crate) fn is_transaction(f: &str) -> bool {
    FUNCTIONS.iter().any(|function| function.is_called(f))
}

const READS: [&str; 2] = ["r", "read"];

/// What transactions write with, and what it does.
pub(super) struct Writes {
    pub(super) facts: Facts,
    /// The function's names, ours first.
    pub(super) names: &'static [&'static str],
    /// What a key holds afterwards.
    pub(super) effect: fn(before: &Value, written: &Value) -> Value,
    /// What it writes.
    pub(super) objects: Objects,
}

/// A system that runs one transaction after the other.
pub(super) struct Transactions {
    writes: &'static Writes,
    /// What null stands for in a read.
    empty: Value,
    /// What a key holds that is not in the state.
    unwritten: Value,
    /// A sorted list of `[key, value]`, without keys that hold what unwritten ones hold.
    initial: Value,
    refusal: Option<&'static str>,
}

impl Transactions {
    pub(super) fn new(writes: &'static Writes, options: &Options) -> Transactions {
        let empty = match writes.objects {
            Objects::Lists => Value::List(Vec::new()),
            Objects::Registers => Value::Null,
        };
        let known = initial(writes.objects, options);
        let held = |value: Value| if value.is_null() { empty.clone() } else { value };
        let unwritten = held(known.all.unwrap_or_default());
        let mut initial = Value::List(Vec::new());
        for (key, value) in known.each {
            initial = put(&initial, &key, &held(value), &unwritten);
        }
        Transactions {
            writes,
            empty,
            unwritten,
            initial,
            refusal: refusal(options),
        }
    }

    /// The parts of a transaction, in the words of this file.
    fn parts(&self, value: &Value) -> Result<Vec<Value>, String> {
        let Value::List(parts) = value else {
            return wrong("the value of `txn`", "a list of [f, key, value]", value);
        };
        let [write, ..] = self.writes.names else {
            return Ok(Vec::new());
        };
        let parse = |micro: &Value| match items_of(micro) {
            [Value::Str(f), key] if READS.contains(&f.as_str()) => Ok(part(READS[0], key, &Value::Null)),
            [Value::Str(f), key, value] if READS.contains(&f.as_str()) => match value {
                Value::Null | Value::List(_) => Ok(part(READS[0], key, value)),
                _ if self.writes.objects == Objects::Lists => {
                    wrong(&format!("what was read of {key}"), "a list", value)
                }
                _ => Ok(part(READS[0], key, value)),
            },
            [Value::Str(f), key, value] if self.writes.names.contains(&f.as_str()) => {
                Ok(part(write, key, value))
            }
            [Value::Str(f), _, _] => Err(format!(
                "the model `{}` knows {TXN} with the parts `{}` and `{write}`, and this one has `{f}`",
                self.writes.facts.model, READS[0]
            )),
            _ => wrong("each part of a `txn`", "[f, key, value]", micro),
        };
        parts.iter().map(parse).collect()
    }

    /// What an operation did, as far as it is known.
    fn done(&self, operation: &Operation) -> Result<Vec<Value>, String> {
        if operation.outcome == Outcome::Ok {
            return self.parts(operation.output);
        }
        let asked = self.parts(operation.input)?;
        Ok(asked.into_iter().filter(|part| !is_read(part)).collect())
    }
}

/// The parts in words: `x = [1 2], append x 3`.
fn in_words(parts: &[Value]) -> String {
    let word = |part: &Value| match items_of(part) {
        [_, key, value] if is_read(part) => format!("{key} = {}", Quoted(value)),
        [Value::Str(f), key, value] => format!("{f} {key} {}", Quoted(value)),
        _ => String::new(),
    };
    parts.iter().map(word).collect::<Vec<_>>().join(", ")
}

impl Specification for Transactions {
    fn initial(&self) -> Value {
        self.initial.clone()
    }

    fn functions(&self) -> &'static [Function] {
        FUNCTIONS
    }

    fn facts(&self) -> &'static Facts {
        &self.writes.facts
    }

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        function(self.writes.facts.model, FUNCTIONS, operation)?;
        if let Some(why) = self.refusal {
            return Err(why.to_owned());
        }
        let parts = self.done(operation)?;
        let says_something = operation.outcome != Outcome::Fail && !parts.is_empty();
        Ok(says_something.then(|| class(TXN, Value::List(parts), Value::Null)))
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
            let found = get(&state, key, &self.unwritten);
            let read = if value.is_null() { &self.empty } else { value };
            if !is_read(part) {
                let written = (self.writes.effect)(found, value);
                state = put(&state, key, &written, &self.unwritten);
            } else if found != read {
                return None;
            }
        }
        Some(state)
    }

    fn describe_need(&self, class: &OpClass) -> String {
        format!("it did {}", in_words(items_of(&class.argument)))
    }

    fn describe(&self, operation: &Operation) -> String {
        let known = description_phrases::known(operation);
        match self.done(operation) {
            Ok(parts) if parts.is_empty() => format!("{}{known}", operation.f),
            Ok(parts) => format!("{} ({}){known}", operation.f, in_words(&parts)),
            Err(_) => format!("{} {}{known}", operation.f, Quoted(operation.input)),
        }
    }
}

/// Why transactions can't be judged under these options, if they can't.
pub(crate) fn refusal(options: &Options) -> Option<&'static str> {
    if options.nil_reads != NilReads::Exact {
        Some("in transactions a read of null found nothing: `nil-reads` can't be `any`")
    } else if options.engine == Engine::Search && options.consistency != Level::StrictSerializable {
        Some("the search knows only the level `strict-serializable`: choose another engine")
    } else {
        None
    }
}
