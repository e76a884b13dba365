//! Writes a run of a host as an ordinary run, whose verdict and report come from its files.

use std::collections::BTreeMap;

use partita_simulator::{EventKind, TraceEvent};
use partita_stored_run::Summary;

use super::Hosted;
use super::seed::Judged;
use crate::os::own_executable::{command, from_here};
use crate::simulate::diagram;
use crate::simulate::run_directory::{self, Recording, RunDirectory};
use crate::triage::Case;

/// Returns the stored verdict. The diagram of the messages leads up to the violation of `case`, if there is one.
///
/// # Errors
/// When a file can't be written.
pub(crate) fn write(
    hosted: &Hosted,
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
    let mut evidence = judged.evidence.clone();
    evidence.run.command = command(&["replay".into(), from_here(&path).display().to_string()]);
    let has_trace = judged.record.header.writes_trace || !judged.run.trace.is_empty();
    directory.end(Recording {
        scenario: &judged.scenario_showing(case),
        definition: Some(&hosted.host.copy),
        trace: has_trace.then_some(&judged.run.trace),
        events: run_directory::events(&judged.operations, &judged.run.faults),
        nodes: &judged.record,
        evidence,
        recorded: &recorded,
        diagram: &diagram,
    })
}
