//! The option `--attach`: the nodes of a cluster that already runs, and which other options go with it.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{anyhow, bail};
use partita_nemesis::check_names;
use partita_nemesis::containers::{Access, Cli, Name};
use partita_targets::Target;

use super::attach_syntax::AttachedNode;
use super::{Placement, Plan, RunRequest, nemesis_syntax};

impl Plan {
    /// Fixes the context, so that later runs of this plan hit the same containers even if the user has switched to another.
    pub(super) fn pin_context(&mut self) {
        if let (None, [(_, name), ..]) = (&self.context, self.placement.containers()) {
            self.options.context = Cli::current_context(name.engine());
        }
    }

    /// Says so if links between containers are cut for long. TCP may then stay silent for as long again, and we can't shorten that.
    pub(crate) fn long_cut_of_containers(&self) -> Option<String> {
        let cuts = self.planned().filter(|(fault, _)| {
            self.placement.has_containers() && fault.facts().on_containers == Some(Access::Network)
        });
        let longest = cuts
            .map(|(_, planned)| Duration::from_millis(planned.for_ms))
            .max()?;
        (2 * longest > self.target.facts().recovery_limit).then(|| {
            format!(
                "after a fault of {} s, TCP in containers may wait for as long again",
                longest.as_secs()
            )
        })
    }

    /// What its faults need of containers.
    pub(crate) fn container_access(&self) -> BTreeSet<Access> {
        self.planned()
            .filter_map(|(fault, _)| fault.facts().on_containers)
            .collect()
    }
}

/// Takes over the nodes of a cluster that already runs, if the options or the definition name one.
///
/// # Errors
/// When the target or another option does not go with that.
pub(super) fn settle(options: &mut RunRequest, target: &dyn Target) -> anyhow::Result<Option<Placement>> {
    if options.attach.is_empty() {
        options.attach = defined(target);
    }
    select(&mut options.attach, options.context.as_deref())?;
    let (mut containers, mut addresses) = (Vec::new(), Vec::new());
    for attached in options.attach.iter().cloned() {
        match attached {
            AttachedNode::Container(node, name) => containers.push((node, name)),
            AttachedNode::Address { node, address, .. } => addresses.push((node, address)),
            AttachedNode::Selector(_) => {}
        }
    }
    let engines = BTreeSet::from_iter(containers.iter().map(|(_, name)| name.engine()));
    match containers.len() {
        0 if options.agent_image.is_some() || options.context.is_some() => {
            bail!("--agent-image and --context are for nodes that are attached as containers: leave them out")
        }
        containers if containers != 0 && containers != options.attach.len() || engines.len() > 1 => {
            bail!("attach all nodes as containers of one engine, or all by their addresses")
        }
        // The cluster would pull the default from a public registry, and run it with privileges.
        _ if engines.contains("kubectl") && options.agent_image.is_none() => {
            bail!(
                "pods need --agent-image: an image of this Partita that the cluster can pull (docs/systems/elsewhere.md)"
            )
        }
        _ if options.attach.is_empty() => return Ok(None),
        _ => {}
    }
    if !target.facts().can_be_attached {
        bail!(
            "target `{}` can't be tested on a cluster that already runs; leave out --attach, so that Partita starts its nodes",
            target.name()
        );
    }
    let for_own_clusters = [
        ("--hosts", !options.hosts.is_empty()),
        ("--binary", options.binary.is_some()),
        ("--binary-b", options.binary_b.is_some()),
        ("--defect", options.defect.is_some()),
        ("--network", options.network != RunRequest::default().network),
        ("--tcp", options.tcp != RunRequest::default().tcp),
    ];
    if let Some((option, _)) = for_own_clusters.iter().find(|(_, given)| *given) {
        bail!("`{option}` is for clusters that Partita starts, and this one already runs: leave it out");
    }
    let nodes: Vec<String> = options
        .attach
        .iter()
        .map(|attached| attached.node().to_owned())
        .collect();
    check_names(&nodes)?;
    options.nodes = Some(nodes);
    // It is the default, and what is not ours gets only faults that were named.
    options.nemesis.retain(|asked| asked != nemesis_syntax::DEFAULT);
    Ok(Some(match containers.is_empty() {
        true => Placement::Addresses(addresses),
        false => Placement::Containers(containers),
    }))
}

/// The nodes that the target's definition attaches.
pub(super) fn defined(target: &dyn Target) -> Vec<AttachedNode> {
    let defined = target.facts().attached.iter().cloned();
    defined
        .map(|(node, address)| AttachedNode::Address {
            node,
            address,
            host: None,
        })
        .collect()
}

