//! Runs the trials of one bug: in virtual time, in real processes, or as hunts.

use std::path::Path;

use anyhow::{Context, bail};
use partita_checker::Verdict;
use partita_protocols::{Defect, ProtocolKind};
use partita_simulator::Simulator;

use super::bug_schedules::BugSchedule;
use super::guided_speedup::{GUIDED, UNGUIDED};
use super::trial_result::{Row, Trial, ending};
use super::{Settings, time_to_find};
use crate::os::{files, jobs};
use crate::plan::{self, OnViolation, Plan, RunRequest, missing_function};
use crate::run::subprocess;
use crate::search::driver::Driver;
use crate::search::hunt;
use crate::search::hunt::budget::Budget;
use crate::search::hunt::hunting::Runs;
use crate::search::hunt::{Hunt, VARIED};
use crate::search::tally::Ending;
use crate::simulate::expected_findings::is_expected_in_simulation;

/// The faults of a trial in real processes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Faults<'a> {
    /// Random faults of this name.
    Named(&'a str),
    /// Random faults of this name, with invariants checked as in a hunt. The trial and the hunt then differ only in their faults.
    BesideHunt(&'a str),
    /// A schedule written for one bug.
    Schedule(BugSchedule),
}

/// A protocol with one bug, or with none.
#[derive(Clone, Copy)]
pub(super) struct Experiment<'a> {
    pub(super) settings: &'a Settings,
    pub(super) protocol: ProtocolKind,
    pub(super) defect: Option<&'static Defect>,
    /// Where runs are written.
    pub(super) directory: &'a Path,
    pub(super) warn: fn(&str),
}

