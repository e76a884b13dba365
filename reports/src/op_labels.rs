//! What operations found, as their model understands it: of a list that nobody has appended to, systems answer null, and
//! the checker's sentences speak of `[]`. So do the pictures.

use partita_checker::model::Specification;
use partita_checker::{Anomaly, Model, Options};
use partita_history::{OpId, Operation, Outcome, Value};

use crate::display;
use crate::load::Run;
use crate::transactions::{self, Sight};

/// The longest text of a transaction, in characters.
const TRANSACTION_CHARS_MAX: usize = 160;

/// Understands the results of the operations that an anomaly speaks of.
pub(crate) struct Findings {
    specification: Option<Box<dyn Specification>>,
    /// What matters of transactions.
    sight: Sight,
}

impl Findings {
    pub(crate) fn of(run: &Run, anomaly: &Anomaly) -> Findings {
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
        Findings {
            specification: model.map(|model| (model.specification)(&Options::default())),
            sight: Sight::of(anomaly),
        }
    }

    /// What null stands for as the result of this operation; none if it is no null, or stands for nothing else.
    pub(crate) fn meant(&self, operation: &Operation<'_>) -> Option<Value> {
        if operation.outcome != Outcome::Ok || !operation.output.is_null() {
            return None;
        }
        let class = self.specification.as_ref()?.classify(operation).ok()??;
        Some(class.result).filter(|result| !result.is_null())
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

    /// The same, with the number by which stories call a transaction: `T17: append x 3`.
    pub(crate) fn numbered(&self, id: OpId, operation: &Operation<'_>) -> String {
        let told = self.operation(operation);
        match transactions::is_one(operation) {
            true => format!("T{id}: {told}"),
            false => told,
        }
    }

    /// The same without its key.
    pub(crate) fn operation_briefly(&self, operation: &Operation<'_>) -> String {
        self.label(operation, display::operation_briefly)
    }

    fn label(&self, operation: &Operation<'_>, format: fn(&Operation<'_>) -> String) -> String {
        match self.sight.told(operation) {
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
