//! Turns whatever a run has left into today's evidence and verdict, in memory. No other module knows the forms of earlier releases.
//!
//! A directory of version 1 is in one of three states:
//!
//! - It has `evidence.json`, and beside that `circumstances.json`, in which what was seen is mixed with what was judged.
//! - It has only a verdict. Much of what the run saw is then known by the results of its checks and by its facts.
//! - It has neither, because the run was killed.
//!
//! Only here may the code read what a fact or a reason says. Fault events are part of the history, so [`add_effects`] fills in
//! what they lack when that is read.

mod faults;

use std::path::Path;

use partita_checker::{Analysis, Model, Verdict};
use serde::Deserialize;

pub use self::faults::add_effects;
use crate::VERSION;
use crate::evidence::recovery_failure::{LAGS, LEADS_BEHIND, RecoveryFailure};
use crate::evidence::{
    Conditions, Crash, Doubt, Evidence, Extent, LoggedError, NEVER_RIGHT, Recovery, Results, Settling,
    UnpromisedKill,
};
use crate::{
    CheckKind, Coverage, Details, FINAL_READS_BEGAN, LOAD_ENDED, LoadError, LongestOutages, NOT_CONVERGED,
    NOT_RECOVERED, NOT_SETTLED, RunFile, Summary, TIME_ZERO, log_timestamps, read_json,
};

pub(crate) const CIRCUMSTANCES: &str = "circumstances.json";

/// The members of `circumstances.json` that were seen. The others are the [`Details`] of the verdict.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Circumstances {
    key_prefix: String,
    unpromised_kill: Option<UnpromisedKill>,
    final_reads_began: Option<u64>,
    crashes: Vec<Crash>,
    has_crashed_at_start: bool,
    refused_values: Option<String>,
    logged_errors: Vec<LoggedError>,
    is_replica_behind: bool,
    lagging_survivors: Vec<String>,
}

/// The members of `evidence.json` and `liveness.json` that only version 1 has.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Former {
    has_only_crashed: bool,
    conditions: Option<Conditions>,
}

/// The evidence of a run, and its stored verdict in today's form.
pub(crate) fn upgraded(
    run: &Path,
    verdict: Option<Summary>,
) -> Result<(Evidence, Option<Summary>), LoadError> {
    let path = RunFile::Evidence.of(run);
    let verdict = verdict.map(|it| upgraded_verdict(run, it)).transpose()?;
    let evidence = match read_json::<Evidence>(&path)? {
        Some(Evidence { format, .. }) if format > VERSION => return Err(LoadError::Newer { path, format }),
        Some(Evidence { format: VERSION, .. }) if !RunFile::Manifest.is_in(run) => {
            return Err(LoadError::Missing(RunFile::Manifest.of(run)));
        }
        Some(current @ Evidence { format: VERSION, .. }) => current,
        stored => {
            if !RunFile::Manifest.is_in(run) {
                verify(run, stored.is_some(), verdict.as_ref())?;
            }
            upgraded_evidence(run, stored, verdict.as_ref())?
        }
    };
    Ok((evidence, verdict))
}

/// Without a manifest, the files that are left say which others there were.
fn verify(run: &Path, has_evidence: bool, verdict: Option<&Summary>) -> Result<(), LoadError> {
    let has_operations = verdict.is_some_and(|it| !it.operations.is_empty());
    let details: Details = read_json(&run.join(CIRCUMSTANCES))?.unwrap_or_default();
    let expected = [
        (RunFile::History.of(run), has_operations),
        (RunFile::Nodes.of(run), has_operations && has_evidence),
        (RunFile::Trace.of(run), details.traced.is_some()),
        (run.join(CIRCUMSTANCES), has_evidence),
        (
            RunFile::Verdict.of(run),
            !has_evidence && RunFile::Findings.is_in(run),
        ),
    ];
    let mut missing = expected
        .into_iter()
        .filter(|it| it.1 && crate::compression::find(&it.0).is_none());
    missing
        .next()
        .map_or(Ok(()), |(path, _)| Err(LoadError::Missing(path)))
}

fn upgraded_verdict(run: &Path, mut verdict: Summary) -> Result<Summary, LoadError> {
    if verdict.details.is_empty() {
        verdict.details = Details {
            outages: read_json::<LongestOutages>(&RunFile::Liveness.of(run))?,
            ..read_json(&run.join(CIRCUMSTANCES))?.unwrap_or_default()
        };
    }
    let time_zero = || Some(log_timestamps::stamp(verdict.facts.notes.of_earlier_release(TIME_ZERO)?)?.at_us);
    verdict.time_zero_us = verdict.time_zero_us.or_else(time_zero);
    for count in verdict.faults.values_mut().filter(|it| it.coverage.is_empty()) {
        let confirmed = |took| Coverage {
            took,
            ..Coverage::default()
        };
        count.coverage = (count.roles.iter())
            .map(|(role, &took)| (role.clone(), confirmed(took)))
            .collect();
    }
    Ok(verdict)
}

