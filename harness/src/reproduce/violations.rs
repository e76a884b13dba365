//! The violations of a run, each with its signature.

use std::path::Path;

use partita_checker::{Analysis, Anomaly, Verdict};
use partita_history::printable;
use partita_reports::run::Summary;

use crate::judge::circumstances::{Circumstances, Crash};
use crate::judge::earlier;
use crate::judge::evidence::Evidence;
use crate::run::observe::assertions;
use crate::text::log_templates::{error_template, readable};
use crate::verdict::groups::signature::{LAGGING, Signature, UNAVAILABLE};
use crate::verdict::{CheckKind, deciding};

#[derive(Clone)]
pub(super) struct Violation {
    pub(super) signature: Signature,
    pub(super) name: String,
    pub(super) story: String,
    pub(super) anomaly: Option<Anomaly>,
    /// When it was certain, on the run's clock.
    pub(super) time: Option<u64>,
}

/// The one that the run's reason tells comes first. `object` is that of its workload.
pub(super) fn of(run: &Path, summary: &Summary, object: &str) -> Vec<Violation> {
    // Without the file, signatures are only less exact.
    let known = Circumstances::read(run).unwrap_or_default();
    let (mut checks, told) = (
        Vec::from_iter(summary.checks.iter().enumerate()),
        deciding(&summary.checks, &summary.target),
    );
    checks.sort_by_key(|it| it.0 != told);
    let failed = checks
        .into_iter()
        .map(|it| it.1)
        .filter(|it| it.verdict == Verdict::Invalid);
    let mut all = Vec::from_iter(failed.flat_map(|check| match &check.anomalies[..] {
        [] => of_nodes(run, summary, check, object, &known),
        anomalies => anomalies.iter().map(|it| of_anomaly(check, it, object)).collect(),
    }));
    // A node that has crashed does not recover either. But the checks of liveness leave that node out, and others may stay behind.
    if summary
        .checks
        .iter()
        .any(|it| it.verdict == Verdict::Invalid && CheckKind::of(it) == CheckKind::Processes)
    {
        all.retain(|it| match it.signature.kind() {
            CheckKind::Outage | CheckKind::ReplicaProgress | CheckKind::StableLeader => true,
            CheckKind::Recovery => !known.lagging_survivors.is_empty(),
            _ => !it.signature.is_incidental(),
        });
    }
    all
}

/// Whether the second run has the violation that the first is known by.
pub(super) fn is_repeated(first: (&Path, &Summary), second: (&Path, &Summary)) -> bool {
    let [first, second] = [first, second].map(|(run, summary)| of(run, summary, ""));
    first
        .first()
        .is_some_and(|told| second.iter().any(|it| it.has(&told.signature)))
}

impl Violation {
    pub(super) fn has(&self, signature: &Signature) -> bool {
        // Runs of earlier versions don't say how a node has crashed, or not where.
        let is_unnamed = signature.kind() == CheckKind::Processes && signature.message.is_empty();
        let lacks_functions = signature.kind() == CheckKind::Processes
            && signature.functions.is_empty()
            && signature.message == self.signature.message;
        self.signature == *signature
            || (is_unnamed || lacks_functions) && self.signature.check == signature.check
    }
}

fn of_anomaly(check: &Analysis, anomaly: &Anomaly, object: &str) -> Violation {
    let culprit = anomaly.involved.iter().find(|it| it.operation == anomaly.culprit);
    let last = anomaly
        .involved
        .iter()
        .map(|it| it.completed_ns.unwrap_or(it.invoked_ns))
        .max();
    Violation {
        signature: Signature::of(check, Some(anomaly), object),
        name: anomaly.name.clone(),
        story: anomaly.story.clone(),
        time: culprit.and_then(|it| it.completed_ns).or(last),
        anomaly: Some(anomaly.clone()),
    }
}

/// What a check without anomalies has found.
fn of_nodes(
    run: &Path,
    summary: &Summary,
    check: &Analysis,
    object: &str,
    known: &Circumstances,
) -> Vec<Violation> {
    let kind = CheckKind::of(check);
    let what = kind.node_violation().unwrap_or(&check.checker);
    let with = |what: &str, detail: &str| {
        error_template(detail).map_or(what.into(), |it| format!("{what}: {}", printable(&it)))
    };
    let mut it = Violation {
        signature: Signature::of(check, None, object),
        name: what.into(),
        story: check.reason.clone(),
        anomaly: None,
        time: None,
    };
    let mut several = Vec::new();
    match kind {
        CheckKind::Processes => {
            // If a sanitizer has ended a node, its report is the violation.
            let crashes = known.crashes.iter().filter(|it| !it.is_reported);
            if !known.crashes.is_empty() && crashes.clone().next().is_none() {
                return Vec::new();
            }
            let differs = |pair: &[Crash]| {
                (&pair[0].message, &pair[0].functions) != (&pair[1].message, &pair[1].functions)
            };
            let are_several_bugs = known.crashes.windows(2).any(differs);
            for crash in crashes.cloned() {
                let (name, did) = match crash.is_only_logged {
                    true => ("a node panicked", "logged a panic"),
                    false => ("a node ended", "ended by itself"),
                };
                if are_several_bugs && !crash.node.is_empty() {
                    let (node, said) = (&crash.node, readable(&crash.last_words));
                    it.story = format!("{node} {did}: {said}. The run had other crashes, too");
                }
                (it.name, it.time) = (with(name, &crash.last_words), crash.time);
                (it.signature.message, it.signature.functions) = (crash.message, crash.functions);
                several.push(it.clone());
            }
        }
        CheckKind::Logs => {
            for error in known.logged_errors.iter().cloned() {
                (it.name, it.time) = (error.name(), error.time);
                it.story = format!("{}.\n{}", error.headline(), error.quote);
                (it.signature.message, it.signature.functions) = (error.message, error.functions);
                several.push(it.clone());
            }
        }
        CheckKind::Assertions => {
            for message in assertions::read(run, &summary.nodes).unwrap_or_default().failed() {
                it.signature.message = printable(message).into();
                it.name = format!("{what}: {}", it.signature.message);
                several.push(it.clone());
            }
        }
        CheckKind::Recovery => {
            let failure = match Evidence::of(run) {
                Ok(Some(evidence)) => evidence.recovery.failures.into_iter().next(),
                _ => earlier::failed_recovery(summary),
            };
            it.name = with("no recovery", &failure.map(|it| it.name()).unwrap_or_default());
            it.signature.family = if known.is_replica_behind || !known.lagging_survivors.is_empty() {
                LAGGING
            } else {
                UNAVAILABLE
            }
            .into();
        }
        CheckKind::Invariants => {
            it.name = with(what, &check.reason);
            it.signature.message = printable(&error_template(&check.reason).unwrap_or_default()).into();
        }
        CheckKind::Consensus => {
            for broken in known.broken_invariants.iter().cloned() {
                it.name = format!("{what}: {}", broken.name);
                (it.signature.family, it.story) = (broken.name, broken.story);
                several.push(it.clone());
            }
        }
        CheckKind::Replicas => it.time = known.replicas_differ_since,
        _ => {}
    }
    several.sort_by_key(|it| it.time);
    if several.is_empty() { vec![it] } else { several }
}

#[cfg(test)]
mod tests;
