//! From a history and the results of its checks to the verdict.
//!
//! Only this crate can decide a verdict. Others can only order verdicts, and replace one by a [failure of the harness](fail).

mod doubt;

use std::cmp::Reverse;

use partita_checker::{Analysis, Model, ObjectLevel, Verdict};
use partita_history::{History, Outcome, counted};
use partita_stored_run::evidence::Doubt;
use partita_stored_run::measures::count_faults;
use partita_stored_run::{CheckKind, EndReason, Outcomes, Promise, Rate, Summary, Tested, verdict_of};

/// Fills in the promises, the verdict that follows from them, its reason, and the counts.
pub(crate) fn decide(mut summary: Summary, history: &History, promises: &[Promise<'_>]) -> Summary {
    for promise in promises {
        summary.keep(promise);
    }
    let mut summary = with_counts(summary, history);
    summary.tested = summary
        .effort()
        .strength(&summary.checks, history)
        .map(Tested::from);
    weigh(summary, &[])
}

/// Lets the doubts take back the violations that they concern, and joins what is left to the verdict.
pub(crate) fn weigh(summary: Summary, doubts: &[Doubt]) -> Summary {
    let mut summary = doubts
        .iter()
        .fold(summary, |summary, it| doubt::applied(it, summary));
    summary.verdict = verdict_of(summary.promises());
    summary.exit_code = summary.verdict.exit_code();
    summary.reason = reason(&summary);
    summary
}

/// Fills in how many faults and operations there were, and how long they took.
pub fn with_counts(mut summary: Summary, history: &History) -> Summary {
    summary.faults = count_faults(&history.faults);
    summary.operations.clear();
    for operation in history.operations() {
        let count: &mut Outcomes = summary.operations.entry(operation.f.to_owned()).or_default();
        match operation.outcome {
            Outcome::Ok => count.ok += 1,
            Outcome::Fail => count.fail += 1,
            Outcome::Info => count.info += 1,
        }
        let ended_ms = operation.completed.map_or(0, |end| end.time / 1_000_000);
        summary.duration_ms = summary.duration_ms.max(ended_ms);
    }
    summary
}

/// Orders the verdicts of separate runs. One that broke takes nothing from the violation of another.
pub fn rank(verdict: Verdict) -> impl Ord {
    (verdict == Verdict::Invalid, verdict)
}

/// Replaces the verdict, because the harness itself failed.
pub fn fail(mut summary: Summary, error: &anyhow::Error) -> Summary {
    summary.verdict = Verdict::HarnessFailure;
    summary.exit_code = summary.verdict.exit_code();
    summary.reason = with_causes(error);
    summary.violations.clear();
    summary.facts.missing_failover = None;
    summary
}

/// An error and its causes on one line. Some errors quote their cause, which is not repeated then.
pub fn with_causes(error: &anyhow::Error) -> String {
    let causes = error.chain().skip(1).map(|cause| format!(": {cause}"));
    causes.fold(error.to_string(), |line, cause| match line.ends_with(&cause) {
        true => line,
        false => line + &cause,
    })
}

/// The rates of a load that lasted `seconds`. `requested` is 0 if no rate was.
pub(crate) fn rate(requested: f64, invoked: u64, ok: u64, seconds: f64) -> Rate {
    let per_second = |count: u64| {
        if seconds > 0.0 {
            count as f64 / seconds
        } else {
            0.0
        }
    };
    Rate {
        asked: requested,
        invoked: per_second(invoked),
        ok: per_second(ok),
    }
}

/// The position of the check that gives a run on this target its reason: one of those with the worst verdict.
pub fn deciding(checks: &[Analysis], target: &str) -> usize {
    let is_cause = |kind| match kind {
        // Answers that were not understood, and a store that a large value has broken, explain what the other checks found.
        CheckKind::Answers | CheckKind::Values => true,
        // For Maelstrom a crash outweighs all results, and gives the exit code.
        CheckKind::Processes => target == "maelstrom",
        _ => false,
    };
    let rank = |&at: &usize| Reverse((checks[at].verdict, is_cause(CheckKind::of(&checks[at]))));
    (0..checks.len()).min_by_key(rank).unwrap_or(0)
}

/// The reason for the verdict in one sentence: that of the deciding check, or for a pass what the system withstood.
fn reason(summary: &Summary) -> String {
    let is_unexercised = summary.verdict == Verdict::NotExercised;
    let was_interrupted = is_unexercised && EndReason::from(summary.ended.clone()) == EndReason::Interrupted;
    let deciding = summary.checks.get(deciding(&summary.checks, &summary.target));
    if let Some(check) = deciding.filter(|it| it.verdict == summary.verdict)
        && summary.verdict != Verdict::Valid
        && !was_interrupted
    {
        return check.reason.clone();
    }
    match summary.not_exercised.first() {
        Some(first) => format!("nothing was violated, but too little was done: {first}"),
        None => reason_for_pass(summary),
    }
}

fn reason_for_pass(summary: &Summary) -> String {
    let ok: u64 = summary.operations.values().map(|outcomes| outcomes.ok).sum();
    let injected = summary.faults.iter().filter(|(_, count)| count.took > 0);
    let injected: Vec<_> = injected
        .map(|(name, count)| format!("{} {name}", count.took))
        .collect();
    let faults = match summary.faults.values().map(|count| count.took).sum() {
        0 if summary.faults.values().any(|count| count.uncertain > 0) => {
            "without a fault that was seen to take effect".to_owned()
        }
        0 => "without faults".to_owned(),
        all => format!(
            "with {} injected ({})",
            counted(all, "fault"),
            injected.join(", ")
        ),
    };
    if let Some(check) = summary
        .checks
        .iter()
        .find(|it| partita_checker::Model::is_sql(&it.model))
    {
        return check.reason.clone();
    }
    if let Some(isolation) = summary.checks.iter().find_map(|check| check.isolation.as_ref()) {
        let beside = isolation
            .beside()
            .map_or(String::new(), |beside| format!("; {beside}"));
        let ok = counted(ok, "successful transaction");
        return format!("{}: {ok}, {faults}{beside}", isolation.consistency);
    }
    let ok = counted(ok, "successful operation");
    let level = summary
        .model_check()
        .and_then(|check| Model::by_name(&check.model)?.level());
    if let Some(level) = level.filter(|&level| level != ObjectLevel::Linearizable) {
        return format!("{}: {ok}, {faults}", level.adjective());
    }
    let mut checks = summary.checks.iter();
    match checks.find(|check| CheckKind::of(check) == CheckKind::Linearizability) {
        Some(check) => {
            let keys = counted(check.keys.len() as u64, "key");
            format!("linearizable: {ok} on {keys}, {faults}")
        }
        None => format!("nothing was violated: {ok}, {faults}"),
    }
}

#[cfg(test)]
mod tests {
    use partita_history::jsonl;
    use partita_stored_run::{CheckOutcome, Held};

    use super::*;

    #[test]
    fn the_worst_result_gives_the_verdict_and_its_reason() {
        let lines = "{\"time\":0,\"process\":1,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}\n\
                     {\"time\":7000000,\"process\":1,\"type\":\"ok\",\"f\":\"write\",\"value\":1}\n";
        let concluded = |results: &[(CheckKind, CheckOutcome)]| {
            let promises = Vec::from_iter(results.iter().flat_map(|(kind, it)| it.clone().promises(*kind)));
            let history = jsonl::read(lines.as_bytes(), false).unwrap();
            let summary = decide(Summary::default(), &history, &promises);
            assert_eq!(summary.duration_ms, 7);
            (summary.exit_code, summary.checks.len(), summary.reason)
        };
        let results = [
            (
                CheckKind::Processes,
                Held::new("none exited", "of", 1, "node").into(),
            ),
            (
                CheckKind::Exercised,
                CheckOutcome::Missing(vec!["no kill".into()]),
            ),
            (
                CheckKind::Recovery,
                CheckOutcome::Undecided("not waited for".into()),
            ),
            (CheckKind::Answers, CheckOutcome::Undecided("no result".into())),
            (CheckKind::Leaders, CheckOutcome::Invalid("two".into())),
        ];
        let expected = [
            (
                0,
                1,
                "nothing was violated: 1 successful operation, without faults",
            ),
            (3, 1, "nothing was violated, but too little was done: no kill"),
            (3, 2, "not waited for"),
            (3, 3, "no result"),
            (1, 4, "two"),
        ];
        for (last, (code, checks, reason)) in expected.into_iter().enumerate() {
            assert_eq!(concluded(&results[..=last]), (code, checks, reason.to_owned()));
        }
    }
}
