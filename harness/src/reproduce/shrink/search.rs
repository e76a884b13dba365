//! The state of a search for a smaller plan, and its passes for plans with clients.

use std::collections::BTreeSet;

use partita_delta_debug::Shrinker;
use partita_nemesis::fault::Failpoint;

use super::guesses::{FailedPlan, restarts};
use super::plan_reductions::{RATE_MIN, changed, end_at, with_clients, with_rate, with_requests, with_seed};
use super::progress::Progress;
use super::sighting::Nearness;
use super::trials::{FEW_FAULTS, Trials};
use super::{fewer_nodes, pins, plainer_faults};
use crate::plan::{Plan, RunRequest, failpoints, variables};
use crate::triage::signature::Signature;
use crate::triage::trigger::Trigger;

/// How many groups of a list are proposed at a time. Each is a whole plan, and all are outdated once one has failed.
pub(super) const GROUPS: usize = 8;

pub(super) struct Search<'a, 'b> {
    pub(super) trials: &'b mut Trials<'a>,
    pub(super) signature: &'b Signature,
    /// The variables without whose values a plan has passed.
    pub(super) needed: Vec<String>,
    /// If the trigger is to be found too: those that earlier violations with this signature had.
    pub(super) known: Option<&'b [Trigger]>,
    /// Whether the best plan has passed without each of its needs, and the other needs with which it fails too.
    pub(super) is_minimal: bool,
    pub(super) other_triggers: BTreeSet<Trigger>,
    /// With how many other seeds a smaller test case is tried.
    pub(super) draws: u64,
    /// Whether further passes are pointless.
    pub(super) is_done: bool,
}

impl<'a, 'b> Search<'a, 'b> {
    pub(super) fn new(
        trials: &'b mut Trials<'a>,
        signature: &'b Signature,
        known: Option<&'b [Trigger]>,
    ) -> Self {
        Search {
            trials,
            signature,
            known,
            needed: Vec::new(),
            is_minimal: false,
            other_triggers: BTreeSet::new(),
            draws: 0,
            is_done: false,
        }
    }

    pub(super) fn begin_in_virtual_time(&mut self) -> anyhow::Result<()> {
        if !self.plan().records_restarts() {
            self.without_events()?;
            if self.pin_events()? {
                self.is_done = true;
                return self.usual_variables();
            }
        }
        // Any change may lose the violation, so the plan as it is must be there to fall back on.
        if !self.trials.is_repeated() {
            self.trials.repeat_original(1);
        }
        Ok(())
    }

    /// Returns whether it has pinned any.
    pub(super) fn pin_events(&mut self) -> anyhow::Result<bool> {
        let mut pinned = 0;
        while pinned < FEW_FAULTS && self.pin_an_event()? {
            self.leave_out_faults(usize::MAX)?;
            pinned += 1;
        }
        Ok(pinned > 0 && self.plan().faults.iter().any(pins::is_pinned))
    }

    pub(super) fn fewer_faults(&mut self) -> anyhow::Result<()> {
        self.leave_out_faults(usize::MAX)?;
        for at in (0..self.plan().faults.len()).rev() {
            let plans = plainer_faults::for_failed_call(self.plan(), &self.trials.best().sighting, at);
            self.improve("trying plainer faults", plans)?;
        }
        self.less_time()
    }

    pub(super) fn less_work(&mut self) -> anyhow::Result<()> {
        // Listed requests fit only one build and one seed.
        match self.plan().virtual_time && !self.trials.has_moved() {
            true => self.fewer_requests(),
            false => self.lower_rate().and_then(|()| self.less_time()),
        }
    }

    /// Keeps the faults that the runs suggest, for as long as that works.
    pub(super) fn likeliest_faults(&mut self) -> anyhow::Result<()> {
        if !self.plan().faults.is_empty() || !self.trials.is_repeated() {
            self.open()?;
        }
        self.is_done = !self.trials.is_repeated();
        while self.trials.is_repeated() && self.plan().faults.len() > FEW_FAULTS {
            let mut plans = self.evidence().likely();
            plans.extend(self.evidence().trimmed());
            plans.retain(|plan| plan.faults.len() < self.plan().faults.len());
            if !self.improve("trying the likeliest faults", plans)? {
                break;
            }
        }
        Ok(())
    }

