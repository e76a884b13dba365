//! What may be wrong with the test, and not with the system. None of it changes the verdict.

use partita_checker::{AnomalyKind, Finding, FindingKind, Model, Options, Verdict};
use partita_history::{History, Outcome};
use partita_stored_run::{Facts, Summary};

use crate::history::Registry;

const UNDONE: &str = "Many stores show a write before its fsync ends, and promise only what they have acknowledged. If this one \
                      does, give its definition `durability = \"acknowledged\"` under [run].";

/// The linter's findings, for a run whose violations are explained.
pub(super) fn facts(summary: &Summary, history: &History, registry: Registry) -> Facts {
    let mut facts = Facts::default();
    let Some((check, model)) = (summary.model_check()).and_then(|it| Some((it, Model::by_name(&it.model)?)))
    else {
        return facts;
    };
    let mut findings = partita_checker::lint(history, model, &Options::default());
    // Our own clients record what they read, and know from each system's source which errors are definite. The linter only guesses.
    let is_built_in = (registry.is_built_in_target)(&summary.target);
    findings.retain(|it| {
        !is_built_in
            || !matches!(
                it.kind,
                FindingKind::IndeterminateFail | FindingKind::OnlyNullReads
            )
    });
    // Our own workloads choose their keys themselves, and repeat values on purpose or not at all.
    let is_ours = (registry.is_built_in_workload)(&summary.workload);
    findings.retain(|it| {
        !is_ours || !matches!(it.kind, FindingKind::RepeatedValues | FindingKind::HardlyUsedKeys)
    });
    if !findings.is_empty() {
        let texts = findings.iter().map(|it| format!("{}: {}", it.kind, it.text));
        facts.note("about the test", Vec::from_iter(texts).join(" "));
    }
    let kinds = Vec::from_iter(check.anomalies.iter().map(|it| it.kind()));
    if check.model == "ordered-map" && kinds.contains(&AnomalyKind::SeenWriteUndone) {
        facts.hint = Some(UNDONE.to_owned());
    }
    findings.retain(|finding| may_explain(finding, history, &kinds));
    if check.model == "eventual-queue" && kinds.contains(&AnomalyKind::LostItem) {
        // A dequeue takes one item at most.
        findings.retain(|finding| finding.count >= never_dequeued(history));
    }
    let last = |kind| findings.iter().rfind(|finding: &&Finding| finding.kind == kind);
    if let Some(finding) = last(FindingKind::IndeterminateFail).or(last(FindingKind::FailedButSeen))
        && summary.verdict == Verdict::Invalid
        && !is_built_in
    {
        facts.doubt_of_clients = Some(finding.text.clone());
    }
    facts
}

fn may_explain(finding: &Finding, history: &History, anomalies: &[AnomalyKind]) -> bool {
    use AnomalyKind::{ElementVanished, LostElement, LostItem};
    let is_loss = |kind: &AnomalyKind| matches!(kind, LostItem | LostElement | ElementVanished);
    anomalies.is_empty() || !anomalies.iter().all(is_loss) || finding.may_explain_a_loss(history)
}

/// At least so many acknowledged items did not come out of a queue.
fn never_dequeued(history: &History) -> usize {
    let (mut added, mut taken) = (0_usize, 0);
    for row in history.rows() {
        match (row.f(), row.outcome()) {
            ("enqueue", outcome) => added += usize::from(outcome == Outcome::Ok),
            (_, Outcome::Fail) => {}
            ("dequeue", Outcome::Ok) if row.output().is_null() => {}
            ("dequeue", _) => taken += 1,
            // It may have taken all.
            _ => return 0,
        }
    }
    added.saturating_sub(taken)
}

#[cfg(test)]
mod tests {
    use partita_history::Call;

    use super::*;

    #[test]
    fn items_that_may_have_come_out_are_not_missing() {
        let dequeue = |process| Call::new(process, 2..3, "dequeue", ());
        let dequeues = [
            dequeue(0).returned(1),
            dequeue(1),
            dequeue(2).unknown(),
            dequeue(3).failed(),
        ];
        let enqueues = (0..5).map(|process| Call::new(process, 0..1, "enqueue", 1));
        let history = History::from_calls(enqueues.chain(dequeues)).unwrap();
        assert_eq!(never_dequeued(&history), 3);
    }

    #[test]
    fn only_a_failed_removal_may_explain_a_loss() {
        let explains = |last, anomaly| {
            let mut lines = String::new();
            for (n, f) in ["enqueue"; 9].into_iter().chain([last]).enumerate() {
                let value = (f == "enqueue").then_some(n);
                for (kind, error) in [("invoke", None), ("fail", Some("timed out"))] {
                    let event = serde_json::json!({"time": n, "process": n, "type": kind, "f": f, "value": value, "error": error});
                    lines += &format!("{event}\n");
                }
            }
            let history = partita_history::jsonl::read(lines.as_bytes(), false).unwrap();
            let model = Model::by_name("eventual-queue").unwrap();
            let findings = partita_checker::lint(&history, model, &Options::default());
            let finding = findings
                .iter()
                .find(|it| it.kind == FindingKind::IndeterminateFail);
            may_explain(finding.unwrap(), &history, &[anomaly])
        };
        assert!(!explains("enqueue", AnomalyKind::LostItem));
        assert!(explains("dequeue", AnomalyKind::LostItem));
        assert!(explains("enqueue", AnomalyKind::UnexpectedItem));
    }
}
