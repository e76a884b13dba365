//! The run, and the operation of it that an anomaly is about.

use partita_history::{OpId, Operation};
use partita_stored_run::Run;

use crate::anomaly_op_labels::OpLabels;

pub(super) struct Context<'r> {
    pub(super) run: &'r Run,
    pub(super) culprit: OpId,
    pub(super) labels: OpLabels,
}

impl<'r> Context<'r> {
    pub(super) fn operation(&self, id: OpId) -> Operation<'r> {
        self.run.history.operation(id)
    }
}
