//! Reads and validates a `plan.toml`, so that a run can be repeated, also with some of its faults removed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use partita_generator::faults::PlannedFault;
use partita_stored_run::RunFile;
use serde::Deserialize;

use super::kind::Load;
use super::request::FORMAT;
use super::{FAULTS_MAX, ON_THIS_MACHINE, Plan, RunRequest};
use crate::os::checkout;
use crate::registry::name_lookup::{self, is_sql};
use crate::registry::target_and_fault_lookup;
use crate::verdict::failure::Failure;

impl RunRequest {
    /// Parses a `plan.toml` without validating it.
    ///
    /// # Errors
    /// When it is not a plan (with the line), or has another format.
    pub(crate) fn parse_file(text: &str) -> anyhow::Result<RunRequest> {
        /// What every plan has.
        #[derive(Deserialize)]
        struct Head {
            format: u32,
            #[serde(rename = "target")]
            _target: String,
            #[serde(rename = "seed")]
            _seed: u64,
        }
        let head: Head = toml::from_str(text)?;
        check_format(head.format)?;
        Ok(toml::from_str(text)?)
    }

    /// Reads a `plan.toml`. A definition lies beside it, and so may the programs of a bug report.
    fn read(path: &Path) -> anyhow::Result<RunRequest> {
        let text = std::fs::read_to_string(path)?;
        let mut request = RunRequest::parse_file(&text)?;
        // A smaller plan keeps these paths, and `runs/latest` will lead to another run.
        let folder = std::path::absolute(path)?.with_file_name("").canonicalize()?;
        let path = &folder.join(path.file_name().unwrap_or_default());
        if partita_targets::is_definition(&request.target) {
            let definition = path.with_file_name(&request.target);
            request.target = std::path::absolute(definition)?.display().to_string();
        }
        request.find_scripts_beside(path)?;
        request.follow_checkout();
        let beside = |file: &Path| {
            let is_path = file.starts_with(".") || file.starts_with("..");
            let found = std::path::absolute(path.parent()?.join(file)).ok()?;
            (is_path && found.is_file()).then_some(found)
        };
        for program in request.binary.iter_mut().chain(&mut request.binary_b) {
            *program = beside(program).unwrap_or_else(|| program.clone());
        }
        for argument in &mut request.node_args {
            if let Some(file) = beside(Path::new(argument)) {
                *argument = file.display().to_string();
            }
        }
        // The default set would count as not exercised in a plan that was written by hand. Stored plans have the key.
        if !toml::de::DeTable::parse(&text)?.get_ref().contains_key("nemesis") && request.lists_its_faults() {
            request.name_faults();
        }
        Ok(request)
    }

    /// Test cases draw their faults from `nemesis` as they go, and a schedule names its own.
    fn lists_its_faults(&self) -> bool {
        let usual = || {
            let target = target_and_fault_lookup::target(&self.target).ok()?;
            super::resolve::usual_workload(target, !self.attach.is_empty()).ok()
        };
        let workload = self.workload.clone().or_else(|| usual().map(str::to_owned));
        let workload = workload.and_then(|name| name_lookup::workload(&name).ok());
        self.schedule.is_empty() && workload.is_none_or(|it| Load::of(it) == Load::Clients)
    }

    /// Takes the plan's files from the [working directory](checkout), if it comes from another.
    pub(crate) fn follow_checkout(&mut self) {
        let checkout = self.checkout.take();
        let here = |path: &Path| checkout::file(path, checkout.as_deref());
        if let Some(found) = checkout::definition(&self.target, checkout.as_deref()) {
            self.target = found;
        }
        let follow = |path: &mut String| {
            *path = here(Path::new(path)).map_or_else(|| path.clone(), |it| it.display().to_string());
        };
        self.scripts_mut().for_each(|it| follow(it.1));
        // An argument that only looks like a path must stay.
        let is_own = |it: &&mut String| {
            checkout
                .as_ref()
                .is_some_and(|root| Path::new(it).starts_with(root))
        };
        self.node_args.iter_mut().filter(is_own).for_each(follow);
        for program in self.binary.iter_mut().chain(&mut self.binary_b) {
            *program = here(program).unwrap_or_else(|| program.clone());
        }
    }

