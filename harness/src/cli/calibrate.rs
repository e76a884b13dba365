//! `partita calibrate`: measures how reliably deliberate bugs are found.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use anyhow::{Context, anyhow};
use humantime::format_rfc3339_seconds;
use partita_checker::Verdict;
use partita_protocols::{Defect, ProtocolKind};
use partita_simulator::{Options, Simulator};

use super::{Failure, hunt, print, say, units};
use crate::calibrate::is_expected_in_simulation;
use crate::calibrate::processes::{self, Faults, Run};
use crate::calibrate::render::{Calibration, html, markdown};
use crate::calibrate::schedules::Aimed;
use crate::calibrate::speedup::{GUIDED, Speedup, UNGUIDED};
use crate::calibrate::time_to_find;
use crate::calibrate::trial::{Row, Trial};
use crate::hunt::search::Search;
use crate::hunt::setting::{Hunt, VARIED};
use crate::plan::{self, Plan, missing_function};
use crate::registry;
use crate::units::stamp;

/// Arguments of `calibrate`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Only these protocols, separated by commas
    #[arg(long, value_delimiter = ',')]
    protocol: Vec<String>,
    /// Only these defects, separated by commas (see `partita list defects`)
    #[arg(long, value_delimiter = ',')]
    defect: Vec<String>,
    /// Number of simulated runs per defect
    #[arg(long, default_value_t = 200)]
    seeds: u64,
    /// Repeat each simulated run with further seeds until the defect is found, to measure the CPU time that this takes;
    /// --time-limit then limits that time, too
    #[arg(long)]
    until_found: bool,
    /// Number of runs with real processes per defect, for each fault that should expose it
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
    /// Print the results as one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

impl Arguments {
    /// Is the time until each defect is found in virtual time asked for?
    fn searches(&self) -> bool {
        self.until_found || (self.guided && self.runs == 0)
    }
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let (protocols, defects) = chosen(arguments).map_err(Failure::Usage)?;
    if arguments.seeds == 0 && arguments.runs == 0 {
        return Err(Failure::usage(anyhow!(
            "--seeds and --runs are both 0, so there is nothing to do"
        )));
    }
    let name = format!("calibration-{}", stamp(SystemTime::now()));
    let directory = arguments.runs_dir.join(name);
    std::fs::create_dir_all(&directory).with_context(|| format!("failed to make {}", directory.display()))?;
    let mut calibration = Calibration {
        format: 1,
        version: env!("CARGO_PKG_VERSION"),
        date: format_rfc3339_seconds(SystemTime::now()).to_string()[..10].to_owned(),
        simulated: Vec::new(),
        searched: Vec::new(),
        speedup: None,
        processes: Vec::new(),
    };
    for &protocol in &protocols {
        let fitting: Vec<_> = defects
            .iter()
            .copied()
            .filter(|defect| defect.fits(protocol.name()))
            .collect();
        for defect in fitting.iter().copied().map(Some).chain([None]) {
            if arguments.seeds > 0 {
                let simulator =
                    Simulator::by_name(protocol.name()).context("the protocol has no simulation")?;
                let (rows, table) = match arguments.searches() {
                    true => (searched(arguments, simulator, defect), &mut calibration.searched),
                    false => (
                        vec![simulated(arguments, simulator, defect)],
                        &mut calibration.simulated,
                    ),
                };
                rows.iter().for_each(|row| tell(arguments, row, "virtual time"));
                table.extend(rows);
                calibration.speedup = Speedup::of(&calibration.searched);
            }
            if arguments.runs > 0 {
                let kinds = kinds(defect, &fitting);
                let aimed = aimed_schedules(protocol, defect, &fitting);
                if let Some(defect) = defect.filter(|_| kinds.is_empty() && aimed.is_empty()) {
                    let needed = defect.faults.join(" or ");
                    say(&format!(
                        "{defect} is not tried in processes: it needs the fault {needed}, which only simulations have"
                    ));
                }
                let named = kinds.into_iter().map(Faults::Named);
                for faults in named.chain(aimed.into_iter().map(Faults::Aimed)) {
                    let row = in_processes(arguments, protocol, defect, faults, &directory);
                    tell(arguments, &row, "processes");
                    calibration.processes.push(row);
                }
            }
            if arguments.guided && arguments.runs > 0 {
                let hunts = by_hunts(arguments, protocol, defect, &directory)?;
                let by_lot = in_processes(
                    arguments,
                    protocol,
                    defect,
                    Faults::BesideHunt(hunt::FAULTS),
                    &directory,
                );
                for row in [hunts, by_lot] {
                    tell(arguments, &row, "processes");
                    calibration.processes.push(row);
                }
            }
            // Results are kept if a later trial is interrupted.
            write(&directory, &calibration)?;
        }
    }
    let alarms = calibration.false_alarms();
    let never = calibration.never_found();
    let verdict = if alarms > 0 {
        Verdict::Invalid
    } else if never.is_empty() {
        Verdict::Valid
    } else {
        Verdict::NotExercised
    };
    if arguments.json {
        let told = serde_json::to_value(&calibration).context("can't write the results as JSON")?;
        print(&format!("{}\n", with_verdict(told, verdict)));
    } else {
        print(&markdown(&calibration));
        print(&format!(
            "\n{alarms} false alarms; never found: {}\n",
            list(&never)
        ));
        print(&format!("in {}\n", directory.display()));
    }
    Ok(verdict)
}

