//! Checks recorded histories, for `partita check`, `verify` and `shrink`.
//!
//! - [`input`]: the options that say how a history is read. [`find_history`]: finds it in a directory.
//! - [`choose_model`]: chooses the model and what to assume. [`run_settings`]: a run's history is checked as the run did.
//!   [`detect_jepsen_workload`]: one in a store of Jepsen or Maelstrom is checked for what its workload promises.
//! - [`initial`]: applies `--initial`. [`unread_columns`]: tries whether what was not read explains a violation.
//! - [`likely_slips`]: signs that the history is not what its author meant.
//! - [`cluster`] and [`liveness`] judge the [`node_record`] of a run, here and in the run itself.
//! - [`late_work`]: takes back the violations that work in flight may explain, here and in a run. [`before_kill`]: the same for
//!   a kill that is among the run's [`circumstances`].

pub(crate) mod before_kill;
pub(crate) mod choose_model;
pub(crate) mod circumstances;
pub(crate) mod cluster;
mod detect_jepsen_workload;
mod find_history;
mod initial;
pub(crate) mod input;
pub(crate) mod late_work;
pub(crate) mod likely_slips;
pub(crate) mod liveness;
mod restore_maelstrom_polls;
pub(crate) mod rewinds;
mod run_settings;
pub(crate) mod trace_file;
mod unread_columns;

pub(crate) use partita_reports::node_record;

use std::path::Path;
use std::time::{Duration, Instant};

use partita_checker::findings::Findings;
use partita_checker::{Analysis, Check, Engine, Finding, FindingKind, ObjectLevel, Verdict, Witness};
use partita_history::format::unread;

use crate::os::checker_budget::CheckerBudget;
use crate::script;
use crate::text::units;
use crate::verdict::failure::Failure;
use crate::verdict::{CheckKind, CheckResults};
use choose_model::Interpretation;
use circumstances::Circumstances;
use late_work::Correction;

/// The fact of a run that says why what its last reads lack may only be late.
pub(crate) const NOT_CONVERGED: &str = "not converged";

/// How long to look for options that would make an invalid history valid.
const ALTERNATIVES_MAX: Duration = Duration::from_secs(2);

/// The checker's algorithm and budgets.
#[derive(clap::Args)]
pub(crate) struct Limits {
    /// The algorithm: a `monitor` (near-linear time), the `search`, or `auto`: a monitor where one applies
    #[arg(long, default_value = "auto", value_parser = ["auto", "monitor", "search"])]
    engine: String,
    /// Give up on a file after this time; its verdict is then unknown
    #[arg(long = "checker-time", alias = "time", default_value = "60s", value_parser = units::duration)]
    time: Duration,
    /// Memory limit of the checker
    #[arg(long = "checker-memory", alias = "memory", value_name = "SIZE", default_value = "4GiB", value_parser = units::bytes)]
    memory: u64,
}

/// The result of checking one file.
pub(crate) struct CheckedFile<'a> {
    pub(crate) file: &'a Path,
    pub(crate) operations: usize,
    /// The result that decides: the first with the worst verdict.
    pub(crate) analysis: Analysis,
    /// The results of the other checks, if it is a run's history and the run had several.
    pub(crate) other_checks: Vec<Analysis>,
    /// Weaknesses of the test, not of the system.
    pub(crate) lints: Vec<Finding>,
    /// The data for the tables and charts of each check; empty unless they were wanted.
    pub(crate) findings: Vec<Findings>,
    /// How the history was interpreted, and what would make it valid.
    pub(crate) notes: Vec<String>,
    /// The names of the columns and members that were not read.
    pub(crate) not_read: Vec<String>,
    /// Why a pass is weak, a clause each; empty for a plain pass, and for any other verdict.
    pub(crate) weaknesses: Vec<String>,
}

