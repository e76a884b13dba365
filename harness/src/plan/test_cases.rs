//! What a plan with test cases or an ordered map needs, and the steps of a test case as `plan.toml` has them.

use std::fmt;

use anyhow::{Context, bail, ensure};
use partita_generator::Op;
use partita_generator::possible_fault::FaultRole;
use partita_generator::settings::Settings;
use partita_history::ordered_map::{self, MAINTAIN, REOPEN, SPACE};
use partita_history::{Cause, Value};
use partita_nemesis::fault::{self, Fault};
use partita_target::internal::padding::Padding;
use partita_targets::Target;
use partita_workloads::Workload;
use partita_workloads::ordered_map::test_case::Offer;
use partita_workloads::ordered_map::{TEST_CASES, has_test_cases, is_on_map, keyed};
use serde::{Deserialize, Serialize};

use super::test_case_keys::KeysInSteps;
use super::{Plan, failpoints};
use crate::registry::target_and_fault_lookup::check_settings;

/// The fault that can end a test case of a store with checksums.
pub(crate) const BIT_ROT: &str = "bit-rot";

/// A step of a test case.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(
    untagged,
    expecting = "a step is a call, as in 'put(\"a\", 1)', or a fault, as in { fault = \"kill\" }"
)]
pub(crate) enum TestCaseStep {
    /// A call, such as `put("a", 1)`.
    Call(String),
    Fault(FaultStep),
}

/// With a failpoint, it waits for that while the later steps go on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FaultStep {
    pub(crate) fault: String,
    #[serde(default)]
    pub(crate) seed: u64,
    #[serde(default, skip_serializing_if = "Settings::is_empty")]
    pub(crate) settings: Settings,
}

impl TestCaseStep {
    pub(crate) fn of(op: &Op) -> TestCaseStep {
        TestCaseStep::Call(keyed::written(op).unwrap_or_else(|| ordered_map::written(op.f, &op.value)))
    }

    pub(crate) fn reopen() -> TestCaseStep {
        TestCaseStep::Call(ordered_map::written(REOPEN, &Value::Null))
    }

    pub(crate) fn fault(&self) -> Option<&FaultStep> {
        let TestCaseStep::Fault(step) = self else {
            return None;
        };
        Some(step)
    }

    /// Whether it is a fault that waits for a call to the disk.
    pub(crate) fn is_aimed(&self) -> bool {
        matches!(self, TestCaseStep::Fault(it) if failpoints::of(&it.fault, &it.settings).is_some())
    }

    /// The name of its function or its fault, without reading a batch that may be huge.
    pub(crate) fn function(&self) -> &str {
        match self {
            TestCaseStep::Call(text) => text.split('(').next().unwrap_or_default(),
            TestCaseStep::Fault(step) => &step.fault,
        }
    }

    pub(crate) fn flips_a_bit(&self) -> bool {
        matches!(self, TestCaseStep::Fault(it) if it.fault == BIT_ROT)
    }

    /// Its call, if it is a valid one.
    pub(crate) fn call(&self) -> Option<Op> {
        let TestCaseStep::Call(text) = self else {
            return None;
        };
        parse(text).ok()
    }
}

fn parse(text: &str) -> Result<Op, String> {
    keyed::parse(text)
        .unwrap_or_else(|| ordered_map::parse(text).map(|(f, value)| Op { f, key: None, value }))
}

/// What runs for a workload on this target. Test cases are on the best of its objects that has the functions of these steps.
pub(crate) fn form_for(
    workload: &'static dyn Workload,
    target: &dyn Target,
    steps: &[TestCaseStep],
) -> &'static dyn Workload {
    if !has_test_cases(workload) {
        return workload;
    }
    let calls = Vec::from_iter(steps.iter().filter_map(|step| match step {
        TestCaseStep::Call(text) => keyed::parse(text)?.ok(),
        TestCaseStep::Fault(_) => None,
    }));
    let mut fitting = TEST_CASES.into_iter().filter(|it| {
        let offered = target.functions(it.object());
        it.functions().iter().all(|f| offered.contains(f)) && (is_on_map(*it) || target.has_keys(it.object()))
    });
    let best = fitting.clone().next().unwrap_or(workload);
    fitting
        .find(|it| calls.iter().all(|op| it.functions().contains(&op.f)))
        .unwrap_or(best)
}

