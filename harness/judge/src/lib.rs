//! The one judge of runs. A run only records, and [`judge`] turns its directory into the verdict. This crate is internal to Partita.
//!
//! `run`, `check` and `report` call it. Hunts and matrices start `run`. It reads nothing but the stored run, so it needs neither the
//! plan's target nor Linux, and it writes nothing. A run that was killed, or is of an earlier release, comes here like any other.
//!
//! - [`history`] checks the history. It allows for [`rewinds`], [`late_work`], [`echoes`] and what came [before a kill](before_kill).
//! - [`checks`] judges all the rest. [`cluster`] and [`liveness`] read the record of the nodes for it, and the [`trace_file`].
//! - [`violations`] puts what the checks have found into the order of time, and says what can have caused what.
//! - [`gossip_stats`] and [`work_in_flight`] say what parts of the evidence mean.
//! - [`remarks`], [`lints`], [`lagging_reads`], [`broken_clients`], [`expiring_keys`], [`missing_failover`] and
//!   [`actual_message_latency`] advise the user, and decide nothing.
//! - [`verdict`] joins the results of all checks, and [`triage`] tells which violations are one bug.

#![expect(
    missing_docs,
    reason = "the crate is internal, and many of its fields say all by their names"
)]
#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the crate is internal, so its private items are documented too"
)]

mod actual_message_latency;
mod before_kill;
pub mod broken_clients;
pub mod checker_budget;
mod checks;
pub mod cluster;
pub mod echoes;
mod expiring_keys;
pub mod gossip_stats;
pub mod history;
pub mod lagging_reads;
pub mod late_work;
mod lints;
pub mod liveness;
mod missing_failover;
pub mod remarks;
mod replies;
pub mod rewinds;
pub mod script;
pub mod text;
pub mod trace_file;
pub mod triage;
pub mod verdict;
pub mod violations;
mod work_in_flight;

use std::path::Path;

use partita_checker::findings::Findings;
use partita_checker::{Analysis, Check, InputError, Model, Verdict, Witness};
use partita_history::History;
use partita_stored_run::evidence::expected::Expected;
use partita_stored_run::evidence::{Doubt, Evidence, Extent, Identity};
use partita_stored_run::node_record::NodeRecord;
use partita_stored_run::{
    CheckKind, CheckOutcome, Details, EndReason, Facts, LongestOutages, ReachedGroups, RunFile, Site,
    StoredRun, Summary,
};

pub use self::checks::ran_as_planned::shortfalls;
pub use self::checks::unfinished::DID_NOT_END;
use self::checks::{Case, Measured};
use self::gossip_stats::{Figures, StableLatency};
use self::history::{Allowances, Checkers};
use self::liveness::Liveness;
use self::trace_file::Trace;

/// What the judge says of a run.
#[derive(Clone, Debug)]
pub struct Judgement {
    /// The verdict, which allows for the doubts.
    pub summary: Summary,
    /// The reasons to think that a violation may not be the system's.
    pub doubts: Vec<Doubt>,
    /// The data for the tables and charts of each check. Like the witnesses, it comes with the explanation.
    pub findings: Vec<Findings>,
    pub witnesses: Vec<Witness>,
    figures: Option<Figures>,
}

