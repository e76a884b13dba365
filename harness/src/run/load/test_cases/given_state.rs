//! Lets a test case go on from a data directory that was made for it: a crash state, or its own with a flipped bit.

use anyhow::Context;
use partita_generator::Op;
use partita_history::ordered_map::{REOPEN, RESTART, SPACE, argument};
use partita_history::{FaultOutcome, FaultPhase, FaultValue, OpEvent, Outcome, printable};
use partita_nemesis::disk::Tree;
use partita_target::ASSERTIONS_VARIABLE;

use super::crash_states::read_all;
use super::moments::CrashState;
use super::test_case::{TestCase, Trouble};
use super::{faults, standing};
use crate::plan::{FaultStep, Plan};
use crate::run::clients::keyless;
use crate::run::cluster::fresh_start;

const DAMAGED_START_LIMIT: std::time::Duration = std::time::Duration::from_secs(10);

impl CrashState {
    /// A copy of this state with a flipped bit, or `None` if no file with checksums has data.
    pub(super) fn damaged(&self, plan: &Plan, seed: u64) -> Option<CrashState> {
        let mut state = self.clone();
        let (file, offset) = state.tree.flip_bit(plan.target.facts().checksums, seed)?;
        state.damage = Some(format!(
            "a bit is flipped in byte {offset} of {}",
            printable(&file.to_string_lossy())
        ));
        Some(state)
    }
}

impl TestCase<'_> {
    /// Takes the events of an earlier test case for its own, and reads the state that this fault would have left after them.
    pub(super) async fn resume(
        &mut self,
        fault: &str,
        state: &CrashState,
        events: &[OpEvent],
    ) -> anyhow::Result<Option<Trouble>> {
        self.caller.record_again(events)?;
        if state.damage.is_some() {
            return self.read_damaged(fault, state).await.map(|()| None);
        }
        let evidence = "the calls before are those of an earlier test case, and the data is what this crash would have left of it";
        self.record_fault(fault, &[FaultPhase::Planned, FaultPhase::Injected], evidence);
        self.start_on(state).await?;
        self.record_fault(fault, &[FaultPhase::Healed], "the store was started on that data");
        self.restarted(RESTART)?;
        let verify = self.caller.verify();
        self.live(verify.iter().map(crate::plan::TestCaseStep::of).collect())
            .await
    }

    /// Closes the store, flips a bit, and reads what the store still gives. Returns false if it did not get that far, and the store
    /// runs on intact data.
    pub(super) async fn flip_bit(&mut self, step: &FaultStep) -> anyhow::Result<bool> {
        if !self.write_once_more().await? {
            return Ok(false);
        }
        let (is_closed, stopped) = faults::close(self.live).await?;
        let tree = Tree::read(&self.live.faults.cluster.data(0));
        stopped.heal(&self.live.faults).await;
        let starts = self.own_starts;
        self.restarted(if is_closed { REOPEN } else { RESTART })?;
        let tree = match tree {
            Err(error) if error.kind() == std::io::ErrorKind::FileTooLarge => return Ok(false),
            tree => tree.context("can't read the node's data")?,
        };
        // Errors are excused only if the intact store has none. This read is not recorded, as it would see the last write.
        if read_all(self, false).await?.is_none() {
            return Ok(false);
        }
        let intact = CrashState {
            tree,
            events: self.caller.event_count(),
            starts,
            damage: None,
        };
        let Some(damaged) = intact.damaged(self.run.plan, step.seed) else {
            return Ok(false);
        };
        self.closed = Some(intact);
        self.read_damaged(&step.fault, &damaged).await.map(|()| true)
    }

    /// No store can tell damage to its last write from a crash in the middle of that. So the last write is one that may be lost.
    async fn write_once_more(&mut self) -> anyhow::Result<bool> {
        let functions = self.run.plan.functions();
        let write = functions.iter().copied().find(|f| standing::stores(f));
        let Some((f, read)) = write.zip(self.inventory.reads(false).pop()) else {
            return Ok(false);
        };
        if functions.contains(&"sync") {
            self.caller.call(&keyless("sync", argument("sync", []))).await?;
        }
        let value = match read.key {
            Some(_) => self.new_value(),
            None => argument(
                f,
                [read.value.member(SPACE).clone(), "a".into(), self.new_value()],
            ),
        };
        self.mark(1);
        let why = "damage to the last write looks like a torn write, so it may be lost";
        Ok(self
            .caller
            .call_without_promise(
                &Op {
                    f,
                    key: read.key,
                    value,
                },
                why,
            )
            .await?
            == Outcome::Ok)
    }

    async fn read_damaged(&mut self, fault: &str, state: &CrashState) -> anyhow::Result<()> {
        let (cluster, damage) = (&self.live.faults.cluster, state.damage.as_deref());
        self.record_fault(
            fault,
            &[FaultPhase::Planned, FaultPhase::Injected],
            damage.unwrap_or_default(),
        );
        cluster.excuse(0, damage);
        if self.start_on(state).await? {
            let read = read_all(self, true).await?;
            self.caller.record_again(&read.unwrap_or_default())?;
        }
        fresh_start::end(cluster).await?;
        cluster.excuse(0, None);
        self.record_fault(
            fault,
            &[FaultPhase::Healed],
            "the store no longer runs on the damaged data",
        );
        Ok(())
    }

    /// Returns whether the store answers.
    async fn start_on(&mut self, state: &CrashState) -> anyhow::Result<bool> {
        let live = self.live;
        fresh_start::end(&live.faults.cluster).await?;
        state
            .tree
            .write_to(&live.launcher.data(0))
            .context("can't write the node's data")?;
        self.start_for(state).await
    }

    /// Starts the node, once this state is at the path of its data. Returns whether it answers.
    pub(super) async fn start_for(&mut self, state: &CrashState) -> anyhow::Result<bool> {
        self.caller.disconnect();
        let mut commands = [self.commands[state.starts % self.commands.len()].clone()];
        if state.damage.is_none() {
            return fresh_start::start(self.run, &self.live.faults, &commands).await;
        }
        // A failed assertion is one way to report the damage, and so is never getting ready.
        commands[0].env.remove(ASSERTIONS_VARIABLE);
        let start = fresh_start::start(self.run, &self.live.faults, &commands);
        tokio::time::timeout(DAMAGED_START_LIMIT, start)
            .await
            .unwrap_or(Ok(false))
    }

    fn record_fault(&mut self, fault: &str, phases: &[FaultPhase], evidence: &str) {
        let (recorder, node) = (&self.live.recorder, self.live.faults.cluster.name(0));
        for &phase in phases {
            let is_plan = phase == FaultPhase::Planned;
            self.faults += u64::from(is_plan);
            let value = FaultValue {
                id: self.faults - 1,
                phase,
                outcome: (!is_plan).then_some(FaultOutcome::Confirmed),
                what: node.to_owned(),
                started: recorder.now(),
                nodes: vec![node.to_owned()],
                roles: Default::default(),
                links: Vec::new(),
                effect: None,
                evidence: if is_plan { "" } else { evidence }.to_owned(),
                disk_losses: Vec::new(),
                spans: Vec::new(),
            };
            recorder.fault(fault, value, None);
        }
    }
}
