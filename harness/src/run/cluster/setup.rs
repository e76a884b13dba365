//! Everything that is settled before the first node starts: the plan, the programs, the namespaces and the run directory.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::Context;
use humantime::format_rfc3339_seconds;
use partita_nemesis::sandbox::{Sandbox, ShortPath};
use partita_stored_run::RunFile;
use partita_stored_run::evidence::Identity;
use partita_targets::{Options, Target};
use partita_workloads::Workload;
use tokio::runtime::Runtime;

use super::deployment::{self, Deployment};
use super::program_fingerprints::Programs;
use crate::plan::Plan;
use crate::run::clock::{ClockContext, RunClock};
use crate::run::directory::{self, Location};
use crate::run::observe::facts::Facts;
use crate::run::observe::phase_timings::Timings;
use crate::run::observe::seen::TimeZero;
use crate::run::progress::{OnInterrupt, Progress};
use crate::verdict::failure::Failure;

/// The controller must leave the cores to the nodes.
const CONTROLLER_THREADS: usize = 2;

/// What all phases of a run share.
pub(crate) struct RunContext<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) target: &'static dyn Target,
    pub(crate) workload: &'static dyn Workload,
    pub(crate) deployment: Deployment,
    pub(crate) programs: Programs,
    pub(crate) directory: PathBuf,
    /// The path of a definition's `{shared}`, if that is not its path in the directory.
    shared: Option<ShortPath>,
    pub(crate) times: Timings,
    pub(crate) facts: Facts,
    /// Whether the command that repeats the run must leave out the config file.
    pub(crate) ignores_config: bool,
    pub(crate) progress: Progress,
    pub(crate) runtime: Runtime,
    pub(crate) clock: RunClock,
    /// `plan.toml`, which is locked while the run goes on.
    _lock: Option<File>,
    pub(crate) sandbox: Sandbox,
}

impl<'a> RunContext<'a> {
    /// Creates the run directory, and starts the controller's threads. `began` is when the command was given.
    ///
    /// # Errors
    /// When this machine can't carry out the plan, or the directory can't be created.
    pub(crate) fn new(
        plan: &'a Plan,
        programs: Programs,
        sandbox: Sandbox,
        location: Location<'_>,
        began: Instant,
        quiet: bool,
        on_interrupt: impl FnOnce(&Path) -> OnInterrupt,
    ) -> Result<Self, Failure> {
        let clock = RunClock::new(plan, &sandbox, deployment::check_possible).map_err(Failure::Usage)?;
        let times = Timings::new(began);
        let (directory, lock) = directory::create(location, plan, times.started()).map_err(Failure::Usage)?;
        // Virtual time shows the whole directory at a short path, and other machines have their own copies.
        let is_here = plan.placement.is_local() && !plan.virtual_time;
        let is_used = plan
            .target
            .facts()
            .definition
            .is_some_and(|it| it.contains("{shared}"));
        let shared = (is_here && is_used).then(|| sandbox.short_path(&directory, "shared"));
        let shared = shared.transpose().context("can't create the folder {shared}")?;
        // Waking another thread would cost more than most statements do.
        let threads = if plan.is_sql() { 1 } else { CONTROLLER_THREADS };
        let runtime = crate::os::runtime::start(threads, "the controller")?;
        let progress = runtime.block_on(async { Progress::new(quiet, on_interrupt(&directory)) });
        Ok(RunContext {
            plan,
            target: plan.target,
            workload: plan.workload,
            deployment: deployment::of(plan),
            programs,
            directory,
            shared,
            times,
            facts: Facts::default(),
            ignores_config: false,
            progress: progress.context("can't handle signals")?,
            runtime,
            clock,
            _lock: Some(lock),
            sandbox,
        })
    }

    /// For the controller of servers in virtual time, in the directory that its supervisor has made.
    pub(crate) fn supervised(
        plan: &'a Plan,
        programs: Programs,
        directory: PathBuf,
        quiet: bool,
    ) -> anyhow::Result<Self> {
        let runtime = crate::os::runtime::without_threads()?;
        let progress = runtime.block_on(async { Progress::new(quiet, OnInterrupt::left_to_parent()) });
        Ok(RunContext {
            plan,
            target: plan.target,
            workload: plan.workload,
            deployment: deployment::of(plan),
            programs,
            directory,
            shared: None,
            times: Timings::new(Instant::now()),
            facts: Facts::default(),
            ignores_config: false,
            progress: progress.context("can't handle signals")?,
            runtime,
            clock: RunClock::Controller(Default::default()),
            _lock: None,
            sandbox: Sandbox::of_controller().context("can't read /proc/self")?,
        })
    }

    /// What the target learns about this run.
    pub(crate) fn target_options(&self) -> Options {
        let mut options = self.plan.target_options(&self.directory);
        if let Some(short) = &self.shared {
            options.shared.clone_from(&short.path);
        }
        options
    }

    pub(crate) fn clock_context(&self) -> ClockContext<'_> {
        ClockContext {
            plan: self.plan,
            directory: &self.directory,
            sandbox: &self.sandbox,
            progress: &self.progress,
            times: &self.times,
            facts: &self.facts,
        }
    }

    fn command(&self) -> String {
        let file = RunFile::Plan.of(&self.directory);
        // The stored plan gets the test case that has failed.
        let stored = self.plan.is_sql().then(|| Plan::read(&file).ok()).flatten();
        match stored.filter(|it| it.sql_test_case.is_some()) {
            Some(stored) => stored.command(&file),
            None if self.ignores_config => self.plan.command(&file) + " --no-config",
            None => self.plan.command(&file),
        }
    }

    /// With the facts so far. `zero` is known once the load has begun.
    pub(crate) fn identity(&self, zero: Option<TimeZero>) -> Identity {
        let plan = self.plan;
        let name = self.directory.file_name().unwrap_or_default();
        Identity {
            name: name.to_string_lossy().into_owned(),
            command: self.command(),
            seed: plan.seed,
            target: plan.target.name().to_owned(),
            workload: plan.workload.name().to_owned(),
            defect: plan.defect.map(|defect| defect.name.to_owned()),
            nodes: plan.nodes.clone(),
            network: self.clock.network(self.clock_context()),
            started: format_rfc3339_seconds(self.times.started()).to_string(),
            time_zero_us: zero.map(|it| it.us),
            facts: partita_stored_run::Facts::from(self.sandbox.facts()).and(self.facts.all()),
        }
    }
}