/// Judges a run. The caller has read its `history`, since every caller needs that too.
///
/// `on_verdict` gets the verdict as soon as it is known. The result is the same, with the violations of the history explained.
///
/// # Errors
/// When a file of the run can't be read, or its history makes no sense to a model.
pub fn judge(
    run: &StoredRun,
    history: &History,
    checkers: &Checkers<'_>,
    on_verdict: impl FnOnce(&Judgement),
) -> anyhow::Result<Judgement> {
    let (evidence, run) = (&run.evidence, &run.directory);
    let decide = |results, findings: &[&Findings]| {
        let analyses = analyses(results, &checkers.models)?;
        // Items of a user's check may have latencies too, which the thresholds don't mean.
        let mut of_sets = (findings.iter().zip(&checkers.models)).filter(|it| it.1.name == "eventual-set");
        let latency = of_sets.find_map(|(found, _)| StableLatency::of(found));
        let record = NodeRecord::read(run)?;
        let measured = Measured::of(run, evidence, (history, &record), &analyses, latency)?;
        let (mut summary, doubts) = checks::decide(&Case {
            evidence,
            history,
            of_history: &analyses,
            measured: &measured,
        });
        // Whether a simulation has seen a failover is said of all its seeds.
        if !evidence.expected.is_simulated {
            summary.facts.missing_failover = missing_failover::note(&summary, history, &record);
        }
        let figures = measured.figures.clone();
        summary.details = details(evidence, measured);
        let judgement = Judgement {
            summary: with_violations(summary, evidence),
            doubts,
            findings: Vec::new(),
            witnesses: Vec::new(),
            figures,
        };
        let judgement = judgement.with_facts(|it| broken_clients::diagnose(it, evidence, history, run));
        on_verdict(&judgement);
        Ok(judgement)
    };
    let (mut judgement, explained) =
        history::check(run, history, checkers, &Allowances::new(evidence), decide)?;
    let mut summary = judgement.summary;
    if let Some(analysis) = explained.first {
        // The check of the workload's model comes first.
        summary.checks[0] = checks::recovery::unless_data_is_gone(evidence, analysis);
        summary = verdict::weigh(summary, &judgement.doubts);
    }
    replies::quote(&mut summary.checks, history, run);
    for check in &summary.checks {
        let found = explained.findings.iter().find(|it| it.model == check.model);
        if let Some(first) = found.and_then(|it| history.get(*it.wrong_answers.first()?)) {
            let site = Site::new(first.completed.map(|it| it.time), first.node);
            summary.details.sites.insert(check.checker.clone(), site);
        }
    }
    judgement.summary = with_violations(summary, evidence);
    (judgement.findings, judgement.witnesses) = (explained.findings, explained.witnesses);
    // The authors of our own adapters know how their systems read.
    let of_model = (judgement.summary.model_check()).filter(|_| evidence.expected.is_definition);
    let lagging_node = of_model.and_then(|it| lagging_reads::node(it, history).map(lagging_reads::sentence));
    Ok(judgement.with_facts(|it| Facts {
        lagging_node,
        ..lints::facts(it, history, checkers.registry)
    }))
}

/// Judges a simulated run by the same checks, before it is stored. Most such runs never are.
///
/// # Errors
/// When its history makes no sense to the model.
pub fn judge_in_memory(
    evidence: &Evidence,
    history: &History,
    (record, trace): (&NodeRecord, Option<Trace>),
    model: &'static Model,
) -> anyhow::Result<Summary> {
    let checking = &evidence.expected.checking;
    let (options, has_time) = (checking.options(), checker_budget::until(checking.time));
    let check = Check {
        wants_findings: false,
        wants_permanent_loss: true,
        ..Check::new(history, model, &options)
    };
    let result = check.run(&|| !has_time()).map(|it| it.0);
    let of_history = analyses(vec![result], &[model])?;
    let measured = Measured::of_record(evidence, history, (record, trace), &of_history);
    let (mut summary, _) = checks::decide(&Case {
        evidence,
        history,
        of_history: &of_history,
        measured: &measured,
    });
    summary.details = details(evidence, measured);
    Ok(summary)
}

fn details(
    evidence: &Evidence,
    Measured {
        cluster, liveness, ..
    }: Measured,
) -> Details {
    Details {
        replicas_differ_since: cluster.replicas_differ_since(),
        broken_invariants: cluster.broken_invariants,
        by_group: cluster.by_group,
        traced: cluster.traced,
        groups: ReachedGroups {
            drawn: evidence.nodes.drawn_groups.clone(),
            ..cluster.groups
        },
        sites: (cluster.sites.into_iter())
            .chain(liveness.iter().flat_map(Liveness::sites))
            .map(|(check, site)| (check.name().to_owned(), site))
            .collect(),
        outages: liveness.as_ref().map(Liveness::longest_outages),
    }
}

fn with_violations(summary: Summary, evidence: &Evidence) -> Summary {
    Summary {
        violations: violations::listed(evidence, &summary),
        ..summary
    }
}

/// Stores a doubt that only another run could find, so that every later judgement has it. Returns the verdict that follows.
///
/// # Errors
/// When the run's evidence can't be read or written.
pub fn add_doubt(run: &Path, summary: Summary, doubt: &Doubt) -> anyhow::Result<Summary> {
    let evidence = Evidence::amend(run, |mut it| {
        it.doubts
            .extend((!it.doubts.contains(doubt)).then(|| doubt.clone()));
        it
    })?;
    let doubted = verdict::weigh(summary, std::slice::from_ref(doubt));
    Ok(with_violations(doubted, &evidence))
}

/// The results of only some checks of a run, with the doubts that further runs have cast on them.
pub fn in_doubt(checks: Vec<Analysis>, doubts: &[Doubt]) -> Vec<Analysis> {
    let undoubted = Summary {
        checks,
        ..Summary::default()
    };
    verdict::weigh(undoubted, doubts).checks
}

