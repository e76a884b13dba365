//! Checks the calls on a whole store against an ordered map. `docs/storage-engines.md` has the calls and the promises.
//!
//! A scan or a batch spans keys, so the history is not split by the map's keys. It is split by the keys of its operations, each of
//! which names one life of the store.
//!
//! - [`steps`]: reduces the calls to changes and observations of spans of keys.
//! - [`state`]: the content of the map.
//! - [`search`]: looks for an order of the steps.
//! - [`story`]: explains a read for which there is none.

mod search;
mod state;
mod steps;
mod story;
#[cfg(test)]
mod tests;

use partita_history::{History, counted};

use self::search::Found;
use self::steps::Durability;
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker, unspecified};
use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::prose::Clock;
use crate::specification::{InitialState, Model};
use crate::verdict::{KeyResult, Verdict};

/// About what a configuration of the search takes, in bytes. It shares most of its state with others.
const CONFIGURATION_BYTES: u64 = 2048;

pub(crate) struct OrderedMapChecker {
    pub(crate) model: Model,
    durability: Durability,
}

pub(crate) const DURABLE_MAP: OrderedMapChecker = OrderedMapChecker {
    model: unspecified(
        "ordered-map",
        "a whole store with sorted keys, batches, scans, spaces and snapshots; no restart loses anything",
    ),
    durability: Durability::Full,
};

pub(crate) const ACKNOWLEDGED_MAP: OrderedMapChecker = OrderedMapChecker {
    model: unspecified(
        "acknowledged-ordered-map",
        "the same, but a crash may undo writes that were read and not acknowledged",
    ),
    durability: Durability::Acknowledged,
};

pub(crate) const PREFIX_MAP: OrderedMapChecker = OrderedMapChecker {
    model: unspecified(
        "prefix-ordered-map",
        "the same, but a crash may undo the latest writes, back to the last sync",
    ),
    durability: Durability::Prefix,
};

pub(crate) fn is_model(model: &Model) -> bool {
    [DURABLE_MAP, ACKNOWLEDGED_MAP, PREFIX_MAP]
        .iter()
        .any(|it| it.model.name == model.name)
}

impl HistoryChecker for OrderedMapChecker {
    fn name(&self) -> &str {
        self.model.name
    }

    fn summary(&self) -> &str {
        self.model.summary
    }

    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let options = context.options;
        if !options.initial.is_null()
            || ![InitialState::Same, InitialState::nothing()].contains(&options.before)
        {
            let message = format!("the model `{}` begins with an empty store", self.name());
            return Err(InputError::of_check(message));
        }
        let (interruption, clock) = (Interruption::new(context.stop), Clock::new(history));
        let room = usize::try_from(options.memory_bytes_max / CONFIGURATION_BYTES).unwrap_or(usize::MAX);
        let (mut keys, mut anomalies) = (Vec::new(), Vec::new());
        for (key, operations) in history.key_groups().iter() {
            let judged = steps::of(history, operations, &interruption).and_then(|life| {
                let teller = story::Teller {
                    history,
                    clock,
                    steps: &life.steps,
                    durability: self.durability,
                };
                if let Some(flaw) = &life.flaw {
                    return Ok((Verdict::Invalid, Some(teller.of_flaw(flaw))));
                }
                let found = search::search(&life.steps, self.durability, room, &interruption)?;
                Ok(match found {
                    Found::Order => (Verdict::Valid, None),
                    Found::TooMany => (Verdict::Unknown, None),
                    Found::Stuck { read, states } => (Verdict::Invalid, Some(teller.of_read(read, &states))),
                })
            });
            let (verdict, anomaly) = match judged {
                // A violation in an earlier life stands.
                Err(error) if error.is_interrupted() => (Verdict::Unknown, None),
                judged => judged?,
            };
            anomalies.extend(anomaly.filter(|_| anomalies.len() < options.explained_max.max(1)));
            keys.push(KeyResult {
                key: key.cloned(),
                verdict,
                operations: operations.len(),
                verified_events: if verdict == Verdict::Valid {
                    history.events()
                } else {
                    0
                },
                configurations: 0,
            });
        }
        let verdict = keys.iter().map(|key| key.verdict).max().unwrap_or_default();
        let calls = counted(history.len() as u64, "call");
        let reason = match (anomalies.first(), verdict, keys.len()) {
            (Some(first), ..) => format!("The store does not behave like an ordered map: {}.", first.name),
            (_, Verdict::Unknown, _) => {
                "The time or the memory was up: too many calls overlap, or have an unknown outcome."
                    .to_owned()
            }
            (.., 0 | 1) => format!("An ordered map explains the results of {calls}."),
            (.., lives) => format!("An ordered map explains the results of {calls} in {lives} lives."),
        };
        Ok(CheckResult {
            anomalies,
            keys: Some(keys),
            assumptions: vec!["a call with an unknown outcome takes no effect after the next restart".into()],
            ..CheckResult::new(verdict, reason)
        })
    }
}
