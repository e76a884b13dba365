//! Faults that the user defines by commands.

use crate::ProcessEnv;

/// A fault that consists of commands.
#[derive(Clone, Debug)]
pub struct CommandFault {
    /// Its name, in kebab case.
    pub name: &'static str,
    /// What it does, in one sentence.
    pub summary: &'static str,
}

/// The commands of such a fault for one node.
#[derive(Clone, Debug, Default)]
pub struct FaultCommands {
    /// Injects it.
    pub inject: Vec<String>,
    /// Heals it. This may run more than once, and also after an injection that failed.
    pub heal: Vec<String>,
    /// Ends with 0 while it is in force, and otherwise with another code.
    pub probe: Vec<String>,
    /// Where they run.
    pub surroundings: ProcessEnv,
}
