//! A stored plan, for a reader and for another machine. It is not resolved, since its programs may be gone.

use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_generator::faults::{PlannedFault, When};
use partita_generator::milestone::Milestone;
use partita_history::counted;
use partita_nemesis::fault::{self, Failpoint};
use partita_reports::bug_report::Schedule;
use partita_stored_run::RunFile;
use partita_workloads::ordered_map::has_test_cases;

use super::programs::Programs;
use crate::os::files;
use crate::plan::RunRequest;
use crate::reproduce::starts;

pub(super) struct StoredPlan(RunRequest);

impl StoredPlan {
    pub(super) fn is_virtual(&self) -> bool {
        self.0.virtual_time
    }

    pub(super) fn read(path: &Path) -> anyhow::Result<StoredPlan> {
        let mut request =
            RunRequest::parse_file(&files::read(path)?).with_context(|| format!("`{}`", path.display()))?;
        request.find_scripts_beside(path)?;
        Ok(StoredPlan(request))
    }

    /// Points the plan at the run's own copies of the scripts, wherever they were when the run was made.
    pub(super) fn with_scripts_of(mut self, run: &StoredPlan) -> StoredPlan {
        for ((_, path), (_, copy)) in self.0.scripts_mut().zip(run.0.scripts()) {
            copy.clone_into(path);
        }
        self
    }

    /// The files that it names by their paths.
    pub(super) fn named_files(&self) -> Vec<PathBuf> {
        let arguments = self
            .0
            .node_args
            .iter()
            .map(PathBuf::from)
            .filter(|path| path.is_file());
        let programs = self.0.binary.iter().chain(&self.0.binary_b).cloned();
        programs
            .chain(arguments)
            .chain(self.0.scripts().map(|(_, path)| path.into()))
            .filter(|path| path.is_absolute())
            .collect()
    }

    /// Its text for the archive, whose top is at `top` from there. The nodes run on the reader's machine.
    pub(super) fn portable(&self, programs: &Programs, top: &str) -> anyhow::Result<String> {
        let mut request = self.0.clone();
        request.hosts.clear();
        request.checkout = None;
        // The plan has the text of that file.
        request.forms = None;
        if programs.definition.is_some() {
            request.target = format!("{top}/{}", RunFile::Definition.name());
        }
        let place = |path: &Path| Some(format!("{top}/{}", programs.place(path)?));
        for path in request.binary.iter_mut().chain(&mut request.binary_b) {
            *path = place(path).map_or_else(|| path.clone(), PathBuf::from);
        }
        for (_, path) in request.scripts_mut() {
            *path = place(Path::new(path)).unwrap_or_else(|| path.clone());
        }
        for argument in &mut request.node_args {
            *argument = place(Path::new(argument)).unwrap_or_else(|| argument.clone());
        }
        toml::to_string(&request).context("can't serialize the plan")
    }

    pub(super) fn caveats(&self) -> Vec<String> {
        let on_hosts = "The nodes ran on several machines. The archive runs all on one.";
        let attached = "The run used a cluster that Partita did not start. `attach` in plan.toml has its addresses, and must \
                        name the reader's own test cluster.";
        let exact = "The run was in virtual time. To repeat exactly it needs the same build of Partita, the same programs and libraries, \
                     Linux on x86-64 with ptrace and namespaces, and probably the same processor and kernel. Elsewhere it has the same \
                     faults with other timing: then also try other values of `seed` in plan.toml.";
        let all = [
            (self.0.virtual_time, exact),
            (!self.0.hosts.is_empty(), on_hosts),
            (!self.0.attach.is_empty(), attached),
        ];
        all.into_iter()
            .filter(|(is_so, _)| *is_so)
            .map(|(_, text)| text.to_owned())
            .collect()
    }

    pub(super) fn in_words(&self, is_shrunk: bool) -> Schedule {
        let request = &self.0;
        let variables =
            (!request.variables.is_empty()).then(|| format!("with {}", request.variables.join(" ")));
        if let Some(test_case) = &request.sql_test_case {
            return Schedule {
                is_shrunk: true,
                load: "the script below, which also works without Partita".into(),
                faults: Vec::from_iter(test_case.crash.then(|| "A crash after its last step.".into())),
            };
        }
        if let Some(steps) = &request.steps {
            let parts = [
                Some("one client takes these steps on an empty store".to_owned()),
                request
                    .value_size
                    .map(|size| format!("with values padded to {size}")),
                starts::first(&request.variables).map(|it| format!("and the first start has {it}")),
            ];
            return Schedule {
                is_shrunk,
                load: Vec::from_iter(parts.into_iter().flatten()).join(", "),
                faults: starts::steps_in_words(steps, &request.variables),
            };
        }
        let nodes = request
            .nodes
            .as_ref()
            .map(|nodes| counted(nodes.len() as u64, "node"));
        let parts = [
            nodes,
            request
                .concurrency
                .map(|clients| counted(u64::from(clients), "client")),
            request
                .workload
                .as_ref()
                .map(|name| format!("the workload {}", name.rsplit('/').next().unwrap_or(name))),
            request.rate.map(|rate| format!("{rate} operations a second")),
            request.time_limit_ms.map(|ms| format!("for {}", seconds(ms))),
            variables,
        ];
        let workload = request.workload.as_deref().and_then(partita_workloads::find);
        let in_test_cases = workload.is_some_and(has_test_cases).then(|| {
            format!(
                "Each test case draws its faults from: {}.",
                request.nemesis.join(", ")
            )
        });
        let mut faults = Vec::from_iter(&request.faults);
        faults.sort_by_key(|fault| fault.at_ms);
        Schedule {
            is_shrunk,
            load: Vec::from_iter(parts.into_iter().flatten()).join(", "),
            faults: faults
                .into_iter()
                .map(fault_in_words)
                .chain(in_test_cases)
                .collect(),
        }
    }
}

