//! Parses the TOML file that lists the tests of a matrix run, and expands it.
//!
//! ```toml
//! time-budget = "60m"                  # start nothing new after that
//! retries = 1                          # repeat failed runs, to see how often they fail
//!
//! [[runs]]                             # every combination of target, workload, faults and seed
//! targets = ["raft", "zab"]
//! workloads = ["register", "set"]      # or ["all"]: all that fit the target
//! faults = ["partition,kill", "all"]   # each as for --nemesis
//! seeds = 2
//! options = "--nodes 5 --time-limit 20s"   # options of `partita run`
//!
//! [[simulations]]
//! protocols = ["raft", "zab"]
//! seeds = 2000
//! options = "--faulty 4s"              # options of `partita simulate`
//!
//! [[canaries]]                         # see the module `canary`
//! protocol = "raft"
//! defects = ["stale-reads", "early-acks"]
//! ```

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail};
use serde::Deserialize;
use toml::Spanned;

use super::canary::{self, Canaries};
use super::toml_line_numbers::{Parsers, Source};
use crate::plan::{Plan, RunRequest, fitting_workloads};
use crate::registry::name_lookup::{self, unknown};
use crate::registry::target_and_fault_lookup;
use crate::results::shards::Shard;
use crate::results::test::{Kind, MatrixTest};
use crate::script;
use crate::text::units;
use crate::triage::known;

/// More seeds per table are surely a mistake.
const SEEDS_MAX: u64 = 10_000_000;

/// The default of `shrink-time`.
const SHRINK_TIME: Duration = Duration::from_secs(120);

/// The whole file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Contents {
    time_budget: Option<Spanned<String>>,
    shrink_time: Option<Spanned<String>>,
    #[serde(default)]
    retries: u32,
    #[serde(default)]
    runs: Vec<Spanned<Runs>>,
    #[serde(default)]
    simulations: Vec<Spanned<Simulations>>,
    #[serde(default)]
    canaries: Vec<Spanned<Canaries>>,
}

/// `[[runs]]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Runs {
    targets: Vec<Spanned<String>>,
    workloads: Vec<Spanned<String>>,
    faults: Vec<Spanned<String>>,
    #[serde(default = "one")]
    seeds: u64,
    #[serde(default)]
    options: String,
}

/// `[[simulations]]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Simulations {
    protocols: Vec<Spanned<String>>,
    /// Empty: the protocols' own clients.
    #[serde(default)]
    workloads: Vec<Spanned<String>>,
    seeds: u64,
    #[serde(default)]
    options: String,
}

fn one() -> u64 {
    1
}

/// The contents of a file, expanded for one seed.
#[derive(Debug)]
pub(crate) struct Matrix {
    pub(crate) time_budget: Option<Duration>,
    pub(crate) shrink_time: Duration,
    pub(crate) retries: u32,
    /// Canaries first, then one seed of each group after another, so that a matrix run that is cut short covers every group.
    pub(crate) tests: Vec<MatrixTest>,
}

/// Parses the text of the matrix at `path`, and checks everything in it.
///
/// # Errors
/// When something in it is unknown, impossible or empty: with the line.
pub(crate) fn parse(
    path: &Path,
    text: &str,
    seed: u64,
    shard: Option<Shard>,
    parsers: Parsers,
) -> anyhow::Result<Matrix> {
    let source = &Source { path, text, parsers };
    let contents: Contents = toml::from_str(text).with_context(|| format!("`{}`", path.display()))?;
    let time = |time: &Spanned<String>| {
        units::duration(time.get_ref()).map_err(|error| source.error(time.span(), &error))
    };
    let time_budget = contents.time_budget.as_ref().map(time).transpose()?;
    let shrink_time = contents.shrink_time.as_ref().map_or(Ok(SHRINK_TIME), time)?;
    // One group for each combination, with one test for each seed.
    let mut groups: Vec<Vec<MatrixTest>> = Vec::new();
    for runs in &contents.runs {
        of_runs(source, runs, seed, &mut groups)?;
    }
    for simulations in &contents.simulations {
        of_simulations(source, simulations, seed, &mut groups)?;
    }
    if groups.iter().all(Vec::is_empty) {
        bail!(
            "{}: the matrix is empty: it has no [[runs]] and no [[simulations]]",
            path.display()
        );
    }
    let rounds = groups.iter().map(Vec::len).max().unwrap_or(0);
    let tests = (0..rounds).flat_map(|round| groups.iter().filter_map(move |group| group.get(round)));
    let Shard { number, of } = shard.unwrap_or(Shard { number: 1, of: 1 });
    let mine = tests.zip(0..).filter(|(_, at)| at % of == number - 1);
    let mine: Vec<MatrixTest> = mine.map(|(test, _)| test.clone()).collect();
    let canary_seed = seed.wrapping_add(number - 1);
    let mut tests = if contents.canaries.is_empty() {
        canary::by_default(&mine, canary_seed)
    } else {
        let mut canaries = Vec::new();
        for (number, it) in (1..).zip(&contents.canaries) {
            canary::of_file(source, it, number, canary_seed, &mut canaries)?;
        }
        canaries
    };
    tests.extend(mine);
    let mut names: Vec<_> = tests.iter().map(|test| &test.name).collect();
    names.sort();
    if let Some(twice) = names.windows(2).find(|pair| pair[0] == pair[1]) {
        bail!("{}: `{}` is listed twice", path.display(), twice[0]);
    }
    Ok(Matrix {
        time_budget,
        shrink_time,
        retries: contents.retries,
        tests,
    })
}

