//! `partita shrink`: the smallest run, scenario or history that still fails.

mod status_line;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use partita_checker::transactions::Level;
use partita_checker::{Anomaly, Model, Verdict};
use partita_generator::possible_fault::{ALL_FUNCTIONS, FUNCTIONS};
use partita_history::{jsonl, printable};
use partita_simulator::{Scenario, Violation};
use partita_stored_run::RunFile;

use self::status_line::StatusLine;
pub(super) use self::status_line::text as progress_text;
use super::simulate::{self, Repeat, smaller};
use super::{Failure, print, print_json, say, terminal, units};
use crate::check::input::InputOptions;
use crate::os::output::{Kind, Output};
use crate::os::own_executable::{quoted, quoted_path};
use crate::plan::variables::{by_name, split};
use crate::plan::{Plan, TestCaseStep, data_loss};
use crate::reproduce::replay::Original;
use crate::reproduce::shrink::{self, Options, Shrinking, Shrunk, Tally, Totals, history};
use crate::reproduce::{small_run, stored_plan};
use crate::run::progress::{self, OnInterrupt};
use crate::search::hunt;
use crate::simulate::{Simulation, scenario_file, silence_panics};
use crate::statistics::confidence;
use crate::text::console::json_result;
use crate::verdict::failure::usage;

/// Arguments of `shrink`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// A run directory, a scenario file or a history file; or a protocol, with --seed
    #[arg(default_value = "runs/latest")]
    what: PathBuf,
    /// For a protocol: the seed whose simulated run fails
    #[arg(long)]
    seed: Option<u64>,
    /// For a protocol: the deliberate bug to switch on
    #[arg(long, requires = "seed")]
    defect: Option<String>,
    /// For a protocol: the workload of the clients, instead of its own
    #[arg(long, requires = "seed")]
    workload: Option<String>,
    /// Where to write the result [default: small-plan.toml, small-scenario.json or small-history.jsonl, with a
    /// number if another file has that name]
    #[arg(long)]
    out: Option<PathBuf>,
    /// For a run: how often to try a smaller plan before it counts as passing
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    tries: u64,
    /// For a run: how often to run the final plan, to estimate how often it fails
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    final_runs: u64,
    /// For a run: how many plans to try at a time [default: one for two cores, and more for a single node or the built-in servers; in
    /// virtual time, one for each core]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    /// For a run: the time for the search and the final runs
    #[arg(long, default_value = "20m", value_parser = units::duration)]
    time_budget: Duration,
    /// For a run: where to create the run directories of the tries
    #[arg(long, default_value = "runs/shrinking")]
    runs_dir: PathBuf,
    #[command(flatten)]
    input: InputOptions,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let what = &arguments.what;
    if let Some(seed) = arguments.seed {
        return of_seed(arguments, seed);
    }
    if RunFile::Plan.of(what).is_file() {
        return of_run(arguments);
    }
    if !what.exists() {
        return Err(usage!(
            "`{}` is neither a run nor a file; a protocol needs --seed",
            what.display()
        ));
    }
    // A scenario is a single JSON object, which no history is.
    let file = scenario_file::find(what);
    match scenario_file::read(&file) {
        Ok(scenario) if scenario.host.is_some() => of_host(arguments, &file, &scenario),
        Ok(scenario) => of_scenario(arguments, scenario),
        Err(error) if file != *what => Err(Failure::Usage(error)),
        Err(_) => of_history(arguments).map_err(Failure::on_one_line),
    }
}

fn of_host(arguments: &Arguments, file: &Path, scenario: &Scenario) -> Result<Verdict, Failure> {
    if arguments.out.is_some() {
        return Err(usage!(
            "--out is not for a host, whose shrunk scenario is kept with its run in `runs`; leave it out"
        ));
    }
    let how = Repeat {
        runs_dir: "runs".into(),
        json: arguments.json,
        shrink_time: Some(arguments.time_budget),
    };
    simulate::repeat(file, scenario, how)
}

fn of_seed(arguments: &Arguments, seed: u64) -> Result<Verdict, Failure> {
    let name = arguments
        .what
        .to_str()
        .ok_or_else(|| usage!("that is not a protocol"))?;
    let simulation = Simulation::new(name, arguments.workload.as_deref()).map_err(Failure::Usage)?;
    let options = simulation
        .options(arguments.defect.as_deref())
        .map_err(Failure::Usage)?;
    silence_panics();
    of_scenario(arguments, simulation.scenario(seed, options)?)
}

