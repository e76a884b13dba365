//! The steps that destroy other people's data in an attached cluster, and the option that confirms them.
//!
//! The confirmation belongs to a command and not to its plan. A stored plan is run again weeks later, or by the reader of a bug report
//! on another cluster, so it must not carry one.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::bail;

use super::procedures::rewinds;
use super::{Plan, RunRequest};

static IS_ALLOWED: AtomicBool = AtomicBool::new(false);

const OPTION: &str = "--allow-data-loss";

/// Confirms those steps for this process, and for the runs that it starts.
pub(crate) fn allow() {
    IS_ALLOWED.store(true, Ordering::Relaxed);
}

/// The word that passes the confirmation on to another command line, if it was given.
pub(crate) fn option() -> Option<&'static str> {
    IS_ALLOWED.load(Ordering::Relaxed).then_some(OPTION)
}

/// Refuses a plan that has such a step, unless the user has confirmed that.
pub(crate) fn check(plan: &Plan) -> anyhow::Result<()> {
    if !plan.placement.is_attached() || option().is_some() {
        return Ok(());
    }
    // A hunt has only named its faults.
    let mut faults = plan.entries.iter().copied().chain(plan.asked_by_name());
    let what = if let Some(fault) = faults.find(|it| rewinds(*it)) {
        format!(
            "the fault `{}` takes the attached cluster back to a backup, which undoes the later writes of all its users",
            fault.name()
        )
    } else if plan.workload.functions().contains(&"compact") {
        format!(
            "the workload `{}` compacts, which discards the old revisions of all keys of the attached cluster",
            plan.workload.name()
        )
    } else {
        return Ok(());
    };
    bail!("{what}: if nobody needs them, add {OPTION}")
}

/// [`check`] for a run that makes its own plan. That run reports whatever else is wrong with its request.
pub(crate) fn check_request(request: &RunRequest) -> anyhow::Result<()> {
    let is_attached = Plan::settled(request.clone()).is_ok_and(|it| it.placement.is_attached());
    match is_attached.then(|| Plan::new(request.clone())) {
        Some(Ok(plan)) => check(&plan),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use partita_generator::possible_fault::FaultRole::{DiskLoss, FileDamage, Rejoin};
    use partita_nemesis::fault;
    use partita_nemesis::sandbox::NetworkKind;

    use super::*;
    use crate::plan::tests::asked;

    #[test]
    fn only_an_attached_cluster_is_protected() {
        let checked = |line: &str| check(&asked(line).unwrap());
        for workload in ["revisions", "plain-revisions", "watch", "kubernetes"] {
            let line = format!("etcd --workload {workload}");
            checked(&line).unwrap();
            let refusal = checked(&format!("{line} --attach n1=127.0.0.1:1")).unwrap_err();
            assert!(refusal.to_string().ends_with("add --allow-data-loss"));
        }
        checked("etcd --workload plain-watch --attach n1=127.0.0.1:1").unwrap();
        checked("etcd --nemesis restore").unwrap();
    }

    #[test]
    fn no_fault_but_a_restore_can_destroy_the_data_of_an_attached_cluster() {
        for &fault in fault::ALL {
            let (facts, roles) = (fault.facts(), fault::roles(fault));
            let destroys = rewinds(fault)
                || facts.needs_disks
                || facts.needs_maintenance
                || fault.name() == "snapshot"
                || [DiskLoss, FileDamage, Rejoin].iter().any(|it| roles.contains(it));
            let is_possible =
                facts.networks.contains(&NetworkKind::Attached) || facts.on_containers.is_some();
            let name = fault.name();
            assert_eq!(destroys && is_possible, name == "restore", "{name}");
        }
    }
}
