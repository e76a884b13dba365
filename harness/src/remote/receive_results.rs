//! The controller's side: stores what a shard [sends](super::send_results).

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::{Context, bail};
use partita_nemesis::shard_connection::{Launcher, RemoteShard};
use partita_stored_run::RunFile;
use tar::{Archive, EntryType};

use super::send_results::Request;
use super::{Progress, Report, Work};
use crate::os::files;
use crate::results::RESULT;
use crate::results::matrix::FILE;

/// How often to check whether the transfer has ended or is cancelled.
const POLL: Duration = Duration::from_millis(100);

/// Launches `send-shard`, sends it the archive of files that the request needs, and stores the shard in `directory`.
///
/// # Errors
/// When the shard is not complete, with the cause. The tests that have arrived stay.
pub(super) fn receive(
    launcher: Launcher,
    request: &Request,
    archive: Option<File>,
    work: &Work,
    shard: u64,
    directory: &Path,
    report: Report<'_>,
) -> anyhow::Result<()> {
    let (remote, mut stream) = RemoteShard::start(launcher, request).context("it did not start")?;
    std::thread::scope(|scope| {
        let transfer = scope.spawn(|| {
            let sent = archive.map_or(Ok(0), |mut archive| io::copy(&mut archive, &mut stream));
            let stored = sent
                .context("can't send the files")
                .and_then(|_| store(stream, shard, directory, report));
            stored.map_err(|error| remote.why_lost().map_or(error, anyhow::Error::msg))?;
            remote.acknowledge();
            Ok(())
        });
        while !transfer.is_finished() && !work.is_cancelled.load(Relaxed) {
            std::thread::sleep(POLL);
        }
        // This also ends a transfer that still runs.
        remote.dismiss();
        transfer.join().expect("a transfer does not panic")
    })
}

fn store(output: impl Read, shard: u64, directory: &Path, report: Report<'_>) -> anyhow::Result<()> {
    let mut archive = Archive::new(output);
    let mut arrived = Vec::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        if !matches!(
            entry.header().entry_type(),
            EntryType::Regular | EntryType::GNUSparse
        ) {
            bail!("`{}` is not a file", name.display());
        }
        fs::create_dir_all(directory.join(if name == Path::new(FILE) { "cells" } else { "" }))?;
        if name.starts_with("runs") {
            // This refuses paths that lead elsewhere.
            entry.unpack_in(directory)?;
            // The archive has only files, so their folders got the usual mode.
            if let Some(run) = name
                .iter()
                .nth(1)
                .filter(|_| name.iter().count() > 2)
                .filter(|it| *it != "..")
            {
                partita_stored_run::close_directory(&directory.join("runs").join(run))?;
            }
            if name.ends_with(RunFile::Manifest.name()) {
                arrived.extend(name.parent().map(|it| directory.join(it)));
            }
            continue;
        }
        // The runs before this file are whole, but their plans have other paths than in the shard.
        for run in arrived.drain(..).filter(|it| partita_stored_run::is_run(it)) {
            partita_stored_run::seal(&run)?;
        }
        // These files appear whole or not at all, as in the shard.
        let size = entry.size();
        let text = io::read_to_string(entry)?;
        let file = name
            .file_name()
            .and_then(|file| file.to_str())
            .filter(|_| text.len() as u64 == size);
        let file = file.context("the connection was lost")?;
        if name.starts_with("cells") {
            files::write(&directory.join("cells"), file, &text)?;
        } else {
            files::write(directory, file, &text)?;
        }
        report(Progress::Arrived(shard, &name, &text));
        if name == Path::new(RESULT) {
            return Ok(());
        }
    }
    // A sender that fails still closes its archive. It says why only as it ends, so wait for that.
    io::copy(&mut archive.into_inner(), &mut io::sink())?;
    bail!("the connection was lost")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream(files: &[(&str, &str)]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (name, text) in files {
            let mut header = tar::Header::new_old();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_size(text.len() as u64);
            header.set_mode(0o644);
            header.set_cksum();
            archive.append(&header, text.as_bytes()).unwrap();
        }
        archive.into_inner().unwrap()
    }

    #[test]
    fn nothing_is_stored_outside_the_shard_and_a_part_of_a_result_is_none() {
        let home = tempfile::tempdir().unwrap();
        let shard = home.path().join("shard");
        let whole = stream(&[
            ("runs/../../a", "a"),
            ("../b", "b"),
            (RESULT, "{\"verdict\": \"valid\"}"),
        ]);
        let cut = whole.iter().rposition(|&byte| byte == b'}').unwrap();
        let error = store(&whole[..cut], 1, &shard, &|_| {}).unwrap_err();
        assert_eq!(error.to_string(), "the connection was lost");
        assert!(!shard.join(RESULT).exists());
        store(&whole[..], 1, &shard, &|_| {}).unwrap();
        assert!(shard.join(RESULT).exists());
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
    }
}
