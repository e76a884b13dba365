//! Describes to the generator how the episodes of a hunt may differ.

use std::collections::BTreeSet;

use anyhow::{Context, bail};
use partita_generator::hunt::search_space::{Focus, Program, SearchSpace, Variable};
use partita_generator::possible_fault::{FaultRole, PossibleFault};
use partita_nemesis::fault;
use partita_targets::Role;
use partita_workloads::ordered_map::{has_lives, is_on_map};
use partita_workloads::{Workload, covered_by};

use crate::plan::{LeftOut, Plan, failpoints, fitting_workloads, node_names, variables};

/// Factors for the number of clients and for the rate. The default load finds the most bugs.
const CLIENTS: [f64; 4] = [1.0, 1.0, 0.3, 3.0];
const RATES: [f64; 4] = [1.0, 1.0, 0.2, 4.0];
/// In virtual time an episode costs in proportion to its requests, so more episodes with fewer find more.
const VIRTUAL_RATE: f64 = 100.0;
/// Cluster sizes besides the default one.
const NODES: [usize; 2] = [3, 5];
/// A second snapshot interval for our own servers: snapshot bugs need many snapshots.
const SNAPSHOT_ENTRIES: u64 = 20;

/// With these values, most stores flush within an episode. Records also outgrow small buffers, as the planted bug `short-lines` needs.
const VALUE_SIZE: &str = "100B..4KiB";

/// The sets with which the user leaves the choice of faults to the hunt.
const WIDE_SETS: &[&str] = &[super::FAULTS, "all"];
/// A built-in target has some twenty workloads, and most of its known bugs show in the default one or in those that never overwrite.
/// So that many episodes have one of these for each episode that has another.
const DRAWN_PER_TURN: usize = 5;

/// The options that a hunt varies unless they are given.
pub(crate) const VARIED: [&str; 5] = ["nodes", "concurrency", "rate", "snapshot_entries", "workload"];

/// Whether the fault of this name is a crash that needs our disks.
fn crashes_disk(name: &str) -> bool {
    fault::find(name).is_some_and(|it| it.facts().needs_disks && it.facts().crash_rank > 0)
}

/// Refuses a hunt that asks for failpoints and could try none.
///
/// # Errors
/// When our disks, which have the failpoints, are not possible here.
pub(crate) fn check_failpoints(plan: &Plan) -> anyhow::Result<()> {
    if plan.nemesis.iter().any(|it| it == failpoints::SET)
        && !plan.asked().iter().any(|(name, _)| crashes_disk(name))
        && let Some((_, why)) = plan.left_out.iter().find(|(name, _)| crashes_disk(name))
        && *why != LeftOut::Unpromised
    {
        bail!(
            "failpoints need Partita's own disks, which are not possible here: {why}; or leave `failpoints` out of --nemesis"
        );
    }
    Ok(())
}

