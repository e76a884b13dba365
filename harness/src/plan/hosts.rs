//! The option `--hosts`: the machines of the nodes, and the faults that they allow.

use std::sync::OnceLock;

use anyhow::bail;
use partita_nemesis::fault::Fault;
use partita_nemesis::hosts::{self, Host};
use partita_targets::Target;

use super::{Options, Plan, node_names};
use crate::failure::Failure;
use crate::own_executable;

/// A plan is drawn many times, also in the sandbox, from where no machine can be asked.
static CONNECTED: OnceLock<Vec<Host>> = OnceLock::new();

/// Gives each host a node, unless their number was given.
///
/// # Errors
/// When the target or another option does not go with other machines.
pub(super) fn settle(options: &mut Options, target: &dyn Target) -> anyhow::Result<()> {
    if options.hosts.is_empty() {
        return Ok(());
    }
    if options
        .hosts
        .iter()
        .any(|host| host.is_empty() || host.starts_with('-'))
    {
        bail!("--hosts: expected destinations of ssh, as in db1,tester@db2");
    }
    if target.facts().relays_messages || target.facts().image.is_some() {
        bail!(
            "the nodes of `{}` run only on this machine: leave out --hosts",
            target.name()
        );
    }
    if !["auto", "switch"].contains(&options.network.as_str()) {
        bail!("other machines are joined by the switch: leave out --network");
    }
    if options.nodes.is_empty() {
        options.nodes = node_names(options.hosts.len());
    }
    Ok(())
}

/// Makes a plan. If it has hosts, this starts their agents, and makes it again with the faults that all of them allow.
pub(crate) fn plan_with_agents(make: impl Fn() -> anyhow::Result<Plan>) -> Result<Plan, Failure> {
    let plan = make().map_err(Failure::Usage)?;
    if plan.hosts.is_empty() {
        return Ok(plan);
    }
    let connected = hosts::connect(&plan.hosts, &plan.nodes, &own_executable::path()?, plan.tcp);
    let connected = connected.map_err(anyhow::Error::msg)?;
    CONNECTED.get_or_init(|| connected);
    make().map_err(Failure::Usage)
}

/// The host of each node.
pub(crate) fn connected() -> &'static [Host] {
    CONNECTED.get().map_or(&[], Vec::as_slice)
}

/// Why a host can't have a fault. A process that only starts runs need not ask them.
pub(super) fn obstacle(fault: &dyn Fault) -> Option<String> {
    // The clients are on this machine.
    let here = fault
        .facts()
        .needs_connections
        .then(|| fault.impossible())
        .flatten();
    here.or_else(|| connected().iter().find_map(|host| host.why_not(fault.name())))
}

#[cfg(test)]
mod tests {
    use super::super::tests::{asked, refused};

    #[test]
    fn each_host_gets_a_node_and_the_command_names_them() {
        for (given, nodes) in [("--hosts a,me@b,c", 3), ("--hosts a,b --nodes 5", 5)] {
            let plan = asked(&format!("etcd {given}")).unwrap();
            assert_eq!(plan.nodes.len(), nodes);
            assert_eq!(
                plan.command("plan.toml".as_ref()),
                format!("partita run etcd {given} --seed 7")
            );
        }
        for (given, why) in [
            ("etcd --hosts=-oProxyCommand=x", "expected destinations of ssh"),
            ("etcd --hosts a --network proxy", "leave out --network"),
            (
                "etcd --hosts a --attach n1=127.0.0.1:1",
                "`--hosts` is for clusters that Partita starts",
            ),
            ("raft --hosts a --invariants", "leave out --invariants"),
            ("maelstrom --hosts a", "run only on this machine"),
        ] {
            assert!(refused(given).contains(why), "{given}");
        }
    }
}