/// The output of `--json`: the contents of the file, and a verdict.
fn with_verdict(mut told: serde_json::Value, verdict: Verdict) -> serde_json::Value {
    told["verdict"] = serde_json::json!(verdict);
    told["exit_code"] = verdict.exit_code().into();
    told
}

fn list(names: &[&str]) -> String {
    match names {
        [] => "none".into(),
        names => names.join(", "),
    }
}

fn chosen(arguments: &Arguments) -> anyhow::Result<(Vec<ProtocolKind>, Vec<&'static Defect>)> {
    let defects: Vec<&'static Defect> = match arguments.defect.as_slice() {
        [] => Defect::all().collect(),
        names => names
            .iter()
            .map(|name| registry::defect(name))
            .collect::<Result<_, _>>()?,
    };
    let protocols: Vec<ProtocolKind> = match arguments.protocol.as_slice() {
        // Those that can have one of the defects.
        [] => ProtocolKind::ALL
            .iter()
            .copied()
            .filter(|kind| defects.iter().any(|defect| defect.fits(kind.name())))
            .collect(),
        names => names
            .iter()
            .map(|name| registry::protocol(name))
            .collect::<Result<_, _>>()?,
    };
    for defect in &defects {
        if !arguments.defect.is_empty() && !protocols.iter().any(|kind| defect.fits(kind.name())) {
            return Err(anyhow!("{defect} is not a defect of the chosen protocols"));
        }
    }
    Ok((protocols, defects))
}

/// The faults to try a defect with, each separately; without a defect, the faults of all defects.
fn kinds(defect: Option<&'static Defect>, all: &[&'static Defect]) -> Vec<&'static str> {
    let mut kinds: Vec<&'static str> = match defect {
        Some(defect) => defect.faults.to_vec(),
        None => all
            .iter()
            .flat_map(|defect| defect.faults.iter().copied())
            .collect(),
    };
    kinds.sort_unstable();
    kinds.dedup();
    // Some faults exist only in simulations.
    kinds.retain(|kind| {
        partita_nemesis::fault::ALL
            .iter()
            .any(|fault| fault.name() == *kind)
    });
    kinds
}

