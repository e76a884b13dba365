//! The verdict of a run: what the checkers say, whether nodes stood and came back, and whether enough was
//! done to say so.

pub(super) mod invariants;
pub(super) mod leaders;
pub(super) mod processes;
pub(super) mod replicas;

use std::collections::{BTreeMap, BTreeSet};

use partita_checker::{Analysis, Finding, FindingKind, Verdict};
use partita_generator::faults::PlannedFault;
use partita_history::{FaultOutcome, FaultPhase, History, Outcome, counted};
use partita_reports::run::{Outcomes, Rate, Summary, count_faults};
use partita_targets::Remark;
use partita_workloads::Workload;

use super::failed_reads::FailedReads;
use super::{broken_clients, remarks};
use crate::child::INTERRUPTED;
use crate::plan::Plan;

/// The fact that the clients may have made a correct system look broken.
pub(crate) const DOUBT: &str = "look at the clients first";

/// What the checker of single objects is called.
const LINEARIZABILITY: &str = "linearizability";

/// How a load ended that was to stop at its first violation.
pub(crate) const VIOLATION: &str = "violation";

/// What the controller saw, apart from the history.
#[derive(Debug, Default)]
pub(crate) struct Observed {
    /// When the run's clock read 0, in microseconds since 1970 (UTC).
    pub(crate) time_zero_us: Option<i64>,
    /// How the load ended: `time limit`, `interrupted`, `violation`.
    pub(crate) ended: String,
    /// How long clients worked, in seconds, without the final reads.
    pub(crate) load_seconds: f64,
    /// Operations in that time.
    pub(crate) load: super::recorder::Counts,
    /// The rate that was requested instead of our default, if the system was too slow for that.
    pub(crate) lowered_rate: Option<f64>,
    /// Snapshots that nodes were seen to install, where they tell.
    pub(crate) snapshots_installed: Option<u64>,
    /// What the target noticed about its nodes, and what their disks refused.
    pub(crate) remarks: Vec<Remark>,
    /// Exits that nobody caused, each in words.
    pub(crate) unexpected_exits: Vec<String>,
    /// Whether nodes that have applied as much hold the same, where that can be asked.
    pub(crate) replicas: Option<Analysis>,
    /// Whether every step kept the invariants of the protocol, if that was asked.
    pub(crate) invariants: Option<Analysis>,
    /// Two leaders of one term, in words, if any were seen; none where the target may have several.
    pub(crate) leaders_apart: Option<Option<String>>,
    /// Why the cluster did not recover when all faults were healed; none if it did.
    pub(crate) not_recovered: Option<String>,
    /// What could not be read, if that is all that kept it from it.
    pub(crate) unread: Option<FailedReads>,
    /// What was unread when the final reads were given up, because the run was invalid anyway.
    pub(crate) given_up: Option<String>,
}