fn of_scenario(arguments: &Arguments, scenario: Scenario) -> Result<Verdict, Failure> {
    silence_panics();
    let simulation = Simulation::of(&scenario).map_err(Failure::Usage)?;
    let output = out(arguments, ("small-scenario", "json"), Kind::Scenario)?;
    let found = simulation.minimize(&scenario)?;
    let (small, violation) =
        found.ok_or_else(|| usage!("the scenario has no violation, so there is nothing to shrink"))?;
    output.write(scenario_file::text(&small)?)?;
    let file = output.path();
    if arguments.json {
        print_json(&json_of_scenario(&scenario, &small, &violation, file));
    } else {
        print(&smaller(&scenario, &small, &violation, file));
    }
    Ok(Verdict::Invalid)
}

/// For a program (docs/reference/formats.md).
fn json_of_scenario(
    before: &Scenario,
    small: &Scenario,
    violation: &Violation,
    file: &Path,
) -> serde_json::Value {
    let members = serde_json::json!({
        "property": violation.property,
        "what": violation.what,
        "faults": small.schedule.0.len(),
        "faults_before": before.schedule.0.len(),
        "nodes": small.options.nodes,
        "clients": small.options.clients,
        "operations": small.turns.as_ref().map(Vec::len),
        "file": file,
        "command": simulate::arguments::replay_command(&small.protocol, file),
    });
    json_result(Verdict::Invalid, members)
}

fn out(arguments: &Arguments, default: (&str, &str), kind: Kind) -> Result<Output, Failure> {
    Output::given_or(arguments.out.as_deref(), default, kind, &[&arguments.what]).map_err(Failure::Usage)
}

fn of_history(arguments: &Arguments) -> Result<Verdict, Failure> {
    let output = out(arguments, ("small-history", "jsonl"), Kind::History)?;
    let input = arguments.input.load(&arguments.what, say)?;
    let (model, level) = (input.model, input.options.consistency);
    let analysis = partita_checker::check(&input.history, model, &input.options, &|| false)
        .with_context(|| format!("`{}`", arguments.what.display()))
        .map_err(Failure::Usage)?;
    let Some(anomaly) = analysis.anomalies.first() else {
        return Err(usage!(
            "`{}` is {}, so there is nothing to shrink",
            arguments.what.display(),
            analysis.verdict
        ));
    };
    let (small, events) = history::smaller(
        &input,
        anomaly,
        crate::registry::consistency::is_of_transactions(&analysis),
    )?;
    let mut text = Vec::new();
    for event in &events {
        jsonl::write(&mut text, event).context("can't write the history as JSON")?;
    }
    output.write(text)?;
    let file = output.path();
    let counts = (small.len(), input.history.len());
    if arguments.json {
        print_json(&json_of_history(counts, anomaly, file));
    } else {
        print(&text_of_history(counts, anomaly, file, model, level));
    }
    Ok(Verdict::Invalid)
}

/// For a program (docs/reference/formats.md), with the number of operations after and before.
fn json_of_history((left, before): (usize, usize), anomaly: &Anomaly, file: &Path) -> serde_json::Value {
    let members = serde_json::json!({
        "anomaly": anomaly.name,
        "operations": left,
        "operations_before": before,
        "file": file,
    });
    json_result(Verdict::Invalid, members)
}

fn text_of_history(
    (left, before): (usize, usize),
    anomaly: &Anomaly,
    file: &Path,
    model: &Model,
    level: Level,
) -> String {
    let asked = match model.has_levels() && level != Level::default() {
        true => format!(" --consistency {level}"),
        false => String::new(),
    };
    let program = quoted(crate::os::own_executable::name());
    format!(
        "smaller: {left} of {before} operations: {}: {}\n  reproduce: {program} check {} --model {}{asked}\n",
        anomaly.name,
        printable(&anomaly.story),
        quoted_path(file),
        model.name
    )
}

