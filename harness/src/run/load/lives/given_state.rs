//! Lets a life go on from a data directory that was made for it: a crash state, or its own with a flipped bit.

use anyhow::Context;
use partita_generator::Op;
use partita_history::ordered_map::{REOPEN, RESTART, SPACE, argument};
use partita_history::{FaultOutcome, FaultPhase, FaultValue, OpEvent, Outcome, printable};
use partita_nemesis::disk::Tree;

use super::crash_states::{CrashState, read_all};
use super::life::{Life, Trouble};
use super::{faults, standing};
use crate::plan::{FaultStep, Plan};
use crate::run::cluster::fresh_start;

impl CrashState {
    /// The same with a flipped bit; `None` if no file with checksums has data.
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

impl Life<'_> {
    /// Takes the events of an earlier life for its own, and reads the state that this fault would have left after them.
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
        let evidence = "the calls before are those of an earlier life, and the data is what this crash would have left of it";
        self.record_fault(fault, &[FaultPhase::Planned, FaultPhase::Injected], evidence);
        self.start_on(state).await?;
        self.record_fault(fault, &[FaultPhase::Healed], "the store was started on that data");
        self.restarted(RESTART)?;
        let verify = super::crash_states::verify(self);
        self.live(verify.iter().map(crate::plan::Step::of).collect())
            .await
    }

    /// Closes the store, flips a bit, and reads what the store still gives. Then the store runs on its intact data again.
    pub(super) async fn flip_bit(&mut self, step: &FaultStep) -> anyhow::Result<()> {
        if !self.write_once_more().await? {
            return Ok(());
        }
        let (is_closed, _) = faults::close(self.live).await?;
        let tree = match Tree::read(&self.live.faults.cluster.data(0)) {
            Err(error) if error.kind() == std::io::ErrorKind::FileTooLarge => return Ok(()),
            tree => tree.context("can't read the node's data")?,
        };
        let starts = self.own_starts;
        self.restarted(if is_closed { REOPEN } else { RESTART })?;
        let intact = CrashState {
            tree,
            events: self.caller.event_count(),
            starts,
            damage: None,
        };
        if let Some(damaged) = intact.damaged(self.run.plan, step.seed) {
            self.read_damaged(&step.fault, &damaged).await?;
        }
        // Errors excuse a damaged store only if the intact one has none.
        let serves = self.start_on(&intact).await? && read_all(self, false).await?.is_some();
        self.closed = serves.then_some(intact);
        Ok(())
    }

    /// No store can tell damage to its last write from a crash in the middle of that. So the last write is one that may be lost.
    async fn write_once_more(&mut self) -> anyhow::Result<bool> {
        let functions = self.run.plan.functions();
        let write = functions.iter().copied().find(|f| standing::stores(f));
        let Some((f, read)) = write.zip(self.inventory.reads(false).pop()) else {
            return Ok(false);
        };
        if functions.contains(&"sync") {
            self.caller
                .call(&Op {
                    f: "sync",
                    key: None,
                    value: argument("sync", []),
                })
                .await?;
        }
        let value = match read.key {
            Some(_) => self.new_value(),
            None => argument(
                f,
                [read.value.member(SPACE).clone(), "a".into(), self.new_value()],
            ),
        };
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
        let (live, command) = (self.live, &self.commands[state.starts % self.commands.len()]);
        fresh_start::end(&live.faults.cluster).await?;
        state
            .tree
            .write_to(&live.launcher.data(0))
            .context("can't write the node's data")?;
        self.caller.disconnect();
        fresh_start::start(self.run, &live.faults, std::slice::from_ref(command)).await
    }

    fn record_fault(&mut self, fault: &str, phases: &[FaultPhase], evidence: &str) {
        let (recorder, node) = (&self.live.recorder, self.live.faults.cluster.name(0));
        for &phase in phases {
            let is_plan = phase == FaultPhase::Planned;
            self.faults += u64::from(is_plan);
            let value = FaultValue {
                id: self.faults - 1,
                phase,
                outcome: (!is_plan).then_some(FaultOutcome::Took),
                what: node.to_owned(),
                started: recorder.now(),
                nodes: vec![node.to_owned()],
                roles: Default::default(),
                links: Vec::new(),
                effect: None,
                evidence: if is_plan { "" } else { evidence }.to_owned(),
            };
            recorder.fault(fault, value, &[]);
        }
    }
}
