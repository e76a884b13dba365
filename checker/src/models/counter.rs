//! A counter that can be changed by any amount.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `increment`, `decrement` | null (by one), or the amount | null or the amount: nothing more is known; see below |
//! | `add` | the amount, which may be negative | null or the amount; see below |
//! | `read` | anything | the count; null is 0 |
//!
//! An operation that also returns the count after it (increment-and-get) completes with `[amount, count]`, or, if it
//! was invoked with null, with the count alone. Counts wrap around at 64 bits. Each key is a counter by itself.
//! Initially 0, or the integer that `initial` gives. A change of unknown outcome may have been made. A `fail` did
//! nothing.

use partita_history::{Operation, Outcome, Value};

use super::helpers::{Setup, class, common_methods, function, integer, wrong};
use super::unknown_initial_state;
use crate::specification::description_phrases::{self, Name, Quoted};
use crate::specification::{ClassifiedOp, Function, Model, NilReads, OpClass, Specification, function_names};

pub(crate) const MODEL: Model = Model {
    name: "counter",
    summary: "increment, decrement, add, read",
    specification: |options| {
        let setup = Setup::new("counter", options, Value::Int(0), "an integer", |initial| {
            matches!(initial, Value::Int(_)).then(|| initial.clone())
        });
        Box::new(Counter(setup))
    },
};

const INCREMENT: &str = "increment";
const DECREMENT: &str = "decrement";
pub(crate) const ADD: &str = "add";
pub(crate) const READ: &str = "read";

pub(crate) const FUNCTIONS: &[Function] = &[
    Function::new(INCREMENT, &["inc", "incr"]),
    Function::new(DECREMENT, &["dec", "decr"]),
    Function::new(ADD, &["incrby"]),
    function_names::READ,
];

struct Counter(Setup);

/// By how much a change changes the counter.
fn amount(f: &str, input: &Value) -> Result<i64, String> {
    let amount = match (input, integer(input)) {
        (_, Some(Value::Int(amount))) => amount,
        (Value::Null, _) if f != ADD => 1,
        (other, _) => return wrong(&format!("the amount of `{f}`"), "an integer", other),
    };
    Ok(if f == DECREMENT {
        amount.wrapping_neg()
    } else {
        amount
    })
}

/// The count after a change that ended ok; null if it does not say.
fn count_after(f: &str, input: &Value, output: &Value) -> Result<Value, String> {
    match (output, output.as_pair().map(|(_, count)| integer(count))) {
        // That it went well is all that some say.
        (Value::Null | Value::Bool(true), _) => Ok(Value::Null),
        (output, _) if output == input => Ok(Value::Null),
        (_, Some(Some(count))) => Ok(count),
        (output, _) if input.is_null() && integer(output).is_some() => {
            Ok(integer(output).unwrap_or_default())
        }
        (other, _) => wrong(
            &format!("the result of `{f}`"),
            "null, its amount, [amount, count], or with --returns-count the count",
            other,
        ),
    }
}

impl Specification for Counter {
    common_methods!();

    fn origins(&self, ran: &[ClassifiedOp<'_>]) -> Option<Vec<Value>> {
        let amount = |class: &OpClass| match (class.action, &class.argument) {
            (ADD, Value::Int(amount)) => *amount,
            _ => 0,
        };
        let answer = unknown_initial_state::first_result(ran, |class| match class.result {
            Value::Int(count) => Some(count.wrapping_sub(amount(class))),
            _ => None,
        });
        let Some((answer, count)) = answer else {
            return Some(vec![Value::Int(0)]);
        };
        let changes = ran
            .iter()
            .filter(|it| it.class.action == ADD && !std::ptr::eq(*it, answer));
        let changes: Vec<_> = changes.map(|it| (it, amount(it.class))).collect();
        unknown_initial_state::of_counter(answer, count, &changes)
    }

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        self.0.check()?;
        let f = function("counter", FUNCTIONS, operation)?;
        let Operation { input, output, .. } = *operation;
        if f == READ {
            return match (operation.outcome, integer(output)) {
                (Outcome::Fail | Outcome::Info, _) => Ok(None),
                (Outcome::Ok, Some(count)) => Ok(Some(class(READ, Value::Null, count))),
                (Outcome::Ok, None) if self.0.nil_reads == NilReads::Any && output.is_null() => Ok(None),
                // A counter that is not there has counted nothing.
                (Outcome::Ok, None) if output.is_null() => Ok(Some(class(READ, Value::Null, Value::Int(0)))),
                (Outcome::Ok, None) => wrong("what `read` found", "an integer", output),
            };
        }
        let amount = Value::Int(amount(f, input)?);
        Ok(match operation.outcome {
            Outcome::Ok => Some(class(ADD, amount, count_after(f, input, output)?)),
            Outcome::Info => Some(class(ADD, amount, Value::Null)),
            Outcome::Fail => None,
        })
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        class.action == READ
    }

    fn can_be_wrong(&self, class: &OpClass) -> bool {
        class.action == READ || !class.result.is_null()
    }

    fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
        match (class.action, state, &class.argument) {
            (ADD, Value::Int(count), Value::Int(amount)) => {
                let count = Value::Int(count.wrapping_add(*amount));
                (class.result.is_null() || class.result == count).then_some(count)
            }
            _ => (*state == class.result).then(|| state.clone()),
        }
    }

    fn describe(&self, operation: &Operation) -> String {
        let name = Name("counter", operation.key);
        let Operation { f, input, output, .. } = *operation;
        if f == READ {
            return format!("read {name}{}", description_phrases::found(operation));
        }
        let by = match input {
            Value::Null => String::new(),
            amount => format!(" by {}", Quoted(amount)),
        };
        let after = match count_after(f, input, output) {
            Ok(count @ Value::Int(_)) if operation.outcome == Outcome::Ok => format!(" to {count}"),
            _ => String::new(),
        };
        let verb = if f == ADD { "change" } else { f };
        format!(
            "{verb} {name}{by}{after}{}",
            description_phrases::known(operation)
        )
    }

    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        format!("{} = {}", Name("counter", key), Quoted(state))
    }

    fn describe_need(&self, class: &OpClass) -> String {
        match (class.action, &class.result) {
            (ADD, Value::Null) => format!("it adds {}", class.argument),
            (ADD, count) => format!("it added {} and made it {count}", class.argument),
            (_, count) => format!("it saw {count}"),
        }
    }
}
