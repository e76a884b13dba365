//! The option `--hosts`: the machines of the nodes, and the faults that they allow.

use anyhow::bail;
use partita_nemesis::hosts::{self, Host};
use partita_targets::Target;

use super::{ON_THIS_MACHINE, Placement, Plan, RunRequest};
use crate::os::own_executable;
use crate::verdict::failure::Failure;

/// Where the nodes are that Partita starts.
///
/// # Errors
/// When the target or another option does not go with other machines.
pub(super) fn placement(options: &RunRequest, target: &dyn Target) -> anyhow::Result<Placement> {
    if options.hosts.is_empty() {
        return Ok(Placement::Local);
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
    Ok(Placement::Hosts {
        destinations: options.hosts.clone(),
        agents: Vec::new(),
    })
}

impl Plan {
    /// Starts the agents on the hosts, if there are any. They say which faults are possible there.
    pub(super) fn with_agents(mut self) -> Result<Plan, Failure> {
        if !self.placement.hosts().is_empty() {
            // A mistake in the faults is reported before any machine is asked.
            self.redrawn()
                .and_then(|_| self.check_faults())
                .map_err(Failure::Usage)?;
        }
        if let Placement::Hosts { destinations, agents } = &mut self.placement {
            let connected = hosts::connect(
                destinations,
                &self.nodes,
                &own_executable::path()?,
                self.options.tcp,
            );
            *agents = connected.map_err(anyhow::Error::msg)?;
        }
        Ok(self)
    }

    /// The plan with only the faults that its hosts allow, for a process whose runs start agents of their own.
    pub(crate) fn with_possible_faults(self) -> Result<Plan, Failure> {
        let plan = self.with_agents()?;
        if let Placement::Hosts { agents, .. } = &plan.placement {
            agents.iter().for_each(Host::release);
        }
        plan.draw(ON_THIS_MACHINE).map_err(Failure::Usage)
    }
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
