//! Gives the harness the commands of the procedures in `[change]`, with the placeholders of a node filled in.

use partita_target::{ProcedureCommands, ProcedureFacts, ProcedureStep, StepCommand, StepPlace};

use super::DefinedTarget;
use crate::{Node, lock};

impl DefinedTarget {
    pub(super) fn procedure_facts(&self) -> ProcedureFacts<'_> {
        let changes = &self.definition.changes;
        ProcedureFacts {
            restores: changes.restore.is_some(),
            restores_online: changes.restores_online,
            forces_new_cluster: changes.force.is_some() || changes.forcing_arguments.is_some(),
            commands: Some(self),
        }
    }
}

impl ProcedureCommands for DefinedTarget {
    fn of_step(&self, step: ProcedureStep, place: &StepPlace<'_>) -> Result<Vec<StepCommand>, String> {
        let changes = &self.definition.changes;
        let command = match step {
            ProcedureStep::Backup => &changes.backup,
            ProcedureStep::Restore => &changes.restore,
            ProcedureStep::Force => &changes.force,
        };
        Ok(command
            .iter()
            .map(|it| self.for_harness(it, place.cluster, place.node))
            .collect())
    }

    fn forcing_arguments(&self, cluster: &[Node], node: &Node) -> Vec<String> {
        let arguments = self
            .definition
            .changes
            .forcing_arguments
            .as_deref()
            .unwrap_or_default();
        self.with_context(cluster, node, |context| {
            self.definition.placeholders.words(arguments, context)
        })
    }

    fn note_absent(&self, nodes: &[usize]) {
        *lock(&self.state.removed) = nodes.iter().copied().collect();
    }
}
