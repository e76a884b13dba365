//! Describes to the generator how the episodes of a hunt may differ.

use std::collections::BTreeSet;

use anyhow::{Context, bail};
use partita_generator::hunt::search_space::{Focus, SearchSpace};
use partita_generator::possible_fault::{FaultRole, PossibleFault};
use partita_nemesis::fault;

use crate::plan::{Plan, UNPROMISED, failpoints, node_names};
use crate::registry::name_lookup;

/// Factors for the number of clients and for the rate. The default load finds the most bugs.
const CLIENTS: [f64; 4] = [1.0, 1.0, 0.3, 3.0];
const RATES: [f64; 4] = [1.0, 1.0, 0.2, 4.0];
/// Cluster sizes besides the default one.
const NODES: [usize; 2] = [3, 5];
/// A second snapshot interval for our own servers: snapshot bugs need many snapshots.
const SNAPSHOT_ENTRIES: u64 = 20;

/// With these values, most stores flush within an episode. Records also outgrow small buffers, as the planted bug `short-lines` needs.
const VALUE_SIZE: &str = "100B..4KiB";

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
        && why != UNPROMISED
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
        sizes.extend(NODES);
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
    let focus = match &plan.nemesis[..] {
        [only] if only == failpoints::SET => Focus::OnlyFailpoints,
        // Most of their defects need overlapping faults, so themes would only take time from those.
        asked if plan.target.facts().is_ours && !asked.iter().any(|it| it == failpoints::SET) => Focus::Never,
        _ => Focus::Sometimes,
    };
    let unpromised = plan.target.facts().run_defaults.without_faults;
    let has_disks_anyway = plan
        .left_out
        .iter()
        .any(|(name, why)| crashes_disk(name) && why == UNPROMISED);
    // No set has it, but a hunt for failpoints does.
    let strict_crash = fault::all().find(|fault| {
        fault::roles(*fault).contains(&FaultRole::StrictCrash)
            && !has_disks_anyway
            && unpromised.iter().all(|name| name != fault.name())
            && plan.nemesis.iter().any(|it| it == failpoints::SET)
            && plan.asked_by_name().all(|named| named.name() != fault.name())
            && plan
                .varied(|request| request.nemesis = vec![fault.name().into()])
                .is_ok()
    });
    let scaled = |name: &str, by: [f64; 4]| if is_varied(name) { by.to_vec() } else { vec![1.0] };
    let clients = scaled("concurrency", CLIENTS).into_iter();
    let mut snapshot_entries = vec![plan.snapshot_entries];
    if is_varied("snapshot_entries") && plan.target.facts().is_ours {
        snapshot_entries.push(Some(SNAPSHOT_ENTRIES));
    }
    let may_vary = is_varied("workload") && plan.target.facts().serves_all_objects;
    let others = name_lookup::workloads().filter(|workload| may_vary && workload.remembers());
    let others = others.filter(|workload| workload.name() != plan.workload.name());
    // Planning fails for a workload that does not fit the target or the options.
    let others = others.filter(|workload| {
        let workload = Some(workload.name().to_owned());
        plan.varied(|request| request.workload = workload).is_ok()
    });
    // It is part of the load, so a given rate fixes it, too.
    let may_pad = is_varied("rate") && plan.value_size.is_none() && plan.placement.is_local();
    Ok(SearchSpace {
        value_size: may_pad.then(|| VALUE_SIZE.to_owned()),
        workloads: others.map(|workload| workload.name().to_owned()).collect(),
        clusters: sizes.into_iter().map(cluster).collect::<anyhow::Result<_>>()?,
        single_node: single_node.flatten(),
        focus,
        has_disks_anyway,
        strict_crash: strict_crash.map(|fault| fault::possible(fault, [""; 0])),
        concurrency: clients
            .map(|by| (f64::from(plan.concurrency) * by).ceil() as u32)
            .collect(),
        rates: scaled("rate", RATES)
            .into_iter()
            .map(|by| plan.rate * by)
            .collect(),
        snapshot_entries,
        load_ms: plan.time_limit_ms,
    })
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
                plan.left_out
                    .insert(fault.name().into(), "there is no /dev/fuse".into());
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
