//! Finds the smallest plan that still fails: the fewest faults, nodes, clients and operations, and the shortest time.
//!
//! Real processes don't repeat exactly, so a smaller plan is tried several times, and counts as failing if it has a violation
//! once. The final plan is run more often, to estimate how often it fails.
//!
//! - [`fn@shrink`]: the search. [`exact`]: how it goes in virtual time, where runs do repeat.
//! - [`plan_reductions`]: how a plan is made smaller. [`time_budget`]: which runs there is time for.
//! - [`history`], [`transactions`]: shrink a recorded history instead. [`build_subhistory`]: some operations of a history.

pub(crate) mod build_subhistory;
mod exact;
pub(crate) mod history;
mod plan_reductions;
mod time_budget;
mod transactions;

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use partita_checker::Verdict;
use partita_history::printable;
use partita_nemesis::fault::Failpoint;

pub(crate) use self::plan_reductions::suspects;
pub(crate) use self::time_budget::TimeBudget;
use crate::console::json_result;
use crate::files;
use crate::own_executable::command;
use crate::plan::{OnViolation, Plan, RunRequest, failpoints};
use crate::run_subprocess::{self, Outcome};
use crate::statistics::wilson;
use crate::verdict::{CheckKind, EndReason};

const SMALL_PLAN: &str = "small-plan.toml";
const REPEATS: &str = "repeats.json";

/// How a plan is tried.
pub(crate) struct Trials {
    /// The directory of the run that failed. It gets the smallest plan and the rates, for a bug report.
    pub(crate) original: PathBuf,
    /// The checks that found its violation.
    pub(crate) failed: Vec<CheckKind>,
    /// Where to create run directories.
    pub(crate) runs_dir: PathBuf,
    /// How often to try a smaller plan before it counts as passing.
    pub(crate) tries: u64,
    /// How often to run the final plan.
    pub(crate) final_runs: u64,
    pub(crate) budget: TimeBudget,
    /// Where the smallest plan so far is kept, so that it is there however the search ends.
    pub(crate) file: PathBuf,
    /// Whether to end as soon as possible.
    pub(crate) is_interrupted: Box<dyn Fn() -> bool>,
}

/// The smallest plan found.
pub(crate) struct Shrunk {
    pub(crate) plan: Plan,
    /// How often it failed the same way.
    pub(crate) hits: u64,
    /// The number of runs of the final plan, which were not part of the search.
    pub(crate) runs: u64,
}

/// A progress message.
pub(crate) enum Progress<'a> {
    /// All runs that follow take at most this long.
    Begins(Duration),
    /// A smaller plan was tried: the change, and the try at which it failed the same way, if it did.
    Tried(&'a str, Option<u64>),
    /// A plan was run once more: which, the number, the total, and whether it failed.
    Again(&'a str, u64, u64, bool),
    /// The time for the search is over.
    OutOfTime,
    /// A run ended without a verdict.
    Broke(&'a anyhow::Error),
}

impl fmt::Display for Progress<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Progress::Begins(time) => {
                let time = humantime::format_duration(*time);
                write!(
                    f,
                    "repeating and shrinking take at most {time}; Ctrl-C keeps the smallest plan so far"
                )
            }
            Progress::Tried(what, Some(number)) => write!(f, "{what}: fails the same way, at try {number}"),
            Progress::Tried(what, None) => write!(f, "{what}: does not fail"),
            Progress::Again(what, number, of, failed) => {
                let fails = if *failed { "fails" } else { "does not fail" };
                write!(f, "{what}, run {number} of {of}: {fails}")
            }
            Progress::Broke(error) => {
                write!(f, "a run broke, which ends the search: {error:#}")
            }
            Progress::OutOfTime => write!(f, "out of time: the result is the smallest plan found so far"),
        }
    }
}

impl Shrunk {
    /// The probability that a run fails the same way: a 95 % confidence interval.
    pub(crate) fn interval(&self) -> (f64, f64) {
        wilson(self.hits, self.runs)
    }

    /// For a program.
    pub(crate) fn json(&self, before: &Plan, file: &Path) -> serde_json::Value {
        let size = |plan: &Plan| {
            let mut size = serde_json::json!({
                "faults": plan.faults.len(),
                "nodes": plan.nodes.len(),
                "concurrency": plan.concurrency,
                "rate": plan.rate,
                "time_limit_ms": plan.time_limit_ms,
            });
            if let Some(requests) = &plan.requests {
                size["requests"] = requests.len().into();
            }
            size
        };
        let members = serde_json::json!({
            "before": size(before),
            "after": size(&self.plan),
            "hits": self.hits,
            "runs": self.runs,
            "interval": self.interval(),
            "file": file,
            "command": command(&["run".into(), "--plan".into(), file.display().to_string()]),
        });
        json_result(Verdict::Invalid, members)
    }
}

