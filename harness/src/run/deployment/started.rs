//! A cluster that Partita starts on this machine, with empty nodes.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use partita_nemesis::Cluster;
use partita_nemesis::sandbox::Sandbox;
use partita_targets::{BoxFuture, Options, Program, Start, Target};

use super::{Deployment, Launcher};
use crate::plan::Plan;
use crate::run::node_warnings;

/// How many lines of each node's log are shown when the cluster does not start.
const TAIL_LINES: usize = 15;

pub(super) struct Started;

impl Deployment for Started {
    fn is_shared(&self) -> bool {
        false
    }

    fn program(&self, target: &dyn Target, options: &Options) -> Result<Program, String> {
        target.locate(options)
    }

    fn connect<'a>(
        &self,
        plan: &'a Plan,
        sandbox: &'a Sandbox,
        directory: &'a Path,
    ) -> BoxFuture<'a, anyhow::Result<Arc<Cluster>>> {
        Box::pin(async move {
            Ok(match plan.target.relays_messages() {
                true => Cluster::relayed(sandbox, &plan.nodes, directory)?,
                false => Cluster::start_network(sandbox, &plan.nodes, directory).await?,
            })
        })
    }

    fn start_node(&self, cluster: &Cluster, launcher: &Launcher, node: usize) -> anyhow::Result<()> {
        launcher.prepare(node)?;
        cluster.start(node, launcher.command(node, Start::Member)?)?;
        Ok(())
    }

    fn not_ready(&self, cluster: &Cluster, target: &dyn Target, why: &str) -> String {
        let tail = |node| {
            let (name, tail) = (cluster.name(node), cluster.log_tail(node, TAIL_LINES));
            format!("--- the end of {name}'s log\n{tail}")
        };
        let tails = Vec::from_iter((0..cluster.len()).map(tail)).join("\n");
        let remarks = node_warnings::of_failed_start(cluster, target);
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
