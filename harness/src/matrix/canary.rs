//! Canaries: runs with a deliberate bug, which must be found. If one is not, the other results of the matrix run prove nothing.
//!
//! ```toml
//! [[canaries]]
//! protocol = "raft"
//! defects = ["stale-reads", "early-acks"]  # default: all of the protocol
//! draw = 1                                 # how many of them per matrix run, drawn by its seed
//! simulated = false                        # true: simulated instead of real processes
//! tries = 4                                # maximum number of runs, or of seeds
//! options = "--time-limit 25s"
//! ```

use partita_generator::random;
use partita_protocols::{Defect, ProtocolKind};
use rand::seq::SliceRandom;
use serde::Deserialize;
use toml::Spanned;

use super::toml_line_numbers::Source;
use crate::plan::{OnViolation, Plan, RunRequest};
use crate::registry::name_lookup::unknown;
use crate::results::test::{Expected, Kind, MatrixTest};

/// A single run may miss a bug, because the effect of a fault depends on its timing.
const RUNS: u64 = 4;
/// Simulation allows far more tries.
const SEEDS: u64 = 400;
/// No matrix run has time for more runs.
const RUNS_MAX: u64 = 1_000;
/// The time limit of a run whose options have none, in milliseconds.
const TIME_LIMIT_MS: u64 = 25_000;
/// The longest time that a simulated seed takes on a busy machine, in milliseconds.
const SEED_MS: u64 = 100;
/// The bugs for matrix runs whose file has no canaries: runs find them within seconds.
const DEFAULT_BUGS: [&str; 3] = ["stale-reads", "early-acks", "unsynced-acks"];
/// The protocol that has them.
const DEFAULT_PROTOCOL: &str = "raft";

/// `[[canaries]]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Canaries {
    protocol: Spanned<String>,
    #[serde(default)]
    defects: Vec<Spanned<String>>,
    draw: Option<usize>,
    #[serde(default)]
    simulated: bool,
    tries: Option<u64>,
    #[serde(default)]
    options: String,
}

/// The longest time that so many simulated seeds take, in milliseconds.
pub(super) fn simulation_ms(seeds: u64) -> u64 {
    seeds.saturating_mul(SEED_MS)
}

/// The faults that should expose a defect, without those that only simulations have.
fn real_faults(defect: &Defect) -> Vec<&'static str> {
    let known = |name: &&&str| partita_nemesis::fault::find(name).is_some();
    defect.faults.iter().filter(known).copied().collect()
}

/// The canaries of a matrix run whose file has none.
pub(super) fn by_default(tests: &[MatrixTest], seed: u64) -> Vec<MatrixTest> {
    let defects = DEFAULT_BUGS.iter().filter_map(|name| Defect::by_name(name).ok());
    let mut defects: Vec<_> = defects.collect();
    defects.shuffle(&mut random(seed, "canaries"));
    let Some(&defect) = defects.first() else {
        return Vec::new();
    };
    let mut canaries = vec![simulation(DEFAULT_PROTOCOL, defect, SEEDS, "", seed)];
    if tests.iter().any(|test| test.kind == Kind::Run) {
        let common = RunRequest {
            nemesis: Vec::new(),
            ..RunRequest::default()
        };
        canaries.push(run(DEFAULT_PROTOCOL, defect, RUNS, "", &common, seed));
    }
    canaries
}

