//! Describes to the generator how the runs of a hunt may differ: in their [`faults`], their [`workloads`], their size and their load.

mod faults;
mod workloads;

use std::collections::BTreeSet;

use partita_generator::hunt::search_space::{Focus, Link, Liveness, SearchSpace, Variable};
use partita_nemesis::fault::CLIENTS as CLIENT_END;
use partita_targets::Role;

pub(crate) use self::faults::check_failpoints;
use crate::plan::{Plan, node_names, variables};

/// Factors for the number of clients and for the rate. The default load comes first, and finds the most bugs.
const CLIENTS: [f64; 4] = [1.0, 1.0, 0.3, 3.0];
const RATES: [f64; 4] = [1.0, 1.0, 0.2, 4.0];
/// In virtual time a run costs in proportion to its requests, so more runs with fewer find more.
const VIRTUAL_RATE: f64 = 100.0;
/// Cluster sizes besides the default one.
const NODES: [usize; 2] = [3, 5];
/// With these, a leader needs nobody, or half of the voters are enough to block all others.
const RARE_NODES: [usize; 3] = [1, 2, 4];
/// A second snapshot interval for our own servers: snapshot bugs need many snapshots.
const SNAPSHOT_ENTRIES: u64 = 20;

/// With these values, most stores flush within a run. Records also outgrow small buffers, as the planted bug `short-lines` needs.
const VALUE_SIZE: &str = "100B..4KiB";

/// The options that a hunt varies unless they are given.
pub(crate) const VARIED: [&str; 5] = ["nodes", "concurrency", "rate", "snapshot_entries", "workload"];

/// The search space of a hunt with this plan, in which these options are varied.
pub(super) fn search_space(plan: &Plan, varied: &BTreeSet<String>) -> anyhow::Result<SearchSpace> {
    check_failpoints(plan)?;
    let is_varied = |name: &str| varied.contains(name);
    let (facts, usual) = (plan.target.facts(), plan.nodes.len());
    let (has_callers, is_waiting_cheap) = (facts.roles_call_each_other, plan.has_virtual_servers());
    let focus = faults::focus(plan, has_callers);
    let roles = if focus == Focus::Application {
        facts.roles
    } else {
        &[]
    };
    let own_roles = (0..roles.len()).filter(|&role| !roles[role].is_shipped && !roles[role].is_job());

    let is_resized = is_varied("nodes") && may_resize(plan);
    let sizes = BTreeSet::from_iter(
        NODES
            .into_iter()
            .filter(|&nodes| is_resized && nodes >= facts.least_nodes)
            .chain([usual]),
    );
    let smallest = sizes.first().copied().unwrap_or(usual);
    let largest = sizes.last().copied().unwrap_or(usual);
    let clusters = sizes.iter().map(|&nodes| faults::of_cluster(plan, nodes));
    // A target that states no least size may never have been tried with fewer than three nodes.
    let is_allowed = |nodes: usize| match nodes {
        1 => facts.works_alone,
        2 => facts.works_alone || facts.least_nodes == 2,
        _ => facts.has_leader && nodes >= facts.least_nodes,
    };
    let rare = RARE_NODES
        .into_iter()
        .filter(|&it| is_resized && is_allowed(it) && !sizes.contains(&it));
    // Planning fails if a fault that was named needs more nodes.
    let rare_clusters = rare.filter_map(|nodes| faults::of_cluster(plan, nodes).ok());

    let scaled = |name: &str, usual: f64, by: [f64; 4]| match is_varied(name) {
        true => by.map(|by| usual * by).to_vec(),
        false => vec![usual],
    };
    let clients = scaled("concurrency", plan.concurrency.into(), CLIENTS);
    let usual_rate = match is_waiting_cheap && is_varied("rate") {
        true => plan.rate.min(VIRTUAL_RATE),
        false => plan.rate,
    };
    let many_snapshots = (is_varied("snapshot_entries") && facts.is_ours).then_some(Some(SNAPSHOT_ENTRIES));
    // It is part of the load, so a given rate fixes it, too.
    let may_pad = is_varied("rate") && plan.value_size.is_none() && !has_callers && plan.placement.is_local();
    let (test_cases, others) = workloads::test_cases_and_others(plan, is_varied("workload"));
    Ok(SearchSpace {
        clusters: clusters.collect::<anyhow::Result<_>>()?,
        rare_clusters: rare_clusters.collect(),
        names: if largest == usual {
            plan.nodes.clone()
        } else {
            node_names(largest)
        },
        // In virtual time the plan must not change during a run. Roles are not alike, as the guide takes nodes to be.
        may_guide: !plan.virtual_time
            && !plan.placement.is_attached()
            && facts.roles.is_empty()
            && !plan.has_twins(),
        checks_invariants: plan.expects_trace() || facts.is_ours && !plan.names_other_programs(),
        focus,
        sees_snapshots: facts.snapshot_evidence.is_some() && !plan.placement.is_attached(),
        has_learners: facts.members.has_learners,
        has_disks_anyway: faults::has_disks_anyway(plan),
        strict_crash: faults::strict_crash(plan, focus),
        failed_call: faults::failed_call(plan, focus),
        flipped_bit: faults::flipped_bit(plan).filter(|_| test_cases.is_some()),
        aimed: faults::aimed(plan),
        firewall: faults::firewall(plan),
        beside_procedures: faults::beside_procedures(plan),
        // In virtual time, the long faults measure as much.
        liveness: (plan.without_majorities().is_none() && (plan.promises_liveness() || !is_waiting_cheap))
            .then(|| Liveness {
                limit_ms: plan
                    .promised_outage_ms()
                    .unwrap_or((plan.time_limit_ms * 3).div_ceil(10)),
                is_promised: plan.promises_liveness(),
                has_leader: facts.has_leader,
            }),
        concurrency: clients.into_iter().map(|it| it.ceil() as u32).collect(),
        rates: scaled("rate", usual_rate, RATES),
        snapshot_entries: [plan.snapshot_entries]
            .into_iter()
            .chain(many_snapshots)
            .collect(),
        value_size: may_pad.then(|| VALUE_SIZE.to_owned()),
        workloads: workloads::weighted(plan, &others),
        test_cases_rounds: workloads::test_cases_rounds(plan, &others),
        has_only_test_cases: test_cases == Some(plan.workload.name()),
        test_cases: test_cases.map(str::to_owned),
        variables: open_variables(plan),
        load_ms: plan.time_limit_ms,
        lacks_breakpoints: false,
        lacks_renames: false,
        is_waiting_cheap,
        programs: own_roles.map(|role| nodes_of(plan, role)).collect(),
        links: links(plan, roles, smallest),
    })
}

