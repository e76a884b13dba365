//! Gives the nodes their trace, and follows it so that a run can end at a broken invariant. The verdict reads the file anew.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use partita_consensus::Checker;
use partita_nemesis::Cluster;
use partita_reports::run::TRACE_FILE;

use crate::plan::{Load, Plan};

const PERIOD: Duration = Duration::from_millis(100);
/// So many lines are read before the faults get a turn.
const LINES_AT_ONCE: usize = 200;

/// The file, if the run has one. Only a file that all nodes share orders their events, and a test case would begin a new cluster.
pub(crate) fn path(plan: &Plan, run: &Path) -> Option<PathBuf> {
    let facts = plan.target.facts();
    (facts.writes_trace && facts.image.is_none() && plan.placement.is_local() && plan.load() == Load::Clients)
        .then(|| run.join(TRACE_FILE))
}

pub(crate) fn begin(plan: &Plan, run: &Path, cluster: &Cluster) -> anyhow::Result<()> {
    path(plan, run).map_or(Ok(()), |it| {
        cluster.begin_trace(&it).context("can't create the trace")
    })
}

/// Ends with `Ok` when an invariant is broken.
pub(crate) async fn broken(path: PathBuf) -> io::Result<()> {
    let (mut file, mut checker, mut line) =
        (BufReader::new(File::open(path)?), Checker::default(), Vec::new());
    while checker.report().violations.is_empty() {
        tokio::task::yield_now().await;
        for _ in 0..LINES_AT_ONCE {
            file.read_until(b'\n', &mut line)?;
            if !line.ends_with(b"\n") {
                tokio::time::sleep(PERIOD).await;
                break;
            }
            checker.line(&line);
            line.clear();
        }
    }
    Ok(())
}
