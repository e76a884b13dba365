//! Makes the runs of a host, whose process is started when it is needed, and again after each crash.

use std::cell::RefCell;

use anyhow::{Context as _, anyhow};
use partita_history::printable;
use partita_simulator::{HostRun, Scenario, Violation, remembers_through_crash};

use super::Hosted;
use super::lanes::{self, Task};
use super::process::{End, Process, RUN, is_from_outside};
use super::seed::Judged;

pub(crate) struct Runner<'a> {
    pub(crate) hosted: &'a Hosted,
    process: Option<Process>,
}

/// A run, and how the host has ended with it.
type Simulated = (Task, HostRun, Option<End>);

impl<'a> Runner<'a> {
    pub(crate) fn new(hosted: &'a Hosted) -> Runner<'a> {
        Runner {
            hosted,
            process: None,
        }
    }

    fn take_process(&mut self) -> anyhow::Result<Process> {
        let start = || Process::start(&self.hosted.host, self.hosted.is_debugged);
        self.process.take().map_or_else(start, Ok)
    }

    /// The optional commands of the host.
    pub(crate) fn commands(&mut self) -> anyhow::Result<Vec<String>> {
        let process = self.take_process()?;
        Ok(self.process.insert(process).commands.clone())
    }

    pub(super) fn holds_several(&mut self) -> anyhow::Result<bool> {
        Ok(self.commands()?.iter().any(|it| it == RUN))
    }

    /// Whether a node keeps through `crash` what it has not stored.
    pub(super) fn ignores_crashes(mut self) -> anyhow::Result<bool> {
        let (mut process, scenario) = (self.take_process()?, self.hosted.draw(0));
        let has_ticks = process.commands.iter().any(|it| it == "tick");
        let variables = scenario.host.unwrap_or_default().variables;
        Ok(remembers_through_crash(&mut process, has_ticks, scenario.options.nodes, &variables).is_some())
    }

    /// Runs a seed, which draws its faults. A run that is `traced` also has its messages and logs.
    pub(crate) fn seed(&mut self, seed: u64, traced: bool) -> anyhow::Result<Judged> {
        self.run(Task::drawing(self.hosted.draw(seed), traced))
    }

    pub(crate) fn replay(&mut self, scenario: &Scenario, traced: bool) -> anyhow::Result<Judged> {
        self.run(Task::replaying(scenario.clone(), traced))
    }

    /// # Errors
    /// When the host can't be started, or the run can't be judged.
    pub(super) fn run(&mut self, task: Task) -> anyhow::Result<Judged> {
        let first = self.simulate(task)?;
        self.judge(first)
    }

    /// Runs all that `next` gives, as many at a time as the host holds. `take` gets each result with the number of its task.
    pub(super) fn run_all(
        &mut self,
        next: &mut dyn FnMut() -> Option<Task>,
        take: &mut dyn FnMut(u64, anyhow::Result<Judged>),
    ) {
        let hosted = self.hosted;
        while let Some(first) = next() {
            let process = match self.take_process() {
                Ok(process) => process,
                Err(error) => {
                    take(first.number, Err(error));
                    continue;
                }
            };
            let mut first = Some(first);
            let mut next = || first.take().or_else(&mut *next);
            let mut take_run = |task: Task, run| take(task.number, Judged::of(hosted, task, run, None));
            match self.simulate_in(process, &mut next, &mut take_run) {
                Some((failed, others)) if others.is_empty() => take(failed.0.number, self.judge(failed)),
                Some((failed, others)) => self.run_apart(failed, others, take),
                None => {}
            }
        }
    }

    /// The host has failed while it held all of these. Only a run that does that to it alone is to blame.
    fn run_apart(
        &mut self,
        (first, _, end): Simulated,
        others: Vec<Task>,
        take: &mut dyn FnMut(u64, anyhow::Result<Judged>),
    ) {
        let mut is_explained = matches!(end, Some(End::Crashed(status, _)) if is_from_outside(status));
        let last = others.len();
        for (at, task) in [first].into_iter().chain(others).enumerate() {
            let (number, alone) = (task.number, self.simulate(task));
            is_explained |= !matches!(alone, Ok((_, _, None)));
            let mut judged = alone.and_then(|it| self.judge(it));
            if let Some(judged) = judged.as_mut().ok().filter(|_| at == last && !is_explained) {
                judged.error = Some(format!(
                    "the host failed while it held several runs, but in none of them alone. Let its runs share nothing, or take `{RUN}` out of its first line"
                ));
            }
            take(number, judged);
        }
    }

    fn judge(&mut self, simulated: Simulated) -> anyhow::Result<Judged> {
        let (task, run, end) = match simulated {
            // A host is to blame for such an end only if it comes again.
            (task, _, Some(End::Crashed(status, _))) if is_from_outside(status) => self.simulate(task)?,
            first => first,
        };
        Judged::of(self.hosted, task, run, end)
    }

    fn simulate(&mut self, task: Task) -> anyhow::Result<Simulated> {
        let (process, mut task, mut ended) = (self.take_process()?, Some(task), None);
        let failed = self.simulate_in(process, &mut || task.take(), &mut |task, run| {
            ended = Some((task, run, None));
        });
        failed.map(|it| it.0).or(ended).context("the run has not begun")
    }

    /// If the process fails, returns the run that was its last, and the others that it held.
    fn simulate_in(
        &mut self,
        process: Process,
        next: &mut dyn FnMut() -> Option<Task>,
        take: &mut dyn FnMut(Task, HostRun),
    ) -> Option<(Simulated, Vec<Task>)> {
        let process = RefCell::new(process);
        let mut held = lanes::simulate(self.hosted, &process, next, take).into_iter();
        let Some((task, run)) = held.next() else {
            self.process = Some(process.into_inner());
            return None;
        };
        let end = match &run.recorded.report.violation {
            Some(it) if it.property == Violation::NONSENSE => End::Broken(anyhow!(
                "the host wrote {} (docs/reference/hosts.md)",
                printable(&it.what)
            )),
            _ => process.into_inner().end(),
        };
        Some(((task, run, Some(end)), held.map(|it| it.0).collect()))
    }
}
