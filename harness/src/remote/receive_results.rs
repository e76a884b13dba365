//! The near end: stores what a command [sends](super::send) of a shard.

use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use tar::{Archive, EntryType};

use super::send_results::{ALIVE, GREETING, RECEIVED};
use super::{Progress, Report};
use crate::files;
use crate::night::directory::{FILE, RESULT};

/// How much may come before the greeting, and how much of standard error is quoted, in bytes.
const NOISE_BYTES_MAX: u64 = 1 << 20;
const COMPLAINT_BYTES_MAX: u64 = 2_000;

/// Starts a command that ends up as `send-shard`, and stores the shard in `directory`. The command reads `files` first. `cause`
/// picks from the end of its standard error what can explain a failure.
///
/// # Errors
/// When the shard is not complete, with what the command said. The cells that have arrived stay.
pub(super) fn receive(
    mut command: Command,
    cause: fn(&str) -> &str,
    files: impl Read + Send + 'static,
    shard: u64,
    directory: &Path,
    is_needless: &Arc<AtomicBool>,
    report: Report<'_>,
) -> anyhow::Result<()> {
    let name = command.get_program().to_string_lossy().into_owned();
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().with_context(|| format!("can't start `{name}`"))?;
    let (Some(input), Some(output), Some(mut errors)) =
        (child.stdin.take(), child.stdout.take(), child.stderr.take())
    else {
        bail!("`{name}` has no pipes");
    };
    let (ended, end) = mpsc::channel();
    // A broken pipe shows in the output too.
    let is_needless = Arc::clone(is_needless);
    std::thread::spawn(move || keep_alive(input, files, &end, &is_needless));
    let (complained, complaint) = mpsc::channel();
    std::thread::spawn(move || {
        let mut last = Vec::new();
        while let Ok(1..) = errors.by_ref().take(COMPLAINT_BYTES_MAX).read_to_end(&mut last) {
            last.drain(..last.len().saturating_sub(COMPLAINT_BYTES_MAX as usize));
        }
        complained.send(last)
    });
    let stored = store(BufReader::new(output), shard, directory, report);
    let _ = ended.send(stored.is_ok());
    // The far end cleans up now. It may be unreachable, though.
    let complaint = complaint
        .recv_timeout(super::send_results::LEASE)
        .unwrap_or_default();
    let _ = child.kill().and_then(|()| child.wait());
    stored.map_err(|error| match cause(&String::from_utf8_lossy(&complaint)) {
        "" => error,
        said => anyhow!("{error:#}; `{name}` said: {said}"),
    })
}

fn keep_alive(
    mut input: ChildStdin,
    mut files: impl Read,
    end: &mpsc::Receiver<bool>,
    is_needless: &AtomicBool,
) -> io::Result<()> {
    io::copy(&mut files, &mut input)?;
    loop {
        match end.recv_timeout(Duration::from_secs(1)) {
            Err(RecvTimeoutError::Timeout) if is_needless.load(Relaxed) => return Ok(()),
            Err(RecvTimeoutError::Timeout) => input.write_all(&[ALIVE])?,
            Ok(true) => return input.write_all(&[RECEIVED]),
            Ok(false) | Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
    }
}

fn store(mut output: impl BufRead, shard: u64, directory: &Path, report: Report<'_>) -> anyhow::Result<()> {
    let (mut noise, mut line) = (output.by_ref().take(NOISE_BYTES_MAX), Vec::new());
    while line != GREETING.as_bytes()[1..] {
        line.clear();
        if noise.read_until(b'\n', &mut line)? == 0 {
            bail!("it did not start");
        }
    }
    let mut archive = Archive::new(output);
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
            continue;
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
    bail!("the connection was lost")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream(files: &[(&str, &str)]) -> Vec<u8> {
        let mut archive = tar::Builder::new(format!("Welcome!{GREETING}").into_bytes());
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
