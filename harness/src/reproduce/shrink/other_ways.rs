//! Test cases that reach the same state in another way. A store flushes when it is told to, or when it is full. A key goes with a
//! `delete`, or with its range. And a window for a crash spans several calls. So one bug can have many different needs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use partita_generator::Op;
use partita_history::Value;
use partita_history::ordered_map::{MAINTAIN, SPACE, argument};
use partita_nemesis::fault::{self, Failpoint};
use partita_stored_run::CheckKind;

use super::plan_reductions::changed;
use super::search::Search;
use crate::os::files;
use crate::plan::{Plan, TestCaseStep, failpoints, is_crash};
use crate::triage::signature::Signature;
use crate::triage::trigger::{Need, Trigger};

/// The numbers of puts that stand in for a maintenance call.
const FILLS: [usize; 2] = [8, 32];
/// The values of those puts begin here, above the values of any step.
const FILL_VALUES: i64 = 2_000_000;
/// Each maintenance call is tried in place of so many single puts.
const PUTS_REPLACED: usize = 5;
/// Without one of its needs, a test case is tried with its fault at so many calls on the same file.
const CALLS_ON_FILE: usize = 3;

/// The most that a violation can need of a plan. The last words of a node say more than where it had crashed before.
pub(super) fn trigger_of(plan: &Plan, signature: &Signature) -> Trigger {
    let mut trigger = plan.widest_trigger();
    trigger.retain(|it| !(it.is_failpoint() && signature.kind() == CheckKind::Processes));
    trigger
}

impl Search<'_, '_> {
    /// The other needs with which the shrunk test case fails too.
    ///
    /// They are tried while the bug is new, and not when a violation is compared with its suppression. So a bug that comes later can't borrow them.
    pub(super) fn other_triggers(&mut self) -> BTreeSet<Trigger> {
        let test_case = self.plan().clone();
        let mut failing = vec![test_case.clone()];
        failing.extend(self.trials.failing(filled_otherwise(&test_case)));
        let mut all = BTreeSet::from_iter(failing.iter().map(|it| trigger_of(it, self.signature)));
        let deleting = self
            .trials
            .failing(failing.iter().filter_map(deleted_otherwise).collect());
        if let Some(other) = deleting.first() {
            all.extend(exchanged(&all, &other.widest_trigger(), is_deletion));
        }
        if self.widest_trigger().iter().any(Need::is_failpoint) {
            for moved in self.trials.failing(struck_elsewhere(
                &test_case,
                &calls_to_disk(&self.trials.original().sighting.run),
            )) {
                all.extend(exchanged(&all, &moved.widest_trigger(), Need::is_failpoint));
            }
        }
        all.remove(&self.widest_trigger());
        all
    }

    /// If the shrunk test case has one of the `known` needs and maintenance calls besides, those may only bring on a flush. So tries a few
    /// puts in their place, and the other calls. More puts would bring on the known bug, whatever this one is.
    pub(super) fn without_stand_ins(&mut self, known: &[Trigger]) -> anyhow::Result<()> {
        let (test_case, calls) = (self.plan(), self.plan().target.facts().maintenance);
        let plain = &self.widest_trigger() - &calls.iter().map(|&it| Need::Call(it.into())).collect();
        if known.contains(&self.widest_trigger()) || !known.contains(&plain) {
            return Ok(());
        }
        let by_calls = calls.iter().map(|name| maintained_by(test_case, name));
        let test_cases = by_calls.chain((1..=FILLS[0]).map(|count| filled_by_puts(test_case, count)));
        let test_cases = test_cases
            .flatten()
            .filter(|it| known.contains(&trigger_of(it, self.signature)))
            .collect();
        self.once(|search| search.improve("trying other maintenance", test_cases))
            .map(drop)
    }
}

