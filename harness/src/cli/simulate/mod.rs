//! `partita simulate PROTOCOL`: our own protocols in simulated time. The work is done in [`crate::simulate`].

pub(super) mod arguments;
#[cfg(target_os = "linux")]
mod maelstrom;
mod output;

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use partita_checker::Verdict;
use partita_simulator::{Options, Scenario};

pub(super) use self::arguments::Arguments;
pub(crate) use self::arguments::check;
pub(super) use self::output::smaller;
use super::{Failure, last_run, print, print_json, say};
use crate::search::seed_sweep::Sweep;
use crate::simulate::run_directory::RunDirectory;
use crate::simulate::{Simulation, diagram, scenario_file, silence_panics};

/// A command line that has been checked.
struct Job<'a> {
    arguments: &'a Arguments,
    simulation: Simulation,
    options: Options,
    scenario: Option<Scenario>,
    report: Option<RunDirectory>,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    #[cfg(target_os = "linux")]
    if arguments.protocol == partita_targets::MAELSTROM {
        return maelstrom::main(arguments);
    }
    let job = Job::new(arguments).map_err(Failure::Usage)?;
    silence_panics();
    if job.options.lease_reads == Some(true) && !job.simulation.protocol.facts().has_leases {
        let protocol = &arguments.protocol;
        say(&format!(
            "{protocol} has no leases, so --lease-reads does not change its reads"
        ));
    }
    Ok(job.run()?)
}

/// Fails before any seed has run if a file can't be written.
fn check_writable(file: &Path) -> anyhow::Result<()> {
    let is_new = !file.exists();
    let opened = OpenOptions::new().append(true).create(true).open(file);
    opened.with_context(|| format!("`{}` can't be written", file.display()))?;
    if is_new {
        // It is created when there is something to write.
        let _ = std::fs::remove_file(file);
    }
    Ok(())
}

impl<'a> Job<'a> {
    fn new(arguments: &'a Arguments) -> anyhow::Result<Job<'a>> {
        let protocol = &arguments.protocol;
        let (mut simulation, mut options) = arguments.simulation()?;
        let scenario = arguments
            .scenario
            .as_deref()
            .map(scenario_file::read)
            .transpose()?;
        if let Some(scenario) = &scenario {
            let other = &scenario.protocol;
            ensure!(
                other == protocol,
                "that scenario is for {other}, not for {protocol}"
            );
            (simulation, options) = (Simulation::of(scenario)?, scenario.options.clone());
        }
        for file in [&arguments.minimize, &arguments.trace, &arguments.svg]
            .into_iter()
            .flatten()
        {
            check_writable(file)?;
        }
        let report = arguments.report.as_ref();
        let report = report.map(|path| RunDirectory::create(path.as_deref(), &arguments.runs_dir, protocol));
        Ok(Job {
            arguments,
            simulation,
            options,
            scenario,
            report: report.transpose()?,
        })
    }

    /// Runs the seeds or the scenario, then prints and writes the result.
    fn run(&self) -> anyhow::Result<Verdict> {
        let Job {
            arguments, options, ..
        } = self;
        let single = self.scenario.as_ref().map(|it| it.seed).or(arguments.seed);
        let sweep = match &self.scenario {
            Some(scenario) => Sweep::of(self.simulation, scenario)?,
            None => self.sweep()?,
        };
        let summary = sweep.summary(single.is_some());
        let command = |seed| self.scenario.is_none().then(|| arguments.command(seed, None));
        let violations = || output::violations(&sweep.found, &command);
        if !arguments.json {
            print(&(violations() + &output::text(&sweep, options, &summary)));
            print(&arguments.way_to_go_on(&sweep.tally));
        }
        let first_found = sweep.found.first().map(|&(seed, _)| seed);
        let seed = single.or(first_found).unwrap_or(arguments.first);
        let written = self.write_files(seed);
        if written.is_err() && arguments.json {
            // Otherwise the error would be the only output.
            say(&violations());
        }
        let report = written?;
        if arguments.json {
            let json = output::json(arguments, &sweep, options, &summary, report.as_deref());
            print_json(&json);
        } else if let Some(report) = report {
            print(&format!("report of seed {seed}: {}\n", report.display()));
        }
        Ok(summary.judged().0)
    }

    fn sweep(&self) -> anyhow::Result<Sweep> {
        let (arguments, options) = (self.arguments, &self.options);
        let (driver, seeds) = (arguments.driver(&|| false), arguments.all_seeds());
        let options = |seed| arguments.options_of(seed, options);
        Sweep::run(
            driver,
            seeds,
            self.simulation,
            &options,
            &mut arguments.progress(),
        )
    }

    /// Writes the minimized scenario, the trace, the diagram and the report of one run, as far as they were asked for. Returns
    /// the path of the report.
    fn write_files(&self, seed: u64) -> anyhow::Result<Option<PathBuf>> {
        let Job {
            arguments,
            simulation,
            ..
        } = self;
        if arguments.minimize.is_none() && !arguments.wants_trace() {
            return Ok(None);
        }
        let mut shown = match &self.scenario {
            Some(scenario) => scenario.clone(),
            None => simulation.scenario(seed, arguments.options_of(seed, &self.options))?,
        };
        if let Some(file) = &arguments.minimize {
            if let Some((small, violation)) = simulation.minimize(&shown)? {
                scenario_file::save(&small, file)?;
                if !arguments.json {
                    print(&smaller(&shown, &small, &violation, file));
                }
                shown = small;
            } else {
                say("no violation was found, so there is nothing to minimize");
            }
        }
        if !arguments.wants_trace() {
            return Ok(None);
        }
        let run = simulation.replay(&shown, true)?;
        if let Some(file) = &arguments.trace {
            scenario_file::write(file, diagram::text(&run.recorded.events))?;
        }
        if let Some(file) = &arguments.svg {
            scenario_file::write(file, diagram::diagram(&shown.protocol, &run).svg())?;
        }
        let Some(directory) = &self.report else {
            return Ok(None);
        };
        let file = arguments.minimize.as_deref().or(arguments.scenario.as_deref());
        let command = arguments.command(shown.seed, file.filter(|file| file.exists()));
        let report = directory.write(simulation.workload, &shown, &run, command)?;
        if directory.is_latest() {
            last_run::remember(&directory.path);
        }
        Ok(Some(report))
    }
}
