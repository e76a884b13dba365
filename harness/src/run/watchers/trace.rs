//! Gives the nodes their trace.

use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_nemesis::Cluster;
use partita_stored_run::RunFile;

use crate::plan::{Load, Plan};

/// The file, if the run has one. Only a file that all nodes share orders their events, and a test case would begin a new cluster.
pub(crate) fn path(plan: &Plan, run: &Path) -> Option<PathBuf> {
    let facts = plan.target.facts();
    (plan.expects_trace()
        && facts.image.is_none()
        && plan.placement.is_local()
        && plan.load() == Load::Clients)
        .then(|| RunFile::Trace.of(run))
}

pub(crate) fn begin(plan: &Plan, run: &Path, cluster: &Cluster) -> anyhow::Result<()> {
    path(plan, run).map_or(Ok(()), |it| {
        cluster.begin_trace(&it).context("can't create the trace")
    })
}