/// The calls that the store makes, as in `fsync of #.log`. A run that has not searched crash points knows none.
fn calls_to_disk(run: &Path) -> BTreeSet<String> {
    let points: BTreeMap<String, serde::de::IgnoredAny> =
        files::read_json(&run.join(files::CRASH_POINTS)).unwrap_or_default();
    let calls = points.keys().filter_map(|point| {
        format!("before {point}")
            .parse::<Failpoint>()
            .ok()?
            .call_and_files()
    });
    calls.map(|(call, files)| format!("{call} of {files}")).collect()
}

/// All these needs with one part taken from `other`. How a store is filled, how a key goes and where a crash strikes have no bearing
/// on each other.
fn exchanged(all: &BTreeSet<Trigger>, other: &Trigger, is_part: fn(&Need) -> bool) -> Vec<Trigger> {
    let exchanged = all.iter().map(|trigger| {
        let kept = trigger.iter().filter(|it| !is_part(it));
        kept.chain(other.iter().filter(|it| is_part(it)))
            .cloned()
            .collect()
    });
    exchanged.collect()
}

fn is_deletion(need: &Need) -> bool {
    matches!(need, Need::Call(name) if name == "delete" || name == "delete-range")
}

fn call<const N: usize>(f: &'static str, values: [Value; N]) -> TestCaseStep {
    TestCaseStep::of(&Op {
        f,
        key: None,
        value: argument(f, values),
    })
}

fn is_call(step: Option<&TestCaseStep>, f: &str) -> bool {
    step.and_then(TestCaseStep::call).is_some_and(|op| op.f == f)
}

/// The test case with other steps in place of those for which `replace` has any. `None` if it stays the same.
fn replaced(
    test_case: &Plan,
    replace: impl Fn(&[TestCaseStep], usize, Op) -> Option<Vec<TestCaseStep>>,
) -> Option<Plan> {
    let steps = test_case.steps.as_ref()?;
    let each = |(at, step): (usize, &TestCaseStep)| {
        step.call()
            .and_then(|op| replace(steps, at, op))
            .unwrap_or_else(|| vec![step.clone()])
    };
    let new = Vec::from_iter(steps.iter().enumerate().flat_map(each));
    (new != *steps).then(|| changed(test_case, |request| request.steps = Some(new)))?
}

/// Puts of new keys into the space that was last used.
pub(super) fn fill(steps: &[TestCaseStep], at: usize, count: usize) -> Vec<TestCaseStep> {
    let mut calls = steps[..=at].iter().rev().filter_map(TestCaseStep::call);
    let space = calls
        .find_map(|op| op.value.get(SPACE).cloned())
        .unwrap_or_default();
    let values = steps
        .iter()
        .filter_map(|it| match it.call()?.value.member("value") {
            Value::Int(value) => Some(value + 1),
            _ => None,
        });
    let first = values.fold(FILL_VALUES, i64::max) + (at * count) as i64;
    let put = |value: i64| {
        let letters = (value - FILL_VALUES)
            .to_string()
            .into_bytes()
            .into_iter()
            .map(|digit| char::from(digit - b'0' + b'a'));
        call(
            "put",
            [
                space.clone(),
                Value::Str("y".chars().chain(letters).collect()),
                value.into(),
            ],
        )
    };
    (first..).take(count).map(put).collect()
}

/// The test case with this one call for all its maintenance.
fn maintained_by(test_case: &Plan, name: &str) -> Option<Plan> {
    replaced(test_case, |_, _, op| {
        (op.f == MAINTAIN).then(|| vec![call(MAINTAIN, [name.into()])])
    })
}

/// The test case with so many puts for each maintenance call.
fn filled_by_puts(test_case: &Plan, count: usize) -> Option<Plan> {
    replaced(test_case, |steps, at, op| {
        (op.f == MAINTAIN).then(|| fill(steps, at, count))
    })
}

