//! The trait for sequential specifications: what each operation means to an object that does one thing at a time.
//!
//! A [`Model`] makes a [`Specification`] for given [`Options`]. The built-in ones are in `models/`.

mod check_options;
pub(crate) mod description_phrases;
pub(crate) mod function_names;

use std::any::Any;

use partita_history::{History, OpId, Operation, Outcome, Value};

use self::description_phrases::{Name, Quoted};

pub use self::check_options::{Engine, FailMeaning, InitialState, NilReads, Options};
pub use self::function_names::Function;

/// A named kind of object, such as a register or a queue.
#[derive(Clone, Copy, Debug)]
pub struct Model {
    /// Its name on the command line, in kebab case.
    pub name: &'static str,
    /// One line for lists.
    pub summary: &'static str,
    /// Makes the specification of one object (of one key).
    pub specification: fn(&Options) -> Box<dyn Specification>,
}

impl From<&Model> for Model {
    fn from(model: &Model) -> Model {
        *model
    }
}

/// What an operation did, with its argument and result. Operations of the same class have the same effect on every state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpClass {
    /// The action, in the specification's own terms.
    pub action: &'static str,
    /// The argument; null if there is none.
    pub argument: Value,
    /// The result; null if there is none, or if it does not matter.
    pub result: Value,
}

impl OpClass {
    /// A class from its action, argument and result.
    pub fn new(action: &'static str, argument: &Value, result: &Value) -> OpClass {
        OpClass {
            action,
            argument: argument.clone(),
            result: result.clone(),
        }
    }
}

/// An operation with its class and its real-time interval.
#[derive(Clone, Copy, Debug)]
pub struct ClassifiedOp<'a> {
    /// Its class.
    pub class: &'a OpClass,
    /// The position at which it was invoked.
    pub invoked: u32,
    /// The position by which it had taken effect; none if it may never take effect.
    pub deadline: Option<u32>,
}

impl ClassifiedOp<'_> {
    /// Whether it began before that one ended.
    pub(crate) fn may_precede(&self, other: &ClassifiedOp<'_>) -> bool {
        other.deadline.is_none_or(|deadline| self.invoked < deadline)
    }

    /// Whether it ended before that one began.
    pub(crate) fn precedes(&self, other: &ClassifiedOp<'_>) -> bool {
        self.deadline.is_some_and(|deadline| deadline < other.invoked)
    }
}

/// How an operation reads and writes an object that holds a single value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access<'a> {
    /// The operation found this value, and left it there.
    Read(&'a Value),
    /// The operation put this value there, whatever was there before.
    Write(&'a Value),
    /// The operation replaced one value by another.
    Swap {
        /// The value it found.
        from: &'a Value,
        /// The value it left, which is another one.
        to: &'a Value,
    },
    /// The operation found some other value than this one.
    Differs(&'a Value),
    /// Its outcome contradicts itself.
    Never,
}

impl<'a> Access<'a> {
    /// The value that must be there.
    pub fn requires(self) -> Option<&'a Value> {
        match self {
            Access::Read(value) | Access::Swap { from: value, .. } => Some(value),
            Access::Write(_) | Access::Differs(_) | Access::Never => None,
        }
    }

    /// The value that is there afterwards, if the operation changes it.
    pub fn produces(self) -> Option<&'a Value> {
        match self {
            Access::Write(value) | Access::Swap { to: value, .. } => Some(value),
            Access::Read(_) | Access::Differs(_) | Access::Never => None,
        }
    }
}

/// Lets the owner of a specification downcast it to its concrete type.
pub trait Typed {
    /// The value as [`Any`].
    fn as_any(&self) -> &(dyn Any + 'static);
}

impl<T: Any> Typed for T {
    fn as_any(&self) -> &(dyn Any + 'static) {
        self
    }
}

/// The sequential specification of one object: deterministic, pure, and total over its states.
///
/// States are [`Value`]s: a queue's is a list, a lock's its owner. Three functions have to be written:
/// [`initial`](Specification::initial), [`classify`](Specification::classify) and [`step`](Specification::step).
/// The others make reports easier to read and the search faster. `examples/own_model.rs` has a whole one.
pub trait Specification: Typed + Send + Sync {
    /// The state before the first operation.
    fn initial(&self) -> Value;

    /// The functions that it knows, with their aliases, for histories from other tools. Empty if it does not say.
    fn functions(&self) -> &'static [Function] {
        &[]
    }

