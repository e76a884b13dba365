//! Which of an operator's procedures a plan can have.

use partita_generator::possible_fault::FaultRole;
use partita_nemesis::fault::{self, Capability, Fault};
use partita_targets::Target;

use super::Plan;

/// The workloads whose values are unique, and whose clients don't rely on what they were told before a restore.
const REWOUND_WORKLOADS: [&str; 3] = ["register", "plain-register", "list-append"];

pub(crate) fn rewinds(fault: &dyn Fault) -> bool {
    fault::roles(fault).contains(&FaultRole::Rewind)
}

/// Whether a member that has lost its disk must be removed and added again.
pub(crate) fn replaces_lost_disks(target: &dyn Target) -> bool {
    let can = target.facts().administers;
    can.contains(&Capability::Members) && !can.contains(&Capability::EmptyDisks)
}

pub(crate) fn replaces_members(fault: &dyn Fault, target: &dyn Target) -> bool {
    fault::roles(fault).contains(&FaultRole::DiskLoss) && replaces_lost_disks(target)
}

/// Whether sets leave out this fault although the target supports it.
pub(super) fn needs_naming(fault: &dyn Fault, target: &dyn Target) -> bool {
    replaces_members(fault, target) || target.facts().named_faults.contains(&fault.name())
}

impl Plan {
    /// Whether a planned fault may undo acknowledged writes.
    pub(crate) fn has_rewinds(&self) -> bool {
        self.entries.iter().any(|it| rewinds(*it))
    }

    /// Whether its history can be judged across such a fault.
    pub(crate) fn bears_rewinds(&self) -> bool {
        REWOUND_WORKLOADS.contains(&self.workload.name())
            && self.model.is_none()
            && self.consistency.is_none_or(|it| it.to_string() == "linearizable")
    }
}

/// Why a fault that rewinds is not possible.
pub(super) fn why_not(
    fault: &dyn Fault,
    target: &dyn Target,
    placement: &super::Placement,
    is_judged: bool,
) -> Option<String> {
    let (facts, is_restore) = (target.facts(), fault.facts().needs.is_none());
    let (has_it, keys) = match is_restore {
        true => (facts.procedures.restores, "`backup` and `restore`"),
        false => (facts.procedures.forces_new_cluster, "`new_cluster`"),
    };
    let is_online = is_restore && facts.procedures.restores_online;
    let has_files = placement.is_local() && facts.image.is_none();
    match () {
        () if !has_it => Some(format!("target `{}` has no known call for it; a definition needs {keys} under [change]", target.name())),
        () if !is_online && !has_files => Some("it replaces the nodes' files, so they must be processes that Partita starts on this machine".into()),
        () if !is_judged => Some("only the workloads `register`, `plain-register` and `list` can be judged across it, as linearizable".into()),
        () => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::asked;

    #[test]
    fn sets_gain_no_fault_and_a_procedure_is_refused_where_it_could_not_be_judged() {
        for (target, fault) in [
            ("etcd", "lost-disk"),
            ("etcd", "restore"),
            ("nats", "lost-disk"),
            ("zookeeper", "membership"),
            ("consul", "snapshot"),
        ] {
            let has_it = |nemesis| {
                asked(&format!("{target} --nemesis {nemesis}"))
                    .unwrap()
                    .asked()
                    .contains(&(fault, None))
            };
            assert!(has_it(fault) && !has_it("all"), "{target}: {fault}");
        }
        for (line, why) in [
            ("etcd --workload watch", "only the workloads"),
            ("etcd --attach n1=127.0.0.1:1", "it replaces the nodes' files"),
            ("raft", "has no known call"),
        ] {
            let error = format!("{:#}", asked(&format!("{line} --nemesis restore")).unwrap_err());
            assert!(error.contains(why), "{error}");
        }
    }

    #[test]
    fn zookeeper_is_not_asked_to_grow_from_one_member() {
        let error = format!("{:#}", asked("zookeeper --nemesis membership:grow").unwrap_err());
        assert!(error.contains("would leave a single member"), "{error}");
        asked("zookeeper --nemesis membership:remove-one").unwrap();
        asked("etcd --nemesis membership:grow").unwrap();
    }

    #[test]
    fn checks_know_each_fault_that_rewinds() {
        let names = fault::ALL.iter().filter(|it| rewinds(**it)).map(|it| it.name());
        assert_eq!(Vec::from_iter(names), crate::judge::rewinds::FAULTS);
    }
}
