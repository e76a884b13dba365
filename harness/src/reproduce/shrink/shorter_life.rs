//! The order in which a life is made smaller. It has only its steps, the size of its values, and variables.

use std::collections::BTreeSet;

use partita_generator::Op;
use partita_generator::settings::Settings;
use partita_history::Value;
use partita_nemesis::fault::{self, Failpoint, Fault};

use super::plan_reductions::changed;
use super::search::Search;
use crate::plan::{FaultStep, Plan, Step, failpoints, is_crash};

/// With so many seeds a life from virtual time is tried alone. Without the lives before it, its threads run in another order.
const SEEDS: u64 = 32;

impl Search<'_, '_> {
    /// Large values and tiny thresholds spare steps, so they stay until the steps are few.
    pub(super) fn shorter_life(&mut self) -> anyhow::Result<()> {
        if !self.single_out_life()? || !self.repeat_life()? {
            return Ok(());
        }
        // A failpoint counts calls, and so needs most steps before it.
        self.plainer_faults()?;
        self.fewer_functions()?;
        self.fewer_steps()?;
        let small = self.with_each([None], |plan, size| plan.value_size = size);
        self.improve("trying small values", small)?;
        self.usual_variables()
    }

    /// A plan from virtual time has all lives of its run. Returns false if the last does not fail without the others.
    pub(super) fn single_out_life(&mut self) -> anyhow::Result<bool> {
        if self.plan().failed_life.is_none() {
            return Ok(true);
        }
        let alone = self.with_each(0..SEEDS, |plan, more| {
            plan.single_out_failed_life();
            plan.seed = plan.seed.map(|seed| seed ^ more);
        });
        if self.improve("trying the last life alone", alone)? {
            return Ok(true);
        }
        // All lives together still repeat it.
        self.improve("repeating the plan", vec![self.plan().clone()])
            .map(|_| false)
    }

    /// Whether the life fails again.
    pub(super) fn repeat_life(&mut self) -> anyhow::Result<bool> {
        self.trials.unchanged = Vec::from_iter(changed(self.plan(), |_| {}));
        Ok(self.trials.is_repeated() || self.improve("repeating the plan", self.trials.unchanged.clone())?)
    }

    pub(super) fn fewer_steps(&mut self) -> anyhow::Result<()> {
        let mut most = usize::MAX;
        loop {
            self.leave_out("trying fewer steps", self.steps(), most, |plan, left| {
                plan.steps = Some(left)
            })?;
            let before = self.steps();
            self.plainer_faults()?;
            self.smaller_batches()?;
            if self.steps() == before || self.trials.is_over() {
                break;
            }
            most = 1;
        }
        Ok(())
    }

    fn steps(&self) -> Vec<Step> {
        self.plan().steps.clone().unwrap_or_default()
    }

    /// Most steps have nothing to do with the violation, and it is quicker to find that out for a whole function.
    fn fewer_functions(&mut self) -> anyhow::Result<()> {
        let function = |step: &Step| step.call().map(|op| op.f);
        let functions = Vec::from_iter(BTreeSet::from_iter(self.steps().iter().map(function)));
        self.leave_out("trying fewer functions", functions, usize::MAX, |plan, left| {
            if let Some(steps) = &mut plan.steps {
                steps.retain(|step| left.contains(&function(step)));
            }
        })
    }

    pub(super) fn plainer_faults(&mut self) -> anyhow::Result<()> {
        for at in (0..self.steps().len()).rev() {
            let plans = self.with_each(plainer(self.plan(), &self.steps(), at), |plan, steps| {
                plan.steps = Some(steps)
            });
            self.improve("trying plainer faults", plans)?;
        }
        Ok(())
    }

    fn smaller_batches(&mut self) -> anyhow::Result<()> {
        for (at, step) in self.steps().iter().enumerate() {
            let Some(op) = step.call() else { continue };
            let writes = op.value.member("value").items().to_vec();
            self.leave_out("trying smaller batches", writes, usize::MAX, |plan, left| {
                if let Some((steps, smaller)) = plan.steps.as_mut().zip(with_writes(&op, left)) {
                    steps[at] = smaller;
                }
            })?;
        }
        Ok(())
    }
}

/// The life with something in place of the fault at `at` that is easier to bring about by hand, the easiest first: a clean reopen,
/// a crash between two calls, a crash that loses less, fewer crashes during the restart, or a failpoint that counts no calls.
fn plainer(plan: &Plan, steps: &[Step], at: usize) -> Vec<Vec<Step>> {
    let Step::Fault(step) = &steps[at] else {
        return Vec::new();
    };
    // The other settings, such as the rules of a strict disk, belong to its own fault.
    let with = |fault: &str, aim: Settings| {
        let own = step
            .settings
            .iter()
            .filter(|it| fault == step.fault && it.0 != Failpoint::SETTING);
        let settings = own.chain(aim.iter().filter(|it| it.0 == Failpoint::SETTING));
        let settings = settings.map(|(name, value)| (name, value.clone())).collect();
        Step::Fault(FaultStep {
            fault: fault.into(),
            seed: step.seed,
            settings,
        })
    };
    let harshness = |it: &dyn Fault| (it.facts().needs_strict_disks, it.facts().needs_disks);
    let own = fault::find(&step.fault).filter(|it| is_crash(*it));
    let milder =
        fault::all().filter(|it| is_crash(*it) && own.is_some_and(|own| harshness(*it) < harshness(own)));
    let milder = Vec::from_iter(
        milder
            .map(|it| it.name())
            .filter(|it| plan.may_replace(&step.fault, it)),
    );
    let failpoint = Failpoint::of(&step.settings);
    let aimed = own.filter(|_| failpoint.is_some()).map(|it| it.name());
    let unaimed = milder
        .iter()
        .chain(&aimed)
        .map(|fault| with(fault, Settings::default()));
    // A fault with a failpoint strikes in a later step, which is often the last.
    let places = BTreeSet::from([at, if failpoint.is_some() { steps.len() - 1 } else { at }]);
    let unaimed = [Step::reopen()].into_iter().chain(unaimed);
    let unaimed = unaimed.flat_map(|step| places.iter().map(move |&place| (place, step.clone())));
    let milder = milder
        .iter()
        .filter(|_| aimed.is_some())
        .map(|fault| with(fault, step.settings.clone()));
    let parts = failpoint.iter().flat_map(Failpoint::parts);
    let parts = parts.map(|part| with(&step.fault, failpoints::with(&step.settings, part.to_string())));
    let first = failpoint
        .clone()
        .map(Failpoint::at_first_call)
        .filter(|it| Some(it) != failpoint.as_ref());
    let first = first.map(|it| with(&step.fault, failpoints::with(&step.settings, it.to_string())));
    let before_last = steps.len().saturating_sub(2).max(at);
    let first = first
        .into_iter()
        .flat_map(|step| [(before_last, step.clone()), (at, step)]);
    let moved = |(place, step)| {
        let mut steps = steps.to_vec();
        steps.remove(at);
        steps.insert(place, step);
        steps
    };
    unaimed
        .chain(milder.chain(parts).map(|step| (at, step)))
        .chain(first)
        .map(moved)
        .collect()
}

/// The call with only these writes. `None` if there are none: a store need not take an empty batch.
fn with_writes(op: &Op, writes: Vec<Value>) -> Option<Step> {
    let (Value::Map(members), false) = (&op.value, writes.is_empty()) else {
        return None;
    };
    let members = members.entries().iter().cloned();
    let value = Value::map(members.chain([("value".into(), Value::List(writes))]));
    Some(Step::of(&Op { value, ..op.clone() }))
}
