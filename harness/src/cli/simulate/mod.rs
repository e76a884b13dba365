//! `partita simulate PROTOCOL`: our own protocols in virtual time.
//!
//! - `arguments`: what is asked for. `scenario`: runs as files.
//! - `runs`: how one seed is run, with the clients of the protocol (`clients`) or of a workload (`workload`, `parts`).
//! - `sweep`: many seeds over all cores, and what is printed about them.
//! - `view`: one run as text and as a picture. `record`, `faults`: the same as a run directory with a report.

mod arguments;
mod clients;
mod faults;
mod parts;
mod record;
mod runs;
mod scenario;
mod sweep;
mod view;
mod workload;

pub(crate) use arguments::check;
pub(super) use arguments::{Arguments, options_with, simulator, workload};
pub(super) use runs::Runs;
pub(super) use scenario::{MINIMIZING_RUNS, read as scenario, runs_of, save, smaller};

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use partita_checker::Verdict;
use partita_protocols::ProtocolKind;
use partita_simulator::{Options, Scenario};

use super::{Failure, print, say};
use record::Place;
use sweep::{Sweep, Tally};

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let simulator = simulator(&arguments.protocol)?;
    // A failed assertion in a protocol is reported as a violation.
    std::panic::set_hook(Box::new(|_| {}));
    let scenario = arguments.scenario.as_deref().map(scenario::read).transpose()?;
    if let Some(other) = scenario.as_ref().filter(|it| it.protocol != simulator.name) {
        return Err(Failure::usage(anyhow!(
            "that scenario is for {}, not for {}",
            other.protocol,
            simulator.name
        )));
    }
    let options = match &scenario {
        Some(scenario) => scenario.options.clone(),
        None => arguments::options(arguments, simulator)?,
    };
    let kind = simulator.name.parse::<ProtocolKind>();
    if options.lease_reads == Some(true) && kind.is_ok_and(|kind| !kind.facts().has_leases) {
        say(&format!(
            "{} has no leases, so --lease-reads does not change its reads",
            simulator.name
        ));
    }
    // A scenario names its own workload.
    let of_scenario = scenario.as_ref().and_then(|it| it.workload.as_deref());
    let named = of_scenario.or(arguments.workload.as_deref());
    let runs = Runs {
        simulator,
        workload: named.map(|name| workload(name, simulator.name)).transpose()?,
    };
    let files = [&arguments.minimize, &arguments.trace, &arguments.svg];
    for file in files.into_iter().flatten() {
        can_write(file).map_err(Failure::Usage)?;
    }
    let asked = arguments.report.as_ref();
    let place = asked.map(|asked| Place::prepare(asked.as_deref(), simulator.name));
    let place = place.transpose().map_err(Failure::Usage)?;
    let done = carry_out(arguments, runs, scenario, &options, place.as_ref());
    if let (Err(_), Some(place)) = (&done, &place) {
        place.give_up();
    }
    done
}

/// Is this a file that can be written?
///
/// # Errors
/// When it can't be. It is better to know that before everything has been run.
fn can_write(file: &Path) -> anyhow::Result<()> {
    let is_new = !file.exists();
    let opened = OpenOptions::new().append(true).create(true).open(file);
    opened.with_context(|| format!("`{}` can't be written", file.display()))?;
    if is_new {
        // It is created when there is something to write.
        let _ = std::fs::remove_file(file);
    }
    Ok(())
}

