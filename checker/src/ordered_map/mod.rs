//! Checks the calls on a whole store against an ordered map. `docs/systems/storage-engines.md` has the calls and the promises.
//!
//! A scan or a batch spans keys, so the history is not split by the map's keys. It is split by the keys of its operations, each of
//! which names one test case of the store.
//!
//! - [`calls`]: the functions, and the forms of their arguments and results.
//! - [`steps`]: reduces the calls to changes and observations of spans of keys.
//! - [`table`]: numbers their keys and values. [`choices`]: what is open about them. [`writers`]: those of each key.
//! - [`search`]: looks for an order of the steps. [`replay`] objects to a draft, [`rules`] say what must change, and the [`solver`]
//!   changes that on the [`timeline`]. [`verify`]: checks an order by itself.
//! - [`story`]: explains a read for which there is none, by [`claim`]s, which [`words`] makes sentences of. [`minimise`]: finds the
//!   results that contradict each other, among [`parts`] of the history.

pub(crate) mod calls;
mod choices;
mod claim;
mod lists;
mod minimise;
mod parts;
mod replay;
mod rules;
mod search;
mod solver;
mod steps;
mod story;
mod table;
#[cfg(test)]
mod tests;
mod timeline;
mod verify;
mod words;
mod writers;

use partita_history::{History, OpId, counted};

use self::calls::Calls;
use self::claim::Story;
use self::search::Found;
use self::solver::Limits;
use self::steps::Durability;
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker};
use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::prose::Clock;
use crate::specification::{InitialState, Model, Options, Specification};
use crate::verdict::{KeyResult, Verdict};
use crate::witness::WitnessError;

pub(crate) struct OrderedMapChecker {
    pub(crate) model: Model,
    durability: Durability,
}

pub(crate) const DURABLE_MAP: OrderedMapChecker = OrderedMapChecker {
    model: Model {
        name: "ordered-map",
        summary: "a whole store with sorted keys, batches, scans, spaces and snapshots; no restart loses anything",
        specification,
    },
    durability: Durability::Full,
};

pub(crate) const ACKNOWLEDGED_MAP: OrderedMapChecker = OrderedMapChecker {
    model: Model {
        name: "acknowledged-ordered-map",
        summary: "the same, but a crash may undo writes that were read and not acknowledged",
        specification,
    },
    durability: Durability::Acknowledged,
};

pub(crate) const PREFIX_MAP: OrderedMapChecker = OrderedMapChecker {
    model: Model {
        name: "prefix-ordered-map",
        summary: "the same, but a crash may undo the latest writes, back to the last sync",
        specification,
    },
    durability: Durability::Prefix,
};

fn specification(options: &Options) -> Box<dyn Specification> {
    let nil_reads = options.nil_reads;
    Box::new(Calls { nil_reads })
}

pub(crate) fn is_model(model: &Model) -> bool {
    [DURABLE_MAP, ACKNOWLEDGED_MAP, PREFIX_MAP]
        .iter()
        .any(|it| it.model.name == model.name)
}

/// The result for one test case.
enum Judged<'h> {
    /// With an order of its calls, and the number of results that could have been wrong.
    Valid(Vec<OpId>, usize),
    Invalid(Option<Story<'h>>),
    Unknown,
}

impl OrderedMapChecker {
    /// Judges the calls of one test case. A violation gets its story only if it `is_told`.
    fn judge<'h>(
        &self,
        history: &'h History,
        calls: &[OpId],
        context: &CheckContext<'_>,
        is_told: bool,
        interruption: &Interruption<'_>,
    ) -> Result<Judged<'h>, InputError> {
        let test_case = steps::of(
            history,
            calls,
            self.durability,
            context.options.nil_reads,
            interruption,
        )?;
        let teller = story::Teller {
            history,
            calls,
            test_case: &test_case,
            durability: self.durability,
            stop: context.stop,
        };
        if let Some(flaw) = test_case.flaw {
            return Ok(Judged::Invalid(is_told.then(|| teller.of_flaw(flaw))));
        }
        let limits = Limits {
            bytes: context.options.memory_bytes_max,
            dead_ends: search::DEAD_ENDS_MAX,
        };
        Ok(
            match search::decide(&test_case.steps, self.durability, limits, interruption)? {
                Found::Order(order) => {
                    let calls = order.into_iter().map(|step| test_case.steps[step as usize].call);
                    Judged::Valid(calls.collect(), test_case.observed())
                }
                Found::OverLimit => Judged::Unknown,
                Found::Stuck { step, places } => {
                    Judged::Invalid(is_told.then(|| teller.of_stuck(step, &places)))
                }
            },
        )
    }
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
        let (mut keys, mut anomalies, mut order, mut observed) = (Vec::new(), Vec::new(), Vec::new(), 0);
        for (key, operations) in history.key_groups().iter() {
            let is_told = anomalies.len() < options.explained_max;
            let verdict = match self.judge(history, operations, context, is_told, &interruption) {
                Ok(Judged::Valid(of_test_case, reads)) => {
                    order.extend(of_test_case);
                    observed += reads;
                    Verdict::Valid
                }
                Ok(Judged::Invalid(story)) => {
                    anomalies.extend(story.map(|story| words::anomaly(history, clock, story)));
                    Verdict::Invalid
                }
                Ok(Judged::Unknown) => Verdict::Unknown,
                // A violation in an earlier test case stands.
                Err(error) if error.is_interrupted() => Verdict::Unknown,
                Err(error) => return Err(error),
            };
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
            (_, Verdict::Invalid, _) => "The store does not behave like an ordered map.".to_owned(),
            (_, Verdict::Unknown, _) => {
                "The time or the memory was up: too many calls overlap, or have an unknown outcome."
                    .to_owned()
            }
            (.., 0 | 1) => format!("An ordered map explains the results of {calls}."),
            (.., test_cases) => {
                format!("An ordered map explains the results of {calls} in {test_cases} test cases.")
            }
        };
        Ok(CheckResult {
            anomalies,
            keys: Some(keys),
            operations: Some(observed),
            order: (verdict == Verdict::Valid).then_some(order),
            assumptions: vec!["a call with an unknown outcome takes no effect after the next restart".into()],
            ..CheckResult::new(verdict, reason)
        })
    }

    fn verify(&self, history: &History, options: &Options, order: &[OpId]) -> Result<(), WitnessError> {
        verify::verify(history, self.durability, options.nil_reads, order)
    }
}