/// Test cases that make up for a need with plainer calls, or with those that they have already.
pub(super) fn making_up_for(test_case: &Plan, need: &Need) -> Vec<Plan> {
    let has = test_case.widest_trigger();
    let mut test_cases = match need {
        // It may be a threshold.
        Need::Variable(_) => Vec::from_iter(replaced(test_case, |steps, at, _| {
            Some([vec![steps[at].clone()], fill(steps, at, 2)].concat())
        })),
        Need::Call(name) if test_case.target.facts().maintenance.contains(&name.as_str()) => {
            let others = test_case
                .target
                .facts()
                .maintenance
                .iter()
                .filter(|it| *it != name && has.contains(&Need::Call((**it).into())));
            others.filter_map(|it| maintained_by(test_case, it)).collect()
        }
        // A plain read may be as wrong.
        Need::Call(name) if name == "snapshot" => Vec::from_iter(replaced(test_case, |_, _, op| {
            let read = op.f.strip_prefix("snapshot-")?;
            Some(vec![call(
                read,
                [SPACE, "key"].map(|name| op.value.member(name).clone()),
            )])
        })),
        // Any write may do.
        Need::Call(name) => Vec::from_iter(replaced(test_case, |steps, at, op| {
            (op.f == name).then(|| fill(steps, at, 1))
        })),
        _ => Vec::new(),
    };
    // Plainer calls move a window, and a milder crash narrows it.
    let moves_window = match need {
        Need::Fault(name) => fault::find(name).is_some_and(is_crash),
        need => need.is_of_load(),
    };
    if moves_window {
        test_cases.extend(struck_on_same_file(test_case));
    }
    let without = |it: &Plan| changed(it, |request| it.keep_only(request, &it.all_but(need)));
    test_cases.iter().filter_map(without).collect()
}

/// With writes in place of maintenance calls, or the other way round.
fn filled_otherwise(test_case: &Plan) -> Vec<Plan> {
    let by_writes = FILLS.map(|count| filled_by_puts(test_case, count));
    // No step of a shrunk test case can go, so a call must stand in for those that do.
    let thinner = replaced(test_case, |steps, at, op| {
        let is_named = |it: Op| {
            it.f != "put" && [it.value.get("key"), it.value.get("from")].contains(&op.value.get("key"))
        };
        let is_filler = op.f == "put" && at % 3 > 0 && is_call(steps.get(at - 1), "put");
        (is_filler && !steps.iter().filter_map(TestCaseStep::call).any(is_named)).then(Vec::new)
    });
    let thinner = thinner.as_ref().unwrap_or(test_case);
    let mut allowed = thinner.all_but(&Need::LargeValues);
    allowed.retain(|it| !matches!(it, Need::Variable(_)));
    let thinner = changed(thinner, |request| thinner.keep_only(request, &allowed));
    let thinner =
        thinner.filter(|it| it.steps != test_case.steps || it.widest_trigger() != test_case.widest_trigger());
    let by_calls = test_case.target.facts().maintenance.iter().flat_map(|&name| {
        let after_each = |steps: &[TestCaseStep], at: usize, _| {
            Some(vec![steps[at].clone(), call(MAINTAIN, [name.into()])])
        };
        [
            maintained_by(test_case, name),
            thinner.as_ref().and_then(|it| replaced(it, after_each)),
        ]
    });
    let steps = test_case.steps.as_deref().unwrap_or_default();
    let puts =
        (1..steps.len()).filter(|&at| is_call(steps.get(at - 1), "put") && is_call(steps.get(at), "put"));
    let for_one_put = puts.take(PUTS_REPLACED).flat_map(|put| {
        let calls = test_case.target.facts().maintenance.iter();
        calls.map(move |&name| {
            replaced(test_case, |_, at, _| {
                (at == put).then(|| vec![call(MAINTAIN, [name.into()])])
            })
        })
    });
    by_writes
        .into_iter()
        .chain(by_calls)
        .chain(for_one_put)
        .flatten()
        .collect()
}

