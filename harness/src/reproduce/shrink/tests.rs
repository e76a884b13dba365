//! The search against systems that are only functions, and as flaky as a test wants.

use std::cell::{Cell, RefCell};

use partita_generator::faults::PlannedFault;
use partita_generator::{Random, random};
use rand::RngExt;

use super::guesses::{FailedPlan, restarts};
use super::plan_reductions::changed;
use super::search::Search;
use super::sighting::{Nearness, Request, Sighting, Span};
use super::trials::{Failing, Purpose, Runner, Tally, Trials, Tried};
use crate::plan::Plan;
use crate::plan::tests::asked;
use crate::sample_cases::trigger;
use crate::triage::signature::Signature;
use crate::triage::trigger::{Trigger, with_milder};

/// What a run of a plan gives, by a random number below 1.
type System<'a> = &'a dyn Fn(&Plan, f64) -> Tried;

pub(super) struct Fake<'a> {
    system: System<'a>,
    jobs: usize,
    rng: RefCell<Random>,
    /// How many more runs there is time for.
    left: Cell<usize>,
    /// Each plan that was run, and whether it failed the same way.
    runs: RefCell<Vec<(Plan, bool)>>,
    kept: RefCell<Vec<Plan>>,
    known: Option<&'a [Trigger]>,
}

impl<'a> Fake<'a> {
    pub(super) fn new(system: System<'a>, jobs: usize, seed: u64) -> Fake<'a> {
        Fake {
            system,
            jobs,
            rng: random(seed, "fake").into(),
            left: usize::MAX.into(),
            runs: RefCell::default(),
            kept: RefCell::default(),
            known: None,
        }
    }

    fn shrink(&self, plan: &Plan) -> Option<Failing> {
        let Tried::Fails(sighting) = (self.system)(plan, 0.0) else {
            panic!("the original does not fail");
        };
        let mut trials = Trials::new(plan.clone(), *sighting, 3, self, &|_| {});
        super::passes::run(&mut Search::new(&mut trials, &Signature::default(), self.known)).unwrap();
        trials.deliver(if plan.virtual_time { 1 } else { 3 })
    }

    fn hits(&self, plan: &Plan) -> usize {
        self.runs
            .borrow()
            .iter()
            .filter(|(it, failed)| *failed && it == plan)
            .count()
    }
}

impl Runner for Fake<'_> {
    fn jobs(&self) -> usize {
        self.jobs
    }

    fn run(&self, plans: &[&Plan], _: Purpose) -> Vec<Tried> {
        assert!((1..=self.jobs).contains(&plans.len()));
        let run = |&plan: &&Plan| {
            let Some(left) = self.left.get().checked_sub(1) else {
                return Tried::NoTime;
            };
            self.left.set(left);
            let tried = (self.system)(plan, self.rng.borrow_mut().random());
            self.runs
                .borrow_mut()
                .push((plan.clone(), matches!(tried, Tried::Fails(_))));
            tried
        };
        plans.iter().map(run).collect()
    }

    fn keep(&self, plan: &Plan, _: Tally) -> anyhow::Result<()> {
        self.kept.borrow_mut().push(plan.clone());
        Ok(())
    }
}

/// Fourteen faults, one each second for 300 ms. Every third, from the first on, is a kill, and the others are pauses.
fn fourteen(target: &str) -> Plan {
    let plan = asked(&format!("{target} --nemesis kill,pause --time-limit 20s")).unwrap();
    let fault = |id: u64| PlannedFault {
        id,
        at_ms: 1_000 * (id + 1),
        for_ms: 300,
        fault: if id.is_multiple_of(3) { "kill" } else { "pause" }.into(),
        shape: "one".into(),
        ..plan.faults[0].clone()
    };
    changed(&plan, |it| it.faults = (0..14).map(fault).collect()).unwrap()
}

fn ids(plan: &Plan) -> Vec<u64> {
    plan.faults.iter().map(|it| it.id).collect()
}

/// If the plan has all these faults: a write just before the last of them, and a read soon after it that lacks the write.
fn loss(plan: &Plan, needed: &[u64]) -> Option<Sighting> {
    let at_ms = |id: &u64| plan.faults.iter().find(|it| it.id == *id).map(|it| it.at_ms);
    let last_ms = needed.iter().map(at_ms).collect::<Option<Vec<_>>>()?.pop()?;
    let span = |it: &PlannedFault| Span {
        due_ms: it.at_ms,
        began_ms: it.at_ms,
        ended_ms: it.at_ms + it.for_ms,
    };
    Some(Sighting {
        names: vec!["lost write".into()],
        certain_ms: last_ms + 400,
        contradicted_ms: Some(last_ms - 100),
        faults: plan.faults.iter().map(|it| (it.id, span(it))).collect(),
        ..Sighting::default()
    })
}

