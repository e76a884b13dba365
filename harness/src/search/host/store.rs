//! Writes a run of a host as an ordinary run, whose verdict and report come from its files.

use std::collections::BTreeMap;

use anyhow::Context;
use partita_history::History;
use partita_simulator::{EventKind, TraceEvent};
use partita_stored_run::node_record::NodeRecord;
use partita_stored_run::secrets::Secrets;
use partita_stored_run::{RunFile, Summary};

use super::seed::Judged;
use crate::check::judge_as_it_was;
use crate::os::own_executable::{command, from_here};
use crate::simulate::diagram;
use crate::simulate::run_directory::{self, RunDirectory};
use crate::triage::Case;

/// Returns the stored verdict. The diagram of the messages leads up to the violation of `case`, if there is one.
///
/// # Errors
/// When a file can't be written.
pub(crate) fn write(
    judged: &Judged,
    case: Option<&Case>,
    directory: &RunDirectory,
) -> anyhow::Result<Summary> {
    let (path, mut recorded) = (std::path::absolute(&directory.path)?, judged.run.recorded.clone());
    // What has ended the run may be no finding, or a later one.
    recorded
        .events
        .retain(|it| !matches!(it.what, EventKind::Violated { .. }));
    let mut title = judged
        .summary
        .reason
        .lines()
        .next()
        .unwrap_or_default()
        .to_owned();
    if let Some(case) = case.filter(|_| !recorded.events.is_empty()) {
        let time_us = case.site.time.map_or(recorded.report.virtual_us, |it| it / 1_000);
        let (property, text) = (
            case.name(),
            case.story.lines().next().unwrap_or_default().to_owned(),
        );
        title.clone_from(&text);
        let violated = TraceEvent {
            time_us,
            node: case
                .site
                .nodes
                .first()
                .filter(|it| judged.evidence.run.nodes.contains(it))
                .cloned(),
            what: EventKind::Violated { property, text },
        };
        let at = recorded.events.partition_point(|it| it.time_us <= time_us);
        recorded.events.insert(at, violated);
    }
    let mut diagram = diagram::diagram("", &recorded, &BTreeMap::new());
    diagram.title = format!(
        "{}, seed {}: {title}",
        judged.scenario.protocol, judged.scenario.seed
    );
    let events = run_directory::events(&judged.operations, &judged.run.faults);
    run_directory::write_records(&path, &judged.scenario, &recorded, &events, &diagram)?;
    if judged.record.header.writes_trace || !judged.run.trace.is_empty() {
        RunFile::Trace.write(&path, &judged.run.trace)?;
    }
    RunFile::Nodes.write(
        &path,
        serde_json::json!({"cluster": judged.record.header}).to_string() + "\n",
    )?;
    NodeRecord::append(&path, &judged.record.entries)?;
    let mut evidence = judged.evidence.clone();
    evidence.run.name = path
        .file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned();
    evidence.run.command = command(&["replay".into(), from_here(&path).display().to_string()]);
    evidence.write(&path)?;

    let history = History::from_events(events).context("the history of a simulated run")?;
    let judgement = judge_as_it_was(&partita_stored_run::open(&path)?, &history);
    let mut judgement = judgement.context("the run names no model")??;
    // One seed is meant to be short, and to have outages. What a search has tested is said of all its seeds.
    judgement.summary.tested = None;
    partita_stored_run::seal(&path)?;
    let mut stored = partita_stored_run::load_judged(&path, judgement.summary, history)?;
    let secrets = Secrets::of(&stored);
    if secrets.hide_in_run(&mut stored) {
        secrets.hide_in(&mut judgement.findings);
    }
    partita_stored_run::write_verdict(&path, &stored.summary)?;
    partita_stored_run::write_findings(&path, &judgement.findings)?;
    partita_reports::Report::new(&stored, &judgement.findings).write_and_pack(|| ())?;
    Ok(stored.summary)
}
