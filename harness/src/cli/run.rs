//! `partita run [TARGET]`: one test.

mod output;

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::anyhow;
use clap::ArgGroup;
use clap::builder::{ArgPredicate, Resettable};
use partita_checker::Verdict;
use partita_nemesis::sandbox::{self, EnterError};
use partita_stored_run::cause::SMALL_PLAN;
use partita_stored_run::evidence::Identity;
use partita_stored_run::{RunFile, Summary};

use super::{Failure, config_file, last_run, run_options, say, terminal};
use crate::judge::gossip_stats::Figures;
use crate::maelstrom::store::Store;
use crate::os::files;
use crate::plan::{Plan, RunRequest};
use crate::reproduce::confirmation::OwnRepeats;
use crate::run::cluster::program_fingerprints::Programs;
use crate::run::cluster::setup::RunContext;
use crate::run::directory::{Location, Name};
use crate::run::finish::conclusion::Conclusion;
use crate::run::job::{Job, Source};
use crate::run::{controller, phases};

/// Arguments of `run`: the options that affect the run, and where and how its results appear.
#[derive(clap::Args)]
#[command(mut_group("planned", without_binary))]
// Only the command line replaces the program of a plan, and no config file.
#[command(mut_arg("binary", |it| it.default_value_if("plan", ArgPredicate::IsPresent, None)))]
pub(super) struct Arguments {
    #[command(flatten)]
    request: RunRequest,
    /// Run this `plan.toml` of a run, with exactly its faults and options; --binary may replace its program
    #[arg(long, value_name = "FILE", conflicts_with = "planned")]
    plan: Option<PathBuf>,
    /// Where to create the run directory
    #[arg(long, default_value = "runs")]
    runs_dir: PathBuf,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
    /// Keep the nodes' data after a valid run, too
    #[arg(long)]
    keep_data: bool,
    /// (internal) The job that another command has for this run, or - to read it from standard input
    #[arg(long, hide = true)]
    job: Option<String>,
    /// Show no progress
    #[arg(long, short)]
    quiet: bool,
}

/// The options that a plan has settled.
fn without_binary(planned: ArgGroup) -> ArgGroup {
    let others = Vec::from_iter(planned.get_args().filter(|&it| it != "binary").cloned());
    planned.arg(Resettable::<clap::Id>::Reset).args(others)
}

pub(super) fn main(arguments: Arguments) -> Result<Verdict, Failure> {
    if arguments.runs_dir.to_str().is_none() {
        return Err(Failure::usage(anyhow!(
            "--runs-dir must be valid UTF-8, as it is passed to the nodes"
        )));
    }
    let job = arguments.job.as_deref().map(Job::read).transpose();
    let job = job.map_err(Failure::Usage)?.unwrap_or_default();
    let quiet = arguments.quiet || arguments.json;
    let plan = match (&job.source, &arguments.plan) {
        (Source::Arguments, None) => Plan::for_run(arguments.request)?,
        (Source::Arguments, Some(file)) | (Source::PlanFile(file), _) => {
            read_plan(file, arguments.request.binary, quiet)?
        }
        (Source::Request(words), _) => {
            Plan::for_run(run_options::parse_command(words).map_err(Failure::Usage)?)?
        }
        (Source::Plan(request), _) => Plan::given_for_run(RunRequest::clone(request))?,
        (Source::Supervisor(directory), _) => {
            start_logging();
            return controller::main(directory, &job, quiet).map(|()| Verdict::HarnessFailure);
        }
    };
    let results = Results {
        runs_dir: &arguments.runs_dir,
        json: arguments.json,
        quiet: arguments.quiet,
        keep_data: arguments.keep_data || job.keep_data,
        once: job.once,
        is_confirmed: job.is_confirmed,
        no_report: job.no_report,
        name: match (&job.name, &job.tag) {
            (Some(name), _) => Name::Given(name),
            (None, Some(tag)) => Name::Tagged(tag),
            (None, None) => Name::Usual,
        },
        store: None,
    };
    perform(&job.applied_to(plan).map_err(Failure::Usage)?, &results)
}