pub(super) fn fails(sighting: Option<Sighting>, is_lucky: bool) -> Tried {
    sighting
        .filter(|_| is_lucky)
        .map(Box::new)
        .map_or(Tried::Passes, Tried::Fails)
}

#[test]
fn the_original_stands_if_time_runs_out_before_a_smaller_plan_has_failed_twice() {
    let (original, system) = (fourteen("raft"), |plan: &Plan, _| fails(loss(plan, &[6]), true));
    let fake = Fake::new(&system, 1, 0);
    fake.left.set(1);
    let delivered = fake.shrink(&original).unwrap();
    assert!(delivered.plan == original && delivered.again == Tally::default());
}

#[test]
fn the_faults_around_the_lost_write_come_first_and_those_after_the_read_not_at_all() {
    let plan = &fourteen("raft");
    let mut sighting = loss(plan, &[6]).unwrap();
    sighting.certain_ms = 10_400;
    // It was skipped.
    sighting.faults.remove(&4);
    let evidence = FailedPlan {
        plan,
        sighting: &sighting,
    };
    assert_eq!(evidence.ranked(|_| true), [6, 5, 9, 3, 7, 2, 8, 1, 0]);
    assert_eq!(evidence.ranked(restarts), [6, 3, 9, 0]);
    let trimmed = evidence.trimmed().unwrap();
    assert_eq!(
        (ids(&trimmed), trimmed.time_limit_ms),
        (vec![0, 1, 2, 3, 5, 6, 7, 8, 9], 11_900)
    );
    let times = |plan: Option<Plan>| {
        let plan = plan.unwrap();
        (
            Vec::from_iter(plan.faults.iter().map(|it| it.at_ms)),
            plan.time_limit_ms,
        )
    };
    assert_eq!(times(evidence.in_place(&[6, 3])), (vec![4_000, 7_000], 8_800));
    assert_eq!(times(evidence.compressed(&[6, 3])), (vec![1_000, 2_800], 4_600));
    assert_eq!(times(evidence.compressed(&[6, 5])), (vec![1_000, 2_000], 3_800));
}

#[test]
fn a_long_fault_is_healed_soon_if_that_will_do() {
    let long = changed(&fourteen("raft"), |it| {
        it.faults.truncate(1);
        it.faults[0].for_ms = 15_000;
    });
    // Only the final reads show it.
    let late = |sighting| Sighting {
        certain_ms: 21_000,
        ..sighting
    };
    let system = |plan: &Plan, _| fails(loss(plan, &[0]).map(late), true);
    let found = Fake::new(&system, 1, 1).shrink(&long.unwrap()).unwrap().plan;
    assert_eq!((found.faults[0].for_ms, found.time_limit_ms), (1_000, 3_500));
}

#[test]
fn two_crashes_of_fourteen_faults_are_found_by_the_first_run_and_all_else_shrinks() {
    let system = |plan: &Plan, _| {
        fails(
            loss(plan, &[3, 6]),
            plan.nodes.len() >= 3 && plan.concurrency >= 2,
        )
    };
    for jobs in [1, 3] {
        let fake = Fake::new(&system, jobs, 1);
        let Failing { plan, again, .. } = fake.shrink(&fourteen("raft")).unwrap();
        assert_eq!(
            (ids(&plan), plan.nodes.len(), plan.concurrency),
            (vec![3, 6], 3, 2)
        );
        assert!(plan.rate < 21.0 && plan.time_limit_ms < 5_000 && again.hits == again.runs);
        let runs = fake.runs.borrow();
        assert!(runs[0].1 && ids(&runs[0].0) == [3, 6]);
        assert!(runs.iter().all(|(plan, _)| ids(plan).iter().all(|&id| id <= 6)));
    }
}

#[test]
fn a_cause_that_no_guess_has_is_found_by_search() {
    let system = |plan: &Plan, _| fails(loss(plan, &[1, 11]), true);
    let found = Fake::new(&system, 2, 1).shrink(&fourteen("raft")).unwrap();
    assert_eq!(ids(&found.plan), [1, 11]);
}

#[test]
fn a_violation_whose_proof_needs_later_faults_is_still_shrunk() {
    let system = |plan: &Plan, _| fails(loss(plan, &[3]), ids(plan).contains(&12));
    let found = Fake::new(&system, 1, 1).shrink(&fourteen("raft")).unwrap();
    assert_eq!(ids(&found.plan), [3, 12]);
}

#[test]
fn another_violation_is_not_followed() {
    let system = |plan: &Plan, _| {
        loss(plan, &[3, 6])
            .map(Box::new)
            .map_or(Tried::FailsOtherwise("run".into()), Tried::Fails)
    };
    let found = Fake::new(&system, 3, 1).shrink(&fourteen("raft")).unwrap();
    assert_eq!(ids(&found.plan), [3, 6]);
}

