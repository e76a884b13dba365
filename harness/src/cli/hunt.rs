//! `partita hunt TARGET`: searches for a violation with many short runs. The work is done in [`crate::search::hunt`].

mod no_start;
mod on_machines;
mod output;
mod overview;
mod status;
mod stored;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::ensure;
use clap::parser::ValueSource;
use clap::{ArgMatches, Command, FromArgMatches};
use partita_checker::Verdict;
use serde_json::json;

use self::status::Status;
use super::overview::{add_failure_to_step_summary, add_to_step_summary};
use super::shrink::progress_text;
use super::{Failure, last_run, print_json, run_options, say, units};
use crate::os::files;
use crate::plan::RunRequest;
use crate::remote::{Machines, send_results};
use crate::reproduce::confirmation::{Confirmation, InHunt, Repeat, casts_doubt};
use crate::reproduce::shrink::Progress as Step;
use crate::results::listing;
use crate::results::shards::Shard;
use crate::results::{Overview, RESULT, markdown};
use crate::run::cluster::program_fingerprints::Programs;
use crate::run::control;
use crate::run::progress::{self, Progress};
use crate::search::hunt::budget::Budget;
use crate::search::hunt::directory::HuntDir;
use crate::search::hunt::hunting::{Finding, Runs};
use crate::search::hunt::reproduce::{Reproduction, reproduce};
use crate::search::hunt::saved_state::{Corpus, Manner};
use crate::search::hunt::simulation;
use crate::search::hunt::summary::HuntSummary;
use crate::search::hunt::{self, FAULTS, Hunt, RUN_SECONDS};
use crate::search::tally::Tally;
use crate::text::console::json_result;
use crate::triage::{Case, known};