/// Fills in everything of the summary that follows from the history and from what was observed.
pub(crate) fn judge(
    summary: &mut Summary,
    plan: &Plan,
    workload: &dyn Workload,
    history: &History,
    observed: &Observed,
    linearizability: Analysis,
) {
    summary.time_zero_us = observed.time_zero_us;
    summary.ended.clone_from(&observed.ended);
    summary.rate = Rate {
        asked: observed.lowered_rate.unwrap_or(plan.rate),
        invoked: per_second(observed.load.invoked, observed.load_seconds),
        ok: per_second(observed.load.ok, observed.load_seconds),
    };
    summary.operations = outcomes(history);
    summary.faults = count_faults(&history.faults);
    summary.snapshots_installed = observed.snapshots_installed;
    let last = history
        .operations()
        .filter_map(|operation| operation.completed)
        .map(|moment| moment.time)
        .max();
    summary.duration_ms = last.unwrap_or(0) / 1_000_000;
    summary.not_exercised = not_exercised(plan, workload, history, observed);
    let has_leader = plan.target.has_leader();
    let is_defined = plan.target.definition().is_some();
    let recovery = if remarks::breach(&observed.remarks).is_some() {
        remarks::recovery()
    } else if is_defined && observed.unread.is_some() && broken_clients::is_among(plan, history, observed) {
        broken_clients::recovery()
    } else {
        recovery(observed, history, has_leader)
    };
    // The checker may have found the same, and says it first.
    let answers =
        broken_clients::answers(history).filter(|_| linearizability.checker != broken_clients::ANSWERS);
    summary.checks = vec![linearizability];
    summary.checks.extend(answers);
    summary.checks.extend(observed.invariants.clone());
    // Of a cluster that already ran we see no processes.
    let processes = plan.attach.is_empty().then(|| processes(observed));
    summary.checks.extend(processes.into_iter().chain([recovery]));
    summary.checks.extend(observed.replicas.clone());
    summary
        .checks
        .extend(observed.leaders_apart.as_ref().map(leaders));
    summary.tested = partita_reports::tested(summary, history);
    let exercised = if summary.not_exercised.is_empty() {
        Verdict::Valid
    } else {
        Verdict::NotExercised
    };
    summary.verdict = summary
        .checks
        .iter()
        .fold(exercised, |verdict, check| verdict.join(check.verdict));
    summary.exit_code = summary.verdict.exit_code();
    remarks::record(summary, &observed.remarks);
    summary.reason = reason(summary);
}

/// Puts the explained violations in the place of those that were only judged, and adds what the linter says. The verdict
/// stays.
pub(crate) fn explain(summary: &mut Summary, history: &History, explained: Analysis) {
    let mut findings = about_the_test(history, &explained);
    // Our own clients know from each system's source which errors are definite. The linter guesses by their words.
    let is_built_in = partita_targets::find(&summary.target).is_some();
    findings.retain(|finding| !is_built_in || finding.kind != FindingKind::IndeterminateFail);
    if !findings.is_empty() {
        let told: Vec<_> = findings
            .iter()
            .map(|finding| format!("{}: {}", finding.kind, finding.text))
            .collect();
        summary.facts.insert("about the test".to_owned(), told.join(" "));
    }
    let blames_clients = |finding: &&Finding| {
        matches!(
            finding.kind,
            FindingKind::IndeterminateFail | FindingKind::FailedButSeen
        )
    };
    if let Some(finding) = findings
        .iter()
        .filter(blames_clients)
        .max_by_key(|finding| finding.kind == FindingKind::IndeterminateFail)
        && summary.verdict == Verdict::Invalid
        && !is_built_in
    {
        summary.facts.insert(DOUBT.to_owned(), finding.text.clone());
    }
    let mut checks = summary.checks.iter_mut();
    if let Some(check) = checks.find(|check| check.checker == explained.checker) {
        *check = explained;
    }
    summary.reason = reason(summary);
}

/// Fills in the verdict of a run that was interrupted before its load began.
pub(crate) fn not_begun(summary: &mut Summary) {
    let why = "the run was interrupted while its nodes started";
    summary.ended = INTERRUPTED.into();
    summary.not_exercised = vec![why.into()];
    summary.verdict = Verdict::NotExercised;
    summary.exit_code = summary.verdict.exit_code();
    summary.reason = reason(summary);
}

/// What the linter says, which has no bearing on the verdict.
fn about_the_test(history: &History, linearizability: &Analysis) -> Vec<Finding> {
    let model = partita_checker::Model::by_name(&linearizability.model);
    let options = partita_checker::Options::default();
    model.map_or_else(Vec::new, |model| partita_checker::lint(history, model, &options))
}

pub(crate) fn per_second(count: u64, seconds: f64) -> f64 {
    if seconds > 0.0 {
        count as f64 / seconds
    } else {
        0.0
    }
}

