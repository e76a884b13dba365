//! Whatever is named as the reason why a level is broken has to be something that this level forbids.

use partita_transactions::{Anomaly, Edge, EdgeKind, Holds, Level, Report};

/// Looks at all anomalies, and at the one that is named for each broken level.
///
/// # Errors
/// The level, and what is wrong with its reason.
pub(crate) fn fit(report: &Report, truth: &[bool; Level::ALL.len()]) -> Result<(), String> {
    for (level, &holds) in Level::ALL.iter().zip(truth) {
        let wrong = report.anomalies.iter().find(|it| holds && it.kind.breaks(*level));
        if let Some(anomaly) = wrong {
            return Err(format!("{level} holds, and forbids {}", anomaly.kind.name()));
        }
    }
    for rung in report.ladder.iter().filter(|rung| rung.holds == Holds::No) {
        let level = rung.level;
        let Some(reason) = rung.broken_by.map(|at| &report.anomalies[at]) else {
            return Err(format!("nothing shows why {level} is broken"));
        };
        let name = reason.kind.name();
        if !reason.kind.breaks(level) {
            return Err(format!("{name} does not break {level}"));
        }
        if !forbids(level, &reason.cycle) {
            return Err(format!("{level} allows the cycle that is shown as {name}"));
        }
        if !level.implies(Level::RepeatableRead) && describes_write_skew(reason) {
            return Err(format!("{level} allows write skew, which was reported as {name}"));
        }
    }
    Ok(())
}

/// Does the level forbid such a cycle? Its edges say what it is, whatever it is called.
fn forbids(level: Level, cycle: &[Edge]) -> bool {
    let has = |kind: EdgeKind| cycle.iter().any(|edge| edge.kind == kind);
    let is_missed = |edge: &Edge| edge.kind == EdgeKind::ReadWrite;
    let missed = cycle.iter().filter(|edge| is_missed(edge)).count();
    let next = cycle.iter().cycle().skip(1);
    let in_a_row = cycle.iter().zip(next).any(|(a, b)| is_missed(a) && is_missed(b));
    let fits_data = match level {
        Level::ReadUncommitted => missed == 0 && !has(EdgeKind::WriteRead),
        Level::ReadCommitted => missed == 0,
        // A lost update is a single miss.
        Level::CursorStability
        | Level::MonotonicAtomicView
        | Level::ReadAtomic
        | Level::Causal
        | Level::ParallelSnapshotIsolation => missed <= 1,
        level if level.implies(Level::RepeatableRead) => true,
        _ => !in_a_row,
    };
    fits_data
        && (!has(EdgeKind::Process) || level.implies(Level::StrongSessionSnapshotIsolation))
        && (!has(EdgeKind::RealTime) || level.implies(Level::StrongSnapshotIsolation))
}

fn describes_write_skew(anomaly: &Anomaly) -> bool {
    let phrases = ["as in write skew", "each missed a change"];
    phrases.iter().any(|phrase| anomaly.story.contains(phrase))
}
