//! If the script of an application finds fault with the final reads, they are repeated for a while.
//!
//! The repeated reads stay out of the history, since a script may count on getting each final read once. So they can show that
//! an alarm came too early, but can't make a pass.

use std::collections::BTreeMap;
use std::time::Duration;

use partita_checker::{Anomaly, Check, Verdict};
use partita_history::{History, OpId, Outcome, Value};
use partita_stored_run::evidence::Settling;
use partita_targets::Request;
use tokio::time::{Instant, sleep};

use super::settling;
use crate::judge::checker_budget::until;
use crate::judge::late_work::Trial;
use crate::run::clients::prefixed;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;
use crate::run::observe::recorder::read_history;
use crate::script;

/// How long servers without a worker get, unless their recovery limit is far shorter. Shrinking repeats this wait.
const WITHOUT_WORKER: Duration = Duration::from_secs(30);

/// How long an application gets after `settle` has succeeded. Its steps may overlook work, such as the jobs in progress.
const AFTER_SETTLING: Duration = Duration::from_secs(3);

/// Returns `None` if waiting can't change the verdict. `process` is a number that no client has had.
pub(super) async fn read_again(
    run: &RunContext<'_>,
    live: &LiveCluster,
    began_ns: u64,
    process: u64,
    has_settled: bool,
) -> anyhow::Result<Option<Settling>> {
    let (plan, factory) = (run.plan, &live.clients.factory);
    if !plan.target.facts().works_in_background || !script::is_path(plan.models[0].name) {
        return Ok(None);
    }
    let history = read_history(&run.directory)?;
    let wait = if has_settled {
        AFTER_SETTLING
    } else {
        how_long(run, live)
    };
    let options = plan.checking().options();
    let in_time = until(wait.saturating_add(Duration::from_millis(plan.checker_time_ms)));
    let stop = || !in_time();
    let model = script::with_key_prefix(plan.models[0], &factory.prefix);
    let trial = Trial::new(Check::new(&history, model, &options), began_ns, &stop);
    let reads = history.operations().enumerate().skip(trial.first_final);
    let reads = Vec::from_iter(reads.filter(|(_, it)| it.outcome == Outcome::Ok));
    let count = |history: History| match trial.findings_in(&history) {
        Some((anomalies, _)) => Some(anomalies.len()),
        // The work has come, and another part of the check has seen too little.
        None => (trial.verdict(Some(history)) == Some(Verdict::NotExercised)).then_some(0),
    };
    // Beside a duplicate, late work must not be reported as a second bug.
    let is_in_doubt = |found: &[Anomaly]| {
        let certain = trial.certain();
        found
            .iter()
            .any(|it| certain.iter().all(|other| other.name != it.name))
    };
    let found = if reads.is_empty() {
        None
    } else {
        trial.findings_in(&history)
    };
    let Some((found, _)) = found.filter(|(found, _)| !found.is_empty() && is_in_doubt(found)) else {
        return Ok(None);
    };
    run.progress.phase("settling");
    let _lap = run.times.lap("settling");
    let mut results: BTreeMap<OpId, Value> = reads.iter().map(|(id, it)| (*id, it.output.clone())).collect();
    let (began, mut client) = (Instant::now(), factory.create(0, process, factory.final_timeout)?);
    let mut process = process;
    while began.elapsed() < wait {
        if run.progress.is_interrupted() {
            return Ok(Some(Settling::Pending {
                waited: began.elapsed(),
                last: "the run was interrupted".into(),
                restart: None,
            }));
        }
        sleep(settling::pause(began.elapsed())).await;
        let before = results.clone();
        for (id, read) in &reads {
            client.ready().await;
            let key = read.key.map(|key| prefixed(&factory.prefix, key));
            let request = Request {
                f: read.f,
                key: key.as_deref(),
                value: read.input,
            };
            let completion = client.perform(request).await;
            if completion.outcome == Outcome::Ok {
                results.insert(*id, completion.value);
            } else {
                process += 1;
                client = factory.create(
                    process as usize % factory.homes.len(),
                    process,
                    factory.final_timeout,
                )?;
            }
        }
        let later = || trial.changed(|id, _| Some((Outcome::Ok, results.get(&id)?.clone())));
        if results != before && later().and_then(count).is_some_and(|now| now < found.len()) {
            return Ok(Some(Settling::ReadTooEarly(began.elapsed())));
        }
    }
    Ok((!has_settled).then(|| Settling::StillMissing(began.elapsed())))
}

/// A program without a port works in the background, probably off a queue with its timers.
fn how_long(run: &RunContext<'_>, live: &LiveCluster) -> Duration {
    let facts = run.plan.target.facts();
    let least = WITHOUT_WORKER.clamp(facts.recovery_limit, settling::patience(run.plan, true));
    match facts.roles.iter().any(|role| !role.has_port && !role.is_job()) {
        true => least.max(settling::patience(
            run.plan,
            live.recorder.counts().faults_took > 0,
        )),
        false => least,
    }
}
