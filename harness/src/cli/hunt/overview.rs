//! What the page, the Markdown and the JUnit file of a hunt show.

use std::collections::BTreeMap;
use std::path::Path;

use super::output::{details, obstacles, unchecked};
use crate::os::own_executable::{command, from_here};
use crate::results::Overview;
use crate::search::hunt::summary::HuntSummary;
use crate::text::units::counted;
use crate::triage::known;

/// The label of the command with the options that all runs share. It repeats none of them.
pub(super) const VARIED: &str = "The hunt varies the faults and the load of this command";

pub(super) fn of<'a>(summary: &'a HuntSummary<'_>) -> Overview<'a> {
    let (corpus, night) = (summary.corpus, &summary.session.night);
    let mut faults = BTreeMap::from_iter(summary.never_took.iter().map(|&it| (it.to_owned(), 0)));
    for (name, counts) in corpus.faults.iter().filter(|it| it.1.took > 0) {
        *faults
            .entry(name.split(':').next().unwrap_or(name).to_owned())
            .or_default() += counts.took;
    }
    let calls = corpus
        .called
        .clone()
        .into_iter()
        .chain(summary.unused.never_called.iter().map(|it| (it.clone(), 0)));
    let in_all = |what: &str| format!("{what}, in all {} of this hunt", counted(corpus.runs, "run"));
    let unexplained = corpus
        .unexplained
        .iter()
        .map(|it| format!("unexplained: {}", it.reason));
    let warned = corpus.warnings.runs();
    let warned = warned.map(|(name, run)| (run, format!("The first run with the warning \"{name}\"")));
    let passed = corpus.kept.iter().rev().filter_map(|it| {
        let strategy = String::from_iter(it.schedule.strategy.iter().map(|it| format!(", strategy {it}")));
        Some((it.run.as_deref()?, format!("A run without a violation{strategy}")))
    });
    let version = String::from_iter(
        corpus
            .target_version
            .iter()
            .map(|it| format!(" The nodes ran {it}.")),
    );
    let overview = Overview {
        command: "hunt",
        directory: summary.directory.into(),
        verdict: summary.verdict(),
        reason: summary.reason(),
        started: &night.started,
        seconds: summary.work().seconds,
        subject: night.line() + &version,
        work: format!(
            "This time: {}, with {}.",
            counted(summary.work().runs, "run"),
            counted(summary.work().operations, "successful operation")
        ),
        commands: vec![
            (
                "Continue the hunt",
                summary.resume_in(from_here(summary.directory)),
            ),
            (VARIED, command(&corpus.command)),
        ],
        warnings: night
            .reset
            .clone()
            .into_iter()
            .chain(known::blind_spots(summary.suppressions))
            .chain(obstacles(summary).filter(|_| !summary.session.is_only_simulated))
            .collect(),
        findings: vec![(summary.plan.target.name(), summary.groups.clone())],
        nights: &corpus.nights,
        charts: vec![
            (
                "States of the cluster that were seen during the load, this time".into(),
                summary.session.reached.counts(summary.plan),
            ),
            (
                in_all("Faults that took effect") + "; a run counts once for each shape",
                faults.into_iter().collect(),
            ),
            (in_all("Successful calls"), calls.collect()),
        ],
        gaps: unchecked(summary).chain(unexplained).collect(),
        other_runs: warned
            .chain(passed)
            .map(|(run, why)| (Path::new("runs").join(run), why))
            .collect(),
        details: details(summary),
        ..Overview::default()
    };
    match &summary.session.simulated {
        Some(simulated) if summary.session.is_only_simulated => Overview {
            work: format!("This time: {}.", counted(simulated.seeds, "simulated seed")),
            charts: Vec::new(),
            gaps: simulated.not_tested.clone(),
            ..overview
        },
        _ => overview,
    }
}
