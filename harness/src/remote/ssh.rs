//! Runs one shard on each of some machines. This program is copied into a temporary directory there, which goes with the shard.

use std::fs::File;
use std::io::{Cursor, Read};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;

use super::receive_results::receive;
use super::{Progress, Report, Work};
use crate::own_executable::{self, quoted};

/// Returns the directories that the shards were fetched into.
pub(super) fn run(
    work: &Work,
    hosts: &[String],
    folder: &Path,
    report: Report<'_>,
) -> anyhow::Result<Vec<(u64, PathBuf)>> {
    let program = own_executable::path()?;
    let on_host = |index: usize, host: &str, directory: &Path| {
        let program = File::open(&program).context("can't read this program")?;
        let script = script(work, index, program.metadata()?.len());
        let mut ssh = Command::new("ssh");
        // The user's login shell may not be a POSIX shell.
        ssh.args([
            "-T",
            "-o",
            "ServerAliveInterval=10",
            "--",
            host,
            "sh",
            "-c",
            &quoted(&script),
        ]);
        let files = program.chain(Cursor::new(work.file.clone()));
        receive(
            ssh,
            files,
            work.shard(index).number,
            directory,
            &work.is_needless,
            report,
        )
    };
    let directories: Vec<PathBuf> = (1..=hosts.len())
        .map(|number| folder.join(number.to_string()))
        .collect();
    std::thread::scope(|scope| {
        for (index, (host, directory)) in hosts.iter().zip(&directories).enumerate() {
            let (on_host, shard) = (&on_host, work.shard(index));
            report(Progress::Note(format!("shard {shard} runs on {host}")));
            scope.spawn(move || {
                if let Err(error) = on_host(index, host, directory) {
                    report(Progress::Note(format!("shard {shard} on {host}: {error:#}")));
                }
            });
        }
    });
    Ok((1..).zip(directories).collect())
}

/// Reads a program of so many bytes and the file from standard input, and runs the shard.
fn script(work: &Work, index: usize, bytes: u64) -> String {
    let mut options = work.options.clone();
    options.push(format!("--shard={}", work.shard(index)));
    options.extend(work.jobs.map(|jobs| format!("--jobs={jobs}")));
    let command = work.command.join(" ");
    let (options, file) = (options.join(" "), work.file.len() as u64);
    // One `head` reads the input, since some read ahead. Runs remember the last of them in XDG_STATE_HOME.
    format!(
        "set -e; d=$(mktemp -d); trap 'rm -rf \"$d\"' EXIT; trap exit HUP PIPE TERM; cd \"$d\"; \
         timeout 300 head -c {both} >both; head -c {bytes} both >partita; tail -c {file} both >work; rm both; \
         chmod 700 partita; XDG_STATE_HOME=\"$d\" ./partita send-shard shard -- {command} work {options}",
        both = bytes + file
    )
}
