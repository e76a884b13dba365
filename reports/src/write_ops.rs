//! Which functions change objects, as the checker's model says.

use std::collections::{BTreeMap, BTreeSet};

use partita_checker::{Analysis, Model, Options};
use partita_history::{History, Operation};

/// So many operations of a function that only looked are enough to say that it only looks.
const LOOKED_AT_MAX: u32 = 200;

/// The functions that change objects; none where no check names a model that knows.
pub(crate) struct Writes(BTreeSet<String>);

impl Writes {
    pub(crate) fn of(checks: &[Analysis], history: &History) -> Option<Writes> {
        let model = checks.iter().find_map(|check| Model::by_name(&check.model))?;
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

    pub(crate) fn has(&self, operation: &Operation<'_>) -> bool {
        self.0.contains(operation.f)
    }
}