/// The canaries of a table in the file. `number` is its position.
pub(super) fn of_file(
    source: &Source<'_>,
    canaries: &Spanned<Canaries>,
    number: usize,
    seed: u64,
    tests: &mut Vec<MatrixTest>,
) -> anyhow::Result<()> {
    let span = canaries.span();
    let it = canaries.get_ref();
    let protocol: Result<ProtocolKind, _> = it.protocol.get_ref().parse();
    let protocol = protocol.map_err(|error| source.error(it.protocol.span(), &error.to_string()))?;
    let protocol = protocol.name();
    let fitting = || {
        Defect::all()
            .filter(|defect| defect.fits(protocol))
            .filter(|defect| it.simulated || !real_faults(defect).is_empty())
    };
    let mut defects: Vec<&'static Defect> = Vec::new();
    for name in &it.defects {
        let found = fitting().find(|defect| defect.name == name.get_ref());
        defects.push(found.ok_or_else(|| {
            let names = fitting().map(|defect| defect.name);
            let kind = format!("defect of {protocol}");
            source.error(name.span(), &unknown(&kind, name.get_ref(), names))
        })?);
    }
    if defects.is_empty() {
        defects.extend(fitting());
    }
    let draw = it.draw.unwrap_or(1);
    let tries = it.tries.unwrap_or(if it.simulated { SEEDS } else { RUNS });
    if draw == 0 || tries == 0 {
        return Err(source.error(span, "`draw` and `tries` must be at least 1"));
    }
    if !it.simulated && tries > RUNS_MAX {
        let message = format!("`tries` in processes must be 1 to {RUNS_MAX}");
        return Err(source.error(span, &message));
    }
    // Each table has its own seed, so that they don't all draw the same defects.
    defects.shuffle(&mut random(seed, &format!("canaries {number}")));
    let reserved = ["target", "defect", "workload", "nemesis", "on-violation", "seed"];
    let common = (!it.simulated)
        .then(|| source.request(span.clone(), &it.options, &reserved))
        .transpose()?;
    let in_table = source.at(span.clone());
    for defect in defects.into_iter().take(draw) {
        let mut test = if let Some(common) = &common {
            Plan::new(request_of_try(protocol, defect, common, seed, 0)).map_err(&in_table)?;
            run(protocol, defect, tries, &it.options, common, seed)
        } else {
            let test = simulation(protocol, defect, tries, &it.options, seed);
            (source.parsers.simulation)(&test.tries[0]).map_err(&in_table)?;
            test
        };
        // Two tables may draw the same defect.
        if tests.iter().any(|other| other.name == test.name) {
            test.group += &format!(" (table {number})");
            test.name = test.group.clone();
        }
        tests.push(test);
    }
    Ok(())
}

/// The name of a test, with its options.
pub(super) fn named(name: &str, options: &str) -> String {
    format!("{name} {}", options.trim()).trim_end().to_owned()
}

/// What the try with this number asks for. `common` has the options of its table.
fn request_of_try(
    protocol: &str,
    defect: &Defect,
    common: &RunRequest,
    seed: u64,
    number: u64,
) -> RunRequest {
    let faults = real_faults(defect);
    // One fault at a time finds the bug sooner than all together.
    let mut nemesis = vec![faults[(number as usize) % faults.len()].to_owned()];
    nemesis.extend_from_slice(&common.nemesis);
    RunRequest {
        target: protocol.to_owned(),
        defect: Some(defect.name.to_owned()),
        workload: Some(defect.workload.to_owned()),
        nemesis,
        time_limit_ms: common.time_limit_ms.or(Some(TIME_LIMIT_MS)),
        // A trace shows the wrong step sooner, but the canary is there for the checks of what clients see.
        on_violation: OnViolation::Continue,
        seed: Some(seed.wrapping_add(number) & (i64::MAX as u64)),
        ..common.clone()
    }
}

/// `common` is what `options` ask for.
fn run(
    protocol: &str,
    defect: &'static Defect,
    tries: u64,
    options: &str,
    common: &RunRequest,
    seed: u64,
) -> MatrixTest {
    let one_try = |number| request_of_try(protocol, defect, common, seed, number).words();
    let name = named(&format!("canary {protocol} {}", defect.name), options);
    let tries: Vec<_> = (0..tries).map(one_try).collect();
    MatrixTest {
        group: name.clone(),
        name,
        kind: Kind::Run,
        target: protocol.to_owned(),
        load_ms: common.time_limit_ms.unwrap_or(TIME_LIMIT_MS),
        tries,
        canary: Some(Expected {
            defect: defect.name.to_owned(),
            simulated: false,
            findings: defect.anomalies.iter().map(|name| (*name).to_owned()).collect(),
        }),
    }
}

fn simulation(protocol: &str, defect: &'static Defect, seeds: u64, options: &str, seed: u64) -> MatrixTest {
    let first = seed & u64::from(u32::MAX);
    let line = format!(
        "simulate {protocol} --defect {} --seeds {seeds} --first {first} {options}",
        defect.name
    );
    let name = named(&format!("canary simulated {protocol} {}", defect.name), options);
    MatrixTest {
        group: name.clone(),
        name,
        kind: Kind::Simulation,
        target: protocol.to_owned(),
        tries: vec![line.split_whitespace().map(str::to_owned).collect()],
        load_ms: simulation_ms(seeds),
        canary: Some(Expected {
            defect: defect.name.to_owned(),
            simulated: true,
            findings: Vec::new(),
        }),
    }
}