fn may_resize(plan: &Plan) -> bool {
    // One or two nodes are another kind of system.
    plan.nodes.len() >= NODES[0]
        && plan.nodes == node_names(plan.nodes.len())
        && !plan.has_twins()
        && plan.target.facts().roles.is_empty()
        && !plan.placement.is_attached()
}

/// The variables with several values, of which the user has chosen none.
fn open_variables(plan: &Plan) -> Vec<Variable> {
    // Those of a built-in target set up its nodes, some with more requests than virtual time can afford.
    if plan.target.facts().definition.is_none() && (plan.placement.is_attached() || plan.virtual_time) {
        return Vec::new();
    }
    let fixed = variables::by_name(&plan.variables);
    let all = plan.target.facts().variables.iter();
    let open = all.filter(|it| it.values.len() > 1 && !fixed.contains_key(it.name.as_str()));
    let unpromised = plan
        .target
        .facts()
        .unstable_with
        .filter(|_| plan.promises_stable_leader());
    Vec::from_iter(open.map(|it| {
        Variable {
            name: it.name.clone(),
            values: it
                .values
                .iter()
                .filter(|value| unpromised != Some((&it.name, value)))
                .cloned()
                .collect(),
            changes: it.changes,
        }
    }))
}

fn nodes_of(plan: &Plan, role: usize) -> Vec<String> {
    plan.nodes[Role::members(plan.target.facts().roles, role, plan.nodes.len())].to_vec()
}

/// The links from each role to those that may call it, and from a cluster of so many nodes to a client program.
fn links(plan: &Plan, roles: &[Role], nodes: usize) -> Vec<Link> {
    let mut links = Vec::from_iter(plan.target.facts().has_client_program.then(|| Link {
        dependency: plan.home_names().into_iter().take(nodes).collect(),
        caller: vec![CLIENT_END.to_owned()],
    }));
    for at in 0..roles.len() {
        let callers = (0..roles.len()).filter(|&other| roles[other].calls.contains(&at));
        links.extend(callers.map(|caller| Link {
            dependency: nodes_of(plan, at),
            caller: nodes_of(plan, caller),
        }));
    }
    links.sort_by_key(|link| {
        plan.nodes
            .iter()
            .position(|it| Some(it) == link.dependency.first())
    });
    links
}

#[cfg(test)]
mod tests {
    use partita_generator::hunt::crash_schedule::crash_faults;
    use partita_generator::hunt::random_schedule::EarlierRuns;
    use partita_generator::hunt::search_space::Schedule;
    use partita_generator::hunt::strategies::next;
    use partita_generator::hunt::strategy_schedule::StrategySchedule;
    use partita_nemesis::fault;

    use super::*;
    use crate::plan::tests::{Definition, asked};
    use crate::plan::{LeftOut, RunRequest};
    use crate::search::hunt::Hunt;

    fn runs(space: &SearchSpace, seed: u64) -> impl Iterator<Item = Schedule> {
        first(space, seed, 50)
    }

    fn first(space: &SearchSpace, seed: u64, count: u64) -> impl Iterator<Item = Schedule> {
        let (mut strategies, earlier) = (StrategySchedule::default(), EarlierRuns::default());
        (0..count).map(move |number| {
            next(&mut strategies, &earlier, space, (seed, number), u64::MAX)
                .unwrap()
                .0
        })
    }

