//! A register that is written once, as consensus gives it: the first proposal decides, for ever.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `propose` | the value, not null | the value that is decided, this one or another; null: not known |
//! | `read` | anything | the value that is decided; null: none is |
//!
//! Each key is a register of its own. Initially nothing is decided, or the value that `initial` gives. A `propose` of
//! unknown outcome may have happened. A `fail` did nothing.
//!
//! Linearizability of this object is what papers call agreement (all learn the same value), validity (it was proposed) and
//! integrity (it never changes). In addition, no operation may miss a decision that another learned before it began.

use partita_history::{Operation, Outcome, Value};
use rustc_hash::FxHashMap;

use super::helpers::{Setup, class, common_methods, function, wrong};
use super::unknown_initial_state;
use crate::specification::description_phrases::{self, Name, Quoted};
use crate::specification::{ClassifiedOp, Function, Model, NilReads, OpClass, Specification, function_names};

pub(crate) const MODEL: Model = Model {
    name: "write-once-register",
    summary: "the first proposal decides: propose (returns what is decided), read",
    specification: |options| Box::new(WriteOnceRegister(Setup::any(options))),
};

pub(crate) const PROPOSE: &str = "propose";
pub(crate) const READ: &str = "read";

const FUNCTIONS: &[Function] = &[Function::new(PROPOSE, &["decide"]), function_names::READ];

struct WriteOnceRegister(Setup);

impl Specification for WriteOnceRegister {
    common_methods!();

    /// Nothing, or the first value that any client learned: it never changes.
    fn origins(&self, ran: &[ClassifiedOp<'_>]) -> Option<Vec<Value>> {
        let answer = unknown_initial_state::first_result(ran, |class| {
            Some(&class.result).filter(|result| !result.is_null())
        });
        Some(
            [Value::Null]
                .into_iter()
                .chain(answer.map(|(_, value)| value.clone()))
                .collect(),
        )
    }

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        let f = function("write-once-register", FUNCTIONS, operation)?;
        let Operation { input, output, .. } = *operation;
        let read = || class(READ, Value::Null, output.clone());
        if f == READ {
            let says_nothing = self.0.nil_reads == NilReads::Any && output.is_null();
            return Ok((operation.outcome == Outcome::Ok && !says_nothing).then(read));
        }
        if input.is_null() {
            return wrong("what `propose` is given", "a value", input);
        }
        Ok(match operation.outcome {
            Outcome::Fail => None,
            // It came too late, and saw what was decided.
            Outcome::Ok if !output.is_null() && output != input => Some(read()),
            Outcome::Ok => Some(class(PROPOSE, input.clone(), output.clone())),
            Outcome::Info => Some(class(PROPOSE, input.clone(), Value::Null)),
        })
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        class.action == READ
    }

    fn can_be_wrong(&self, class: &OpClass) -> bool {
        class.action == READ || !class.result.is_null()
    }

    fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
        match class.action {
            PROPOSE if state.is_null() => Some(class.argument.clone()),
            PROPOSE => (class.result.is_null() || class.result == *state).then(|| state.clone()),
            _ => (class.result == *state).then(|| state.clone()),
        }
    }

    fn describe(&self, operation: &Operation) -> String {
        let name = Name("register", operation.key);
        let known = description_phrases::known(operation);
        match (operation.f, operation.outcome) {
            (READ, _) => format!("read {name}{}", description_phrases::found(operation)),
            (_, Outcome::Ok) if !operation.output.is_null() => {
                let (proposed, decided) = (Quoted(operation.input), Quoted(operation.output));
                format!("propose {proposed} for {name}, which returned {decided}")
            }
            _ => format!("propose {} for {name}{known}", Quoted(operation.input)),
        }
    }

    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        let name = Name("register", key);
        match state {
            Value::Null => format!("nothing is decided for {name}"),
            state => format!("{} is decided for {name}", Quoted(state)),
        }
    }

    fn describe_need(&self, class: &OpClass) -> String {
        match (class.action, &class.result) {
            (PROPOSE, Value::Null) => format!("it proposes {}", Quoted(&class.argument)),
            (PROPOSE, value) => format!("it found nothing decided, or {}", Quoted(value)),
            (_, Value::Null) => "it saw that nothing is decided".to_owned(),
            (_, value) => format!("it saw that {} is decided", Quoted(value)),
        }
    }

    fn blind(&self, given: &OpClass) -> Option<OpClass> {
        let minds = given.action == PROPOSE && !given.result.is_null();
        minds.then(|| class(PROPOSE, given.argument.clone(), Value::Null))
    }

    /// A proposal is observable only through a result with its value.
    fn last_use(&self, completed: &[&OpClass], crashed: &[&OpClass]) -> Vec<Option<usize>> {
        let answer = completed.iter().enumerate();
        let last: FxHashMap<&Value, usize> = answer.map(|(i, class)| (&class.result, i)).collect();
        let proposed = crashed.iter().map(|class| &class.argument);
        proposed.map(|value| last.get(value).copied()).collect()
    }
}