impl Experiment<'_> {
    /// The results of `count` trials. `--jobs` of them run at the same time.
    fn trials<T: Send>(
        &self,
        count: u64,
        trial: impl Fn(u64) -> T + Sync,
        ending: fn(&T) -> Ending,
    ) -> anyhow::Result<Vec<T>> {
        let driver = Driver {
            jobs: self.settings.jobs.unwrap_or_else(jobs::cores),
            time: None,
            keeps_going: true,
            is_interrupted: &|| false,
        };
        let (first, mut trials) = (self.settings.seed, Vec::new());
        let take = &mut |_, trial| Ok(ending(trials.push_mut(trial)));
        driver.each_seed(
            first..first.saturating_add(count),
            |seed, _| trial(seed),
            take,
            &mut |_| {},
        )?;
        Ok(trials)
    }

    /// `--runs` trials with real processes, with a warning for each that fails.
    fn real_trials(
        &self,
        trial: impl Fn(u64) -> anyhow::Result<Trial> + Sync,
    ) -> anyhow::Result<Vec<anyhow::Result<Trial>>> {
        let warn = |error: &anyhow::Error| (self.warn)(&format!("warning: {error:#}"));
        self.trials(self.settings.runs, |seed| trial(seed).inspect_err(warn), ending)
    }

    fn row(
        &self,
        faults: &str,
        trials: Vec<anyhow::Result<Trial>>,
        is_expected: fn(Option<&Defect>, &str) -> bool,
    ) -> Row {
        let (protocol, defect) = (self.protocol.name(), self.defect.map(|defect| defect.name));
        Row::new(protocol, defect, faults, trials, |found| {
            is_expected(self.defect, found)
        })
    }

    fn simulation(&self) -> partita_simulator::Options {
        partita_simulator::Options {
            nodes: self.settings.nodes,
            defect: self.defect,
            ..Default::default()
        }
    }

    /// One simulated run for each seed.
    pub(super) fn simulated(&self, simulator: &Simulator) -> anyhow::Result<Row> {
        let options = self.simulation();
        let trial = |seed| {
            let violation = (simulator.simulate)(seed, &options).violation;
            Ok(Trial {
                found: violation.iter().map(|it| it.property.to_owned()).collect(),
                seconds: violation.map_or(0.0, |it| it.time_us as f64 / 1e6),
            })
        };
        let trials = self.trials(self.settings.seeds, trial, ending)?;
        Ok(self.row(UNGUIDED, trials, is_expected_in_simulation))
    }

    /// Simulates until the defect is found. With `--guided`, both ways take turns, because the speed of a machine drifts.
    pub(super) fn until_found(&self, simulator: &Simulator) -> anyhow::Result<Vec<Row>> {
        let (settings, options) = (self.settings, self.simulation());
        // Without a defect nothing ends a trial early, so all of them share the time limit.
        let limit = match self.defect {
            Some(_) => settings.time_limit,
            None => settings.time_limit.div_f64(settings.seeds as f64),
        };
        let pair = |number| {
            let search = |guided| time_to_find::until_found(simulator, &options, guided, number, limit);
            (search(false), settings.guided.then(|| search(true)))
        };
        let pairs = self.trials(settings.seeds, pair, |(unguided, _)| ending(unguided))?;
        let (unguided, guided): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
        let guided: Option<Vec<_>> = guided.into_iter().collect();
        let mut rows = vec![self.row(UNGUIDED, unguided, is_expected_in_simulation)];
        rows.extend(guided.map(|trials| self.row(GUIDED, trials, is_expected_in_simulation)));
        Ok(rows)
    }

    /// Runs real clusters. Each is a child process, because it needs its own namespaces.
    pub(super) fn in_processes(&self, faults: Faults<'_>) -> anyhow::Result<Row> {
        let (first, label) = match (faults, self.defect) {
            (Faults::Named(names) | Faults::BesideHunt(names), _) => (None, names.to_owned()),
            (Faults::Schedule(schedule), Some(_)) => (schedule.seed(), "its own schedule".to_owned()),
            (Faults::Schedule(schedule), None) => {
                (schedule.seed(), format!("schedule of {}", schedule.defect))
            }
        };
        let trials = self.real_trials(|seed| self.run(faults, first.unwrap_or(0) + seed));
        Ok(self.row(&label, trials?, is_expected_in_processes))
    }

    /// One run, which ends at the first violation.
    fn run(&self, faults: Faults<'_>, seed: u64) -> anyhow::Result<Trial> {
        let mut options = match faults {
            Faults::Named(name) | Faults::BesideHunt(name) => RunRequest {
                invariants: matches!(faults, Faults::BesideHunt(_)),
                nemesis: vec![name.to_owned()],
                nodes: Some(plan::node_names(self.settings.nodes)),
                workload: self.workload().map(str::to_owned),
                ..RunRequest::default()
            },
            Faults::Schedule(schedule) => {
                let file = self
                    .directory
                    .join(format!("{}-{}.toml", schedule.protocol, schedule.defect));
                files::save(&file, schedule.text)?;
                RunRequest {
                    schedule_file: Some(file),
                    ..schedule.request()
                }
            }
        };
        options.target = self.protocol.name().to_owned();
        options.defect = self.defect.map(|defect| defect.name.to_owned());
        options.time_limit_ms = Some(self.settings.time_limit.as_millis() as u64);
        options.seed = Some(seed);
        options.on_violation = OnViolation::Stop;
        let timeout = subprocess::run_timeout(&Plan::settled(options.clone())?);
        // Not as a plan file, whose faults have fixed times: a trial is paced as a user's run is.
        let outcome = subprocess::run_words(&options.words(), timeout, self.directory)
            .with_context(|| format!("the run with seed {seed}"))?;
        if matches!(outcome.verdict, Verdict::Unknown | Verdict::HarnessFailure) {
            bail!(
                "the run with seed {seed} ended {}: {}",
                outcome.verdict,
                outcome.reason
            );
        }
        Ok(Trial {
            found: outcome.findings(),
            seconds: outcome.duration_ms as f64 / 1000.0,
        })
    }

    /// The workload that should expose the defect; none if the protocol does not support it, and so uses its default.
    fn workload(&self) -> Option<&'static str> {
        let workload = partita_workloads::find(self.defect?.workload)?;
        let target = partita_targets::find(self.protocol.name())?;
        missing_function(workload, target)
            .is_none()
            .then(|| workload.name())
    }

    /// Trials that are hunts, and so choose their own faults.
    pub(super) fn by_hunts(&self) -> anyhow::Result<Row> {
        let (settings, protocol, defect) = (self.settings, self.protocol, self.defect);
        let options = |seed| RunRequest {
            target: protocol.name().to_owned(),
            defect: defect.map(|defect| defect.name.to_owned()),
            nodes: Some(plan::node_names(settings.nodes)),
            seed: Some(seed),
            ..hunt::default_request()
        };
        // What this machine allows has to be found out before there are threads.
        Plan::new(options(0))?;
        let trials = self.real_trials(|seed| {
            let name = defect.map_or("none", |defect| defect.name);
            let directory = self
                .directory
                .join(format!("hunt-{}-{name}-{seed}", protocol.name()));
            let varied = VARIED.map(str::to_owned).into();
            let mut hunt = Hunt::begin(&directory, hunt::plan(options(seed))?, varied)?;
            let runs = Runs {
                jobs: Some(1),
                budget: Budget {
                    began: std::time::Instant::now(),
                    total: settings.time_limit,
                    keeps_going: false,
                    shrink_time: Some(settings.time_limit),
                },
                is_interrupted: &|| false,
                on_activity: &|_| {},
                on_save: &|_| {},
                on_run: &|_, _| {},
            };
            let found = runs.run(&mut hunt)?;
            Ok(Trial {
                found: found
                    .as_ref()
                    .map_or_else(Vec::new, |finding| finding.outcome.findings()),
                seconds: found.map_or(0.0, |finding| finding.seconds),
            })
        });
        Ok(self.row("a hunt", trials?, is_expected_in_processes))
    }
}

/// Whether the defect should cause this finding in real processes.
fn is_expected_in_processes(defect: Option<&Defect>, found: &str) -> bool {
    defect.is_some_and(|defect| {
        defect.anomalies.contains(&found) || partita_stored_run::CheckKind::is_node_violation(found)
    })
}