fn of_run(arguments: &Arguments) -> Result<Verdict, Failure> {
    let (plan, _) = stored_plan::read(&arguments.what).map_err(Failure::Usage)?;
    crate::run::subprocess::use_environment_of(&arguments.what).map_err(Failure::Usage)?;
    let original = Original::read(&arguments.what).map_err(Failure::Usage)?;
    let run = arguments.what.display();
    match original {
        Some(it) if it.verdict == Verdict::Invalid => {}
        Some(it) if it.verdict == Verdict::Unknown && !it.anomalies.is_empty() => {
            return Err(usage!(
                "the verdict of `{run}` is unknown, and only an invalid run can be shrunk"
            ));
        }
        _ => {
            return Err(usage!(
                "`{run}` found no violation, so there is nothing to shrink"
            ));
        }
    }
    data_loss::check(&plan).map_err(Failure::Usage)?;
    let output = out(arguments, ("small-plan", "toml"), Kind::Plan)?;
    let jobs = match (arguments.jobs.map(usize::from), plan.virtual_time) {
        (None, true) => crate::os::jobs::cores(),
        (None, false) => shrink::jobs(hunt::jobs(None, &plan)?),
        (given, _) => hunt::jobs(given, &plan).map_err(Failure::Usage)?,
    };
    let on_interrupt = OnInterrupt {
        early: "ending after these runs",
        at_once: Box::new(|| Verdict::HarnessFailure.exit_code()),
    };
    let is_quiet = arguments.json || terminal::is_quiet();
    let (console, _runtime) = progress::Progress::on_own_thread(is_quiet, on_interrupt)?;
    let options = Options {
        original: arguments.what.canonicalize().context("can't find the run")?,
        runs_dir: arguments.runs_dir.clone(),
        save: &|plan| output.write(plan),
        small_run: small_run::FOLDER,
        repeats: 0,
        tries: arguments.tries,
        final_runs: arguments.final_runs,
        jobs,
        time: arguments.time_budget,
        is_interrupted: &|| console.is_interrupted(),
    };
    let status = StatusLine::new(&console, terminal::width());
    let Shrinking { shrunk, totals, .. } = shrink::shrink(&plan, &options, &|step| status.show(&step))?;
    drop(status);
    let Some(shrunk) = shrunk else {
        return Err(not_repeated(&totals));
    };
    if arguments.json {
        print_json(&shrunk.json(&plan, output.path()));
    } else {
        let report = shrunk
            .report
            .iter()
            .map(|it| format!("report: {}", quoted_path(it)));
        let asides = String::from_iter(report.chain(asides(&totals)).map(|line| format!("  {line}\n")));
        print(&(text_of_run(&shrunk, &plan, output.path()) + &asides));
    }
    Ok(Verdict::Invalid)
}

/// Why there is no plan to deliver.
fn not_repeated(totals: &Totals) -> Failure {
    let Tally { hits, runs } = totals.tally;
    if let Some(why) = totals.broken.last().filter(|_| runs == 0) {
        return Failure::Harness(anyhow!("no run had a verdict: {why}"));
    }
    let runs = units::counted(runs, "run");
    let seen = match hits {
        0 => format!("the failure was not reproduced in {runs}"),
        _ => format!("the failure came again in {hits} of {runs}, but no plan was seen to keep failing"),
    };
    let asides = String::from_iter(asides(totals).map(|line| format!("\n{line}")));
    usage!("{seen}, so it can't be shrunk; try a larger --tries or --time-budget{asides}")
}

/// The runs that neither passed nor failed the same way.
fn asides(totals: &Totals) -> impl Iterator<Item = String> {
    let runs = |count: usize| units::counted(count as u64, "run");
    let others = totals.others.last().map(|run| {
        let run = quoted_path(run);
        let program = quoted(crate::os::own_executable::name());
        format!(
            "{} failed in another way; to see one: {program} report {run}",
            runs(totals.others.len())
        )
    });
    let broken = totals.broken.last().map(|why| {
        let why = printable(why);
        format!("{} had no verdict; the last: {why}", runs(totals.broken.len()))
    });
    others.into_iter().chain(broken)
}

/// A fault with its shape, or with the number of its links if their names would fill the line.
pub(super) fn briefly(fault: &str, shape: &str) -> String {
    const SHAPE_MAX: usize = 40;
    match shape.split(';').count() {
        links @ 2.. if shape.len() > SHAPE_MAX => format!("{fault} on {links} links"),
        _ => format!("{fault}:{shape}"),
    }
}