    /// The text of a plan that is kept for later, and perhaps for another checkout.
    pub(crate) fn stored(self) -> anyhow::Result<String> {
        let checkout = checkout::current();
        toml::to_string(&RunRequest { checkout, ..self }).context("can't write the plan as TOML")
    }

    /// In the plan at this path, the paths of scripts start at its folder.
    pub(crate) fn find_scripts_beside(&mut self, plan: &Path) -> std::io::Result<()> {
        for (_, script) in self.scripts_mut() {
            *script = std::path::absolute(plan.with_file_name(&*script))?
                .display()
                .to_string();
        }
        Ok(())
    }

    /// Asks for the faults that are planned, and for no others, so that no other counts as not exercised.
    pub(crate) fn name_faults(&mut self) {
        // Its steps say which faults it has, or its test cases end in those that are named.
        if self.steps.is_some() || self.workload.as_deref().is_some_and(is_sql) {
            return;
        }
        let faults = self.faults.iter();
        let names: BTreeSet<String> = faults
            .map(|fault| format!("{}:{}", fault.fault, fault.shape))
            .collect();
        self.nemesis = names.into_iter().collect();
        self.schedule.clear();
        self.left_out.clear();
    }
}

impl Plan {
    /// See [`RunRequest::stored`].
    pub(crate) fn stored(&self) -> anyhow::Result<String> {
        self.to_request().stored()
    }

    /// The folder from which the commands of its definition are run.
    pub(crate) fn folder_of_definition(&self) -> Option<PathBuf> {
        let copy = self
            .target
            .facts()
            .definition
            .filter(|_| partita_targets::is_definition(self.target_as_named()))?;
        Some(copy.parse::<toml::Table>().ok()?.get("folder")?.as_str()?.into())
    }

    /// Reads a plan from a file.
    ///
    /// # Errors
    /// When the file can't be read, is not a plan (with the line), or asks for something impossible.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Plan> {
        let plan = RunRequest::read(path).and_then(Plan::of);
        plan.with_context(|| format!("`{}`", path.display()))
    }

    /// The plan that a run has carried out, for its `target` as the user named it. The run has only a copy of a definition.
    pub(crate) fn of_run(run: &Path, target: &str) -> anyhow::Result<Plan> {
        Plan::of(RunRequest {
            target: target.into(),
            ..Plan::read(&RunFile::Plan.of(run))?.to_request()
        })
    }

    /// Like [`Plan::read`], for a run in this process: it starts the agents on the hosts, if there are any. A `binary` replaces the
    /// program of the nodes.
    pub(crate) fn read_for_run(path: &Path, binary: Option<PathBuf>) -> Result<Plan, Failure> {
        let request = RunRequest::read(path).map_err(Failure::Usage);
        let with_binary = |mut request: RunRequest| {
            if binary.is_some() {
                // Only the steps of this program's own servers can be checked.
                (request.binary, request.invariants) = (binary, false);
            }
            request
        };
        request
            .map(with_binary)
            .and_then(Plan::given_for_run)
            .map_err(|failure| match failure {
                Failure::Usage(error) => Failure::Usage(error.context(format!("`{}`", path.display()))),
                failure => failure,
            })
    }

    /// Like [`Plan::of`], for a run in this process.
    pub(crate) fn given_for_run(request: RunRequest) -> Result<Plan, Failure> {
        let plan = Plan::resolve(request).map_err(Failure::Usage)?;
        plan.with_agents()?.with_given_faults().map_err(Failure::Usage)
    }

    /// A plan with the faults that are in this request. They need not be those that the seed draws, but the command line
    /// must be able to ask for each.
    ///
    /// # Errors
    /// When something is unknown, out of range or impossible on this machine.
    pub(crate) fn of(request: RunRequest) -> anyhow::Result<Plan> {
        Plan::resolve(request)?.with_given_faults()
    }

    fn with_given_faults(mut self) -> anyhow::Result<Plan> {
        // Refuses whatever the command line refuses.
        let drawn = self.redrawn()?;
        self.check_faults()?;
        if self != drawn {
            self.leave_out_later_faults();
        }
        Ok(self)
    }

    pub(super) fn check_faults(&self) -> anyhow::Result<()> {
        if self.faults.len() > FAULTS_MAX {
            bail!(
                "a plan may have at most {FAULTS_MAX} faults, and this one has {}",
                self.faults.len()
            );
        }
        let constraints = self.constraints(ON_THIS_MACHINE);
        let mut ids = BTreeSet::new();
        for (fault, planned) in self.planned() {
            let PlannedFault { id, shape, .. } = planned;
            if !ids.insert(id) {
                bail!("two faults have the id {id}; each must have its own");
            }
            if let Some(late) = late(planned, self.time_limit_ms) {
                bail!("the fault with the id {id}, `{}:{shape}`, {late}", fault.name());
            }
            if let Err(wrong) = target_and_fault_lookup::check_settings(fault, &planned.settings) {
                bail!("the fault with the id {id}: settings: {wrong}");
            }
            let condition = constraints.check_condition(planned.when.as_ref(), &planned.settings);
            condition.with_context(|| format!("the fault with the id {id}"))?;
            constraints.kinds(&[format!("{}:{shape}", fault.name())])?;
        }
        Ok(())
    }

    /// Are the faults those that the seed draws? Then the options alone give the plan.
    pub(crate) fn is_as_drawn(&self) -> bool {
        self.redrawn().is_ok_and(|drawn| drawn == *self)
    }
}

