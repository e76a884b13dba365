//! Keeps a run where Maelstrom's users look for it: `store/WORKLOAD/TIME/`, an ordinary run directory with some more files.
//!
//! - [`results_edn`] and [`workload_results_edn`]: `results.edn`, laid out by [`edn_printer`]. [`history_edn`]: `history.edn`.
//! - [`follow_node_logs`]: prints the nodes' logs and messages while they run.

mod edn_printer;
mod follow_node_logs;
mod history_edn;
mod results_edn;
mod workload_results_edn;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Context;
use partita_checker::Verdict;
use partita_reports::Report;
use partita_stored_run::RunFile;
use partita_stored_run::Summary;
use partita_targets::maelstrom_workloads;

pub(crate) use self::follow_node_logs::Logs;
use partita_stored_run::CheckKind;

use crate::os::files::{self, NODE_LOGS};
use crate::run::finish::after_verdict::Warn;
use crate::run::finish::message_diagram;
use partita_stored_run::node_directory;

/// The folder of all runs.
pub(crate) const FOLDER: &str = "store";
/// The links in that folder to the newest run.
const LINKS: [&str; 2] = ["current", "latest"];

/// The place of one run.
pub(crate) struct Store {
    /// Maelstrom's name of the workload.
    workload: String,
    /// The folder of this workload's runs.
    pub(crate) runs: PathBuf,
    /// The name of the run: `20261220T061250.999Z`.
    pub(crate) name: String,
    pub(crate) logs: Logs,
}

impl Store {
    pub(crate) fn new(workload: &str, logs: Logs) -> Store {
        let time = humantime::format_rfc3339_millis(SystemTime::now());
        Store {
            workload: workload.to_owned(),
            runs: Path::new(FOLDER).join(workload),
            name: time.to_string().replace(['-', ':'], ""),
            logs,
        }
    }

    /// Fails if something else lies where [`Store::begin`] puts its links.
    pub(crate) fn check_links() -> std::io::Result<()> {
        (LINKS.iter()).try_for_each(|link| files::check_link(&Path::new(FOLDER).join(link)))
    }

    /// Links to a new run directory, and to the logs of its nodes.
    ///
    /// # Errors
    /// When the links can't be made.
    pub(crate) fn begin(&self, run: &Path, nodes: &[String]) -> anyhow::Result<()> {
        let link = || {
            fs::create_dir(run.join(NODE_LOGS))?;
            for node in nodes {
                let log = node_directory(run, node).join(partita_stored_run::NODE_LOG);
                let link = run.join(NODE_LOGS).join(format!("{node}.log"));
                fs::write(&log, "")?;
                // `grep -r` and `serve` don't follow symbolic links, but some file systems have no others.
                fs::hard_link(log, &link)
                    .or_else(|_| std::os::unix::fs::symlink(format!("../nodes/{node}/node.log"), &link))?;
            }
            // Both at once, so that nobody takes an earlier run's results for those of one that crashed.
            let target = Path::new(&self.workload).join(run.file_name().unwrap_or_default());
            (LINKS.iter()).try_for_each(|link| files::point(Path::new(FOLDER), link, &target))
        };
        link().with_context(|| format!("can't make the links in `{FOLDER}`"))
    }

    /// Writes the files of a run that has ended, and returns its results for the console. The nodes' records of messages must
    /// still be there.
    pub(crate) fn write(&self, run: &Report<'_>, warn: Warn<'_>) -> String {
        let directory = &run.directory;
        let results = results_edn::of(run, &self.workload);
        warn(files::write(
            directory,
            RunFile::MaelstromResults.name(),
            &results.text(usize::MAX),
        ));
        warn(history_edn::write(run, &self.workload).context("can't write history.edn"));
        let diagram = message_diagram::of_the_start(directory, &run.summary.nodes);
        warn(match diagram.context("can't draw the messages") {
            Ok(Some(diagram)) => files::write(
                directory,
                RunFile::MaelstromMessages.name(),
                &partita_reports::sequence::svg(&diagram),
            ),
            none => none.map(drop),
        });
        results.text(PRINTED_ITEMS_MAX)
    }
}

/// Longer lists would push the explanation off the screen.
const PRINTED_ITEMS_MAX: usize = 32;

/// The verdict that has Maelstrom's exit code for this run.
pub(crate) fn exit_verdict(summary: &Summary) -> Verdict {
    let mut failed = summary.checks.iter().filter(|it| it.verdict == Verdict::Invalid);
    match summary.verdict {
        _ if failed.any(|check| CheckKind::of(check) == CheckKind::Processes) => Verdict::HarnessFailure,
        Verdict::NotExercised => Verdict::Unknown,
        verdict => verdict,
    }
}

/// Maelstrom's name of a function of ours.
fn function<'a>(workload: &str, f: &'a str) -> &'a str {
    maelstrom_workloads::find(workload).map_or(f, |row| row.function_name(f))
}
