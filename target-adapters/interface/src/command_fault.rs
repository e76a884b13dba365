//! Faults that the user defines by shell commands.

use crate::ProcessEnv;

/// A fault that is injected and healed by commands.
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
    /// Exits with 0 if and only if the fault is active.
    pub probe: Vec<String>,
    /// The directory and environment of the commands.
    pub process_env: ProcessEnv,
}