fn read_plan(file: &Path, binary: Option<PathBuf>, quiet: bool) -> Result<Plan, Failure> {
    let mut plan = Plan::read_for_run(file, binary)?;
    let small = std::fs::read(file.with_file_name(SMALL_PLAN));
    plan.is_shrunk = small.is_ok_and(|small| std::fs::read(file).is_ok_and(|it| it == small));
    let here = std::env::current_dir().unwrap_or_default();
    let is_elsewhere = |it: &PathBuf| !it.starts_with(&here) && !here.starts_with(it) && !quiet;
    if let Some(folder) = plan.folder_of_definition().filter(is_elsewhere) {
        say(&format!(
            "warning: this plan tests the system in `{}`, outside the working directory",
            folder.display()
        ));
    }
    Ok(plan)
}

/// Makes room for a connection from each client to each node, on top of the usual limit. If the hard limit is too low, the call that
/// meets it says so.
fn raise_descriptor_limit(plan: &Plan) {
    use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, setrlimit};
    let needed = 1_024 + u64::from(plan.concurrency) * plan.nodes.len() as u64;
    let _ = getrlimit(RLIMIT_NOFILE)
        .and_then(|(soft, hard)| setrlimit(RLIMIT_NOFILE, soft.max(needed).min(hard), hard));
}

fn start_logging() {
    tracing_subscriber::fmt()
        .with_max_level(terminal::log_level())
        .with_writer(|| crate::text::console::Log)
        .init();
}

/// Where and how the results of a run appear.
pub(super) struct Results<'a> {
    pub(super) runs_dir: &'a Path,
    pub(super) json: bool,
    pub(super) quiet: bool,
    pub(super) keep_data: bool,
    /// Whether the caller repeats a violation itself, as far as it wants to.
    pub(super) once: bool,
    /// Whether a violation in virtual time counts, whichever calls were refused or faked.
    pub(super) is_confirmed: bool,
    /// Whether only the verdict is wanted, as JSON.
    pub(super) no_report: bool,
    pub(super) name: Name<'a>,
    /// For `maelstrom test`.
    pub(super) store: Option<&'a Store>,
}

/// Runs a plan and prints its results. Returns the verdict that gives the exit code.
pub(super) fn perform(plan: &Plan, results: &Results<'_>) -> Result<Verdict, Failure> {
    let began = Instant::now();
    let quiet = results.quiet || results.json;
    crate::plan::data_loss::check(plan).map_err(Failure::Usage)?;
    raise_descriptor_limit(plan);
    let programs = Programs::locate(plan)?;
    start_logging();

    // From here on this may be another process, in its own namespaces; there are no threads yet.
    let sandbox = sandbox::enter(plan.sandbox_options()).map_err(|error| match error {
        EnterError::Impossible { .. } => Failure::usage(error),
        error => Failure::Harness(error.into()),
    })?;
    let on_interrupt = |directory: &Path| output::without_verdict(directory, quiet);
    let location = Location {
        runs: results.runs_dir,
        name: results.name,
    };
    let mut run = RunContext::new(plan, programs, sandbox, location, began, quiet, on_interrupt)?;
    if plan.is_shrunk {
        run.facts
            .set(|it| it.shrunk_plan = Some("the smallest that a search has found".into()));
    }
    run.ignores_config = config_file::change_runs();
    if let Some(store) = results.store {
        store.begin(&run.directory, &plan.nodes)?;
    }
    last_run::remember(&run.directory);
    if !quiet {
        announce(plan, &run.programs, &run.identity(None), &run.directory);
    }
    let runtime = run.clock.runtime(&run.runtime);
    let execute = || runtime.block_on(phases::execute(&run));
    let ran = match results.store {
        Some(store) => store.logs.during(&run, execute),
        None => execute(),
    };
    let output = output::Output {
        run: &run,
        results,
        screen: match results.store {
            Some(_) => super::terminal::screen().scrolling().into(),
            None => super::terminal::screen().into(),
        },
    };
    let repeats = OwnRepeats {
        run: &run,
        departures: (!results.is_confirmed).then(|| ran.departures.clone()),
        once: results.once,
    };
    let conclusion = Conclusion {
        run: &run,
        repeats: &repeats,
        audience: &output,
        keep_data: results.keep_data,
        no_report: results.no_report,
    };
    let summary = conclusion.conclude(ran).map_err(Failure::Harness)?;
    Ok(output.exit_verdict(&summary))
}

