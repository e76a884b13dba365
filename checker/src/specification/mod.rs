//! Sequential specifications: what each operation means to an object that does one thing at a time.
//!
//! A [`Model`] is an entry of the registry [`ALL`]; it makes a [`Specification`] for given [`Options`]. The crate's
//! README says how to add one.

pub(crate) mod describe;
pub(crate) mod functions;
mod options;

use std::any::Any;

use partita_history::{Operation, Outcome, Value};

use self::describe::{Name, Quoted};

pub use self::functions::Function;
pub use self::options::{Engine, FailMeaning, InitialState, NilReads, Options};

/// An entry of the registry of models.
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

/// What an operation did, its arguments and its outcome: operations of one class are interchangeable in their
/// effect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpClass {
    /// What it did, in the specification's own words.
    pub action: &'static str,
    /// What it was given; null if nothing.
    pub argument: Value,
    /// What it returned; null if nothing, or if that does not matter.
    pub result: Value,
}

impl OpClass {
    /// What it did, was given, and returned.
    pub fn new(action: &'static str, argument: &Value, result: &Value) -> OpClass {
        OpClass {
            action,
            argument: argument.clone(),
            result: result.clone(),
        }
    }
}

/// An operation that says something about an object, and when it took effect.
#[derive(Clone, Copy, Debug)]
pub struct ClassifiedOp<'a> {
    /// What it did.
    pub class: &'a OpClass,
    /// The position at which it was invoked.
    pub invoked: u32,
    /// The position by which it had taken effect; none if it may never do.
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

/// What an operation asks of, and does to, an object that holds one value at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access<'a> {
    /// It found this value, and left it there.
    Read(&'a Value),
    /// It put this value there, whatever was there before.
    Write(&'a Value),
    /// It replaced one value by another.
    Swap {
        /// The value it found.
        from: &'a Value,
        /// The value it left, which is another one.
        to: &'a Value,
    },
    /// It found some other value than this one.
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

/// Lets whoever has a specification get back the type that they made it of.
pub trait Typed {
    /// The value, whose type can then be asked for.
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

    /// The functions that it knows, and what others call them: for histories that other tools wrote. None if it does
    /// not say.
    fn functions(&self) -> &'static [Function] {
        &[]
    }

    /// The names of models that allow more, and that somebody may have meant who chose this one.
    fn looser(&self) -> &'static [&'static str] {
        &[]
    }

    /// For an object of which nobody knows how it began, some values of [`Options::initial`] that are enough to try: if
    /// these operations are linearizable from any, they are from one of them. The first is tried first. None if the
    /// model can't tell.
    fn origins(&self, ran: &[ClassifiedOp<'_>]) -> Option<Vec<Value>> {
        let _ = ran;
        None
    }

    /// What the operation did; none if its outcome says nothing about the object (a read that crashed, a write
    /// that certainly failed). An operation of unknown outcome that may change the object is of the class of
    /// its success.
    ///
    /// # Errors
    /// In words, when the model has no such function or the value is of the wrong kind.
    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String>;

    /// Whether operations of this class never change a state in which they are possible. False is always correct;
    /// true makes the search faster and counterexamples smaller.
    fn is_observer(&self, class: &OpClass) -> bool {
        let _ = class;
        false
    }

    /// Whether there is a state in which operations of this class are impossible: true of a read, false of a write. A
    /// history in which no such operation ended is [not exercised](crate::Verdict::NotExercised).
    fn can_be_wrong(&self, class: &OpClass) -> bool {
        let _ = class;
        true
    }

    /// The state after an operation; none if it is impossible in this state.
    fn step(&self, state: &Value, class: &OpClass) -> Option<Value>;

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
            text.push_str(&describe::found(operation));
        }
        text
    }

    /// The state in words: `x = 3`.
    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        format!("{} = {}", Name("the object", key), Quoted(state))
    }

    /// What an operation of this class would have needed, in words: `it read 7`.
    fn describe_need(&self, class: &OpClass) -> String {
        let OpClass {
            action,
            argument,
            result,
        } = class;
        match (argument, result) {
            (Value::Null, Value::Null) => format!("it is to {action}"),
            (argument, Value::Null) => format!("it is to {action} {}", Quoted(argument)),
            (Value::Null, result) => format!("its {action} gave {}", Quoted(result)),
            (argument, result) => format!("its {action} {} gave {}", Quoted(argument), Quoted(result)),
        }
    }

    /// The class as an access to a single value; none if the model (or this class) is not of that kind.
    fn access<'a>(&self, class: &'a OpClass) -> Option<Access<'a>> {
        let _ = class;
        None
    }

    /// The class of an operation that leaves the same, but does not mind what it finds: wherever one of `class` is
    /// possible, one of this class is, and with the same effect. None if `class` minds nothing, or if there is none.
    /// Counterexamples are made smaller with it.
    fn blind(&self, class: &OpClass) -> Option<OpClass> {
        let _ = class;
        None
    }

    /// For each class of `crashed` operations, the last of the `completed` ones that could make use of it: an
    /// operation of unknown outcome may be taken not to have happened when no completed operation can tell
    /// (docs/algorithms.md, Search, R5). `completed` is in the order of returns. None if no operation can tell; the last
    /// index if the model does not know, which is always correct.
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

/// What an object does with its items: a report can then tell what became of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Items {
    /// They are there or not, and reading does not remove them.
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
