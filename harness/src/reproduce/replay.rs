//! Runs the plan of a run again, and counts how often its result is reproduced.

use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_checker::Verdict;
use partita_stored_run::Summary;

use crate::plan::{Plan, RunRequest};
use crate::reproduce::confirmation::failed_start;
use crate::reproduce::exact_replay::{self, Parting};
use crate::reproduce::fix::{self, Fix};
use crate::reproduce::stored_plan;
use crate::run::job::Job;
use crate::run::subprocess::{self, FinishedRun};
use crate::verdict::failure::Failure;

/// The result to reproduce.
pub(crate) struct Original {
    pub(crate) verdict: Verdict,
    /// The names of its anomalies.
    pub(crate) anomalies: Vec<String>,
}

impl Original {
    /// The result of a run; none if it was killed before it had a verdict.
    pub(crate) fn read(run: &Path) -> anyhow::Result<Option<Original>> {
        let Some(Summary { verdict, checks, .. }) = partita_stored_run::open(run)?.verdict else {
            return Ok(None);
        };
        let anomalies = checks.into_iter().flat_map(|check| check.anomalies);
        let mut anomalies: Vec<_> = anomalies.map(|anomaly| anomaly.name).collect();
        anomalies.sort();
        anomalies.dedup();
        Ok(Some(Original { verdict, anomalies }))
    }

    /// Whether these findings include one of its anomalies.
    pub(crate) fn comes_again_in(&self, findings: &[String]) -> bool {
        self.anomalies.iter().any(|name| findings.contains(name))
    }
}

/// How often the original result was reproduced.
#[derive(Default)]
pub(crate) struct Counts {
    /// Runs without a harness failure, which could have hidden either result.
    pub(crate) trials: u64,
    pub(crate) same_verdict: u64,
    pub(crate) same_anomaly: u64,
    /// In virtual time: where each run parts from the original, if it does.
    pub(crate) partings: Vec<Option<Parting>>,
    /// What a run that does not part has in common with the original, as a clause.
    pub(crate) compared: &'static str,
    /// If the original failed, and the programs are no longer the same.
    pub(crate) fix: Option<Fix>,
}

/// Repeats a run: by default once, or as often as it takes to test a [fix]. `finished` is called with the number and the result of each repetition.
pub(crate) fn replay(
    run: &Path,
    times: Option<u64>,
    runs_dir: &Path,
    finished: &dyn Fn(u64, &FinishedRun),
) -> Result<(Option<Original>, Counts, Vec<FinishedRun>), Failure> {
    // `latest` will soon point to another run.
    let run = run.canonicalize().with_context(|| format!("`{}`", run.display()));
    let run = run.map_err(Failure::Usage)?;
    let changed = fix::changed_programs(&run);
    // Its events survive a rebuild.
    let run = super::small_run::find(&run)
        .filter(|_| !changed.is_empty())
        .unwrap_or(run);
    let (plan, source) = stored_plan::read(&run).map_err(Failure::Usage)?;
    subprocess::use_environment_of(&run).map_err(Failure::Usage)?;
    let original = Original::read(&run).map_err(Failure::Usage)?;
    let was_invalid = original.as_ref().is_some_and(|it| it.verdict == Verdict::Invalid);
    let job = Job {
        source,
        once: true,
        // Each is compared with the original instead, for which its messages must stay.
        keep_data: plan.virtual_time,
        is_confirmed: was_invalid,
        ..Job::default()
    };
    crate::plan::data_loss::check(&plan).map_err(Failure::Usage)?;
    let timeout = subprocess::run_timeout(&plan);
    let (mut counts, mut runs) = (Counts::default(), Vec::new());
    counts.compared = exact_replay::what_was_compared(&run, &plan);
    counts.fix = (was_invalid && !changed.is_empty()).then(|| Fix::new(&run, &plan, changed));
    for number in 1..=times.unwrap_or(u64::MAX) {
        let outcome = match counts.fix.is_some() && number > 1 {
            false => subprocess::run_job(&job, timeout, runs_dir, &|| false),
            true => {
                let other = Plan::of(RunRequest {
                    seed: Some(plan.seed ^ (number << 16)),
                    ..plan.to_request()
                })?;
                let job = Job {
                    is_confirmed: true,
                    ..Job::default()
                };
                subprocess::run(&other, runs_dir, job, timeout, &|| false)
            }
        };
        // The hunt that has found a crash at the start has seen the target start.
        let outcome = outcome.and_then(|it| {
            match was_invalid && !failed_start::has_started(&run) && failed_start::is_crash(&it.run_dir) {
                true => failed_start::count(&it.run_dir, &plan).map(|summary| FinishedRun { summary, ..it }),
                false => Ok(it),
            }
        });
        let outcome = outcome.unwrap_or_else(|error| FinishedRun {
            run_dir: PathBuf::new(),
            summary: crate::verdict::fail(Summary::default(), &error),
        });
        let is_trial = outcome.verdict != Verdict::HarnessFailure;
        counts.trials += u64::from(is_trial);
        if let Some(original) = &original {
            counts.same_verdict += u64::from(is_trial && original.verdict == outcome.verdict);
            // A run whose verdict is withheld has anomalies too.
            let names = Vec::from_iter(outcome.anomalies().filter(|_| is_trial).map(|it| it.name.clone()));
            counts.same_anomaly += u64::from(original.comes_again_in(&names));
            if plan.virtual_time && is_trial && (counts.fix.is_none() || number == 1) {
                counts
                    .partings
                    .push(exact_replay::parting(&run, &outcome.run_dir)?);
            }
        }
        // No checksum covers the libraries of an interpreter.
        if was_invalid
            && number == 1
            && outcome.verdict < Verdict::Unknown
            && counts.partings.iter().any(Option::is_some)
        {
            counts
                .fix
                .get_or_insert_with(|| Fix::new(&run, &plan, Default::default()));
        }
        counts.fix.iter_mut().for_each(|it| it.count(&outcome));
        finished(number, &outcome);
        runs.push(outcome);
        if times.is_none() && (!is_trial || counts.fix.as_ref().is_none_or(|it| it.is_done(&plan, number))) {
            break;
        }
    }
    Ok((original, counts, runs))
}
