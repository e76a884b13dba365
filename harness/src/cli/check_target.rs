//! `partita check-target TARGET`: does Partita understand a system, and what can it then do to it?

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::anyhow;
use partita_checker::Verdict;
use partita_history::Outcome;
use partita_nemesis::lab;
use partita_targets::{Completion, Options, Target};

use super::{Failure, print};
use crate::plan::{self, Plan};
use crate::program;
use crate::progress::OnInterrupt;
use crate::registry;
use crate::run::broken_clients;
use crate::run::context::RunContext;
use crate::run::deployment;
use crate::run::programs::Programs;
use crate::run::smoke_test::{self, Attempt, SmokeTest};

/// Arguments of `check-target`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The definition of a system, as in ./mykv.toml, or the name of a target
    target: String,
    /// How many nodes
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Another program for the target's nodes
    #[arg(long)]
    binary: Option<PathBuf>,
    /// How nodes are connected
    #[arg(long, default_value = "auto", value_parser = ["auto", "netns", "switch", "proxy"])]
    network: String,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let began = Instant::now();
    let mut words: Vec<String> = [
        "run",
        &arguments.target,
        "--network",
        &arguments.network,
        "--nodes",
    ]
    .map(str::to_owned)
    .into();
    words.push(arguments.nodes.to_string());
    if let Some(binary) = &arguments.binary {
        words.extend(["--binary".to_owned(), binary.display().to_string()]);
    }
    let plan = |nemesis: &str| {
        let words = [words.as_slice(), &["--nemesis".to_owned(), nemesis.to_owned()]].concat();
        plan::Options::parse(words)
            .and_then(Plan::new)
            .map_err(Failure::Usage)
    };
    let calm = plan("none")?;
    let target = calm.target;
    let own: Vec<_> = target.faults().iter().map(|fault| fault.name).collect();
    // Asked first, as it tells what is wrong before anything starts.
    let built_in = (!deployment::of(&calm).is_shared()).then_some("all");
    let faults: Vec<_> = built_in.into_iter().chain(own).collect();
    let possible = if faults.is_empty() {
        plan("none")?
    } else {
        plan(&faults.join(","))?
    };
    let plan = calm;
    let options = Options {
        own_program: program::path()?,
        binary: plan.binary.clone(),
        ..Options::default()
    };
    let first = deployment::of(&plan).program(target, &options);
    let programs = Programs {
        first: first.map_err(|wrong| Failure::usage(anyhow!(wrong)))?,
        options,
        other: None,
    };
    let folder = std::env::temp_dir().join(format!("partita-check-target-{}", std::process::id()));
    let lab = lab::enter(plan.wishes()).map_err(|error| Failure::Harness(error.into()))?;
    let run = RunContext::new(&plan, programs, lab, &folder, began, true, |_| OnInterrupt {
        early: "ending early",
        at_once: Box::new(|| Verdict::HarnessFailure.exit_code()),
    })?;
    let seen = run.runtime.block_on(smoke_test::attempt(&run));
    let complaints = complaints(&run.directory);
    // What can't be removed is in nobody's way.
    let _ = std::fs::remove_dir_all(&folder);
    let seen = seen.map_err(Failure::Harness)?;
    print(&told(target, &run.programs.first.version, &seen, &possible));
    let amiss = seen.tried.iter().filter(|tried| tried.expected.is_some()).count();
    if amiss > 0 {
        let is_status = |tried: &Attempt, which: &str| {
            let error = tried.completion.error.as_deref().unwrap_or_default();
            tried.completion.outcome == Outcome::Info && error.starts_with(which)
        };
        let is_not_found = |tried: &Attempt| {
            let error = tried.completion.error.as_deref().unwrap_or_default();
            tried.completion.value.as_unreadable().is_some() || error.starts_with(Completion::NO_RESULT)
        };
        let advice = if seen.tried.iter().any(is_not_found) {
            "; an answer holds no value that Partita wrote: say where it stands (`value`, `observed`), or what means that there is none, as in null = 404"
        } else if seen
            .tried
            .iter()
            .any(|tried| is_status(tried, Completion::UNCLEAR))
        {
            "; an answer says neither yes nor no: look at `ok`, and if the system leaves out what is false, add missing_is_false = true"
        } else if seen.tried.iter().any(|tried| is_status(tried, "HTTP 202")) {
            "; HTTP 202 leaves open whether it happened: if this system has done it by then, add done = 202"
        } else if seen.tried.iter().any(|tried| is_status(tried, "HTTP 400")) {
            "; HTTP 400 often means that the request is wrong: compare what was sent with what the system expects"
        } else if seen.tried.iter().any(|tried| is_status(tried, "HTTP ")) {
            "; if an answer means that the node did nothing, list it, as in [client] fail = 421, and others are asked"
        } else if seen
            .tried
            .iter()
            .any(|tried| tried.expected.is_some() && tried.completion.outcome == Outcome::Ok)
        {
            "; another value is a mistake in the definition, or a bug of the system, and `partita run` can tell more about it"
        } else {
            ""
        };
        return Err(Failure::usage(anyhow!(
            "{amiss} of {} operations did not come to what was expected of a system without faults{advice}{complaints}",
            seen.tried.len()
        )));
    }
    Ok(Verdict::Valid)
}