/// The schedules written for a defect; without a defect, those of all defects.
fn aimed_schedules(
    protocol: ProtocolKind,
    defect: Option<&'static Defect>,
    all: &[&'static Defect],
) -> Vec<Aimed> {
    let defects = defect.map_or_else(|| all.to_vec(), |defect| vec![defect]);
    let schedule = |defect: &Defect| Aimed::at(protocol.name(), defect.name);
    defects.into_iter().filter_map(schedule).collect()
}

/// The result of each trial, in order. `--jobs` of them run at the same time.
fn trials<T: Send>(arguments: &Arguments, count: u64, trial: impl Fn(u64) -> T + Sync) -> Vec<T> {
    let next = AtomicU64::new(0);
    let done = Mutex::new(BTreeMap::new());
    let jobs = arguments
        .jobs
        .or_else(|| std::thread::available_parallelism().ok().map(usize::from))
        .unwrap_or(1);
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number >= count {
                        break;
                    }
                    let tried = trial(arguments.seed + number);
                    done.lock()
                        .unwrap_or_else(PoisonError::into_inner)
                        .insert(number, tried);
                }
            });
        }
    });
    done.into_inner()
        .unwrap_or_else(PoisonError::into_inner)
        .into_values()
        .collect()
}

fn simulation(arguments: &Arguments, defect: Option<&'static Defect>) -> Options {
    Options {
        nodes: arguments.nodes,
        defect,
        ..Options::default()
    }
}

fn simulated_row(
    simulator: &Simulator,
    defect: Option<&'static Defect>,
    faults: &str,
    trials: Vec<anyhow::Result<Trial>>,
) -> Row {
    let name = defect.map(|defect| defect.name);
    Row::new(simulator.name, name, faults, trials, |found| {
        is_expected_in_simulation(defect, found)
    })
}

fn simulated(arguments: &Arguments, simulator: &Simulator, defect: Option<&'static Defect>) -> Row {
    let options = simulation(arguments, defect);
    let trials = trials(arguments, arguments.seeds, |seed| {
        let violation = (simulator.simulate)(seed, &options).violation;
        let seconds = violation
            .as_ref()
            .map_or(0.0, |violation| violation.time_us as f64 / 1e6);
        Ok(Trial {
            found: violation
                .map(|violation| violation.property.to_owned())
                .into_iter()
                .collect(),
            seconds,
        })
    });
    simulated_row(simulator, defect, UNGUIDED, trials)
}

/// Searches until the defect is found; with `--guided` in both ways, by turns, because the speed of a machine drifts.
fn searched(arguments: &Arguments, simulator: &Simulator, defect: Option<&'static Defect>) -> Vec<Row> {
    let options = simulation(arguments, defect);
    // Without a defect nothing ends a trial early: all of them together take as long as one may.
    let limit = match defect {
        Some(_) => arguments.time_limit,
        None => arguments.time_limit.div_f64(arguments.seeds as f64),
    };
    let pairs = trials(arguments, arguments.seeds, |number| {
        let search = |guided| time_to_find::until_found(simulator, &options, guided, number, limit);
        (search(false), arguments.guided.then(|| search(true)))
    });
    let (unguided, guided): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
    let mut rows = vec![simulated_row(simulator, defect, UNGUIDED, unguided)];
    let guided: Option<Vec<_>> = guided.into_iter().collect();
    rows.extend(guided.map(|trials| simulated_row(simulator, defect, GUIDED, trials)));
    rows
}