/// With a range for each deleted key, or the other way round.
fn deleted_otherwise(test_case: &Plan) -> Option<Plan> {
    replaced(test_case, |steps, at, op| {
        let [space, key, from, to] = [SPACE, "key", "from", "to"].map(|name| op.value.member(name).clone());
        match (op.f, &key) {
            ("delete", Value::Str(text)) => Some(vec![call(
                "delete-range",
                [space, key.clone(), Value::Str(format!("{text}a"))],
            )]),
            ("delete-range", _) => {
                let keys = steps[..at]
                    .iter()
                    .filter_map(|it| it.call()?.value.get("key").cloned());
                let keys = BTreeSet::from_iter(keys.filter(|key| (&from..&to).contains(&key)));
                Some(
                    keys.into_iter()
                        .map(|key| call("delete", [space.clone(), key]))
                        .collect(),
                )
            }
            _ => None,
        }
    })
}

/// With its last failpoint before or after each of these calls.
fn struck_elsewhere(test_case: &Plan, calls: &BTreeSet<String>) -> Vec<Plan> {
    let points = calls
        .iter()
        .flat_map(|call| [format!("before {call}"), format!("after {call}")]);
    let moved = points.filter_map(|point| struck_at(test_case, point));
    moved
        .filter(|it| it.widest_trigger() != test_case.widest_trigger())
        .collect()
}

fn struck_on_same_file(test_case: &Plan) -> Vec<Plan> {
    let mut faults = test_case.fault_steps().rev();
    let place = faults.find_map(|it| Failpoint::of(&it.settings)?.call_and_files());
    let points = place.iter().flat_map(|(call, files)| {
        (1..=CALLS_ON_FILE).map(move |number| format!("before {call} {number} of {files}"))
    });
    points.filter_map(|point| struck_at(test_case, point)).collect()
}

fn struck_at(test_case: &Plan, failpoint: String) -> Option<Plan> {
    changed(test_case, |request| {
        if let Some(TestCaseStep::Fault(fault)) = request.steps.iter_mut().flatten().rfind(|it| it.is_aimed())
        {
            fault.settings = failpoints::with(&fault.settings, failpoint);
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::RunRequest;
    use crate::plan::tests::Definition;
    use crate::sample_cases::listed;

    #[test]
    fn another_way_to_delete_goes_with_each_way_to_fill() {
        use crate::sample_cases::trigger;
        let all = ["delete(), flush(), get()", "delete(), get()"]
            .map(trigger)
            .into();
        assert_eq!(
            exchanged(&all, &trigger("compact(), delete-range()"), is_deletion),
            ["delete-range(), flush(), get()", "delete-range(), get()"].map(trigger)
        );
    }

    #[test]
    fn a_test_case_is_filled_and_emptied_in_each_way_that_its_store_offers() {
        let definition = r#"
            node.command = "true {address} {data}"
            run.nodes = 1
            maintenance = { flush = { post = "/flush" }, compact = { post = "/compact" } }
            [ordered-map]
            put = { post = "/put/{key}", body = "{value}" }
            scan = { get = "/scan" }
            delete = { post = "/delete/{key}" }
            delete-range = { post = "/delete/{from}/{to}" }
        "#;
        let store = Definition::new(definition);
        let steps = [r#"put("a", 1)"#, r#"maintain("flush")"#, r#"delete("a")"#];
        let test_case = Plan::of(RunRequest {
            target: store.path(),
            workload: Some("short-lives".into()),
            nemesis: Vec::new(),
            steps: Some(steps.map(|it| TestCaseStep::Call(it.into())).into()),
            ..RunRequest::default()
        });
        let (test_case, trigger) = (test_case.unwrap(), |test_cases: &[Plan]| {
            Vec::from_iter(test_cases.iter().map(|it| listed(&it.widest_trigger())))
        });
        assert_eq!(
            trigger(&filled_otherwise(&test_case)),
            ["delete()", "delete()", "compact(), delete()"]
        );
        assert_eq!(
            trigger(&making_up_for(&test_case, &Need::Call("delete".into()))),
            ["flush()"]
        );
        let by_range = deleted_otherwise(&test_case).unwrap();
        assert_eq!(listed(&by_range.widest_trigger()), "delete-range(), flush()");
        assert_eq!(deleted_otherwise(&by_range).unwrap().steps, test_case.steps);
    }
}
