//! What an operator does to repair a cluster: the commands of a restore, and of a forced new cluster.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::path::Path;

use crate::{Node, ProcessEnv};

/// The procedures that a target has.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProcedureFacts<'a> {
    pub restores: bool,
    /// One command restores the running cluster. Otherwise each node is stopped, emptied and restored.
    pub restores_online: bool,
    pub forces_new_cluster: bool,
    pub commands: Option<&'a dyn ProcedureCommands>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcedureStep {
    /// At a running node.
    Backup,
    Restore,
    /// At the stopped survivor.
    Force,
}

/// Where a step is taken.
pub struct StepPlace<'a> {
    pub program: &'a Path,
    pub cluster: &'a [Node],
    pub node: &'a Node,
    pub data: &'a Path,
    /// A folder that no fault touches.
    pub shared: &'a Path,
}

/// The words of a command, and where it runs.
pub type StepCommand = (Vec<String>, ProcessEnv);

pub trait ProcedureCommands: Debug + Sync + RefUnwindSafe {
    /// They run in turn. The error says what is missing.
    fn of_step(&self, step: ProcedureStep, place: &StepPlace<'_>) -> Result<Vec<StepCommand>, String>;

    /// What the survivor's command gets until it is a cluster of its own.
    fn forcing_arguments(&self, cluster: &[Node], node: &Node) -> Vec<String>;

    /// Exactly these nodes are no members now, although nobody has removed them.
    fn note_absent(&self, nodes: &[usize]) {
        let _ = nodes;
    }
}
