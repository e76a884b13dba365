//! What a plan has that a violation may need, and the same plan with less of that.
//!
//! Shrinking takes such parts out to learn what a violation needs. A hunt takes them out to get past it.

use partita_generator::Op;
use partita_generator::failpoints::THEN;
use partita_generator::healing::Healing;
use partita_generator::milestone::Milestone;
use partita_generator::settings::Settings;
use partita_history::Value;
use partita_history::ordered_map::{MAINTAIN, REOPEN, SPACE, argument};
use partita_nemesis::fault::{self, Failpoint};
use partita_workloads::ordered_map::{is_on_map, keyed};

use super::failpoints::fails_a_call;
use super::{FaultStep, Plan, RunRequest, TestCaseStep, failpoints, nemesis_syntax, variables};
use crate::triage::trigger::{Need, STOP, Trigger, with_milder, with_milder_faults, without_milder};

impl Plan {
    /// The functions of its object that the load may call.
    pub(crate) fn functions(&self) -> &'static [&'static str] {
        let offered = self.offered();
        if self.without_calls.is_empty() {
            return offered;
        }
        // Generators keep the list for as long as the run lasts, and it is small.
        Vec::from_iter(
            offered
                .iter()
                .copied()
                .filter(|f| self.makes_call(f) || self.is_basic(f)),
        )
        .leak()
    }

    fn offered(&self) -> &'static [&'static str] {
        match self.has_test_cases() && !is_on_map(self.workload) {
            true => self.workload.functions(),
            false => self.target.functions(self.workload.object()),
        }
    }

    /// The calls that must change nothing, as far as the load makes them.
    pub(crate) fn maintenance(&self) -> Vec<&'static str> {
        let offered = self.target.facts().maintenance.iter().copied();
        offered.filter(|call| self.makes_call(call)).collect()
    }

    pub(crate) fn makes_call(&self, f: &str) -> bool {
        self.without_calls.iter().all(|name| name != called(f)) && !(f == REOPEN && self.is_unpromised(STOP))
    }

    /// Whether no test case, and no other test of an ordered map, can do without this function.
    fn is_basic(&self, f: &str) -> bool {
        let offered = self.target.functions(self.workload.object());
        let read = ["scan", "range", "get"].into_iter().find(|f| offered.contains(f));
        ["put", "create-space", "spaces", keyed::READ].contains(&f)
            || keyed::STORING.contains(&f)
            || Some(f) == read
    }

    /// The name of the workload that lacks one function of this plan's workload, and that function. For example, `plain-register`
    /// has no `cas`, nor `create`, which is a `cas` from nothing.
    fn plainer_workload(&self) -> Option<(&'static str, &'static str)> {
        let name = match partita_workloads::cold_keys::fit(self.workload) {
            true => self.workload.object(),
            false => self.workload.name(),
        };
        let plain = partita_workloads::find(&format!("plain-{name}"))?;
        let mut lacks = self
            .workload
            .functions()
            .iter()
            .filter(|f| !plain.functions().contains(f));
        let only = lacks
            .next()
            .filter(|_| lacks.all(|f| *f == "create") && self.model.is_none())?;
        Some((plain.name(), only))
    }

    /// The most that a violation of this plan can need.
    pub(crate) fn widest_trigger(&self) -> Trigger {
        let mut trigger = Trigger::from_iter(self.optional_calls().into_iter().map(Need::Call));
        let steps = || self.steps.iter().flatten();
        let in_steps = self.fault_steps().map(|it| (&it.fault, &it.settings));
        for (name, settings) in in_steps.chain(self.faults.iter().map(|it| (&it.fault, &it.settings))) {
            let cause = Failpoint::of(settings).and_then(|it| it.cause().map(str::to_owned));
            let names = [Some(name.as_str()), settings.text(THEN), cause.as_deref()];
            trigger.extend(names.into_iter().flatten().map(|it| Need::Fault(it.into())));
            trigger.extend(place(name, settings));
        }
        trigger.extend(
            self.test_case_faults()
                .iter()
                .map(|it| Need::Fault(it.name().into())),
        );
        if steps().any(|it| *it == TestCaseStep::reopen()) || self.draws_steps() && self.makes_call(REOPEN) {
            trigger.insert(Need::Fault(STOP.into()));
        }
        let unusual = self
            .variables
            .iter()
            .chain(&self.drawn_by_test_cases.variables)
            .filter(|it| self.is_unusual(it));
        trigger.extend(unusual.cloned().map(Need::Variable));
        let has_own_size = self.target.facts().run_defaults.value_size.is_some();
        trigger.extend((self.padding().is_some() && !has_own_size).then_some(Need::LargeValues));
        without_milder(&trigger)
    }

    /// Whether its run draws one test case after another.
    pub(crate) fn draws_steps(&self) -> bool {
        self.has_test_cases() && self.steps.is_none()
    }

    /// Whether `NAME=VALUE` gives a variable with several values another than its first.
    fn is_unusual(&self, given: &str) -> bool {
        let ((name, value), known) = (variables::split(given), self.target.facts().variables);
        known
            .iter()
            .any(|it| it.name == name && it.values.len() > 1 && it.values[0] != value)
    }

    fn optional_calls(&self) -> Vec<String> {
        let (offered, is_mixed) = (
            self.offered().iter().copied(),
            is_on_map(self.workload) || self.has_test_cases(),
        );
        let offered = offered.filter(|f| is_mixed && !self.is_basic(f) && self.makes_call(f));
        let Some(steps) = &self.steps else {
            let offered = offered.filter(|f| self.draws_steps() || !["clear", "drop-space"].contains(f));
            let calls = offered
                .chain(self.maintenance())
                .chain(self.plainer_workload().map(|it| it.1));
            return calls.map(|f| called(f).to_owned()).collect();
        };
        // A test case ends with look-ups that are no steps.
        let mut calls = Vec::from_iter(offered.filter(|f| *f == "get").map(str::to_owned));
        for op in steps
            .iter()
            .filter_map(TestCaseStep::call)
            .filter(|op| op.f != REOPEN && !self.is_basic(op.f))
        {
            calls.extend(
                writes(&op)
                    .iter()
                    .any(|[.., value]| value.is_null())
                    .then(|| "delete".into()),
            );
            calls.push(name_of(&op));
        }
        calls
    }

    /// Takes out of its request all that is not `allowed`. A fault or a batch gives way to a milder one, if that is allowed.
    pub(crate) fn keep_only(&self, request: &mut RunRequest, allowed: &Trigger) {
        let has_call = |name: &str| {
            Need::Call(name.into())
                .and_milder()
                .all(|it| allowed.contains(&it))
        };
        let mut calls = self.optional_calls();
        calls.retain(|name| !has_call(name) && (self.steps.is_none() || name == "get"));
        if let Some((plain, f)) = self.plainer_workload().filter(|(_, f)| !has_call(f)) {
            calls.retain(|name| name != f);
            request.workload = Some(plain.into());
        }
        if self.draws_steps() {
            calls.extend((!allowed.contains(&Need::Fault(STOP.into()))).then(|| REOPEN.into()));
            let asked = request.nemesis.iter().map(|it| nemesis_syntax::named(it).0);
            let milder = asked.filter_map(|name| self.milder(name, &Settings::default(), allowed));
            request.nemesis = milder.map(|(name, _)| name).filter(|name| name != STOP).collect();
            request.nemesis.dedup();
        }
        request.without_calls.extend(calls);
        if let Some(steps) = &mut request.steps {
            let kept = steps.iter().flat_map(|step| match (step, step.call()) {
                (TestCaseStep::Fault(it), _) => Vec::from_iter(self.milder_step(it, allowed)),
                (_, Some(op)) if op.f == REOPEN => Vec::from_iter(
                    allowed
                        .contains(&Need::Fault(STOP.into()))
                        .then(TestCaseStep::reopen),
                ),
                (_, Some(op)) if !self.is_basic(op.f) => plainer_calls(&op, &has_call),
                _ => vec![step.clone()],
            });
            *steps = kept.collect();
        }
        request.faults.retain_mut(|planned| {
            let Some((name, settings)) = self.milder(&planned.fault, &planned.settings, allowed) else {
                return false;
            };
            let asked = [format!("{name}:{}", planned.shape)];
            let is_possible = name == planned.fault || self.constraints(self.obstacle).kinds(&asked).is_ok();
            (planned.fault, planned.settings) = (name, settings);
            is_possible
        });
        let is_allowed = |it: &String| !self.is_unusual(it) || allowed.contains(&Need::Variable(it.clone()));
        request.variables.retain(is_allowed);
        request.drawn_by_test_cases.variables.retain(is_allowed);
        if self.widest_trigger().contains(&Need::LargeValues) && !allowed.contains(&Need::LargeValues) {
            request.value_size = None;
        }
        if !self.draws_steps() {
            request.name_faults();
        }
    }

    /// All that it has, but for this and what includes it.
    pub(crate) fn all_but(&self, need: &Need) -> Trigger {
        let mut all = with_milder(&self.widest_trigger());
        all.retain(|it| it.and_milder().all(|it| it != *need));
        all
    }

    /// Whether a milder fault may stand in for a planned one. A cluster that Partita has not made gets only the faults that were named.
    pub(crate) fn may_replace(&self, planned: &str, milder: &str) -> bool {
        let facts = self.target.facts();
        !self.placement.is_attached()
            && facts.faults.iter().all(|own| own.name != planned)
            && !self.is_unpromised(milder)
    }

    fn milder_step(&self, step: &FaultStep, allowed: &Trigger) -> Option<TestCaseStep> {
        let ((fault, settings), seed) = (self.milder(&step.fault, &step.settings, allowed)?, step.seed);
        Some(if fault == STOP {
            TestCaseStep::reopen()
        } else {
            TestCaseStep::Fault(FaultStep {
                fault,
                seed,
                settings,
            })
        })
    }

    /// The most that is allowed of a fault with these settings.
    fn milder(&self, name: &str, settings: &Settings, allowed: &Trigger) -> Option<(String, Settings)> {
        let is_allowed = |name: &str| allowed.contains(&Need::Fault(name.into()));
        let failpoint = Failpoint::of(settings);
        let is_aimed = |name: &str| {
            place(name, settings).is_none_or(|it| allowed.contains(&it))
                && failpoint
                    .as_ref()
                    .and_then(Failpoint::cause)
                    .is_none_or(is_allowed)
        };
        if is_allowed(name) && (is_aimed(name) || !fails_a_call(name)) {
            // Without the setting, it ends with a kill.
            let then = settings
                .text(THEN)
                .and_then(|it| with_milder_faults(it).find(|it| is_allowed(it)));
            let is_kept = |it: &&str| {
                Some(*it) == settings.text(THEN) || fault::find(it).is_some_and(|it| it.facts().needs_disks)
            };
            let kept = failpoints::only(settings, |it| {
                it != THEN && (it != Failpoint::SETTING || is_aimed(name))
            });
            return Some(match then.filter(is_kept) {
                Some(then) => (name.into(), failpoints::with_word(&kept, THEN, then.into())),
                None => (name.into(), kept),
            });
        }
        // A store that exits at a failed call has crashed there, whatever restarts it.
        let harshest = settings.text(THEN).filter(|it| *it != STOP).unwrap_or(name);
        let milder = with_milder_faults(harshest)
            .find(|&it| it != name && is_allowed(it) && self.may_replace(name, it))?;
        let takes_failpoint = milder != STOP && is_aimed(milder);
        let keeps = |name: &str| {
            [Milestone::SETTING, Healing::SETTING].contains(&name)
                || name == Failpoint::SETTING && takes_failpoint
        };
        Some((milder.into(), failpoints::only(settings, keeps)))
    }
}

