//! Runs one shard on each of some machines. This program is copied into a temporary directory there, which goes with the shard.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::Context;
use partita_nemesis::ssh;

use super::receive_results::receive;
use super::sent_files::WORK;
use super::{Fetched, Progress, Report, Work};
use crate::night::shard::Placement;
use crate::own_executable;

pub(super) fn run(
    work: &Work,
    hosts: &[String],
    folder: &Path,
    report: Report<'_>,
) -> anyhow::Result<Fetched> {
    let (program, archive) = (own_executable::path()?, folder.join(".files.tar"));
    let opened = work.sent.pack(&work.file, &archive).and_then(|()| {
        Ok(hosts
            .iter()
            .map(|_| File::open(&archive))
            .collect::<io::Result<Vec<_>>>()?)
    });
    // What is open can still be read.
    let _ = fs::remove_file(&archive);
    let archives = opened?;
    let directory = |shard: u64| folder.join(shard.to_string());
    let fetch = |index: usize, archive: File| {
        let program = File::open(&program).context("can't read this program")?;
        let script = script(work, index, program.metadata()?.len(), archive.metadata()?.len());
        let (command, shard) = (ssh::command(&hosts[index], &script), work.shard(index).number);
        receive(
            command,
            ssh::complaint,
            program.chain(archive),
            shard,
            &directory(shard),
            &work.is_needless,
            report,
        )
    };
    let placed = |(shard, host): (u64, &String)| Placement {
        shard,
        host: host.clone(),
        failure: None,
    };
    let mut placements = Vec::from_iter((1..).zip(hosts).map(placed));
    std::thread::scope(|scope| {
        for (index, (Placement { host, failure, .. }, archive)) in
            placements.iter_mut().zip(archives).enumerate()
        {
            let (fetch, shard) = (&fetch, work.shard(index));
            report(Progress::Note(format!("shard {shard} runs on {host}")));
            scope.spawn(move || {
                if let Err(error) = fetch(index, archive)
                    && !work.is_needless.load(Relaxed)
                {
                    report(Progress::Note(format!("shard {shard} on {host}: {error:#}")));
                    *failure = Some(format!("{error:#}"));
                }
            });
        }
    });
    let starts = (1..=work.shards).map(|shard| (shard, directory(shard))).collect();
    Ok(Fetched { starts, placements })
}

/// Reads a program and an archive of so many bytes from standard input, and runs the shard.
fn script(work: &Work, index: usize, program: u64, archive: u64) -> String {
    let mut options = work.options.clone();
    options.push(format!("--shard={}", work.shard(index)));
    options.extend(work.jobs.map(|jobs| format!("--jobs={jobs}")));
    let (command, options) = (work.command.join(" "), options.join(" "));
    // One `head` reads the input, since some read ahead. Runs remember the last of them in XDG_STATE_HOME.
    format!(
        "timeout 300 head -c {both} >both; head -c {program} both >partita; tail -c {archive} both >files.tar; rm both; \
         chmod 700 partita; XDG_STATE_HOME=\"$PWD\" ./partita send-shard shard --files files.tar -- {command} {WORK} {options}",
        both = program + archive
    )
}
