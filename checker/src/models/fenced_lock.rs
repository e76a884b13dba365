//! A lock that gives each holder a larger token than the one before.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `acquire` | anything | the token, an integer; null: not known |
//! | `release` | the token; null: not known, and the process that acquired it releases it | anything |
//!
//! Tokens may leave gaps. Any client that knows the token may release the lock. Each key is a lock of its own. Initially free,
//! the next token being larger than `initial` (0). An `acquire` of unknown outcome may have succeeded, with any token
//! that was then possible: only that it was the next larger one at least is kept of it, until its token shows in a
//! `release`. A holder that crashed holds the lock for ever, unless somebody releases it.
//! A `fail` did nothing; if `fail` means "observed", a failed `acquire` found the lock held.
//!
//! With a `lease`, the lock may be free again once so much time has passed since its `acquire` began. A release by a former holder may then
//! succeed, and does nothing.

use std::time::Duration;

use partita_history::{Operation, Outcome, Value};

use super::helpers::{Setup, class, common_methods, false_as_fail, wrong};
use super::lock_common::{self, ACQUIRE, FUNCTIONS, HELD, lock_function, process};
use crate::specification::description_phrases::{Name, Quoted};
use crate::specification::{ClassifiedOp, FailMeaning, Model, OpClass, Specification, items_of};

pub(crate) const MODEL: Model = Model {
    name: "fenced-lock",
    summary: "acquire (returns a token that grows), release",
    specification: |options| {
        let setup = Setup::new(
            "fenced-lock",
            options,
            free(0),
            "a token",
            |initial| match initial {
                Value::Int(token) => Some(free(*token)),
                _ => None,
            },
        );
        Box::new(FencedLock(setup, options.lease))
    },
};

/// Release with a token, and by the process that acquired.
pub(crate) const RELEASE_TOKEN: &str = "release token";
const RELEASE_OWN: &str = "release";

/// Its state is `[last]` when it is free, all tokens so far being at most `last`; `[last, holder]` when it is held
/// with that token; `[last, holder, "?"]` when it is held with a token that is not known, but larger. Of all tokens
/// that a holder may have had, the smallest allows most to those who follow.
struct FencedLock(Setup, Option<Duration>);

/// The holder of an `acquire` with a lease is `[process, earliest end of the lease, end of the call]`.
fn lease_of(holder: &Value) -> Option<(&Value, &Value, &Value)> {
    match items_of(holder) {
        [process, expiry, end] => Some((process, expiry, end)),
        _ => None,
    }
}

pub(crate) fn has_lease(holder: &Value) -> bool {
    lease_of(holder).is_some()
}

pub(crate) fn process_of(holder: &Value) -> &Value {
    lease_of(holder).map_or(holder, |it| it.0)
}

/// Whether the lease of one holder can have run out before the next got the lock.
pub(crate) fn may_expire(holder: &Value, next: &Value) -> bool {
    (lease_of(holder).zip(lease_of(next))).is_some_and(|((_, expiry, _), (.., end))| expiry <= end)
}

fn free(last: i64) -> Value {
    Value::List(vec![Value::Int(last)])
}

impl FencedLock {
    /// The step of a lock that does not expire.
    fn next(state: &[Value], class: &OpClass) -> Option<Value> {
        let [Value::Int(last), held @ ..] = state else {
            return None;
        };
        match (class.action, held) {
            (ACQUIRE, []) => {
                let holder = class.argument.clone();
                match &class.result {
                    Value::Int(token) if token > last => Some(Value::pair(Value::Int(*token), holder)),
                    Value::Int(_) => None,
                    // There must be a larger one left.
                    _ if *last == i64::MAX => None,
                    _ => Some(Value::List(vec![Value::Int(*last), holder, "?".into()])),
                }
            }
            (RELEASE_TOKEN, [_]) => (class.argument == Value::Int(*last)).then(|| free(*last)),
            (RELEASE_TOKEN, [_, _]) => match &class.argument {
                Value::Int(token) if token > last => Some(free(*token)),
                _ => None,
            },
            (RELEASE_OWN, [holder]) => (*process_of(holder) == class.argument).then(|| free(*last)),
            (RELEASE_OWN, [holder, _]) if *process_of(holder) == class.argument => {
                last.checked_add(1).map(free)
            }
            (HELD, [_, ..]) => Some(Value::List(state.to_vec())),
            _ => None,
        }
    }
}