fn upgraded_evidence(
    run: &Path,
    stored: Option<Evidence>,
    verdict: Option<&Summary>,
) -> Result<Evidence, LoadError> {
    let former = |file: RunFile| read_json::<Former>(&file.of(run)).map(Option::unwrap_or_default);
    let seen: Circumstances = read_json(&run.join(CIRCUMSTANCES))?.unwrap_or_default();
    // A failure of the harness leaves no checks if it came first.
    let mut evidence = match (stored, verdict.filter(|it| !it.checks.is_empty())) {
        (Some(stored), verdict) => Evidence {
            extent: if former(RunFile::Evidence)?.has_only_crashed {
                Extent::CrashAtStart
            } else {
                Extent::Whole
            },
            // Nothing shows whether the record of the nodes was cut at the end of a line.
            results: Results {
                checks: verdict.map(checks_of_nodes).unwrap_or_default(),
                ..Results::default()
            },
            ..stored
        },
        (None, Some(verdict)) => Evidence {
            liveness: former(RunFile::Liveness)?.conditions,
            ..with_facts(Evidence::of_results(verdict), verdict, &seen)
        },
        (None, None) => Evidence {
            extent: Extent::Unfinished,
            recovery: Recovery::unfinished(None),
            run: verdict.cloned().map(Into::into).unwrap_or_default(),
            ..Evidence::default()
        },
    };
    let stopped_at = || nanoseconds(verdict?, LOAD_ENDED);
    evidence.load.stopped_at = evidence.load.stopped_at.or_else(stopped_at);
    (evidence.key_prefix, evidence.refused_values) = (seen.key_prefix, seen.refused_values);
    (evidence.unpromised_kill, evidence.logs.errors) = (seen.unpromised_kill, seen.logged_errors);
    (evidence.exits.crashes, evidence.exits.has_crashed_at_start) = (seen.crashes, seen.has_crashed_at_start);
    Ok(evidence)
}

impl Evidence {
    /// The evidence of a run that has stored little but its history and this verdict.
    fn of_results(verdict: &Summary) -> Evidence {
        let mut evidence = Evidence {
            extent: Extent::Results,
            run: verdict.clone().into(),
            results: Results {
                checks: checks_of_nodes(verdict),
                not_exercised: verdict.not_exercised.clone(),
                weaknesses: verdict.tested.iter().flat_map(|it| it.why.clone()).collect(),
            },
            ..Evidence::default()
        };
        evidence.load.ended = verdict.ended.clone().into();
        // Checks of the nodes have no keys, and no model of ours.
        let of_history =
            (verdict.checks.iter()).filter(|it| !it.keys.is_empty() || Model::by_name(&it.model).is_some());
        let checking = &mut evidence.expected.checking;
        checking.models = of_history.map(|it| it.model.clone()).collect();
        let isolation = verdict.checks.iter().find_map(|it| it.isolation.as_ref());
        checking.consistency = isolation.map(|it| it.consistency).unwrap_or_default();
        evidence
    }
}

fn checks_of_nodes(verdict: &Summary) -> Vec<Analysis> {
    let checks = verdict.checks.iter();
    checks
        // The harness does not know the names of a simulator's checks, but those have no model.
        .filter(|it| !CheckKind::of(it).is_of_history() || it.model.is_empty() && it.keys.is_empty())
        .cloned()
        .collect()
}

/// Adds what a run without evidence has stored only in words.
fn with_facts(mut evidence: Evidence, verdict: &Summary, seen: &Circumstances) -> Evidence {
    let (fact, recovery) = (
        |name| verdict.facts.notes.of_earlier_release(name).cloned(),
        &mut evidence.recovery,
    );
    if let Some(began) = seen.final_reads_began.or(nanoseconds(verdict, FINAL_READS_BEGAN)) {
        (recovery.final_reads_began, recovery.settling) = (began, fact(NOT_SETTLED).map(Settling::InDoubt));
    }
    recovery.unsettled = fact(NOT_CONVERGED);
    recovery.lagging_survivors.clone_from(&seen.lagging_survivors);
    recovery
        .failures
        .extend(fact(NOT_RECOVERED).map(|what| RecoveryFailure {
            is_behind: seen.is_replica_behind,
            ..RecoveryFailure::new(what.replace(LEADS_BEHIND, LAGS))
        }));
    evidence.doubts = verdict.checks.iter().filter_map(doubt).collect();
    // Only a history of mere echoes is taken back for no stated doubt, and only if a user wrote the client.
    evidence.expected.has_users_client = (verdict.checks.first())
        .is_some_and(|it| it.verdict == Verdict::NotExercised && evidence.doubts.is_empty());
    evidence
}

/// What a further run has shown against the violation that this check had found.
fn doubt(check: &Analysis) -> Option<Doubt> {
    if check.reason == NEVER_RIGHT {
        return Some(Doubt::NeverRight(vec![CheckKind::of(check)], String::new()));
    }
    let rest = check.reason.strip_prefix("virtual time ")?;
    let (calls, _) = rest.split_once(", and no run in real time has confirmed")?;
    Some(Doubt::UnlikeLinux(calls.into()))
}

/// Whether shrinking has kept this run of a test case. Before there was `cause.json`, only a fact said so.
pub fn is_kept_test_case(run: &Path) -> bool {
    let verdict = read_json::<Summary>(&RunFile::Verdict.of(run));
    matches!(verdict, Ok(Some(it)) if it.facts.shrunk_steps.is_some())
}

/// A fact such as `12345 ms`.
fn nanoseconds(verdict: &Summary, fact: &str) -> Option<u64> {
    let ms = verdict
        .facts
        .notes
        .of_earlier_release(fact)?
        .strip_suffix(" ms")?;
    ms.parse::<u64>().ok()?.checked_mul(1_000_000)
}
