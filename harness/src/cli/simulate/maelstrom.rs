//! `partita simulate maelstrom`: the user's own nodes in virtual time. The work is done in [`crate::search::node_search`].

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use partita_checker::Verdict;
use partita_generator::guided_faults::{LATENCY_MS, Tactic};
use partita_history::printable;
use partita_stored_run::RunFile;
use serde_json::json;

use super::arguments::Arguments;
use crate::cli::{Failure, last_run, print, print_json, run_options};
use crate::os::own_executable::{command, quoted};
use crate::plan::{OnViolation, Plan, RunRequest, node_names, option_values};
use crate::run::cluster::program_fingerprints::Programs;
use crate::run::progress::{OnInterrupt, Progress};
use crate::run::virtual_time::guided_faults;
use crate::search::node_search::{NodeSearch, Totals};
use crate::text::console::json_result;
use crate::text::units::counted;

/// Unless they are given: the length of the load, and the requests a second of an ordinary and of a guided one.
const LOAD_MS: u64 = 20_000;
const RATE: f64 = 50.0;
const GUIDED_RATE: f64 = 30.0;
const CLIENTS_PER_NODE: usize = 3;
/// The default workload of guided runs. In the usual one, a later write often hides a lost one.
const GUIDED_WORKLOAD: &str = "cas-chain";

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let (common, seeds) = (request(arguments).map_err(Failure::Usage)?, arguments.all_seeds());
    let first = plan(arguments, &common, seeds.start).map_err(Failure::Usage)?;
    Programs::locate(&first)?;
    if arguments.guided {
        guided_faults::check_possible(&first).map_err(Failure::Usage)?;
    }
    let (runs, name) = place_of_report(arguments).map_err(Failure::Usage)?;
    let ending = OnInterrupt {
        early: "no further seed is begun",
        at_once: Box::new(|| Verdict::HarnessFailure.exit_code()),
    };
    let (signals, _runtime) = Progress::on_own_thread(arguments.quiet, ending)?;
    let is_interrupted = || signals.is_interrupted();
    let search = NodeSearch {
        driver: arguments.driver(&is_interrupted),
        seeds,
        plan: &|seed| plan(arguments, &common, seed),
        is_guided: arguments.guided,
        runs: &runs,
        name: name.as_deref(),
        keeps_first: arguments.report.is_some() || arguments.seed.is_some(),
    };
    let totals = search.run(&mut arguments.progress())?;
    if let Some((_, kept)) = &totals.kept {
        last_run::remember(&kept.run_dir);
    }
    match arguments.json {
        true => print_json(&json(arguments, &totals)),
        false => print(&text(arguments, &totals)),
    }
    Ok(totals.summary().judged().0)
}

/// What all seeds have in common.
fn request(arguments: &Arguments) -> anyhow::Result<RunRequest> {
    arguments.refuse_others(super::arguments::Subject::Maelstrom)?;
    let reserved = ["target", "seed", "binary"];
    let mut request = run_options::parse(&arguments.run_options, &reserved).context("after `--`")?;
    let binary = arguments.binary.clone();
    let binary = binary
        .context("give the program of your node, as in: partita simulate maelstrom --binary ./my_node.py")?;
    request.binary = Some(option_values::program_path(binary)?);
    (request.target, request.virtual_time) = (arguments.protocol.clone(), true);
    request.workload = arguments.workload.clone().or(request.workload);
    request.nodes = arguments.nodes.map(node_names).or(request.nodes);
    request.concurrency = arguments
        .clients
        .map(u32::try_from)
        .transpose()?
        .or(request.concurrency);
    let faulty = arguments
        .faulty
        .map(|time| u64::try_from(time.as_millis()))
        .transpose()?;
    request.time_limit_ms = faulty.or(request.time_limit_ms).or(Some(LOAD_MS));
    request
        .rate
        .get_or_insert(if arguments.guided { GUIDED_RATE } else { RATE });
    if arguments.guided {
        request.workload.get_or_insert_with(|| GUIDED_WORKLOAD.to_owned());
        request.latency_ms = request.latency_ms.max(LATENCY_MS);
    }
    request.min_ok.get_or_insert(1);
    request.on_violation = OnViolation::Stop;
    Ok(request)
}

fn plan(arguments: &Arguments, common: &RunRequest, seed: u64) -> anyhow::Result<Plan> {
    let mut request = common.clone();
    request.seed = Some(seed);
    let tactic = arguments.guided.then(|| Tactic::of(seed));
    if request.nodes.is_none() && request.node_names.is_empty() {
        request.nodes = tactic.map(|tactic| node_names(tactic.nodes));
    }
    let nodes = Plan::settled(request.clone())?.nodes.len();
    let clients = tactic.map_or(CLIENTS_PER_NODE, |tactic| tactic.clients_per_node) * nodes;
    request.concurrency.get_or_insert(u32::try_from(clients)?);
    Plan::new(request)
}

