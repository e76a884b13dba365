//! Where the nodes of a run come from: Partita [starts](started) them, or it [attaches](attached) to a cluster that already
//! runs.

mod attached;
mod check_possible;
mod find_programs;
mod started;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use partita_nemesis::Cluster;
use partita_nemesis::sandbox::Sandbox;
use partita_targets::{BoxFuture, Options, Program, Target};

use self::attached::Attached;
pub(crate) use self::check_possible::check_possible;
use self::started::Started;
use super::cluster_operator::Launcher;
use super::program_fingerprints::Programs;
use crate::plan::{Placement, Plan};

/// One way to get at the nodes of a cluster.
pub(crate) trait Deployment {
    /// The program that the nodes run.
    fn program(&self, target: &dyn Target, options: &Options) -> Result<Program, String>;

    /// Brings up the hosts and the network.
    fn connect<'a>(
        &self,
        plan: &'a Plan,
        programs: &'a Programs,
        sandbox: &'a Sandbox,
        directory: &'a Path,
    ) -> BoxFuture<'a, anyhow::Result<Arc<Cluster>>>;

    /// Makes a node run, without waiting until it is ready.
    fn start_node(&self, cluster: &Cluster, launcher: &Launcher, node: usize) -> anyhow::Result<()>;

    /// The error message for a cluster that did not become ready.
    fn not_ready(&self, cluster: &Cluster, target: &dyn Target, why: &str) -> String;

    /// A prefix for the names of this run's keys and clients, so that each key starts empty.
    fn key_prefix(&self) -> String;

    /// Whether Partita sees the nodes' processes, and so knows when one exits.
    fn sees_processes(&self) -> bool;

    /// A node's log, if it is within reach.
    fn log(&self, cluster: &Cluster, node: usize) -> Option<PathBuf>;
}

/// The deployment that a plan asks for.
pub(crate) fn of(plan: &Plan) -> &'static dyn Deployment {
    match plan.placement {
        Placement::Local => &Started::Here,
        Placement::Hosts { .. } => &Started::OnHosts,
        Placement::Containers(_) | Placement::Addresses(_) => &Attached,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::asked;

    #[test]
    fn an_attached_cluster_needs_no_program_and_gets_keys_of_its_own() {
        let missing = Options {
            binary: Some("/nowhere/etcd".into()),
            ..Options::default()
        };
        for (line, is_attached) in [("etcd", false), ("etcd --attach n1=127.0.0.1:2379", true)] {
            let plan = asked(line).unwrap();
            let deployment = of(&plan);
            assert_eq!(deployment.program(plan.target, &missing).is_ok(), is_attached);
            assert_eq!(deployment.key_prefix().starts_with("partita-"), is_attached);
        }
    }
}