pub(super) fn text_of_run(shrunk: &Shrunk, before: &Plan, file: &Path) -> String {
    let faults: Vec<_> = shrunk
        .plan
        .faults
        .iter()
        .map(|fault| {
            let event = partita_nemesis::event::Event::of(&fault.settings).map(|it| format!(" at `{it}`"));
            let names = fault
                .settings
                .text(FUNCTIONS)
                .filter(|it| *it != ALL_FUNCTIONS && !it.contains(','));
            briefly(&fault.fault, &fault.shape)
                + &event
                    .or(names.map(|it| format!(" in `{it}`")))
                    .unwrap_or_default()
        })
        .collect();
    let faults = if faults.is_empty() {
        "none".to_owned()
    } else if faults.len() > 6 {
        faults[..5].join(", ") + ", and more"
    } else {
        faults.join(", ")
    };
    let program = quoted(crate::os::own_executable::name());
    let again = match (shrunk.hits, shrunk.runs) {
        (_, 0) => "it failed once, and was not run again".to_owned(),
        (1, 1) if before.virtual_time => "it failed the same way when it was run again".to_owned(),
        (1, 1) if shrunk.plan.virtual_time => {
            "it runs in virtual time, and failed the same way when it was run again".to_owned()
        }
        (hits, runs) => format!(
            "it failed the same way again in {hits} of {} {}",
            units::counted(runs, "run"),
            confidence(hits, runs)
        ),
    };
    let reproduce = format!(
        "reproduce: {program} run --plan {}\n  {again}\n",
        quoted_path(file)
    );
    let reproduce = variables(shrunk) + &reproduce;
    if let Some(test_case) = &shrunk.plan.sql_test_case {
        let size = units::counted(test_case.steps.len() as u64, "statement");
        return format!(
            "not smaller: {size}; a test case is shrunk by the run that draws it\n  {}\n  {reproduce}",
            printable(&shrunk.story)
        );
    }
    if let Some(steps) = &shrunk.plan.steps {
        return test_case(shrunk, steps, before) + "  " + &reproduce;
    }
    let reproduce = shrunk.as_test_case.map(no_test_case).unwrap_or_default() + &reproduce;
    let load = match &shrunk.plan.requests {
        Some(requests) => units::counted(requests.len() as u64, "request"),
        None => format!("{} of {} operations per second", shrunk.plan.rate, before.rate),
    };
    let size = |plan: &Plan| {
        let requests = plan.requests.as_ref().map(Vec::len);
        (
            plan.faults.len(),
            plan.nodes.len(),
            plan.concurrency,
            plan.rate,
            plan.time_limit_ms,
            requests,
        )
    };
    let not = if size(&shrunk.plan) == size(before) {
        "not "
    } else {
        ""
    };
    format!(
        "{not}smaller: {} of {} faults ({faults}), {} of {} nodes, {} of {} clients, {load}, {} of {} s\n  {reproduce}",
        shrunk.plan.faults.len(),
        before.faults.len(),
        shrunk.plan.nodes.len(),
        before.nodes.len(),
        shrunk.plan.concurrency,
        before.concurrency,
        shrunk.plan.time_limit_ms as f64 / 1000.0,
        before.time_limit_ms as f64 / 1000.0,
    )
}

/// Why the clients have stayed, followed by the indentation of the next line.
fn no_test_case(Tally { hits, runs }: Tally) -> String {
    let tried = format!("{} with one call at a time", units::counted(runs, "run"));
    let why = match (hits, runs) {
        (_, 0) => "no run with one call at a time was completed".to_owned(),
        (0, _) => {
            format!("the violation did not show in {tried}. It may need calls that overlap, or their timing")
        }
        _ => format!(
            "the violation showed in {hits} of {tried}, but no such test case was seen to keep failing"
        ),
    };
    format!("no steps: {why}\n  ")
}

/// The steps of the smallest test case, and what goes wrong in it.
fn test_case(shrunk: &Shrunk, steps: &[TestCaseStep], before: &Plan) -> String {
    let size = match before.test_case() {
        Some(all) if all == steps => format!("not smaller: {0} of {0} steps", all.len()),
        Some(all) => format!("smaller: {} of {} steps", steps.len(), all.len()),
        None => format!(
            "smaller: in place of {}, {}",
            units::counted(before.concurrency.into(), "client"),
            units::counted(steps.len() as u64, "step")
        ),
    };
    let values = shrunk
        .plan
        .value_size
        .map(|size| format!(", with values padded to {size}"));
    let mut text = format!("{size} on an empty store{}:\n", values.unwrap_or_default());
    for line in small_run::lines(&shrunk.plan) {
        text += &format!("    {}\n", printable(&line));
    }
    text += &format!("  then: {}\n", printable(&shrunk.story));
    if let Some((new, old)) = &shrunk.renamed {
        let line =
            format!("the original run had `{old}`, and these steps have `{new}`: that may be one bug or two");
        text += &format!("  {}\n", printable(&line));
    }
    text
}

