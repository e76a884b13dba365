//! Steers runs away from what the violations so far need, so that they don't hide others.
//!
//! A run that has all that a case needs loses one of those things, drawn anew each time. So another bug that shares some of the
//! needs is still found. The more of its chances a case takes, the fewer it gets: a rare one is hardly avoided.
//!
//! A share of the runs also [lacks the trigger](without_trigger) of a suppression, whether or not that has matched.

use std::collections::{BTreeMap, BTreeSet};

use partita_generator::Random;
use partita_nemesis::fault::{self, Failpoint};
use partita_stored_run::CheckKind;
use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::judge::violations::causes;
use crate::plan::{Plan, failpoints, is_crash, variables};
use crate::triage::Case;
use crate::triage::known::Suppression;
use crate::triage::trigger::{Need, Trigger, defaults, with_milder, with_milder_faults};

/// A run that shows a case again weighs as much as so many that had its needs, and did not.
const COST_OF_A_REPEAT: u32 = 6;

/// One run in so many lacks the trigger of a suppression.
const WITHOUT_TRIGGER_ONE_IN: u64 = 4;

/// Steering starts afresh when a hunt is resumed, since a bug may have been mended meanwhile.
#[derive(Default)]
pub(super) struct Steering {
    /// The needs that violations have had, each with the position of its first case.
    avoided: BTreeMap<(String, Trigger), usize>,
    /// By the position of a case, and a workload: the runs that showed it, and those that had its needs and passed.
    counts: BTreeMap<(usize, &'static str), (u32, u32)>,
}

/// Whether a run of this plan has that object and those needs.
fn can_show(plan: &Plan, (object, trigger): &(String, Trigger)) -> bool {
    object == plan.workload.object() && trigger.is_subset(&with_milder(&plan.widest_trigger()))
}

/// The plan of a single node in which each crash has a failpoint. That is for a system with a known window: a crash at any time hits
/// it now and then, and could neither be repeated nor told from a new bug.
pub(super) fn with_aimed_crashes(plan: Plan) -> Plan {
    if plan.nodes.len() > 1 || plan.has_test_cases() {
        return plan;
    }
    let is_aimable = |name: &str| fault::find(name).is_some_and(is_crash);
    let mut allowed = with_milder(&plan.widest_trigger());
    for (fault, planned) in plan.planned() {
        let crashes = with_milder_faults(&planned.fault).any(is_aimable);
        let is_aimed = is_crash(fault) || failpoints::of(&planned.fault, &planned.settings).is_some();
        if (crashes || fault.facts().is_harsh) && !is_aimed {
            allowed.remove(&Need::Fault(planned.fault.clone()));
        }
    }
    let mut request = plan.to_request();
    plan.keep_only(&mut request, &allowed);
    for planned in &mut request.faults {
        if is_aimable(&planned.fault) && Failpoint::of(&planned.settings).is_none() {
            planned.settings = failpoints::with(&planned.settings, Failpoint::any_crash_point().to_string());
        }
    }
    Plan::of(request).unwrap_or(plan)
}

/// The run with this number, in which the suppression whose turn it is can't hide its symptom, and nor can another. `common` has what the
/// user has asked for, which stays.
pub(super) fn without_trigger(
    mut plan: Plan,
    common: &Plan,
    (suppressions, number): (&[Suppression], u64),
    rng: &mut Random,
) -> Plan {
    let tested = Vec::from_iter(suppressions.iter().filter(|it| it.triggers().next().is_some()));
    let turn = (number / WITHOUT_TRIGGER_ONE_IN) as usize;
    // Test cases draw their own needs, and shrinking tells their bugs apart.
    if number % WITHOUT_TRIGGER_ONE_IN != WITHOUT_TRIGGER_ONE_IN - 1
        || tested.is_empty()
        || plan.has_test_cases()
    {
        return plan;
    }
    let own = tested[turn % tested.len()];
    let triggers = tested
        .iter()
        .filter(|it| it.covers(own))
        .flat_map(|it| it.triggers());
    // A plan does not tell which roles, voters and calls to the disk its run will meet.
    let is_planned = |it: &Need| !it.is_failpoint() && !matches!(it, Need::Voters(_));
    let triggers =
        Vec::from_iter(triggers.map(|it| Vec::from_iter(it.iter().map(Need::unaimed).filter(is_planned))));
    // Another value may fit a trigger that has had its turn.
    for needs in triggers.iter().chain(&triggers) {
        let widest = plan.widest_trigger();
        let has = &with_milder(&widest) | &defaults(plan.target.facts().variables, &widest);
        let needs = Vec::from_iter(
            needs
                .iter()
                .filter(|it| may_drop(it, common))
                .filter(|_| needs.iter().all(|it| has.contains(it))),
        );
        if let Some(need) = needs.choose(rng) {
            plan = without(plan, need, rng);
        }
    }
    plan
}

fn may_drop(need: &Need, common: &Plan) -> bool {
    match need {
        Need::Variable(it) => !common.variables.contains(it),
        Need::LargeValues => common.value_size.is_none(),
        _ => true,
    }
}

/// A variable gets back its first value, or leaves that for another.
fn without(plan: Plan, need: &Need, rng: &mut Random) -> Plan {
    let (mut request, text) = (plan.to_request(), need.to_string());
    let (name, value) = variables::split(&text);
    let mut own = plan.target.facts().variables.iter();
    let first = own.find(|it| matches!(need, Need::Variable(_)) && it.name == name && it.values[0] == value);
    match first.and_then(|it| it.values[1..].choose(rng)) {
        Some(other) => {
            request.variables.retain(|it| variables::split(it).0 != name);
            request.variables.push(format!("{name}={other}"));
        }
        None => plan.keep_only(&mut request, &plan.all_but(need)),
    }
    Plan::of(request).unwrap_or(plan)
}

impl Steering {
    pub(super) fn showed(&mut self, plan: &Plan, at: usize, case: &Case) {
        // A wrong step that ends no run and hides nothing is not worth avoiding. Its faults may be those that another bug needs.
        let is_traced = case.signature.kind() == CheckKind::Consensus;
        if is_traced && case.followed.is_empty() && causes::may_go_past(&[], &case.signature.family) {
            return;
        }
        let mut firsts = BTreeSet::new();
        for trigger in case.triggers().filter(|_| case.repeats()) {
            // Where the crashes of a run will strike is not known before.
            let trigger = trigger.iter().filter(|it| !it.is_failpoint()).cloned().collect();
            firsts.insert(*self.avoided.entry((case.object.clone(), trigger)).or_insert(at));
        }
        for first in firsts {
            self.counts.entry((first, plan.workload.name())).or_default().0 += 1;
        }
    }

