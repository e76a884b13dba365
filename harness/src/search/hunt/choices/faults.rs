//! The faults that the runs of a hunt may have.

use std::collections::BTreeSet;

use anyhow::{Context, bail};
use partita_generator::hunt::search_space::Focus;
use partita_generator::possible_fault::{FaultRole, PossibleFault};
use partita_nemesis::fault;

use crate::plan::{BIT_ROT, LeftOut, Plan, failpoints, node_names, procedures};
use crate::search::hunt::FAULTS;

/// The sets with which the user leaves the choice of faults to the hunt.
const WIDE_SETS: &[&str] = &[FAULTS, "all"];

/// Whether the fault of this name is a crash that needs our disks.
fn crashes_disk(name: &str) -> bool {
    fault::find(name).is_some_and(|it| it.facts().needs_disks && it.facts().crash_rank > 0)
}

/// Refuses a hunt that asks for failpoints and could try none.
///
/// # Errors
/// When our disks, which have the failpoints, are not possible here.
pub(crate) fn check_failpoints(plan: &Plan) -> anyhow::Result<()> {
    if asks_for(plan, &[failpoints::SET])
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

fn asks_for(plan: &Plan, sets: &[&str]) -> bool {
    plan.nemesis.iter().any(|it| sets.contains(&it.as_str()))
}

/// Whether the crashes that need our disks are left out only because the system promises nothing under them.
pub(super) fn has_disks_anyway(plan: &Plan) -> bool {
    let mut left_out = plan.left_out.iter();
    left_out.any(|(name, why)| crashes_disk(name) && *why == LeftOut::Unpromised)
}

fn has_disks(plan: &Plan) -> bool {
    has_disks_anyway(plan) || plan.asked().iter().any(|(name, _)| crashes_disk(name))
}

pub(super) fn focus(plan: &Plan, has_programs: bool) -> Focus {
    match &plan.nemesis[..] {
        [only] if only == failpoints::SET => Focus::Failpoints,
        // Most of their defects need overlapping faults, so strategies would only take time from those.
        _ if plan.target.facts().is_ours && !asks_for(plan, &[failpoints::SET]) => Focus::RandomFaults,
        _ if plan.nodes.len() == 1 && has_disks(plan) && asks_for(plan, WIDE_SETS) => Focus::Disk,
        _ if has_programs => Focus::Application,
        _ => Focus::Cluster,
    }
}

/// A cluster of so many nodes, with its faults.
pub(super) fn of_cluster(plan: &Plan, nodes: usize) -> anyhow::Result<(usize, Vec<PossibleFault>)> {
    let resized = plan.varied(|request| {
        if nodes != plan.nodes.len() {
            request.nodes = Some(node_names(nodes));
        }
    })?;
    // For a definition, sets leave out the faults of connections, as they may find none. Strategies can use them all the same,
    // and also those that a plain run gets only by name.
    let is_users = |name: &str| plan.target.facts().faults.iter().any(|own| own.name == name);
    let may_miss = resized
        .left_out
        .keys()
        .filter(|name| !is_users(name) && !plan.is_unpromised(name))
        .filter_map(|name| fault::find(name));
    let may_miss = may_miss.filter(|it| {
        it.facts().needs_connections && fault::roles(*it).contains(&FaultRole::Storm)
            || plan.target.facts().named_faults.contains(&it.name()) && !plan.placement.is_attached()
    });
    let named = may_miss.filter_map(|it| {
        resized
            .varied(|request| request.nemesis = vec![it.name().into()])
            .ok()
    });
    let more = named.flat_map(|plan| plan.kinds().unwrap_or_default());
    let faults = resized.kinds()?.into_iter().chain(more).map(|mut kind| {
        let fault = fault::find_with(plan.target.facts().faults, &kind.name).context("an unknown fault")?;
        if !aimed(plan).contains(&kind.name) {
            kind.shapes
                .extend(fault::further_shapes(fault, plan.target.facts().members));
        }
        Ok(fault::possible(fault, kind.shapes))
    });
    Ok((nodes, faults.collect::<anyhow::Result<_>>()?))
}

/// The faults that were asked for only with their victims, or that some roles are spared.
pub(super) fn aimed(plan: &Plan) -> BTreeSet<String> {
    let asked = plan.asked();
    let spares = |name: &str| plan.is_unpromised(name) && plan.nemesis.iter().all(|it| it != name);
    let aimed = asked
        .iter()
        .filter(|&&(name, _)| !asked.contains(&(name, None)) || spares(name));
    aimed.map(|&(name, _)| name.to_owned()).collect()
}

fn is_named(plan: &Plan, fault: &PossibleFault) -> bool {
    plan.asked_by_name().any(|named| named.name() == fault.name)
}

/// A fault that no set has, but a strategy does.
fn beyond_sets(plan: &Plan, role: FaultRole) -> Option<PossibleFault> {
    let found = fault::all().find(|fault| {
        fault::roles(*fault).contains(&role)
            && !plan.is_unpromised(fault.name())
            && plan
                .varied(|request| request.nemesis = vec![fault.name().into()])
                .is_ok()
    });
    found.map(|fault| fault::possible(fault, [""; 0]))
}

/// The crash on strict disks that the hunt adds. One that was named is among the cluster's faults already.
pub(super) fn strict_crash(plan: &Plan, focus: Focus) -> Option<PossibleFault> {
    let is_spared = aimed(plan)
        .iter()
        .any(|it| crashes_disk(it) && plan.is_unpromised(it));
    let is_added =
        !has_disks_anyway(plan) && !is_spared && (asks_for(plan, &[failpoints::SET]) || focus == Focus::Disk);
    let crash = is_added.then(|| beyond_sets(plan, FaultRole::StrictCrash))?;
    crash.filter(|it| !is_named(plan, it))
}

pub(super) fn failed_call(plan: &Plan, focus: Focus) -> Option<PossibleFault> {
    // A definition may be older than that fault, and exclude only those that fail all calls.
    let is_added = !["io-errors", "disk-full"].iter().any(|it| plan.is_unpromised(it))
        && has_disks(plan)
        && focus != Focus::RandomFaults
        && (asks_for(plan, &[failpoints::SET]) || asks_for(plan, WIDE_SETS));
    beyond_sets(plan, FaultRole::FailedCall).filter(|it| is_added || is_named(plan, it))
}

/// A system that need not survive a partition need not survive this cut either.
pub(super) fn firewall(plan: &Plan) -> Option<PossibleFault> {
    let is_added = asks_for(plan, WIDE_SETS) && plan.asked().contains(&("partition", None));
    let name = is_added.then(|| beyond_sets(plan, FaultRole::Firewall))??.name;
    let fault = fault::find_with(plan.target.facts().faults, &name)?;
    Some(fault::possible(fault, fault.shapes().first().map(|it| it.name)))
}

/// A procedure is tried on a cluster that is not healthy, too. Somebody's cluster gets only what was named.
pub(super) fn beside_procedures(plan: &Plan) -> Vec<String> {
    let has_procedure = |it: &dyn fault::Fault| {
        let facts = plan.target.facts();
        // The hunts of the built-in targets that have `lost-disk` in their sets keep to the faults that were asked for.
        let loses_disk = fault::roles(it).contains(&FaultRole::DiskLoss)
            && (facts.definition.is_some() || facts.named_faults.contains(&it.name()));
        procedures::rewinds(it) || loses_disk
    };
    let may_add = plan.asked_by_name().any(has_procedure) && !plan.placement.is_attached();
    let is_possible = |name: &str| !plan.is_unpromised(name) && plan.nodes.len() >= 3;
    let names = ["partition", "kill"].into_iter();
    names
        .filter(|it| is_possible(it) && (may_add || plan.asked().contains(&(it, None))))
        .map(str::to_owned)
        .collect()
}

/// No set has it for a single node, but a store with checksums has asked for it.
pub(super) fn flipped_bit(plan: &Plan) -> Option<PossibleFault> {
    let is_added = asks_for(plan, WIDE_SETS) && !plan.is_unpromised(BIT_ROT);
    let fault = fault::possible(fault::find(BIT_ROT)?, [""; 0]);
    (plan.can_flip_bits() && (is_added || is_named(plan, &fault))).then_some(fault)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::Definition;

    #[test]
    fn strategies_choose_no_victims_for_a_fault_that_a_role_is_spared() {
        let roles = "node.command = 'a'\nclient.command = 'c'\nrole.api.nodes = 1\nrole.worker.nodes = 1";
        let app = Definition::new(&format!("{roles}\nrun.without_faults = ['pause@worker']"));
        let plan = app.asked("--nemesis hard").unwrap();
        assert_eq!(Vec::from_iter(aimed(&plan)), ["pause"]);
    }
}
