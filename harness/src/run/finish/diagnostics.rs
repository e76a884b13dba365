//! Saves what explains a run that is no plain pass: the nodes' diagnostics, and where their data at a crash is.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use partita_history::printable;
use partita_nemesis::diagnostics::{
    COMMAND_LIMIT, CommandEnd, DATA_AT_CRASH, Diagnostics, KeptData, ProcessThreads,
};
use partita_nemesis::{Cluster, CommandSpec};
use partita_stored_run::node_directory;
use partita_targets::{ClusterTarget, Node};

use super::crash_choice::Choice;
use crate::os::files;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup;
use crate::run::observe::facts::Facts;
use partita_stored_run::DIAGNOSTICS_FOLDER;

/// Each step has a limit of its own. This one is for a kernel or a host that does not answer.
pub(crate) const LIMIT: Duration = Duration::from_secs(20);

/// The target of a cluster that has started, with its nodes. It knows the values that the life cycle has saved.
pub(crate) type Started = (ClusterTarget, Arc<Vec<Node>>);

/// Looks into the nodes, which must be stopped next.
pub(crate) async fn collect(
    run: &RunContext<'_>,
    cluster: &Cluster,
    started: Option<Started>,
) -> Vec<Diagnostics> {
    let _lap = run.times.lap("diagnostics");
    let commands = commands(run, cluster, started).unwrap_or_default();
    let all = tokio::time::timeout(LIMIT, cluster.diagnose(commands)).await;
    all.unwrap_or_else(|_| {
        run.progress
            .line("warning: the nodes gave no diagnostics in time");
        Vec::new()
    })
}

/// The definition's command for each node, if it has one.
fn commands(run: &RunContext<'_>, cluster: &Cluster, started: Option<Started>) -> Option<Vec<CommandSpec>> {
    run.target.facts().diagnostics?;
    let (target, nodes) = started.unwrap_or_else(|| {
        let target = ClusterTarget::new(run.target, &run.target_options());
        let nodes = startup::nodes(run, cluster);
        for node in &nodes {
            target.attach(node, &node_directory(&run.directory, &node.name).join("data"));
        }
        (target, Arc::new(nodes))
    });
    let command = target.facts().diagnostics?;
    let of_node = |node| {
        let (words, process_env) = command.expanded(&nodes, node);
        let (program, arguments) = words.split_first()?;
        Some(CommandSpec {
            program: program.into(),
            args: arguments.to_vec(),
            env: process_env.environment,
            directory: process_env.directory,
            ..CommandSpec::default()
        })
    };
    nodes.iter().map(of_node).collect()
}

/// Writes the files, once the nodes are stopped, and names them in the facts.
///
/// # Errors
/// When one can't be written.
pub(crate) fn save(
    cluster: &Cluster,
    all: &[Diagnostics],
    crashes: &[Choice],
    facts: &Facts,
) -> anyhow::Result<()> {
    cluster
        .restore_logs(all)
        .context("can't take the diagnostics out of a node's log")?;
    let (mut nodes, mut names, mut not_kept) = (Vec::new(), Vec::new(), Vec::new());
    let mut kept: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (node, seen) in all.iter().enumerate() {
        let (name, folder) = (cluster.name(node), cluster.folder(node).join(DIAGNOSTICS_FOLDER));
        let texts = texts(seen);
        if !texts.is_empty() {
            fs::create_dir_all(&folder).with_context(|| format!("`{}` can't be made", folder.display()))?;
            nodes.push(name);
        }
        for (file, text) in texts {
            files::save(&folder.join(file), text)?;
            names.extend((!names.contains(&file)).then_some(file));
        }
        let chosen = crashes.get(node).and_then(|choice| choice.crash.as_deref());
        let crash = chosen.unwrap_or("a crash");
        let that = format!("that of {name}, after {crash},");
        match &seen.kept_data {
            KeptData::NoCrash => not_kept.extend(chosen.map(|_| format!("{that} was not kept"))),
            KeptData::Kept => kept.entry(crash).or_default().push(name),
            KeptData::TooLarge => not_kept.push(format!("{that} was too large to keep")),
            KeptData::Failed(why) => not_kept.push(format!("{that} could not be kept: {why}")),
        }
    }
    let diagnostics = folders(&nodes, DIAGNOSTICS_FOLDER).map(|it| format!("{it} ({})", names.join(", ")));
    let kept = kept
        .iter()
        .filter_map(|(crash, nodes)| Some(format!("{}, after {crash}", folders(nodes, DATA_AT_CRASH)?)));
    let disks = kept.chain(not_kept);
    let disks = disks.reduce(|all, next| format!("{all}; {next}"));
    facts.set(|it| (it.diagnostics, it.disk_at_crash) = (diagnostics, disks));
    Ok(())
}

/// `nodes/{n1,n3}/diagnostics`, as a shell would expand it.
fn folders(nodes: &[&str], name: &str) -> Option<String> {
    match nodes {
        [] => None,
        [node] => Some(format!("nodes/{node}/{name}")),
        _ => Some(format!("nodes/{{{}}}/{name}", nodes.join(","))),
    }
}

/// The names and contents of a node's files.
fn texts(seen: &Diagnostics) -> Vec<(&'static str, String)> {
    let mut texts = Vec::new();
    if !seen.processes.is_empty() {
        texts.push(("threads.txt", seen.processes.iter().map(threads).collect()));
    }
    if let Some((output, end)) = &seen.command {
        let note = match end {
            CommandEnd::Succeeded => String::new(),
            CommandEnd::Failed(why) => format!("\n[the command failed: {why}]\n"),
            CommandEnd::TooSlow => {
                format!("\n[the command was killed after {} s]\n", COMMAND_LIMIT.as_secs())
            }
            CommandEnd::TooLong => "\n[the command was killed, because it printed too much]\n".into(),
        };
        texts.push(("command.txt", format!("{output}{note}")));
    }
    if !seen.logged.is_empty() {
        let name = if seen.has_dumped {
            "stacks.txt"
        } else {
            "logged.txt"
        };
        texts.push((name, seen.logged.clone()));
    }
    texts
}

fn threads(process: &ProcessThreads) -> String {
    let mut text = format!("pid {}: {}\n", process.pid, printable(&process.command));
    let mut row = |[id, name, state, call, channel]: [&str; 5]| {
        let _ = writeln!(text, "{id:>8}  {name:<16} {state:<10} {call:<16} {channel}");
    };
    row(["thread", "name", "state", "system call", "waits in"]);
    for thread in &process.threads {
        let state = match thread.state {
            'R' => "running",
            'S' | 'I' => "sleeping",
            'D' => "disk wait",
            'T' => "stopped",
            't' => "traced",
            _ => "other",
        };
        let [call, channel] = [&thread.call, &thread.wait_channel].map(|it| it.as_deref().unwrap_or("-"));
        row([
            &thread.id.to_string(),
            &printable(&thread.name),
            state,
            call,
            channel,
        ]);
    }
    text + "\n"
}
