//! Reads how a run checked its history, so that checking it again defaults to the same model and isolation level.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;

use partita_checker::Model;
use partita_checker::transactions::Level;
use partita_stored_run::{RunFile, StoredRun};
use partita_workloads::ordered_map::has_test_cases;
use serde::Deserialize;

use crate::os::own_executable;
use crate::registry::consistency::Consistency;
use crate::registry::name_lookup;
use crate::script;

/// The settings in a run directory. All are none for a history from elsewhere.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunSettings {
    pub(crate) model: Option<&'static Model>,
    /// The names of all checks of its history, also of those that this program does not have.
    pub(crate) checks: Vec<String>,
    /// The path of the script that checked its history, as a word of a command.
    pub(crate) script: Option<String>,
    /// The level that decided the verdict, if the model has any.
    pub(crate) consistency: Option<Level>,
    /// The isolation that clients asked the database for.
    pub(crate) isolation: Option<String>,
}

/// The members needed from `plan.toml`, so that an unknown target or fault does not matter.
#[derive(Default, Deserialize)]
#[serde(default)]
struct PlanFile {
    workload: Option<String>,
    model: Option<String>,
    consistency: Option<Consistency>,
    isolation: Option<String>,
}

/// Whether the test cases of a killed run have keys such as `life-1/k1`. Its plan does not say that they are on no map.
fn is_on_other_objects(run: &Path) -> bool {
    let text = fs::File::open(RunFile::History.of(run))
        .and_then(|it| partita_history::format::decompressed(BufReader::new(it)));
    let lines = text.into_iter().flat_map(BufRead::lines);
    let mut events = lines.map_while(|line| partita_history::Value::from_json(&line.ok()?).ok());
    events
        .find_map(|event| Some(event.get("key")?.to_string()))
        .is_some_and(|key| key.contains('/'))
}

impl RunSettings {
    /// A run whose evidence names no models has those of the workload in its plan, which only this program can look up.
    pub(crate) fn of(run: &StoredRun) -> RunSettings {
        let plan = fs::read_to_string(RunFile::Plan.of(&run.directory)).unwrap_or_default();
        let planned: PlanFile = toml::from_str(&plan).unwrap_or_default();
        let checking = &run.evidence.expected.checking;
        let mut checks = checking.models.clone();
        if checks.is_empty() {
            let workload = name_lookup::workloads().find(|it| Some(it.name()) == planned.workload.as_deref());
            let workload = workload.filter(|it| !has_test_cases(*it) || !is_on_other_objects(&run.directory));
            let at_level = |name| match (Model::by_name(name), planned.consistency) {
                (Some(model), Some(Consistency::Object(level))) => model.at(level).unwrap_or(model).name,
                (Some(model), Some(level @ Consistency::StrongSessionCausal)) if level.concerns(model) => {
                    level.name()
                }
                _ => name,
            };
            let of_workload = workload.into_iter().flat_map(name_lookup::checks);
            let of_workload = of_workload.filter(|_| planned.model.is_none());
            let names = of_workload
                .map(|name| name as &str)
                .chain(planned.model.as_deref());
            checks.extend(names.map(at_level).map(str::to_owned));
        }
        let is_by_script = checks.is_empty() || checks.iter().any(|name| script::is_path(name));
        let script = planned
            .model
            .or(planned.workload)
            .filter(|it| is_by_script && script::is_path(it));
        RunSettings {
            model: checks.iter().find_map(|name| Model::by_name(name)),
            checks,
            script: script
                .map(|path| own_executable::quoted(&run.directory.join(path).to_string_lossy()).to_string()),
            consistency: (!checking.models.is_empty())
                .then_some(checking.consistency)
                .or(planned.consistency.and_then(Consistency::isolation)),
            isolation: planned.isolation,
        }
    }

    /// A note on which of these settings a check uses; none if it uses another model.
    pub(crate) fn note(&self, model: &Model, consistency: Level) -> Option<String> {
        if self.model.is_none_or(|own| own.name != model.name) {
            return None;
        }
        let mut text = match model.has_levels() && consistency == self.consistency.unwrap_or_default() {
            true => format!(
                "the model `{}` and the level `{consistency}` are those of the run",
                model.name
            ),
            false => format!("the model `{}` is that of the run", model.name),
        };
        if let Some(isolation) = &self.isolation {
            text.push_str(&format!("; its clients had asked the database for `{isolation}`"));
        }
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is known of a run with these files.
    fn beside(plan: &str, verdict: &str) -> (Option<&'static str>, Option<Level>, Option<String>) {
        let run = tempfile::tempdir().unwrap();
        for (name, text) in [("plan.toml", plan), ("verdict.json", verdict)] {
            if !text.is_empty() {
                fs::write(run.path().join(name), text).unwrap();
            }
        }
        let RunSettings {
            model,
            consistency,
            isolation,
            ..
        } = RunSettings::of(&partita_stored_run::open(run.path()).unwrap());
        (model.map(|model| model.name), consistency, isolation)
    }

    #[test]
    fn a_run_says_how_it_was_judged() {
        let plan = "format = 1\ntarget = \"gone.toml\"\nworkload = \"txn-append\"\nconsistency = \"causal\"\n\
                    isolation = \"read-committed\"";
        let isolation = Some("read-committed".to_owned());
        assert_eq!(
            beside(plan, ""),
            (Some("list-append"), Some(Level::Causal), isolation.clone()),
            "a killed run has only its plan"
        );
        let verdict = r#"{"checks":[{"checker":"processes","verdict":"valid","reason":""},
            {"checker":"isolation","verdict":"valid","reason":"","model":"rw-register",
             "isolation":{"consistency":"serializable","strongest":[],"weakest_broken":[],"levels":[],"transactions":0}}]}"#;
        let simulated = (Some("rw-register"), Some(Level::Serializable), None);
        assert_eq!(beside("", verdict), simulated, "a simulated run has no plan");
        assert_eq!(
            beside(plan, verdict),
            (Some("rw-register"), Some(Level::Serializable), isolation)
        );
        assert_eq!(beside("workload = 7", ""), (None, None, None), "it is no run's");
    }
}