/// Arguments of `hunt`: the options of `run` that choose the system, and how long to hunt.
#[derive(clap::Args)]
#[command(mut_arg("nemesis", |arg| arg.default_value(FAULTS)))]
#[command(mut_arg("time_limit_ms", |arg| arg.default_value(format!("{RUN_SECONDS}s")).hide_default_value(false).help("How long clients work in each run. By default, a hunt of a few minutes on a cluster takes less")))]
#[command(mut_arg("workload", |arg| arg.help("What clients do (see `partita list workloads`), or the path of a script [default: workloads that fit the target take turns]")))]
#[command(mut_arg("nodes", |arg| arg.help("Number of nodes [default: varies from run to run if the target allows it, mostly 3 or 5]")))]
#[command(mut_arg("concurrency", |arg| arg.help("Number of concurrent clients [default: varies from run to run]")))]
#[command(mut_arg("rate", |arg| arg.help("Operations per second, over all clients [default: varies from run to run]")))]
#[command(mut_arg("snapshot_entries", |arg| arg.help("Log entries between snapshots, for the built-in servers [default: 500 in some runs, 20 in others]")))]
#[command(mut_arg("value_size", |arg| arg.help("Pad values to this size, such as 4KiB, or to sizes in a range; from 32B to 1MiB. Reads verify the padding [default: small integers; without --rate, some runs may use 100B..4KiB]")))]
#[command(mut_arg("variables", |arg| arg.help("A value for a variable of the definition. For one that changes, repeat it: the starts of a node take the values in turn [default: varies from run to run where possible]")))]
#[command(mut_arg("invariants", |arg| arg.hide(true)))]
#[command(mut_arg("nemesis_interval_ms", |arg| arg.hide(true)))]
#[command(mut_arg("nemesis_flip_flop", |arg| arg.hide(true)))]
#[command(mut_arg("schedule", |arg| arg.hide(true)))]
#[command(mut_arg("on_violation", |arg| arg.hide(true)))]
pub(super) struct Arguments {
    // First, because parsing a value also removes the record of its source.
    #[command(flatten)]
    given: Given,
    /// How long to hunt. No run begins that would end much later. The violation that ends a hunt takes --shrink-time more
    #[arg(long = "time-budget", default_value = "30m", value_parser = units::duration)]
    time: Duration,
    /// How many clusters run at a time [default: as many as the processors, the memory and the disk have room for]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    /// Use the whole budget: list each bug once, and steer away from its trigger
    #[arg(long)]
    keep_going: bool,
    /// How long to repeat a violation and look for a smaller plan [default: 5m; with --keep-going, 2m each and a third of the budget in all]
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    shrink_time: Option<Duration>,
    /// The hunt's directory. A hunt that it holds is resumed; with other options, only its findings are kept [default: runs/hunt-TIME]
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Where to create the hunt's directory, unless --dir names it
    #[arg(long, default_value = "runs")]
    runs_dir: PathBuf,
    /// Resume the hunt in this directory, with its options
    #[arg(long, value_name = "DIR", conflicts_with_all = ["planned", "dir"])]
    resume: Option<PathBuf>,
    /// Hunt in the system of this plan (the `plan.toml` of a run), with its nodes, its load and its kinds of faults
    #[arg(long, value_name = "FILE", conflicts_with = "resume")]
    plan: Option<PathBuf>,
    #[command(flatten)]
    machines: Machines,
    /// Only print the Job
    #[arg(long, requires = "kubernetes", conflicts_with = "on")]
    dry_run: bool,
    /// (internal) Be this shard of the hunt in --like
    #[arg(long, hide = true, requires = "like", value_parser = Shard::from_option)]
    shard: Option<Shard>,
    /// (internal) The `corpus.json` of a hunt that has not begun
    #[arg(long, hide = true, requires = "shard")]
    like: Option<PathBuf>,
    /// (internal) Wait this long for the shard to be fetched
    #[arg(long, hide = true, requires = "shard", value_parser = units::duration)]
    linger: Option<Duration>,
    #[command(flatten)]
    request: RunRequest,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

/// The names of the options on the command line.
struct Given(BTreeSet<String>);

impl FromArgMatches for Given {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Given, clap::Error> {
        let ids = matches.ids().map(|id| id.as_str());
        let typed = ids.filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine));
        Ok(Given(typed.map(str::to_owned).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Given::from_arg_matches(matches)?;
        Ok(())
    }
}

impl clap::Args for Given {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

impl Arguments {
    fn directory(&self) -> PathBuf {
        self.dir
            .clone()
            .unwrap_or_else(|| self.runs_dir.join("hunt-TIME"))
    }
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let ended = match start(arguments).inspect_err(|failure| no_start::publish(arguments, failure)) {
        Ok(Start::Here(hunt, jobs, budget)) => night(arguments, *hunt, jobs, budget),
        Ok(Start::OnMachines(verdict)) => Ok(verdict),
        Err(failure) => Err(failure),
    };
    if let Err(failure) = &ended {
        add_failure_to_step_summary("hunt", failure);
    }
    if arguments.shard.is_some() && HuntDir::exists(&arguments.directory()) {
        if let Err(failure) = &ended
            && !arguments.directory().join(RESULT).exists()
        {
            let result = json_result(Verdict::HarnessFailure, json!({"reason": failure.message()}));
            files::write(&arguments.directory(), RESULT, &result.to_string())?;
        }
        send_results::linger(&arguments.directory(), arguments.linger.unwrap_or_default());
    }
    ended
}

/// What the command line asks for, with or without `--plan`.
fn request(arguments: &Arguments) -> anyhow::Result<RunRequest> {
    let (typed, given) = (arguments.request.clone(), &arguments.given.0);
    let Some(file) = &arguments.plan else {
        return Ok(typed);
    };
    let run = run_options::command();
    let mut ids = run.get_arguments().map(|arg| arg.get_id().as_str());
    ensure!(
        ids.all(|id| !given.contains(id) || ["nemesis", "time_limit_ms", "seed"].contains(&id)),
        "--plan gives the options of `run`: beside it, give only --nemesis, --time-limit and --seed"
    );
    hunt::options::like_run(file, typed, given.contains("nemesis"))
}

/// A shard of the hunt in the file `like`.
fn begin_shard(directory: &Path, like: &Path, shard: Shard) -> anyhow::Result<Hunt> {
    let corpus = Corpus::read(like)?;
    let request = run_options::parse_command(&corpus.command)?;
    Hunt::begin_shard(directory, request, corpus, shard.number)
}

/// Where a hunt runs.
enum Start {
    /// With its number of jobs, unless that is measured.
    Here(Box<Hunt>, Option<usize>, Budget),
    /// It is over already.
    OnMachines(Verdict),
}

fn start(arguments: &Arguments) -> Result<Start, Failure> {
    let (given, began) = (&arguments.given.0, Instant::now());
    let request = request(arguments).map_err(Failure::Usage)?;
    let hunt = match (&arguments.resume, arguments.like.as_ref().zip(arguments.shard)) {
        (Some(directory), _) => stored::resume(directory),
        (None, Some((like, shard))) => begin_shard(&arguments.directory(), like, shard),
        (None, None) => {
            // Bad options are reported before anything is written.
            let names_faults = arguments.plan.is_some() || given.contains("nemesis");
            let (jobs, are_remote) = (arguments.jobs.map(usize::from), arguments.machines.are_remote());
            let mut plan =
                hunt::options::check(&request, names_faults, jobs, are_remote).map_err(Failure::Usage)?;
            crate::plan::data_loss::check(&plan).map_err(Failure::Usage)?;
            if plan.is_sql() && !given.contains("time_limit_ms") && plan.time_limit_ms == RUN_SECONDS * 1000 {
                plan = hunt::plan(RunRequest {
                    time_limit_ms: Some(hunt::sql::RUN_MS),
                    ..request.clone()
                })?;
            }
            let (directory, varied) = (
                hunt::stamped(&arguments.directory()),
                hunt::varied(&plan, &request, given),
            );
            let known = known::read(&known::file(plan.target_as_named())).map_err(Failure::Usage)?;
            if are_remote {
                let corpus = hunt::initial_state(&plan, varied).map_err(Failure::Usage)?;
                let manner = manner(arguments, Manner::default());
                let corpus = Corpus {
                    known,
                    manner,
                    ..corpus
                };
                return on_machines::main(arguments, corpus, &plan, &directory).map(Start::OnMachines);
            }

            let hosted = simulation::hosted(&plan, varied.contains("nodes")).map_err(Failure::Usage)?;
            if !matches!(hosted, simulation::HostUse::Searched(it) if !it.host.has_nodes) {
                for (node, container) in Programs::locate(&plan)?.containers {
                    say(&format!("{node} is {container}"));
                }
            }
            stored::resume_or_begin(&directory, plan, varied, given.contains("seed"))
        }
    };
    let mut hunt = hunt.map_err(Failure::Usage)?.with_possible_faults()?;
    crate::plan::data_loss::check(&hunt.plan).map_err(Failure::Usage)?;
    if arguments.shard.is_none() {
        hunt.suppress(known::read(&known::file(hunt.plan.target_as_named())).map_err(Failure::Usage)?);
    }
    let has_stored = arguments.resume.is_some() || arguments.shard.is_some();
    let manner = manner(
        arguments,
        if has_stored {
            hunt.dir.corpus.manner
        } else {
            Manner::default()
        },
    );
    let requested = manner.jobs.map(usize::from);
    let jobs = hunt::jobs(requested, &hunt.plan).map_err(Failure::Usage)?;
    let jobs = (!hunt::measures_jobs(requested, &hunt.plan)).then_some(jobs);
    hunt.dir.corpus.manner = manner;
    hunt.dir.save()?;
    let budget = Budget {
        began,
        total: manner
            .time_budget_ms
            .map_or(arguments.time, Duration::from_millis),
        keeps_going: manner.keep_going,
        shrink_time: manner.shrink_time_ms.map(Duration::from_millis),
    };
    Ok(Start::Here(Box::new(hunt), jobs, budget))
}

fn night(
    arguments: &Arguments,
    mut hunt: Hunt,
    jobs: Option<usize>,
    budget: Budget,
) -> Result<Verdict, Failure> {
    let json = arguments.json;
    write_so_far(&hunt, budget);
    let (progress, _runtime) = Progress::on_own_thread(json, at_once())?;
    let (status, is_interrupted) = (Status::new(&progress, budget), || progress.is_interrupted());
    status.line(&output::start(&hunt, budget.total));
    let found =
        status.during(
            || match search_and_adopt(&mut hunt, jobs, budget, &status, &is_interrupted)? {
                // It is reported at once: the machine may be taken away.
                Some(finding) if arguments.shard.is_some() => Ok(Some((finding, Reproduction::default()))),
                Some(finding) => {
                    // The violation stands, even if it can't be repeated or shrunk.
                    let looked = look_into(&mut hunt, &finding, budget, &status, &is_interrupted);
                    let reproduction =
                        looked.map_err(|error| hunt.session.error = Some(format!("{error:#}")));
                    anyhow::Ok(Some((finding, reproduction.unwrap_or_default())))
                }
                None => Ok(None),
            },
        )?;
    let summary = HuntSummary::new(&hunt, found, budget.keeps_going, progress.is_interrupted());
    publish(&overview::of(&summary));
    match json {
        true => print_json(&output::json(&summary)),
        false => super::print_painted(
            &match (super::terminal::table_width(), super::terminal::is_verbose()) {
                (Some(width), false) => output::screen(&summary, width),
                (_, is_verbose) => output::text(&summary, is_verbose),
            },
        ),
    }
    if arguments.shard.is_some() {
        files::write(&hunt.dir.path, RESULT, &output::json(&summary).to_string())?;
    }
    let (verdict, reason) = (summary.verdict(), summary.reason());
    // The findings of a shard are reported by whoever has started it.
    if arguments.shard.is_none() {
        hunt.end_night(verdict, reason);
        if let Err(error) = hunt.dir.save() {
            say(&format!("warning: {error:#}"));
        }
    }
    Ok(verdict)
}

/// Searches, and leaves no failing run of this night or an earlier one unrecorded. No error undoes a finding.
fn search_and_adopt(
    hunt: &mut Hunt,
    jobs: Option<usize>,
    budget: Budget,
    status: &Status<'_>,
    is_interrupted: &(dyn Fn() -> bool + Sync),
) -> anyhow::Result<Option<Finding>> {
    let has_failed = |hunt: &Hunt| hunt.dir.corpus.cases.iter().any(Case::fails);
    let adopted = hunt.adopt_failures(budget, is_interrupted);
    hunt.session.has_unreported = has_failed(hunt);
    write_so_far(hunt, budget);
    let searched = adopted
        .and_then(|()| hunt.store_plans())
        .and_then(|()| search(hunt, jobs, budget, status, is_interrupted));
    let adopted = hunt.adopt_failures(budget, is_interrupted);
    let (found, error) = match searched {
        Ok(found) => (found, adopted.err()),
        Err(error) => (None, Some(error)),
    };
    let Some(error) = error else { return Ok(found) };
    hunt.session.error.get_or_insert(format!("{error:#}"));
    write_so_far(hunt, budget);
    if has_failed(hunt) { Ok(found) } else { Err(error) }
}

/// Runs the host, the control, and then the runs. Returns the first violation that is not known.
fn search(
    hunt: &mut Hunt,
    jobs: Option<usize>,
    budget: Budget,
    status: &Status<'_>,
    is_interrupted: &(dyn Fn() -> bool + Sync),
) -> anyhow::Result<Option<Finding>> {
    let on_save = |hunt: &Hunt| write_so_far(hunt, budget);
    if let Some(mut hosted) = hunt.hosted()? {
        hunt.session.is_only_simulated = true;
        let mut progress =
            |it: &Tally| status.set_step(&format!("simulating, {}", units::counted(it.finished, "seed")));
        let simulated = hunt.simulate(
            &mut hosted,
            (jobs, budget),
            is_interrupted,
            &on_save,
            &mut progress,
        );
        let new = Vec::from_iter(
            hunt.dir
                .corpus
                .cases
                .iter()
                .filter(|it| it.is_simulated && it.fails()),
        );
        new.iter()
            .for_each(|it| status.line(&format!("{}: {}", it.status(), listing::headline(it))));
        let has_found = !new.is_empty();
        hunt.session.error = simulated.err().map(|error| format!("{error:#}"));
        let is_over = hunt.session.error.is_some() || has_found && !budget.keeps_going || is_interrupted();
        hunt.session.is_only_simulated = is_over || !hosted.host.has_nodes;
        write_so_far(hunt, budget);
        if hunt.session.is_only_simulated {
            return Ok(None);
        }
    }
    status.set_step("trying one client and no fault");
    let failed = control::NO_FAULT.failure(&hunt.plan, &hunt.dir.control(), is_interrupted);
    hunt.session.control = failed.filter(|it| casts_doubt(it, &hunt.plan, &hunt.suppressions));
    if let Some(failed) = &hunt.session.control {
        status.line(&format!("with one client and no fault: {}", failed.shown));
        if failed.is_never_right {
            return Ok(None);
        }
    }
    let has_replicas = hunt.plan.target.facts().has_replicas;
    let runs = Runs {
        jobs,
        budget,
        is_interrupted,
        on_run: &|corpus, run| {
            if super::terminal::keeps_progress() || output::is_news(&run) {
                status.line(&output::line(corpus, budget.began.elapsed(), &run, has_replicas));
            }
        },
        on_activity: &|activity| status.set_activity(activity),
        on_save: &on_save,
    };
    runs.run(hunt)
}

/// Tries whether a violation needs any fault, confirms it, and shrinks it unless the hunt has done so.
fn look_into(
    hunt: &mut Hunt,
    finding: &Finding,
    budget: Budget,
    status: &Status<'_>,
    is_interrupted: &dyn Fn() -> bool,
) -> anyhow::Result<Reproduction> {
    last_run::remember(&finding.outcome.run_dir);
    let time = budget.for_each_violation();
    let confirmation = Confirmation {
        run: &finding.outcome.run_dir,
        plan: &finding.plan,
        departures: None,
        suppressions: &hunt.suppressions,
        time_in_hunt: Some(time),
        is_cancelled: is_interrupted,
    };
    // A control that has failed already has said all that this one could.
    let wanted = |it: &Repeat| match it.decides {
        _ if it.in_hunt != InHunt::First => false,
        true => hunt.session.control.is_none(),
        false => !time.is_zero(),
    };
    let confirmed = confirmation.make_later(wanted, |it| status.set_step(it.doing))?;
    hunt.session.control = hunt.session.control.take().or(confirmed.control);
    for (name, text) in confirmed.summary.facts.of_repeats() {
        status.line(&format!("{name}: {text}"));
    }
    status.set_step("repeating the violation");
    if finding.is_sorted {
        return Ok(Reproduction::default());
    }
    let on_step = |step: Step<'_>| match step {
        Step::Status { .. } => status.set_step(&format!("shrinking, {}", progress_text(&step))),
        _ => status.line(&progress_text(&step)),
    };
    reproduce(
        finding,
        &mut hunt.dir,
        time,
        hunt.session.jobs,
        is_interrupted,
        &on_step,
    )
}

/// Writes what stands if the hunt is killed now.
fn write_so_far(hunt: &Hunt, budget: Budget) {
    write(&overview::of(&HuntSummary::new(
        hunt,
        None,
        budget.keeps_going,
        true,
    )));
}

/// What was given, or else what was stored.
fn manner(arguments: &Arguments, stored: Manner) -> Manner {
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    Manner {
        keep_going: arguments.keep_going || stored.keep_going,
        jobs: arguments.jobs.or(stored.jobs),
        shrink_time_ms: arguments.shrink_time.map(ms).or(stored.shrink_time_ms),
        time_budget_ms: arguments
            .given
            .0
            .contains("time")
            .then(|| ms(arguments.time))
            .or(stored.time_budget_ms),
        has_time_limit: arguments.given.0.contains("time_limit_ms") || stored.has_time_limit,
    }
}

/// A hunt whose page can't be written still has its verdict.
fn write(overview: &Overview<'_>) {
    if let Err(error) = overview.write() {
        say(&format!("warning: {error:#}"));
    }
}

/// Writes the final result, and shows it on the page of a CI job.
fn publish(overview: &Overview<'_>) {
    write(overview);
    add_to_step_summary(|| markdown::markdown(overview));
}

/// What a second Ctrl-C does. The nodes of a run end with this process.
fn at_once() -> progress::OnInterrupt {
    progress::OnInterrupt {
        early: "ending after this run",
        at_once: Box::new(|| Verdict::HarnessFailure.exit_code()),
    }
}
