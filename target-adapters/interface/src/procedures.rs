//! What an operator does to repair a cluster: the commands of a restore, and of a forced new cluster.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::path::Path;

use crate::{Node, ProcessEnv};

/// The procedures that a target has.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProcedureFacts<'a> {
    /// The cluster can be restored from a backup.
    pub restores: bool,
    /// One command restores the running cluster. Otherwise each node is stopped, emptied and restored.
    pub restores_online: bool,
    /// One survivor can be forced to be a new cluster.
    pub forces_new_cluster: bool,
    /// The commands for these steps.
    pub commands: Option<&'a dyn ProcedureCommands>,
}

/// One step of an operator's procedure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcedureStep {
    /// At a running node.
    Backup,
    /// Restores the backup.
    Restore,
    /// At the stopped survivor.
    Force,
}

/// Where a step is taken.
pub struct StepPlace<'a> {
    /// The target's program.
    pub program: &'a Path,
    /// All nodes of the cluster.
    pub cluster: &'a [Node],
    /// The node at which the step is taken.
    pub node: &'a Node,
    /// The data directory of `node`.
    pub data: &'a Path,
    /// A folder that no fault touches.
    pub shared: &'a Path,
}

/// The words of a command, and where it runs.
pub type StepCommand = (Vec<String>, ProcessEnv);

/// Says how a target takes the steps of its procedures.
pub trait ProcedureCommands: Debug + Sync + RefUnwindSafe {
    /// The commands that take a step. They run in turn. The error says what is missing.
    fn of_step(&self, step: ProcedureStep, place: &StepPlace<'_>) -> Result<Vec<StepCommand>, String>;

    /// What the survivor's command gets until it is a cluster of its own.
    fn forcing_arguments(&self, cluster: &[Node], node: &Node) -> Vec<String>;

    /// Exactly these nodes are no members now, although nobody has removed them.
    fn note_absent(&self, nodes: &[usize]) {
        let _ = nodes;
    }
}