    /// Gives each variable its first value, or else one value for all starts.
    pub(super) fn usual_variables(&mut self) -> anyhow::Result<()> {
        const WHAT: &str = "trying the first values of variables";
        self.needed.clear();
        let given = self.plan().variables.clone();
        // Of many variables, few matter. The loop below tries the single ones.
        let names = Vec::from_iter(variables::by_name(&given).into_keys());
        for group in [names.len(), names.len().div_ceil(4)]
            .into_iter()
            .filter(|&size| size > 1)
        {
            for dropped in names.chunks(group) {
                let plans = self.with_each([()], |plan, ()| {
                    plan.variables
                        .retain(|it| !dropped.contains(&variables::split(it).0))
                });
                if plans.iter().any(|plan| plan.variables != self.plan().variables) {
                    self.improve_test_case(WHAT, &plans, 0)?;
                }
            }
        }
        let given = self.plan().variables.clone();
        for (name, values) in variables::by_name(&given) {
            let with = |plan: &mut RunRequest, value: Option<&str>| {
                plan.variables.retain(|it| variables::split(it).0 != name);
                plan.variables
                    .extend(value.map(|value| format!("{name}={value}")));
            };
            // It gets all its tries, since the user is told that the variable matters.
            let mut usual = self.with_each([None], with);
            if self.plan().steps.is_none() {
                usual = self.with_seeds(&usual);
            }
            if self.improve(WHAT, usual.clone())?
                || self.improve_test_case(WHAT, &usual, self.draws)?.is_some()
            {
                continue;
            }
            if !usual.is_empty() && usual.iter().all(|plan| self.trials.has_only_passed(plan)) {
                self.needed.push(name.to_owned());
            }
            let constant = values.iter().copied().filter(|_| values.len() > 1).map(Some);
            self.improve_test_case(WHAT, &self.with_each(constant, with), 0)?;
        }
        Ok(())
    }

    pub(super) fn plan(&self) -> &Plan {
        &self.trials.best().plan
    }

