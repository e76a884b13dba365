//! Carries out the steps of one test case, and reads the whole store after each restart.
//!
//! At most one fault waits for its failpoint at a time, and it may strike during any later step. So each step ends with a look at
//! that fault.

use std::collections::VecDeque;
use std::time::Duration;

use partita_generator::Op;
use partita_history::ordered_map::{REOPEN, RESTART, SPACE};
use partita_history::{Cause, Outcome, Value};
use partita_nemesis::CommandSpec;
use partita_nemesis::crash_points::RecordedDisk;
use partita_targets::ClusterTarget;
use partita_workloads::ordered_map::inventory::Inventory;
use tokio::time::Instant;

use super::caller::{self, Caller};
use super::faults::{self, Running};
use super::moments::{CrashState, During, Marks, Span};
use super::standing::{self, Next, Standing};
use crate::plan::{FaultStep, Plan, TestCaseStep, error_ending, failpoints};
use crate::run::clients::maintenance::VERIFY;
use crate::run::cluster::fresh_start;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;

/// The first pause before a call is tried again, and the longest.
const PAUSES: [Duration; 2] = [Duration::from_millis(2), Duration::from_millis(250)];
/// While a violation is shrunk, its error must last only so long. The whole recovery limit would leave time for few trials.
const LIMIT_IN_TRIALS: Duration = Duration::from_secs(1);
/// A `put` that is tried again has a value from here on, which no step has.
const RETRIED_VALUES: i64 = 1_000_000;