fn check_format(format: u32) -> anyhow::Result<()> {
    if format != FORMAT {
        bail!("is a plan of format {format}, and this program reads {FORMAT}");
    }
    Ok(())
}

/// Why a fault does not fit into a load of this length, if it doesn't.
fn late(planned: &PlannedFault, load_ms: u64) -> Option<String> {
    let PlannedFault { at_ms, for_ms, .. } = *planned;
    if at_ms >= load_ms {
        return Some(format!(
            "would begin at {at_ms} ms (at_ms), and the load ends at {load_ms} ms (time_limit_ms)"
        ));
    }
    let end_ms = at_ms.saturating_add(for_ms);
    (end_ms > load_ms).then(|| {
        format!(
            "would end at {end_ms} ms (at_ms + for_ms), and the load ends at {load_ms} ms (time_limit_ms)"
        )
    })
}

#[cfg(test)]
mod tests {
    use partita_generator::settings::Value;

    use super::super::tests::plan;
    use super::*;

    fn read(plan: &Plan) -> anyhow::Result<Plan> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("plan.toml");
        std::fs::write(&path, toml::to_string(plan).unwrap()).unwrap();
        Plan::read(&path)
    }

    #[test]
    fn a_plan_is_read_back_with_the_faults_that_are_left_in_it() {
        let whole = plan("kill");
        assert!(whole.is_as_drawn());
        assert_eq!(read(&whole).unwrap(), whole);
        let mut fewer = whole;
        fewer.faults.truncate(1);
        assert!(!fewer.is_as_drawn());
        assert_eq!(read(&fewer).unwrap(), fewer);
        let calm = plan("none");
        assert!(calm.is_as_drawn() && read(&calm).unwrap() == calm);
    }

    #[test]
    fn a_relative_program_is_found_beside_the_plan() {
        let directory = tempfile::tempdir().unwrap();
        let (path, program) = (directory.path().join("plan.toml"), directory.path().join("kv"));
        let text = "format = 1\ntarget = 'etcd'\nseed = 1\nbinary = './kv'\nbinary_b = 'kv'\nnode_args = ['./kv', './x']";
        std::fs::write(&path, text).unwrap();
        std::fs::write(&program, "").unwrap();
        let request = RunRequest::read(&path).unwrap();
        assert_eq!(request.node_args, [program.to_str().unwrap(), "./x"]);
        assert_eq!(
            [request.binary, request.binary_b],
            [Some(program), Some("kv".into())]
        );
    }

    #[test]
    fn an_invalid_plan_is_refused_with_the_reason() {
        let refused = |change: fn(&mut Plan)| {
            let mut wrong = plan("kill");
            change(&mut wrong);
            format!("{:#}", read(&wrong).unwrap_err())
        };
        assert!(refused(|plan| plan.format = 9).contains("is a plan of format 9"));
        assert!(refused(|plan| plan.options.target = "x".into()).contains("unknown target `x`"));
        assert!(refused(|plan| plan.faults[0].fault = "x".into()).contains("unknown fault `x`"));
        assert!(refused(|plan| plan.faults[0].shape = "x".into()).contains("unknown shape of `kill`"));
        let of_settings = refused(|plan| {
            let settings = [("percent", Value::Whole(20))];
            plan.faults[0].settings = settings.into_iter().collect();
        });
        let expected =
            "the fault with the id 0: settings: fault `kill` has no setting `percent`; it has none";
        assert!(of_settings.contains(expected), "{of_settings}");
        assert!(refused(|plan| plan.nodes[0] = "../n1".into()).contains("the nodes must be n1, "));
        let error = written("format = 1\nseed = \"x\"\n");
        assert!(error.contains("line 2"), "{error}");
    }

    /// Why a file with this text is refused.
    fn written(text: &str) -> String {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("plan.toml");
        std::fs::write(&path, text).unwrap();
        let error = format!("{:#}", Plan::read(&path).unwrap_err());
        assert!(error.contains("plan.toml`: "), "it tells the file: {error}");
        error
    }

    #[test]
    fn a_fault_for_which_there_is_no_time_is_refused_by_name() {
        let with = |at_ms: u64, for_ms: u64| {
            let mut plan = plan("kill:leader");
            plan.time_limit_ms = 8_000;
            plan.faults.truncate(1);
            (plan.faults[0].at_ms, plan.faults[0].for_ms) = (at_ms, for_ms);
            toml::to_string(&plan).unwrap()
        };
        assert_eq!(
            written(&with(8_000, 0)).split_once(": ").unwrap().1,
            "the fault with the id 0, `kill:leader`, would begin at 8000 ms (at_ms), and the load ends at 8000 ms \
             (time_limit_ms)"
        );
        let error = written(&with(2_000, 6_001));
        assert!(
            error.contains("would end at 8001 ms (at_ms + for_ms), and the load ends at 8000 ms"),
            "{error}"
        );
        let endless = written(&with(2_000, i64::MAX as u64));
        assert!(endless.contains("would end at "), "{endless}");
        let just_in_time = RunRequest::parse_file(&with(2_000, 6_000));
        just_in_time.and_then(Plan::of).unwrap();
    }

    #[test]
    fn faults_that_cannot_be_distinguished_and_too_many_are_refused() {
        let mut twice = plan("kill");
        twice.faults[1].id = twice.faults[0].id;
        let error = written(&toml::to_string(&twice).unwrap());
        assert!(error.contains("two faults have the id 0"), "{error}");
        let mut many = plan("kill");
        many.faults = vec![many.faults[0].clone(); FAULTS_MAX + 1];
        let error = Plan::of(many.to_request()).unwrap_err().to_string();
        assert_eq!(
            error,
            "a plan may have at most 100000 faults, and this one has 100001"
        );
    }

    #[test]
    fn a_misspelt_key_is_refused_with_its_line() {
        let good = toml::to_string(&plan("kill")).unwrap();
        let line =
            |text: &str, needle: &str| 1 + text.lines().position(|line| line.contains(needle)).unwrap();
        for (key, misspelt) in [("rate = ", "rates = "), ("for_ms = ", "fors_ms = ")] {
            // Beside the right one, so that nothing is missing.
            let text = good.replacen(key, &format!("{misspelt}1\n{key}"), 1);
            let error = written(&text);
            let name = misspelt.trim_end_matches(" = ");
            assert!(error.contains(&format!("unknown field `{name}`")), "{error}");
            let at = line(&text, misspelt);
            // An error in a fault has the line of the fault or of the key.
            let near = (at.saturating_sub(3)..=at).any(|line| error.contains(&format!("line {line},")));
            assert!(near, "{error}");
        }
    }

    #[test]
    fn a_plan_without_a_nemesis_asks_for_the_faults_that_it_lists() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let asked = |rest: &str| {
            std::fs::write(&file, format!("format = 1\ntarget = 'raft'\nseed = 1\n{rest}")).unwrap();
            RunRequest::read(file.path()).unwrap().nemesis
        };
        assert!(asked("").is_empty());
        let kill =
            "faults = [{ id = 0, fault = 'kill', shape = 'one', at_ms = 100, for_ms = 100, seed = 1 }]";
        assert_eq!(asked(kill), ["kill:one"]);
        assert_eq!(Plan::read(file.path()).unwrap().faults.len(), 1);
        for rest in [
            "nemesis = ['standard']",
            "workload = 'short-lives'",
            "workload = 'sql'",
        ] {
            assert_eq!(asked(rest), ["standard"], "{rest}");
        }
    }
}
