//! Tells the generator what a fault is good for.
//!
//! A built-in fault states its roles and the units of its settings. A fault from a definition or from a user's program can't, so
//! this file derives them from its public facts. For example, a fault that needs maintenance and does not last is good for a storm.
//! Stored seeds rely on these rules.

use partita_generator::possible_fault::{FaultRole, PossibleFault, PossibleShape, Unit};

use super::{Capability, Category, Fault, FaultFacts};

/// What a fault is good for.
pub fn roles(fault: &dyn Fault) -> Vec<FaultRole> {
    let facts = fault.facts();
    match facts.roles {
        Some(stated) if is_built_in(fault) => stated.to_vec(),
        _ => derived_roles(&facts),
    }
}

/// A fault in these shapes, as the generator takes it.
pub fn possible(fault: &dyn Fault, shapes: impl IntoIterator<Item = impl Into<String>>) -> PossibleFault {
    let shape = |name: String| {
        let facts = fault.shape_facts(&name);
        PossibleShape {
            name,
            hits_leader: facts.hits_leader,
            deposes_leader: facts.deposes_leader(),
            hits_all: facts.hits_all,
            hits_previous: facts.hits_previous,
            awaits_snapshot: facts.awaits_snapshot,
            election_rank: facts.election_rank,
        }
    };
    let facts = fault.facts();
    PossibleFault {
        name: fault.name().to_owned(),
        shapes: shapes.into_iter().map(Into::into).map(shape).collect(),
        roles: roles(fault),
        units: match is_built_in(fault) {
            true => facts.units.to_vec(),
            false => derived_units(&facts),
        },
        crash_rank: facts.crash_rank,
        lasts: facts.lasts,
        overlaps_itself: facts.overlaps_itself,
        needs_disks: facts.needs_disks,
        is_of_network: facts.takes_grudges || facts.needs_connections,
        takes_nodes: is_built_in(fault),
    }
}

/// Neither test is enough alone. A definition's fault may have the name of a built-in one. A user's fault may start from the facts of
/// a built-in one, and change them so that the stated roles are wrong.
pub fn is_built_in(fault: &dyn Fault) -> bool {
    fault.facts().roles.is_some() && super::registry::built_in().any(|ours| ours.name() == fault.name())
}

fn derived_roles(facts: &FaultFacts) -> Vec<FaultRole> {
    // A restart does not last either, but it takes its time. One call to the system, or one reset, does not.
    let is_quick = facts.needs.is_some() || facts.needs_maintenance || facts.needs_connections;
    let is_aimed = facts.is_outage && facts.takes_failpoints && !facts.rewrites_files;
    // No public fact implies these roles. A fault has them if it starts from the facts of a built-in one that does.
    let copied = |role| (role, facts.roles.is_some_and(|roles| roles.contains(&role)));
    let roles = [
        (FaultRole::Cut, facts.category == Category::Partition),
        (FaultRole::Outage, facts.is_outage),
        (FaultRole::PlainAbsence, facts.is_standard),
        (FaultRole::Handover, facts.needs == Some(Capability::Leadership)),
        (FaultRole::Storm, !facts.lasts && is_quick),
        (FaultRole::Slowdown, facts.slows),
        copied(FaultRole::ThreadStall),
        copied(FaultRole::FileDamage),
        copied(FaultRole::CleanRestart),
        copied(FaultRole::FailedCall),
        (FaultRole::AtCrashPoints, is_aimed),
        (FaultRole::StrictCrash, facts.needs_strict_disks),
        (FaultRole::Rewrite, facts.rewrites_files && !facts.lasts),
        (FaultRole::Rejoin, facts.rewrites_files && facts.lasts),
    ];
    let roles = roles.into_iter().filter(|(_, has)| *has);
    roles.map(|(role, _)| role).collect()
}

/// A setting is a time if the last word of its name is `ms`. Any other has a unit only if it comes from a built-in fault's facts.
fn derived_units(facts: &FaultFacts) -> Vec<(&'static str, Unit)> {
    let with_unit = |name: &'static str| match name.rsplit('_').next() {
        Some("ms") => Some((name, Unit::Milliseconds)),
        _ => facts.units.iter().copied().find(|(copied, _)| *copied == name),
    };
    let names = facts.settings.iter().map(|setting| setting.name);
    names.filter_map(with_unit).collect()
}

#[cfg(test)]
mod tests {
    use partita_target::CommandFault;

    use super::*;
    use crate::fault::ALL;

    #[test]
    fn each_role_has_the_faults_that_the_manual_names() {
        use FaultRole::*;
        for (role, expected) in [
            (Cut, "partition reject"),
            (Outage, "kill pause power-cut strict-power-cut membership"),
            (PlainAbsence, "partition kill pause"),
            (Handover, "transfer"),
            (Storm, "reset transfer snapshot compact defragment"),
            (Slowdown, "delay slow-fsync"),
            (ThreadStall, "stall"),
            (FileDamage, "bit-rot file-damage"),
            (CleanRestart, "stop"),
            (AtCrashPoints, "kill pause power-cut strict-power-cut"),
            (StrictCrash, "strict-power-cut"),
            (Rewrite, "snapshot compact defragment"),
            (Rejoin, "membership"),
            (Demotion, "demote"),
        ] {
            let faults = ALL.iter().filter(|fault| roles(**fault).contains(&role));
            let names = Vec::from_iter(faults.map(|fault| fault.name()));
            assert_eq!(names.join(" "), expected, "{role:?}");
        }
    }

    #[test]
    fn a_fault_states_the_units_of_the_settings_that_its_roles_set() {
        for fault in ALL {
            let FaultFacts { settings, units, .. } = fault.facts();
            for (name, _) in units {
                assert!(settings.iter().any(|it| it.name == *name), "{name}");
            }
            for role in roles(*fault) {
                let needed = match role {
                    FaultRole::Slowdown | FaultRole::ThreadStall => Unit::Milliseconds,
                    FaultRole::FileDamage => Unit::Places,
                    _ => continue,
                };
                assert!(units.iter().any(|(_, unit)| *unit == needed), "{}", fault.name());
            }
        }
    }

    #[test]
    fn a_definitions_fault_gets_no_role_from_the_built_in_one_of_its_name() {
        let (name, summary) = ("reset", "Resets a machine.");
        assert_eq!(roles(&CommandFault { name, summary }), []);
    }
}
