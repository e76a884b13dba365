//! Labels for the operations of an anomaly, with results as their model sees them. Systems return null for a list that
//! is still empty, while the checker's explanation says `[]`. The labels must agree with the explanation.

use partita_checker::model::Specification;
use partita_checker::{Anomaly, Model, Options};
use partita_history::{OpId, Operation, Outcome, Value};
use partita_stored_run::Run;

use crate::display;
use crate::transaction_labels::{self, KeyFilter};

/// The longest text of a transaction, in characters.
const TRANSACTION_CHARS_MAX: usize = 160;

/// Labels the operations of one anomaly.
pub(crate) struct OpLabels {
    specification: Option<Box<dyn Specification>>,
    /// The parts of transactions that are shown.
    filter: KeyFilter,
}

impl OpLabels {
    pub(crate) fn of(run: &Run, anomaly: &Anomaly) -> OpLabels {
        let mut checks = run.summary.checks.iter();
        let check = checks.find(|check| {
            let allowed = check.isolation.iter().flat_map(|isolation| &isolation.allowed);
            check
                .anomalies
                .iter()
                .chain(allowed)
                .any(|own| std::ptr::eq(own, anomaly))
        });
        let model = check.and_then(|check| Model::by_name(&check.model));
        OpLabels {
            specification: model.map(|model| (model.specification)(&Options::default())),
            filter: KeyFilter::of(anomaly),
        }
    }

    /// The value that a null result stands for in the model; none if the result is not null, or means just null.
    pub(crate) fn meant(&self, operation: &Operation<'_>) -> Option<Value> {
        if operation.outcome != Outcome::Ok || !operation.output.is_null() {
            return None;
        }
        let class = self.specification.as_ref()?.classify(operation).ok()??;
        Some(class.result).filter(|result| !result.is_null())
    }

    /// Whether the model is a built-in one.
    pub(crate) fn knows_model(&self) -> bool {
        self.specification.is_some()
    }

    /// Whether it changed something, or would have.
    pub(crate) fn is_write(&self, operation: &Operation<'_>) -> bool {
        let specification = self.specification.as_ref();
        specification.is_some_and(|specification| {
            let class = specification.classify(operation);
            matches!(class, Ok(Some(class)) if !specification.is_observer(&class))
        })
    }

    /// What an operation did, in a few words.
    pub(crate) fn operation(&self, operation: &Operation<'_>) -> String {
        self.label(operation, display::operation)
    }

    /// Like [`OpLabels::operation`], with the number that explanations give a transaction: `T17: append x 3`.
    pub(crate) fn numbered(&self, id: OpId, operation: &Operation<'_>) -> String {
        transaction_labels::numbered(id, operation, self.operation(operation))
    }

    /// Like [`OpLabels::operation`], without the key.
    pub(crate) fn operation_briefly(&self, operation: &Operation<'_>) -> String {
        self.label(operation, display::operation_briefly)
    }

    fn label(&self, operation: &Operation<'_>, format: fn(&Operation<'_>) -> String) -> String {
        match self.filter.describe(operation) {
            Some(text) => display::clip(&text, TRANSACTION_CHARS_MAX),
            None => format(&with(operation, self.meant(operation).as_ref())),
        }
    }
}

/// The operation with another result, if there is one.
pub(crate) fn with<'a>(operation: &Operation<'a>, output: Option<&'a Value>) -> Operation<'a> {
    Operation {
        output: output.unwrap_or(operation.output),
        ..*operation
    }
}