fn seconds(ms: u64) -> String {
    format!("{} s", ms as f64 / 1e3)
}

/// `From 1.5 s, after rename of current: kill, one node; healed after 2 s.`, and what that fault is.
fn fault_in_words(planned: &PlannedFault) -> String {
    let condition = planned.when.as_ref().map(|when| match when {
        When::Leader => "once there is a leader".to_owned(),
        When::NoLeader => "once there is no leader".to_owned(),
        When::Log(text) => format!("once a node logs \"{text}\""),
    });
    let milestone = Milestone::awaited(&planned.settings)
        .map(|it| format!("once another fault reaches \"{}\"", it.name()));
    let crashes = Failpoint::of(&planned.settings)
        .map(|it| it.crashes())
        .unwrap_or_default();
    let mut crashes = crashes.iter().map(Failpoint::to_string);
    let failpoint = crashes.next();
    let again = String::from_iter(crashes.map(|call| format!(" Again in the next restart, {call}.")));
    let conditions = Vec::from_iter(condition.into_iter().chain(milestone).chain(failpoint));
    let moment = match conditions.is_empty() {
        true => format!("At {}", seconds(planned.at_ms)),
        false => format!("From {}, {}", seconds(planned.at_ms), conditions.join(", ")),
    };
    let known = fault::find(&planned.fault);
    let shape = known.and_then(|fault| {
        fault
            .shapes()
            .iter()
            .chain(fault.facts().shapes_on_request)
            .find(|shape| shape.name == planned.shape)
    });
    let shape = shape.map_or(planned.shape.as_str(), |shape| shape.summary);
    let settings = planned
        .settings
        .iter()
        .filter(|(name, _)| ![Failpoint::SETTING, Milestone::SETTING].contains(name));
    let details = settings.map(|(name, value)| format!("{name} = {value}"));
    let details = Vec::from_iter(std::iter::once(shape.to_owned()).chain(details)).join(", ");
    let meaning = known.map(|fault| format!(" ({}: {})", planned.fault, fault.summary()));
    format!(
        "{moment}: {}, {details}; healed after {}.{again}{}",
        planned.fault,
        seconds(planned.for_ms),
        meaning.unwrap_or_default()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_is_told_in_words_and_names_nothing_of_this_machine() {
        let text = r#"
            format = 1
            target = "/home/ann/kv.toml:fast"
            seed = 7
            hosts = ["ann@db1"]
            nodes = ["n1"]
            time_limit_ms = 6500
            binary = "/home/ann/gone/kv"
            faults = [
                { id = 0, at_ms = 3000, for_ms = 100, fault = "own", shape = "all", seed = 1, when = "log:sync" },
                { id = 1, at_ms = 1500, for_ms = 20, fault = "kill", shape = "one", seed = 1, settings.failpoint = "after rename of current then before unlink" },
            ]"#;
        let plan = StoredPlan(RunRequest::parse_file(text).unwrap());
        let Schedule { load, faults, .. } = plan.in_words(true);
        assert_eq!(load, "1 node, for 6.5 s");
        let kill = "From 1.5 s, after rename of current: kill, one node; healed after 0.02 s. Again in the next restart, before unlink. (";
        assert!(faults[0].starts_with(kill), "{faults:?}");
        assert_eq!(
            faults[1],
            "From 3 s, once a node logs \"sync\": own, all; healed after 0.1 s."
        );

        let programs = Programs::find(Some("folder = '/home/ann'"), &plan.named_files(), None).unwrap();
        let portable = plan.portable(&programs, "..").unwrap();
        assert!(!portable.contains("ann"), "{portable}");
        assert!(
            portable.contains("binary = \"../programs/1/kv\"") && portable.contains("\"../definition.toml\"")
        );
        assert_eq!(plan.caveats().len(), 1);
    }
}
