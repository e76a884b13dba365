//! Verifies an order that is to prove sequential consistency. It shares no code with the search.

use std::collections::BTreeMap;

use partita_history::{History, OpId, Value};

use crate::per_key_specification::KeySpecifications;
use crate::specification::{Model, Options, Specification};
use crate::witness::WitnessError;

/// # Errors
/// The first thing that is wrong with the order.
pub(crate) fn verify(
    history: &History,
    model: &Model,
    options: &Options,
    order: &[OpId],
) -> Result<(), WitnessError> {
    let mut is_listed = vec![false; history.len()];
    let mut by_key: BTreeMap<Option<&Value>, Vec<OpId>> = BTreeMap::new();
    // For each client, the invocation of its latest operation so far.
    let mut latest: BTreeMap<u64, u32> = BTreeMap::new();
    for &id in order {
        let operation = history.get(id).ok_or(WitnessError::Misplaced(id))?;
        let latest = latest.entry(operation.process).or_default();
        let is_overtaken = operation.deadline().is_some() && operation.invoked.position < *latest;
        if std::mem::replace(&mut is_listed[id], true) || is_overtaken {
            return Err(WitnessError::Misplaced(id));
        }
        *latest = operation.invoked.position.max(*latest);
        by_key.entry(operation.key).or_default().push(id);
    }
    let keys: Vec<_> = history.by_key().into_iter().collect();
    let origins = KeySpecifications::new(
        history,
        keys.iter().map(|(key, ids)| (*key, &ids[..])),
        model,
        options,
    )
    .map_err(|_| WitnessError::Origin)?;
    for (place, (key, operations)) in keys.iter().enumerate() {
        let replay = |specification: &dyn Specification| {
            let class = |id| specification.classify(&history.operation(id));
            let mut state = specification.initial();
            for &id in by_key.get(key).into_iter().flatten() {
                let class = class(id).ok().flatten().ok_or(WitnessError::Misplaced(id))?;
                state = specification
                    .step(&state, &class)
                    .ok_or(WitnessError::Impossible(id))?;
            }
            let is_needed = |id| history.operation(id).deadline().is_some() && class(id) != Ok(None);
            let missing = operations.iter().find(|&&id| !is_listed[id] && is_needed(id));
            missing.map_or(Ok(()), |&id| Err(WitnessError::Missing(id)))
        };
        origins
            .of(place)
            .map(replay)
            .reduce(Result::or)
            .unwrap_or(Ok(()))?;
    }
    Ok(())
}
