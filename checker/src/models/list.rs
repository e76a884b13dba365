//! A list that is appended to and read as a whole. The reads fix the order of the operations.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `append` | the item | anything |
//! | `read` | anything | the list of all items, in order; null is the empty list |
//!
//! Each key is a list of its own. Initially empty, or the list that `initial` gives. An `append` of unknown outcome
//! may have happened. A `fail` did nothing.

use partita_history::{Operation, Outcome, Value};
use rustc_hash::FxHashSet;

use super::helpers::{Setup, class, common_methods, function, last_read_of_item, wrong};
use super::unknown_initial_state;
use crate::specification::description_phrases::{self, Name, Quoted};
use crate::specification::{
    ClassifiedOp, Function, Model, NilReads, OpClass, Specification, function_names, items_of,
};

pub(crate) const MODEL: Model = Model {
    name: "list",
    summary: "append, read the whole list",
    specification: |options| {
        let setup = Setup::new("list", options, Value::List(Vec::new()), "a list", |initial| {
            matches!(initial, Value::List(_)).then(|| initial.clone())
        });
        Box::new(List(setup))
    },
};

pub(crate) const APPEND: &str = "append";
pub(crate) const READ: &str = "read";

const FUNCTIONS: &[Function] = &[
    Function::new(APPEND, &["push", "rpush", "add"]),
    function_names::READ,
];

struct List(Setup);

impl Specification for List {
    common_methods!();

    /// What was read first, without some of the end: what could have been appended by then, and all that was.
    fn origins(&self, ran: &[ClassifiedOp<'_>]) -> Option<Vec<Value>> {
        let answer = unknown_initial_state::first_result(ran, |class| {
            (class.action == READ).then(|| items_of(&class.result))
        });
        let Some((answer, items)) = answer else {
            return Some(vec![Value::List(Vec::new())]);
        };
        let appends = || ran.iter().filter(|it| it.class.action == APPEND);
        let certain = appends().filter(|it| it.precedes(answer)).count();
        let possible = appends().filter(|it| it.may_precede(answer));
        let possible: FxHashSet<&Value> = possible.map(|it| &it.class.argument).collect();
        let least = items
            .iter()
            .rposition(|item| !possible.contains(item))
            .map_or(0, |last| last + 1);
        let most = items.len().saturating_sub(certain).max(least);
        let begin = |length: usize| Value::List(items[..length].to_vec());
        Some((least..=most).rev().map(begin).collect())
    }

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        self.0.check()?;
        let f = function("list", FUNCTIONS, operation)?;
        match (operation.outcome, operation.output) {
            (Outcome::Fail, _) => Ok(None),
            _ if f == APPEND => Ok(Some(class(APPEND, operation.input.clone(), Value::Null))),
            (Outcome::Info, _) => Ok(None),
            (Outcome::Ok, Value::Null) if self.0.nil_reads == NilReads::Any => Ok(None),
            (Outcome::Ok, Value::Null) => Ok(Some(class(READ, Value::Null, Value::List(Vec::new())))),
            (Outcome::Ok, Value::List(_)) => Ok(Some(class(READ, Value::Null, operation.output.clone()))),
            (Outcome::Ok, other) => wrong("what `read` found", "a list", other),
        }
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        class.action == READ
    }

    fn may_see(&self, state: &Value, class: &OpClass) -> bool {
        class.action == READ && items_of(&class.result).starts_with(items_of(state))
    }

    fn can_be_wrong(&self, class: &OpClass) -> bool {
        class.action == READ
    }

    fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
        match class.action {
            APPEND => {
                let mut items = items_of(state).to_vec();
                items.push(class.argument.clone());
                Some(Value::List(items))
            }
            _ => (*state == class.result).then(|| state.clone()),
        }
    }

    fn describe(&self, operation: &Operation) -> String {
        let name = Name("list", operation.key);
        match operation.f {
            READ => format!("read {name}{}", description_phrases::found_all(operation)),
            _ => format!(
                "append {} to {name}{}",
                Quoted(operation.input),
                description_phrases::known(operation)
            ),
        }
    }

    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        format!(
            "{} = [{}]",
            Name("list", key),
            description_phrases::items(items_of(state))
        )
    }

    fn describe_need(&self, class: &OpClass) -> String {
        match class.action {
            APPEND => format!("it appends {}", Quoted(&class.argument)),
            _ => format!("it saw [{}]", description_phrases::items(items_of(&class.result))),
        }
    }

    /// Take a crashed append out of an order: no read comes after it that has not the item, so without such a read, none
    /// does.
    fn last_use(&self, completed: &[&OpClass], crashed: &[&OpClass]) -> Vec<Option<usize>> {
        last_read_of_item(completed, crashed)
    }
}
