//! The violations of a run in the order of time, each with its signature. One that an earlier one [can have caused](causes) follows that.
//! Each of the others is a finding.

pub mod causes;
mod of_recovery;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use partita_checker::{Analysis, Anomaly, Verdict};
use partita_history::printable;
use partita_stored_run::evidence::{Crash, Evidence, Settling};
use partita_stored_run::{CheckKind, Listed, Site, Summary};

use crate::text::log_templates::{error_template, readable};
use crate::triage::signature::{HISTORY, Signature};
use crate::verdict::deciding;

#[derive(Clone, Default)]
pub struct Violation {
    pub signature: Signature,
    /// If earlier versions gave it another signature: the message of that, which had no other field but the check.
    pub former_message: String,
    /// If earlier versions counted it as a part of another violation: the family of that.
    pub former_family: String,
    pub name: String,
    pub story: String,
    pub anomaly: Option<Anomaly>,
    pub site: Site,
    /// The position of the first violation of its finding, if that has another signature.
    pub follows: Option<usize>,
    /// Whether nothing else was promised after a crash. It is then listed, and needs no suppression.
    pub is_expected: bool,
    /// The name of its check.
    checker: String,
    /// Its name for reports. It quotes no log, since secrets are hidden only in the summary of a run.
    title: String,
}

struct Stored<'a> {
    summary: &'a Summary,
    evidence: &'a Evidence,
    object: &'a str,
}

/// The violations of the run in this directory. If that can't be opened, signatures and times are only less exact.
pub fn of(run: &Path, summary: &Summary, object: &str) -> Vec<Violation> {
    let has_any = summary.checks.iter().any(|it| it.verdict == Verdict::Invalid);
    let stored = has_any.then(|| partita_stored_run::open(run).ok()).flatten();
    in_order(&stored.map(|it| it.evidence).unwrap_or_default(), summary, object)
}

/// The earliest comes first. `object` is that of the run's workload.
pub fn in_order(evidence: &Evidence, summary: &Summary, object: &str) -> Vec<Violation> {
    let mut failed = Vec::from_iter(summary.checks.iter().enumerate());
    failed.retain(|it| it.1.verdict == Verdict::Invalid);
    let stored = Stored {
        summary,
        evidence,
        object,
    };
    let told = deciding(&summary.checks, &summary.target);
    failed.sort_by_key(|it| it.0 != told);
    let mut all = Vec::from_iter(
        failed
            .iter()
            .flat_map(|(_, check)| match check.anomalies.is_empty() {
                true => of_nodes(&stored, check),
                false => of_history(&stored, check),
            }),
    );
    // What is not timed has come by the end. But a crash without a time came before the clock ran.
    all.sort_by_key(|it| {
        it.site
            .time
            .unwrap_or(if it.signature.kind() == CheckKind::Processes {
                0
            } else {
                u64::MAX
            })
    });
    link(&mut all, &stored);
    all
}

/// The first violation of each signature that is a finding, with the first of each that has followed it.
pub fn findings(all: &[Violation]) -> Vec<(&Violation, Vec<&Violation>)> {
    let (mut seen, mut findings) = (BTreeSet::new(), BTreeMap::new());
    let firsts = Vec::from_iter(
        all.iter()
            .enumerate()
            .filter(|it| seen.insert(&it.1.signature) && !it.1.is_expected),
    );
    findings.extend(
        firsts
            .iter()
            .filter(|it| it.1.is_finding())
            .map(|&(at, it)| (at, (it, Vec::new()))),
    );
    for (_, it) in firsts {
        if let Some((_, followed)) = it.follows.and_then(|at| findings.get_mut(&at)) {
            followed.push(it);
        }
    }
    findings.into_values().collect()
}

/// The violations [`in_order`], in their form for `verdict.json`.
pub(super) fn listed(evidence: &Evidence, summary: &Summary) -> Vec<Listed> {
    let listed = |it: Violation| Listed {
        check: it.checker,
        name: it.title,
        time: it.site.time,
        until: it.site.later_bound(),
        nodes: it.site.nodes,
        groups: it.site.groups,
        follows: it.follows,
    };
    in_order(evidence, summary, "").into_iter().map(listed).collect()
}