/// Why a test case can't go on.
#[derive(Debug)]
pub(super) enum Trouble {
    /// The node has ended by itself, or does not start.
    Down,
    /// This function failed for so long, last with this error.
    Stuck(&'static str, Duration, Option<String>),
    /// This function has never succeeded, or its result was not found in the answer. Then the definition is as likely to be wrong
    /// as the store.
    NeverWorked(&'static str, Option<String>),
    Interrupted,
}

/// What ends a test case early.
enum End {
    Trouble(Trouble),
    Harness(anyhow::Error),
}

impl From<anyhow::Error> for End {
    fn from(error: anyhow::Error) -> End {
        End::Harness(error)
    }
}

/// The test case that is under way, and what is kept from one to the next.
pub(super) struct TestCase<'a> {
    pub(super) run: &'a RunContext<'a>,
    pub(super) live: &'a LiveCluster,
    pub(super) caller: Caller<'a>,
    /// From 1.
    pub(super) number: u64,
    /// Whether it ends early when the time of the load is up.
    is_timed: bool,
    /// The commands of the store's starts, in turn.
    pub(super) commands: Vec<CommandSpec>,
    pub(super) inventory: Inventory,
    left: VecDeque<TestCaseStep>,
    /// The steps that were taken, each with the number of events before it. A fault that never struck is `None`.
    pub(super) taken: Vec<(usize, Option<TestCaseStep>)>,
    /// The fault that waits or is in force, its step, and the position of that in `taken`.
    fault: Option<(Running, FaultStep, usize)>,
    pub(super) faults: u64,
    /// How often the node was started: in all test cases, and in this one.
    starts: u32,
    pub(super) own_starts: usize,
    standing: Standing,
    retried: i64,
    /// Its disk, if that is recorded.
    pub(super) disk: Option<RecordedDisk<'a>>,
    pub(super) marks: Marks,
    /// Where in the recording the last fault began to wait.
    armed_at: Option<usize>,
    /// Its data without the flipped bit, if it has ended with one.
    pub(super) closed: Option<CrashState>,
}

impl<'a> TestCase<'a> {
    pub(super) fn new(run: &'a RunContext<'a>, live: &'a LiveCluster) -> anyhow::Result<TestCase<'a>> {
        Ok(TestCase {
            run,
            live,
            caller: Caller::new(run.plan, live),
            number: 0,
            is_timed: false,
            commands: live.launcher.commands_in_turn(0)?,
            inventory: Inventory::new(&[]),
            left: VecDeque::new(),
            taken: Vec::new(),
            fault: None,
            faults: 0,
            starts: 0,
            own_starts: 0,
            standing: Standing::default(),
            retried: RETRIED_VALUES,
            disk: None,
            marks: Marks::default(),
            armed_at: None,
            closed: None,
        })
    }

    pub(super) fn begin(&mut self, is_timed: bool) {
        self.number += 1;
        self.caller.begin(super::name(self.number));
        self.inventory = Inventory::new(self.run.plan.functions());
        self.taken.clear();
        self.starts += 1;
        (self.is_timed, self.own_starts, self.closed) = (is_timed, 1, None);
        self.standing = Standing::default();
    }

    /// This test case and the next ones have the variables and the size of values of this plan.
    pub(super) fn take_options(&mut self, plan: &Plan) -> anyhow::Result<()> {
        self.caller.padding = plan.padding();
        if !plan.drawn_by_test_cases.variables.is_empty() {
            let (launcher, mut options) = (&self.live.launcher, plan.target_options(&self.run.directory));
            options.shared = self.run.target_options().shared;
            let targets = [&plan.target].into_iter().chain(&plan.later_targets);
            let commands = targets.map(|it| launcher.member_command(&ClusterTarget::new(*it, &options), 0));
            // What has worked with other options need not work with these.
            self.caller.worked.clear();
            self.commands = commands.collect::<anyhow::Result<_>>()?;
        }
        Ok(())
    }

    /// Takes the steps on an empty store. With a disk, that is recorded.
    pub(super) async fn start_and_live(
        &mut self,
        disk: Option<RecordedDisk<'a>>,
        steps: Vec<TestCaseStep>,
    ) -> anyhow::Result<Option<Trouble>> {
        let (run, live) = (self.run, self.live);
        self.disk = disk;
        if self.number > 1 || disk.is_some() {
            fresh_start::empty(&live.launcher, &live.faults.cluster).await?;
            disk.into_iter().for_each(RecordedDisk::begin);
            if !fresh_start::start_first(run, &live.faults, &self.commands).await? {
                return Ok(Some(if run.progress.is_interrupted() {
                    Trouble::Interrupted
                } else {
                    Trouble::Down
                }));
            }
        }
        self.live(steps).await
    }

    /// Notes that the history has its events so far, and so many more, from now on. Returns the position in the recording.
    pub(super) fn mark(&mut self, more: usize) -> Option<usize> {
        let position = self.disk?.mark()?;
        self.marks
            .events
            .push((position, self.caller.event_count() + more));
        Some(position)
    }

    /// Notes a span that ends now. Without a beginning it is an instant.
    fn note_span(&mut self, began: Option<usize>, during: During) {
        if let Some(now) = self.mark(0) {
            let (positions, steps) = (began.unwrap_or(now)..now, self.taken.len());
            self.marks.spans.push(Span {
                positions,
                steps,
                during,
            });
        }
    }

    /// A value that no step has.
    pub(super) fn new_value(&mut self) -> Value {
        self.retried += 1;
        self.retried.into()
    }

    /// How much of the time limit all test cases have used, in nanoseconds.
    pub(super) fn spent(&self) -> u64 {
        let hidden = self.run.plan.clock().hidden_start() * self.starts;
        self.live.recorder.now() + hidden.as_nanos() as u64
    }

    pub(super) fn time_left(&self) -> Duration {
        Duration::from_millis(self.run.plan.time_limit_ms).saturating_sub(Duration::from_nanos(self.spent()))
    }

    fn goes_on(&self) -> bool {
        !(self.is_timed && self.time_left().is_zero() || self.standing.is_too_uncertain())
    }

    /// The steps that began within so many events, or all.
    pub(super) fn steps_until(&self, events: Option<usize>) -> Vec<TestCaseStep> {
        let taken = self
            .taken
            .iter()
            .filter(|(before, _)| events.is_none_or(|events| *before < events));
        taken.filter_map(|(_, step)| step.clone()).collect()
    }

    /// Takes the steps. When this returns, no fault is in force.
    pub(super) async fn live(&mut self, steps: Vec<TestCaseStep>) -> anyhow::Result<Option<Trouble>> {
        self.caller.knows_the_process();
        self.left = steps.into();
        let ended = self.take_steps().await;
        self.end_fault().await?;
        match ended {
            Ok(()) => Ok(None),
            Err(End::Trouble(trouble)) => Ok(Some(trouble)),
            Err(End::Harness(error)) => Err(error),
        }
    }

    async fn take_steps(&mut self) -> Result<(), End> {
        if self.standing.is_unread() {
            self.read_all(false).await?;
        }
        // Only a `verify` that accepts the empty store can show that a later one is damaged.
        let verify = self
            .left
            .iter()
            .filter_map(TestCaseStep::call)
            .find(|op| caller::name(op) == VERIFY);
        if let Some(verify) = verify.filter(|_| !self.caller.worked.contains(VERIFY)) {
            self.call(verify).await?;
        }
        loop {
            while self.goes_on()
                && let Some(step) = self.left.pop_front()
            {
                if let (TestCaseStep::Fault(last), true) = (&step, step.flips_a_bit()) {
                    self.end_fault().await?;
                    self.read_all(true).await?;
                    self.taken.push((self.caller.event_count(), Some(step.clone())));
                    if !self.flip_bit(last).await? {
                        self.read_all(true).await?;
                        if let Some(verify) = self.caller.verify() {
                            self.call(verify).await?;
                        }
                    }
                    return self.follow_fault().await;
                }
                let is_plain = self.fault.is_none() && !step.is_aimed();
                let (began, before) = (self.mark(0), self.taken.len());
                self.take(step).await?;
                self.follow_fault().await?;
                if self.standing.is_unread() {
                    self.read_all(false).await?;
                }
                if is_plain && self.taken.len() > before {
                    self.note_span(began, During::Step);
                }
                match &self.fault {
                    None if self.taken.len() > before => self.note_span(None, During::Rest),
                    Some((running, _, at)) if running.lasts && self.has_struck() => {
                        self.note_span(None, During::FailedCall(*at))
                    }
                    _ => {}
                }
            }
            self.end_fault().await?;
            self.read_all(true).await?;
            // A kill that has only now struck may have added a step.
            if self.left.is_empty() || !self.goes_on() {
                return Ok(());
            }
        }
    }

    async fn take(&mut self, step: TestCaseStep) -> Result<(), End> {
        let call = step.call();
        if let Some(op) = call.as_ref().filter(|op| op.f != REOPEN) {
            let calls = self.inventory.calls(op);
            self.taken
                .extend((!calls.is_empty()).then(|| (self.caller.event_count(), Some(step))));
            for op in calls {
                self.call(op).await?;
            }
            return Ok(());
        }
        // Only reads that have worked before can show that a restart has broken the store.
        let reads = self.inventory.reads(false);
        if !reads.first().is_some_and(|it| self.caller.worked.contains(it.f)) {
            self.read_all(false).await?;
        }
        // A fault that still waits may strike in the close or the recovery, but a new fault takes its place.
        let is_aimed = step.is_aimed();
        if is_aimed || self.has_struck() {
            self.end_fault().await?;
        }
        if self.standing.is_unread() {
            self.read_all(false).await?;
        }
        self.taken.push((
            self.caller.event_count(),
            Some(step.clone()).filter(|_| !is_aimed),
        ));
        let how = match step {
            TestCaseStep::Fault(step) => {
                self.faults += 1;
                if is_aimed {
                    self.armed_at = self.mark(0);
                }
                let running = Running::begin(self.live, self.faults - 1, &step).await;
                if is_aimed {
                    self.fault = Some((running, step, self.taken.len() - 1));
                    return Ok(());
                }
                running.end().await?;
                RESTART
            }
            TestCaseStep::Call(_) if faults::reopen(self.live).await? => REOPEN,
            TestCaseStep::Call(_) => RESTART,
        };
        self.restarted(how)?;
        // If a call has failed in the close, the new process must not build on pages that the disk lacks.
        if self.has_struck() {
            self.end_fault().await?;
        }
        Ok(())
    }

    pub(super) fn restarted(&mut self, how: &str) -> anyhow::Result<()> {
        self.inventory.restarted();
        self.starts += 1;
        self.own_starts += 1;
        self.standing = Standing::RESTARTED;
        self.caller.restarted(how)
    }

    fn has_struck(&self) -> bool {
        let cluster = &self.live.faults.cluster;
        self.fault
            .as_ref()
            .is_some_and(|(running, ..)| cluster.has_struck(running.id))
    }

    fn outcome(&self, result: Option<&Value>) -> standing::CallOutcome {
        match result {
            Some(_) => standing::CallOutcome::Succeeded,
            None if self.has_struck() => standing::CallOutcome::FailedUnderFault,
            None => standing::CallOutcome::Failed,
        }
    }

    /// Waits for the restart if the fault has crashed the node, or if the node no longer serves after a failed call.
    async fn follow_fault(&mut self) -> Result<(), End> {
        let cluster = &self.live.faults.cluster;
        let gave_up = self.standing.has_given_up() || cluster.status(0).has_ended();
        let ends = |running: &Running| running.is_over() || self.has_struck() && (!running.lasts || gave_up);
        if self.fault.as_ref().is_some_and(|(running, ..)| ends(running)) {
            self.end_fault().await?;
        }
        match (
            self.run.progress.is_interrupted(),
            cluster.unexpected_exits().is_empty(),
        ) {
            (true, _) => Err(End::Trouble(Trouble::Interrupted)),
            (_, false) => Err(End::Trouble(Trouble::Down)),
            _ => Ok(()),
        }
    }

    /// Heals the fault, or calls it off. One that has struck becomes a step that names its call.
    async fn end_fault(&mut self) -> anyhow::Result<()> {
        let Some((running, mut step, position)) = self.fault.take() else {
            return Ok(());
        };
        let (id, lasts, cluster) = (running.id, running.lasts, &self.live.faults.cluster);
        if lasts && cluster.has_struck(id) {
            self.note_span(None, During::FailedCall(position));
        }
        running.end().await?;
        if !cluster.has_struck(id) {
            return Ok(());
        }
        if !lasts {
            self.note_span(self.armed_at, During::Recovery(position));
        }
        if let Some(visit) = cluster.crash_points().visits.remove(&id) {
            step.settings = failpoints::with(&step.settings, visit.failpoint.within_usual_time().to_string());
            if let Some(cut) = faults::late_cut(self.run.plan, &step) {
                self.left.push_front(TestCaseStep::Fault(cut));
            }
        }
        self.taken[position].1 = Some(TestCaseStep::Fault(step));
        // If it has struck during a reopen or another crash, both faults may have left the node down.
        cluster.restart_excused()?;
        self.restarted(RESTART)
    }

    /// Reads the whole store. After a fault meanwhile, it begins again.
    async fn read_all(&mut self, is_last: bool) -> Result<(), End> {
        'again: loop {
            self.standing.begin_to_read();
            if let Some(listing) = self.inventory.listing()
                && !self.call(listing).await?
            {
                continue;
            }
            for read in self.inventory.reads(is_last) {
                if !self.call(read).await? {
                    continue 'again;
                }
            }
            return Ok(());
        }
    }

