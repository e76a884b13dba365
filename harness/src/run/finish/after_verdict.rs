//! The files that follow the verdict: the message diagram and the reports. The nodes' data is removed or shrunk.
//!
//! The verdict is already printed and written, so it stands whatever happens here: errors are only warnings.

use std::panic::resume_unwind;
use std::path::Path;

use anyhow::Context;
use partita_checker::Verdict;
use partita_history::History;
use partita_reports::Report;
use partita_stored_run::{RunFile, Summary};

use super::{message_diagram, used_files};
use crate::run::cluster::setup::RunContext;
use crate::run::directory;
use crate::run::directory::free_preallocated_space;
use crate::run::observe::phase_timings::PhaseTimer;

/// Prints a warning, if there is an error.
pub(crate) type Warn<'a> = &'a dyn Fn(anyhow::Result<()>);

/// Draws the last messages.
pub(super) fn draw(directory: &Path, summary: &Summary, history: &History) -> anyhow::Result<()> {
    match message_diagram::diagram(directory, summary, history).context("can't draw the messages")? {
        Some(diagram) => Ok(RunFile::Messages.write_json(directory, &diagram)?),
        None => Ok(()),
    }
}

/// Writes the reports while the nodes' data is tidied up. `report` times the former.
pub(super) fn write(
    context: &RunContext<'_>,
    run: &Report<'_>,
    report: Option<PhaseTimer>,
    keep_data: bool,
    warn: Warn<'_>,
) -> anyhow::Result<()> {
    let times = &context.times;
    std::thread::scope(|scope| {
        let tidied = scope.spawn(|| {
            let _lap = times.lap("tidying up");
            tidy_up(&run.directory, keep_data || !is_plain_pass(&run.summary))
        });
        if !is_plain_pass(&run.summary) {
            warn(used_files::record(context).context("can't record the checksums of the programs"));
        }
        let written = run.write_and_pack(|| times.lap("packing"));
        drop(report);
        warn(tidied.join().unwrap_or_else(|panic| resume_unwind(panic)));
        Ok(written.map(drop)?)
    })
}

/// Whether nobody will want to look at the nodes' data.
pub(crate) fn is_plain_pass(summary: &Summary) -> bool {
    summary.verdict == Verdict::Valid && summary.weakness().is_none()
}

/// Removes the nodes' data unless it is to be kept, and otherwise reduces its size.
pub(crate) fn tidy_up(run: &Path, keep_data: bool) -> anyhow::Result<()> {
    if !keep_data {
        return directory::remove_data(run).context("can't remove the nodes' data");
    }
    free_preallocated_space::punch_holes(&run.join(partita_stored_run::NODES))
        .context("can't reduce the size of the nodes' data")
}