    /// The names of weaker models that a user of this one may have meant.
    fn looser(&self) -> &'static [&'static str] {
        &[]
    }

    /// Candidates for [`Options::initial`] when the initial state is unknown. If these operations are linearizable from any
    /// state, they must be from one of the candidates, which are tried in order. None if the model can't tell.
    fn origins(&self, ran: &[ClassifiedOp<'_>]) -> Option<Vec<Value>> {
        let _ = ran;
        None
    }

    /// A stricter specification for the object that has just these operations, if they rule out what this one must allow.
    fn informed_by(&self, history: &History, operations: &[OpId]) -> Option<Box<dyn Specification>> {
        let _ = (history, operations);
        None
    }

    /// The class of an operation; none if its outcome says nothing about the object (a read that crashed, a write that
    /// certainly failed). Classify a change with unknown outcome as if it had succeeded.
    ///
    /// # Errors
    /// A message, if the model has no such function or a value has the wrong type.
    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String>;

    /// Whether operations of this class never change a state in which they are possible. False is always correct;
    /// true makes the search faster and counterexamples smaller.
    fn is_observer(&self, class: &OpClass) -> bool {
        let _ = class;
        false
    }

    /// Whether a history stays linearizable without an operation of this class.
    fn only_reads(&self, class: &OpClass) -> bool {
        self.is_observer(class)
    }

    /// False only if an operation of this class can depend neither on this state nor on any that is built on it.
    fn may_see(&self, state: &Value, class: &OpClass) -> bool {
        let _ = (state, class);
        true
    }

    /// Whether there is a state in which operations of this class are impossible: true of a read, false of a write. A
    /// history in which no such operation ended is [not exercised](crate::Verdict::NotExercised).
    fn can_be_wrong(&self, class: &OpClass) -> bool {
        let _ = class;
        true
    }

    /// The state after an operation; none if it is impossible in this state.
    fn step(&self, state: &Value, class: &OpClass) -> Option<Value>;

    /// As [`step`](Specification::step), for a state that the history may never have been in; none if there is no answer.
    fn try_step(&self, state: &Value, class: &OpClass) -> Option<Option<Value>> {
        Some(self.step(state, class))
    }

    /// The operation in words, its outcome included: `cas x from 3 to 5`.
    fn describe(&self, operation: &Operation) -> String {
        let name = Name("the object", operation.key);
        let mut text = operation.f.to_owned();
        if !operation.input.is_null() {
            text.push_str(&format!(" {}", Quoted(operation.input)));
        }
        text.push_str(&format!(" on {name}"));
        // Many clients repeat the argument in the completion.
        let says_more = !operation.output.is_null() && operation.output != operation.input;
        if operation.outcome != Outcome::Ok || says_more {
            text.push_str(&description_phrases::found(operation));
        }
        text
    }

    /// The state in words: `x = 3`.
    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        format!("{} = {}", Name("the object", key), Quoted(state))
    }

    /// Describes what an operation of this class requires: `it read 7`.
    fn describe_need(&self, class: &OpClass) -> String {
        let OpClass {
            action,
            argument,
            result,
        } = class;
        match (argument, result) {
            (Value::Null, Value::Null) => format!("it tries to {action}"),
            (argument, Value::Null) => format!("it tries to {action} {}", Quoted(argument)),
            (Value::Null, result) => format!("its {action} gave {}", Quoted(result)),
            (argument, result) => format!("its {action} {} gave {}", Quoted(argument), Quoted(result)),
        }
    }

    /// The class as an access to a single value; none if the model (or this class) is not of that kind.
    fn access<'a>(&self, class: &'a OpClass) -> Option<Access<'a>> {
        let _ = class;
        None
    }

    /// A weaker class with the same effect but no precondition, as a write is to a compare-and-set. It must be possible
    /// wherever `class` is. None if there is no such class. It is used to make counterexamples smaller.
    fn blind(&self, class: &OpClass) -> Option<OpClass> {
        let _ = class;
        None
    }

    /// For each class of `crashed` operations, the index of the last `completed` operation that could observe
    /// its effect, or none if none could. After that point the search assumes that it never happened (rule R5
    /// in `search/configuration_graph.rs`). `completed` is in the order of returns. The last index is always
    /// a correct answer.
    fn last_use(&self, completed: &[&OpClass], crashed: &[&OpClass]) -> Vec<Option<usize>> {
        vec![completed.len().checked_sub(1); crashed.len()]
    }

    /// Identifies a built-in model, for which the checker has faster algorithms and better explanations. Leave it out of
    /// your own model: the checker then relies only on the functions above, whatever the model's name.
    fn facts(&self) -> &'static Facts {
        &Facts { model: "" }
    }
}

/// Says which built-in model a specification implements. The registry pairs that name with algorithms and explanations,
/// so that no specification has to know them.
pub struct Facts {
    pub(crate) model: &'static str,
}

/// The [`Facts::model`] of a model outside this process, whose steps are too expensive for anything that can be done without.
pub(crate) const EXTERNAL: &str = "(external)";

/// How an object treats its items, so that a report can show what became of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Items {
    /// Items are present or absent, and reading does not remove them.
    Set,
    /// Each comes out once, in the order in which they went in.
    Queue,
    /// Each comes out once, in another order.
    Pool,
}

/// The items of a list; empty for any other value.
pub(crate) fn items_of(value: &Value) -> &[Value] {
    match value {
        Value::List(items) => items,
        _ => &[],
    }
}
