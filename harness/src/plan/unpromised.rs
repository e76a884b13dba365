//! What `without_faults` means. A run demands only what the system's makers promise.

use anyhow::{Context, bail};
use partita_nemesis::fault;
use partita_targets::Target;

use super::nemesis_syntax::named;
use super::{Plan, unknown};

const KILL: &str = "kill";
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

pub(super) fn check(target: &dyn Target) -> anyhow::Result<()> {
    let facts = target.facts();
    for entry in facts.run_defaults.without_faults {
        let has = format!("`without_faults` of `{}` has `{entry}`", target.name());
        let (name, role) = fault::split_role(entry);
        let fault = fault::find(if name == CRASHES { KILL } else { name });
        let fault = fault
            .with_context(|| format!("{has}, which is none of `partita list faults`, nor `{CRASHES}`"))?;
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