#[test]
fn however_flaky_the_bug_and_short_the_time_only_plans_that_failed_again_are_kept() {
    let (original, mut small) = (fourteen("raft"), 0);
    for seed in 0..40 {
        let chance = [0.15, 0.6][seed as usize % 2];
        let system = |plan: &Plan, luck| fails(loss(plan, &[3, 6]), luck < chance);
        let fake = Fake::new(&system, 1 + seed as usize % 3, seed);
        fake.left.set(1 + seed as usize);
        let found = fake.shrink(&original);
        // The plan without what followed the violation has failed before, as the original.
        let is_proven = |plan: &Plan| fake.hits(plan) >= if plan.faults.len() >= 7 { 1 } else { 2 };
        assert!(fake.kept.borrow().iter().all(is_proven), "seed {seed}");
        // The original stands as long as it was not run again.
        let found = found.filter(|it| it.plan != original || it.again.runs > 0);
        if let Some(Failing { plan, again, .. }) = found {
            assert!(again.hits > 0 && is_proven(&plan), "seed {seed}");
            assert!(again.hits as usize <= fake.hits(&plan), "seed {seed}");
            small += usize::from(plan.faults.len() <= 3);
        }
    }
    assert!(small >= 15, "{small}");
}

#[test]
fn less_load_is_not_worth_a_plan_that_rarely_fails() {
    let original = fourteen("raft");
    let system = |plan: &Plan, luck| fails(loss(plan, &[3, 6]), plan.rate >= original.rate || luck < 0.25);
    let rate = |seed| Fake::new(&system, 3, seed).shrink(&original).unwrap().plan.rate;
    let slid = (0..20).filter(|&seed| rate(seed) < original.rate).count();
    assert!(slid <= 1, "{slid}");
}

#[test]
fn a_plan_that_stops_failing_gives_way_to_the_one_before() {
    let (original, lucky) = (fourteen("raft"), Cell::new(4));
    // The lowest rate fails in its try and in the three that confirm it, and then never.
    let system = |plan: &Plan, _| {
        let is_lucky = || lucky.replace(lucky.get() - 1) > 0;
        fails(loss(plan, &[3, 6]), plan.rate >= original.rate || is_lucky())
    };
    let fake = Fake::new(&system, 1, 1);
    let found = fake.shrink(&original).unwrap();
    assert!(fake.kept.borrow().last().unwrap().rate < original.rate);
    assert!(found.plan.rate >= original.rate && found.again.hits == found.again.runs);
}

#[test]
fn nothing_is_delivered_of_a_failure_that_does_not_come_again_unless_there_was_no_run() {
    let original = fourteen("raft");
    let once = |plan: &Plan, luck| fails(loss(plan, &[3, 6]), luck <= 0.0);
    assert!(Fake::new(&once, 3, 1).shrink(&original).is_none());

    let fake = Fake::new(&once, 3, 1);
    fake.left.set(0);
    let found = fake.shrink(&original).unwrap();
    assert_eq!((found.plan, found.again), (original, Tally::default()));
}

#[test]
fn a_broken_run_is_no_pass_and_only_many_end_the_search() {
    let breaks = |share: f64| {
        move |plan: &Plan, luck: f64| match luck > 1.0 - share {
            true => Tried::Broke("no network".into()),
            false => fails(loss(plan, &[3, 6]), true),
        }
    };
    let (some, all) = (breaks(0.2), breaks(1.0));
    let found = Fake::new(&some, 3, 1).shrink(&fourteen("raft")).unwrap();
    assert!(ids(&found.plan) == [3, 6] && found.again.hits == found.again.runs);
    let fake = Fake::new(&all, 1, 1);
    assert!(fake.shrink(&fourteen("raft")).is_none());
    assert_eq!(fake.runs.borrow().len(), 3);
}

/// Nodes that need three of them, the fourth fault, and the requests of the second client at 250 and 650 ms.
fn in_virtual_time(plan: &Plan, _: f64) -> Tried {
    let all = || {
        (1..200)
            .map(|number| (number % plan.concurrency, 50 * u64::from(number)))
            .collect()
    };
    let mut requests: Vec<(u32, u64)> = plan.requests.clone().unwrap_or_else(all);
    requests.retain(|&(_, at_ms)| at_ms < plan.time_limit_ms);
    let has = |ms| requests.iter().any(|&(client, at_ms)| at_ms == ms && client > 0);
    let is_enough = plan.nodes.len() >= 3 && has(250) && has(650);
    let request = |&(client, at_ms): &(u32, u64)| Request {
        client,
        at_ms,
        nearness: if at_ms == 650 {
            Nearness::InCounterexample
        } else {
            Nearness::Elsewhere
        },
    };
    let requests = requests.iter().map(request).collect();
    fails(loss(plan, &[3]).map(|it| Sighting { requests, ..it }), is_enough)
}