/// The search space of a hunt with this plan, in which these options are varied.
pub(super) fn search_space(plan: &Plan, varied: &BTreeSet<String>) -> anyhow::Result<SearchSpace> {
    check_failpoints(plan)?;
    let is_varied = |name: &str| varied.contains(name);
    let usual = plan.nodes.len();
    let mut sizes = BTreeSet::from([usual]);
    // One or two nodes are another kind of system.
    let are_named = plan.nodes != node_names(usual);
    let may_resize = is_varied("nodes")
        && !are_named
        && !plan.has_twins()
        && plan.target.facts().roles.is_empty()
        && !plan.placement.is_attached()
        && usual >= NODES[0];
    if may_resize {
        sizes.extend(NODES.map(|nodes| nodes.max(plan.target.facts().least_nodes)));
    }
    let cluster = |nodes: usize| -> anyhow::Result<(usize, Vec<PossibleFault>)> {
        let resized = plan.varied(|request| {
            if nodes != usual {
                request.nodes = Some(node_names(nodes));
            }
        });
        let resized = resized?;
        // For a definition, sets leave out the faults of connections, as they may find none. A storm can use them all the same.
        let is_users = |name: &str| plan.target.facts().faults.iter().any(|own| own.name == name);
        let may_miss = resized
            .left_out
            .keys()
            .filter(|name| !is_users(name))
            .filter_map(|name| fault::find(name));
        let may_miss = may_miss
            .filter(|it| it.facts().needs_connections && fault::roles(*it).contains(&FaultRole::Storm));
        let named = may_miss.filter_map(|it| {
            resized
                .varied(|request| request.nemesis = vec![it.name().into()])
                .ok()
        });
        let more = named.flat_map(|plan| plan.kinds().unwrap_or_default());
        let faults = resized.kinds()?.into_iter().chain(more).map(|kind| {
            let fault =
                fault::find_with(plan.target.facts().faults, &kind.name).context("an unknown fault")?;
            Ok(fault::possible(fault, kind.shapes))
        });
        Ok((nodes, faults.collect::<anyhow::Result<_>>()?))
    };
    // Planning fails if a fault that was named needs more nodes.
    let single_node = (may_resize && plan.target.facts().works_alone).then(|| cluster(1).ok());
    let clusters: Vec<_> = sizes.into_iter().map(cluster).collect::<anyhow::Result<_>>()?;
    let unpromised = plan.target.facts().run_defaults.without_faults;
    let has_disks_anyway = plan
        .left_out
        .iter()
        .any(|(name, why)| crashes_disk(name) && *why == LeftOut::Unpromised);
    let has_disks = has_disks_anyway || plan.asked().iter().any(|(name, _)| crashes_disk(name));
    let is_asked = |sets: &[&str]| plan.nemesis.iter().any(|it| sets.contains(&it.as_str()));
    let focus = match &plan.nemesis[..] {
        [only] if only == failpoints::SET => Focus::OnlyFailpoints,
        // Most of their defects need overlapping faults, so themes would only take time from those.
        asked if plan.target.facts().is_ours && !asked.iter().any(|it| it == failpoints::SET) => Focus::Never,
        _ if usual == 1 && has_disks && is_asked(WIDE_SETS) => Focus::OnDisk,
        _ => Focus::Sometimes,
    };
    // No set has the faults of these roles, but a search of crash points does.
    let beyond_sets = |role| {
        let found = fault::all().find(|fault| {
            fault::roles(*fault).contains(&role)
                && unpromised.iter().all(|name| name != fault.name())
                && plan
                    .varied(|request| request.nemesis = vec![fault.name().into()])
                    .is_ok()
        });
        found.map(|fault| fault::possible(fault, [""; 0]))
    };
    let is_named = |fault: &PossibleFault| plan.asked_by_name().any(|named| named.name() == fault.name);
    let is_strict = !has_disks_anyway && (is_asked(&[failpoints::SET]) || focus == Focus::OnDisk);
    let strict_crash = is_strict.then(|| beyond_sets(FaultRole::StrictCrash)).flatten();
    // A definition may be older than that fault, and exclude only those that fail all calls.
    let is_error = |name: &String| ["io-errors", "disk-full"].contains(&name.as_str());
    let has_errors = !unpromised.iter().any(is_error)
        && has_disks
        && focus != Focus::Never
        && (is_asked(&[failpoints::SET]) || is_asked(WIDE_SETS));
    let failed_call = has_errors.then(|| beyond_sets(FaultRole::FailedCall)).flatten();
    let scaled = |name: &str, by: [f64; 4]| if is_varied(name) { by.to_vec() } else { vec![1.0] };
    let clients = scaled("concurrency", CLIENTS).into_iter();
    let mut snapshot_entries = vec![plan.snapshot_entries];
    if is_varied("snapshot_entries") && plan.target.facts().is_ours {
        snapshot_entries.push(Some(SNAPSHOT_ENTRIES));
    }
    let others = match is_varied("workload") && plan.target.facts().serves_all_objects {
        true => other_workloads(plan),
        false => Vec::new(),
    };
    let lives = others
        .iter()
        .copied()
        .chain([plan.workload])
        .find(|it| has_lives(*it));
    let (workloads, in_turn) = turns(plan, &others);
    let fixed = variables::by_name(&plan.variables);
    let variables = plan.target.facts().variables.iter();
    let variables = variables.filter(|it| it.values.len() > 1 && !fixed.contains_key(it.name.as_str()));
    // It is part of the load, so a given rate fixes it, too.
    let may_pad = is_varied("rate")
        && plan.value_size.is_none()
        && !plan.target.facts().roles_call_each_other
        && plan.placement.is_local();
    let usual_rate = match plan.has_virtual_servers() && is_varied("rate") {
        true => plan.rate.min(VIRTUAL_RATE),
        false => plan.rate,
    };
    Ok(SearchSpace {
        value_size: may_pad.then(|| VALUE_SIZE.to_owned()),
        workloads,
        in_turn,
        lives: lives.map(|it| it.name().to_owned()),
        has_only_lives: plan.has_lives(),
        variables: Vec::from_iter(variables.map(|it| Variable {
            name: it.name.clone(),
            values: it.values.clone(),
            changes: it.changes,
        })),
        clusters,
        single_node: single_node.flatten(),
        focus,
        has_disks_anyway,
        strict_crash: strict_crash.filter(|it| !is_named(it)),
        failed_call: failed_call.or_else(|| beyond_sets(FaultRole::FailedCall).filter(is_named)),
        concurrency: clients
            .map(|by| (f64::from(plan.concurrency) * by).ceil() as u32)
            .collect(),
        rates: scaled("rate", RATES)
            .into_iter()
            .map(|by| usual_rate * by)
            .collect(),
        snapshot_entries,
        load_ms: plan.time_limit_ms,
        is_waiting_cheap: plan.has_virtual_servers(),
        application: if focus == Focus::Sometimes {
            application(plan)
        } else {
            Vec::new()
        },
    })
}

