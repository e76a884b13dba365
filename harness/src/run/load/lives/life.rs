//! Carries out the steps of one life, and reads the whole store after each restart.
//!
//! At most one fault waits for its failpoint at a time, and it may strike during any later step. So each step ends with a look at
//! that fault.

use std::collections::VecDeque;
use std::time::Duration;

use partita_generator::Op;
use partita_history::ordered_map::{REOPEN, RESTART};
use partita_history::{Cause, Outcome, Value};
use partita_workloads::ordered_map::inventory::Inventory;
use tokio::time::Instant;

use super::caller::{self, Caller};
use super::faults::{self, Running};
use super::standing::{self, Next, READS, Standing};
use crate::plan::{FaultStep, Step, failpoints};
use crate::run::clients::maintenance::VERIFY;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;

/// The first pause before a call is tried again, and the longest.
const PAUSES: [Duration; 2] = [Duration::from_millis(2), Duration::from_millis(250)];
/// A `put` that is tried again has a value from here on, which no step has.
const RETRIED_VALUES: i64 = 1_000_000;

/// Why a life can't go on.
#[derive(Debug)]
pub(super) enum Trouble {
    /// The node has ended by itself, or does not start.
    Down,
    /// This function failed until the recovery limit, last with this error.
    Stuck(&'static str, Option<String>),
    /// The same for one that has never succeeded, or whose result was not found in the answer. Then the definition is as likely to be wrong.
    NeverWorked(&'static str, Option<String>),
    Interrupted,
}

/// What ends a life early.
enum End {
    Trouble(Trouble),
    Harness(anyhow::Error),
}

impl From<anyhow::Error> for End {
    fn from(error: anyhow::Error) -> End {
        End::Harness(error)
    }
}

/// The life that is under way, and what is kept from one to the next.
pub(super) struct Life<'a> {
    run: &'a RunContext<'a>,
    live: &'a LiveCluster,
    pub(super) caller: Caller<'a>,
    inventory: Inventory,
    left: VecDeque<Step>,
    /// The steps that were taken, each with the number of events before it. A fault that never struck is `None`.
    taken: Vec<(usize, Option<Step>)>,
    /// The fault that waits or is in force, its step, and the position of that in `taken`.
    fault: Option<(Running, FaultStep, usize)>,
    faults: u64,
    /// How often the node was started, in all lives.
    starts: u32,
    standing: Standing,
    retried: i64,
}

impl<'a> Life<'a> {
    pub(super) fn new(run: &'a RunContext<'a>, live: &'a LiveCluster) -> Life<'a> {
        Life {
            run,
            live,
            caller: Caller::new(run.plan, live),
            inventory: Inventory::new(&[]),
            left: VecDeque::new(),
            taken: Vec::new(),
            fault: None,
            faults: 0,
            starts: 0,
            standing: Standing::default(),
            retried: RETRIED_VALUES,
        }
    }

    pub(super) fn begin(&mut self, number: u64) {
        self.caller.begin(super::name(number));
        self.inventory = Inventory::new(self.run.plan.functions());
        self.taken.clear();
        self.starts += 1;
        self.standing = Standing::default();
    }

    /// How much of the time limit all lives have used, in nanoseconds.
    pub(super) fn spent(&self) -> u64 {
        let hidden = self.run.plan.clock().hidden_start() * self.starts;
        self.live.recorder.now() + hidden.as_nanos() as u64
    }

    /// Whether the time of the load is up. Steps that the plan lists take as long as they need.
    pub(super) fn is_late(&self) -> bool {
        let plan = self.run.plan;
        plan.steps.is_none() && self.spent() / 1_000_000 >= plan.time_limit_ms
    }

    fn goes_on(&self) -> bool {
        !self.is_late() && !self.standing.is_too_uncertain()
    }

    /// The steps that began within so many events, or all.
    pub(super) fn steps_until(&self, events: Option<usize>) -> Vec<Step> {
        let taken = self
            .taken
            .iter()
            .filter(|(before, _)| events.is_none_or(|events| *before < events));
        taken.filter_map(|(_, step)| step.clone()).collect()
    }

    /// Takes the steps. When this returns, no fault is in force.
    pub(super) async fn live(&mut self, steps: Vec<Step>) -> anyhow::Result<Option<Trouble>> {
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
        // Only a `verify` that accepts the empty store can show that a later one is damaged.
        let verify = self
            .left
            .iter()
            .filter_map(Step::call)
            .find(|op| caller::name(op) == VERIFY);
        if let Some(verify) = verify.filter(|_| !self.caller.worked.contains(VERIFY)) {
            self.call(verify).await?;
        }
        loop {
            while self.goes_on()
                && let Some(step) = self.left.pop_front()
            {
                self.take(step).await?;
                self.follow_fault().await?;
                if self.standing.is_unread() {
                    self.read_all(false).await?;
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

    async fn take(&mut self, step: Step) -> Result<(), End> {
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
        if !READS.iter().any(|f| self.caller.worked.contains(f)) {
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
            Step::Fault(step) => {
                self.faults += 1;
                let running = Running::begin(self.live, self.faults - 1, &step).await;
                if is_aimed {
                    self.fault = Some((running, step, self.taken.len() - 1));
                    return Ok(());
                }
                running.end().await?;
                RESTART
            }
            Step::Call(_) if faults::reopen(self.live).await? => REOPEN,
            Step::Call(_) => RESTART,
        };
        self.restarted(how)?;
        // If a call has failed in the close, the new process must not build on pages that the disk lacks.
        if self.has_struck() {
            self.end_fault().await?;
        }
        Ok(())
    }

    fn restarted(&mut self, how: &str) -> anyhow::Result<()> {
        self.inventory.restarted();
        self.starts += 1;
        self.standing = Standing::RESTARTED;
        self.caller.restarted(how)
    }

    fn has_struck(&self) -> bool {
        let cluster = &self.live.faults.cluster;
        self.fault
            .as_ref()
            .is_some_and(|(running, ..)| cluster.has_struck(running.id))
    }

    fn outcome(&self, result: Option<&Value>) -> standing::Outcome {
        match result {
            Some(_) => standing::Outcome::Succeeded,
            None if self.has_struck() => standing::Outcome::FailedUnderFault,
            None => standing::Outcome::Failed,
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
        let (id, cluster) = (running.id, &self.live.faults.cluster);
        running.end().await?;
        if !cluster.has_struck(id) {
            return Ok(());
        }
        if let Some(visit) = cluster.crash_points().visits.remove(&id) {
            step.settings = failpoints::with(&step.settings, visit.failpoint.within_usual_time().to_string());
        }
        if let Some(cut) = faults::late_cut(self.run.plan, &step) {
            self.left.push_front(Step::Fault(cut));
        }
        self.taken[position].1 = Some(Step::Fault(step));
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

    /// Makes a call, and tries one that must work again until it does. Returns whether it has succeeded with no restart since
    /// the store was last read.
    async fn call(&mut self, mut op: Op) -> Result<bool, End> {
        let (mut first_failure, mut pause) = (None, PAUSES[0]);
        loop {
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
            let lacks_result = completion
                .error
                .as_deref()
                .and_then(Cause::of)
                .is_some_and(Cause::lacks_result);
            let has_worked = self.caller.worked.contains(f) && !lacks_result;
            // The first life must also wait for a store that opens its port before it serves.
            if first_failure.get_or_insert_with(Instant::now).elapsed()
                >= self.run.target.facts().recovery_limit
            {
                let trouble = if has_worked {
                    Trouble::Stuck
                } else {
                    Trouble::NeverWorked
                };
                return Err(End::Trouble(trouble(f, completion.error)));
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
                self.retried += 1;
                let members = members.entries().iter().cloned();
                op.value = Value::map(members.chain([("value".into(), self.retried.into())]));
            } else if standing::stores(op.f) {
                self.retried += 1;
                op.value = self.retried.into();
            }
        }
    }
}
