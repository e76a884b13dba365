//! Sequential specifications: what each operation means to an object that does one thing at a time.
//!
//! A [`Model`] is an entry of the registry [`ALL`]; it makes a [`Specification`] for given [`Options`]. The crate's
//! README says how to add one.

pub(crate) mod append_log;
pub(crate) mod bag;
mod bank;
mod before;
mod cas_register;
mod cell;
pub(crate) mod collection;
pub(crate) mod counter;
pub(crate) mod facts;
mod fenced_lock;
mod fifo_queue;
mod functions;
pub(crate) mod grow_only_set;
pub(crate) mod kv;
pub(crate) mod list;
mod list_append;
pub(crate) mod lock;
pub(crate) mod multi_register;
mod mutex;
mod options;
mod owned_mutex;
mod priority_queue;
mod reentrant_mutex;
mod register;
mod rw_register;
mod semaphore;
pub(crate) mod set;
mod stack;
pub(crate) mod transaction;
mod unique_ids;
pub(crate) mod versioned_register;
mod words;
pub(crate) mod write_once_register;

use std::any::Any;
use std::sync::OnceLock;

use partita_history::{Operation, Outcome, Value};

use words::{Name, Quoted};

pub use before::Ran;
pub(crate) use facts::Online;
pub use facts::{Facts, Items};
pub use functions::Function;
pub use options::{Before, Engine, FailMeaning, NilReads, Options};

/// All built-in models.
pub const ALL: &[Model] = &[
    register::MODEL,
    cas_register::MODEL,
    versioned_register::MODEL,
    write_once_register::MODEL,
    multi_register::MODEL,
    list_append::MODEL,
    rw_register::MODEL,
    kv::MODEL,
    counter::MODEL,
    set::MODEL,
    grow_only_set::MODEL,
    list::MODEL,
    append_log::MODEL,
    fifo_queue::MODEL,
    bag::MODEL,
    stack::MODEL,
    priority_queue::MODEL,
    mutex::MODEL,
    owned_mutex::MODEL,
    reentrant_mutex::MODEL,
    semaphore::MODEL,
    fenced_lock::MODEL,
    bank::MODEL,
    unique_ids::MODEL,
];

/// Those that the program brought.
static ADDED: OnceLock<Vec<Model>> = OnceLock::new();

/// Adds models of your own for the rest of the process, so that they are found [by name](Model::by_name). Call it once, before
/// any model is looked up.
///
/// # Panics
/// When two models have the same name, or this is not the first call.
pub fn add(models: Vec<Model>) {
    for (at, model) in models.iter().enumerate() {
        let is_taken = ALL
            .iter()
            .chain(&models[..at])
            .any(|known| known.name == model.name);
        assert!(!is_taken, "there are two models with the name `{}`", model.name);
    }
    assert!(ADDED.set(models).is_ok(), "models can be added only once");
}

/// All models: the built-in ones, and those that the program [added](add).
pub fn all() -> impl Iterator<Item = &'static Model> {
    ALL.iter().chain(ADDED.get().into_iter().flatten())
}

/// The model of a history that fits several, and this one.
pub(crate) const DEFAULT: &Model = &cas_register::MODEL;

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

impl Model {
    /// The model of that name.
    pub fn by_name(name: &str) -> Option<&'static Model> {
        all().find(|model| model.name == name)
    }

    /// Whether histories are judged by [isolation levels](crate::transactions::Level).
    pub fn has_levels(&self) -> bool {
        let entire = (self.specification)(&Options::default()).facts().entire;
        entire.is_some_and(|entire| entire.checker == crate::isolation::CHECKER)
    }

    /// What its objects do with items, if they hold several; none as well if the model is a user's own.
    pub fn items(&self) -> Option<Items> {
        (self.specification)(&Options::default()).facts().items
    }
}

/// The models that a random history of a few values is good enough for. Transactions write no value twice.
#[cfg(test)]
pub(crate) fn without_levels() -> impl Iterator<Item = &'static Model> + Clone {
    ALL.iter().filter(|model| !model.has_levels())
}

impl From<&Model> for Model {
    fn from(model: &Model) -> Model {
        *model
    }
}

/// The model of that name.
impl TryFrom<&str> for Model {
    type Error = String;

    fn try_from(name: &str) -> Result<Model, String> {
        Model::by_name(name).copied().ok_or_else(|| {
            let names: Vec<&str> = all().map(|model| model.name).collect();
            format!("unknown model `{name}`; there are: {}", names.join(", "))
        })
    }
}

/// What an operation did, its arguments and its outcome: operations of one class are interchangeable in their
/// effect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Class {
    /// What it did, in the specification's own words.
    pub action: &'static str,
    /// What it was given; null if nothing.
    pub argument: Value,
    /// What it returned; null if nothing, or if that does not matter.
    pub result: Value,
}

