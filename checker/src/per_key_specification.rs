//! One specification per key, for objects that start in different or unknown states ([`InitialState`]).

use partita_history::{History, OpId, Value};
use rustc_hash::FxHashMap;

use crate::input_error::InputError;
use crate::specification::{InitialState, Model, Options, Specification};
use crate::subhistory;

/// For each key, the specifications from which its object may have started.
pub(crate) struct KeySpecifications {
    shared: Box<dyn Specification>,
    /// For keys with their own initial states, by index. The first is tried first.
    own: FxHashMap<usize, Vec<Box<dyn Specification>>>,
}

impl KeySpecifications {
    /// # Errors
    /// When the model can't tell what may have been there.
    pub(crate) fn new<'k>(
        history: &History,
        keys: impl Iterator<Item = (Option<&'k Value>, &'k [OpId])>,
        model: &Model,
        options: &Options,
    ) -> Result<KeySpecifications, InputError> {
        let make = |initial: &Value| (model.specification)(&options.starting_as(initial.clone()));
        let mut this = KeySpecifications {
            shared: (model.specification)(options),
            own: FxHashMap::default(),
        };
        for (place, (key, operations)) in keys.enumerate() {
            let own = match (&options.before, key) {
                (InitialState::Same, _) | (InitialState::Each(_), None) => Vec::new(),
                (InitialState::Each(each), Some(key)) => match each.get(key) {
                    Some(initial) => vec![make(initial)],
                    None => Vec::new(),
                },
                (InitialState::Any, _) => {
                    let origins = origins(history, operations, &*this.shared, model.name)?;
                    origins.iter().map(make).collect()
                }
            };
            let informed = |it: &dyn Specification| it.informed_by(history, operations);
            let own = match own.is_empty() {
                true => Vec::from_iter(informed(&*this.shared)),
                false => Vec::from_iter(own.into_iter().map(|it| informed(&*it).unwrap_or(it))),
            };
            if !own.is_empty() {
                this.own.insert(place, own);
            }
        }
        Ok(this)
    }

    /// Gives each key one of these specifications, in the order of the keys. `spare` serves a history without keys.
    pub(crate) fn one_each(
        all: Vec<Box<dyn Specification>>,
        spare: Box<dyn Specification>,
    ) -> KeySpecifications {
        KeySpecifications {
            shared: spare,
            own: all.into_iter().map(|it| vec![it]).enumerate().collect(),
        }
    }

    /// The specification that is tried first for the key at that place.
    pub(crate) fn first(&self, place: usize) -> &dyn Specification {
        self.of(place).next().unwrap_or(&*self.shared)
    }

    /// The specification with this number for the key at that place, in the order in which they are tried.
    pub(crate) fn nth(&self, place: usize, origin: usize) -> &dyn Specification {
        self.of(place).nth(origin).unwrap_or(&*self.shared)
    }

    /// The specifications of the key with this index; there is at least one.
    pub(crate) fn of(&self, place: usize) -> impl Iterator<Item = &dyn Specification> {
        let own = self.own.get(&place).filter(|own| !own.is_empty());
        let shared = own.is_none().then_some(&self.shared);
        own.into_iter()
            .flatten()
            .chain(shared)
            .map(|specification| &**specification)
    }
}

fn origins(
    history: &History,
    operations: &[OpId],
    specification: &dyn Specification,
    model: &str,
) -> Result<Vec<Value>, InputError> {
    let (entries, classes) = subhistory::classify(history, operations, specification)?;
    let ran = classes.resolve(&entries);
    specification.origins(&ran).ok_or_else(|| {
        let first = operations.first().copied().unwrap_or_default();
        let message =
            format!("an object of the model `{model}` can't be checked without knowing what it held at first: give `initial`");
        InputError::new(first, &history.operation(first), message)
    })
}