/// What came of one run.
enum Tried {
    /// In the same way, by what happened in this many milliseconds; with its directory.
    Fails(u64, PathBuf),
    Passes,
    /// It was not begun, or was cut short.
    NoTime,
}

impl Trials {
    /// Runs the plan once, if that fits in before `end` of the budget.
    fn run(&self, plan: &Plan, end: Duration) -> anyhow::Result<Tried> {
        let (load, began) = (Duration::from_millis(plan.time_limit_ms), Instant::now());
        if (self.is_interrupted)() || !self.budget.allows(load, end) {
            return Ok(Tried::NoTime);
        }
        let outcome = run_subprocess::run(plan, &self.runs_dir, &[], self.budget.left(), &|| {
            self.budget.is_overdrawn()
        });
        if self.budget.is_overdrawn() {
            return Ok(Tried::NoTime);
        }
        self.budget.record(load, began.elapsed());
        let outcome = outcome?;
        Ok(match violated_ms(&outcome, &self.failed)? {
            Some(detected) => Tried::Fails(
                caused_ms(&outcome, plan.time_limit_ms).unwrap_or(detected),
                outcome.run_dir,
            ),
            None => Tried::Passes,
        })
    }

    /// Keeps a plan as the smallest so far.
    pub(crate) fn save(&self, plan: &Plan) -> anyhow::Result<()> {
        let text = toml::to_string(plan).context("can't write the plan as TOML")?;
        // The run may be somebody else's, and read-only.
        let _ = files::write(&self.original, SMALL_PLAN, &text);
        files::save(&self.file, text)
    }

    /// Notes in the run's directory how often the `original` or the `small` plan failed.
    pub(crate) fn record_rate(&self, plan: &str, hits: u64, runs: u64) {
        let mut rates: serde_json::Map<_, _> =
            files::read_json(&self.original.join(REPEATS)).unwrap_or_default();
        rates.insert(plan.into(), serde_json::json!({"hits": hits, "runs": runs}));
        let _ = files::write(
            &self.original,
            REPEATS,
            &serde_json::Value::from(rates).to_string(),
        );
    }
}

/// When the last operation of an anomaly began in the load, if the run did not stop there: only the final reads showed it, as
/// with a lost write, or only a check of the complete history.
fn caused_ms(outcome: &Outcome, load_ms: u64) -> Option<u64> {
    let last = |anomaly: &run_subprocess::Anomaly| {
        let times = anomaly.involved.iter().map(|it| it.invoked_ns / 1_000_000);
        let went_on = outcome.ended == EndReason::TimeLimit || times.clone().any(|time| time >= load_ms);
        times.filter(|&time| went_on && time < load_ms).max()
    };
    last(outcome.anomalies.first()?)
}

struct Search<'a> {
    trials: &'a Trials,
    report: &'a dyn Fn(Progress<'_>),
    best: Plan,
    /// The directory of its run, if it has had one.
    best_run: Option<PathBuf>,
    /// How much of its load the best plan needed for its violation, in milliseconds.
    violated_ms: u64,
    /// Whether [`Progress::OutOfTime`] was reported.
    reported_late: bool,
    /// Whether any run has passed.
    has_tried: bool,
}

