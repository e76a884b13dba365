//! A cluster that already runs (`--attach`). Partita knows only the client address of each node.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use partita_nemesis::Cluster;
use partita_nemesis::sandbox::Sandbox;
use partita_targets::{BoxFuture, Options, Program, Target};

use super::{Deployment, Launcher};
use crate::plan::Plan;

pub(super) struct Attached;

impl Deployment for Attached {
    fn is_shared(&self) -> bool {
        true
    }

    fn program(&self, _: &dyn Target, _: &Options) -> Result<Program, String> {
        Ok(Program {
            path: PathBuf::new(),
            version: "unknown, because the cluster already ran".to_owned(),
        })
    }

    fn connect<'a>(
        &self,
        plan: &'a Plan,
        sandbox: &'a Sandbox,
        directory: &'a Path,
    ) -> BoxFuture<'a, anyhow::Result<Arc<Cluster>>> {
        let nodes: Vec<_> = plan
            .attach
            .iter()
            .map(|it| (it.node.clone(), it.address))
            .collect();
        Box::pin(async move { Ok(Cluster::attach(sandbox, &nodes, directory)?) })
    }

    fn start_node(&self, _: &Cluster, launcher: &Launcher, node: usize) -> anyhow::Result<()> {
        launcher
            .target
            .attach(&launcher.nodes[node], &launcher.data(node));
        Ok(())
    }

    fn not_ready(&self, _: &Cluster, _: &dyn Target, why: &str) -> String {
        format!("the cluster that already runs is not ready: {why}")
    }

    /// The cluster may still hold what earlier runs wrote.
    fn key_prefix(&self) -> String {
        format!(
            "partita-{:x}-",
            UNIX_EPOCH.elapsed().unwrap_or_default().as_micros()
        )
    }

    fn sees_processes(&self) -> bool {
        false
    }

    fn log(&self, _: &Cluster, _: usize) -> Option<PathBuf> {
        None
    }
}