    /// Whether a call has failed because its space is gone. The list of the spaces then shows that, and no wait would bring it back.
    async fn has_lost_space(&mut self, op: &Op) -> anyhow::Result<bool> {
        let Some(listing) = self.inventory.listing().filter(|_| op.value.get(SPACE).is_some()) else {
            return Ok(false);
        };
        let listed = self.caller.call(&listing).await?;
        self.inventory
            .note(&listing, (listed.outcome == Outcome::Ok).then_some(&listed.value));
        Ok(self.inventory.calls(op).is_empty())
    }

    /// Makes a call, and tries one that must work again until it does. Returns whether it has succeeded with no restart since
    /// the store was last read.
    async fn call(&mut self, mut op: Op) -> Result<bool, End> {
        let (mut first_failure, mut pause) = (None, PAUSES[0]);
        loop {
            self.mark(self.caller.records(&op).into());
            let completion = self.caller.call(&op).await?;
            let result = (completion.outcome == Outcome::Ok).then_some(&completion.value);
            self.inventory.note(&op, result);
            let f = caller::name(&op);
            self.standing.note(f, self.outcome(result));
            self.follow_fault().await?;
            match self.standing.after(f, self.outcome(result)) {
                Next::Trust => return Ok(true),
                Next::Pass => return Ok(false),
                Next::Retry => {}
            }
            if first_failure.is_none() && self.has_lost_space(&op).await? {
                return Ok(false);
            }
            let cause = completion.error.as_deref().and_then(Cause::of);
            let has_worked = self.caller.worked.contains(f) && !cause.is_some_and(Cause::lacks_result);
            // The first test case must also wait for a store that opens its port before it serves.
            let mut limit = self.run.target.facts().recovery_limit;
            let ending = completion.error.as_deref().and_then(error_ending);
            if has_worked && ending.is_some() && ending == self.run.plan.lasting_error {
                limit = limit.min(LIMIT_IN_TRIALS);
            }
            if first_failure.get_or_insert_with(Instant::now).elapsed() >= limit {
                return Err(End::Trouble(match has_worked {
                    true => Trouble::Stuck(f, limit, completion.error),
                    false => Trouble::NeverWorked(f, completion.error),
                }));
            }
            // Some stores can't verify while a snapshot is held.
            for release in self.inventory.releases().into_iter().filter(|_| f == VERIFY) {
                self.caller.call(&release).await?;
                self.inventory.note(&release, None);
            }
            tokio::time::sleep(pause).await;
            pause = (2 * pause).min(PAUSES[1]);
            if let Value::Map(members) = &op.value
                && op.f == "put"
            {
                // Another value has another size, which the store may have refused.
                let members = members.entries().iter().cloned();
                op.value = Value::map(members.chain([("value".into(), self.new_value())]));
            } else if standing::stores(op.f) {
                op.value = self.new_value();
            }
        }
    }
}
