//! Parses `[host]`, and what a simulation takes from the other tables. A definition that is only simulated needs no nodes and no calls.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use partita_history::duration;
use partita_target::Variable;

/// The program that holds all nodes of a definition in a simulation, and what the definition promises of them.
#[derive(Clone, Debug)]
pub struct Host {
    /// The name of the definition.
    pub name: String,
    /// The text of the definition, which means the same in any directory.
    pub copy: String,
    /// The program and its arguments.
    pub command: Vec<String>,
    /// Where it runs.
    pub folder: PathBuf,
    /// The variables of the definition.
    pub variables: Vec<Variable>,
    /// `[cluster] least_nodes`.
    pub least_nodes: Option<usize>,
    /// Its own `recovery_limit`, or else that of `[cluster]`.
    pub recovery_limit: Option<Duration>,
    /// `[run] without_faults`.
    pub without_faults: Vec<String>,
    /// Whether `[node]` promises a trace.
    pub writes_trace: bool,
    /// Whether the definition also has real nodes.
    pub has_nodes: bool,
}

/// `None` if the definition in this text has no host.
pub(crate) fn read(path: &Path, text: &str, variant: Option<&str>) -> Result<Option<Host>, String> {
    let (source, tables, variants, variables) = super::tables(path, text, variant, &BTreeMap::new())?;
    let Some(host) = &tables.host else {
        return Ok(None);
    };
    // One process serves many seeds, and gets their variables with each.
    let command =
        source
            .command(&host.command, &[])
            .map_err(|wrong| match wrong.split_once("; there are:") {
                Some((start, _)) => {
                    format!("{start}: a host gets the variables of each seed with the command `begin`")
                }
                None => wrong,
            })?;
    let limit = (host.recovery_limit.clone()).or(tables.cluster.recovery_limit.clone());
    let name = source.name(&tables)?;
    let folder = source.folder(&tables).display().to_string();
    Ok(Some(Host {
        copy: source.copy(&tables, &name, &folder, variants.chosen.clone()),
        name: variants
            .chosen
            .map_or(name.clone(), |variant| format!("{name}-{variant}")),
        command: command.iter().map(|it| it.fill(|_, _| "".into())).collect(),
        folder: source.folder(&tables),
        variables,
        least_nodes: source
            .positive(tables.cluster.least_nodes.as_ref())?
            .map(usize::from),
        recovery_limit: source.optional(&limit, duration)?,
        without_faults: tables.run.without_faults.clone(),
        writes_trace: tables.node.trace,
        has_nodes: !tables.is_only_hosted(),
    }))
}
