//! Measures how reliably deliberate bugs are found.
//!
//! Every bug is tried many times, in simulation and, on request, in real processes. The same trials without a bug must
//! find nothing.
//!
//! - [`run_trials`]: the trials of one bug. [`trial_result`]: their results.
//! - [`bug_schedules`]: fault schedules written for one bug.
//! - [`time_to_find`]: one seed after another until a bug is found. [`guided_speedup`]: how much sooner guided runs find it.
//! - [`render`]: the tables and the heat map.

mod bug_schedules;
mod guided_speedup;
pub(crate) mod render;
mod run_trials;
mod time_to_find;
pub(crate) mod trial_result;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context, anyhow};
use humantime::format_rfc3339_seconds;
use partita_protocols::{Defect, ProtocolKind};
use partita_simulator::Simulator;

use crate::os::files;
use crate::registry::name_lookup;
use crate::search::hunt;
use crate::text::units;
use crate::verdict::failure::{Failure, usage};
use bug_schedules::BugSchedule;
use guided_speedup::Speedup;
use render::Calibration;
use run_trials::{Experiment, Faults};
use trial_result::Row;

/// What to measure.
#[derive(clap::Args)]
pub(crate) struct Settings {
    /// Only these protocols, separated by commas
    #[arg(long, value_delimiter = ',')]
    protocol: Vec<String>,
    /// Only these deliberate bugs, separated by commas (see `partita list defects`)
    #[arg(long, value_delimiter = ',')]
    defect: Vec<String>,
    /// Number of simulated runs per deliberate bug
    #[arg(long, default_value_t = 200)]
    seeds: u64,
    /// Repeat each simulated run with further seeds until the deliberate bug is found, to measure the CPU time that this takes;
    /// --time-limit then limits that time, too
    #[arg(long)]
    until_found: bool,
    /// Number of runs with real processes per deliberate bug, for each fault that should expose it
    #[arg(long, default_value_t = 0)]
    runs: u64,
    /// Compare guided searches with random faults. With --until-found, or alone: in virtual time (see `partita simulate --guided`).
    /// With --runs: by as many hunts (see `partita hunt`) of --time-limit each
    #[arg(long)]
    guided: bool,
    /// Time limit of a run with real processes
    #[arg(long, default_value = "120s", value_parser = units::duration)]
    time_limit: Duration,
    /// Number of nodes
    #[arg(long, default_value_t = 5)]
    nodes: usize,
    /// Number of concurrent trials [default: one per core]
    #[arg(long)]
    jobs: Option<usize>,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Where to create the directory with the results
    #[arg(long, default_value = "runs")]
    runs_dir: PathBuf,
}