/// What the clients' programs complained of.
fn complaints(run: &Path) -> String {
    let Some(text) = broken_clients::complaints(run) else {
        return String::new();
    };
    let lines: Vec<_> = text
        .lines()
        .map(|line| format!("| {}", partita_history::printable(line)))
        .collect();
    format!("; the clients' programs complained:\n{}", lines.join("\n"))
}

fn told(target: &dyn Target, version: &str, seen: &SmokeTest, possible: &Plan) -> String {
    let mut text = format!("{}: {} ({version})\n", target.name(), target.summary());
    for node in &seen.nodes {
        let _ = writeln!(text, "  {node}");
    }
    let mut object = "";
    for tried in &seen.tried {
        if tried.object != object {
            object = tried.object;
            let _ = writeln!(text, "\n{object}");
        }
        text.push_str(&operation(tried));
    }
    text + &possibilities(target, possible)
}

/// The workloads and faults that are possible, and what the others need. The plan has all faults.
pub(super) fn possibilities(target: &dyn Target, possible: &Plan) -> String {
    let mut text = "\nworkloads\n".to_owned();
    for workload in registry::workloads() {
        let offered = target.functions(workload.object());
        let mut missing = workload
            .functions()
            .iter()
            .filter(|f| !offered.contains(f))
            .peekable();
        if missing.peek().is_none() {
            let _ = writeln!(text, "  yes  {}", workload.name());
        } else {
            let missing: Vec<_> = missing.map(|f| format!("`{f}`")).collect();
            let _ = writeln!(
                text,
                "  no   {}: needs {} on a {}",
                workload.name(),
                missing.join(", "),
                workload.object()
            );
        }
    }
    text.push_str("\nfaults\n");
    let names: Vec<_> = possible.asked().into_iter().map(|(name, _)| name).collect();
    let names = if names.is_empty() {
        "none: the cluster already runs, and its definition has no [fault] tables".to_owned()
    } else {
        format!("yes  {}", names.join(", "))
    };
    let _ = writeln!(text, "  {names}");
    for (fault, why) in &possible.left_out {
        let _ = writeln!(text, "  no   {fault}: {why}");
    }
    text
}

fn operation(tried: &Attempt) -> String {
    let completion = &tried.completion;
    let outcome = match completion.outcome {
        Outcome::Ok => "ok",
        Outcome::Fail => "fail",
        Outcome::Info => "info",
    };
    let value = serde_json::to_string(&completion.value).unwrap_or_default();
    let why = partita_history::printable(completion.error.as_deref().unwrap_or_default());
    let mut text = format!("  {:8} at {}: {outcome} {value} {why}", tried.f, tried.node)
        .trim_end()
        .to_owned();
    text.push('\n');
    for (sent, answered) in &tried.exchanges {
        let [sent, answered] = [sent, answered].map(|text| partita_history::printable(text));
        let _ = writeln!(text, "    sent      {sent}\n    answered  {answered}");
    }
    if let Some(expected) = &tried.expected {
        let _ = writeln!(text, "    EXPECTED  {expected}");
    }
    text
}
