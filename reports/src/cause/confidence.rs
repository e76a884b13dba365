//! Says what the cause of a violation is, and how far that is established.

use partita_checker::Verdict;
use partita_history::FaultEvent;
use partita_history::ordered_map::RESTART;
use partita_stored_run::history_queries::injected;

use super::picture::struck_us;
use super::words;
use crate::report::Report;
use crate::{anomaly_context, display};

/// How many faults a headline names.
const NAMED_MAX: usize = 4;

/// The faults without which the run passed, in the order in which they struck, each with the number of those runs.
fn established<'a>(run: &'a Report<'_>) -> Vec<(&'a FaultEvent, u64)> {
    let faults = run.history.faults.iter().filter(|it| injected(it));
    let mut faults =
        Vec::from_iter(faults.filter_map(|it| Some((it, run.cause_files.passed_without(it.value.id)?))));
    faults.sort_by_key(|(it, _)| struck_us(&run.cause_files, it));
    faults
}

/// The part of a headline that names faults.
pub(crate) fn cause(run: &Report<'_>) -> Option<String> {
    let faults = established(run);
    if faults.is_empty() || run.verdict() != Verdict::Invalid {
        return None;
    }
    let named = faults.iter().take(NAMED_MAX);
    let mut named = Vec::from_iter(named.map(|(it, _)| words::with_event(&run.cause_files, it)));
    if let more @ 1.. = faults.len() - named.len() {
        named.push(format!("and {}", display::counted(more as u64, "more fault")));
    }
    Some(display::printable(&format!("Cause: {}.", named.join("; "))).into_owned())
}

/// What stands below the headline of a violation: the state of the nodes, and what is known of the cause.
pub(crate) fn cause_confidence(run: &Report<'_>) -> Option<String> {
    // The script of an SQL test case says whether it has a crash.
    let is_sql = run
        .main_check()
        .is_some_and(|it| partita_checker::Model::is_sql(&it.model));
    if run.verdict() != Verdict::Invalid || is_sql {
        return None;
    }
    if run.before_all_faults().is_some() {
        return Some("The first violation came before any fault, so no fault caused that one.".into());
    }
    let gist = run
        .main_anomaly()
        // They are those of the harm, which may have come long after the step that the headline tells.
        .filter(|_| run.first_step().is_none())
        .and_then(|it| anomaly_context::evidence(run, run.timeline(), it).gist);
    let gist = gist.map(|gist| format!("Circumstances: {}.", display::printable(&gist)));
    // The proof refers to the faults of the headline, and the gist may name others.
    let sentences = Vec::from_iter(proof(run).into_iter().chain(gist));
    (!sentences.is_empty()).then(|| sentences.join("\n"))
}

fn proof(run: &Report<'_>) -> Option<String> {
    let all = run.history.faults.iter().filter(|it| injected(it)).count();
    let faults = established(run);
    if let Some(least) = faults.iter().map(|(_, passed)| *passed).min() {
        let which = if faults.len() == 1 {
            "that fault"
        } else {
            "any one of these faults"
        };
        let bound = if faults.iter().all(|it| it.1 == least) {
            ""
        } else {
            "at least "
        };
        let others = match all - faults.len() {
            0 => String::new(),
            1 => " Whether the other fault matters is not established.".into(),
            more => format!(" Whether the {more} other faults matter is not established."),
        };
        let runs = display::counted(least, "run");
        return Some(format!(
            "Without {which}, the same plan passed in {bound}{runs}.{others}"
        ));
    }
    // A test case may record a crash only as a restart.
    let has_faults = all > 0 || run.history.operations().any(|it| it.f == RESTART);
    let text = match (has_faults, &run.cause_files.shrunk) {
        (true, Some(folder)) => {
            let folder = display::printable(folder);
            return Some(format!(
                "This run does not establish the cause. It was shrunk: see {folder}/report.html."
            ));
        }
        // A bare history need not record its faults, and can't be run again.
        (false, _) if run.plan.is_none() => return None,
        (true, None) if run.plan.is_none() => "The cause is not established.",
        (false, _) => "The run failed although no fault was injected.",
        (true, None) if run.summary.facts.shrunk_plan.is_some() => "This plan is shrunk already.",
        (true, None) if run.cause_files.cause.is_some() => {
            "The cause is not established: this run is shrunk, but has no passing run to compare with. `partita shrink` tries again."
        }
        (true, None) if run.first_step().is_some() => {
            "`partita shrink` finds out which faults of this run lead to the first violation."
        }
        (true, None) => {
            "The cause is not established. `partita shrink` finds out which faults of this run matter."
        }
    };
    Some(text.into())
}
