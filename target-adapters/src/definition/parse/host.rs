//! Parses `[host]`, and what a simulation takes from the other tables. A definition that is only simulated needs no nodes and no calls.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use partita_history::duration;
use partita_target::Variable;

use crate::definition::keys;
use crate::definition::toml_schema::{HostPromise, Text};
use crate::ways::Setting;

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
    /// The names of its own actions.
    pub actions: Vec<String>,
    /// The names of its failure points.
    pub failure_points: Vec<String>,
    /// What it promises beyond the usual.
    pub promises: Vec<HostPromise>,
    /// Whether the cluster need not serve while a node is away.
    pub needs_all_nodes: bool,
    /// The variables of the definition.
    pub variables: Vec<Variable>,
    /// The keys that the definition has.
    pub keys: Vec<Setting>,
    /// `[run] nodes`.
    pub nodes: Option<usize>,
    /// `[cluster] least_nodes`.
    pub least_nodes: Option<usize>,
    /// Its own `recovery_limit`, or else that of `[cluster]`.
    pub recovery_limit: Option<Duration>,
    /// `[run] without_faults`.
    pub without_faults: Vec<String>,
    /// `[run] consistency`.
    pub consistency: Option<String>,
    /// `[run] max_outage`.
    pub max_outage: Option<Duration>,
    /// Whether that also holds for the reads and for the writes of each key.
    pub max_outage_per_key: bool,
    /// `[run] stable_leader`.
    pub has_stable_leader: bool,
    /// `[status] fixed_leader`.
    pub has_fixed_leader: bool,
    /// `[status] one_leader_a_term`, which holds by default, since each status of a host has a term.
    pub has_one_leader_a_term: bool,
    /// `[status] monotonic`.
    pub has_monotonic_status: bool,
    /// `[status] durable_term`.
    pub durable_term: Option<bool>,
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
    let mut taken = BTreeSet::new();
    let mut names = |texts: &[Text]| {
        let names = texts
            .iter()
            .map(|it| source.parse(it, |name| fault_name(name, &mut taken)));
        names.collect::<Result<Vec<_>, _>>()
    };
    let (actions, failure_points) = (names(&host.actions)?, names(&host.failure_points)?);
    let limit = (host.recovery_limit.clone()).or(tables.cluster.recovery_limit.clone());
    let name = source.name(&tables)?;
    let folder = source.folder(&tables).display().to_string();
    let (run, status) = (
        source.run_defaults(&tables, Path::new(""))?,
        tables.status.as_ref().map(|it| it.get_ref()),
    );
    Ok(Some(Host {
        copy: source.copy(&tables, &name, &folder, variants.chosen.clone()),
        name: variants
            .chosen
            .map_or(name.clone(), |variant| format!("{name}-{variant}")),
        command: command.iter().map(|it| it.fill(|_, _| "".into())).collect(),
        folder: source.folder(&tables),
        actions,
        failure_points,
        promises: host.promises.clone(),
        needs_all_nodes: host.needs_all_nodes,
        variables,
        keys: Vec::from_iter(keys().into_iter().filter(|it| tables.written.contains(&it.name))),
        nodes: source.positive(tables.run.nodes.as_ref())?.map(usize::from),
        least_nodes: source
            .positive(tables.cluster.least_nodes.as_ref())?
            .map(usize::from),
        recovery_limit: source.optional(&limit, duration)?,
        without_faults: tables.run.without_faults.clone(),
        consistency: tables.run.consistency.clone(),
        max_outage: run.max_outage,
        max_outage_per_key: !run.blocks_keys,
        has_stable_leader: tables.run.stable_leader,
        has_fixed_leader: status.is_some_and(|it| it.fixed_leader),
        has_one_leader_a_term: status.and_then(|it| it.one_leader_a_term).unwrap_or(true),
        has_monotonic_status: status.is_some_and(|it| it.monotonic),
        durable_term: status.and_then(|it| it.durable_term),
        writes_trace: tables.node.trace,
        has_nodes: !tables.is_only_hosted(),
    }))
}

/// The name of an action or a failure point. It is a word of a command, and a need of a suppression.
fn fault_name(name: &str, taken: &mut BTreeSet<String>) -> Result<String, String> {
    let is_word = name.starts_with(|it: char| it.is_ascii_lowercase())
        && (name.chars()).all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '-');
    if !is_word {
        return Err(
            "write the name of an action or a failure point in small letters, digits and hyphens".into(),
        );
    }
    match taken.insert(name.into()) {
        true => Ok(name.into()),
        false => Err(format!(
            "the host has `{name}` twice: give each action and failure point its own name"
        )),
    }
}
