//! Which functions change objects, as the model says.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::{History, Operation};

use partita_checker::{Analysis, Model, ObjectLevel, Options};

/// A function counts as read-only after this many of its operations changed nothing.
const LOOKED_AT_MAX: u32 = 200;

/// The functions that change objects.
pub struct Writes(BTreeSet<String>);

impl Writes {
    /// Classifies the functions of a history. Returns `None` if no check names a known model.
    pub fn of(checks: &[Analysis], history: &History) -> Option<Writes> {
        let mut models = checks.iter().filter_map(|check| Model::by_name(&check.model));
        let model =
            models.find(|model| model.has_specification() || model.level() == Some(ObjectLevel::Eventual))?;
        let specification = (model.specification)(&Options::default());
        let mut writes = BTreeSet::new();
        let mut looked: BTreeMap<&str, u32> = BTreeMap::new();
        for operation in history.operations() {
            let looked = looked.entry(operation.f).or_default();
            if *looked >= LOOKED_AT_MAX || writes.contains(operation.f) {
                continue;
            }
            if let Ok(Some(class)) = specification.classify(&operation) {
                if specification.is_observer(&class) {
                    *looked += 1;
                } else {
                    writes.insert(operation.f.to_owned());
                }
            }
        }
        Some(Writes(writes))
    }

    /// Whether the function of this operation changes objects.
    pub fn has(&self, operation: &Operation<'_>) -> bool {
        self.0.contains(operation.f)
    }
}
