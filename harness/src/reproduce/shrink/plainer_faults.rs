//! What may stand in for a fault, and is easier to bring about by hand.

use std::collections::BTreeSet;

use partita_generator::failpoints::THEN;
use partita_generator::settings::Settings;
use partita_nemesis::fault::{self, Failpoint};

use super::plan_reductions::changed;
use super::sighting::Sighting;
use super::test_case_reductions::{restarts, steps};
use crate::plan::failpoints::only;
use crate::plan::{FaultStep, Plan, TestCaseStep, failpoints, is_crash};
use crate::reproduce::starts::{self, Heir};
use crate::triage::trigger::{STOP, with_milder_faults};

/// If a fault may have struck in at most so many calls, a crash is tried after each.
const PLACES_MAX: usize = 4;
/// How long the node is down after a crash that stands in for a failed call, in milliseconds.
const DOWN_MS: u64 = 100;

/// The crashes that are a part of this fault, the mildest first. A failed call ends with one.
fn milder_crashes(plan: &Plan, name: &str, settings: &Settings) -> Vec<&'static str> {
    let harshest = settings.text(THEN).filter(|it| *it != STOP).unwrap_or(name);
    let milder = with_milder_faults(harshest).filter(|&it| it != name && plan.may_replace(name, it));
    let crashes = milder.filter_map(fault::find);
    let mut crashes = Vec::from_iter(crashes.filter(|it| is_crash(*it)).map(|it| it.name()));
    crashes.reverse();
    crashes
}

/// The test case with something in place of the fault at `at`, the plainest first: a clean reopen, a crash between two calls, a crash that
/// loses less, fewer crashes during the restart, or a failpoint that counts fewer calls.
pub(super) fn in_test_case(test_case: &Plan, at: usize) -> Vec<Plan> {
    let steps = steps(test_case);
    let TestCaseStep::Fault(own) = &steps[at] else {
        return Vec::new();
    };
    let step = |fault: &str, settings| {
        TestCaseStep::Fault(FaultStep {
            fault: fault.into(),
            seed: own.seed,
            settings,
        })
    };
    let aimed_at =
        |failpoint: &Failpoint| step(&own.fault, failpoints::with(&own.settings, failpoint.to_string()));
    let (milder, failpoint) = (
        milder_crashes(test_case, &own.fault, &own.settings),
        Failpoint::of(&own.settings),
    );
    let mut unaimed = vec![TestCaseStep::reopen()];
    unaimed.extend(milder.iter().map(|it| step(it, Settings::default())));
    if failpoint.is_some() && fault::find(&own.fault).is_some_and(is_crash) {
        unaimed.push(step(
            &own.fault,
            only(&own.settings, |it| it != Failpoint::SETTING),
        ));
    }
    let (places, mut others) = (places(steps, at), Vec::new());
    for step in unaimed {
        others.extend(places.iter().rev().map(|&place| (place, step.clone())));
    }
    if let Some(failpoint) = failpoint {
        let aim = only(&own.settings, |it| it == Failpoint::SETTING);
        others.extend(milder.iter().map(|it| (at, step(it, aim.clone()))));
        if own.settings.text(THEN).is_some() && milder.len() > 1 {
            others.push((at, step(&own.fault, only(&own.settings, |it| it != THEN))));
        }
        others.extend(failpoint.parts().iter().map(|it| (at, aimed_at(it))));
        let first = failpoint.clone().at_first_call();
        if first != failpoint {
            let before_last = steps.len().saturating_sub(2).max(at);
            others.extend([before_last, at].map(|place| (place, aimed_at(&first))));
            others.extend(sooner(&failpoint).iter().map(|it| (at, aimed_at(it))));
        }
    }
    let replaced = |(place, step): (usize, TestCaseStep)| {
        let left = |it| {
            if it == at {
                starts::count(&step)
            } else {
                usize::MAX
            }
        };
        let variables = starts::variables_of(
            &test_case.variables,
            &starts::remaining(steps, Heir::Earlier, left),
        );
        let mut steps = steps.to_vec();
        steps.remove(at);
        steps.insert(place, step);
        changed(test_case, |plan| {
            (plan.steps, plan.variables) = (Some(steps), variables)
        })
    };
    others.into_iter().filter_map(replaced).collect()
}

/// Where the restart of the fault at `at` may have come. One with a failpoint strikes in a later step, mostly the next or the last.
/// After a failed call, the store may go on until the next restart.
fn places(steps: &[TestCaseStep], at: usize) -> BTreeSet<usize> {
    if !steps[at].is_aimed() {
        return [at].into();
    }
    let next = restarts(steps)
        .into_iter()
        .find(|&it| it > at)
        .unwrap_or(steps.len());
    let near = if next - at - 1 <= PLACES_MAX { next } else { at + 2 };
    (at..near).chain([next - 1, steps.len() - 1]).collect()
}

/// The failpoint at its second call, and at half its count. A batch can't shrink below the writes that a failpoint counts in it.
fn sooner(failpoint: &Failpoint) -> Vec<Failpoint> {
    let text = failpoint.to_string();
    let words = Vec::from_iter(text.split(' '));
    let [side, call, count, rest @ ..] = words.as_slice() else {
        return Vec::new();
    };
    let count: usize = count.parse().unwrap_or(1);
    let fewer = [2, count / 2].into_iter().filter(|it| (2..count).contains(it));
    fewer
        .filter_map(|it| format!("{side} {call} {it} {}", rest.join(" ")).parse().ok())
        .collect()
}

/// The plan of clients with a crash in place of the failed call at `at`: where that was healed, or at its failpoint.
pub(super) fn for_failed_call(plan: &Plan, found: &Sighting, at: usize) -> Vec<Plan> {
    let own = &plan.faults[at];
    let fails_a_call = failpoints::fails_a_call(&own.fault);
    let Some(span) = found.faults.get(&own.id).filter(|_| fails_a_call) else {
        return Vec::new();
    };
    let last_ms = plan.time_limit_ms.saturating_sub(DOWN_MS);
    let moments = [
        ((span.began_ms + own.for_ms).min(last_ms), Settings::default()),
        (own.at_ms, only(&own.settings, |it| it == Failpoint::SETTING)),
    ];
    let crashes = milder_crashes(plan, &own.fault, &own.settings).into_iter();
    let plans = crashes.flat_map(|crash| {
        moments.clone().map(|(at_ms, settings)| {
            changed(plan, |request| {
                let it = &mut request.faults[at];
                (it.fault, it.settings) = (crash.into(), settings);
                (it.at_ms, it.for_ms) = (at_ms, own.for_ms.min(DOWN_MS));
                request.faults.sort_by_key(|it| it.at_ms);
            })
        })
    });
    plans.flatten().collect()
}
