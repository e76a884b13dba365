//! Witnesses: a linearization as the proof of a pass, and a verifier that shares no code with the search.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::{History, OpId, Value};
use serde::{Deserialize, Serialize};

use crate::per_key_specification::KeySpecifications;
use crate::prose::{Clock, client, client_via};
use crate::specification::{Model, Options, Specification};

/// An order of one key's operations that its model accepts and real time allows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Witness {
    /// The key; none for operations without one.
    pub key: Option<Value>,
    /// The operations, in the order in which they took effect: all completed ones that say something about the
    /// object, and those of unknown outcome that must have happened. In an ordered map, the writes that a restart has undone
    /// come once more, right after it.
    pub order: Vec<OpId>,
}

/// One step of a linearization, in words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescribedStep {
    /// The operation that takes effect.
    pub operation: OpId,
    /// Who did what: `client 3 (via n1): write x = 1`.
    pub what: String,
    /// The model's state after it; empty for a model without a specification.
    pub state: String,
    /// Why it is at this place, if that is not obvious; otherwise empty.
    pub why: String,
}

impl Witness {
    /// Describes each step, to show why a surprising history is valid. It stops at the first operation that the model
    /// rejects, so a witness that [`verify`](crate::verify) accepts is described in full.
    pub fn describe(&self, history: &History, model: &Model, options: &Options) -> Vec<DescribedStep> {
        // An order that proves sequential consistency has the operations of all keys.
        let mut keys: BTreeMap<Option<&Value>, Vec<OpId>> = BTreeMap::new();
        for &id in self.order.iter().filter(|&&id| history.get(id).is_some()) {
            keys.entry(history.operation(id).key).or_default().push(id);
        }
        let keys: Vec<_> = keys.into_iter().collect();
        let Ok(origins) = KeySpecifications::new(
            history,
            keys.iter().map(|(key, ids)| (*key, &ids[..])),
            model,
            options,
        ) else {
            return Vec::new();
        };
        let has_states = model.has_specification();
        let from = |origin| {
            let specification = |(place, (key, _)): (usize, &(_, _))| (*key, origins.nth(place, origin));
            self.describe_from(
                &keys.iter().enumerate().map(specification).collect(),
                history,
                has_states,
            )
        };
        let steps = (0..origins.of(0).count()).map(from);
        steps.max_by_key(Vec::len).unwrap_or_default()
    }

    /// Describes each step, starting from the initial states of these specifications.
    fn describe_from(
        &self,
        specifications: &BTreeMap<Option<&Value>, &dyn Specification>,
        history: &History,
        has_states: bool,
    ) -> Vec<DescribedStep> {
        let clock = Clock::new(history);
        let (mut states, mut taken) = (BTreeMap::new(), BTreeSet::new());
        // What took effect already, and began last.
        let mut latest: Option<(u32, OpId)> = None;
        let mut steps = Vec::with_capacity(self.order.len());
        for &id in &self.order {
            let Some(operation) = history.get(id) else { break };
            let specification = specifications[&operation.key];
            let state = states
                .entry(operation.key)
                .or_insert_with(|| specification.initial());
            if has_states {
                let class = specification.classify(&operation).ok().flatten();
                let Some(next) = class.and_then(|class| specification.step(state, &class)) else {
                    break;
                };
                *state = next;
            }
            let invoked = operation.invoked.position;
            let is_again = !has_states && !taken.insert(id);
            let why = match latest.filter(|&(began, _)| began > invoked) {
                _ if is_again => "the restart has undone it".to_owned(),
                _ if operation.deadline().is_none() => {
                    "its outcome is unknown, and here it is taken to have happened".to_owned()
                }
                Some((began, _)) if operation.deadline() < Some(began) => {
                    "real time has it earlier, but only the order of each client counts".to_owned()
                }
                Some((_, other)) => {
                    let other = history.operation(other);
                    let began = clock.at(other.invoked);
                    format!(
                        "it was still running when {} began its {}, {began}",
                        client(other),
                        other.f
                    )
                }
                None => String::new(),
            };
            latest = latest.max(Some((invoked, id)));
            steps.push(DescribedStep {
                operation: id,
                what: format!(
                    "{}: {}",
                    client_via(operation),
                    specification.describe(&operation)
                ),
                state: match has_states {
                    true => specification.describe_state(operation.key, state),
                    false => String::new(),
                },
                why,
            });
        }
        steps
    }
}