/// Checks and lints the history that was read from `file`. Also returns the linearization of each valid key.
pub(crate) fn check<'a>(
    file: &'a Path,
    input: &mut Interpretation,
    limits: &Limits,
    wants_findings: bool,
) -> Result<(CheckedFile<'a>, Vec<Witness>), Failure> {
    input.options.memory_bytes_max = limits.memory;
    input.options.engine = match limits.engine.as_str() {
        "monitor" => Engine::Monitor,
        "search" => Engine::Search,
        _ => Engine::Auto,
    };
    let run = Circumstances::read(run_settings::directory(file)).map_err(Failure::Usage)?;
    input.model = script::with_key_prefix(input.model, &run.key_prefix);
    let (history, model, options) = (&input.history, input.model, &input.options);
    let budget = CheckerBudget::begin(limits.time, limits.memory);
    let stop = || budget.is_spent();
    let refused = |error| Failure::Usage(input.explain(error).context(format!("`{}`", file.display())));
    let doubtful_reads = run_settings::doubtful_final_reads(file, run.final_reads_began);
    let unconverged = run_settings::fact(file, NOT_CONVERGED);
    let rewinds = rewinds::Rewind::of_run(run_settings::directory(file), history).map_err(Failure::Usage)?;
    let branch = &*rewinds::deciding_branch(Check::new(history, model, options), &rewinds, &stop)
        .map_err(Failure::Usage)?;
    let judge = |model, wants_permanent_loss| {
        let check = Check {
            wants_findings,
            wants_permanent_loss,
            unsettled: unconverged.as_deref(),
            ..Check::new(branch, model, options)
        };
        let judged = check.judge(&stop)?;
        let verdict = judged.analysis().verdict;
        let correction = before_kill::correction(run.unpromised_kill.as_ref(), check, verdict, &stop)
            .or_else(|| Some(doubtful_reads.as_ref()?.correction(check, verdict, &stop)))
            .unwrap_or(Correction::Nothing);
        Ok((judged, correction))
    };
    // All that decides the exit code comes first: explanations and tables may use up the time.
    let began = Instant::now();
    let judged = judge(model, true).map_err(refused)?;
    let valid_if = match judged.0.analysis().verdict {
        Verdict::Invalid => unread_columns::try_meanings(input, &stop, began.elapsed()),
        _ => Ok(Vec::new()),
    };
    let valid_if =
        valid_if.map_err(|error| Failure::Usage(error.context(format!("`{}`", file.display()))))?;
    let others: Vec<_> = input
        .extra_checks
        .iter()
        .map(|&model| judge(model, false))
        .collect();
    let mut findings = Vec::new();
    let mut explain = |(judged, correction): (partita_checker::JudgedCheck<'_>, Correction)| {
        let (analysis, witnesses, found) = judged.explain(&stop);
        findings.extend(wants_findings.then(|| correction.applied_to_findings(found)));
        (budget.with_cause(correction.applied(analysis)), witnesses)
    };
    let (mut analysis, witnesses) = explain(judged);
    let mut lints = match budget.is_out_of_memory() {
        true => Vec::new(),
        false => partita_checker::lint(history, model, options),
    };
    // That a test could miss bugs is of no interest once it has found one.
    lints.retain(|it| analysis.verdict != Verdict::Invalid || it.kind != FindingKind::NoConcurrency);
    let mut notes = [&history.notes[..], &input.notes, &input.assumed(&analysis)].concat();
    if analysis.verdict == Verdict::Invalid {
        notes.extend(valid_if);
        notes.extend(
            analysis
                .anomalies
                .iter()
                .find_map(|it| likely_slips::timeout_as_success(history, it.culprit)),
        );
        if let Some(weaker) = model.at(ObjectLevel::Eventual).filter(|it| it.name != model.name)
            && partita_checker::check(history, weaker, options, &stop)
                .is_ok_and(|it| it.verdict == Verdict::Valid)
        {
            notes.push(
                "it is valid with `--consistency eventual`, if the system promises only that".to_owned(),
            );
        }
        let enough = Instant::now() + ALTERNATIVES_MAX;
        notes.extend(input.alternatives(&|| stop() || Instant::now() >= enough));
    }
    let mut other_checks = Vec::new();
    let others: Vec<_> = others
        .into_iter()
        .map(|other| other.map(|judged| explain(judged).0))
        .collect();
    let is_violated = others
        .iter()
        .flatten()
        .chain([&analysis])
        .any(|it| it.verdict == Verdict::Invalid);
    for (other, model) in others.into_iter().zip(&input.extra_checks) {
        let mut other = match other {
            // One check's refusal must not hide the violation that another found.
            Err(error) if is_violated => {
                notes.push(format!("`{}` could not check this history: {error}", model.name));
                continue;
            }
            other => other.map_err(refused)?,
        };
        if other.verdict > analysis.verdict {
            std::mem::swap(&mut other, &mut analysis);
        }
        other_checks.push(other);
    }
    let of_nodes = cluster::again::check(file, history, &analysis, input.has_all_checks, &mut notes)
        .map_err(Failure::Usage)?;
    for mut other in of_nodes.checks {
        if other.verdict > analysis.verdict {
            std::mem::swap(&mut other, &mut analysis);
        }
        other_checks.push(other);
    }
    if !history.not_read().is_empty() {
        notes.push(unread::how_to_ignore(history));
    }
    let mut weaknesses = [history.doubts.clone(), of_nodes.weaknesses].concat();
    weaknesses.extend(likely_slips::keys_of_two_types(history));
    if analysis.verdict != Verdict::Valid {
        notes.append(&mut weaknesses);
    } else if input.nothing_succeeded_under_faults {
        weaknesses.push("no operation succeeded while a fault was in force".to_owned());
    }
    if analysis.verdict == Verdict::Valid {
        weaknesses.extend(likely_slips::all_overlap(history));
        weaknesses.extend(likely_slips::only_echoes(history));
    }
    let checked = CheckedFile {
        file,
        operations: history.len(),
        analysis,
        other_checks,
        lints,
        findings,
        notes,
        not_read: history.not_read().to_vec(),
        weaknesses,
    };
    Ok((checked, witnesses))
}

/// Checks a trace that has no run around it.
pub(crate) fn check_trace(file: &Path) -> Result<CheckedFile<'_>, Failure> {
    let trace = trace_file::Trace::read(file).map_err(Failure::Usage)?;
    let (outcome, _) = cluster::consensus::check(&Default::default(), Some(&trace), &[]);
    let mut results = CheckResults::default();
    outcome
        .into_iter()
        .for_each(|it| results.add(CheckKind::Consensus, it));
    let analysis = results.checks.pop().unwrap_or_default();
    if trace.report.malformed.is_some() && analysis.verdict != Verdict::Invalid {
        return Err(Failure::Usage(anyhow::Error::msg(analysis.reason)));
    }
    Ok(CheckedFile {
        file,
        operations: 0,
        analysis,
        other_checks: Vec::new(),
        lints: Vec::new(),
        findings: Vec::new(),
        notes: results
            .gaps
            .iter()
            .map(|it| format!("not checked: {}", it.what))
            .collect(),
        not_read: Vec::new(),
        weaknesses: results.weaknesses,
    })
}
