//! What a run of a host has had that a violation may need, and its scenario without some of that.

use std::collections::BTreeSet;

use partita_generator::Random;
use partita_history::FaultEvent;
use partita_simulator::schedule::{Entry, Fault};
use partita_simulator::{Absence, Scenario};
use rand::RngExt;
use rand::seq::IteratorRandom;

use super::Hosted;
use crate::plan::variables;
use crate::triage::trigger::{Need, Trigger, defaults, of_hit, with_milder};

/// A scenario, and what its run has brought.
#[derive(Clone)]
pub(super) struct Had<'a> {
    hosted: &'a Hosted,
    scenario: Scenario,
    brought: Vec<Brought>,
    /// The positions of the entries that were taken out of the schedule.
    dropped: BTreeSet<usize>,
}

#[derive(Clone)]
struct Brought {
    need: Need,
    at_us: u64,
    /// The position of the fault in the schedule, or past its end for that of the recovery. The founders have none.
    by: Option<usize>,
}

impl<'a> Had<'a> {
    /// `voters` has the time at which a leader first reported each number of them.
    pub(super) fn new(
        hosted: &'a Hosted,
        scenario: &Scenario,
        events: impl Iterator<Item = FaultEvent>,
        voters: impl Iterator<Item = (usize, u64)>,
    ) -> Had<'a> {
        let (mut brought, mut removals, mut earlier) = (Vec::new(), Vec::new(), BTreeSet::new());
        for event in events.filter(|it| it.value.has_hit()) {
            let (by, at_us) = (event.value.id as usize, event.time / 1_000);
            let entry = scenario.schedule.0.get(by).filter(|it| it.fault != Fault::Rest);
            let Some(fault) = entry.map(|it| &it.fault) else {
                let (need, by) = (
                    of_absence(scenario).filter(|_| by >= scenario.schedule.0.len()),
                    Some(by),
                );
                brought.extend(need.map(|need| Brought { need, at_us, by }));
                continue;
            };
            let needs = of_hit(fault.family(), &event.value, &mut earlier).into_iter();
            let parts = fault.parts();
            let needs = needs.chain(
                parts
                    .iter()
                    .chain([fault])
                    .map(|it| Need::Fault(it.family().into())),
            );
            let by = Some(by);
            brought.extend(needs.map(|need| Brought { need, at_us, by }));
            let removes = parts
                .iter()
                .any(|it| matches!(it, Fault::RemoveMember(_) | Fault::Demote(_)));
            removals.extend(removes.then_some((at_us, by)));
        }
        for (count, at_us) in voters.chain([(scenario.options.nodes, 0)]) {
            let by = removals.iter().rfind(|it| it.0 < at_us).and_then(|it| it.1);
            // A status ends the step that it tells of, and a violation in that step is dated before it.
            let at_us = at_us.saturating_sub(1);
            brought.extend(Need::of_voters(count).map(|need| Brought { need, at_us, by }));
        }
        Had {
            hosted,
            scenario: scenario.clone(),
            brought,
            dropped: BTreeSet::new(),
        }
    }

    /// The faults until this time, with their victims, and the few voters.
    pub(super) fn events(&self, until_us: u64) -> Trigger {
        let so_far = self.brought.iter().filter(|it| it.at_us <= until_us);
        so_far.map(|it| it.need.clone()).collect()
    }

    /// The variables that don't have their first values.
    pub(super) fn unusual(&self) -> Trigger {
        let values = self.hosted.unusual(&self.scenario);
        (values.map(|(name, value)| Need::Variable(format!("{name}={value}")))).collect()
    }

    /// All of the whole run, with all that it includes.
    pub(super) fn all(&self) -> Trigger {
        let (mut all, unusual) = (with_milder(&self.events(u64::MAX)), self.unusual());
        all.extend(defaults(&self.hosted.host.variables, &unusual));
        all.extend(unusual);
        all
    }

    /// Takes a need out of the scenario. Returns false if the user has fixed it.
    pub(super) fn take_away(&mut self, need: &Need, random: &mut Random) -> bool {
        if let Need::Variable(setting) = need {
            let (name, value) = variables::split(setting);
            let others = self.hosted.other_values(name, value);
            let other = others
                .choose(random)
                .filter(|_| !self.hosted.given.contains_key(name));
            return other.map(|it| set(&mut self.scenario, name, it)).is_some();
        }
        let is_count = matches!(need, Need::Twice(_));
        let sought = if is_count { need.unaimed() } else { need.clone() };
        let brings = |it: &Brought, need: &Need| it.need.and_milder().any(|it| it == *need);
        let sources = self.brought.iter().filter(|it| brings(it, &sought));
        let mut sources = BTreeSet::from_iter(sources.map(|it| it.by));
        // Any one of them may stay.
        if is_count && let Some(&spared) = sources.iter().choose(random) {
            sources.remove(&spared);
        }
        if sources.contains(&None) {
            let nodes = self.scenario.options.nodes + 1;
            if !self.hosted.voters.contains(&nodes) {
                return false;
            }
            self.scenario.options.nodes = nodes;
        }
        self.brought
            .retain(|it| !sources.contains(&it.by) && !brings(it, need));
        // With another fault in its place, more of the run stays as it was.
        let replaces = random.random();
        for at in sources.into_iter().flatten() {
            let Some(Entry { fault, .. }) = self.scenario.schedule.0.get_mut(at) else {
                self.scenario
                    .host
                    .iter_mut()
                    .for_each(|it| it.absence = Absence::CutOff);
                continue;
            };
            match stand_in(fault, need).filter(|_| replaces) {
                Some(other) => *fault = other,
                None => drop(self.dropped.insert(at)),
            }
        }
        true
    }

    pub(super) fn into_scenario(mut self) -> Scenario {
        for at in self.dropped.into_iter().rev() {
            self.scenario.schedule.0.remove(at);
        }
        self.scenario
    }
}

/// What the fault of the nodes outside the bare majority brings. Each recovery may cut them off, so that is no need.
fn of_absence(scenario: &Scenario) -> Option<Need> {
    match scenario.host.as_ref()?.absence {
        Absence::CutOff => None,
        Absence::StuckDisk => Some(Need::Fault("stuck-fsync".into())),
        Absence::Bridge => Some(Need::from("partition:bridge".to_owned())),
    }
}

/// A fault that takes the same node away, and does not bring this need.
fn stand_in(fault: &Fault, need: &Need) -> Option<Fault> {
    match (fault, fault.nodes()) {
        (Fault::Crash(_) | Fault::CrashAtSync(_), _)
            if need.unaimed() == Need::Fault(fault.family().into()) =>
        {
            Some(fault.clone().keeping_writes())
        }
        (
            Fault::Crash(_) | Fault::CrashAtSync(_) | Fault::Kill(_) | Fault::KillAtSync(_) | Fault::Stop(_),
            &[node],
        ) => Some(Fault::Pause(node)),
        _ => None,
    }
}

pub(super) fn set(scenario: &mut Scenario, name: &str, value: &str) {
    if let Some(host) = &mut scenario.host {
        host.variables.insert(name.into(), value.into());
    }
}

impl Hosted {
    /// The values that the definition lists for a variable, besides this one.
    pub(super) fn other_values(&self, name: &str, value: &str) -> impl Iterator<Item = &str> {
        let own = self.host.variables.iter().filter(move |it| it.name == name);
        own.flat_map(|it| &it.values)
            .map(String::as_str)
            .filter(move |it| *it != value)
    }
}
