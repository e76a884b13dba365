//! The number and names of the nodes, and the options for nodes whose messages Partita carries.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use partita_nemesis::check_names;
use partita_targets::{LatencyDistribution, Options, Role, Target};

use super::kind::Clock;
use super::{AttachedNode, OptionError, Placement, Plan, Problem, RunRequest, node_names};
use crate::os::own_executable;
use crate::registry::consistency::Consistency;

/// A larger cluster of servers is surely a mistake.
const SERVERS_MAX: usize = 9;
/// The most nodes of an application: as many as a network of namespaces takes.
const PROGRAMS_MAX: usize = 30;
/// The most nodes whose messages Partita carries. A partition names every link that it cuts.
const RELAYED_MAX: usize = 100;
/// A longer latency is surely a mistake: an hour.
const LATENCY_MS_MAX: u64 = 3_600_000;

/// Names the nodes, and checks the options about them.
///
/// # Errors
/// When there are too many, a name can't be used, or an option is not for this target.
pub(super) fn settle(
    options: &mut RunRequest,
    target: &dyn Target,
    placement: &Placement,
) -> anyhow::Result<Vec<String>> {
    let for_relayed = [
        ("--node-names", !options.node_names.is_empty()),
        ("--node-arg", !options.node_args.is_empty()),
        ("--latency", options.latency_ms > 0),
        (
            "--latency-dist",
            options.latency_dist != LatencyDistribution::default(),
        ),
    ];
    let is_relayed = target.facts().relays_messages;
    if let Some((option, _)) = for_relayed.iter().find(|(_, given)| *given && !is_relayed) {
        bail!(
            "`{option}` is for Maelstrom's nodes, not for `{}`: leave it out",
            target.name()
        );
    }
    if options.latency_ms > LATENCY_MS_MAX {
        bail!("--latency is out of range: at most 1h");
    }
    let nodes = match &options.nodes {
        _ if !options.node_names.is_empty() => std::mem::take(&mut options.node_names),
        Some(nodes) if !nodes.is_empty() => nodes.clone(),
        _ => usual(target, placement),
    };
    let (count, most) = (nodes.len(), if is_relayed { RELAYED_MAX } else { SERVERS_MAX });
    let is_named = !target.facts().node_names.is_empty();
    ensure!(
        target.facts().node_names.len() <= PROGRAMS_MAX,
        "the roles of an application can have {PROGRAMS_MAX} nodes in all"
    );
    if count > most && !is_named {
        let problem = Problem::TooMany { count, most };
        bail!(OptionError {
            option: "nodes",
            problem
        });
    }
    let sizes = Role::sizes(target.facts().roles);
    if !sizes.contains(&count) {
        let how = if sizes.start() == sizes.end() {
            "exactly"
        } else {
            "at least"
        };
        let (name, least) = (target.name(), sizes.start());
        bail!("the roles of `{name}` need {how} {least} nodes, not {count}: change --nodes");
    }
    let least = target.facts().least_nodes;
    // Of a cluster that already runs, the user may name only some nodes.
    ensure!(
        count >= least || placement.is_attached(),
        "`{}` needs at least {least} nodes, not {count}: change --nodes",
        target.name()
    );
    let named = target.facts().node_names.to_vec();
    if !named.is_empty() {
        check_names(&named).context("the nodes of an application are named after their roles")?;
        ensure!(
            nodes == named || nodes == node_names(count),
            "the nodes must be {}",
            named.join(", ")
        );
        return Ok(named);
    }
    if is_relayed {
        check_names(&nodes)?;
        if let Some(name) = nodes.iter().find(|name| partita_targets::is_reserved_name(name)) {
            bail!("`{name}` is the name of a client or a service: give the node another");
        }
    } else if !placement.is_attached() && nodes != node_names(count) {
        bail!("the nodes must be {}", node_names(count).join(", "));
    }
    Ok(nodes)
}

/// The nodes that Partita starts unless others are asked for: one on each host, or the target's usual number.
pub(super) fn usual(target: &dyn Target, placement: &Placement) -> Vec<String> {
    node_names(match placement {
        Placement::Hosts { destinations, .. } => destinations.len(),
        _ => target.facts().usual_nodes,
    })
}