impl Specification for FencedLock {
    common_methods!();

    /// The smaller the last token, the more is possible.
    fn origins(&self, _: &[ClassifiedOp<'_>]) -> Option<Vec<Value>> {
        Some(vec![Value::Int(i64::MIN)])
    }

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        let operation = &false_as_fail(operation);
        self.0.check()?;
        let f = lock_function("fenced-lock", operation)?;
        let Operation { input, output, .. } = *operation;
        if f != ACQUIRE {
            let release = match input {
                Value::Null => class(RELEASE_OWN, process(operation), Value::Null),
                Value::Int(_) => class(RELEASE_TOKEN, input.clone(), Value::Null),
                other => return wrong("what `release` is given", "a token", other),
            };
            return Ok((operation.outcome != Outcome::Fail).then_some(release));
        }
        let token = match (operation.outcome, output) {
            // Whether anybody held it then says nothing of later.
            (Outcome::Fail | Outcome::Info, _) if self.1.is_some() => return Ok(None),
            (Outcome::Fail, _) => {
                let proves = self.0.fail == FailMeaning::Observed;
                return Ok(proves.then(|| class(HELD, Value::Null, Value::Null)));
            }
            (Outcome::Info, _) => Value::Null,
            (Outcome::Ok, Value::Int(_) | Value::Null) => output.clone(),
            (Outcome::Ok, other) => return wrong("the result of `acquire`", "a token", other),
        };
        let time = |ns: u128| Value::Int(ns.try_into().unwrap_or(i64::MAX));
        let holder = match self.1.zip(operation.completed) {
            Some((lease, end)) => {
                let expiry = u128::from(operation.invoked.time) + lease.as_nanos();
                Value::List(vec![process(operation), time(expiry), time(end.time.into())])
            }
            None => process(operation),
        };
        Ok(Some(class(ACQUIRE, holder, token)))
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        class.action == HELD
    }

    fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
        let ([Value::Int(last), held @ ..], true) = (items_of(state), self.1.is_some()) else {
            return FencedLock::next(items_of(state), class);
        };
        match (class.action, held, &class.argument) {
            (ACQUIRE, [holder, unknown @ ..], next) if may_expire(holder, next) => {
                FencedLock::next(&[Value::Int(last.saturating_add(unknown.len() as i64))], class)
            }
            (ACQUIRE, ..) => FencedLock::next(items_of(state), class),
            // It hands back the token of an `acquire` whose outcome is unknown.
            (_, [] | [_], Value::Int(token)) if class.action == RELEASE_TOKEN && token > last => {
                Some(free(*token))
            }
            _ => FencedLock::next(items_of(state), class).or_else(|| Some(state.clone())),
        }
    }

    fn describe(&self, operation: &Operation) -> String {
        let token = match (operation.f, operation.outcome) {
            (ACQUIRE, Outcome::Ok) => operation.output,
            (ACQUIRE, _) => &Value::Null,
            _ => operation.input,
        };
        let token = match token {
            Value::Null => String::new(),
            token => format!(" with token {}", Quoted(token)),
        };
        lock_common::describe(operation, "lock", &token)
    }

    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        let name = Name("lock", key);
        match items_of(state) {
            [last, holder] => format!(
                "{name} is held by process {} with token {last}",
                process_of(holder)
            ),
            [last, holder, _] => {
                format!(
                    "{name} is held by process {} with a token not known, larger than {last}",
                    process_of(holder)
                )
            }
            [last] => format!("{name} is free, the last token being {last}"),
            _ => format!("{name} is {state}"),
        }
    }

    fn describe_need(&self, class: &OpClass) -> String {
        match (class.action, &class.result) {
            (ACQUIRE, Value::Null) => "it found the lock free".to_owned(),
            (ACQUIRE, token) => format!("it found the lock free, and all tokens before smaller than {token}"),
            (RELEASE_TOKEN, _) => format!("it found the lock held with token {}", class.argument),
            (RELEASE_OWN, _) => format!("it found the lock held by process {}", class.argument),
            _ => "it found the lock held".to_owned(),
        }
    }
}