/// Gives each violation to the finding of the latest one that can have caused it.
fn link(all: &mut [Violation], stored: &Stored<'_>) {
    let has_no_data = stored.evidence.exits.has_no_data;
    let is_crash = |it: &Violation| it.signature.kind() == CheckKind::Processes;
    let kind = |cause: &Violation| match cause.signature.check.as_str() {
        // A script may give its anomalies any name.
        HISTORY if !cause.signature.is_lost_or_stale() => HISTORY.to_owned(),
        _ if is_crash(cause) && has_no_data => causes::AMNESIA.to_owned(),
        _ => causes::kind(&cause.signature).to_owned(),
    };
    // By signature: the position of its first violation.
    let mut firsts = BTreeMap::new();
    // Those that can cause anything at all, each with its kind and the position of its finding.
    let mut causes = Vec::<(usize, String, usize)>::new();
    for at in 0..all.len() {
        let first = *firsts.entry(all[at].signature.clone()).or_insert(at);
        let effect = &all[at];
        let can_cause =
            |it: &&(usize, String, usize)| causes::can_cause(&it.1, causes::kind(&effect.signature));
        // What is not known to be of some groups may be of any.
        let is_in = |it: &(usize, String, usize), group| {
            all[it.0].site.groups.is_empty() || all[it.0].site.groups.contains(group)
        };
        let possible = Vec::from_iter(causes.iter().filter(can_cause));
        let is_explained =
            (effect.site.groups.iter()).all(|group| possible.iter().any(|it| is_in(it, group)));
        let latest = possible
            .iter()
            .rfind(|it| effect.site.groups.first().is_none_or(|group| is_in(it, group)));
        all[at].follows = match first < at {
            true => all[first].follows,
            false => latest.filter(|_| is_explained).map(|it| it.2),
        };
        let kind = kind(&all[at]);
        if causes::has_effects(&kind) {
            causes.push((at, kind, all[at].follows.unwrap_or(first)));
        }
    }
    // A node that has crashed does not recover either. But the checks of liveness leave that node out, and others may stay behind.
    let mut failed = stored
        .summary
        .checks
        .iter()
        .filter(|it| it.verdict == Verdict::Invalid);
    if failed.any(|it| CheckKind::of(it) == CheckKind::Processes) {
        // A server goes on after an alarm.
        let errors = &stored.evidence.logs.errors;
        let is_alarm = |message: &str| errors.iter().any(|it| it.is_alarm && it.message == message);
        let is_end = |it: &Violation| {
            is_crash(it) || it.signature.kind() == CheckKind::Logs && !is_alarm(&it.signature.message)
        };
        let crash = all
            .iter()
            .position(is_end)
            .map(|at| all[at].follows.unwrap_or(at));
        for it in all {
            it.is_expected = match it.signature.kind() {
                CheckKind::Outage | CheckKind::ReplicaProgress | CheckKind::StableLeader => false,
                CheckKind::Recovery => stored.evidence.recovery.lagging_survivors.is_empty(),
                _ => it.signature.is_incidental(),
            };
            it.follows = it.follows.or(crash.filter(|_| it.is_expected));
        }
    }
}

/// Whether the second run has the violation that the first is known by.
pub fn is_repeated(first: (&Path, &Summary), second: (&Path, &Summary)) -> bool {
    let [first, second] = [first, second].map(|(run, summary)| of(run, summary, ""));
    let told = first.iter().find(|it| it.is_finding());
    told.is_some_and(|told| second.iter().any(|it| it.has(&told.signature)))
}

impl Violation {
    pub fn is_finding(&self) -> bool {
        self.follows.is_none() && !self.is_expected
    }

    /// Whether it is a repeat of a violation with this signature.
    pub fn has(&self, signature: &Signature) -> bool {
        // Runs of earlier versions don't say how a node has crashed, or not where, or which assertion has failed.
        let is_unnamed = [CheckKind::Processes, CheckKind::Assertions].contains(&signature.kind())
            && signature.message.is_empty();
        let lacks_functions = signature.kind() == CheckKind::Processes
            && signature.functions.is_empty()
            && signature.message == self.signature.message;
        let is_former = !self.former_message.is_empty() && signature.message == self.former_message;
        let is_alike = self.signature.may_be(signature)
            || self.signature.adds_cause_to(signature)
            || (is_unnamed || lacks_functions || is_former) && self.signature.check == signature.check;
        is_alike && !self.is_expected
    }
}

fn of_history(stored: &Stored<'_>, check: &Analysis) -> Vec<Violation> {
    let mut all = Vec::from_iter(check.anomalies.iter().map(|anomaly| {
        let culprit = anomaly.involved.iter().find(|it| it.operation == anomaly.culprit);
        let ends = anomaly
            .involved
            .iter()
            .map(|it| it.completed_ns.unwrap_or(it.invoked_ns));
        let time = culprit.and_then(|it| it.completed_ns).or(ends.max());
        Violation {
            signature: Signature::of(check, Some(anomaly), stored.object),
            name: anomaly.name.clone(),
            title: anomaly.name.clone(),
            checker: check.checker.clone(),
            story: anomaly.story.clone(),
            site: Site::new(time, culprit.and_then(|it| it.node.as_ref())),
            anomaly: Some(anomaly.clone()),
            ..Violation::default()
        }
    }));
    // Only the clearest are explained. A wrong answer before them all must not be put down to what came in between.
    let earliest = all.iter().filter_map(|it| it.site.time).min();
    if let Some(first) = stored
        .summary
        .details
        .sites
        .get(&check.checker)
        .filter(|it| it.time < earliest)
    {
        all.push(Violation {
            title: "wrong answer".into(),
            site: first.clone(),
            anomaly: None,
            ..all[0].clone()
        });
    }
    all
}