/// How operations ended, by function.
pub(crate) fn outcomes(history: &History) -> BTreeMap<String, Outcomes> {
    let mut counts: BTreeMap<String, Outcomes> = BTreeMap::new();
    for operation in history.operations() {
        let count = counts.entry(operation.f.to_owned()).or_default();
        match operation.outcome {
            Outcome::Ok => count.ok += 1,
            Outcome::Fail => count.fail += 1,
            Outcome::Info => count.info += 1,
        }
    }
    counts
}

fn not_exercised(
    plan: &Plan,
    workload: &dyn Workload,
    history: &History,
    observed: &Observed,
) -> Vec<String> {
    let mut missing = Vec::new();
    if observed.ended == INTERRUPTED {
        // First: whatever else is missing may be so because of it.
        missing.push("the run was interrupted before its time limit".into());
    }
    missing.extend(partita_workloads::shortfalls(workload, history));
    let is_of = |fault: &PlannedFault, (name, shape): (&str, Option<&str>)| {
        fault.fault == name && shape.is_none_or(|shape| fault.shape == shape)
    };
    let asked = plan.asked();
    // Whoever wrote the plan by hand may have planned what its `nemesis` does not ask for.
    let is_unasked = |fault: &&PlannedFault| !asked.iter().any(|asked| is_of(fault, *asked));
    let unasked = plan.faults.iter().filter(is_unasked);
    let unasked = unasked.map(|fault| (fault.fault.as_str(), None));
    let expected: BTreeSet<_> = asked.iter().copied().chain(unasked).collect();
    let values = history.faults.iter().map(|event| &event.value);
    let took: BTreeSet<u64> = values
        .filter(|value| value.phase == FaultPhase::Injected && value.outcome == Some(FaultOutcome::Took))
        .map(|value| value.id)
        .collect();
    let mut told = BTreeSet::new();
    for (name, shape) in expected {
        let asked = shape.map_or(name.to_owned(), |shape| format!("{name}:{shape}"));
        let planned: BTreeSet<u64> = plan
            .faults
            .iter()
            .filter(|fault| is_of(fault, (name, shape)))
            .map(|fault| fault.id)
            .collect();
        if planned.is_empty() && !plan.is_as_drawn() {
            missing.push(format!("the plan has no `{asked}`"));
        } else if !planned.is_empty() && planned.is_disjoint(&took) {
            missing.push(format!("no `{asked}` took effect, of {} planned", planned.len()));
            told.extend(planned);
        }
    }
    let is_missing =
        |fault: &&PlannedFault| fault.required && !took.contains(&fault.id) && !told.contains(&fault.id);
    missing.extend(plan.faults.iter().filter(is_missing).map(|fault| {
        let PlannedFault {
            fault, shape, at_ms, ..
        } = fault;
        format!(
            "the `{fault}:{shape}` planned at {} s did not take effect",
            *at_ms as f64 / 1e3
        )
    }));
    missing.extend(plan.no_time());
    missing
}

/// A server that ends by itself is a finding.
fn processes(observed: &Observed) -> Analysis {
    let exits = &observed.unexpected_exits;
    Analysis {
        checker: "processes".into(),
        verdict: if exits.is_empty() {
            Verdict::Valid
        } else {
            Verdict::Invalid
        },
        reason: match exits.as_slice() {
            [] => "no node ended by itself".into(),
            [only] => format!("a node ended by itself: {only}"),
            several => format!(
                "nodes ended by themselves, {} times: {}",
                several.len(),
                several.join("; and ")
            ),
        },
        ..Analysis::default()
    }
}

/// Two leaders in one term are a finding, whatever clients saw: election safety (Raft, section 5.2).
fn leaders(apart: &Option<String>) -> Analysis {
    Analysis {
        checker: "leaders".into(),
        verdict: if apart.is_some() {
            Verdict::Invalid
        } else {
            Verdict::Valid
        },
        reason: match apart {
            Some(apart) => apart.clone(),
            None => "no term had two leaders".into(),
        },
        ..Analysis::default()
    }
}