/// Why a witness proves nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WitnessError {
    /// There is no witness, or more than one, for a key.
    #[error("{count} witnesses for {}, expected one", name(.key.as_ref()))]
    Keys {
        /// The key.
        key: Option<Value>,
        /// How many there are.
        count: usize,
    },
    /// An operation belongs to another key, says nothing about the object, or occurs twice.
    #[error("operation {0} has no place in this order, or is in it twice")]
    Misplaced(OpId),
    /// A completed operation is not in the order.
    #[error("operation {0} completed, but is not in the order")]
    Missing(OpId),
    /// An operation comes after one that was invoked only after it had returned.
    #[error("operation {late} comes after operation {early}, which began only when it had ended")]
    RealTime {
        /// The operation that had ended.
        late: OpId,
        /// The operation that began afterwards.
        early: OpId,
    },
    /// The model does not accept an operation at its place.
    #[error("operation {0} is impossible at its place")]
    Impossible(OpId),
    /// An order of transactions that does not explain what they found.
    #[error(transparent)]
    Transactions(partita_transactions::OrderError),
    /// The model judges histories as a whole, and knows no order that proves a pass.
    #[error("histories of this model are judged as a whole, and no order proves the verdict")]
    NoOrder,
    /// The model can't tell what may have been there before the first operation.
    #[error("the state before the first operation must be given")]
    Origin,
}

fn name(key: Option<&Value>) -> String {
    key.map_or("the operations without a key".to_owned(), |key| {
        format!("key {key}")
    })
}

/// [`verify`](crate::verify) for a model that is checked key by key.
pub(crate) fn verify_by_key(
    history: &History,
    model: &Model,
    options: &Options,
    witnesses: &[Witness],
) -> Result<(), WitnessError> {
    let mut by_key: BTreeMap<Option<&Value>, Vec<&Witness>> = BTreeMap::new();
    for witness in witnesses {
        by_key.entry(witness.key.as_ref()).or_default().push(witness);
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
        match by_key.remove(key).as_deref() {
            Some([witness]) => {
                // It is enough that the order is possible from one of them.
                let verify = |specification| verify_key(history, specification, operations, &witness.order);
                let mut found = Ok(());
                for specification in origins.of(place) {
                    found = verify(specification);
                    if found.is_ok() {
                        break;
                    }
                }
                found?;
            }
            other => {
                return Err(WitnessError::Keys {
                    key: key.cloned(),
                    count: other.map_or(0, <[_]>::len),
                });
            }
        }
    }
    match by_key
        .into_iter()
        .find_map(|(_, extra)| extra[0].order.first().copied())
    {
        Some(stray) => Err(WitnessError::Misplaced(stray)),
        None => Ok(()),
    }
}

pub(crate) fn verify_key(
    history: &History,
    specification: &dyn Specification,
    operations: &[OpId],
    order: &[OpId],
) -> Result<(), WitnessError> {
    let mut remaining: BTreeSet<OpId> = operations.iter().copied().collect();
    let mut state = specification.initial();
    // The latest invocation so far, and whose it is.
    let mut latest: Option<(u32, OpId)> = None;
    for &id in order {
        if !remaining.remove(&id) {
            return Err(WitnessError::Misplaced(id));
        }
        let operation = history.operation(id);
        let Ok(Some(class)) = specification.classify(&operation) else {
            return Err(WitnessError::Misplaced(id));
        };
        if let (Some(deadline), Some((invoked, early))) = (operation.deadline(), latest)
            && deadline < invoked
        {
            return Err(WitnessError::RealTime { late: id, early });
        }
        latest = latest.max(Some((operation.invoked.position, id)));
        state = specification
            .step(&state, &class)
            .ok_or(WitnessError::Impossible(id))?;
    }
    let missing = remaining.into_iter().find(|&id| {
        let operation = history.operation(id);
        operation.deadline().is_some() && !matches!(specification.classify(&operation), Ok(None))
    });
    missing.map_or(Ok(()), |id| Err(WitnessError::Missing(id)))
}