impl fmt::Display for TestCaseStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TestCaseStep::Call(text) => f.write_str(text),
            TestCaseStep::Fault(FaultStep { fault, settings, .. }) if settings.is_empty() => {
                f.write_str(fault)
            }
            TestCaseStep::Fault(FaultStep { fault, settings, .. }) => {
                write!(f, "{fault}, from here on: {settings}")
            }
        }
    }
}

/// What tells an error that a store has answered from others, whatever paths and numbers it names: its last letters.
pub(crate) fn error_ending(error: &str) -> Option<String> {
    const LETTERS: usize = 20;
    let Some((Cause::Status(_), said)) = Cause::split(error) else {
        return None;
    };
    let letters = String::from_iter(said.chars().filter(char::is_ascii_alphabetic));
    (!letters.is_empty()).then(|| letters[letters.len().saturating_sub(LETTERS)..].to_owned())
}

/// Whether a fault can be a step of a test case.
pub(crate) fn is_step(fault: &dyn Fault) -> bool {
    fault::roles(fault).contains(&FaultRole::FailedCall) || is_crash(fault)
}

/// Whether it is one of the crashes that test cases have.
pub(crate) fn is_crash(fault: &dyn Fault) -> bool {
    fault::roles(fault).contains(&FaultRole::AtCrashPoints) && fault.facts().crash_rank > 0
}

impl Plan {
    /// The faults that belong in a schedule: all of these, or none if faults are the steps of test cases.
    pub(crate) fn without_steps<Faults: Default>(&self, faults: Faults) -> Faults {
        if self.has_test_cases() || self.is_sql() {
            Faults::default()
        } else {
            faults
        }
    }

