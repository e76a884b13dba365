//! `partita simulate DEFINITION`: the nodes of a user's host in the simulator. The work is done in [`crate::search::host`].

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use partita_checker::Verdict;
use partita_history::printable;
use partita_simulator::Scenario;
use partita_stored_run::RunFile;
use serde_json::json;

use super::arguments::{Arguments, Subject};
use crate::cli::{Failure, last_run, print, print_json, say};
use crate::results::listing::Listing;
use crate::run::progress::{OnInterrupt, Progress};
use crate::search::host::runner::Runner;
use crate::search::host::search::{HostSearch, Totals};
use crate::search::host::{Hosted, claims, store};
use crate::simulate::run_directory::RunDirectory;
use crate::simulate::scenario_file;
use crate::text::console::json_result;
use crate::text::units::counted;

/// The default of `--shrink-time`.
const SHRINK_TIME: Duration = Duration::from_secs(20);
/// All findings together get that time so often, since one bug can have dozens of signatures.
const SHRINK_TIMES_MAX: u32 = 3;

/// What a search has come to.
struct SearchOutcome<'a> {
    totals: &'a Totals,
    findings: Listing<'a>,
    /// The time of this process and its hosts, without shrinking.
    processor_seconds: f64,
    /// The run that was asked for, if no finding has one.
    kept: Option<PathBuf>,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let (hosted, scenario) = read(arguments).map_err(Failure::Usage)?;
    let named = arguments.report.as_ref().and_then(Option::as_deref);
    let create = |path| RunDirectory::create(path, &arguments.runs_dir, &hosted.host.name);
    let asked_for =
        (arguments.report.is_some() || arguments.seed.is_some() || scenario.is_some()).then(|| create(named));
    let asked_for = asked_for.transpose().map_err(Failure::Usage)?;
    let ending = OnInterrupt {
        early: "no further seed is begun",
        at_once: Box::new(|| Verdict::HarnessFailure.exit_code()),
    };
    let (signals, _runtime) = Progress::on_own_thread(arguments.quiet, ending)?;
    let is_interrupted = || signals.is_interrupted();
    let shrink_time =
        (arguments.shrink_time).unwrap_or(scenario.as_ref().map_or(SHRINK_TIME, |_| Duration::ZERO));
    let search = HostSearch {
        hosted: &hosted,
        driver: arguments.driver(&is_interrupted),
        seeds: if scenario.is_some() {
            0..0
        } else {
            arguments.all_seeds()
        },
        shrink_time,
        all_shrink_time: shrink_time.saturating_mul(SHRINK_TIMES_MAX),
        scenarios: Vec::from_iter(scenario),
        runs: &arguments.runs_dir,
        tag: None,
        on_finding: &|_| Ok(()),
    };
    let mut searched = search.run(&mut arguments.progress()).map_err(Failure::Usage)?;
    let processor_seconds = processor_seconds();
    if !arguments.quiet && !search.shrink_time.is_zero() && searched.totals.tally.violated > 0 {
        say("shrinking the findings");
    }
    let mut directories = search.shrink_examples(&mut searched);
    let totals = searched.totals;
    let mut kept = None;
    if let Some(directory) =
        asked_for.filter(|_| totals.error.is_none() && (directories.is_empty() || named.is_some()))
    {
        keep_first(&search, &totals, &directory)?;
        kept = Some(directory.path.clone());
        directories.insert(0, directory);
    }
    if let Some(directory) = directories.first().filter(|it| it.is_latest()) {
        directory.point_latest()?;
        last_run::remember(&directory.path);
    }
    let outcome = SearchOutcome {
        totals: &totals,
        findings: Listing {
            cases: totals.cases.clone(),
            directory: Path::new(""),
            suppressions: hosted.suppressions_file.clone(),
        },
        processor_seconds,
        kept,
    };
    if let Some(error) = totals.error.as_ref().filter(|_| totals.tally.violated == 0) {
        return Err(anyhow::Error::msg(error.clone()).into());
    }
    match arguments.json {
        true => print_json(&outcome.json(arguments)),
        false => print(&outcome.text(arguments)),
    }
    Ok(outcome.judged().0)
}

/// The definition, and the scenario if one was given.
fn read(arguments: &Arguments) -> anyhow::Result<(Hosted, Option<Scenario>)> {
    arguments.refuse_others(Subject::Host)?;
    let mut hosted = Hosted::required(&arguments.protocol, arguments.nodes, &arguments.variables)?;
    hosted.is_debugged = arguments.debugger;
    let Some(scenario) = arguments
        .scenario
        .as_deref()
        .map(scenario_file::read)
        .transpose()?
    else {
        return Ok((hosted, None));
    };
    ensure!(
        scenario.host.is_some(),
        "that scenario is for {}, and not for a host",
        printable(&scenario.protocol)
    );
    let scenario = hosted.adopt(scenario);
    Ok((hosted, Some(scenario)))
}