#[test]
fn in_virtual_time_nodes_clients_and_requests_go_too_whatever_the_number_of_jobs() {
    let original = fourteen("maelstrom --virtual-time --nodes 5");
    let [one, four] = [1, 4].map(|jobs| Fake::new(&in_virtual_time, jobs, 1).shrink(&original).unwrap());
    let plan = &one.plan;
    assert_eq!((ids(plan), plan.nodes.len(), plan.concurrency), (vec![3], 3, 2));
    assert_eq!(plan.requests, Some(vec![(1, 250), (1, 650)]));
    assert_eq!((plan, one.again), (&four.plan, Tally { hits: 1, runs: 1 }));
}

#[test]
fn in_virtual_time_a_violation_that_any_change_loses_keeps_its_plan() {
    let original = fourteen("maelstrom --virtual-time --nodes 5");
    let system = |plan: &Plan, _| fails(loss(plan, &[3]), *plan == original);
    assert!(Fake::new(&system, 1, 1).shrink(&original).unwrap().plan == original);
}

#[test]
fn nodes_that_do_not_repeat_in_virtual_time_get_no_plan_that_only_passed_since() {
    let original = fourteen("maelstrom --virtual-time --nodes 5");
    let system = |plan: &Plan, luck| {
        if luck < 0.6 {
            in_virtual_time(plan, luck)
        } else {
            Tried::Passes
        }
    };
    let found = Vec::from_iter((0..8).filter_map(|seed| Fake::new(&system, 1, seed).shrink(&original)));
    // Only the unchanged plan is also run at the start.
    let has_failed = |it: &Failing| it.again.hits == 1 || it.plan == original && it.again.hits == 2;
    assert!(!found.is_empty() && found.iter().all(has_failed));
}

#[test]
fn triage_finds_the_mildest_faults_and_shrinks_all_else_too() {
    for cause in ["pause", "kill", "restart", "kill, pause", "cas(), pause"] {
        let system = |plan: &Plan, _| {
            fails(
                loss(plan, &ids(plan)),
                trigger(cause).is_subset(&with_milder(&plan.widest_trigger())),
            )
        };
        let fake = Fake {
            known: Some(&[]),
            ..Fake::new(&system, 1, 0)
        };
        let small = fake.shrink(&fourteen("raft")).unwrap().plan;
        assert_eq!((small.widest_trigger(), small.concurrency), (trigger(cause), 1));
    }
}

#[test]
fn a_fault_that_came_after_the_violation_or_never_is_no_trigger() {
    let plan = fourteen("raft --workload plain-register");
    let mut seen = loss(&plan, &[0]).unwrap();
    assert_eq!(
        super::triage::had(&plan, &seen, &Signature::default()),
        trigger("kill")
    );
    seen.faults.remove(&0);
    assert_eq!(
        super::triage::had(&plan, &seen, &Signature::default()),
        trigger("")
    );
}

#[test]
fn of_many_stalls_the_one_that_matters_is_pinned_though_the_harm_shows_only_in_the_end() {
    use partita_stored_run::hit::{Hit, Stall, What};
    let original = changed(&fourteen("raft --virtual-time"), |it| {
        it.faults.truncate(1);
        (it.faults[0].fault, it.faults[0].at_ms, it.faults[0].for_ms) = ("stall".into(), 0, 20_000);
    });
    let system = |plan: &Plan, _| {
        let Some(fault) = plan.faults.first() else {
            return Tried::Passes;
        };
        let hit = |(second, word): (i64, char)| Hit {
            fault: 0,
            at_us: second * 1_000_000,
            what: What::Stall(Stall {
                function: None,
                node: "n2".into(),
                us: 500_000,
                call: "write".into(),
                logged: None,
            }),
            event: Some(format!("log: {word}")),
        };
        let mut hits = Vec::from_iter((1..20).zip('a'..).map(hit));
        hits.retain(|it| match fault.settings.text("event") {
            None => it.at_us <= 1_000 * fault.for_ms.cast_signed(),
            event => it.event.as_deref() == event,
        });
        let is_hit = hits.iter().any(|it| it.event.as_deref() == Some("log: d"));
        let span = Span {
            due_ms: 0,
            began_ms: 0,
            ended_ms: fault.for_ms,
        };
        fails(
            Some(Sighting {
                certain_ms: plan.time_limit_ms,
                faults: [(0, span)].into(),
                hits,
                ..Sighting::default()
            }),
            is_hit,
        )
    };
    let fake = Fake::new(&system, 1, 0);
    let small = fake.shrink(&original.unwrap()).unwrap().plan;
    assert_eq!(
        small.faults[0].settings.to_string(),
        r#"event = "log: d", longest_ms = 500"#
    );
    assert!(fake.runs.borrow().len() <= 10);
}