/// Where a fault strikes. A crash after one call leaves what a crash before the next does, so only its file counts.
fn place(name: &str, settings: &Settings) -> Option<Need> {
    let (call, files) = Failpoint::of(settings)?.call_and_files()?;
    Some(Need::Failpoint(if fails_a_call(name) {
        format!("{call} of {files}")
    } else {
        files
    }))
}

/// The functions of snapshots work only together.
fn called(f: &str) -> &str {
    if ["snapshot-get", "snapshot-scan", "release"].contains(&f) {
        "snapshot"
    } else {
        f
    }
}

fn name_of(op: &Op) -> String {
    match op.value.member("call") {
        Value::Str(call) if op.f == MAINTAIN => call.clone(),
        _ => called(op.f).to_owned(),
    }
}

/// The space, the key and the value of each write of a batch or a load.
fn writes(op: &Op) -> Vec<[Value; 3]> {
    let writes = op
        .value
        .member("value")
        .items()
        .iter()
        .filter_map(|write| match write.items() {
            [space, key, value] => Some([space, key, value]),
            [key, value] => Some([op.value.member(SPACE), key, value]),
            _ => None,
        });
    writes.map(|write| write.map(Value::clone)).collect()
}

/// The steps that do what they can of this call. Most bugs need some data, and don't care which call has stored it.
fn plainer_calls(op: &Op, has_call: &dyn Fn(&str) -> bool) -> Vec<TestCaseStep> {
    let step = |f: &'static str, values: Vec<Value>| {
        TestCaseStep::of(&Op {
            f,
            key: None,
            value: argument(f, values),
        })
    };
    let mut writes = writes(op);
    if writes.is_empty() {
        return Vec::from_iter(has_call(&name_of(op)).then(|| TestCaseStep::of(op)));
    }
    writes.retain(|[.., value]| !value.is_null() || has_call("delete"));
    let Some([space, ..]) = writes.first().cloned() else {
        return Vec::new();
    };
    let list = |from: usize| Value::List(writes.iter().map(|it| Value::List(it[from..].to_vec())).collect());
    match op.f {
        "multi-batch" if has_call(op.f) => vec![step(op.f, vec![list(0)])],
        "multi-batch" if has_call("batch") => vec![step("batch", vec![space, list(1)])],
        f if has_call(f) => vec![step(f, vec![space, list(1)])],
        _ => Vec::from_iter(
            writes
                .iter()
                .map(|it| step(if it[2].is_null() { "delete" } else { "put" }, it.to_vec())),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::Definition;
    use crate::sample_cases::trigger;

    #[test]
    fn a_batch_gives_way_to_the_plainer_calls_that_are_allowed() {
        let batch = TestCaseStep::Call(r#"multi-batch([["s1","a",1],["s2","b",null]])"#.into())
            .call()
            .unwrap();
        for (allowed, left) in [
            (&["multi-batch"][..], r#"multi-batch([["s1","a",1]])"#),
            (&["batch", "delete"], r#"batch("s1", [["a",1],["b",null]])"#),
            (&["delete"], r#"put("s1", "a", 1)delete("s2", "b")"#),
        ] {
            let steps = plainer_calls(&batch, &|f| allowed.contains(&f));
            assert_eq!(String::from_iter(steps.iter().map(TestCaseStep::to_string)), left);
        }
    }

    #[test]
    fn no_fault_gives_way_to_one_that_the_system_does_not_promise_to_survive() {
        let left = |without: &str| {
            let store = Definition::with(&format!("[run]\nwithout_faults = {without}"));
            let plan = store.asked("--nemesis kill").unwrap();
            let mut request = plan.to_request();
            plan.keep_only(&mut request, &trigger("restart"));
            Plan::of(request).unwrap().widest_trigger()
        };
        assert_eq!(
            (left("[]"), left(r#"["stop"]"#)),
            (trigger("restart"), trigger(""))
        );
    }

    #[test]
    fn each_milder_fault_exists() {
        let milder = fault::all().flat_map(|it| Need::Fault(it.name().into()).and_milder().nth(1));
        let found = milder.filter(|need| matches!(need, Need::Fault(name) if fault::find(name).is_some()));
        assert_eq!(found.count(), crate::triage::trigger::MILDER.len());
    }
}
