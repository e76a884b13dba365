//! Checks that everything in a plan is possible on this machine, with the nodes where the plan has them.

use anyhow::bail;
use partita_nemesis::fault;
use partita_nemesis::sandbox::{NetworkKind, Sandbox};

use crate::plan::{Placement, Plan};

pub(crate) fn check_possible(plan: &Plan, sandbox: &Sandbox) -> anyhow::Result<()> {
    for fault in plan.asked_by_name() {
        if !fault.facts().networks.contains(&sandbox.kind()) && !plan.placement.has_containers() {
            bail!(
                "fault `{}` is not possible here: {} ({}); or leave it out",
                fault.name(),
                fault::why_unsupported_network(fault, sandbox.kind()),
                sandbox.why()
            );
        }
    }
    if plan.target.facts().needs_own_addresses && sandbox.kind() == NetworkKind::Proxy {
        bail!(
            "target `{}` needs an address for each node, which requires network namespaces, and here: {}",
            plan.target.name(),
            sandbox.why()
        );
    }
    let disk_faults = plan.disk_faults();
    if plan.placement.has_containers() && !disk_faults.is_empty() {
        bail!("failpoints are not possible here: Partita did not start these containers");
    }
    if let Placement::Hosts { .. } = plan.placement {
        // The rest is about this machine.
        return Ok(());
    }
    if !disk_faults.is_empty()
        && let Some(obstacle) = sandbox.why_no_disk_faults()
    {
        let names = disk_faults.into_iter().collect::<Vec<_>>().join(", ");
        bail!("{names}: not possible here: {obstacle}; or leave them out of --nemesis");
    }
    for (fault, planned) in plan.planned() {
        if let Some(why) = fault.impossible_with(&planned.settings) {
            bail!(
                "fault `{}` is not possible here with these settings: {why}",
                fault.name()
            );
        }
    }
    Ok(())
}
