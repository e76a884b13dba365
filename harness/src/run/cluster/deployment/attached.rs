//! A cluster that already runs (`--attach`). Partita knows only the client address of each node, or its container.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::{anyhow, bail};
use partita_nemesis::Cluster;
use partita_nemesis::sandbox::Sandbox;
use partita_targets::{BoxFuture, Options, Program, Target};

use super::{Deployment, Launcher, Programs};
use crate::plan::{Placement, Plan};

/// What `docker build -t partita .` makes.
const AGENT_IMAGE: &str = "partita";
const POLL: Duration = Duration::from_millis(20);

pub(super) struct Attached;

impl Deployment for Attached {
    fn program(&self, _: &dyn Target, _: &Options) -> Result<Program, String> {
        Ok(Program {
            path: PathBuf::new(),
            version: "unknown, because the cluster already ran".to_owned(),
        })
    }

    fn connect<'a>(
        &self,
        plan: &'a Plan,
        programs: &'a Programs,
        sandbox: &'a Sandbox,
        directory: &'a Path,
    ) -> BoxFuture<'a, anyhow::Result<Arc<Cluster>>> {
        Box::pin(async move {
            if let Placement::Addresses(addresses) = &plan.placement {
                return Ok(Cluster::attach(sandbox, addresses, directory)?);
            }
            let image = plan.agent_image.as_deref().unwrap_or(AGENT_IMAGE);
            let access = plan.container_access();
            let cluster =
                Cluster::attach_containers(sandbox, &programs.containers, directory, image, &access)
                    .await
                    .map_err(|error| anyhow!("{error}"))?;
            wait_for_ports(&cluster, plan.target, programs).await?;
            Ok(cluster)
        })
    }

    fn start_node(&self, _: &Cluster, launcher: &Launcher, node: usize) -> anyhow::Result<()> {
        launcher
            .target
            .attach(&launcher.nodes[node], &launcher.data(node));
        Ok(())
    }

    fn not_ready(&self, _: &Cluster, _: &dyn Target, why: &str) -> String {
        format!(
            "the cluster that already runs is not ready: {why}; check that --attach names all nodes, and the ports of their clients"
        )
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

    fn log(&self, cluster: &Cluster, node: usize) -> Option<PathBuf> {
        Some(cluster.folder(node).join("node.log")).filter(|log| log.exists())
    }
}

/// Waits until each container has taken a connection. Later errors would name only the port that stands for it on this machine.
async fn wait_for_ports(cluster: &Cluster, target: &dyn Target, programs: &Programs) -> anyhow::Result<()> {
    let (began, limit) = (Instant::now(), target.facts().start_limit);
    // A role may serve no clients, so there the target says when a node is ready.
    while let Some(node) = cluster
        .container_never_reached()
        .filter(|_| target.facts().roles.is_empty())
    {
        let mut why = cluster.lost_agent();
        if why.is_none() && began.elapsed() >= limit {
            let (name, container) = &programs.containers[node];
            why = Some(format!(
                "{name} is not ready after {} s: {}",
                limit.as_secs(),
                container.wrong_port()
            ));
        }
        if let Some(why) = why {
            cluster.stop_all(Duration::ZERO).await;
            bail!(why);
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