    fn space(line: &str) -> SearchSpace {
        let plan = asked(&format!("{line} --time-limit 10s")).unwrap();
        search_space(&plan, &VARIED.map(str::to_owned).into()).unwrap()
    }

    #[test]
    fn the_stored_plan_of_a_run_keeps_its_faults_whatever_its_seed_would_draw() {
        if crate::plan::tests::lacks_disks() {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        let plan = asked("etcd --nemesis all --time-limit 10s --seed 1").unwrap();
        let hunt = Hunt::begin(
            &folder.path().join("hunt"),
            plan,
            VARIED.map(str::to_owned).into(),
        )
        .unwrap();
        for schedule in runs(&hunt.space, 1) {
            for it in &schedule.faults {
                fault::check(fault::find(&it.fault).unwrap(), &it.settings).unwrap();
            }
            let text = toml::to_string(&Plan::of(hunt.request(&schedule, 0)).unwrap()).unwrap();
            let mut stored = RunRequest::parse_file(&text).unwrap();
            stored.seed = Some(7);
            assert_eq!(Plan::of(stored).unwrap().faults, schedule.faults);
        }
    }

    #[test]
    fn the_workloads_with_etcds_bugs_come_early_and_often_and_none_is_left_out() {
        let space = space("etcd --nemesis hard");
        for seed in 0..10 {
            // After the first run, workloads are shuffled in rounds.
            let until_round = |round| 1 + round * space.workloads.len();
            let drawn = Vec::from_iter(first(&space, seed, until_round(4) as u64).map(|it| it.workload));
            assert!(space.workloads.iter().all(|(name, _)| drawn.contains(name)));
            for name in ["watch", "revisions"] {
                let count = |first| {
                    drawn
                        .iter()
                        .take(first)
                        .flatten()
                        .filter(|it| *it == name)
                        .count()
                };
                assert!(
                    count(until_round(1)) >= 2 && count(until_round(4)) >= 6,
                    "{name} in {drawn:?}"
                );
            }
        }
    }

    #[test]
    fn a_named_victim_is_the_only_one_of_its_fault_and_the_strategies_stay() {
        let text = "client.command = 'c'\nrole.bank.command = 'b'\nrole.api = { command = 'a', depends_on = ['bank'] }";
        let shop = Definition::new(text);
        let space = space(&format!("{} --nemesis kill:api,partition", shop.path()));
        let faults = Vec::from_iter(runs(&space, 1).flat_map(|it| it.faults));
        let killed = faults.iter().filter(|it| it.fault == "kill").map(|it| &*it.shape);
        assert_eq!(BTreeSet::from_iter(killed), ["api"].into());
        assert!(faults.iter().any(|it| it.shape == "bank>api"));
    }

    #[test]
    fn a_client_program_loses_responses_early_unless_it_need_not_survive_that() {
        let early = |more: &str| {
            let library = Definition::new(&format!("node.command = 's'\nclient.command = 'c'\n{more}"));
            let space = space(&format!("{} --nemesis hard", library.path()));
            let lost = runs(&space, 1)
                .take(3)
                .find(|it| it.strategy.as_deref() == Some("lost-responses"));
            lost.map(|it| (it.nodes, it.faults[0].shape.clone()))
        };
        if fault::find("reset").and_then(|it| it.impossible()).is_none() {
            assert_eq!(early(""), Some((3, "n1+n2+n3>clients".into())));
        }
        assert_eq!(early("run.without_faults = ['reset']"), None);
    }

    #[test]
    fn a_store_that_promises_less_is_crashed_only_as_it_allows() {
        let crashes = |without: &str| {
            let store = Definition::with(&format!("[run]\nwithout_faults = {without}"));
            let plan = store.asked("--nemesis failpoints");
            let space = search_space(&plan.unwrap(), &BTreeSet::new()).unwrap();
            let crashes = crash_faults(&space, &space.clusters[0].1);
            Vec::from_iter(crashes.into_iter().map(|it| it.name))
        };
        assert_eq!(crashes("[]"), ["kill", "power-cut", "strict-power-cut"]);
        assert_eq!(crashes(r#"["strict-power-cut"]"#), ["kill", "power-cut"]);
        assert_eq!(crashes(r#"["power-cut"]"#), ["kill"]);
    }

    #[test]
    fn a_hunt_for_failpoints_is_refused_without_disks() {
        let refusal = |nemesis: &str, has_fuse: bool| {
            let mut plan = crate::plan::tests::plan(nemesis);
            for fault in fault::all().filter(|it| it.facts().needs_disks && !has_fuse) {
                plan.left_out.insert(
                    fault.name().into(),
                    LeftOut::Impossible("there is no /dev/fuse".into()),
                );
            }
            search_space(&plan, &BTreeSet::new())
                .err()
                .map(|error| error.to_string())
        };
        for nemesis in ["failpoints", "failpoints,partition"] {
            assert!(
                refusal(nemesis, false)
                    .unwrap()
                    .contains("not possible here: there is no /dev/fuse")
            );
        }
        assert_eq!(
            (refusal("failpoints", true), refusal("hard", false)),
            (None, None)
        );
    }
}