#[cfg(test)]
mod tests {
    use partita_history::jsonl;

    use super::*;
    use crate::{check_with_witness, verify};

    const HISTORY: &str = concat!(
        r#"{"process":1,"type":"invoke","f":"write","key":"x","value":1}"#,
        "\n",
        r#"{"process":2,"type":"invoke","f":"write","key":"x","value":2}"#,
        "\n",
        r#"{"process":1,"type":"ok","f":"write","key":"x","value":1}"#,
        "\n",
        r#"{"process":2,"type":"info","f":"write","key":"x","value":2}"#,
        "\n",
        r#"{"process":3,"type":"invoke","f":"read","key":"x","value":null}"#,
        "\n",
        r#"{"process":3,"type":"ok","f":"read","key":"x","value":1}"#,
        "\n",
        r#"{"process":3,"type":"invoke","f":"read","key":"x","value":null}"#,
        "\n",
        r#"{"process":3,"type":"ok","f":"read","key":"x","value":2}"#,
        "\n",
    );

    #[test]
    fn broken_witnesses_are_refused() {
        let history = jsonl::read(HISTORY.as_bytes(), false).unwrap();
        let model = Model::by_name("register").unwrap();
        let options = Options::default();
        let (_, witnesses) = check_with_witness(&history, model, &options, &|| false).unwrap();
        let judge = |witnesses: &[Witness]| verify(&history, model, &options, witnesses);
        let with = |order: &[OpId]| {
            judge(&[Witness {
                key: Some("x".into()),
                order: order.to_vec(),
            }])
        };
        assert_eq!(judge(&witnesses), Ok(()));
        assert_eq!(witnesses[0].order, [0, 2, 1, 3]);
        let steps = witnesses[0].describe(&history, model, &options);
        let states: Vec<&str> = steps.iter().map(|steps| steps.state.as_str()).collect();
        assert_eq!(states, ["x = 1", "x = 1", "x = 2", "x = 2"]);
        assert_eq!(steps[2].what, "client 2: write x = 2, outcome unknown");
        assert!(steps[2].why.starts_with("its outcome is unknown"), "{steps:?}");
        assert!(steps[0].why.is_empty() && steps[3].why.is_empty(), "{steps:?}");
        assert_eq!(with(&[0, 2, 1]), Err(WitnessError::Missing(3)));
        assert_eq!(with(&[0, 2, 1, 3, 1]), Err(WitnessError::Misplaced(1)));
        assert_eq!(with(&[0, 2, 1, 3, 9]), Err(WitnessError::Misplaced(9)));
        assert_eq!(with(&[0, 2, 3, 1]), Err(WitnessError::Impossible(3)));
        assert_eq!(with(&[2, 0, 1, 3]), Err(WitnessError::Impossible(2)));
        assert_eq!(
            with(&[1, 3, 0, 2]),
            Err(WitnessError::RealTime { late: 0, early: 3 })
        );
        let keys = |count| WitnessError::Keys {
            key: Some("x".into()),
            count,
        };
        assert_eq!(judge(&[]), Err(keys(0)));
        assert_eq!(judge(&[witnesses[0].clone(), witnesses[0].clone()]), Err(keys(2)));
        assert_eq!(keys(0).to_string(), "0 witnesses for key x, expected one");
    }
}
