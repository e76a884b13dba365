//! Runs one shard on each of some machines. This program is copied into a temporary directory there, which goes with the shard.

use std::fs::{self, File};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::Context;
use partita_nemesis::shard_connection::Launcher;

use super::receive_results::receive;
use super::send_results::Request;
use super::sent_files::WORK;
use super::{Fetched, Progress, Report, Work};
use crate::os::{jobs, own_executable};
use crate::results::shards::Placement;

pub(super) fn run(
    work: &Work,
    hosts: &[String],
    folder: &Path,
    report: Report<'_>,
) -> anyhow::Result<Fetched> {
    let program = own_executable::path()?;
    let archives = packed_for_each_shard(work, folder)?;
    let directory = |shard: u64| folder.join(shard.to_string());
    let fetch = |index: usize, archive: File| {
        let launcher = Launcher::over_ssh(&hosts[index], &program, "send-shard shard")?;
        let (request, shard) = (Request::Run(arguments(work, index)), work.shard(index).number);
        receive(
            launcher,
            &request,
            Some(archive),
            work,
            shard,
            &directory(shard),
            report,
        )
    };
    let placed = |(shard, host): (u64, &String)| Placement {
        shard,
        host: host.clone(),
        failure: None,
    };
    let mut placements = Vec::from_iter((1..).zip(hosts).map(placed));
    let shards = placements.iter_mut().zip(archives).enumerate();
    let shards = shards.inspect(|(index, (Placement { host, .. }, _))| {
        report(Progress::Note(format!(
            "shard {} runs on {host}",
            work.shard(*index)
        )));
    });
    jobs::map(hosts.len(), shards, |(index, (placement, archive))| {
        if let Err(error) = fetch(index, archive)
            && !work.is_cancelled.load(Relaxed)
        {
            let (shard, host) = (work.shard(index), &placement.host);
            report(Progress::Note(format!("shard {shard} on {host}: {error:#}")));
            placement.failure = Some(format!("{error:#}"));
        }
    });
    let starts = (1..=work.shards).map(|shard| (shard, directory(shard))).collect();
    Ok(Fetched { starts, placements })
}

/// Packs the user's files once, so that all shards get the same however late they start.
fn packed_for_each_shard(work: &Work, folder: &Path) -> anyhow::Result<Vec<File>> {
    let path = folder.join(".files.tar");
    let file = File::create(&path).with_context(|| format!("`{}` can't be written", path.display()))?;
    let open = |_: u64| File::open(&path).map_err(anyhow::Error::from);
    let opened = work
        .sent
        .pack(&work.file, file)
        .and_then(|()| (0..work.shards).map(open).collect());
    // What is open can still be read.
    let _ = fs::remove_file(&path);
    opened
}

/// The command line of a shard, without its directory.
fn arguments(work: &Work, index: usize) -> Vec<String> {
    let mut words = work.arguments(WORK);
    words.push(format!("--shard={}", work.shard(index)));
    words.extend(work.jobs.map(|jobs| format!("--jobs={jobs}")));
    words
}