fn of_runs(
    source: &Source<'_>,
    runs: &Spanned<Runs>,
    seed: u64,
    groups: &mut Vec<Vec<MatrixTest>>,
) -> anyhow::Result<()> {
    let span = runs.span();
    let runs = runs.get_ref();
    if runs.seeds == 0 || runs.seeds > SEEDS_MAX {
        return Err(source.error(span, &format!("seeds must be 1 to {SEEDS_MAX}")));
    }
    for (what, list) in [
        ("targets", &runs.targets),
        ("workloads", &runs.workloads),
        ("faults", &runs.faults),
    ] {
        if list.is_empty() {
            return Err(source.error(span, &format!("`{what}` is empty, so nothing is run")));
        }
    }
    let reserved = ["target", "workload", "nemesis", "seed"];
    let common = source.request(span, &runs.options, &reserved)?;
    for target in &runs.targets {
        // A definition lies beside the file that names it.
        let named = if partita_targets::is_definition(target.get_ref()) {
            let definition = std::path::absolute(source.path.with_file_name(target.get_ref()))?;
            definition.display().to_string()
        } else {
            target.get_ref().clone()
        };
        let found = target_and_fault_lookup::target(&named).map_err(source.at(target.span()))?;
        known::read(&known::file(&named))?;
        let is_started = common.attach.is_empty() && found.facts().attached.is_empty();
        if is_started {
            partita_targets::check_has_nodes(&named).map_err(|why| source.error(target.span(), &why))?;
        }
        for (workload, at) in workloads(source, found, !is_started, &runs.workloads)? {
            // So does a script.
            let given = match script::is_path(workload) {
                true => std::path::absolute(source.path.with_file_name(workload))?
                    .display()
                    .to_string(),
                false => workload.to_owned(),
            };
            // Its path differs from machine to machine.
            let workload = workload.rsplit('/').next().unwrap_or(workload);
            for faults in &runs.faults {
                let set = faults.get_ref();
                let mut group = Vec::new();
                for number in 0..runs.seeds {
                    let seed = of_matrix_run(seed, runs.seeds).wrapping_add(number);
                    // A matrix run stores the options as the user wrote them, so that they are equal on all machines.
                    let mut arguments: Vec<String> = ["run", &named, "--workload", &given, "--nemesis"]
                        .map(str::to_owned)
                        .into();
                    arguments.push(set.clone());
                    arguments.extend(["--seed".to_owned(), seed.to_string()]);
                    arguments.extend(runs.options.split_whitespace().map(str::to_owned));
                    let listed = set.split(',').map(str::to_owned);
                    let request = RunRequest {
                        target: named.clone(),
                        workload: Some(given.clone()),
                        nemesis: listed.chain(common.nemesis.clone()).collect(),
                        seed: Some(seed),
                        ..common.clone()
                    };
                    Plan::settled(request.clone()).map_err(source.at(at.clone()))?;
                    let plan = Plan::new(request).map_err(source.at(faults.span()))?;
                    let options = match runs.options.trim() {
                        "" => String::new(),
                        options => format!(" {options}"),
                    };
                    let name = format!("{} {workload} {set}{options}", found.name());
                    group.push(MatrixTest {
                        group: name.clone(),
                        name: format!("{name} seed {seed}"),
                        kind: Kind::Run,
                        target: found.name().to_owned(),
                        tries: vec![arguments],
                        load_ms: plan.time_limit_ms,
                        canary: None,
                    });
                }
                groups.push(group);
            }
        }
    }
    Ok(())
}

