//! `partita clean`: removes what killed runs left behind. Every `run` also ends such processes when it starts.

use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_checker::Verdict;
use partita_nemesis::clean::Removed;
use partita_stored_run::RunFile;

use super::{Failure, print, say, units};
use crate::run::directory;
use crate::run::directory::retention::Retention;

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
    for run in directory::killed(&arguments.runs_dir) {
        directory::remove_data(&run).with_context(|| format!("`{}` can't be cleaned", run.display()))?;
        print(&format!(
            "{} was killed before it had a verdict; removed its nodes' data; `partita check {}` checks what it recorded\n",
            run.display(),
            RunFile::History.of(&run).display()
        ));
    }
    if arguments.runs_dir.is_dir() {
        remove_old(&arguments.keep, &arguments.runs_dir, None)?;
    }
    Ok(Verdict::Valid)
}

/// What was removed.
fn summary_text(processes: &[Removed], groups: &[PathBuf]) -> String {
    if processes.is_empty() && groups.is_empty() {
        return "nothing to clean up\n".into();
    }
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

/// Removes old runs and matrix runs, and prints their names.
pub(super) fn remove_old(keep: &Retention, directory: &Path, own: Option<&Path>) -> anyhow::Result<()> {
    let removed = keep
        .remove_old(directory, own)
        .with_context(|| format!("`{}` can't be cleaned", directory.display()))?;
    for it in &removed {
        say(&format!(
            "removed {} ({})",
            it.path.display(),
            units::size(it.bytes)
        ));
    }
    Ok(())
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
        insta::assert_snapshot!(summary_text(&[], &[]) + &summary_text(&[process], &[group]));
    }
}