    /// What a test case with these values may ask of the store. With larger ones, its scans could outgrow an answer.
    pub(crate) fn offer(&self, padding: Option<Padding>) -> Offer<'static> {
        let keys = self.target.facts().keys;
        Offer {
            functions: self.functions(),
            longest_key: keys.longest,
            has_binary_keys: keys.are_binary,
            value_bytes: padding.map_or(0, Padding::mean),
        }
    }

    /// Whether the history notes each restart of the store, which takes a single node on this machine.
    pub(crate) fn records_restarts(&self) -> bool {
        is_on_map(self.workload) && self.nodes.len() == 1 && self.placement.is_local()
    }

    /// Whether a test case on its target can end with a flipped bit.
    pub(crate) fn can_flip_bits(&self) -> bool {
        !self.target.facts().checksums.is_empty() && !self.virtual_time
    }

    fn has_step(&self, fault: &dyn Fault) -> bool {
        is_step(fault) || fault.name() == BIT_ROT && self.can_flip_bits()
    }

    /// The faults that its test cases draw from, or that its steps have.
    pub(crate) fn test_case_faults(&self) -> Vec<&'static dyn Fault> {
        if self.is_sql() {
            return self.sql_crashes();
        }
        let asked = self.asked();
        let is_used = |fault: &&dyn Fault| match &self.steps {
            Some(_) => self.fault_steps().any(|it| it.fault == fault.name()),
            None => self.has_test_cases() && asked.iter().any(|(name, _)| *name == fault.name()),
        };
        fault::all()
            .filter(|it| self.has_step(*it))
            .filter(is_used)
            .collect()
    }

    /// Whether the faults of its test cases can wait for a call to the disk.
    pub(crate) fn has_failpoints_in_test_cases(&self) -> bool {
        let has_disks =
            || fault::all().any(|it| is_step(it) && it.facts().needs_disks && (self.obstacle)(it).is_none());
        let is_wanted = self
            .steps
            .as_ref()
            .is_none_or(|steps| steps.iter().any(TestCaseStep::is_aimed));
        self.has_test_cases() && is_wanted && !self.test_case_faults().is_empty() && has_disks()
    }

    pub(super) fn check_map_workload(&self) -> anyhow::Result<()> {
        let name = self.workload.name();
        ensure!(
            self.steps.is_none() || self.has_test_cases(),
            "`steps` are for the workload `short-lives`, and not for `{name}`"
        );
        if !is_on_map(self.workload) && !self.has_test_cases() {
            return Ok(());
        }
        ensure!(
            !self.placement.is_attached(),
            "workload `{name}` needs an empty store, and may remove any entry: leave out --attach"
        );
        let may_lose = self.model.as_ref().is_some_and(|it| it.ends_with("-ordered-map"));
        ensure!(
            !may_lose || self.records_restarts(),
            "a store that may lose writes in a crash needs a single node on this machine: give --nodes 1, and no --hosts"
        );
        if !self.has_test_cases() {
            return Ok(());
        }
        ensure!(
            self.schedule_file.is_none() && self.schedule.is_empty() && self.faults.is_empty(),
            "in workload `{name}` faults are steps, so it takes no schedule: name them with --nemesis"
        );
        if let Some(other) = self.asked_by_name().find(|it| !self.has_step(*it)) {
            let steps = Vec::from_iter(fault::all().filter(|it| self.has_step(*it)).map(|it| it.name()));
            bail!(
                "workload `{name}` has no fault `{}`; it has: {}",
                other.name(),
                steps.join(", ")
            );
        }
        let mut keys = KeysInSteps::default();
        for (number, step) in (1..).zip(self.steps.iter().flatten()) {
            let checked = self.check_step(step, &mut keys).map_err(anyhow::Error::msg);
            checked.with_context(|| format!("step {number}, `{step}`"))?;
        }
        keys.check_order().map_err(anyhow::Error::msg)
    }

    fn check_step(&self, step: &TestCaseStep, keys: &mut KeysInSteps) -> Result<(), String> {
        let (object, functions) = (self.workload.object(), self.workload.functions());
        let other_call = || {
            format!(
                "this test case is on a {object}, and its calls are: {}, {MAINTAIN}, {REOPEN}",
                functions.join(", ")
            )
        };
        let Op {
            f, value: argument, ..
        } = match step {
            TestCaseStep::Call(text) if is_on_map(self.workload) => parse(text)?,
            TestCaseStep::Call(text) => match (keyed::parse(text).transpose()?, step.call()) {
                (Some(op), _) if functions.contains(&op.f) => op,
                (_, Some(op)) if [MAINTAIN, REOPEN].contains(&op.f) => op,
                _ => return Err(other_call()),
            },
            TestCaseStep::Fault(FaultStep { settings, .. }) if step.flips_a_bit() => {
                let is_last = self.steps.iter().flatten().last() == Some(step);
                return match (self.can_flip_bits(), is_last && settings.is_empty()) {
                    (false, _) => Err("it needs `checksums` under [run], and real time".into()),
                    (_, false) => Err("it must be the last step, and has no settings".into()),
                    _ => Ok(()),
                };
            }
            TestCaseStep::Fault(step) => {
                let fault = fault::find(&step.fault).filter(|it| self.has_step(*it));
                let fault = fault.ok_or("a test case has no such fault")?;
                let obstacle = (self.obstacle)(fault).or_else(|| fault.impossible_with(&step.settings));
                return obstacle.map_or_else(|| check_settings(fault, &step.settings), Err);
            }
        };
        check_argument(f, &argument)?;
        keys.add(&argument, self.target.facts().keys)?;
        let offered = self.target.functions(object);
        let is_offered = match (f, argument.member("call")) {
            (MAINTAIN, Value::Str(call)) => self.target.facts().maintenance.contains(&call.as_str()),
            _ => f == REOPEN || offered.contains(&f),
        };
        let takes_space = ordered_map::parameters(f).is_some_and(|names| names.contains(&SPACE));
        match (is_offered, takes_space && offered.contains(&"create-space")) {
            (false, _) => Err(format!("`{}` does not offer it", self.target.name())),
            (_, has_space) if has_space == argument.get(SPACE).is_some() => Ok(()),
            (_, true) => Err("its first argument must be a space".into()),
            (_, false) => Err("the store has no spaces".into()),
        }
    }
}

