//! The control of a definition: its workload with one client that goes from node to node, so that every answer is known. It runs
//! without a fault, and then with each thing that an operator does to a healthy cluster. What fails even then may be a mistake in the
//! definition. `check-target` makes all these trials, and a violation gets those that can explain it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use partita_checker::findings::Fate;
use partita_checker::{AnomalyKind, Verdict};
use partita_history::{FaultOutcome, FaultPhase, History, Outcome, Value, object, printable};
use partita_reports::Report;
use partita_stored_run::evidence::Doubt;
use partita_stored_run::{CheckKind, FaultCount, Run};

use super::clients::{CALLS, Calls};
use super::job::Job;
use super::subprocess;
use crate::judge::lagging_reads;
use crate::judge::violations;
use crate::os::files;
use crate::plan::{Load, OnViolation, Plan};
use crate::text::console::shortened;
use crate::triage::trigger::{Need, STOP, with_milder};

/// The folder of a control that has failed, in that of its run or hunt.
pub(crate) const FOLDER: &str = "control";
/// Enough for a few hundred items, which is more than a page has.
const LOAD_MS: u64 = 1_500;
const RATE: f64 = 300.0;
/// A call is never right only if it was wrong so often.
const CALLS_MIN: u64 = 10;

/// When the fault of a trial comes, and how long it lasts.
const FAULT_AT_MS: u64 = 1_000;
const FAULT_MS: u64 = 500;