    pub(super) fn passed(&mut self, plan: &Plan) {
        let missed = self.avoided.iter().filter(|(it, _)| can_show(plan, it));
        for at in BTreeSet::from_iter(missed.map(|(_, at)| *at)) {
            self.counts.entry((at, plan.workload.name())).or_default().1 += 1;
        }
    }

    /// The plan without something that each case needs, and whether another workload would be better. `common` has what the user
    /// has asked for.
    pub(super) fn steer(
        &self,
        mut plan: Plan,
        common: &Plan,
        cases: &[Case],
        rng: &mut Random,
    ) -> (Plan, bool) {
        let (mut is_futile, mut chances) = (false, BTreeMap::new());
        // What the fewest needs lose may do for the others too.
        let mut avoided = Vec::from_iter(&self.avoided);
        avoided.sort_by_key(|((_, trigger), _)| trigger.len());
        for (avoided, &at) in avoided {
            let (repeats, passes) = self
                .counts
                .get(&(at, plan.workload.name()))
                .copied()
                .unwrap_or_default();
            let chance = || rng.random_ratio(passes + 1, passes + 1 + COST_OF_A_REPEAT * repeats.max(1));
            if *chances.entry(at).or_insert_with(chance) || !can_show(&plan, avoided) {
                continue;
            }
            let trigger = Vec::from_iter(avoided.1.iter().filter(|it| may_drop(it, common)));
            // More bugs share a fault than a call.
            let Ok(need) = trigger.choose_weighted(rng, |it| if it.is_of_load() { 4 } else { 1 }) else {
                // A telling symptom is not mistaken for another one in the same run.
                is_futile |= repeats > 0 && !cases[at].is_telling;
                continue;
            };
            plan = without(plan, need, rng);
        }
        (plan, is_futile)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::asked;
    use crate::sample_cases::case;
    use crate::sample_cases::listed;

    /// What a hundred runs have, after a case with these needs has come twice, and has stayed away so often.
    fn runs(trigger: &str, passes: u32) -> BTreeMap<String, u32> {
        let plan = asked("raft --nemesis kill,pause --time-limit 20s").unwrap();
        let mut steering = Steering::default();
        (0..2).for_each(|_| steering.showed(&plan, 0, &case("lost write", trigger)));
        (0..passes).for_each(|_| steering.passed(&plan));
        let (rng, mut counts) = (&mut partita_generator::random(1, ""), BTreeMap::new());
        for _ in 0..100 {
            let (steered, is_futile) =
                steering.steer(plan.clone(), &plan, &[case("lost write", trigger)], rng);
            let has = if is_futile {
                "skipped".into()
            } else {
                listed(&steered.widest_trigger())
            };
            *counts.entry(has).or_default() += 1;
        }
        counts
    }

    #[test]
    fn beside_a_known_window_a_single_node_crashes_only_at_failpoints() {
        if crate::plan::tests::lacks_disks() {
            return;
        }
        let faults = |nodes: usize| {
            let asked = asked(&format!(
                "raft --nodes {nodes} --nemesis restart-storm,power-cut,pause --time-limit 200s"
            ));
            let faults = with_aimed_crashes(asked.unwrap()).to_request().faults;
            let told = faults
                .iter()
                .map(|it| format!("{} {}", it.fault, failpoints::searches(it)));
            Vec::from_iter(BTreeSet::from_iter(told))
        };
        assert_eq!(faults(1), ["kill true", "pause false", "power-cut true"]);
        assert_eq!(
            faults(3),
            ["pause false", "power-cut false", "restart-storm false"]
        );
    }

    #[test]
    fn each_suppression_has_runs_without_its_trigger() {
        let plan = asked("raft --nemesis kill,pause --time-limit 20s").unwrap();
        let known = "[[known]]\nfamily = 'lost'\nneeds = ['kill:leader', 'voters<=2']\n[[known]]\nfamily = 'stale'\nneeds = ['pause']";
        let (known, rng) = (
            crate::sample_cases::read(known).unwrap(),
            &mut partita_generator::random(1, ""),
        );
        let has =
            |number| listed(&without_trigger(plan.clone(), &plan, (&known, number), rng).widest_trigger());
        assert_eq!(
            [2, 3, 4, 7].map(has),
            [
                "cas(), kill, pause",
                "cas(), pause, restart",
                "cas(), kill, pause",
                "cas(), kill"
            ]
        );
    }

    #[test]
    fn a_wrong_step_that_ends_no_run_is_not_avoided() {
        let plan = asked("raft --nemesis kill,pause --time-limit 20s").unwrap();
        let is_avoided = |invariant: &str| {
            let (mut case, mut steering) = (case("", "kill"), Steering::default());
            (case.signature.check, case.signature.family) =
                (CheckKind::Consensus.name().into(), invariant.into());
            steering.showed(&plan, 0, &case);
            !steering.avoided.is_empty()
        };
        assert!(is_avoided("one-vote") && !is_avoided("vote-was-asked"));
    }

    #[test]
    fn a_common_case_loses_each_of_its_needs_in_turn_and_a_rare_one_hardly_any() {
        const ALL: &str = "cas(), kill, pause";
        let common = runs("cas(), kill", 0);
        assert_eq!(
            Vec::from_iter(common.keys()),
            [ALL, "cas(), pause, restart", "kill, pause"]
        );
        assert!(common[ALL] < 20 && runs("cas(), kill", 200)[ALL] > 80);
        assert_eq!(runs("partition", 0)[ALL], 100);
        assert!(runs("", 0)["skipped"] > 80);
    }
}