/// Refuses what no test case draws, as a correct store need not take it.
fn check_argument(f: &str, argument: &Value) -> Result<(), String> {
    let is_word = |it: &Value| matches!(it, Value::Str(text) if !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric()));
    let is_key = |it: &Value| matches!(it, Value::Str(text) if !text.is_empty());
    let is_number = |it: &Value| matches!(it, Value::Int(0..));
    let all = |names: &[&str], holds: &dyn Fn(&Value) -> bool| {
        names.iter().filter_map(|name| argument.get(name)).all(holds)
    };
    let is_write = |write: &Value| match write.items().split_last() {
        Some((value, names)) => {
            names.len() == 1 + usize::from(f == "multi-batch")
                && names
                    .split_last()
                    .is_some_and(|(key, space)| is_key(key) && space.iter().all(is_word))
                && (is_number(value) || value.is_null() && f != "load")
        }
        None => false,
    };
    let (value, has_writes) = (
        argument.member("value"),
        ["batch", "multi-batch", "load"].contains(&f),
    );
    let writes = value.items();
    let wrong = if !all(&[SPACE], &is_word) || !all(&["key", "from", "to"], &is_key) {
        "a key or a space is a text of letters and digits"
    } else if !all(&["snapshot"], &is_number) || f == "put" && !is_number(value) {
        "a value or a snapshot is an integer from 0; `value_size` makes values larger"
    } else if argument
        .get("from")
        .is_some_and(|from| from >= argument.member("to"))
    {
        "`from` must be less than `to`"
    } else if has_writes && (writes.is_empty() || !writes.iter().all(is_write)) {
        "expected one or more writes, as in [[\"a\", 1]]; in a `multi-batch` each begins with its space"
    } else if f == "load" && !writes.is_sorted_by(|a, b| a.items()[0] < b.items()[0]) {
        "the keys of a `load` must be sorted and distinct"
    } else {
        return Ok(());
    };
    Err(wrong.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_answer_is_taken_for_a_lasting_error() {
        let missing = |path| error_ending(&format!("HTTP 500 open {path}: no such file or directory"));
        assert!(missing("/a/1.val").is_some() && missing("/a/1.val") == missing("/b/23.val"));
        assert_ne!(missing("/a/1.val"), error_ending("HTTP 500 still loading"));
        assert_eq!(["timed out", "HTTP 500"].map(error_ending), [None, None]);
    }

    #[test]
    fn a_step_that_a_correct_store_may_refuse_is_refused() {
        let check = |text| ordered_map::parse(text).and_then(|(f, argument)| check_argument(f, &argument));
        for right in [
            r#"put("a", 1)"#,
            r#"multi-batch([["s1","a",null]])"#,
            r#"range("a", "b")"#,
            "reopen()",
        ] {
            assert_eq!(check(right), Ok(()));
        }
        for (wrong, expected) in [
            (r#"put("a", "1")"#, "an integer"),
            (r#"get("a/b", "a")"#, "letters and digits"),
            (r#"range("b", "b")"#, "less than"),
            ("batch(5)", "one or more writes"),
            (r#"load([["a",null]])"#, "one or more writes"),
            (r#"load([["b",1],["a",2]])"#, "sorted"),
        ] {
            assert!(check(wrong).unwrap_err().contains(expected), "{wrong}");
        }
    }
}