/// Replaces each selector by the containers that it finds, which are named by their positions.
fn select(attached: &mut Vec<AttachedNode>, context: Option<&str>) -> anyhow::Result<()> {
    for given in std::mem::take(attached) {
        let AttachedNode::Selector(text) = &given else {
            attached.push(given);
            continue;
        };
        for name in Name::select(text, context).map_err(|why| anyhow!("--attach {text}: {why}"))? {
            attached.push(AttachedNode::Container(format!("n{}", attached.len() + 1), name));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::tests::{asked, read_back, refused};
    use super::*;

    const THREE: &str = "etcd --attach n1=127.0.0.1:2379,db-2=127.0.0.1:2479,n3=[::1]:2579";

    #[test]
    fn a_cluster_that_already_runs_is_known_by_its_addresses_and_broken_by_nothing() {
        let plan = asked(THREE).unwrap();
        assert_eq!(plan.nodes, ["n1", "db-2", "n3"]);
        assert!(plan.faults.is_empty() && plan.nemesis.is_empty() && plan.left_out.is_empty());
        let text = read_back(&plan);
        assert!(text.contains("\"db-2=127.0.0.1:2479\""), "{text}");
        let command = plan.command(std::path::Path::new("plan.toml"));
        assert_eq!(
            command,
            "partita run etcd --attach 'n1=127.0.0.1:2379,db-2=127.0.0.1:2479,n3=[::1]:2579' --seed 7"
        );
    }

    #[test]
    fn a_host_name_is_looked_up_and_kept() {
        let plan = asked("etcd --attach n1=localhost:2379").unwrap();
        assert!(
            matches!(plan.attach[0], AttachedNode::Address { address, .. } if address.ip().is_loopback())
        );
        assert_eq!(plan.target_options("run".as_ref()).hosts["n1"], "localhost");
        assert!(toml::to_string(&plan).unwrap().contains("\"n1=localhost:2379\""));
    }

    #[test]
    fn containers_get_only_faults_that_are_named_and_possible_on_them() {
        let line =
            "etcd --attach n1=pod:db/a,n2=pod:db/b:2379,n3=pod:db/c --context lab --agent-image lab/partita";
        assert!(asked(line).unwrap().faults.is_empty());
        let plan = asked(&format!("{line} --nemesis hard")).unwrap();
        assert!(
            plan.left_out["power-cut"].to_string().contains("did not start")
                && !plan.left_out.contains_key("loss")
        );
        read_back(&plan);
        assert_eq!(
            plan.command(std::path::Path::new("plan.toml")),
            "partita run etcd --attach n1=pod:db/a,n2=pod:db/b:2379,n3=pod:db/c --agent-image lab/partita \
             --context lab --nemesis hard --seed 7"
        );
        assert!(refused("etcd --attach n1=pod:db/a").contains("pods need --agent-image"));
        assert!(refused(&format!("{line} --nemesis clock-jump")).contains("is not possible here"));
        assert!(
            refused(&format!("{line} --attach n4=127.0.0.1:1")).contains("attach all nodes as containers")
        );
        assert!(
            refused("etcd --agent-image partita").contains("are for nodes that are attached as containers")
        );
    }

    #[test]
    fn what_needs_a_cluster_of_ours_is_refused() {
        for (more, why) in [
            (
                "--nemesis kill",
                "fault `kill` is not possible here: the cluster already runs, and Partita breaks it only",
            ),
            (
                "--nemesis membership",
                "fault `membership` is not possible here: the cluster already runs",
            ),
            (
                "--nemesis all",
                "no fault of `all` is possible here; bit-rot: the cluster already runs",
            ),
            (
                "--binary /usr/bin/etcd",
                "`--binary` is for clusters that Partita starts",
            ),
            (
                "--network proxy",
                "`--network` is for clusters that Partita starts",
            ),
            ("--nodes 4", "cannot be used with"),
        ] {
            let error = refused(&format!("{THREE} {more}"));
            assert!(error.contains(why), "{more}: {error}");
        }
        assert!(refused("nats --attach n1=127.0.0.1:4222").contains("target `nats` can't be tested"));
        assert!(refused("etcd --attach n1=localhost").contains("expected a host and a port"));
        assert!(refused("etcd --attach ../n1=127.0.0.1:2379").contains("not a valid node name"));
    }
}
