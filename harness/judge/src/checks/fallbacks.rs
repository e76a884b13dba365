//! Where a run did less than was asked for, and went on. None of this prevents a pass, but the pass names it.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::ordered_map::{REOPEN, RESTART};
use partita_history::{FaultPhase, Outcome, clock, counted, object};
use partita_stored_run::CheckOutcome::{self, Skipped};
use partita_stored_run::Outcomes;

use super::Case;
use crate::broken_clients;

pub(super) fn faults(run: &Case<'_>) -> Option<CheckOutcome> {
    run.evidence.expected.faults.left_out.clone().map(Skipped)
}

pub(super) fn power_cuts(run: &Case<'_>) -> Option<CheckOutcome> {
    let what = "power cuts, which a hunt or `--nemesis power-cut` makes";
    run.evidence
        .expected
        .lacks_power_cut
        .then(|| Skipped(what.into()))
}

pub(super) fn objects(run: &Case<'_>) -> Option<CheckOutcome> {
    let others = Vec::from_iter(
        run.evidence
            .expected
            .other_objects
            .iter()
            .map(|it| format!("[{it}]")),
    );
    let what = format!(
        "the definition's {}, which a hunt or another --workload tests",
        others.join(" and ")
    );
    (!others.is_empty()).then_some(Skipped(what))
}

/// An addition that was made twice passes for an earlier one of the same amount whose outcome is unknown.
pub(super) fn repeated_additions(run: &Case<'_>) -> Option<CheckOutcome> {
    let models = &run.evidence.expected.checking.models;
    models.first().filter(|it| *it == "counter")?;
    let (mut unknown, mut hidden) = (BTreeSet::new(), 0);
    for it in run.history.operations().filter(|it| it.f == "add") {
        match it.outcome {
            Outcome::Info => drop(unknown.insert((it.key, it.input))),
            Outcome::Ok => hidden += u64::from(unknown.contains(&(it.key, it.input))),
            Outcome::Fail => {}
        }
    }
    (hidden > 0).then(|| {
        Skipped(format!(
            "whether {} took effect only once, since one of unknown outcome had the same amount",
            counted(hidden, "addition")
        ))
    })
}

/// A fault of a written schedule has waited for another, so the schedule was not the one that its author meant.
pub(super) fn times(
    &Case {
        evidence, history, ..
    }: &Case<'_>,
) -> Option<CheckOutcome> {
    let late = history.faults.iter().filter_map(|it| {
        let planned = evidence
            .expected
            .faults
            .required
            .iter()
            .find(|planned| planned.id == it.value.id)?;
        let late_ms = it.value.effect.as_ref()?.late_ms?;
        let [at, late] = [planned.at_ms, late_ms].map(|it| clock(it * 1_000_000, 1));
        Some(format!(
            "the `{}:{}` planned at {at} waited {late} for an earlier fault",
            planned.fault, planned.shape
        ))
    });
    let late = Vec::from_iter(late);
    (!late.is_empty()).then(|| {
        Skipped(format!(
            "the times of the schedule, since {}",
            late.join(", and ")
        ))
    })
}

/// A fault has aimed at a snapshot, and none was seen.
pub(super) fn snapshots(
    &Case {
        evidence, history, ..
    }: &Case<'_>,
) -> Option<CheckOutcome> {
    let has_come = |id| {
        history
            .faults
            .iter()
            .any(|it| it.value.id == id && it.value.phase == FaultPhase::Healed)
    };
    let aimed = evidence
        .expected
        .faults
        .at_snapshots
        .iter()
        .find(|it| has_come(it.id))?;
    let (is_meant, aimed) = (aimed.is_asked_for, format!("`{}`", aimed.name));
    Some(Skipped(match evidence.nodes.snapshots_installed {
        Some(0) => format!("no node was seen to install a snapshot, although {aimed} aimed at that"),
        None if is_meant => {
            format!("{aimed} may have led to no snapshot, since the nodes don't tell when they install one")
        }
        _ => return None,
    }))
}

pub(super) fn rate(&Case { evidence, .. }: &Case<'_>) -> Option<CheckOutcome> {
    let (lowered, asked) = (evidence.load.lowered_rate?, evidence.expected.rate);
    Some(Skipped(format!(
        "the system was too slow for {asked} operations a second, and got {lowered}"
    )))
}

/// The functions that a run hardly tested. `--min-ok` can excuse them, and an ordered map has some that are seldom called.
pub(super) fn functions(run: &Case<'_>) -> Option<CheckOutcome> {
    let &Case {
        evidence, history, ..
    } = run;
    if evidence.expected.is_sql {
        return None;
    }
    let offered = evidence.expected.work.offered.iter();
    let mut counts = BTreeMap::from_iter(offered.map(|f| (f.as_str(), Outcomes::default())));
    let is_fault = |f| [object::CRASH, RESTART, REOPEN].contains(&f);
    for row in history.rows().filter(|row| !is_fault(row.f())) {
        let count = counts.entry(row.f()).or_default();
        match row.outcome() {
            Outcome::Ok => count.ok += 1,
            Outcome::Fail => count.fail += 1,
            Outcome::Info => count.info += 1,
        }
    }
    for call in &evidence.load.failed_maintenance {
        counts.entry(call).or_default();
    }
    let named = |is_meant: fn(&Outcomes) -> bool| {
        let meant = counts.iter().filter(|(_, count)| is_meant(count));
        let names = Vec::from_iter(meant.map(|(f, _)| format!("`{f}`")));
        (!names.is_empty()).then(|| names.join(", "))
    };
    let never = named(|count| count.ok == 0).map(|names| format!("no call of {names} succeeded"));
    let unknown = named(|count| count.ok > 0 && count.info > count.ok);
    let unknown = unknown.map(|names| format!("more calls of {names} had an unknown outcome than succeeded"));
    // A fault or a snapshot may be the reason, which only a test case rules out.
    let unverified = evidence.load.failed_verifies.iter().map(|(node, error)| {
        let error = partita_history::printable(error);
        format!("the files of {node} may be damaged, since its last `verify` failed with: {error}")
    });
    let gaps = Vec::from_iter(
        never
            .into_iter()
            .chain(unknown)
            .chain(unverified)
            .chain(open_without_faults(run)),
    );
    (!gaps.is_empty()).then(|| Skipped(gaps.join("; ")))
}

/// A healthy system answers clearly. If calls stay open before any fault, the definition probably lacks a rule for that answer.
fn open_without_faults(run: &Case<'_>) -> Option<String> {
    if !run.evidence.expected.is_definition {
        return None;
    }
    let mut early = broken_clients::before_faults(run.history)
        .filter(|it| it.f != object::CRASH && it.outcome == Outcome::Info);
    let first = early.next()?;
    let count = 1 + early.filter(|it| it.f == first.f).count();
    let error = partita_history::printable(first.error?);
    (count >= broken_clients::NO_CHANCE).then(|| format!("{count} calls of `{}` had an unknown outcome before any fault, the first with `{error:.100}`, so the definition may not say what that means", first.f))
}