/// Runs all trials, and writes the results into a new directory, which it returns too. `progress` gets a line for each row.
pub(crate) fn calibrate(
    settings: &Settings,
    progress: fn(&str),
    warn: fn(&str),
) -> Result<(Calibration, PathBuf), Failure> {
    let (protocols, defects) = chosen(settings).map_err(Failure::Usage)?;
    if settings.seeds == 0 && settings.runs == 0 {
        return Err(usage!("--seeds and --runs are both 0, so there is nothing to do"));
    }
    let now = SystemTime::now();
    let (runs, name) = (&settings.runs_dir, format!("calibration-{}", units::stamp(now)));
    let directory = std::fs::create_dir_all(runs).and_then(|()| files::create_unique(runs, &name));
    let directory = directory.with_context(|| format!("can't create a directory in `{}`", runs.display()))?;
    let mut results = Calibration {
        format: 1,
        version: env!("CARGO_PKG_VERSION"),
        date: format_rfc3339_seconds(now).to_string()[..10].to_owned(),
        ..Calibration::default()
    };
    let add = |table: &mut Vec<Row>, row: Row, place: &str| {
        let Row {
            protocol,
            faults,
            trials,
            ..
        } = &row;
        progress(&format!(
            "{protocol}: {}, {place}, {faults}: {} of {trials}",
            row.subject(),
            row.hits()
        ));
        table.push(row);
    };
    for protocol in protocols {
        let mut fitting = defects.clone();
        fitting.retain(|defect| defect.fits(protocol.name()));
        for defect in fitting.iter().copied().map(Some).chain([None]) {
            let experiment = Experiment {
                settings,
                protocol,
                defect,
                directory: &directory,
                warn,
            };
            if settings.seeds > 0 {
                let simulator =
                    Simulator::by_name(protocol.name()).context("the protocol has no simulation")?;
                if settings.until_found || (settings.guided && settings.runs == 0) {
                    for row in experiment.until_found(simulator)? {
                        add(&mut results.searched, row, "virtual time");
                    }
                    results.speedup = Speedup::of(&results.searched);
                } else {
                    add(
                        &mut results.simulated,
                        experiment.simulated(simulator)?,
                        "virtual time",
                    );
                }
            }
            if settings.runs > 0 {
                // Without a defect, the faults of all defects are tried.
                let all = real_faults(protocol, &defect.map_or(fitting.clone(), |defect| vec![defect]));
                if let Some(defect) = defect.filter(|_| all.is_empty()) {
                    let needed = defect.faults.join(" or ");
                    warn(&format!(
                        "{defect} is not tried in processes: it needs the fault {needed}, which only simulations have"
                    ));
                }
                for faults in all {
                    add(
                        &mut results.processes,
                        experiment.in_processes(faults)?,
                        "processes",
                    );
                }
                if settings.guided {
                    add(&mut results.processes, experiment.by_hunts()?, "processes");
                    let random = experiment.in_processes(Faults::BesideHunt(hunt::FAULTS))?;
                    add(&mut results.processes, random, "processes");
                }
            }
            // Results are kept if a later trial is interrupted.
            let json = serde_json::to_string_pretty(&results).context("can't write the results as JSON")?;
            files::save(&directory.join("calibration.json"), json)?;
            files::save(&directory.join("calibration.md"), render::markdown(&results))?;
            files::save(&directory.join("calibration.html"), render::html(&results))?;
        }
    }
    Ok((results, directory))
}

fn chosen(settings: &Settings) -> anyhow::Result<(Vec<ProtocolKind>, Vec<&'static Defect>)> {
    let defects: Vec<&'static Defect> = match settings.defect.as_slice() {
        [] => Defect::all().collect(),
        names => names
            .iter()
            .map(|name| name_lookup::defect(name))
            .collect::<Result<_, _>>()?,
    };
    let protocols: Vec<ProtocolKind> = match settings.protocol.as_slice() {
        // Those that can have one of the defects.
        [] => ProtocolKind::ALL
            .iter()
            .copied()
            .filter(|kind| defects.iter().any(|defect| defect.fits(kind.name())))
            .collect(),
        names => names
            .iter()
            .map(|name| name_lookup::protocol(name))
            .collect::<Result<_, _>>()?,
    };
    for defect in &defects {
        if !settings.defect.is_empty() && !protocols.iter().any(|kind| defect.fits(kind.name())) {
            return Err(anyhow!(
                "{defect} is not a deliberate bug of the chosen protocols"
            ));
        }
    }
    Ok((protocols, defects))
}

/// The faults that should expose these defects in real processes, each to be tried separately.
fn real_faults(protocol: ProtocolKind, defects: &[&'static Defect]) -> Vec<Faults<'static>> {
    let mut names: BTreeSet<&str> = defects.iter().flat_map(|defect| defect.faults).copied().collect();
    // Some faults exist only in simulations.
    names.retain(|name| partita_nemesis::fault::find(name).is_some());
    let schedules = defects
        .iter()
        .filter_map(|it| BugSchedule::at(protocol.name(), it.name));
    let named = names.into_iter().map(Faults::Named);
    named.chain(schedules.map(Faults::Schedule)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A fault that only simulations have.
    const SIMULATED_ONLY: &str = "disk";

    #[test]
    fn every_fault_that_should_expose_a_defect_exists() {
        for defect in Defect::all() {
            for fault in defect.faults {
                let there = partita_nemesis::fault::find(fault).is_some();
                assert!(there || *fault == SIMULATED_ONLY, "{defect}: {fault}");
            }
        }
    }
}