/// Stores that other runs start, in a run whose cluster has crashed at its start. Returns the verdict that follows.
///
/// # Errors
/// When the run's files can't be read or written.
pub fn count_crash_at_start(run: &Path, failed: Summary, expected: Expected) -> anyhow::Result<Summary> {
    // Readers expect these of each run that has a violation.
    for file in [RunFile::History, RunFile::Faults] {
        file.write(run, "")?;
    }
    let evidence = Evidence::amend(run, |mut it| {
        it.load.ended = EndReason::Violation;
        Evidence {
            extent: Extent::CrashAtStart,
            run: failed.into(),
            expected,
            recovery: Default::default(),
            ..it
        }
    })?;
    let (summary, _) = checks::decide(&Case {
        evidence: &evidence,
        history: &History::default(),
        of_history: &[],
        measured: &Measured::default(),
    });
    Ok(with_violations(summary, &evidence))
}

/// The verdict of a run that was ended before it had anything to judge, for this reason.
pub fn untested(run: Identity, why: String) -> Summary {
    let summary = Summary {
        ended: EndReason::Interrupted.name().to_owned(),
        ..run.into()
    };
    let promises = CheckOutcome::Missing(vec![why]).promises(CheckKind::Exercised);
    verdict::decide(summary, &History::default(), &promises)
}

impl Judgement {
    /// Adds the facts that it lacks.
    fn with_facts(mut self, facts: impl FnOnce(&Summary) -> Facts) -> Judgement {
        self.summary.facts = facts(&self.summary).and(self.summary.facts);
        self
    }

    /// Writes the figures that were measured on the way to the verdict.
    ///
    /// # Errors
    /// When a file can't be written.
    pub fn write_measurements(&self, run: &Path) -> anyhow::Result<()> {
        #[derive(serde::Serialize)]
        struct Stored<'a> {
            format: u32,
            #[serde(flatten)]
            outages: &'a LongestOutages,
        }
        if let Some(figures) = &self.figures {
            RunFile::Figures.write_pretty(run, figures)?;
        }
        if let Some(outages) = &self.summary.details.outages {
            let format = partita_stored_run::VERSION;
            RunFile::Liveness.write_json(run, &Stored { format, outages })?;
        }
        Ok(())
    }
}

/// One analysis for each model. Results that a model never understood make a run not exercised. Any other bad input is a
/// failure of the harness, unless that would hide a violation that another check found.
fn analyses(results: Vec<Result<Analysis, InputError>>, models: &[&Model]) -> anyhow::Result<Vec<Analysis>> {
    let is_violated = results.iter().flatten().any(|it| it.verdict == Verdict::Invalid);
    let analysis = |(result, model): (Result<Analysis, InputError>, &&Model)| match result {
        Err(error) if error.is_not_understood() || is_violated => Ok(Analysis {
            checker: CheckKind::Answers.name().to_owned(),
            model: model.name.to_owned(),
            verdict: Verdict::NotExercised,
            reason: format!("nothing could be judged: {error}"),
            ..Analysis::default()
        }),
        result => Ok(result?),
    };
    results.into_iter().zip(models).map(analysis).collect()
}

#[cfg(test)]
mod tests {
    use partita_history::{Event, EventType, OpEvent, Value};

    use super::*;

    pub(crate) fn node_names(count: usize) -> Vec<String> {
        (1..=count).map(|node| format!("n{node}")).collect()
    }

    #[test]
    fn an_error_of_one_check_does_not_hide_the_violation_of_another() {
        let model = Model::by_name("register").unwrap();
        let unknown = OpEvent {
            index: 0,
            time: 0,
            process: 0,
            kind: EventType::Invoke,
            f: "juggle".into(),
            key: None,
            value: Value::Null,
            observed: None,
            node: None,
            error: None,
        };
        let history = History::from_events([Event::Op(unknown)]).unwrap();
        let error = InputError::new(0, &history.operation(0), "no such function".to_owned());
        let verdicts = |verdict| {
            let first = Analysis {
                verdict,
                ..Analysis::default()
            };
            let all = analyses(vec![Ok(first), Err(error.clone())], &[model, model]).ok()?;
            Some(all.iter().map(|it| it.verdict).collect::<Vec<_>>())
        };
        assert_eq!(
            verdicts(Verdict::Invalid),
            Some(vec![Verdict::Invalid, Verdict::NotExercised])
        );
        assert_eq!(verdicts(Verdict::Valid), None);
    }
}
