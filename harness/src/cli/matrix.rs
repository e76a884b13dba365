//! `partita matrix FILE.toml`: many runs, one verdict.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, anyhow};
use humantime::format_rfc3339_seconds;
use partita_checker::Verdict;

use super::clean::remove_old;
use super::{Failure, print, say, simulate, terminal, units};
use crate::console;
use crate::files;
use crate::matrix::cell::{Cell, Kind};
use crate::matrix::config::{self, Shard};
use crate::matrix::store::{Night, NightDir, RESULT};
use crate::matrix::summary::{Tally, telling};
use crate::matrix::{html, junit, markdown, scheduler};
use crate::plan;
use crate::registry;
use crate::run::retention::Retention;
use crate::units::stamp;

/// The plan that runs on any machine.
const BUILT_IN: &str = include_str!("../../nightly.toml");

/// Arguments of `matrix`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The file that lists what to run [default: nightly.toml if it exists, or else the built-in plan]
    #[arg(conflicts_with = "resume")]
    file: Option<PathBuf>,
    /// The directory to create for the results [default: runs/night-TIME]
    #[arg(long, conflicts_with = "resume")]
    dir: Option<PathBuf>,
    /// Continue the night in this directory, which was interrupted
    #[arg(long, value_name = "DIR")]
    resume: Option<PathBuf>,
    /// Run only a part of the cells, such as 3/8. All parts of a night need the same --seed
    #[arg(long, conflicts_with = "resume")]
    shard: Option<Shard>,
    /// The seed of everything random
    #[arg(long, conflicts_with = "resume", default_value = "random", value_parser = plan::seed)]
    seed: u64,
    /// Start no more runs after this time; overrides the file
    #[arg(long, conflicts_with = "resume", value_parser = units::duration)]
    time_budget: Option<Duration>,
    /// Number of clusters that run side by side [default: one per four cores, so that they do not disturb each other]
    #[arg(long, conflicts_with = "resume", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    /// List the cells without running them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    keep: Retention,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let mut place = match &arguments.resume {
        Some(directory) if arguments.dry_run => {
            let place = NightDir::read(directory).map_err(Failure::Usage)?;
            list(&place.night, &place.to_do());
            return Ok(Verdict::Valid);
        }
        Some(directory) => NightDir::resume(directory).map_err(Failure::Usage)?,
        None => {
            let night = night(arguments).map_err(Failure::Usage)?;
            if arguments.dry_run {
                let all: Vec<_> = (0..night.cells.len()).collect();
                print(&list(&night, &all));
                return Ok(Verdict::Valid);
            }
            let directory = arguments.dir.clone().unwrap_or_else(|| {
                let time = stamp(SystemTime::now());
                PathBuf::from(format!("runs/night-{time}"))
            });
            NightDir::create(&directory, night).map_err(Failure::Usage)?
        }
    };
    let all = place.night.cells.len();
    if !arguments.json {
        let left = place.to_do().len();
        say(&format!(
            "{left} of {all} cells to do, seed {}, {} at a time, in {}",
            place.night.seed,
            place.night.jobs,
            place.directory.display()
        ));
    }
    scheduler::work(&mut place, &|number, cell, done| {
        if !arguments.json {
            say(&scheduler::line(number, all, cell, done));
        }
    })?;
    let tally = Tally::of(&place);
    write(&place, &tally)?;
    if arguments.json {
        print(&format!("{}\n", json(&place, &tally)));
    } else {
        super::print_painted(&told(&place, &tally));
    }
    let added = terminal::add_to_step_summary(|| markdown::markdown(&place, &tally));
    let added = added.context("can't write the step's summary");
    // Neither that nor old nights that can't be removed change the verdict of this one.
    for error in [added.err(), remove_others(arguments, &place).err()]
        .into_iter()
        .flatten()
    {
        say(&format!("warning: {error:#}"));
    }
    Ok(tally.verdict)
}

fn remove_others(arguments: &Arguments, place: &NightDir) -> anyhow::Result<()> {
    let directory = std::path::absolute(&place.directory).context("can't resolve the path of the night")?;
    match directory.parent() {
        Some(nights) => remove_old(&arguments.keep, nights, Some(&directory)),
        None => Ok(()),
    }
}

fn night(arguments: &Arguments) -> anyhow::Result<Night> {
    let seed = arguments.seed;
    let path = arguments.file.as_deref().unwrap_or(Path::new("nightly.toml"));
    let matrix = if arguments.file.is_none() && !path.exists() {
        let mut matrix = config::parse(path, BUILT_IN, seed, arguments.shard, simulate::check)?;
        leave_out_missing(&mut matrix.cells);
        matrix
    } else {
        config::read(path, seed, arguments.shard, simulate::check)?
    };
    let budget = arguments.time_budget.or(matrix.time_budget);
    Ok(Night {
        format: 1,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        matrix: path.display().to_string(),
        started: format_rfc3339_seconds(SystemTime::now()).to_string(),
        seed,
        shard: arguments
            .shard
            .map(|Shard { number, of }| format!("{number}/{of}")),
        time_budget_ms: budget.map(|budget| u64::try_from(budget.as_millis()).unwrap_or(u64::MAX)),
        retries: matrix.retries,
        jobs: arguments
            .jobs
            .map_or_else(scheduler::jobs_by_default, usize::from),
        cells: matrix.cells,
    })
}