/// Searches for a smaller plan that fails the same way; none if the plan itself does not fail again. A run that breaks
/// ends the search, and the smallest plan found until then is the result.
///
/// # Errors
/// When a run ends without a verdict before the plan has failed again.
pub(crate) fn shrink(
    plan: &Plan,
    trials: &Trials,
    report: &dyn Fn(Progress<'_>),
) -> anyhow::Result<Option<Shrunk>> {
    let mut search = Search {
        trials,
        report,
        best: plan.clone(),
        best_run: None,
        violated_ms: plan.time_limit_ms,
        reported_late: false,
        has_tried: false,
    };
    let first = RunRequest {
        on_violation: OnViolation::Stop,
        ..plan.to_request()
    };
    let first = Plan::of(first)?;
    trials.save(&first)?;
    trials.record_rate("small", 0, 0);
    if !search.one_crash()? && !search.improves("the run as it was", first)? {
        // Without a try, nothing speaks against the original.
        return Ok((!search.has_tried).then_some(Shrunk {
            plan: search.best,
            hits: 0,
            runs: 0,
        }));
    }
    let (searched, final_runs) = match plan.virtual_time {
        true => (search.search_exactly(), 1),
        false => (search.search(), trials.final_runs),
    };
    if let Err(error) = searched {
        report(Progress::Broke(&error));
    }
    let (hits, runs) = repeat(
        &search.best,
        "final plan",
        final_runs,
        trials.budget.total,
        trials,
        report,
    );
    trials.record_rate("small", hits, runs);
    Ok(Some(Shrunk {
        plan: search.best,
        hits,
        runs,
    }))
}

/// Runs a plan this many times, unless a run breaks or would outlast `end` of the budget. Returns how often it failed the same
/// way, and out of how many runs.
pub(crate) fn repeat(
    plan: &Plan,
    what: &str,
    times: u64,
    end: Duration,
    trials: &Trials,
    report: &dyn Fn(Progress<'_>),
) -> (u64, u64) {
    let (mut hits, mut runs) = (0, 0);
    for number in 1..=times {
        match trials.run(plan, end) {
            Ok(Tried::NoTime) => break,
            Ok(tried) => {
                let fails = matches!(tried, Tried::Fails(..));
                runs += 1;
                hits += u64::from(fails);
                report(Progress::Again(what, number, times, fails));
            }
            Err(error) => {
                report(Progress::Broke(&error));
                break;
            }
        }
    }
    (hits, runs)
}

/// When the violation was detected, in milliseconds, if a run failed the same way.
///
/// One bug has many names, which depend on who sees it first: a lost write may be a stale read the next time, replicas that differ,
/// or a node that exits. So any violation counts. Only what a busy machine or a smaller load can cause must also be among the
/// checks that `failed` at first.
fn violated_ms(outcome: &Outcome, failed: &[CheckKind]) -> anyhow::Result<Option<u64>> {
    // A run that broke is no evidence that the plan passes.
    if outcome.verdict == Verdict::HarnessFailure {
        bail!("the harness failed: {}", outcome.reason);
    }
    use CheckKind::{Availability, MedianLatency, Messages, Recovery, StableLatency};
    let is_incidental =
        |check| [Recovery, Availability, Messages, MedianLatency, StableLatency].contains(&check);
    let counts = |check| failed.contains(&check) || !is_incidental(check);
    let alike = outcome.verdict == Verdict::Invalid
        && (!outcome.anomalies.is_empty() || outcome.failed().any(counts));
    if !alike && outcome.ended == EndReason::Interrupted {
        bail!("it was interrupted");
    }
    Ok(alike.then_some(outcome.duration_ms))
}

impl Search<'_> {
    /// Tries each kind of change in turn.
    fn search(&mut self) -> anyhow::Result<()> {
        let violated_ms = self.violated_ms;
        self.change("less time", |plan| plan_reductions::end_after(plan, violated_ms))?;
        self.leave_out_faults()?;
        self.fewer_restarts()?;
        // With fewer nodes, a pair of twins can break a correct protocol too, and a role may lack what it needs.
        let may_resize = !self.best.has_twins() && self.best.target.facts().roles.is_empty();
        for nodes in [3, 4].into_iter().filter(|_| may_resize) {
            if self.best.nodes.len() > nodes
                && self.change(&format!("{nodes} nodes"), |plan| {
                    plan_reductions::with_nodes(plan, nodes)
                })?
            {
                break;
            }
        }
        while self.best.concurrency > 1
            && self.change(&format!("half of {} clients", self.best.concurrency), |plan| {
                plan.concurrency = plan.concurrency.map(|clients| clients.div_ceil(2))
            })?
        {}
        while self.best.rate > plan_reductions::RATE_MIN
            && self.change(
                &format!("half of {:.0} operations per second", self.best.rate),
                plan_reductions::halve_rate,
            )?
        {}
        // The violation may now come earlier.
        let violated_ms = self.violated_ms;
        self.change("less time", |plan| plan_reductions::end_after(plan, violated_ms))?;
        Ok(())
    }

    /// Tries the last crashes at failpoints, each alone. A search makes dozens, and the violation follows its cause at once.
    fn one_crash(&mut self) -> anyhow::Result<bool> {
        let all = self.best.faults.len();
        for at in suspects(&self.best) {
            let what = format!("only fault {} of {all}", at + 1);
            if self.change(&what, |plan| plan_reductions::alone(plan, at))? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Leaves out crashes during restarts.
    fn fewer_restarts(&mut self) -> anyhow::Result<()> {
        for at in 0..self.best.faults.len() {
            let settings = self.best.faults[at].settings.clone();
            for part in Failpoint::of(&settings).map(|it| it.parts()).unwrap_or_default() {
                let what = format!("only `{}`", printable(&part.to_string()));
                if self.change(&what, |plan| {
                    plan.faults[at].settings = failpoints::with(&settings, part.to_string())
                })? {
                    break;
                }
            }
        }
        Ok(())
    }

    fn change(&mut self, what: &str, change: impl FnOnce(&mut RunRequest)) -> anyhow::Result<bool> {
        let mut candidate = self.best.to_request();
        change(&mut candidate);
        candidate.name_faults();
        if candidate == self.best.to_request() {
            return Ok(false);
        }
        // Some changes are not possible, such as fewer nodes than the shape of a fault needs.
        let Ok(candidate) = Plan::of(candidate) else {
            return Ok(false);
        };
        self.improves(what, candidate)
    }

    fn leave_out_faults(&mut self) -> anyhow::Result<()> {
        self.leave_out("fault", |plan| Some(&mut plan.faults))
    }

    /// Removes items from a list of the plan, larger groups first (delta debugging).
    fn leave_out<T>(
        &mut self,
        item: &str,
        list: fn(&mut RunRequest) -> Option<&mut Vec<T>>,
    ) -> anyhow::Result<()> {
        let length = |plan: &Plan| list(&mut plan.to_request()).map_or(0, |list| list.len());
        let mut size = length(&self.best);
        while size > 0 {
            let mut start = 0;
            while start < length(&self.best) {
                let end = length(&self.best).min(start + size);
                let what = match (end - start, length(&self.best)) {
                    (some, all) if some == all => format!("without any {item}"),
                    (1, all) => format!("without {item} {end} of {all}"),
                    (_, all) => format!("without {item}s {} to {end} of {all}", start + 1),
                };
                if !self.change(&what, |plan| drop(list(plan).map(|list| list.drain(start..end))))? {
                    start += size;
                }
            }
            size /= 2;
        }
        Ok(())
    }

    /// Does it fail the same way within the tries? Then it is the best so far.
    fn improves(&mut self, what: &str, candidate: Plan) -> anyhow::Result<bool> {
        let tries = if candidate.virtual_time {
            1
        } else {
            self.trials.tries
        };
        for number in 1..=tries {
            let end = self.trials.budget.end_of_search(self.trials.final_runs);
            match self.trials.run(&candidate, end)? {
                Tried::Fails(violated_ms, run) => {
                    self.trials.save(&candidate)?;
                    (self.report)(Progress::Tried(what, Some(number)));
                    (self.best, self.violated_ms, self.best_run) = (candidate, violated_ms, Some(run));
                    return Ok(true);
                }
                Tried::Passes => self.has_tried = true,
                Tried::NoTime => {
                    if !std::mem::replace(&mut self.reported_late, true) {
                        (self.report)(Progress::OutOfTime);
                    }
                    return Ok(false);
                }
            }
        }
        (self.report)(Progress::Tried(what, None));
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run_subprocess::Anomaly;

    #[test]
    fn a_broken_run_does_not_count_as_a_pass() {
        let outcome = |verdict, ended, names: &[&str]| Outcome {
            verdict,
            ended,
            duration_ms: 7,
            anomalies: names
                .iter()
                .map(|name| Anomaly {
                    name: (*name).into(),
                    ..Anomaly::default()
                })
                .collect(),
            ..Outcome::default()
        };
        let seen = |verdict, ended, names: &[&str]| violated_ms(&outcome(verdict, ended, names), &[]);
        assert_eq!(
            seen(Verdict::Invalid, EndReason::Violation, &["cycle"]).unwrap(),
            Some(7)
        );
        assert_eq!(
            seen(Verdict::Invalid, EndReason::Interrupted, &["cycle"]).unwrap(),
            Some(7)
        );
        assert_eq!(seen(Verdict::Valid, EndReason::TimeLimit, &[]).unwrap(), None);
        assert!(seen(Verdict::HarnessFailure, EndReason::Unknown, &[]).is_err());
        assert!(seen(Verdict::NotExercised, EndReason::Interrupted, &[]).is_err());
    }

    #[test]
    fn a_violation_counts_under_any_name_but_a_late_recovery_only_for_another() {
        let counts = |checker: &str, failed| {
            let outcome = serde_json::json!({"verdict": "invalid", "checks": [{"checker": checker, "verdict": "invalid"}]});
            violated_ms(&serde_json::from_value(outcome).unwrap(), &[failed])
                .unwrap()
                .is_some()
        };
        for checker in ["linearizability", "replicas", "processes"] {
            assert!(
                counts(checker, CheckKind::Replicas) && counts(checker, CheckKind::Recovery),
                "{checker}"
            );
        }
        assert!(counts("recovery", CheckKind::Recovery) && !counts("recovery", CheckKind::Replicas));
    }

    #[test]
    fn a_loss_needs_the_load_only_until_the_lost_write() {
        let outcome = r#"{"anomalies": [{"name": "", "involved": [{"invoked_ns": 3000000}, {"invoked_ns": 31000000}]}]}"#;
        let outcome = serde_json::from_str(outcome).unwrap();
        assert_eq!(
            [20, 40, 2].map(|load| caused_ms(&outcome, load)),
            [Some(3), None, None]
        );
        let went_on = Outcome {
            ended: EndReason::TimeLimit,
            ..outcome
        };
        assert_eq!(caused_ms(&went_on, 40), Some(31));
    }
}