/// The first of a matrix run's seeds. Matrix runs with consecutive seeds, such as the build numbers of a CI system, share none.
/// Seeds have at most 52 bits, so that every JSON reader keeps them exact.
fn of_matrix_run(seed: u64, seeds: u64) -> u64 {
    seed.wrapping_mul(seeds) & ((1 << 52) - 1)
}

/// The workloads asked for, with their positions in the file; `all` stands for all that fit.
fn workloads<'a>(
    source: &Source<'_>,
    target: &dyn partita_targets::Target,
    is_attached: bool,
    asked: &'a [Spanned<String>],
) -> anyhow::Result<Vec<(&'a str, Range<usize>)>> {
    let mut found = Vec::new();
    for name in asked {
        if name.get_ref() == "all" {
            let own = target
                .facts()
                .run_defaults
                .workload
                .filter(|it| script::is_path(it));
            let fitting = fitting_workloads(target, is_attached)
                .or_else(|wrong| own.map(|_| Vec::new()).ok_or(wrong))
                .map_err(source.at(name.span()))?;
            let names = own
                .into_iter()
                .chain(fitting.into_iter().map(|workload| workload.name()));
            found.extend(names.map(|workload| (workload, name.span())));
        } else if script::is_path(name.get_ref())
            || name_lookup::workloads().any(|workload| workload.name() == name.get_ref())
        {
            found.push((name.get_ref().as_str(), name.span()));
        } else {
            let names = name_lookup::workloads().map(|workload| workload.name());
            let names = names.chain(["all"]);
            return Err(source.error(name.span(), &unknown("workload", name.get_ref(), names)));
        }
    }
    Ok(found)
}

fn of_simulations(
    source: &Source<'_>,
    simulations: &Spanned<Simulations>,
    seed: u64,
    groups: &mut Vec<Vec<MatrixTest>>,
) -> anyhow::Result<()> {
    let span = simulations.span();
    let simulations = simulations.get_ref();
    if simulations.seeds == 0 || simulations.seeds > SEEDS_MAX {
        return Err(source.error(span, &format!("seeds must be 1 to {SEEDS_MAX}")));
    }
    if simulations.protocols.is_empty() {
        return Err(source.error(span, "`protocols` is empty, so nothing is run"));
    }
    let workloads: Vec<Option<&Spanned<String>>> = match simulations.workloads.as_slice() {
        [] => vec![None],
        names => names.iter().map(Some).collect(),
    };
    let first = of_matrix_run(seed, simulations.seeds);
    for protocol in &simulations.protocols {
        for workload in &workloads {
            let words = |workload: Option<&Spanned<String>>| -> Vec<String> {
                let workload =
                    workload.map_or(String::new(), |name| format!("--workload {}", name.get_ref()));
                let (protocol, Simulations { seeds, options, .. }) = (protocol.get_ref(), simulations);
                let line =
                    format!("simulate {protocol} {workload} --seeds {seeds} --first {first} {options}");
                line.split_whitespace().map(str::to_owned).collect()
            };
            let arguments = words(*workload);
            (source.parsers.simulation)(&arguments).map_err(|error| {
                let is_fine_without = (source.parsers.simulation)(&words(None)).is_ok();
                let at = workload.filter(|_| is_fine_without).unwrap_or(protocol);
                source.error(at.span(), &format!("{error:#}"))
            })?;
            let workload = workload.map_or(String::new(), |name| format!(" {}", name.get_ref()));
            let name = canary::named(
                &format!("simulated {}{workload}", protocol.get_ref()),
                &simulations.options,
            );
            groups.push(vec![MatrixTest {
                name: format!("{name} seeds {first}+{}", simulations.seeds),
                group: name,
                kind: Kind::Simulation,
                target: protocol.get_ref().clone(),
                tries: vec![arguments],
                load_ms: canary::simulation_ms(simulations.seeds),
                canary: None,
            }]);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