fn in_processes(
    arguments: &Arguments,
    protocol: ProtocolKind,
    defect: Option<&'static Defect>,
    faults: Faults<'_>,
    directory: &Path,
) -> Row {
    let first = match faults {
        Faults::Aimed(aimed) => aimed.seed().unwrap_or(0),
        Faults::Named(_) | Faults::BesideHunt(_) => 0,
    };
    let trials = trials(arguments, arguments.runs, |seed| {
        let seed = first + seed;
        let tried = processes::run(Run {
            protocol: protocol.name(),
            defect: defect.map(|defect| defect.name),
            workload: defect.and_then(|defect| workload(defect, protocol)),
            faults,
            nodes: arguments.nodes,
            time_limit: arguments.time_limit,
            seed,
            runs_dir: directory,
        });
        if let Err(error) = &tried {
            say(&format!("warning: {error:#}"));
        }
        tried
    });
    let label = match (faults, defect) {
        (Faults::Named(names) | Faults::BesideHunt(names), _) => names.to_owned(),
        (Faults::Aimed(_), Some(_)) => "its own schedule".to_owned(),
        (Faults::Aimed(aimed), None) => format!("schedule of {}", aimed.defect),
    };
    Row::new(
        protocol.name(),
        defect.map(|defect| defect.name),
        &label,
        trials,
        |found| is_expected_in_processes(defect, found),
    )
}

/// Does a defect, if there is one, lead to this in real processes?
fn is_expected_in_processes(defect: Option<&Defect>, found: &str) -> bool {
    defect.is_some_and(|defect| {
        defect.anomalies.contains(&found) || crate::verdict::CheckKind::is_node_violation(found)
    })
}

/// Trials that choose their own faults.
fn by_hunts(
    arguments: &Arguments,
    protocol: ProtocolKind,
    defect: Option<&'static Defect>,
    directory: &Path,
) -> anyhow::Result<Row> {
    let options = |seed| plan::Options {
        target: protocol.name().to_owned(),
        defect: defect.map(|defect| defect.name.to_owned()),
        nodes: plan::node_names(arguments.nodes),
        seed,
        ..hunt::usual_options()
    };
    // What this machine allows has to be found out before there are threads.
    Plan::new(options(0))?;
    let trials = trials(arguments, arguments.runs, |seed| {
        let name = defect.map_or("none", |defect| defect.name);
        let directory = directory.join(format!("hunt-{}-{name}-{seed}", protocol.name()));
        let varied = VARIED.map(str::to_owned).into();
        let mut hunt = Hunt::begin(&directory, options(seed), varied)?;
        let search = Search {
            time: arguments.time_limit,
            jobs: 1,
            is_over: &|| false,
            tell: &|_, _| {},
        };
        let found = search.run(&mut hunt);
        let found = found.inspect_err(|error| say(&format!("warning: {error:#}")))?;
        Ok(Trial {
            found: found
                .as_ref()
                .map_or_else(Vec::new, |finding| finding.outcome.findings()),
            seconds: found.map_or(0.0, |finding| finding.seconds),
        })
    });
    let defect_name = defect.map(|defect| defect.name);
    Ok(Row::new(
        protocol.name(),
        defect_name,
        "a hunt",
        trials,
        |found| is_expected_in_processes(defect, found),
    ))
}

/// The workload that should expose the defect; none if this protocol does not support it, which then uses its default.
fn workload(defect: &Defect, protocol: ProtocolKind) -> Option<&'static str> {
    let workload = partita_workloads::find(defect.workload)?;
    let target = partita_targets::find(protocol.name())?;
    let fits = missing_function(workload, target).is_none();
    fits.then(|| workload.name())
}

fn tell(arguments: &Arguments, row: &Row, place: &str) {
    if !arguments.json {
        let defect = row.defect.unwrap_or("no defect");
        let hits = if row.defect.is_some() {
            row.expected
        } else {
            row.found
        };
        say(&format!(
            "{}: {defect}, {place}, {}: {hits} of {}",
            row.protocol, row.faults, row.trials
        ));
    }
}

fn write(directory: &Path, calibration: &Calibration) -> anyhow::Result<()> {
    let files = [
        ("calibration.json", serde_json::to_string_pretty(calibration)?),
        ("calibration.md", markdown(calibration)),
        ("calibration.html", html(calibration)),
    ];
    for (name, text) in files {
        let path = directory.join(name);
        std::fs::write(&path, text).with_context(|| format!("failed to write {}", path.display()))?;
    }
    Ok(())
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
