//! Keeps several runs going in one host. A round trip through the pipes costs more than a batch, so their batches share it.

use std::cell::RefCell;
use std::fmt::Write as _;

use partita_simulator::{HostRun, HostSettings, HostSimulation, Overrides, Pipe, Scenario, Violation};

use super::Hosted;
use super::process::{Process, RUN};

/// How many runs a host holds that can hold several. More would no longer fit the caches of a processor.
const LANES: usize = 16;

/// A run that is to be made.
pub(super) struct Task {
    /// By which the caller knows it.
    pub(super) number: u64,
    pub(super) scenario: Scenario,
    pub(super) overrides: Overrides,
    /// Whether its seed draws its faults.
    pub(super) is_drawn: bool,
}

impl Task {
    /// Of what [`Hosted::draw`] has given. A run that is `traced` also has its messages and logs.
    pub(super) fn drawing(scenario: Scenario, traced: bool) -> Task {
        let overrides = Overrides {
            schedule: Some(scenario.schedule.clone()).filter(|it| !it.0.is_empty()),
            traced,
            ..Overrides::default()
        };
        Task {
            is_drawn: true,
            ..Task::new(scenario, overrides)
        }
    }

    pub(super) fn replaying(scenario: Scenario, traced: bool) -> Task {
        let overrides = Overrides {
            traced,
            ..scenario.overrides()
        };
        Task::new(scenario, overrides)
    }

    pub(super) fn new(scenario: Scenario, overrides: Overrides) -> Task {
        Task {
            number: 0,
            scenario,
            overrides,
            is_drawn: false,
        }
    }
}

/// The place of a run in the host.
#[derive(Clone, Copy)]
struct Lane<'a> {
    process: &'a RefCell<Process>,
    /// `None` if the host has only one.
    number: Option<usize>,
}

impl Lane<'_> {
    fn add(self, batch: &str, commands: &mut String) {
        if let Some(number) = self.number {
            let _ = writeln!(commands, "{RUN} {number}");
        }
        commands.push_str(batch);
    }
}

impl Pipe for Lane<'_> {
    fn exchange(&mut self, batch: &str, effects: &mut String) -> bool {
        let mut commands = String::new();
        self.add(batch, &mut commands);
        self.process.borrow_mut().exchange(&commands, effects)
    }
}

struct Running<'a> {
    task: Task,
    simulation: HostSimulation<'a>,
    /// Those of its last batch, and whether they are whole, until it has taken them.
    effects: String,
    is_done: Option<bool>,
}

impl<'a> Running<'a> {
    fn begin(hosted: &'a Hosted, commands: &'a [String], lane: Lane<'a>, task: Task) -> Box<Running<'a>> {
        let (scenario, definition) = (&task.scenario, &hosted.host);
        let host = scenario.host.clone().unwrap_or_default();
        let settings = HostSettings {
            commands,
            actions: &definition.actions,
            failure_points: &definition.failure_points,
            promises: hosted.promises(),
            without_faults: &definition.without_faults,
            least_voters: definition.least_nodes.unwrap_or(1),
            max_outage_ms: hosted.outage_limit_ms(&host),
            recovery_limit_ms: u64::try_from(hosted.recovery_limit().as_millis()).unwrap_or(u64::MAX / 2_000),
        };
        lane.process.borrow_mut().clear_errors();
        let (run, overrides) = ((scenario.seed, &scenario.options, &host), copy(&task.overrides));
        Box::new(Running {
            simulation: HostSimulation::begin(Box::new(lane), settings, run, overrides),
            task,
            effects: String::new(),
            is_done: None,
        })
    }

    fn finish(self) -> (Task, HostRun) {
        (self.task, self.simulation.finish())
    }
}

/// A host has its own load, which is all that can't be copied.
fn copy(overrides: &Overrides) -> Overrides {
    Overrides {
        schedule: overrides.schedule.clone(),
        turns: overrides.turns.clone(),
        load: None,
        ..*overrides
    }
}

/// Whether the process is of no use after this run.
fn has_failed(run: &HostRun) -> bool {
    let ending = run.recorded.report.violation.as_ref().map(|it| it.property);
    ending == Some(Violation::NONSENSE) || ending == Some(Violation::PIPE) && run.caught_panic.is_none()
}

/// Runs the tasks that `next` gives, and gives each to `take` when it is over. If the process fails, it returns all that this has held
/// then. The first of those is the one whose effects did not come, and any of them may be to blame.
pub(super) fn simulate(
    hosted: &Hosted,
    process: &RefCell<Process>,
    next: &mut dyn FnMut() -> Option<Task>,
    take: &mut dyn FnMut(Task, HostRun),
) -> Vec<(Task, HostRun)> {
    let listed = process.borrow().commands.clone();
    let numbers = match listed.iter().any(|it| it == RUN) {
        true => Vec::from_iter((0..LANES).map(Some)),
        false => vec![None],
    };
    let lanes = Vec::from_iter(numbers.into_iter().map(|number| Lane { process, number }));
    let mut runs = Vec::from_iter(lanes.iter().map(|_| None::<Box<Running<'_>>>));
    let (mut tasks, mut commands) = (std::iter::from_fn(next).fuse(), String::new());
    let failed = 'rounds: loop {
        commands.clear();
        for (&lane, place) in lanes.iter().zip(&mut runs) {
            loop {
                if place.is_none() {
                    *place = tasks.next().map(|it| Running::begin(hosted, &listed, lane, it));
                }
                let Some(running) = place else { break };
                if let Some(is_done) = running.is_done.take() {
                    running.simulation.take_effects(&running.effects, is_done);
                }
                if let Some(batch) = running.simulation.batch() {
                    lane.add(batch, &mut commands);
                    break;
                }
                match place.take().map(|it| it.finish()) {
                    Some(failed) if has_failed(&failed.1) => break 'rounds failed,
                    ended => ended.into_iter().for_each(|(task, run)| take(task, run)),
                }
            }
        }
        if commands.is_empty() {
            return Vec::new();
        }
        process.borrow_mut().send(&commands);
        for place in &mut runs {
            let Some(running) = place else { continue };
            running.effects.clear();
            running.is_done = Some(process.borrow_mut().receive(&mut running.effects));
            if let Some(mut running) = place.take_if(|it| it.is_done == Some(false)) {
                running.simulation.take_effects(&running.effects, false);
                break 'rounds running.finish();
            }
        }
    };
    let others = runs.into_iter().flatten().map(|it| it.finish());
    [failed].into_iter().chain(others).collect()
}