impl Plan {
    /// What the target learns about the run in this directory.
    pub(crate) fn target_options(&self, directory: &Path) -> Options {
        let hosts = self.attach.iter().filter_map(|it| match it {
            AttachedNode::Address { node, host, .. } => Some((node.clone(), host.clone()?)),
            _ => None,
        });
        Options {
            own_program: own_executable::path().unwrap_or_default(),
            binary: self.binary.clone(),
            defect: self.defect.map(|defect| defect.name.to_owned()),
            snapshot_entries: self.snapshot_entries,
            lease_reads: self.lease_reads,
            steps: None,
            isolation: self.isolation.map(str::to_owned),
            seed: self.seed,
            workload: self.workload.name(),
            object: self.workload.object(),
            topology: self.topology.clone(),
            directory: directory.to_owned(),
            shared: directory.join("shared"),
            hosts: hosts.collect(),
            has_twins: self.has_twins(),
            node_arguments: self.node_args.clone(),
            latency: Duration::from_millis(self.latency_ms),
            latency_distribution: self.latency_dist,
            virtual_time: self.clock() == Clock::Paused,
            is_built: self.clock() == Clock::Supervised && self.target.facts().stages.is_some(),
            changes_members: self.changes_members(),
            binds_clients: self.binds_clients(),
        }
    }

    /// Whether a client keeps to one node. Sequential consistency allows a node to lag, so one that moved would see time go back.
    /// Other clients than those of a definition's calls choose their nodes themselves.
    pub(crate) fn binds_clients(&self) -> bool {
        let facts = self.target.facts();
        let is_sequential =
            self.consistency == Some(Consistency::Object(partita_checker::ObjectLevel::Sequential));
        is_sequential && facts.definition.is_some() && !facts.has_client_program
    }

    /// The indexes of the nodes that clients are dealt to.
    pub(crate) fn homes(&self) -> Vec<usize> {
        let serves = |&node: &usize| self.target.facts().role(node).serves_clients;
        (0..self.nodes.len()).filter(serves).collect()
    }

    pub(crate) fn home_names(&self) -> Vec<String> {
        self.homes()
            .into_iter()
            .map(|node| self.nodes[node].clone())
            .collect()
    }

    /// Whether a node is to get a twin. Whether a correct protocol survives that depends on the number of nodes.
    pub(crate) fn has_twins(&self) -> bool {
        let planned = self.planned().map(|(fault, _)| fault);
        planned
            .chain(self.asked_by_name())
            .any(|fault| fault.facts().runs_twins)
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{Definition, asked, refused};
    use super::*;

    #[test]
    fn names_arguments_and_latency_survive_the_file_and_the_command_line() {
        for given in [
            "--node-names n0,db-1 --node-arg a,b --node-arg --fast --latency 100ms --latency-dist uniform",
            "--nodes 100",
        ] {
            let plan = asked(&format!("maelstrom {given} --nemesis none")).unwrap();
            let stored = RunRequest::parse_file(&toml::to_string(&plan).unwrap()).unwrap();
            assert_eq!(Plan::of(stored).unwrap(), plan);
            let command = plan.command(Path::new("plan.toml")).replace('\'', "");
            assert_eq!(
                command,
                format!("partita run maelstrom {given} --nemesis none --seed 7")
            );
        }
    }

    #[test]
    fn a_definition_has_at_least_the_nodes_that_it_states() {
        let text = "node.command = 'db'\ncluster.least_nodes = 7\nordered-map = { put = { post = '/{key}/{value}' }, scan.get = '/' }";
        let store = Definition::new(text);
        assert_eq!(store.asked("").unwrap().nodes.len(), 7);
        let error = refused(&format!("{} --nodes 6", store.path()));
        assert!(error.contains("needs at least 7 nodes, not 6"), "{error}");
    }

    #[test]
    fn what_can_not_be_a_cluster_is_refused() {
        for (given, why) in [
            ("maelstrom --nodes 101", "--nodes 101 is out of range: 1 to 100"),
            (
                "maelstrom --node-names n0,../n1",
                "`../n1` is not a valid node name",
            ),
            ("maelstrom --node-names a,a", "`a` is there twice"),
            (
                "maelstrom --node-names a,c1",
                "`c1` is the name of a client or a service",
            ),
            (
                "maelstrom --node-names lin-kv",
                "is the name of a client or a service",
            ),
            ("maelstrom --node-names a --nodes 1", "cannot be used with"),
            ("maelstrom --latency 2h", "--latency is out of range"),
            (
                "raft --latency 1s",
                "`--latency` is for Maelstrom's nodes, not for `raft`",
            ),
        ] {
            let error = refused(given);
            assert!(error.contains(why), "{given}: {error}");
        }
    }
}
