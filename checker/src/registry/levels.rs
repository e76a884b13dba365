//! Consistency levels of single objects. Each level of a model is a model of its own: `eventual-set` is `set` at the level
//! eventual.

use std::fmt;
use std::sync::OnceLock;

use crate::eventual::checkers as eventual;
use crate::specification::Model;

/// What a system promises of single objects. Transactions have [isolation levels](crate::transactions::Level) instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ObjectLevel {
    /// Herlihy and Wing, 1990.
    Linearizable,
    /// Lamport, 1979.
    Sequential,
    /// Vogels, 2009, as far as a finite history shows it.
    Eventual,
}

impl ObjectLevel {
    /// All levels, the strongest first.
    pub const ALL: &[ObjectLevel] = &[Self::Linearizable, Self::Sequential, Self::Eventual];

    /// Its name after `--consistency`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Sequential => "sequential",
            Self::Eventual => "eventual",
        }
    }

    /// What a history that keeps it is called: `eventually consistent`.
    pub fn adjective(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Sequential => "sequentially consistent",
            Self::Eventual => "eventually consistent",
        }
    }

    /// What it promises, in a sentence.
    pub fn gloss(self) -> &'static str {
        match self {
            Self::Linearizable => "Each operation on an object takes effect at one moment while it runs.",
            Self::Sequential => {
                "All clients see one order of all operations, which keeps each client's own order but not real time."
            }
            Self::Eventual => {
                "Reads may be late, but nothing acknowledged is lost, and in the end all nodes agree."
            }
        }
    }
}

impl fmt::Display for ObjectLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// What the name of a model begins with at the level sequential.
pub(super) const SEQUENTIAL: &str = "sequential-";

/// For each linearizable model, the same specification under another name, and the model itself.
static SEQUENTIAL_MODELS: OnceLock<Vec<(Model, &'static Model)>> = OnceLock::new();

fn sequential_models() -> Vec<(Model, &'static Model)> {
    let derive = |model: &'static Model| {
        let name = format!("{SEQUENTIAL}{}", model.name).leak();
        (Model { name, ..*model }, model)
    };
    let all = super::all().filter(|model| model.level() == Some(ObjectLevel::Linearizable));
    all.map(derive).collect()
}

impl Model {
    /// The linearizable model that this one checks at the level sequential, if it is one of those. A user's own model may have
    /// any name, so the names are compared by their address.
    pub(crate) fn sequential_of(&self) -> Option<&'static Model> {
        let mut all = SEQUENTIAL_MODELS.get()?.iter();
        all.find_map(|(derived, of)| std::ptr::eq(derived.name, self.name).then_some(*of))
    }

    /// The level that it checks. None for transactions, and for other checks of whole histories.
    pub fn level(&self) -> Option<ObjectLevel> {
        if eventual::named(self.name).is_some() {
            return Some(ObjectLevel::Eventual);
        }
        if self.sequential_of().is_some() {
            return Some(ObjectLevel::Sequential);
        }
        let is_by_key = super::of(self, &Default::default()).history_checker.is_none();
        is_by_key.then_some(ObjectLevel::Linearizable)
    }

    /// The model that checks the same objects at this level, if there is one. Your own model must be [added](crate::model::add)
    /// first.
    pub fn at(&'static self, level: ObjectLevel) -> Option<&'static Model> {
        let linearizable = match self.level()? {
            own if own == level => return Some(self),
            ObjectLevel::Linearizable => self,
            ObjectLevel::Sequential => self.sequential_of()?,
            ObjectLevel::Eventual => Model::by_name(eventual::named(self.name)?.eventual.weakens[0].name)?,
        };
        match level {
            ObjectLevel::Linearizable => Some(linearizable),
            ObjectLevel::Sequential => {
                let mut all = SEQUENTIAL_MODELS.get_or_init(sequential_models).iter();
                all.find_map(|(derived, of)| (of.name == linearizable.name).then_some(derived))
            }
            ObjectLevel::Eventual => {
                Model::by_name(eventual::weakening(linearizable.name)?.eventual.model.name)
            }
        }
    }
}