/// Runs the seeds or the scenario, then prints and writes the result.
fn carry_out(
    arguments: &Arguments,
    runs: Runs,
    scenario: Option<Scenario>,
    options: &Options,
    place: Option<&Place>,
) -> Result<Verdict, Failure> {
    let alone = scenario.as_ref().map(|it| it.seed).or(arguments.seed);
    let tally = match &scenario {
        Some(scenario) => Tally::of(runs.again(scenario)?.report),
        None => sweep::run(&Sweep {
            runs,
            options: &|seed| arguments.options_of(seed, options),
            seeds: match alone {
                Some(seed) => seed..seed.saturating_add(1),
                None => arguments.first..arguments.first.saturating_add(arguments.seeds),
            },
            until_found: arguments.until_found,
            jobs: arguments.jobs,
            time_limit: arguments.time_limit,
            quiet: arguments.quiet,
        })?,
    };
    let verdict = tally.verdict(alone.is_some());
    let violations = || tally.violations(&|seed| scenario.is_none().then(|| arguments.repeat(seed)));
    if !arguments.json {
        print(&(violations() + &tally.text(options, verdict)));
        if alone.is_none() && tally.found.is_empty() && tally.seeds < arguments.seeds {
            // Seeds begin in order, and each that began has ended.
            let (next, left) = (arguments.first + tally.seeds, arguments.seeds - tally.seeds);
            print(&format!("to go on: --first {next} --seeds {left}\n"));
        }
    }
    let first_found = tally.found.first().map(|found| found.seed);
    let seed = alone.or(first_found).unwrap_or(arguments.first);
    let written = match arguments.minimize.is_some() || arguments.wants_trace() {
        true => write_run(arguments, runs, scenario.clone(), seed, options, place),
        false => Ok(None),
    };
    if written.is_err() && arguments.json {
        // Otherwise the violations would be lost with it.
        say(&violations());
    }
    let report = written?;
    if arguments.json {
        let command = |seed| match &arguments.scenario {
            Some(file) => scenario::again(&arguments.protocol, file),
            None => arguments.repeat(seed),
        };
        let json = tally.json(
            runs.simulator.name,
            options,
            arguments.guided,
            verdict,
            &command,
            report.as_deref(),
        );
        print(&format!("{json}\n"));
    } else if let Some(report) = report {
        print(&format!("report of seed {seed}: {}\n", report.display()));
    }
    Ok(verdict)
}

/// Writes what was asked for about one run: a smaller scenario, its trace, its picture, its report. Returns the path of
/// the report.
fn write_run(
    arguments: &Arguments,
    runs: Runs,
    scenario: Option<Scenario>,
    seed: u64,
    options: &Options,
    place: Option<&Place>,
) -> Result<Option<PathBuf>, Failure> {
    let mut shown = match scenario {
        Some(scenario) => scenario,
        None => runs.drawn(seed, arguments.options_of(seed, options))?,
    };
    if let Some(file) = &arguments.minimize {
        shown = scenario::minimize(runs, shown, file, arguments)?;
    }
    if !arguments.wants_trace() {
        return Ok(None);
    }
    let judged = runs.traced(&shown)?;
    let recorded = &judged.recorded;
    if let Some(file) = &arguments.trace {
        scenario::write(file, &view::text(&recorded.events))?;
    }
    if let Some(file) = &arguments.svg {
        scenario::write(file, &view::diagram(&shown.protocol, recorded).svg())?;
    }
    let Some(place) = place else {
        return Ok(None);
    };
    let smaller = arguments.minimize.as_ref().or(arguments.scenario.as_ref());
    let command = match smaller.filter(|file| file.exists()) {
        Some(file) => scenario::again(&shown.protocol, file),
        None => arguments.repeat(shown.seed),
    };
    Ok(Some(place.write(&shown, runs.workload, &judged, command)?))
}

#[cfg(test)]
mod tests {
    use crate::formats::assert_documented;

    #[test]
    fn the_messages_of_a_run_are_documented() {
        let text = r#"{"format": 1, "title": "raft", "lanes": ["n1", "n2"], "from_us": 1, "to_us": 9,
            "arrows": [{"from": 0, "to": 1, "sent_us": 2, "arrived_us": null, "word": "Append", "label": "term: 1"}],
            "marks": [{"lane": null, "time_us": 3, "kind": "fault", "text": "storm"}],
            "states": [{"lane": 0, "from_us": 0, "kind": "leads"}]}"#;
        let diagram: partita_reports::sequence::Diagram = serde_json::from_str(text).unwrap();
        assert_documented("messages.json", &serde_json::to_value(diagram).unwrap());
    }
}
