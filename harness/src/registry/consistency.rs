//! The values of `--consistency`, and the checks that each selects.

use std::fmt;
use std::str::FromStr;

use anyhow::bail;
use partita_checker::transactions::Level;
use partita_checker::{Analysis, Model, ObjectLevel, STRONG_SESSION_CAUSAL, sql};
use serde::{Deserialize, Serialize};

use crate::registry::name_lookup::unknown;

/// The level that decides a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "&'static str", try_from = "String")]
pub(crate) enum Consistency {
    /// For single objects. It selects a model.
    Object(ObjectLevel),
    /// For transactions. It is an option of their model.
    Isolation(Level),
    /// For transactions too, but it selects a model.
    StrongSessionCausal,
}

/// Below strict serializability, its reads may be stale.
pub(crate) const BANK: &str = "bank";

impl Consistency {
    pub(crate) fn all() -> impl Iterator<Item = Consistency> {
        let of_objects = ObjectLevel::ALL.iter().copied().map(Self::Object);
        of_objects
            .chain(Level::ALL.map(Self::Isolation))
            .chain([Self::StrongSessionCausal])
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Object(level) => level.name(),
            Self::Isolation(level) => level.name(),
            Self::StrongSessionCausal => STRONG_SESSION_CAUSAL.name,
        }
    }

    pub(crate) fn gloss(self) -> &'static str {
        match self {
            Self::Object(level) => level.gloss(),
            Self::Isolation(level) => level.gloss(),
            Self::StrongSessionCausal => {
                "Causal, and a client always sees what it did and saw before. Most papers call this causal."
            }
        }
    }

    pub(crate) fn isolation(self) -> Option<Level> {
        match self {
            Self::Object(_) | Self::StrongSessionCausal => None,
            Self::Isolation(level) => Some(level),
        }
    }

    /// Whether it is the kind of level that this model has.
    pub(crate) fn concerns(self, model: &Model) -> bool {
        match self {
            Self::Object(_) => model.level().is_some(),
            Self::Isolation(_) => model.has_levels() || Model::is_sql(model.name) || model.name == BANK,
            Self::StrongSessionCausal => model.has_levels() || model.name == STRONG_SESSION_CAUSAL.name,
        }
    }

    /// The checks of one history at this level. Those that it does not concern stay as they are.
    ///
    /// # Errors
    /// When it concerns none of them, or one does not have this level. `what` names them: ``workload `lock` ``.
    pub(crate) fn apply(self, models: &[&'static Model], what: &str) -> anyhow::Result<Vec<&'static Model>> {
        if models.iter().any(|model| Model::is_sql(model.name))
            && self.isolation().and_then(sql::level).is_none()
        {
            bail!(
                "{what} has no check of --consistency {self}: choose serializable or snapshot-isolation. To see what a weaker level \
                 allows, run with that as --isolation, and with --consistency serializable"
            );
        }
        if !models.iter().any(|model| self.concerns(model)) {
            let has_transactions = models.iter().any(|model| model.has_levels());
            let (kind, has) = match (self, models.iter().find(|model| model.level().is_some())) {
                (Self::Object(_), _) if has_transactions => (
                    "single objects",
                    "has transactions: name an isolation level such as serializable (see `partita list levels`), or",
                ),
                (Self::Object(_), _) => ("single objects", "has a check without levels:"),
                (_, None) => ("transactions", "has a check without levels:"),
                (_, Some(model)) => {
                    bail!(
                        "--consistency {self} is for transactions, and {what} has none: {}",
                        choices(model)
                    )
                }
            };
            bail!("--consistency {self} is for {kind}, and {what} {has} leave out --consistency");
        }
        let at = |&model: &&'static Model| match self {
            Self::Object(level) if self.concerns(model) => match model.at(level) {
                Some(model) => Ok(model),
                None => bail!("{what} has no check of --consistency {level}: {}", choices(model)),
            },
            Self::StrongSessionCausal if self.concerns(model) => Ok(&STRONG_SESSION_CAUSAL),
            _ => Ok(model),
        };
        models.iter().map(at).collect()
    }
}

/// Whether a result is about transactions, at any of their levels.
pub(crate) fn is_of_transactions(analysis: &Analysis) -> bool {
    analysis.isolation.is_some() || analysis.model == STRONG_SESSION_CAUSAL.name
}

/// What can be asked for instead.
fn choices(model: &'static Model) -> String {
    let levels = ObjectLevel::ALL
        .iter()
        .filter(|&&level| model.at(level).is_some());
    let levels: Vec<_> = levels.map(|level| level.name()).collect();
    format!("leave out --consistency, or choose one of {}", levels.join(", "))
}

impl fmt::Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Consistency {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::all().find(|level| level.name() == name);
        found.ok_or_else(|| unknown("level", name, Self::all().map(Self::name)))
    }
}

impl TryFrom<String> for Consistency {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        name.parse()
    }
}

impl From<Consistency> for &'static str {
    fn from(level: Consistency) -> Self {
        level.name()
    }
}
