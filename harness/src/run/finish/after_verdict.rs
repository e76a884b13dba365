//! The files that follow the verdict: the message diagram and the reports. The nodes' data is removed or shrunk.
//!
//! The verdict is already printed and written, so it stands whatever happens here: errors are only warnings.

use std::panic::resume_unwind;
use std::path::Path;

use anyhow::Context;
use partita_checker::Verdict;
use partita_history::History;
use partita_reports::Report;
use partita_stored_run::{Run, RunFile, Summary};

use super::{message_diagram, used_files};
use crate::run::cluster::setup::RunContext;
use crate::run::directory;
use crate::run::directory::free_preallocated_space;
use crate::run::observe::phase_timings::PhaseTimer;

/// Prints a warning, if there is an error.
pub(crate) type Warn<'a> = &'a dyn Fn(anyhow::Result<()>);

/// Draws the last messages, and loads as much of the run as can be read.
pub(crate) fn load(directory: &Path, summary: Summary, history: History, warn: Warn<'_>) -> Run {
    let draw = || match message_diagram::diagram(directory, &summary, &history)
        .context("can't draw the messages")?
    {
        Some(diagram) => Ok(RunFile::Messages.write_json(directory, &diagram)?),
        None => Ok(()),
    };
    warn(draw());
    let mut run = verdict_only(directory, &summary);
    let loaded = partita_stored_run::load_judged(directory, summary, history).map(|loaded| run = loaded);
    warn(loaded.context("the report has nothing but the verdict"));
    if let Some(note) = partita_reports::no_failover(&run) {
        run.summary.facts.insert("failover".to_owned(), note);
    }
    run
}

/// The run with nothing but its summary.
pub(crate) fn verdict_only(directory: &Path, summary: &Summary) -> Run {
    Run {
        directory: directory.to_owned(),
        summary: summary.clone(),
        judged: true,
        ..Run::default()
    }
}

/// Writes the reports while the nodes' data is tidied up. `report` times the former.
pub(crate) fn write(
    context: &RunContext<'_>,
    run: &Report<'_>,
    report: PhaseTimer,
    keep_data: bool,
    warn: Warn<'_>,
) {
    let times = &context.times;
    std::thread::scope(|scope| {
        let tidied = scope.spawn(|| {
            let _lap = times.lap("tidying up");
            tidy_up(&run.directory, keep_data || !is_plain_pass(&run.summary))
        });
        if !is_plain_pass(&run.summary) {
            warn(used_files::record(context).context("can't record the checksums of the programs"));
        }
        warn(
            run.write_and_pack(|| times.lap("packing"))
                .map(drop)
                .context("can't write the report"),
        );
        drop(report);
        warn(tidied.join().unwrap_or_else(|panic| resume_unwind(panic)));
    });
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
