//! Writes a run of a host as an ordinary run, whose verdict and report come from its files.

use std::collections::BTreeMap;

use partita_history::printable;
use partita_simulator::{EventKind, TraceEvent};
use partita_stored_run::{CheckKind, Summary};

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
    write_with(hosted, judged, case, directory, &transcript(judged, case, None))
}

/// Likewise, with a transcript that ends at this simulated time.
pub(crate) fn write_until(
    hosted: &Hosted,
    judged: &Judged,
    time_us: u64,
    directory: &RunDirectory,
) -> anyhow::Result<Summary> {
    let (cases, transcript) = (judged.cases(hosted), transcript(judged, None, Some(time_us)));
    write_with(hosted, judged, cases.first(), directory, &transcript)
}

/// The text of the file. A replay fails if it comes to the finding at its end, so that follows a wrong step at once.
fn transcript(judged: &Judged, case: Option<&Case>, until_us: Option<u64>) -> String {
    let steps = [CheckKind::Consensus, CheckKind::Assertions].map(CheckKind::name);
    let step = case.filter(|it| steps.contains(&&*it.signature.check));
    let until_us = until_us.or(step.and_then(|it| Some(it.site.time?.div_ceil(1_000))));
    let story = case.map(|it| {
        format!(
            "! {}\n",
            printable(it.story.lines().next().unwrap_or(&it.symptom))
        )
    });
    let text = format!(
        "# Seed {} of {}: what the simulator said (>), and what the host answered (<).\n{}{}",
        judged.scenario.seed,
        printable(&judged.scenario.protocol),
        judged.run.transcript.until(until_us.unwrap_or(u64::MAX)),
        story.unwrap_or_default()
    );
    partita_secrets::hide(&text).into_owned()
}

fn write_with(
    hosted: &Hosted,
    judged: &Judged,
    case: Option<&Case>,
    directory: &RunDirectory,
    transcript: &str,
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
        transcript: Some(transcript),
        trace: has_trace.then_some(&judged.run.trace),
        events: run_directory::events(&judged.operations, &judged.run.faults),
        nodes: &judged.record,
        evidence,
        recorded: &recorded,
        diagram: &diagram,
    })
}
