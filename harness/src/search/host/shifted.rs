//! A scenario is a list of times, so any change of a library shifts it. That it passes then shows no fix, and this looks further.

use std::collections::BTreeSet;

use partita_history::printable;
use partita_simulator::{HostScenario, Scenario};

use super::lanes::Task;
use super::runner::Runner;
use super::seed::{Further, Judged};
use super::shrink::neighbours;
use crate::text::log_templates::fits;
use crate::text::units::counted;
use crate::triage::Case;

/// So many tries find, 19 times in 20, a bug that comes in one of 20.
const TRIES: usize = 60;

/// Looks for the finding of a `stored` scenario whose run has gone differently, and has had other `cases` or none. It tries other seeds
/// of that scenario, and new seeds with its variables. Returns the run that has ended that, or else says what the passes are worth.
/// If it is part of a search, the first run with each other violation is returned too.
///
/// # Errors
/// When the host can't be started again.
pub(super) fn seek(
    runner: &mut Runner<'_>,
    stored: &Scenario,
    (judged, cases): (&Judged, &[Case]),
    is_in_search: bool,
    is_over: &dyn Fn() -> bool,
) -> anyhow::Result<(Vec<Further>, Option<String>)> {
    let (hosted, Some(host)) = (runner.hosted, &stored.host) else {
        return Ok(Default::default());
    };
    let symptom = host.shown.as_ref().and_then(|it| it.symptom.as_ref());
    let has_come = |symptom: &String| cases.iter().any(|it| fits(&it.symptom, symptom));
    let is_shifted = match &host.shown {
        Some(shown) => shown.fingerprint != judged.fingerprint() && symptom.is_some_and(|it| !has_come(it)),
        // It does not say how it went. Only that of a finding was shrunk, and so has its requests fixed.
        None => stored.turns.is_some(),
    };
    if !is_shifted || judged.error.is_some() {
        return Ok(Default::default());
    }
    let (mut found, mut runs, mut beside) = (Vec::new(), 0, BTreeSet::new());
    let others = neighbours(stored).skip(1).take(TRIES);
    for (other, draws) in others.flat_map(|it| [(it.clone(), false), (it, true)]) {
        if is_over() {
            break;
        }
        let other = match draws {
            true => runner.run(Task::drawing(
                with_variables(hosted.draw(other.seed), host),
                false,
            ))?,
            false => runner.replay(&other, false)?,
        };
        runs += 1;
        let is_sought =
            |it: &Case| symptom.map_or(!has_come(&it.symptom) && !draws, |own| fits(&it.symptom, own));
        let failing = other.cases(hosted).into_iter().filter(Case::fails);
        let (sought, others): (Vec<_>, Vec<_>) = failing.partition(is_sought);
        if !sought.is_empty() || other.error.is_some() {
            let others = if is_in_search { others } else { Vec::new() };
            found.push(([sought, others].concat(), other));
            return Ok((found, None));
        }
        let before = beside.len();
        beside.extend(others.iter().filter(|it| !has_come(&it.symptom)).map(Case::name));
        if is_in_search && beside.len() > before {
            found.push((others, other));
        }
    }
    let runs = counted(runs, "further run");
    let mut warning = match symptom {
        Some(symptom) => format!(
            "the scenario went differently, and `{symptom}` came in none of {runs} with its faults or its variables. A rare bug may remain, so hunt until it is probably fixed"
        ),
        None if cases.is_empty() => format!(
            "the scenario does not name its finding, and {runs} did not bring one back. That proves no fix"
        ),
        None => format!(
            "the scenario does not name its finding. If that was another than has come, {runs} without it prove no fix"
        ),
    };
    // They don't fail the replay, which would then be red for as long as any bug is open.
    if !beside.is_empty() {
        let names = Vec::from_iter(beside).join("; ");
        warning += &format!(". These runs had other violations, which a search reports: {names}");
    }
    Ok((found, Some(printable(&warning).into_owned())))
}

fn with_variables(mut scenario: Scenario, of: &HostScenario) -> Scenario {
    if let Some(host) = &mut scenario.host {
        host.variables.clone_from(&of.variables);
    }
    scenario
}
