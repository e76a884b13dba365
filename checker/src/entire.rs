//! Histories that are judged as a whole: what transactions did to several keys, or whether an identifier was given out
//! twice, can't be told key by key.
//!
//! A model says so in its [`Facts`](crate::model::Facts). All that judges histories, online and offline, then asks its
//! function instead of a monitor or the search.

use partita_history::{History, OpId};

use crate::isolation::Isolation;
use crate::model::{Model, Options};
use crate::verdict::{Analysis, Anomaly, KeyResult, Verdict};
use crate::{InputError, Involved, Witness, WitnessError, answers};

/// Judges a history, and explains what is wrong. Gives up when the last argument says so; what is then not known is
/// [`Verdict::Unknown`].
type Judge = fn(&History, &Options, &(dyn Fn() -> bool + Sync)) -> Result<Found, InputError>;

/// Checks an order that [`Found::order`] gave for the history and this model.
type Verify = fn(&History, &Model, &Options, &[OpId]) -> Result<(), WitnessError>;

/// How a model judges a history as a whole.
pub(crate) struct Entire {
    /// What the checker is called in results: `transactions`, ...
    pub(crate) checker: &'static str,
    pub(crate) judge: Judge,
    /// None if the model gives no order.
    pub(crate) verify: Option<Verify>,
}

/// What came of it.
#[derive(Default)]
pub(crate) struct Found {
    /// Valid, invalid or unknown. That nothing was done is found out elsewhere.
    pub(crate) verdict: Verdict,
    /// Why, in one sentence that a person understands without the rest.
    pub(crate) reason: String,
    /// The violations, the clearest first; see [`anomaly`].
    pub(crate) anomalies: Vec<Anomaly>,
    /// What was assumed, a clause each.
    pub(crate) assumptions: Vec<String>,
    /// How many operations were judged.
    pub(crate) operations: usize,
    /// An order that proves a pass, if there is one.
    pub(crate) order: Option<Vec<OpId>>,
    /// Of transactions, which levels hold.
    pub(crate) isolation: Option<Isolation>,
}

/// A violation that these operations show, of which one at least ended; the rest can be set afterwards.
pub(crate) fn anomaly(history: &History, name: &str, operations: Vec<OpId>, story: String) -> Anomaly {
    let ended = |&id: &OpId| (history.operation(id).completed.map(|moment| moment.position), id);
    let (position, culprit) = operations.iter().map(ended).max().unwrap_or_default();
    let anomaly = Anomaly {
        name: name.to_owned(),
        story,
        culprit,
        prefix_events: position.map_or(history.events(), |position| position + 1),
        confirmed: true,
        minimal: true,
        operations,
        ..Anomaly::default()
    };
    Anomaly {
        involved: Involved::of(history, &anomaly),
        ..anomaly
    }
}

impl Entire {
    /// The result in the form that all checkers give, with the proof of a pass.
    pub(crate) fn analyse(
        &self,
        history: &History,
        model: &Model,
        options: &Options,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<(Analysis, Vec<Witness>), InputError> {
        let found = (self.judge)(history, options, stop)?;
        let of_key = found.verdict;
        let (verdict, reason) = match answers::unexercised(history, &*(model.specification)(options)) {
            Some(why) if found.verdict == Verdict::Valid => (Verdict::NotExercised, why.to_owned()),
            _ => (found.verdict, found.reason),
        };
        let key = KeyResult {
            key: None,
            verdict: of_key,
            operations: found.operations,
            verified_events: match of_key {
                Verdict::Valid => history.events(),
                _ => 0,
            },
            configurations: 0,
        };
        let witnesses = found.order.map(|order| Witness { key: None, order });
        let analysis = Analysis {
            checker: self.checker.to_owned(),
            model: model.name.to_owned(),
            verdict,
            reason,
            anomalies: found.anomalies,
            keys: vec![key],
            assumptions: found.assumptions,
            isolation: found.isolation,
        };
        Ok((analysis, witnesses.into_iter().collect()))
    }
}