    pub(super) fn evidence(&self) -> FailedPlan<'_> {
        FailedPlan {
            plan: self.plan(),
            sighting: &self.trials.best().sighting,
        }
    }

    pub(super) fn improve(&mut self, what: &'static str, plans: Vec<Plan>) -> anyhow::Result<bool> {
        Ok(self.trials.improve(what, &plans)?.is_some())
    }

    /// The best plan with each of these values.
    pub(super) fn with_each<T>(
        &self,
        values: impl IntoIterator<Item = T>,
        change: impl Fn(&mut RunRequest, T),
    ) -> Vec<Plan> {
        let plans = values.into_iter();
        plans
            .filter_map(|value| changed(self.plan(), |plan| change(plan, value)))
            .collect()
    }

    /// Looks for a first plan that fails again. None has what followed the violation, but for the last resort: a check may have
    /// needed later answers for its proof.
    fn open(&mut self) -> anyhow::Result<()> {
        let (evidence, of) = (self.evidence(), self.plan().faults.len());
        let (mut plans, trimmed) = (evidence.likely(), evidence.trimmed());
        let faults = of - evidence.ranked(|_| true).len();
        if faults > 0 {
            (self.trials.report)(Progress::Trimmed { faults, of });
        }
        let whole = changed(self.plan(), |_| {});
        self.trials.unchanged = trimmed.iter().chain(&whole).cloned().collect();
        // Early enough to have a result if the guesses are wrong and time is short.
        let early = plans.len().min(4);
        plans.splice(early..early, trimmed);
        if !self.improve("trying the likeliest faults", plans)? && !self.trials.is_repeated() {
            self.improve("repeating the plan", Vec::from_iter(whole))?;
        }
        Ok(())
    }

    /// Leaves out groups of at most `most` faults, the least likely causes first.
    pub(super) fn leave_out_faults(&mut self, most: usize) -> anyhow::Result<()> {
        let ranked = self.evidence().ranked(|_| true);
        let mut ids = Vec::from_iter(self.plan().faults.iter().map(|fault| fault.id));
        ids.sort_by_key(|id| std::cmp::Reverse(ranked.iter().position(|it| it == id).unwrap_or(usize::MAX)));
        self.leave_out("trying fewer faults", ids, most, |plan, left| {
            plan.faults.retain(|fault| left.contains(&fault.id));
        })
    }

    /// Leaves out items by delta debugging, at most `most` at a time. `keep` leaves only some of them in a plan.
    pub(super) fn leave_out<T: Clone>(
        &mut self,
        what: &'static str,
        items: Vec<T>,
        most: usize,
        keep: impl Fn(&mut RunRequest, Vec<T>),
    ) -> anyhow::Result<()> {
        let mut shrinker = Shrinker::with_group_size(items, most);
        while !shrinker.is_done() && !self.trials.is_over() {
            // Not every candidate makes a valid plan, so each plan keeps the position of its candidate.
            let (positions, mut plans): (Vec<_>, Vec<_>) = (0..GROUPS)
                .filter_map(|position| {
                    let fewer = shrinker.candidate(position)?;
                    Some((position, changed(self.plan(), |plan| keep(plan, fewer))?))
                })
                .unzip();
            // Any change gives servers another run, which may miss the bug by chance.
            if self.plan().has_virtual_servers()
                && !self.plan().has_test_cases()
                && self.plan().requests.is_none()
            {
                plans.extend(Vec::from_iter(plans.iter().map_while(|it| with_seed(it, 1))));
            }
            match self.trials.improve(what, &plans)? {
                Some(best) => shrinker.accept(positions[best % positions.len()]),
                None => shrinker.reject(GROUPS),
            }
        }
        Ok(())
    }

    /// Shortens the load, if that saves a fifth of it.
    fn less_time(&mut self) -> anyhow::Result<()> {
        let evidence = self.evidence();
        let all = evidence.ranked(|_| true);
        let plans = [
            evidence.brief(&all),
            evidence.compressed(&all),
            evidence.in_place(&all),
            evidence.trimmed(),
        ];
        let is_shorter = |plan: &Plan| 5 * plan.time_limit_ms <= 4 * self.plan().time_limit_ms;
        let plans = plans.into_iter().flatten().filter(is_shorter).collect();
        self.improve("trying less time", plans).map(drop)
    }

    /// Leaves out crashes during restarts.
    pub(super) fn fewer_restarts(&mut self) -> anyhow::Result<()> {
        for at in 0..self.plan().faults.len() {
            let settings = self.plan().faults[at].settings.clone();
            let parts = Failpoint::of(&settings).map(|it| it.parts()).unwrap_or_default();
            let plans = self.with_each(parts, |plan, part| {
                plan.faults[at].settings = failpoints::with(&settings, part.to_string());
            });
            self.improve("trying fewer restarts", plans)?;
        }
        Ok(())
    }

    pub(super) fn fewer_nodes(&mut self) -> anyhow::Result<()> {
        let (plan, facts) = (self.plan(), self.plan().target.facts());
        // With fewer nodes, a pair of twins can break a correct protocol too, and a role may lack what it needs.
        if plan.has_twins() || !facts.roles.is_empty() || plan.placement.is_attached() {
            return Ok(());
        }
        // One or two nodes of a correct system may be unavailable, or forget in a crash what only others would have known.
        let forgets = plan.planned().any(|(fault, _)| restarts(fault));
        let may_be_tiny =
            !self.signature.is_incidental() && (facts.works_alone || facts.relays_messages && !forgets);
        let all = plan.nodes.len();
        let mut counts = vec![1, 2, 3, 4, all.div_ceil(2).max(4)];
        counts.retain(|&count| count < all && (count > 2 || may_be_tiny));
        counts.dedup();
        let most = if plan.virtual_time {
            self.trials.tries as usize
        } else {
            1
        };
        let of_count = |count| self.with_seeds(&fewer_nodes::plans(plan, count, most));
        self.improve(
            "trying fewer nodes",
            counts.into_iter().flat_map(of_count).collect(),
        )
        .map(drop)
    }

    pub(super) fn fewer_clients(&mut self) -> anyhow::Result<()> {
        let all = self.plan().concurrency;
        let mut counts = vec![1, 2, 3, (all / 4).max(3), (all / 2).max(3)];
        counts.retain(|&count| count < all);
        counts.dedup();
        let plans = self.with_each(counts, with_clients);
        let plans = plans.chunks(1).flat_map(|plan| self.with_seeds(plan)).collect();
        self.improve("trying fewer clients", plans).map(drop)
    }

    /// In virtual time, other nodes or clients make another run, which may miss the bug by chance. Only another plan is a new try,
    /// so these are filled up with other seeds.
    fn with_seeds(&self, plans: &[Plan]) -> Vec<Plan> {
        if !self.plan().virtual_time || self.plan().requests.is_some() {
            return plans.to_vec();
        }
        let seeds = (0..self.trials.tries)
            .flat_map(|more| plans.iter().filter_map(move |plan| with_seed(plan, more)));
        seeds.take(self.trials.tries as usize).collect()
    }

    fn lower_rate(&mut self) -> anyhow::Result<()> {
        let rate = self.plan().rate;
        let rates = [RATE_MIN, rate / 4.0, rate / 2.0].map(|it| it.max(RATE_MIN));
        let plans = self.with_each(rates.into_iter().filter(|&it| it < rate), with_rate);
        self.improve("trying a lower rate", plans).map(drop)
    }

    /// In virtual time, single requests can be left out. With fewer of them, fewer faults may do, and the other way round.
    fn fewer_requests(&mut self) -> anyhow::Result<()> {
        let sighting = &self.trials.best().sighting;
        let made = |nearness, until_ms| {
            let near = sighting
                .requests
                .iter()
                .filter(|it| it.nearness <= nearness && it.at_ms <= until_ms);
            Vec::from_iter(near.map(|it| (it.client, it.at_ms)))
        };
        let lists = [
            made(Nearness::InCounterexample, u64::MAX),
            made(Nearness::OnItsKey, sighting.certain_ms),
            made(Nearness::Elsewhere, sighting.certain_ms),
            made(Nearness::Elsewhere, u64::MAX),
        ];
        self.improve(
            "trying the likeliest requests",
            self.with_each(lists, with_requests),
        )?;
        let size = |plan: &Plan| plan.faults.len() + plan.requests.as_ref().map_or(0, Vec::len);
        // After the first round, groups hardly ever go.
        let mut most = usize::MAX;
        loop {
            self.end_early()?;
            let (before, requests) = (
                size(self.plan()),
                self.plan().requests.clone().unwrap_or_default(),
            );
            self.leave_out("trying fewer requests", requests, most, with_requests)?;
            self.leave_out_faults(1)?;
            if size(self.plan()) == before {
                break;
            }
            most = 1;
        }
        self.fewer_nodes()?;
        self.without_idle_clients()
    }

    /// Ends the load after the violation; or, as final reads may show that, after the last request and fault.
    fn end_early(&mut self) -> anyhow::Result<()> {
        let plan = self.plan();
        let requests = plan.requests.iter().flatten().map(|&(_, at_ms)| at_ms);
        let last = requests
            .chain(plan.faults.iter().map(|it| it.at_ms + it.for_ms))
            .max();
        let ends = [
            last.filter(|_| plan.requests.is_some()),
            Some(self.trials.best().sighting.certain_ms),
        ];
        let mut ends = Vec::from_iter(ends.into_iter().flatten().map(|ms| ms + 1));
        ends.retain(|&end| end < plan.time_limit_ms);
        ends.sort_unstable();
        self.improve("trying less time", self.with_each(ends, end_at))
            .map(drop)
    }

    /// A client's number decides its node and what it asks, so the same requests from other clients may or may not do.
    fn without_idle_clients(&mut self) -> anyhow::Result<()> {
        let requests = self.plan().requests.clone().unwrap_or_default();
        let mut used = Vec::from_iter(requests.iter().map(|&(client, _)| client));
        used.sort_unstable();
        used.dedup();
        let nodes = self.plan().nodes.len() as u32;
        let numberings: [&dyn Fn(u32) -> u32; 3] = [
            &|client| used.partition_point(|&it| it < client) as u32,
            &|client| client % nodes,
            &|client| client,
        ];
        let mut plans = self.with_each(numberings, |plan, number| {
            if let Some(requests) = &mut plan.requests {
                requests
                    .iter_mut()
                    .for_each(|(client, _)| *client = number(*client));
                with_clients(
                    plan,
                    used.iter().map(|&client| number(client) + 1).max().unwrap_or(1),
                );
            }
        });
        plans.retain(|plan| plan.concurrency < self.plan().concurrency);
        self.improve("trying fewer clients", plans).map(drop)
    }
}
