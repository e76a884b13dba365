//! Consistency levels of single objects. Each level of a model is a model of its own: `eventual-set` is `set` at the level
//! eventual.

use std::fmt;

use crate::specification::Model;

/// What a system promises of single objects. Transactions have [isolation levels](crate::transactions::Level) instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ObjectLevel {
    /// Herlihy and Wing, 1990.
    Linearizable,
    /// Vogels, 2009, as far as a finite history shows it.
    Eventual,
}

impl ObjectLevel {
    /// All levels, the strongest first.
    pub const ALL: &[ObjectLevel] = &[Self::Linearizable, Self::Eventual];

    /// Its name after `--consistency`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Eventual => "eventual",
        }
    }

    /// What a history that keeps it is called: `eventually consistent`.
    pub fn adjective(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Eventual => "eventually consistent",
        }
    }

    /// What it promises, in a sentence.
    pub fn gloss(self) -> &'static str {
        match self {
            Self::Linearizable => "Each operation on an object takes effect at one moment while it runs.",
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

/// Each eventual check, and the linearizable models that it stands in for. The first of those is its own stronger form.
const EVENTUAL: &[(&str, &[&str])] = &[
    ("eventual-set", &["grow-only-set", "set"]),
    ("eventual-counter", &["counter"]),
    (
        "eventual-queue",
        &["fifo-queue", "bag", "stack", "priority-queue"],
    ),
];

impl Model {
    /// The level that it checks. None for transactions, and for other checks of whole histories.
    pub fn level(&self) -> Option<ObjectLevel> {
        if EVENTUAL.iter().any(|(name, _)| *name == self.name) {
            return Some(ObjectLevel::Eventual);
        }
        let is_by_key = super::of(self, &Default::default()).history_checker.is_none();
        is_by_key.then_some(ObjectLevel::Linearizable)
    }

    /// The model that checks the same objects at this level, if there is one.
    pub fn at(&'static self, level: ObjectLevel) -> Option<&'static Model> {
        let linearizable = match self.level()? {
            own if own == level => return Some(self),
            ObjectLevel::Linearizable => self,
            ObjectLevel::Eventual => {
                let (_, stronger) = EVENTUAL.iter().find(|(name, _)| *name == self.name)?;
                Model::by_name(stronger[0])?
            }
        };
        match level {
            ObjectLevel::Linearizable => Some(linearizable),
            ObjectLevel::Eventual => {
                let (name, _) = EVENTUAL.iter().find(|(_, of)| of.contains(&linearizable.name))?;
                Model::by_name(name)
            }
        }
    }
}