/// Lines that name the values of variables that are not their first, each followed by the indentation of the next.
fn variables(shrunk: &Shrunk) -> String {
    // A variable that changes has a value for each start.
    let given = by_name(&shrunk.plan.variables).into_iter();
    let given =
        given.map(|(name, values)| printable(&format!("{name}={}", values.join(" then "))).into_owned());
    let (needed, others): (Vec<_>, Vec<_>) =
        given.partition(|it| shrunk.needed.iter().any(|name| name == split(it).0));
    let lines = [
        ("variables that matter", needed),
        ("variables that may matter", others),
    ];
    let lines = lines.iter().filter(|(_, values)| !values.is_empty());
    lines
        .map(|(what, values)| format!("{what}: {}\n  ", values.join(", ")))
        .collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::cli::tests::pretty;
    use crate::plan::tests::plan;
    use crate::text::documented_formats::assert_documented;

    pub(in crate::cli) fn shrunk(plan: Plan, hits: u64, runs: u64) -> Shrunk {
        Shrunk {
            plan,
            needed: Vec::new(),
            story: String::new(),
            renamed: None,
            report: None,
            as_test_case: None,
            hits,
            runs,
        }
    }

    #[test]
    fn what_is_left_of_a_run_as_text_and_json() {
        let before = plan("partition");
        let mut small = before.clone();
        small.faults.truncate(1);
        small.nodes.truncate(3);
        (small.concurrency, small.rate, small.time_limit_ms) = (3, 62.5, 4_500);
        let shrunk = shrunk(small, 7, 10);
        let file = Path::new("small plan.toml");
        insta::assert_snapshot!("shrunk-text", text_of_run(&shrunk, &before, file));
        let told = shrunk.json(&before, file);
        assert_documented("partita shrink --json of a run", &told);
        insta::assert_snapshot!("shrunk-json", pretty(&told));
    }

    #[test]
    fn a_plan_that_is_no_smaller_is_not_called_so() {
        let before = plan("partition");
        let same = shrunk(before.clone(), 0, 0);
        let text = text_of_run(&same, &before, Path::new(RunFile::SmallPlan.name()));
        assert!(text.starts_with("not smaller: 15 of 15 faults"), "{text}");
        assert!(
            text.ends_with("it failed once, and was not run again\n"),
            "{text}"
        );
    }

    #[test]
    fn what_is_left_of_a_simulated_run_as_json() {
        let simulation = Simulation::new("raft", None).unwrap();
        let mut before = simulation.scenario(7, Default::default()).unwrap();
        before.schedule.0.truncate(4);
        let mut small = before.clone();
        small.schedule.0.truncate(1);
        (small.options.nodes, small.options.clients) = (3, 2);
        let violation = Violation {
            time_us: 1_250_000,
            property: "stale read",
            node: None,
            what: "x was 7, and had been overwritten".into(),
        };
        let told = json_of_scenario(&before, &small, &violation, Path::new("small scenario.json"));
        assert_documented("partita shrink --json of a simulated run", &told);
        insta::assert_snapshot!(pretty(&told));
    }

    #[test]
    fn what_is_left_of_a_history_as_text_and_json() {
        let text = r#"{"process":0,"type":"invoke","f":"read","value":null}
{"process":0,"type":"ok","f":"read","value":7}
"#;
        let read = partita_history::jsonl::read(text.as_bytes(), false).unwrap();
        let model = Model::by_name("register").unwrap();
        let analysis = partita_checker::check(&read, model, &Default::default(), &|| false).unwrap();
        let (anomaly, file) = (&analysis.anomalies[0], Path::new("small history.jsonl"));
        let told = json_of_history((1, 80), anomaly, file);
        assert_documented("partita shrink --json of a history", &told);
        insta::assert_snapshot!("history-json", pretty(&told));
        insta::assert_snapshot!(
            "history-text",
            text_of_history((1, 80), anomaly, file, model, Level::default())
        );
    }
}
