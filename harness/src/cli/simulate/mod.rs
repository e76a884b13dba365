//! `partita simulate PROTOCOL`: our own protocols in simulated time. The work is done in [`crate::simulate`].

pub(super) mod arguments;
#[cfg(target_os = "linux")]
mod host;
#[cfg(target_os = "linux")]
mod maelstrom;
mod output;

use std::path::{Path, PathBuf};

use anyhow::ensure;
use partita_checker::Verdict;
use partita_simulator::{Options, Scenario};
use partita_stored_run::RunFile;

pub(crate) use self::arguments::check;
pub(super) use self::arguments::{Arguments, Repeat};
pub(super) use self::output::smaller;
use super::{Failure, last_run, print, print_json, say};
use crate::os::output::{Kind, Output};
use crate::search::seed_sweep::Sweep;
use crate::simulate::run_directory::RunDirectory;
use crate::simulate::{Simulation, diagram, scenario_file, silence_panics};

/// A command line that has been checked.
struct Job<'a> {
    arguments: &'a Arguments,
    simulation: Simulation,
    options: Options,
    scenario: Option<Scenario>,
    minimized: Option<Output>,
    trace: Option<Output>,
    drawing: Option<Output>,
    report: Option<RunDirectory>,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    #[cfg(target_os = "linux")]
    if arguments.protocol == partita_targets::MAELSTROM {
        return maelstrom::main(arguments);
    } else if partita_targets::is_definition(&arguments.protocol) {
        return host::main(arguments);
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

/// Runs the scenario that was read from this file, and keeps the new run.
#[cfg(target_os = "linux")]
pub(super) fn repeat(file: &Path, scenario: &Scenario, how: Repeat) -> Result<Verdict, Failure> {
    if let Some(Err(error)) = crate::search::host::Hosted::of_scenario(scenario) {
        return Err(Failure::Usage(error));
    }
    main(&Arguments::repeating(file, scenario, how))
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
        let mut in_use = Vec::from_iter(arguments.scenario.as_deref());
        let mut claim = |path: &'a Option<PathBuf>, kind| {
            let claimed = path.as_ref().map(|path| Output::claim(path, kind, &in_use));
            in_use.extend(path.as_deref());
            claimed.transpose()
        };
        let trace = claim(&arguments.trace, Kind::Trace)?;
        let drawing = claim(&arguments.svg, Kind::Drawing)?;
        let minimized = (arguments.minimize.as_ref())
            .map(|path| Output::given_or(path.as_deref(), ("scenario", "json"), Kind::Scenario, &in_use))
            .transpose()?;
        let report = arguments.report.as_ref();
        let report = report.map(|path| RunDirectory::create(path.as_deref(), &arguments.runs_dir, protocol));
        Ok(Job {
            arguments,
            simulation,
            options,
            scenario,
            minimized,
            trace,
            drawing,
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
        let mut file = arguments.scenario.as_deref();
        if let Some(output) = &self.minimized {
            if let Some((small, violation)) = simulation.minimize(&shown)? {
                output.write(scenario_file::text(&small)?)?;
                if !arguments.json {
                    print(&smaller(&shown, &small, &violation, output.path()));
                }
                (shown, file) = (small, Some(output.path()));
            } else {
                say("no violation was found, so there is nothing to minimize");
            }
        }
        if !arguments.wants_trace() {
            return Ok(None);
        }
        let run = simulation.replay(&shown, true)?;
        if let Some(output) = &self.trace {
            output.write(diagram::text(&run.recorded.events))?;
        }
        if let Some(output) = &self.drawing {
            output.write(partita_reports::sequence::svg(&run.diagram(&shown.protocol)))?;
        }
        let Some(directory) = &self.report else {
            return Ok(None);
        };
        let command = arguments.command(shown.seed, file);
        simulation.store(&shown, &run, directory, command)?;
        directory.point_latest()?;
        if directory.is_latest() {
            last_run::remember(&directory.path);
        }
        Ok(Some(RunFile::Report.of(&std::path::absolute(&directory.path)?)))
    }
}
