//! Lets virtual time pass while a cluster is tested.

use std::sync::Arc;

use anyhow::{Context, anyhow};
use partita_nemesis::Cluster;
use tokio::task::JoinSet;

use super::setup::RunContext;

/// Runs the nodes during `test`, if the run is in virtual time. Afterwards the runtime's clock is a real one, for the checkers.
pub(super) async fn during<T>(
    run: &RunContext<'_>,
    cluster: &Arc<Cluster>,
    test: impl Future<Output = anyhow::Result<Option<T>>>,
) -> anyhow::Result<Option<T>> {
    if !run.plan.virtual_time {
        return test.await;
    }
    let (mut passing, cluster) = (JoinSet::new(), Arc::clone(cluster));
    passing.spawn(async move { cluster.pass_time(|_| true).await });
    let tested = tokio::select! {
        biased;
        Some(stopped) = passing.join_next() => match stopped.context("virtual time panicked") {
            Ok(stopped) => stopped.map(|()| None).map_err(|why| anyhow!(why)),
            Err(error) => Err(error),
        },
        tested = test => tested,
    };
    passing.shutdown().await;
    tokio::time::resume();
    tested
}