impl Class {
    /// What it did, was given, and returned.
    pub fn new(action: &'static str, argument: &Value, result: &Value) -> Class {
        Class {
            action,
            argument: argument.clone(),
            result: result.clone(),
        }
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
    fn origins(&self, ran: &[Ran<'_>]) -> Option<Vec<Value>> {
        let _ = ran;
        None
    }

    /// What the operation did; none if its outcome says nothing about the object (a read that crashed, a write
    /// that certainly failed). An operation of unknown outcome that may change the object is of the class of
    /// its success.
    ///
    /// # Errors
    /// In words, when the model has no such function or the value is of the wrong kind.
    fn classify(&self, operation: &Operation) -> Result<Option<Class>, String>;

    /// Whether operations of this class never change a state in which they are possible. False is always correct;
    /// true makes the search faster and counterexamples smaller.
    fn is_observer(&self, class: &Class) -> bool {
        let _ = class;
        false
    }

    /// Whether there is a state in which operations of this class are impossible: true of a read, false of a write. A
    /// history in which no such operation ended is [not exercised](crate::Verdict::NotExercised).
    fn can_be_wrong(&self, class: &Class) -> bool {
        let _ = class;
        true
    }

    /// The state after an operation; none if it is impossible in this state.
    fn step(&self, state: &Value, class: &Class) -> Option<Value>;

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
            text.push_str(&words::found(operation));
        }
        text
    }

    /// The state in words: `x = 3`.
    fn describe_state(&self, key: Option<&Value>, state: &Value) -> String {
        format!("{} = {}", Name("the object", key), Quoted(state))
    }

    /// What an operation of this class would have needed, in words: `it read 7`.
    fn describe_need(&self, class: &Class) -> String {
        let Class {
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
    fn access<'a>(&self, class: &'a Class) -> Option<Access<'a>> {
        let _ = class;
        None
    }

    /// The class of an operation that leaves the same, but does not mind what it finds: wherever one of `class` is
    /// possible, one of this class is, and with the same effect. None if `class` minds nothing, or if there is none.
    /// Counterexamples are made smaller with it.
    fn blind(&self, class: &Class) -> Option<Class> {
        let _ = class;
        None
    }

    /// For each class of `crashed` operations, the last of the `completed` ones that could make use of it: an
    /// operation of unknown outcome may be taken not to have happened when no completed operation can tell
    /// (docs/algorithms.md, Search, R5). `completed` is in the order of returns. None if no operation can tell; the last
    /// index if the model does not know, which is always correct.
    fn last_use(&self, completed: &[&Class], crashed: &[&Class]) -> Vec<Option<usize>> {
        vec![completed.len().checked_sub(1); crashed.len()]
    }

    /// What the checker knows of its own models besides this. A user's own model leaves it out: it may have any name, and
    /// the checker relies on nothing but the functions above.
    fn facts(&self) -> &'static Facts {
        &facts::NONE
    }
}

#[cfg(test)]
mod tests {
    use partita_history::{Call, History};

    use super::*;
    use crate::Verdict;

    /// It knows the functions of a register, and means something else by them.
    struct Own;

    impl Specification for Own {
        fn initial(&self) -> Value {
            Value::Null
        }

        fn classify(&self, operation: &Operation) -> Result<Option<Class>, String> {
            Ok(Some(Class::new("write", operation.input, operation.output)))
        }

        fn step(&self, _: &Value, _: &Class) -> Option<Value> {
            None
        }
    }

    #[test]
    fn a_users_own_model_is_only_searched_whatever_its_name() {
        let own = Model {
            name: "register",
            summary: "not the register of this crate",
            specification: |_| Box::new(Own),
        };
        let history = History::from_calls([Call::new(1, 0..1, "write", 7)]).unwrap();
        let verdict = |model, engine| {
            let options = Options {
                engine,
                ..Options::default()
            };
            crate::check(&history, model, &options, &|| false).unwrap().keys[0].verdict
        };
        let register = Model::by_name(own.name).unwrap();
        assert_eq!(verdict(register, Engine::Monitor), Verdict::Valid);
        assert_eq!(verdict(&own, Engine::Monitor), Verdict::Unknown);
        assert_eq!(verdict(&own, Engine::Auto), Verdict::Invalid);
    }

    #[test]
    fn names_are_unique_and_kebab_case_and_found() {
        for (i, model) in ALL.iter().enumerate() {
            assert!(!model.summary.is_empty());
            assert!(model.name.chars().all(|c| c.is_ascii_lowercase() || c == '-'));
            assert!(ALL[..i].iter().all(|other| other.name != model.name));
            assert_eq!(Model::by_name(model.name).unwrap().summary, model.summary);
        }
        let unknown = Model::try_from("regster").unwrap_err();
        assert!(unknown.contains("`regster`; there are: register, "), "{unknown}");
    }
}
