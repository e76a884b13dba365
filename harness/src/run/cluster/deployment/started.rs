//! A cluster that Partita starts with empty nodes, on this machine or on others.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::anyhow;
use partita_nemesis::Cluster;
use partita_nemesis::sandbox::Sandbox;
use partita_targets::{BoxFuture, Options, Program, Target};

use super::{Deployment, Launcher, Programs};
use crate::plan::{Placement, Plan};
use crate::run::cluster::first_data;
use crate::run::observe::node_diagnostics;

/// How many lines of each node's log are shown when the cluster does not start.
const TAIL_LINES: usize = 15;

#[derive(PartialEq)]
pub(super) enum Started {
    Here,
    OnHosts,
}

impl Deployment for Started {
    fn program(&self, target: &dyn Target, options: &Options) -> Result<Program, String> {
        target.locate(options)
    }

    fn connect<'a>(
        &self,
        plan: &'a Plan,
        programs: &'a Programs,
        sandbox: &'a Sandbox,
        directory: &'a Path,
    ) -> BoxFuture<'a, anyhow::Result<Arc<Cluster>>> {
        Box::pin(async move {
            Ok(match &plan.placement {
                Placement::Hosts { agents, .. } => {
                    let given = [
                        Some(&programs.options.own_program),
                        plan.binary.as_ref(),
                        plan.binary_b.as_ref(),
                    ];
                    let given = Vec::from_iter(given.into_iter().flatten().cloned());
                    Cluster::on_hosts(sandbox, &plan.nodes, directory, agents, &given).await?
                }
                _ if plan.target.facts().relays_messages => {
                    Cluster::relayed(sandbox, &plan.nodes, directory)?
                }
                _ => Cluster::start_network(sandbox, &plan.nodes, directory).await?,
            })
        })
    }

    fn start_node(&self, cluster: &Cluster, launcher: &Launcher, node: usize) -> anyhow::Result<()> {
        launcher.prepare(cluster, node)?;
        if launcher.keeps_first_data {
            first_data::keep(cluster)?;
        }
        let started = launcher.start(cluster, node);
        let image = launcher
            .target
            .facts()
            .image
            .map(|image| format!(", in the image `{image}`"));
        started
            .map(drop)
            .map_err(|error| anyhow!("{error}{}", image.unwrap_or_default()))
    }

    fn not_ready(&self, cluster: &Cluster, target: &dyn Target, why: &str) -> String {
        let tail = |node| {
            let (name, tail) = (cluster.name(node), cluster.log_tail(node, TAIL_LINES));
            format!("--- the end of {name}'s log\n{tail}")
        };
        let tails = Vec::from_iter((0..cluster.len()).map(tail)).join("\n");
        let mut remarks = node_diagnostics::of_failed_start(cluster, target);
        if *self == Started::OnHosts && !target.facts().is_ours {
            remarks.push_str("Only the files that a node's command names are copied to its host; install the rest there.\n");
        }
        format!("{} did not start: {why}\n{remarks}{tails}", target.name())
    }

    fn key_prefix(&self) -> String {
        String::new()
    }

    fn sees_processes(&self) -> bool {
        true
    }

    fn log(&self, cluster: &Cluster, node: usize) -> Option<PathBuf> {
        Some(cluster.folder(node).join("node.log"))
    }
}