/// A cluster that does not come back when all faults are gone is a finding, and so is one that stops serving without any.
fn recovery(observed: &Observed, history: &History, has_leader: bool) -> Analysis {
    let never_worked = |unread: &FailedReads| unread.never_worked(history);
    let had_faults = history
        .faults
        .iter()
        .any(|event| event.value.phase == FaultPhase::Healed);
    let (verdict, reason) = match (&observed.not_recovered, &observed.given_up) {
        _ if observed.ended == VIOLATION => (
            Verdict::NotExercised,
            "not checked, because the run ended at its first violation".into(),
        ),
        (Some(why), _) if observed.unread.as_ref().is_some_and(never_worked) => (
            Verdict::NotExercised,
            format!(
                "not judged: {why}. Those calls did not succeed before either, so look at the client first"
            ),
        ),
        (Some(why), unread) => {
            let what = match had_faults {
                true => "did not recover after all faults were healed",
                false => "stopped serving without any fault, and did not recover",
            };
            let unread = unread
                .as_ref()
                .map_or(String::new(), |unread| format!("; {unread}"));
            (Verdict::Invalid, format!("the cluster {what}: {why}{unread}"))
        }
        (None, Some(unread)) => (
            Verdict::NotExercised,
            format!("not waited for, because a violation was certain: {unread}"),
        ),
        (None, None) => {
            let agreed = if has_leader {
                "all agreed on one leader, "
            } else {
                ""
            };
            let reason = format!(
                "after all faults were healed, every node answered, {agreed}and every key could be read"
            );
            (Verdict::Valid, reason)
        }
    };
    Analysis {
        checker: "recovery".into(),
        verdict,
        reason,
        ..Analysis::default()
    }
}

/// One sentence: that of the check that made the verdict, or what was done and survived.
fn reason(summary: &Summary) -> String {
    if let Some(breach) = summary.facts.get(remarks::BREACH)
        && summary.verdict == Verdict::NotExercised
    {
        return breach.clone();
    }
    let is_broken_off = summary.ended == INTERRUPTED && summary.verdict == Verdict::NotExercised;
    if !is_broken_off
        && let Some(check) = summary
            .checks
            .iter()
            .filter(|check| check.verdict == summary.verdict)
            // Answers that were not understood are why the others had too little to judge.
            .min_by_key(|check| check.checker != broken_clients::ANSWERS)
        && summary.verdict != Verdict::Valid
    {
        return check.reason.clone();
    }
    if let Some(first) = summary.not_exercised.first() {
        return format!("nothing was violated, but too little was done: {first}");
    }
    let ok: u64 = summary.operations.values().map(|outcomes| outcomes.ok).sum();
    let took: Vec<_> = summary
        .faults
        .iter()
        .filter(|(_, count)| count.took > 0)
        .map(|(name, count)| format!("{} {name}", count.took))
        .collect();
    let injected = summary.faults.values().map(|count| count.took).sum();
    let faults = if took.is_empty() {
        "without faults".into()
    } else {
        format!(
            "with {} injected ({})",
            counted(injected, "fault"),
            took.join(", ")
        )
    };
    let isolation = summary.checks.iter().find_map(|check| check.isolation.as_ref());
    if let Some(isolation) = isolation {
        let beside = isolation
            .beside()
            .map_or(String::new(), |beside| format!("; {beside}"));
        let ok = counted(ok, "successful transaction");
        return format!("{}: {ok}, {faults}{beside}", isolation.consistency);
    }
    let is_by_key = |check: &&Analysis| check.checker == LINEARIZABILITY;
    let ok = counted(ok, "successful operation");
    match summary.checks.iter().find(is_by_key) {
        Some(check) => {
            let keys = counted(check.keys.len() as u64, "key");
            format!("linearizable: {ok} on {keys}, {faults}")
        }
        None => format!("nothing was violated: {ok}, {faults}"),
    }
}

#[cfg(test)]
mod tests;