/// Removes the runs of systems that aren't installed, and says so.
fn leave_out_missing(cells: &mut Vec<Cell>) {
    for target in registry::targets() {
        let is_run = |cell: &Cell| cell.kind == Kind::Run && cell.target == target.name();
        if cells.iter().any(is_run)
            && let Err(why) = target.locate(&partita_targets::Options::default())
        {
            say(&format!("left out: {why}"));
            cells.retain(|cell| !is_run(cell));
        }
    }
}

/// The cells to run, for `--dry-run`.
fn list(night: &Night, to_do: &[usize]) -> String {
    let cells: Vec<_> = to_do.iter().map(|&number| &night.cells[number]).collect();
    let names: String = cells.iter().map(|cell| format!("{}\n", cell.name)).collect();
    let load: u64 = cells.iter().map(|cell| cell.load_ms).sum();
    let canaries = cells.iter().filter(|cell| cell.canary.is_some()).count();
    names
        + &format!(
            "{}, including {}; at least {} min of load, {} at a time\n",
            units::counted(cells.len() as u64, "cell"),
            match canaries {
                0 => "no canary".to_owned(),
                1 => "1 canary".to_owned(),
                _ => format!("{canaries} canaries"),
            },
            load.div_ceil(60_000),
            night.jobs
        )
}

fn write(place: &NightDir, tally: &Tally) -> anyhow::Result<()> {
    for (name, text) in [
        ("index.html", html::page(place, tally)),
        ("junit.xml", junit::junit(place, tally)),
        ("summary.md", markdown::markdown(place, tally)),
        (RESULT, serde_json::to_string_pretty(&json(place, tally))?),
    ] {
        files::write(&place.directory, name, &text)?;
    }
    Ok(())
}

/// The object that `--json` prints; also `result.json`.
fn json(place: &NightDir, tally: &Tally) -> serde_json::Value {
    let cells = place.night.cells.iter().enumerate();
    let cells: Vec<_> = cells
        .map(|(number, cell)| {
            let done = place.done.get(&number);
            serde_json::json!({
                "name": cell.name,
                "group": cell.group,
                "canary": cell.canary.as_ref().map(|canary| &canary.defect),
                "verdict": done.map(|done| done.verdict),
                "reason": done.map(|done| &done.reason),
                "seconds": done.map(|done| done.seconds),
                "attempts": done.map(|done| &done.attempts),
            })
        })
        .collect();
    serde_json::json!({
        "format": partita_reports::run::FORMAT,
        "verdict": tally.verdict,
        "exit_code": tally.verdict.exit_code(),
        "reason": tally.reason,
        "seed": place.night.seed,
        "started": place.night.started,
        "directory": place.directory.display().to_string(),
        "tally": tally,
        "cells": cells,
    })
}

fn told(place: &NightDir, tally: &Tally) -> String {
    let (on, off) = if terminal::color() {
        ("\u{1b}[1m", "\u{1b}[0m")
    } else {
        ("", "")
    };
    let mut text = format!(
        "{on}{}{off}: {}\n{}\n",
        tally.verdict.to_string().to_uppercase(),
        console::plain(&tally.reason),
        tally.work()
    );
    for done in place.done.values().filter(|done| done.verdict != Verdict::Valid) {
        text += &format!(
            "  {}: {}: {}\n",
            done.name,
            done.verdict,
            console::plain(&done.reason)
        );
        if let Some(attempt) = telling(done) {
            text += &format!("    reproduce: {}\n", attempt.command);
        }
    }
    let size = size_of(&place.directory).map_or_else(|_| "?".into(), units::size);
    text + &format!(
        "in {} ({size}); see {}\n",
        place.directory.display(),
        place.directory.join("index.html").display()
    )
}

/// The size of all files in a directory, in bytes.
fn size_of(directory: &Path) -> anyhow::Result<u64> {
    crate::files::size(directory).with_context(|| anyhow!("`{}`", directory.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::tests::pretty;
    use crate::formats::assert_documented;
    use crate::matrix::summary::tests::place;

    #[test]
    fn a_night_as_text_and_json() {
        let home = tempfile::tempdir().unwrap();
        let place = place(home.path());
        let tally = Tally::of(&place);
        let fixed = |text: String| text.replace(&home.path().display().to_string(), "nights");
        let result = json(&place, &tally);
        assert_documented("result.json", &result);
        insta::assert_snapshot!("night-json", fixed(pretty(&result)));
        let cells = &place.night.cells;
        let lines = place.done.iter().map(|(&number, done)| {
            let cell = &cells[number];
            scheduler::line(number, cells.len(), cell, done) + "\n"
        });
        let text = list(&place.night, &[0, 1, 2, 3]) + &lines.collect::<String>() + &told(&place, &tally);
        // The size depends on the length of the directory's name.
        let (text, size) = (fixed(text), units::size(size_of(&place.directory).unwrap()));
        insta::assert_snapshot!("night-text", text.replace(&size, "SIZE"));
        let plan = serde_json::to_value(&place.night).unwrap();
        assert_documented("night.json", &plan);
        insta::assert_snapshot!("night-plan-json", pretty(&plan));
        for done in place.done.values() {
            assert_documented("cells/N.json", &serde_json::to_value(done).unwrap());
        }
    }
}
