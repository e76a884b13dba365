//! A lock that its holder may acquire again, and then has to release as often.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `acquire` | who acquires; null: the process itself | anything |
//! | `release` | who releases; null: the process itself | anything |
//!
//! Each key is a lock of its own. Initially free, or held once by whom `initial` names. An operation of unknown outcome
//! may have succeeded at any time; a holder that crashed holds the lock for ever, unless somebody releases it in its
//! name: leases that expire are not modelled. A `fail` did nothing; if `fail` means "observed", a failed `acquire` found
//! the lock held by somebody else, and a failed `release` found that it was not held by whom it names.

use partita_history::{Operation, Value};

use super::helpers::{Setup, class, common_methods, false_as_fail};
use super::lock_common::{self, ACQUIRE, FUNCTIONS, HELD, NOT_HELD, RELEASE, lock_function, owner};
use crate::specification::description_phrases::{Name, Quoted};
use crate::specification::{Model, OpClass, Specification};

pub(crate) const MODEL: Model = Model {
    name: "reentrant-mutex",
    summary: "acquire, release by the holder only, who may acquire again",
    specification: |options| {
        let setup = Setup::new("reentrant-mutex", options, Value::Null, "a holder", |holder| {
            Some(held(holder, 1))
        });
        Box::new(ReentrantMutex(setup))
    },
};

/// Its state is `[holder, how often]`, or null.
struct ReentrantMutex(Setup);

fn held(holder: &Value, times: i64) -> Value {
    match times {
        0 => Value::Null,
        times => Value::pair(holder.clone(), Value::Int(times)),
    }
}

impl Specification for ReentrantMutex {
    common_methods!();

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        let operation = &false_as_fail(operation);
        let f = lock_function("reentrant-mutex", operation)?;
        let action = lock_common::action(f, operation.outcome, self.0.fail);
        Ok(action.map(|action| class(action, owner(operation), Value::Null)))
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        matches!(class.action, HELD | NOT_HELD)
    }

    fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
        let owner = &class.argument;
        let (holder, times) = match state.as_pair() {
            Some((holder, Value::Int(times))) => (Some(holder), *times),
            _ => (None, 0),
        };
        let is_holder = holder == Some(owner);
        match class.action {
            ACQUIRE => (is_holder || holder.is_none()).then(|| held(owner, times + 1)),
            RELEASE => is_holder.then(|| held(owner, times - 1)),
            HELD => (holder.is_some() && !is_holder).then(|| state.clone()),
            _ => (!is_holder).then(|| state.clone()),
        }
    }

    fn describe(&self, operation: &Operation) -> String {
        lock_common::describe(operation, "lock", &format!(" as {}", Quoted(&owner(operation))))
    }

    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        let name = Name("lock", key);
        match state.as_pair() {
            None => format!("{name} is free"),
            Some((holder, Value::Int(1))) => format!("{name} is held by {}", Quoted(holder)),
            Some((holder, times)) => format!("{name} is held by {}, {times} times", Quoted(holder)),
        }
    }

    fn describe_need(&self, class: &OpClass) -> String {
        let owner = Quoted(&class.argument);
        match class.action {
            ACQUIRE => format!("it found the lock free, or held by {owner}"),
            HELD => format!("it found the lock held by somebody other than {owner}"),
            RELEASE => format!("it found the lock held by {owner}"),
            _ => format!("it found the lock not held by {owner}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::specification::Options;

    #[test]
    fn it_is_free_when_it_was_released_as_often_as_it_was_acquired() {
        let model = (MODEL.specification)(&Options::default());
        let by = |action, owner: &str| class(action, owner.into(), Value::Null);
        let run = |classes: &[OpClass]| {
            classes
                .iter()
                .try_fold(model.initial(), |state, class| model.step(&state, class))
        };
        let twice = [by(ACQUIRE, "a"), by(ACQUIRE, "a"), by(RELEASE, "a")];
        let and = |more: OpClass| [&twice[..], &[more]].concat();
        assert_eq!(run(&and(by(RELEASE, "a"))), Some(Value::Null));
        assert!(run(&and(by(HELD, "b"))).is_some());
        assert!(run(&and(by(NOT_HELD, "b"))).is_some());
        for impossible in [
            by(ACQUIRE, "b"),
            by(RELEASE, "b"),
            by(HELD, "a"),
            by(NOT_HELD, "a"),
        ] {
            assert_eq!(run(&and(impossible)), None);
        }
    }
}