/// The folder of the run that is kept, and its name if the user has chosen one.
fn place_of_report(arguments: &Arguments) -> anyhow::Result<(PathBuf, Option<String>)> {
    let Some(Some(path)) = &arguments.report else {
        return Ok((arguments.runs_dir.clone(), None));
    };
    let path = std::path::absolute(path)?;
    let name = path.file_name().and_then(|name| name.to_str());
    let name = name
        .context("--report needs the name of a directory, in UTF-8")?
        .to_owned();
    // The run makes it again.
    let is_free = !path.exists() || std::fs::remove_dir(&path).is_ok();
    ensure!(is_free, "`{}` must be a new or empty directory", path.display());
    Ok((path.with_file_name(""), Some(name)))
}

/// The command that repeats a seed.
fn again(arguments: &Arguments, seed: u64) -> String {
    let mut text = arguments.command(seed, None);
    if !arguments.run_options.is_empty() {
        text += " --";
        text.extend(
            arguments
                .run_options
                .iter()
                .map(|word| format!(" {}", quoted(word))),
        );
    }
    text
}

fn counts(totals: &Totals) -> [(&'static str, u64); 4] {
    let tally = totals.tally;
    [
        (
            "valid_seeds",
            tally.finished - tally.violated - tally.unjudged - tally.too_little,
        ),
        ("seeds_not_exercised", tally.too_little),
        ("ok_operations", totals.ok_operations),
        ("faults", totals.faults),
    ]
}

fn text(arguments: &Arguments, totals: &Totals) -> String {
    let (mut text, mut seen) = (String::new(), BTreeSet::new());
    // One bug fails many seeds, which must not hide a rarer one.
    for (&seed, tried) in totals
        .found
        .iter()
        .filter(|(_, tried)| seen.insert(tried.outcome.property()))
    {
        let reason = printable(&tried.outcome.reason);
        text += &format!("seed {seed}: {reason}\n  again: {}\n", again(arguments, seed));
    }
    if let Some(remark) = totals.remarks.commonest() {
        text += &format!("{remark}\n");
    }
    text += &match totals.summary().judged() {
        (Verdict::Invalid, _) => format!(
            "invalid: {} of {} failed{}\n",
            totals.found.len(),
            counted(totals.tally.finished, "seed"),
            totals.summary().breakdown()
        ),
        (verdict, reason) => format!("{verdict}: {reason}\n"),
    };
    for (name, count) in counts(totals) {
        text += &format!("  {:20} {count:>14}\n", name.replace('_', " "));
    }
    let (simulated, wall) = (totals.virtual_ms / 1_000, totals.tally.wall.as_secs_f64());
    text += &format!("{simulated} s of load in {wall:.1} s\n");
    text += &arguments.way_to_go_on(&totals.tally);
    if let Some((seed, kept)) = &totals.kept {
        text += &format!(
            "report of seed {seed}: {}\n",
            RunFile::Report.of(&kept.run_dir).display()
        );
        if kept.verdict == Verdict::Invalid {
            let second = kept.facts.second_run.as_deref().unwrap_or_default();
            let shrink = command(&["shrink".into(), kept.run_dir.display().to_string()]);
            text += &format!("  second run: {second}\n  smaller: {shrink}\n");
        } else if totals.found.contains_key(seed) {
            text += &format!("  it does not repeat: from its plan it was {}\n", kept.verdict);
        }
    }
    text
}

fn json(arguments: &Arguments, totals: &Totals) -> serde_json::Value {
    let found = totals.found.iter().map(|(&seed, tried)| {
        json!({
            "seed": seed,
            "property": tried.outcome.property(),
            "time_us": tried.outcome.duration_ms * 1_000,
            "what": tried.outcome.reason,
            "command": again(arguments, seed),
        })
    });
    let kept = totals.kept.as_ref().map(|(_, kept)| &kept.run_dir);
    let (verdict, reason) = totals.summary().judged();
    let members = json!({
        "reason": reason,
        "protocol": arguments.protocol,
        "guided": arguments.guided,
        "seeds": totals.tally.finished,
        "violations": found.collect::<Vec<_>>(),
        "counts": serde_json::Map::from_iter(counts(totals).map(|(name, count)| (name.to_owned(), count.into()))),
        "cluster_seconds": totals.virtual_ms as f64 / 1e3,
        "wall_seconds": totals.tally.wall.as_secs_f64(),
        "run_dir": kept.map(|run| run.display().to_string()),
        "report": kept.map(|run| RunFile::Report.of(run).display().to_string()),
    });
    json_result(verdict, members)
}