/// Stores the first finding's scenario, or else the first run.
fn keep_first(search: &HostSearch<'_>, totals: &Totals, directory: &RunDirectory) -> anyhow::Result<()> {
    let (hosted, failed) = (search.hosted, totals.cases.iter().find(|it| it.has_run()));
    let saved = failed
        .map(|it| serde_json::from_str::<Scenario>(&it.saved_plan))
        .transpose()?;
    let judged = match saved.as_ref().or(search.scenarios.first()) {
        Some(scenario) => Runner::new(hosted).replay(scenario, true)?,
        None => Runner::new(hosted).seed(search.seeds.start, true)?,
    };
    store::write(
        hosted,
        &judged,
        failed.or(judged.cases(hosted).first()),
        directory,
    )
    .map(drop)
}

fn processor_seconds() -> f64 {
    let all = [UsageWho::RUSAGE_SELF, UsageWho::RUSAGE_CHILDREN].map(getrusage);
    let times = all.iter().flatten().map(|it| it.user_time() + it.system_time());
    times.map(|it| it.num_microseconds() as f64 / 1e6).sum()
}

impl SearchOutcome<'_> {
    fn judged(&self) -> (Verdict, String) {
        let (summary, seeds) = (self.totals.summary(), counted(self.totals.tally.finished, "seed"));
        let names = Vec::from_iter(
            self.findings
                .groups()
                .filter(|it| it.1.fails())
                .map(|it| it.1.name()),
        );
        match summary.judged() {
            (Verdict::Invalid, _) => {
                let findings = counted(names.len() as u64, "finding");
                let names = printable(&names.join("; ")).into_owned();
                (
                    Verdict::Invalid,
                    format!("{findings} in {seeds}: {names}{}", summary.breakdown()),
                )
            }
            judged => judged,
        }
    }

    fn text(&self, arguments: &Arguments) -> String {
        let (totals, (verdict, reason)) = (self.totals, self.judged());
        let mut text = self.findings.text().trim_start().to_owned();
        text += if text.is_empty() { "" } else { "\n" };
        text += &format!("{verdict}: {reason}\n");
        text += &format!(
            "  {:.0} s of cluster time took {:.1} s, and had {} and {}: {:.0} elections in a CPU second\n",
            totals.virtual_us as f64 / 1e6,
            totals.tally.wall.as_secs_f64(),
            counted(totals.faults.values().sum(), "fault"),
            counted(totals.elections, "election"),
            totals.elections as f64 / self.processor_seconds,
        );
        text.extend(self.findings.excused().map(|it| format!("  excused: {it}\n")));
        text += &claims::text(&totals.claims);
        text.extend(totals.shifted.iter().map(|it| format!("  {it}\n")));
        text.extend(totals.gaps().iter().map(|it| format!("  not tested: {it}\n")));
        text.extend(totals.warnings().iter().map(|it| format!("  {it}\n")));
        text += &arguments.way_to_go_on(&totals.tally);
        text.extend(
            self.kept
                .iter()
                .map(|it| format!("report: {}\n", RunFile::Report.of(it).display())),
        );
        text
    }

    fn json(&self, arguments: &Arguments) -> serde_json::Value {
        let (totals, (verdict, reason)) = (self.totals, self.judged());
        let first = totals.cases.iter().find(|it| it.has_run()).map(|it| &it.run);
        let run = self.kept.as_ref().or(first);
        let members = json!({
            "reason": reason,
            "protocol": arguments.protocol,
            "seeds": totals.tally.finished,
            "groups": self.findings.json(),
            "counts": {"elections": totals.elections, "ok_operations": totals.operations, "delivered_messages": totals.deliveries},
            "faults": totals.faults,
            "invariants": totals.checked,
            "not_tested": totals.gaps(),
            "suppressions": totals.claims,
            "test_seconds": totals.time_of_tests.as_secs_f64(),
            "warnings": totals.warnings(),
            "shifted": totals.shifted,
            "unrepeated_seed": totals.unrepeated.as_ref().map(|it| it.seed),
            "cluster_seconds": totals.virtual_us as f64 / 1e6,
            "wall_seconds": totals.tally.wall.as_secs_f64(),
            "processor_seconds": self.processor_seconds,
            "run_dir": run,
            "report": run.map(|it| RunFile::Report.of(it)),
        });
        json_result(verdict, members)
    }
}
