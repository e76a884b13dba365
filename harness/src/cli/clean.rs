//! `partita clean`: removes what killed runs left behind. Every `run` also ends such processes when it starts.

use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_checker::Verdict;
use partita_nemesis::clean::Removed;

use super::{Failure, print, say, units};
use crate::check::judge_as_it_was;
use crate::os::own_executable::quoted_path;
use crate::run::directory;
use crate::run::directory::retention::{Fate, Retention};

/// Arguments of `clean`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The folder of run directories
    #[arg(long, default_value = "runs")]
    runs_dir: PathBuf,
    #[command(flatten)]
    keep: Retention,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let removed = partita_nemesis::clean::clean();
    let groups = partita_nemesis::clean::clean_groups();
    print(&summary_text(&removed, &groups));
    let killed = partita_stored_run::killed(&arguments.runs_dir);
    for run in &killed {
        let shown = quoted_path(run);
        let done = if has_no_violation(run) {
            directory::remove_data(run).with_context(|| format!("`{}` can't be cleaned", run.display()))?;
            "removed its nodes' data"
        } else {
            "kept its nodes' data, since it may have a violation"
        };
        print(&format!(
            "{shown} was killed before it had a verdict; {done}; `partita check {shown}` checks what it recorded\n"
        ));
    }
    let has_old = arguments.runs_dir.is_dir() && remove_old(&arguments.keep, &arguments.runs_dir, None)?;
    if removed.is_empty() && groups.is_empty() && killed.is_empty() && !has_old {
        print("nothing to clean up\n");
    }
    Ok(Verdict::Valid)
}

/// Whether the judge finds nothing wrong in what a killed run has recorded.
fn has_no_violation(run: &Path) -> bool {
    let judged = || {
        let stored = partita_stored_run::open(run).ok()?;
        let Some(history) = stored.history(&mut Vec::new()).ok()?.filter(|it| !it.is_empty()) else {
            return Some(stored.evidence.exits.crashes.is_empty());
        };
        let verdict = judge_as_it_was(&stored, &history, |_| {})?.ok()?.summary.verdict;
        Some([Verdict::Valid, Verdict::NotExercised].contains(&verdict))
    };
    judged().unwrap_or(false)
}

/// What was removed.
fn summary_text(processes: &[Removed], groups: &[PathBuf]) -> String {
    let processes = processes.iter().map(|process| {
        format!(
            "killed process {} of run {}: {}\n",
            process.pid, process.run, process.command
        )
    });
    let groups = groups
        .iter()
        .map(|group| format!("removed control group {}\n", group.display()));
    processes.chain(groups).collect()
}

/// Removes old runs and matrix runs, and prints their names. Returns whether there were any.
pub(super) fn remove_old(keep: &Retention, directory: &Path, own: Option<&Path>) -> anyhow::Result<bool> {
    let fates = keep
        .remove_old(directory, own)
        .with_context(|| format!("`{}` can't be cleaned", directory.display()))?;
    for (path, fate) in &fates {
        say(&match fate {
            Fate::Removed { bytes } => format!("removed {} ({})", path.display(), units::size(*bytes)),
            Fate::Holds(it) => format!(
                "kept {}, since Partita has not made {}",
                path.display(),
                it.display()
            ),
        });
    }
    Ok(!fates.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_removed_as_text() {
        let process = Removed {
            pid: 4711,
            command: "partita node raft --id n1".into(),
            run: "20261121T020000Z-raft-7".into(),
        };
        let group = PathBuf::from("/sys/fs/cgroup/partita-7");
        insta::assert_snapshot!(summary_text(&[process], &[group]));
    }
}