/// What a check without anomalies has found.
fn of_nodes(stored: &Stored<'_>, check: &Analysis) -> Vec<Violation> {
    let (kind, details, summary) = (CheckKind::of(check), &stored.summary.details, stored.summary);
    let what = kind.node_violation().unwrap_or(&check.checker);
    let with = |what: &str, detail: &str| {
        error_template(detail).map_or(what.into(), |it| format!("{what}: {}", printable(&it)))
    };
    let evidence = stored.evidence;
    let at_end = |nodes: &[String]| Site::new(Some(summary.duration_ms * 1_000_000), nodes);
    let mut it = Violation {
        signature: Signature::of(check, None, stored.object),
        name: what.into(),
        title: if kind.is_of_history() {
            "wrong answer"
        } else {
            what
        }
        .into(),
        checker: check.checker.clone(),
        story: check.reason.clone(),
        site: details
            .sites
            .get(&check.checker)
            .cloned()
            .unwrap_or_else(|| Site::new(None, &summary.nodes)),
        ..Violation::default()
    };
    let mut several = Vec::new();
    match kind {
        CheckKind::Processes => {
            // If a sanitizer has ended a node, its report is the violation.
            let crashes = evidence.exits.crashes.iter().filter(|it| !it.is_reported);
            if !evidence.exits.crashes.is_empty() && crashes.clone().next().is_none() {
                return Vec::new();
            }
            let differs = |pair: &[Crash]| {
                (&pair[0].message, &pair[0].functions) != (&pair[1].message, &pair[1].functions)
            };
            let are_several_bugs = evidence.exits.crashes.windows(2).any(differs);
            for crash in crashes.cloned() {
                let (name, did, title) = match crash.is_only_logged {
                    true => ("a node panicked", "logged a panic", "panic"),
                    false => ("a node ended", "ended by itself", "crash"),
                };
                let (node, said) = (&crash.node, readable(&crash.last_words));
                let story = match are_several_bugs && !node.is_empty() {
                    true => format!("{node} {did}: {said}. The run had other crashes, too"),
                    // The reason quotes only the end of the log.
                    false if !crash.former_message.is_empty() => format!("{node} {did}: {said}"),
                    false => check.reason.clone(),
                };
                it.story = format!("{story}\n{}", crash.stack).trim_end().into();
                it.name = with(name, &crash.last_words);
                it.title = crash
                    .functions
                    .first()
                    .map_or(title.into(), |it| format!("{title} in {it}"));
                it.site = Site::new(crash.time, Some(node).filter(|it| !it.is_empty()));
                (it.signature.message, it.signature.functions) = (crash.message, crash.functions);
                it.former_message = crash.former_message;
                several.push(it.clone());
            }
        }
        CheckKind::Logs => {
            for error in evidence.logs.errors.iter().cloned() {
                (it.name, it.title) = (error.name(), error.name());
                it.site = Site::new(error.time, [&error.node]);
                it.story = format!("{}.\n{}", error.headline(), error.quote);
                (it.signature.message, it.signature.functions) = (error.message, error.functions);
                several.push(it.clone());
            }
        }
        CheckKind::Assertions => {
            for (message, site) in &evidence.watched.failed_assertions {
                it.signature.message = printable(message).into();
                it.name = format!("{what}: {}", it.signature.message);
                (it.title, it.site) = (it.name.clone(), site.clone());
                several.push(it.clone());
            }
        }
        CheckKind::Recovery => {
            it.site = at_end(&summary.nodes);
            several = of_recovery::violations(&evidence.recovery, &it);
        }
        CheckKind::Invariants => {
            let template = printable(&error_template(&check.reason).unwrap_or_default()).into();
            match evidence.watched.broken_invariant.clone() {
                Some((name, site)) => {
                    it.name = format!("{what}: {name}");
                    it.title.clone_from(&it.name);
                    (it.signature.family, it.former_message, it.site) = (name, template, site);
                    // If the trace shows the same step, it has the better time, and names the finding in every run.
                    let traced = details.broken_invariants.first().and_then(|it| it.site.time);
                    if let Some(time) = traced.filter(|&time| Some(time) <= it.site.until) {
                        it.site.time = it.site.time.max(Some(time + 1));
                    }
                }
                None => (it.name, it.signature.message) = (with(what, &check.reason), template),
            }
        }
        CheckKind::Consensus => {
            for broken in details.broken_invariants.iter().cloned() {
                it.name = format!("{what}: {}", broken.name);
                it.title.clone_from(&it.name);
                (it.signature.family, it.story, it.site) = (broken.name, broken.story, broken.site);
                several.push(it.clone());
            }
        }
        CheckKind::Replicas => it.site.time = details.replicas_differ_since,
        // They are tried before the load.
        CheckKind::Values => it.site.time = Some(0),
        CheckKind::Settle => {
            it.site = match &evidence.recovery.settling {
                Some(Settling::Restarted { restart, .. }) => at_end(&restart.nodes),
                _ => at_end(&summary.nodes),
            }
        }
        _ if it.site.time.is_none() && !kind.is_of_history() => {
            it.site = Site {
                groups: it.site.groups,
                ..at_end(&summary.nodes)
            }
        }
        _ => {}
    }
    if several.is_empty() { vec![it] } else { several }
}

#[cfg(test)]
mod order_tests;