/// Says what is about to run, and where its results will be.
fn announce(plan: &Plan, programs: &Programs, run: &Identity, directory: &Path) {
    for (node, container) in &programs.containers {
        say(&format!("{node} is {container}"));
    }
    if plan.placement.is_attached() && plan.nemesis.is_empty() {
        say(
            "no faults: a cluster that already runs gets only those that --nemesis names, and `standard` does not count",
        );
    }
    for (fault, why) in plan.missed_faults() {
        say(&format!("left out: {fault}: {why}"));
    }
    if let Some(no_time) = plan.no_time() {
        say(&format!(
            "{no_time}, so the run will count as not exercised; raise --time-limit, or name fewer faults"
        ));
    }
    say(&run.command);
    // The result says where the report is. A log needs more, since its job may be killed before that.
    if super::terminal::keeps_progress() {
        say(&format!(
            "network {}\nwriting to {}",
            run.network,
            directory.display()
        ));
    }
}

/// The one object that `--json` prints (docs/reference/formats.md).
fn json(summary: &Summary, directory: &Path) -> serde_json::Value {
    let anomalies: Vec<_> = summary.checks.iter().flat_map(|check| &check.anomalies).collect();
    let checks = summary.checks.iter().map(|check| {
        serde_json::json!({ "checker": check.checker, "verdict": check.verdict, "reason": check.reason })
    });
    let mut json = serde_json::json!({
        "format": partita_stored_run::FORMAT,
        "verdict": summary.verdict,
        "exit_code": summary.exit_code,
        "reason": summary.reason,
        "anomalies": anomalies,
        "checks": checks.collect::<Vec<_>>(),
        "ended": summary.ended,
        "duration_ms": summary.duration_ms,
        "ops": summary.operations,
        "rate": summary.rate,
        "faults": summary.faults,
        "tested": summary.tested,
        "snapshots_installed": summary.snapshots_installed,
        "not_exercised": summary.not_exercised,
        "promises": summary.promises(),
        "bytes": files::size(directory).ok(),
        "run_dir": directory.display().to_string(),
        "report": RunFile::Report.of(directory).display().to_string(),
        "target": summary.target,
        "workload": summary.workload,
        "defect": summary.defect,
        "started": summary.started,
        "seed": summary.seed,
        "command": summary.command,
        "network": summary.network,
        "facts": summary.facts,
        "phases": summary.phases,
    });
    json["violations"] = serde_json::json!(summary.violations);
    if let Some(figures) = Figures::read(directory) {
        json["figures"] = serde_json::json!(figures);
    }
    json
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use partita_checker::Analysis;
    use partita_history::{
        ClockChange, DirectedLink, Event, EventType, FaultEffect, FaultEvent, FaultOutcome, FaultPhase,
        FaultValue, OpEvent, Value, jsonl,
    };
    use partita_stored_run::{Coverage, FaultCount, Metric, Outcomes, Phase, Rate, Tested};

    use super::*;
    use crate::cli::check::tests::stale_read;
    use crate::cli::tests::pretty;
    use crate::text::documented_formats::assert_documented;

    fn summary() -> Summary {
        let count = Outcomes {
            ok: 90,
            fail: 7,
            info: 3,
        };
        let kill = FaultCount {
            planned: 2,
            took: 2,
            roles: BTreeMap::from([("leader".into(), 2)]),
            coverage: BTreeMap::from([("leader".into(), Coverage::default())]),
            ..FaultCount::default()
        };
        let checks = ["linearizability", "recovery"].map(|checker| Analysis {
            checker: checker.into(),
            reason: "it holds".into(),
            ..Analysis::default()
        });
        Summary {
            format: partita_stored_run::FORMAT,
            run: "none".into(),
            verdict: Verdict::Valid,
            reason: "100 operations".into(),
            command: "partita run raft --seed 7".into(),
            seed: 7,
            network: "netns: as root".into(),
            duration_ms: 10_000,
            ended: "time limit".into(),
            rate: Rate {
                asked: 20.0,
                invoked: 10.0,
                ok: 9.0,
            },
            operations: BTreeMap::from([("write".into(), count)]),
            faults: BTreeMap::from([("kill".into(), kill)]),
            checks: checks.into(),
            facts: [("target version", "1.0")].into_iter().collect(),
            tested: Some(Tested {
                weakly: true,
                why: vec!["no operation succeeded for 4.5 of 10.0 s".into()],
                rate_share: Some(0.5),
                asked_ms: 9_990,
                without_success_ms: 4_500,
                longest_without_success_ms: 700,
                without_write_ms: Some(4_600),
                longest_without_write_ms: Some(710),
            }),
            phases: vec![Phase {
                name: "load".into(),
                from_ms: 900,
                ms: 10_000,
            }],
            ..Summary::default()
        }
    }

    #[test]
    fn what_a_run_tells_programs() {
        let mut summary = summary();
        // A directory that is not there has no size.
        let told = json(&summary, Path::new("runs/none"));
        assert_documented("partita run --json", &told);
        insta::assert_snapshot!("run-json", pretty(&told));
        let written = serde_json::to_value(&summary).unwrap();
        assert_documented("verdict.json", &written);
        insta::assert_snapshot!("verdict-json", pretty(&written));
        summary.checks = vec![stale_read()];
        assert!(!summary.checks[0].anomalies.is_empty());
        assert_documented("partita run --json", &json(&summary, Path::new("runs/none")));
        assert_documented("verdict.json", &serde_json::to_value(&summary).unwrap());
    }

    #[test]
    fn the_lines_of_a_run() {
        let told = |event: &Event| -> serde_json::Value {
            let mut line = Vec::new();
            jsonl::write(&mut line, event).unwrap();
            serde_json::from_slice(&line).unwrap()
        };
        let refused = told(&Event::Op(OpEvent {
            index: 3,
            time: 2_110_001,
            process: 7,
            kind: EventType::Fail,
            f: "cas".into(),
            key: Some("x".into()),
            value: Value::List(vec![1.into(), 2.into()]),
            observed: Some(3.into()),
            node: Some("n1".into()),
            error: Some("refused".into()),
        }));
        assert_documented("history.jsonl", &refused);
        let fault = told(&Event::Fault(FaultEvent {
            index: 4,
            time: 2_200_000,
            f: "partition".into(),
            value: FaultValue {
                id: 1,
                phase: FaultPhase::Injected,
                outcome: Some(FaultOutcome::Confirmed),
                what: "isolate the leader".into(),
                started: 2_150_000,
                nodes: vec!["n1".into()],
                roles: BTreeMap::from([("n1".into(), "leader".into())]),
                links: vec!["n1>n2".into()],
                effect: Some(FaultEffect {
                    nodes_were: "killed".into(),
                    cut: vec![DirectedLink {
                        from: "n1".into(),
                        to: "n2".into(),
                    }],
                    intermittent: true,
                    late_ms: Some(1_600),
                    has_missed_aim: true,
                    clocks: vec![ClockChange {
                        node: "n1".into(),
                        clock: "wall".into(),
                        ahead_ns: Some(-3_000_000_000),
                        drift_ppm: Some(50_000),
                        every_ns: Some(8_388_608),
                    }],
                }),
                evidence: "2 of 2 probes were lost".into(),
                disk_losses: Vec::new(),
                spans: Vec::new(),
            },
        }));
        assert_documented("faults.jsonl", &fault);
        let metric = Metric {
            time: 3_000_000,
            node: "n1".into(),
            up: true,
            role: Some("leader".into()),
            term: Some(3),
            ..Metric::default()
        };
        let metric = serde_json::to_value(metric).unwrap();
        assert_documented("metrics.jsonl", &metric);
        insta::assert_snapshot!(
            "lines",
            [refused, fault, metric].map(|line| pretty(&line)).join("\n")
        );
    }
}
