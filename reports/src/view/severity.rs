//! The data for the severity of a violation: its size, and which weaker guarantees still hold.

use partita_checker::{Anomaly, Edge, Holds, Level, Severity};
use serde::Serialize;

use crate::display;

/// The longest cycle that is shown.
const CYCLE_MAX: usize = 12;

/// The severity of the violation on one key.
#[derive(Serialize)]
pub(super) struct SeverityView {
    /// The sizes, in sentences.
    sizes: Vec<String>,
    levels: Vec<Guarantee>,
}

/// A guarantee, and whether it was kept.
#[derive(Serialize)]
struct Guarantee {
    name: &'static str,
    /// What it promises, in a sentence.
    meaning: &'static str,
    answer: &'static str,
    /// How it was broken, or why that is not known.
    why: Option<String>,
}

/// None if the severity was not measured.
pub(super) fn severity(anomaly: &Anomaly) -> Option<SeverityView> {
    let severity = anomaly.severity.as_ref()?;
    Some(SeverityView {
        sizes: sizes(severity),
        levels: severity.levels.iter().map(guarantee).collect(),
    })
}

fn sizes(severity: &Severity) -> Vec<String> {
    let clip = |line: &String| display::clip(line, display::WHY_CHARS_MAX);
    severity.sizes().iter().map(clip).collect()
}

fn guarantee(level: &Level) -> Guarantee {
    let (answer, why) = match &level.holds {
        Holds::Yes => ("yes", None),
        Holds::No { why, .. } => ("no", Some(why)),
        Holds::NotKnown { why } => ("unknown", Some(why)),
    };
    Guarantee {
        name: level.consistency.name(),
        meaning: level.consistency.meaning(),
        answer,
        why: why.map(|why| display::clip(why, display::WHY_CHARS_MAX)),
    }
}

/// The cycle, if it is short enough to be read.
pub(super) fn cycle(anomaly: &Anomaly) -> Vec<Edge> {
    if anomaly.cycle.len() > CYCLE_MAX {
        return Vec::new();
    }
    anomaly.cycle.iter().map(clipped).collect()
}

/// An edge with its explanation clipped.
pub(super) fn clipped(edge: &Edge) -> Edge {
    Edge {
        why: display::clip(&edge.why, display::WHY_CHARS_MAX),
        ..edge.clone()
    }
}
