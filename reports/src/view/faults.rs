//! The data for the faults: bands on the timeline, lines among the logs, and a table of their phases.

use partita_history::Injection;
use partita_history::fault_span::Between;
use partita_history::{FaultEvent, FaultOutcome, FaultPhase, History, clock};
use partita_stored_run::cause::CauseFiles;
use partita_stored_run::crash_between::ends_node;
use partita_stored_run::history_queries::injected;
use serde::Serialize;

use super::seconds;
use crate::cause::picture::stretch;
use crate::display;

/// How many bands and how many rows are shown. The rest is counted, and is in `faults.jsonl`.
const ROWS_MAX: usize = 1000;
/// The longest evidence that is shown, in characters.
const EVIDENCE_CHARS_MAX: usize = 400;
/// The longest list of links that is shown, in links.
const LINKS_MAX: usize = 40;

/// The time in which a fault was in force.
#[derive(Clone, Serialize)]
pub(super) struct Band {
    /// The fault's name.
    pub(super) name: String,
    what: String,
    /// From the beginning of its injection, in seconds.
    pub(super) from: f64,
    /// When its probe had confirmed it. It began somewhere between these two.
    pub(super) certain: f64,
    /// Until its lifting began, or the run ended, in seconds.
    pub(super) to: f64,
    /// When it was certainly lifted. It ended somewhere between these two.
    pub(super) gone: f64,
    outcome: &'static str,
    /// Whether it may have had any effect.
    pub(super) in_force: bool,
    /// Whether its nodes are down meanwhile.
    ends_nodes: bool,
    /// What the probe found after healing; none if it never was healed.
    healed: Option<&'static str>,
    nodes: Vec<String>,
    evidence: String,
    healed_evidence: String,
}

impl Band {
    /// `partition: isolate the leader (n2)`.
    pub(super) fn label(&self) -> String {
        let mut label = self.name.clone();
        if !self.what.is_empty() {
            label += &format!(": {}", self.what);
        }
        let is_named = |node: &String| self.what.split([' ', ',']).any(|word| word == node);
        if !self.nodes.iter().all(is_named) {
            label += &format!(" ({})", self.nodes.join(", "));
        }
        display::clip(&label, 160)
    }
}

/// The spans of all injected faults, by their beginnings. One that was never healed lasts to the end of the run.
pub(super) fn bands(history: &History, cause_files: &CauseFiles, end_ns: u64) -> Vec<Band> {
    let evidence = |it: &FaultEvent| display::clip(&it.value.evidence, EVIDENCE_CHARS_MAX);
    let mut bands = Vec::new();
    for Injection { event: fault, healed } in Injection::all(&history.faults).take(ROWS_MAX) {
        for (span, what) in history.fault_spans(fault).described(&fault.value.what) {
            let (to, gone) = match injected(fault) {
                true => span.lifted.unwrap_or((end_ns, end_ns)),
                false => (fault.time, fault.time),
            };
            let mut band = Band {
                name: fault.f.clone(),
                what: display::clip(&what, display::WHY_CHARS_MAX),
                from: seconds(span.imposed.0),
                certain: seconds(span.imposed.1),
                to: seconds(to),
                gone: seconds(gone),
                outcome: outcome(fault),
                in_force: injected(fault),
                ends_nodes: ends_node(fault),
                healed: healed.map(outcome),
                nodes: span.nodes.clone(),
                evidence: evidence(fault),
                healed_evidence: healed.map(evidence).unwrap_or_default(),
            };
            // A pinned fault does nothing while it waits for its event.
            if let Some(us) = cause_files.pinned_hit(fault.value.id).map(stretch) {
                [band.from, band.certain] = [us.start as f64 / 1e6; 2];
                if !ends_node(fault) {
                    [band.to, band.gone] = [us.end as f64 / 1e6; 2];
                }
            }
            bands.push(band);
        }
    }
    bands.sort_by(|a, b| a.from.total_cmp(&b.from));
    bands
}

/// The edges of all faults as lines, with their times in seconds. Each stands at the earliest time at which it can have acted, so that
/// no effect is listed before its cause.
pub(super) fn lines(history: &History) -> Vec<(f64, String)> {
    let mut lines = Vec::new();
    for Injection { event: fault, healed } in Injection::all(&history.faults) {
        let spans = history.fault_spans(fault);
        for (span, what) in spans.described(&fault.value.what) {
            let line = |phase: &str, (from, to): Between, probed: Option<&FaultEvent>| {
                let mut text = format!("{} {phase}", fault.f);
                text.extend((!span.nodes.is_empty()).then(|| format!(" on {}", span.nodes.join(", "))));
                text.extend((what != span.nodes.join(", ")).then(|| format!(": {what}")));
                text.extend(
                    (clock(from, 3) != clock(to, 3))
                        .then(|| format!(", at some time from {} to {}", clock(from, 3), clock(to, 3))),
                );
                text.extend(
                    probed
                        .filter(|it| *span == spans.main && !it.value.evidence.is_empty())
                        .map(|it| format!(" ({})", it.value.evidence)),
                );
                (seconds(from), text)
            };
            if fault.f == partita_history::AFTER_LOST_MAJORITY {
                lines.push(line("began", (fault.time, fault.time), Some(fault)));
                lines.extend(span.lifted.map(|at| line("ended", at, healed)));
            } else if injected(fault) {
                lines.push(line("injected", span.imposed, Some(fault)));
                lines.extend(span.lifted.map(|at| line("healed", at, healed)));
            } else {
                lines.push(line("skipped", (fault.time, fault.time), Some(fault)));
            }
        }
    }
    lines.sort_by(|a, b| a.0.total_cmp(&b.0));
    lines
}

fn outcome(fault: &FaultEvent) -> &'static str {
    match (fault.value.phase, fault.value.outcome) {
        (FaultPhase::Planned, _) => "",
        (_, Some(FaultOutcome::Confirmed)) => "confirmed",
        (_, Some(FaultOutcome::Skipped)) => "skipped",
        (_, Some(FaultOutcome::Uncertain) | None) => "unconfirmed",
    }
}

/// All phases of all faults.
#[derive(Serialize)]
pub(super) struct Table {
    rows: Vec<Row>,
    left_out: usize,
}

#[derive(Serialize)]
struct Row {
    time: f64,
    id: u64,
    name: String,
    phase: FaultPhase,
    outcome: &'static str,
    what: String,
    /// Each hit node, with its role where that is known.
    nodes: Vec<String>,
    links: String,
    evidence: String,
}

/// The table of faults.
pub(super) fn table(history: &History) -> Table {
    let rows: Vec<Row> = history.faults.iter().take(ROWS_MAX).map(row).collect();
    Table {
        left_out: history.faults.len() - rows.len(),
        rows,
    }
}

fn row(fault: &FaultEvent) -> Row {
    let value = &fault.value;
    let node = |node: &String| match value.roles.get(node) {
        Some(role) => format!("{node} ({role})"),
        None => node.clone(),
    };
    let mut links = value.links[..value.links.len().min(LINKS_MAX)].join(" ");
    if value.links.len() > LINKS_MAX {
        links.push_str(&format!(" and {} more", value.links.len() - LINKS_MAX));
    }
    Row {
        time: seconds(fault.time),
        id: value.id,
        name: fault.f.clone(),
        phase: value.phase,
        outcome: outcome(fault),
        what: value.what.clone(),
        nodes: value.nodes.iter().map(node).collect(),
        links,
        evidence: display::clip(&value.evidence, EVIDENCE_CHARS_MAX),
    }
}
