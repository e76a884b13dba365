//! What `without_faults` means. A run demands only what the system's makers promise.

use anyhow::{Context, bail};
use partita_generator::possible_fault::FaultRole;
use partita_nemesis::fault::{self, Exclusion, Fault};
use partita_targets::Target;

use super::nemesis_syntax::named;
use super::{Plan, unknown};

const KILL: &str = "kill";
const TORN_WRITES: &str = "torn-writes";
/// Only the simulator of a host has it.
pub(crate) const REST: &str = "rest";
/// Stands for every fault that crashes a node. So does `kill`, which is the mildest of them.
const CRASHES: &str = "crashes";

/// The role of each entry that has this fault; `None` for an entry about all nodes.
fn roles(target: &dyn Target, fault: &str) -> Vec<Option<&'static str>> {
    let entries = target.facts().run_defaults.without_faults.iter();
    let has_it = |name| {
        name == fault
            || [CRASHES, KILL].contains(&name) && fault::find(fault).is_some_and(|it| it.facts().crashes)
    };
    let entries = entries.map(|it| fault::split_role(it));
    entries
        .filter(|&(name, _)| has_it(name))
        .map(|(_, role)| role)
        .collect()
}

/// Whether any node need not survive the fault.
pub(super) fn anywhere(target: &dyn Target, fault: &str) -> bool {
    !roles(target, fault).is_empty()
}

pub(super) fn for_role(target: &dyn Target, fault: &str, role: &str) -> bool {
    roles(target, fault)
        .iter()
        .any(|it| it.is_none_or(|it| it == role))
}

/// The entries that have a shape, in a cluster of so many nodes.
fn exclusions(target: &dyn Target, nodes: usize) -> impl Iterator<Item = Exclusion> {
    let entries = target.facts().run_defaults.without_faults.iter();
    entries.filter_map(move |entry| {
        let (without_role, role) = fault::split_role(entry);
        let (name, shape) = without_role.split_once(':')?;
        let has_role = |&node: &usize| role.is_none_or(|it| it == target.facts().role(node).name);
        Some(Exclusion {
            entry: entry.clone(),
            fault: (![CRASHES, KILL].contains(&name)).then(|| name.to_owned()),
            shape: shape.to_owned(),
            role: role.map(str::to_owned),
            nodes: (0..nodes).filter(has_role).collect(),
        })
    })
}

/// Whether a cluster of so many nodes need not survive this shape of a fault.
pub(super) fn in_shape(target: &dyn Target, nodes: usize, fault: &dyn Fault, shape: &str) -> bool {
    exclusions(target, nodes).any(|it| it.rules_out(fault, shape))
}

/// The fault that an entry without its role names. `has` begins the error.
pub(crate) fn fault_of(entry: &str, has: &str) -> anyhow::Result<&'static dyn Fault> {
    let (name, shape) = named(entry);
    let fault = fault::find(if name == CRASHES { KILL } else { name });
    let fault =
        fault.with_context(|| format!("{has}, which is none of `partita list faults`, nor `{CRASHES}`"))?;
    let shapes = fault.shapes().iter().chain(fault.facts().shapes_on_request);
    if let Some(shape) = shape.filter(|&shape| shapes.clone().all(|it| it.name != shape)) {
        let kind = format!("shape of `{}`", fault.name());
        bail!("{has}: {}", unknown(&kind, shape, shapes.map(|it| it.name)));
    }
    Ok(fault)
}

pub(super) fn check(target: &dyn Target) -> anyhow::Result<()> {
    let facts = target.facts();
    let is_of_host = |entry: &str| {
        entry == REST
            || facts
                .run_defaults
                .host_faults
                .iter()
                .any(|it| it == named(entry).0)
    };
    for entry in facts
        .run_defaults
        .without_faults
        .iter()
        .filter(|it| !is_of_host(it))
    {
        let has = format!("`without_faults` of `{}` has `{entry}`", target.name());
        let (without_role, role) = fault::split_role(entry);
        let fault = fault_of(without_role, &has)?;
        let Some(role) = role else { continue };
        if facts.roles.is_empty() {
            bail!("{has}, but the nodes have no roles: leave out `@{role}`");
        }
        if facts.roles.iter().all(|it| it.name != role) {
            bail!(
                "{has}: {}",
                unknown("role", role, facts.roles.iter().map(|it| it.name))
            );
        }
        if fault.facts().takes_grudges {
            bail!("{has}, but a fault of links hits both of their ends: leave out `@{role}`");
        }
    }
    Ok(())
}

