//! Checks that the run did what was planned: enough operations succeeded, and every fault that was asked for took effect.

use std::collections::BTreeSet;

use partita_checker::sql;
use partita_generator::faults::PlannedFault;
use partita_history::{FaultOutcome, FaultPhase, History};
use partita_stored_run::evidence::expected::{Counted, Work};
use partita_stored_run::{CheckOutcome, EndReason};

use super::Case;

pub(super) fn check(
    &Case {
        evidence, history, ..
    }: &Case<'_>,
) -> Option<CheckOutcome> {
    let expected = &evidence.expected.faults;
    let mut missing = Vec::new();
    if evidence.ended() == EndReason::Interrupted {
        // This comes first, because it may be why anything else is missing.
        missing.push("the run was interrupted before its time limit".into());
    }
    missing.extend(shortfalls(&evidence.expected.work, history));
    let events = history.faults.iter().map(|event| &event.value);
    let begun: BTreeSet<u64> = events.clone().map(|value| value.id).collect();
    let effective: BTreeSet<u64> = events
        .filter(|value| value.phase == FaultPhase::Injected && value.outcome == Some(FaultOutcome::Confirmed))
        .map(|value| value.id)
        .collect();

    let took = |name: &String| {
        let mut events = history.faults.iter().filter(|event| event.f == *name);
        events.any(|event| event.value.outcome == Some(FaultOutcome::Confirmed))
    };
    missing.extend(
        (expected.of_test_cases.iter())
            .filter(|name| !took(name) && !evidence.load.test_cases.faults.contains(*name))
            .map(|name| format!("no `{name}` took effect")),
    );

    let mut reported = BTreeSet::<u64>::new();
    for (asked, planned) in &expected.asked {
        if planned.is_empty() {
            missing.push(format!("the plan has no `{asked}`"));
        } else if planned.is_disjoint(&effective) {
            // A paced run ends before some of the faults that were drawn, and its table has only the others.
            let tried = planned.intersection(&begun).count();
            let count = if tried == 0 { planned.len() } else { tried };
            let skipped = history.faults.iter().map(|it| &it.value).find(|it| {
                planned.contains(&it.id)
                    && it.outcome == Some(FaultOutcome::Skipped)
                    && !it.evidence.is_empty()
            });
            let why = skipped.map_or(String::new(), |it| {
                format!(" (skipped: {:.200})", partita_history::printable(&it.evidence))
            });
            missing.push(format!("no `{asked}` took effect, of {count} planned{why}"));
            reported.extend(planned);
        }
    }
    for planned @ PlannedFault { id, fault, shape, .. } in &expected.required {
        if !effective.contains(id) && !reported.contains(id) {
            let at = planned.at_ms as f64 / 1e3;
            missing.push(format!(
                "the `{fault}:{shape}` planned at {at} s did not take effect"
            ));
        }
    }
    missing.extend(expected.no_time.clone());
    Some(CheckOutcome::Missing(missing))
}

/// A clause for each kind of operation of which too few succeeded.
pub fn shortfalls(work: &Work, history: &History) -> Vec<String> {
    let least = work.least;
    match &work.counted {
        Counted::Nothing => Vec::new(),
        Counted::SqlTestCases => {
            let judged = sql::TestCases::of(history).ok().map(|it| it.tally.judged());
            Vec::from_iter(judged.filter(|&judged| judged < least).map(|judged| {
                format!(
                    "the number of test cases that were judged is {judged} (the least for a pass is {least})"
                )
            }))
        }
        Counted::CallsOnMap => partita_workloads::shortfalls_on_map(history, least),
        Counted::Functions { names, load_ns } => {
            let names = Vec::from_iter(names.iter().map(String::as_str));
            partita_workloads::too_few_in_load(&names, history, least, *load_ns)
        }
    }
}