/// The roles of an application. There are none if the user has aimed a fault, which must then hit nothing else.
fn application(plan: &Plan) -> Vec<Program> {
    let roles = plan.target.facts().roles;
    if !plan.target.facts().roles_call_each_other || plan.asked().iter().any(|(_, shape)| shape.is_some()) {
        return Vec::new();
    }
    let nodes = |role| plan.nodes[Role::members(roles, role, plan.nodes.len())].to_vec();
    let program = |(at, role): (usize, &Role)| {
        // A program may use a database without waiting for it at the start.
        let may_call = |&other: &usize| {
            roles[other].depends_on.contains(&at) || (role.is_shipped && !roles[other].is_shipped)
        };
        let callers = (0..roles.len()).filter(may_call).filter(|_| role.has_port);
        Program {
            nodes: nodes(at),
            callers: callers.flat_map(nodes).collect(),
            is_shipped: role.is_shipped,
        }
    };
    roles.iter().enumerate().map(program).collect()
}

/// The workloads that fit besides the plan's own, without those that ask nothing that another doesn't.
fn other_workloads(plan: &Plan) -> Vec<&'static dyn Workload> {
    // Planning fails for a workload that does not fit the options.
    let can_run = |workload: &&dyn Workload| {
        let plan = plan.varied(|request| {
            (request.workload, request.model) = (Some(workload.name().to_owned()), None);
            // Those of an episode are chosen for its workload.
            (request.nemesis, request.faults) = Default::default();
        });
        plan.is_ok()
    };
    let mut fitting = fitting_workloads(plan.target, plan.placement.is_attached()).unwrap_or_default();
    fitting.retain(can_run);
    // A model or a workload of the user's may promise less of that object than ours check.
    let is_own = plan.model.is_some() || partita_workloads::find(plan.workload.name()).is_none();
    fitting.retain(|it| !is_own || it.object() != plan.workload.object() || it.remembers() || is_on_map(*it));
    let names = Vec::from_iter(fitting.iter().map(|it| it.name()));
    let is_covered = |it: &dyn Workload| covered_by(it).is_some_and(|other| names.contains(&other));
    fitting.retain(|it| it.name() != plan.workload.name() && !is_covered(*it));
    fitting
}

/// The workloads that episodes draw from, and those that take turns.
///
/// Workloads that never overwrite, such as `list`, come more often than others, because they also expose
/// errors that last only a moment.
fn turns(plan: &Plan, others: &[&'static dyn Workload]) -> (Vec<String>, Vec<Option<String>>) {
    let others = others.iter().copied().filter(|it| !has_lives(*it));
    let name = |it: &dyn Workload| it.name().to_owned();
    if plan.target.facts().definition.is_none() {
        let (drawn, rest): (Vec<_>, Vec<_>) = others.partition(|it| it.remembers());
        let turns = rest
            .into_iter()
            .flat_map(|it| [Some(name(it))].into_iter().chain(vec![None; DRAWN_PER_TURN]));
        return (drawn.into_iter().map(name).collect(), turns.collect());
    }
    // Its author has described each call, and wants it tested. Those that show most get two turns.
    let own = plan.to_request().workload;
    let twice = others.clone().filter(|it| it.remembers() || is_on_map(*it));
    let turns = others.chain(twice).map(|it| Some(name(it)));
    let turns = Vec::from_iter(turns);
    let own = vec![own; if turns.is_empty() { 0 } else { 2 }];
    (Vec::new(), [turns, own].concat())
}

#[cfg(test)]
mod tests {
    use partita_generator::hunt::crash_schedule::crash_faults;
    use partita_generator::hunt::random_schedule::{EarlierEpisodes, next};

    use super::*;
    use crate::plan::tests::{DEFINITION, asked};

    #[test]
    fn every_fault_of_an_episode_has_valid_settings() {
        let plan = asked("etcd --nemesis all --time-limit 10s").unwrap();
        let space = search_space(&plan, &BTreeSet::new()).unwrap();
        for number in 0..100 {
            for it in next(EarlierEpisodes::default(), &space, 1, number).faults {
                fault::check(fault::find(&it.fault).unwrap(), &it.settings).unwrap();
            }
        }
    }

    #[test]
    fn a_store_that_promises_less_is_crashed_only_as_it_allows() {
        let crashes = |without: &str| {
            let folder = tempfile::tempdir().unwrap();
            let file = folder.path().join("store.toml");
            std::fs::write(&file, format!("{DEFINITION}\n[run]\nwithout_faults = {without}")).unwrap();
            let plan = asked(&format!("{} --nemesis failpoints", file.display()));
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