/// One run of a control.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trial {
    /// Its name and its shapes, of which the first possible one is used.
    fault: Option<(&'static str, &'static [&'static str])>,
    /// The words that follow "with one client and".
    pub(crate) what: &'static str,
    /// The part of the definition that it tries.
    tries: &'static str,
}

pub(crate) const NO_FAULT: Trial = Trial {
    fault: None,
    what: "no fault",
    tries: "a call, a node or its status",
};
const TRIALS: [Trial; 6] = [
    NO_FAULT,
    Trial {
        fault: Some((STOP, &["all", "one"])),
        what: "a clean restart",
        tries: "a node's start or its status",
    },
    Trial {
        fault: Some((STOP, &["follower"])),
        what: "a clean restart of a follower",
        tries: "a node's start or its status",
    },
    Trial {
        fault: Some(("snapshot", &["all", "one"])),
        what: "a snapshot",
        tries: "that change",
    },
    Trial {
        fault: Some(("transfer", &["any"])),
        what: "a transfer of the leadership",
        tries: "that change",
    },
    Trial {
        fault: Some(("membership", &["follower", "one"])),
        what: "a replaced member",
        tries: "that change or the joining node",
    },
];

/// What went wrong in a control.
#[derive(Clone, Debug)]
pub(crate) struct Failed {
    trial: Trial,
    checks: Vec<CheckKind>,
    pub(crate) run: PathBuf,
    /// Its violation, and the last request and response of each call.
    pub(crate) shown: String,
    /// Whether nothing that was written was ever read.
    pub(crate) is_never_right: bool,
    /// Whether that is only a node that lags.
    pub(crate) is_lag: bool,
    /// What to write into the definition if the system is meant to behave so.
    cure: Option<&'static str>,
}

/// How a trial has ended.
pub(crate) enum Ending {
    /// With what the check of the trace has said, if there is one.
    Passed(Option<String>),
    Failed(Failed),
    /// Its nodes did not start, for this reason.
    NoStart(String),
    /// The trial has shown nothing, for this reason.
    Open(String),
}

/// Whether a mistake in a definition can make this check fail.
fn may_explain(check: CheckKind) -> bool {
    use CheckKind::*;
    matches!(
        check,
        Linearizability | Other | Consensus | Replicas | Members | Leaders | Processes | Recovery | Logs
    )
}

/// Whether a wrongly described call can.
fn is_of_data(check: CheckKind) -> bool {
    check.is_of_history() || check == CheckKind::Replicas
}

/// Test cases have one client anyway, and SQL has known answers of its own.
fn applies(plan: &Plan) -> bool {
    partita_targets::is_definition(plan.target_as_named())
        && plan.placement.is_local()
        && plan.load() == Load::Clients
}

/// The trials that the system promises to survive, and that its definition has the means for.
pub(crate) fn trials(plan: &Plan) -> impl Iterator<Item = Trial> {
    TRIALS
        .into_iter()
        .filter(|it| applies(plan) && it.plan(plan).is_some())
}

/// Whether a mistake in the definition could explain that these checks have failed.
pub(crate) fn is_wanted(plan: &Plan, checks: &[CheckKind]) -> bool {
    applies(plan) && checks.iter().any(|&it| may_explain(it))
}

/// The milder forms of this plan that fail as these checks did. Each trial is made only when it is asked for.
pub(crate) fn failures(
    plan: &Plan,
    checks: &[CheckKind],
    directory: &Path,
    is_cancelled: &dyn Fn() -> bool,
) -> impl Iterator<Item = Failed> {
    let had = with_milder(&plan.widest_trigger());
    trials(plan)
        .filter(move |it| {
            it.fault
                .is_none_or(|(name, _)| had.contains(&Need::Fault(name.into())))
        })
        .filter_map(move |it| it.failure(plan, &directory.join(FOLDER), is_cancelled))
        .filter(|failed| failed.checks.iter().any(|it| checks.contains(it)))
}

impl Trial {
    /// Returns `None` if it passed, came to no result, or does not apply.
    pub(crate) fn failure(
        self,
        plan: &Plan,
        folder: &Path,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Option<Failed> {
        match (applies(plan) && !is_cancelled()).then(|| self.run(plan, folder, is_cancelled))? {
            Ending::Failed(failed) => Some(failed),
            // A control only ever adds a doubt, so whatever keeps it from running leaves the verdict as it is.
            Ending::Passed(_) | Ending::NoStart(_) | Ending::Open(_) => None,
        }
    }

    /// The trial replaces all that `folder` holds.
    pub(crate) fn run(self, plan: &Plan, folder: &Path, is_cancelled: &dyn Fn() -> bool) -> Ending {
        let _ = partita_stored_run::remove_scratch(folder);
        let ending = self
            .attempt(plan, folder, is_cancelled)
            .unwrap_or_else(|it| Ending::Open(format!("{it:#}")));
        if matches!(ending, Ending::Passed(_)) || is_cancelled() {
            let _ = partita_stored_run::remove_scratch(folder);
        }
        ending
    }

    fn plan(self, plan: &Plan) -> Option<Plan> {
        let calm = plan.varied(|it| {
            (it.nemesis, it.faults, it.schedule, it.schedule_file, it.left_out) = Default::default();
            (
                it.nemesis_flip_flop,
                it.nemesis_interval_ms,
                it.virtual_time,
                it.requests,
            ) = Default::default();
            (it.concurrency, it.rate, it.time_limit_ms) = (Some(1), Some(RATE), Some(LOAD_MS));
            // Other keys would be overwritten before anybody sees that they were lost.
            it.cold_keys *= u32::from(self.fault.is_some());
            it.on_violation = OnViolation::default();
        });
        let calm = calm.ok()?;
        let Some((name, shapes)) = self.fault else {
            return Some(calm);
        };
        let may_lose_all = plan.is_unpromised("kill") || !plan.target.facts().is_durable;
        if plan.is_unpromised(name) || name == STOP && may_lose_all {
            return None;
        }
        let mut shapes = shapes.iter().filter(|shape| !plan.rules_out(name, shape));
        shapes.find_map(|shape| {
            let table = format!("faults = ['{name}:{shape}']\nat_ms = {FAULT_AT_MS}\nfor_ms = {FAULT_MS}");
            let table = toml::from_str(&table).ok()?;
            calm.varied(|it| (it.schedule, it.time_limit_ms) = (vec![table], Some(FAULT_AT_MS + LOAD_MS)))
                .ok()
        })
    }

    fn attempt(self, plan: &Plan, folder: &Path, is_cancelled: &dyn Fn() -> bool) -> anyhow::Result<Ending> {
        let (control, facts) = (
            self.plan(plan).context("it can't be planned")?,
            plan.target.facts(),
        );
        // A cluster that does not recover is given its time more than once.
        let time = facts.start_limit + 4 * facts.recovery_limit + Duration::from_millis(LOAD_MS);
        let job = Job {
            is_control: true,
            ..Job::default()
        };
        let outcome = subprocess::run(&control, folder, job, time, is_cancelled)?;
        let checks = Vec::from_iter(
            outcome
                .checks_with(Verdict::Invalid)
                .filter(|&it| may_explain(it)),
        );
        if outcome.verdict == Verdict::HarnessFailure && outcome.time_zero_us.is_none() {
            return Ok(Ending::NoStart(outcome.summary.reason));
        }
        // A failed assertion, for example, casts no doubt on the definition, but is no pass either.
        let has_other_violation = outcome.verdict == Verdict::Invalid && checks.is_empty();
        if has_other_violation || [Verdict::HarnessFailure, Verdict::Unknown].contains(&outcome.verdict) {
            return Ok(Ending::Open(outcome.summary.reason));
        }
        let of_trace = outcome
            .checks
            .iter()
            .find(|it| facts.writes_trace && CheckKind::of(it) == CheckKind::Consensus);
        if let Some(unread) = of_trace.filter(|it| it.verdict == Verdict::NotExercised) {
            let (checks, shown) = (vec![CheckKind::Consensus], unread.reason.clone());
            return Ok(Ending::Failed(Failed {
                trial: self,
                checks,
                run: outcome.run_dir.clone(),
                shown,
                is_never_right: false,
                is_lag: false,
                cure: None,
            }));
        }
        if checks.is_empty() {
            let took = |name| {
                outcome
                    .faults
                    .get(name)
                    .is_some_and(|it: &FaultCount| it.took > 0)
            };
            return Ok(match self.fault.is_none_or(|it| took(it.0)) {
                true if outcome.operations.values().all(|it| it.ok == 0) => {
                    Ending::Open(outcome.reason.clone())
                }
                true => Ending::Passed(of_trace.map(|it| it.reason.clone())),
                false => {
                    Ending::Open(why_unconfirmed(&outcome.run_dir).unwrap_or_else(|| outcome.reason.clone()))
                }
            });
        }
        let run = partita_stored_run::load(&outcome.run_dir)?;
        let mut calls: Calls = files::read_json(&outcome.run_dir.join(CALLS))?;
        let is_of_calls = self.fault.is_none() && checks.iter().any(|&it| is_of_data(it));
        calls.retain(|_, _| is_of_calls);
        let calls = calls
            .iter()
            .map(|(f, (sent, answered))| format!(" The last `{f}` sent `{sent:.200}` and got `{answered}`."));
        let first = violations::of(&run.directory, &run.summary, "")
            .into_iter()
            .next();
        let story = first.as_ref().map_or(&outcome.reason, |it| &it.story);
        // Further lines quote the control's own files.
        let story = story.lines().next().unwrap_or_default();
        let shown = format!(
            "{}{}",
            shortened(&format!("{}.", story.trim_end_matches('.')), 400),
            String::from_iter(calls)
        );
        let of_model = run.summary.model_check().filter(|_| facts.definition.is_some());
        let lag = of_model.and_then(|it| lagging_reads::node(it, &run.history).map(lagging_reads::sentence));
        let lag = lag.or_else(|| {
            let node = lagging_reads::node_after_fault(of_model?, &run.history)?;
            Some(lagging_reads::sentence_after(
                node,
                self.fault.map(|_| self.what)?,
            ))
        });
        let has_read_nothing =
            object::find(plan.workload.object()).is_some() && reads(&run.history) == Some(false);
        Ok(Ending::Failed(Failed {
            trial: self,
            cure: cure(&control, &checks, &run),
            checks,
            run: outcome.run_dir.clone(),
            shown: printable(lag.as_ref().unwrap_or(&shown)).into_owned(),
            is_lag: lag.is_some(),
            is_never_right: is_of_calls && (has_lost_all(&run) || has_read_nothing),
        }))
    }
}

/// For a control with this plan, in whose run these checks have failed.
fn cure(control: &Plan, checks: &[CheckKind], run: &Run) -> Option<&'static str> {
    let stop = control.faults_of((STOP, None)).next()?;
    let mut anomalies = run.summary.checks.iter().flat_map(|it| &it.anomalies);
    if anomalies.any(|it| it.kind() != AnomalyKind::StaleRead) && checks.iter().any(|it| it.is_of_history()) {
        return Some(
            "if it need not keep its data, write without_faults = [\"crashes\", \"stop\"] under [run]",
        );
    }
    (stop.shape == "all" && control.nodes.len() > 1 && checks.contains(&CheckKind::Recovery)).then_some(
        "if it needs an operator after all nodes were down, give [cluster] after_lost_majority, or write \
         without_faults = [\"kill:majority\"] under [run]",
    )
}

fn why_unconfirmed(run: &Path) -> Option<String> {
    let mut faults = partita_stored_run::history(run).ok()??.faults.into_iter();
    let injected = faults.find(|it| it.value.phase == FaultPhase::Injected)?.value;
    let how = match injected.outcome {
        Some(FaultOutcome::Skipped) => "it was skipped",
        _ => "it did not go as planned",
    };
    Some(format!("{how}: {:.400}", injected.evidence))
}

/// Whether as many items are lost as some function has written, and none was found.
fn has_lost_all(run: &Run) -> bool {
    Report::of(run).all_findings().any(|findings| {
        let lost = findings.count(Fate::is_loss) as u64;
        lost >= CALLS_MIN
            && lost == findings.count(|_| true) as u64
            && run.summary.operations.values().any(|it| it.ok == lost)
    })
}

/// Whether a `read` ever returned anything; `None` if there were too few to tell.
fn reads(history: &History) -> Option<bool> {
    let reads = || {
        history
            .operations()
            .filter(|it| it.f == "read" && it.outcome == Outcome::Ok)
    };
    let is_nothing =
        |value: &Value| value.is_null() || matches!(value, Value::List(items) if items.is_empty());
    let has_read = reads().any(|it| !is_nothing(it.output));
    (has_read || reads().count() as u64 >= CALLS_MIN).then_some(has_read)
}

impl Failed {
    /// The words that follow "it fails".
    pub(crate) fn suspects(&self) -> String {
        let Trial { what, tries, .. } = self.trial;
        if self.is_lag {
            return format!("with one client and {what}");
        }
        let cure = self.cure.map_or_else(String::new, |it| format!(" ({it})"));
        let suspect = match self.checks[..] {
            [CheckKind::Consensus] => "the nodes report their steps".into(),
            _ => format!("the definition describes {tries}"),
        };
        format!(
            "with one client and {what}, so either {suspect} wrongly, or the system is wrong even then{cure}"
        )
    }

    /// What it means for the violation of the run in this directory.
    pub(crate) fn doubt(self, run: &Path) -> Doubt {
        let has_read =
            || matches!(partita_stored_run::history(run), Ok(Some(it)) if reads(&it) == Some(true));
        match self.is_never_right && !has_read() {
            true => Doubt::NeverRight(
                Vec::from_iter(self.checks.into_iter().filter(|&it| is_of_data(it))),
                self.shown,
            ),
            false => Doubt::FailsAlone {
                suspects: self.suspects(),
                checks: self.checks,
                shown: self.shown,
            },
        }
    }
}
