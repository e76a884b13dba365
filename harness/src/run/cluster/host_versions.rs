//! Asks the machines of `--hosts` which version of the system they have. A cluster of mixed versions is another test than the user
//! may think.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use partita_history::printable;
use partita_nemesis::{Cluster, CommandSpec};
use partita_stored_run::RunFile;

use super::setup::RunContext;
use crate::registry::target_and_fault_lookup::folder_of_definition;

/// Prints the checksum of the program `$0`, which stands for the version where a definition has no command for that.
const CHECKSUM: &str = r#"sum=$(cksum <"$(command -v "$0")") && echo "$0 (cksum ${sum%% *})""#;

/// Replaces the controller's version in the report by those of the hosts, and warns if they differ.
pub(crate) fn record(run: &RunContext<'_>, cluster: &Cluster) {
    let Some(question) = question(run) else { return };
    let printed = cluster.outputs_of(&question);
    let mut hosts: BTreeMap<Option<&str>, BTreeSet<&str>> = BTreeMap::new();
    for (printed, host) in printed.iter().zip(run.plan.placement.hosts().iter().cycle()) {
        let version = printed.as_ref().and_then(|printed| printed.trim().lines().next());
        hosts.entry(version).or_default().insert(host);
    }
    let each = hosts.iter().map(|(version, hosts)| {
        let hosts = Vec::from_iter(hosts.iter().copied()).join(", ");
        format!("{} on {hosts}", printable(version.unwrap_or("unknown")))
    });
    let mut text = Vec::from_iter(each).join("; ");
    if hosts.len() > 1 {
        run.progress
            .line(&format!("warning: the hosts have different versions: {text}"));
    } else if hosts.contains_key(&None) {
        text = format!("{} on the controller; {text}", run.programs.first.version);
    }
    run.facts.set(|it| it.target_version = Some(text));
}

/// The command that prints the version; none if the hosts run a copy of the controller's program.
fn question(run: &RunContext<'_>) -> Option<CommandSpec> {
    let (plan, programs) = (run.plan, &run.programs);
    if plan.placement.hosts().is_empty()
        || plan
            .binary
            .as_deref()
            .map_or(plan.target.facts().is_ours, Path::is_absolute)
    {
        return None;
    }
    let command = |program: &Path, arguments: [&str; 3]| CommandSpec {
        program: program.to_owned(),
        args: arguments.map(str::to_owned).into(),
        ..CommandSpec::default()
    };
    if plan.binary.is_none() {
        if plan.target.facts().definition.is_none() {
            return Some(command(
                &programs.options.own_program,
                ["agent", "--version-of", plan.target.name()],
            ));
        }
        if let Some((words, process_env)) =
            partita_targets::version_command(&RunFile::Definition.of(&run.directory))
        {
            let (program, arguments) = words.split_first()?;
            return Some(CommandSpec {
                program: program.into(),
                args: arguments.to_vec(),
                env: process_env.environment,
                directory: process_env.directory,
                ..CommandSpec::default()
            });
        }
    }
    let folder = plan.target.facts().definition.and_then(folder_of_definition);
    let is_copied = folder.is_some_and(|folder| programs.first.path.starts_with(folder.get_ref()));
    let program = programs.first.path.to_str().filter(|_| !is_copied)?;
    Some(command(Path::new("sh"), ["-c", CHECKSUM, program]))
}