impl Plan {
    /// Whether any node need not survive the fault.
    pub(crate) fn is_unpromised(&self, fault: &str) -> bool {
        anywhere(self.target, fault)
    }

    /// Whether a correct server may find its own state wrong, since a fault may damage its files or take them back in time. Nobody knows
    /// what was done earlier to a cluster that already runs.
    pub(crate) fn excuses_alarms(&self) -> bool {
        let mut faults = self.entries.iter().copied().chain(self.guided_faults());
        let undoes = |it: &FaultRole| matches!(it, FaultRole::DiskLoss | FaultRole::Rewind);
        self.placement.is_attached()
            || faults.any(|it| {
                let facts = it.facts();
                facts.is_harsh
                    || facts.breaks_promises
                    || facts.needs_strict_disks
                    || it.name() == TORN_WRITES
                    || fault::roles(it).iter().any(undoes)
                    || self.is_unpromised(it.name())
            })
    }

    /// The entries with a shape that the faults of the run must keep within.
    pub(crate) fn exclusions(&self) -> Vec<Exclusion> {
        let all = exclusions(self.target, self.nodes.len());
        all.filter(|it| !self.despite.contains(&it.entry)).collect()
    }

    /// Whether the run would skip this shape of the fault with this name.
    pub(crate) fn rules_out(&self, name: &str, shape: &str) -> bool {
        fault::find(name).is_some_and(|fault| self.exclusions().iter().any(|it| it.rules_out(fault, shape)))
    }

    /// A user who names a shape gets it. The plan records that, since hunts and shrinking name all shapes that they have drawn.
    pub(super) fn allow_named_shapes(mut self) -> Plan {
        let asked = self.nemesis.iter().map(|it| named(it));
        let asked = Vec::from_iter(asked.filter_map(|(name, shape)| fault::find(name).zip(shape)));
        let mut lifted = self.exclusions();
        lifted.retain(|it| asked.iter().any(|&(fault, shape)| it.rules_out(fault, shape)));
        self.options.despite.extend(lifted.into_iter().map(|it| it.entry));
        self
    }

    pub(crate) fn is_unpromised_at(&self, fault: &str, node: usize) -> bool {
        for_role(self.target, fault, self.target.facts().role(node).name)
    }

    /// Whether the node need not survive a kill, and the user has not asked for one all the same.
    pub(crate) fn must_not_kill(&self, node: usize) -> bool {
        let own = self.target.facts().role(node).name;
        let may_hit = |shape: &str| match self.nodes.iter().position(|it| it == shape) {
            Some(victim) => victim == node,
            None => fault::split_role(shape).1.is_none_or(|role| role == own),
        };
        let mut asked = self.nemesis.iter().map(|it| named(it));
        self.is_unpromised_at(KILL, node)
            && !asked.any(|(name, shape)| name == KILL && shape.is_none_or(may_hit))
    }
}

#[cfg(test)]
mod tests {
    use crate::plan::tests::Definition;

    #[test]
    fn a_shape_is_drawn_only_if_it_is_named() {
        let store = Definition::with("[run]\nwithout_faults = ['kill:majority', 'partition:bridge']");
        for asked in ["hard", "kill,stop,partition"] {
            let plan = store.asked(&format!("--nodes 5 --nemesis {asked}")).unwrap();
            let has = |name: &str, shape: &str| {
                let kinds = plan.kinds().unwrap();
                kinds
                    .iter()
                    .any(|it| it.name == name && it.shapes.iter().any(|it| it == shape))
            };
            assert!(has("kill", "minority") && has("stop", "one") && has("partition", "halves"));
            assert!(!has("kill", "all") && !has("stop", "majority") && !has("partition", "bridge"));
            assert!(!plan.is_unpromised("kill") && plan.exclusions().len() == 2);
        }
        let named = store.asked("--nodes 5 --nemesis kill:all").unwrap();
        let stored = super::Plan::of(named.to_request()).unwrap();
        assert!(!stored.rules_out("kill", "all") && stored.rules_out("partition", "bridge"));
        let error = Definition::with("[run]\nwithout_faults = ['kill:most']")
            .asked("")
            .unwrap_err();
        assert!(
            error.to_string().contains("unknown shape of `kill` `most`"),
            "{error}"
        );
    }
}
