//! The shard's side: sends its directory to the controller while it grows, as a tar file.
//!
//! Of a matrix run, `night.json` comes first, and then the runs and the result of each test as it ends. Of a hunt, `corpus.json` comes
//! whenever it has changed, after the failed runs that it names. `result.json` is last.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufWriter, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use partita_nemesis::shard_connection::{Controller, Stream};
use serde::{Deserialize, Serialize};
use tar::{Builder, Header};

use super::sent_files;
use crate::os::{files, tar_archive};
use crate::results::RESULT;
use crate::results::matrix::{FILE, MatrixDir, test_path};
use crate::run::subprocess;

/// The file that says that a shard has been fetched.
const FETCHED: &str = ".fetched";
/// The extensions of those files of a run that may say how to repeat it. Histories and logs stay as they are.
const WITH_PATHS: [&str; 5] = ["toml", "json", "xml", "html", "svg"];
const POLL: Duration = Duration::from_millis(250);

/// Arguments of `send-shard`.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    directory: PathBuf,
}

/// What the controller asks of `send-shard`.
#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    /// Send a shard that something else runs.
    Follow,
    /// Unpack the files that follow into the current directory, and run the shard with these arguments. It ends with the connection,
    /// and its directory is removed.
    Run(Vec<String>),
}

/// Sends a shard until the controller has it, or is gone.
pub(crate) fn main(Arguments { directory }: &Arguments) -> anyhow::Result<()> {
    let (controller, request, mut stream) = Controller::accept().context("no controller")?;
    let mut child = None;
    if let Request::Run(options) = request {
        let home = std::env::current_dir()?;
        sent_files::unpack(&mut stream, &home).context("can't unpack the files that were sent")?;
        // Only a directory that the child made is removed.
        if directory.symlink_metadata().is_ok() {
            bail!("`{}` exists", directory.display());
        }
        let mut shard = subprocess::partita()?;
        shard.arg("--quiet").args(options).arg("--dir").arg(directory);
        // Runs remember the last of them there.
        shard.env("XDG_STATE_HOME", home);
        child = Some(
            shard
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .spawn()
                .context("can't start the shard")?,
        );
    }
    let sent = send_while_connected(&controller, stream, directory, child.as_mut());
    match child {
        Some(mut child) => {
            // Its runs end with it.
            child
                .kill()
                .and_then(|()| child.wait())
                .context("can't end the shard")?;
            partita_stored_run::remove_scratch(directory)
                .with_context(|| format!("`{}` can't be removed", directory.display()))?;
            sent
        }
        None => sent.and_then(|()| files::save(&directory.join(FETCHED), "")),
    }
}

/// Sends the directory from another thread, so that this thread notices at once when the controller or the shard is gone.
fn send_while_connected(
    controller: &Controller,
    stream: Stream,
    directory: &Path,
    mut child: Option<&mut Child>,
) -> anyhow::Result<()> {
    let ((done, sent), path) = (mpsc::channel(), directory.to_owned());
    std::thread::spawn(move || done.send(send(&path, stream)));
    loop {
        let sent = sent.try_recv();
        // After an acknowledgement, it is no error that the archive's trailer could not be sent.
        if let Some(end) = controller.wait(POLL) {
            return Ok(end?);
        }
        sent.unwrap_or(Ok(()))?;
        if let Some(status) = child.as_mut().and_then(|child| child.try_wait().ok()?)
            && !directory.join(RESULT).exists()
        {
            bail!("the shard ended without a result ({status})");
        }
    }
}

fn send(directory: &Path, out: impl Write) -> anyhow::Result<()> {
    let mut archive = Builder::new(BufWriter::new(out));
    let home = std::env::current_dir()?;
    let add = |archive: &mut Builder<_>, name: &str, contents: &[u8]| {
        let restored = sent_files::with_original_paths(contents, &home);
        let contents = restored.as_ref().map_or(contents, String::as_bytes);
        let mut header = Header::new_gnu();
        header.set_size(contents.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, name, contents)
    };
    while !has_begun(directory) {
        std::thread::sleep(POLL);
    }
    let (mut texts, mut runs) = (BTreeMap::new(), BTreeSet::new());
    loop {
        // Before the tests, so that none of them is missed.
        let result = fs::read(directory.join(RESULT));
        for (name, text, its_runs) in contents(directory)? {
            if texts.get(&name) == Some(&text) {
                continue;
            }
            for (run, _) in its_runs.into_iter().filter(|it| runs.insert(it.clone())) {
                for entry in fs::read_dir(directory.join(&run)).into_iter().flatten().flatten() {
                    let path = run.join(entry.file_name());
                    let kind = entry
                        .file_type()
                        .ok()
                        .filter(|it| it.is_file() || it.is_dir() && !path.ends_with(files::SHRINKING));
                    let Some(kind) = kind else { continue };
                    let mut opened = match File::open(entry.path()) {
                        // The shard still packs and shrinks its runs.
                        Err(error) if error.kind() == ErrorKind::NotFound => continue,
                        opened => opened.with_context(|| format!("`{}` can't be read", path.display()))?,
                    };
                    let name = path.to_string_lossy();
                    if kind.is_dir() {
                        tar_archive::append(&mut archive, &opened, &name)?;
                    } else if WITH_PATHS.iter().any(|it| path.extension() == Some(it.as_ref())) {
                        let mut text = Vec::new();
                        opened.read_to_end(&mut text)?;
                        add(&mut archive, &name, &text)?;
                    } else {
                        tar_archive::add(opened, &name, &mut archive)?;
                    }
                }
            }
            add(&mut archive, &name, &text)?;
            texts.insert(name, text);
        }
        if let Ok(result) = result {
            add(&mut archive, RESULT, &result)?;
            return Ok(archive.into_inner()?.flush()?);
        }
        archive.get_mut().flush()?;
        std::thread::sleep(4 * POLL);
    }
}

/// Whether this directory holds a matrix run or a hunt.
pub(super) fn has_begun(directory: &Path) -> bool {
    [FILE, files::HUNT]
        .iter()
        .any(|name| directory.join(name).exists())
}

/// The name and text of a file, and the runs that belong to it. Each comes with whether it was shrunk: then it is sent again.
type Item = (String, Vec<u8>, Vec<(PathBuf, bool)>);

/// The files that say what a shard has done, in order.
fn contents(directory: &Path) -> anyhow::Result<Vec<Item>> {
    if let Ok(corpus) = fs::read(directory.join(files::HUNT)) {
        let stored: serde_json::Value = serde_json::from_slice(&corpus)?;
        let named = ["found", "cases", "unexplained"]
            .into_iter()
            .filter_map(|it| stored[it].as_array())
            .flatten();
        let run = |it: &serde_json::Value| {
            Some(Path::new("runs").join(Path::new(it["run"].as_str()?).file_name()?))
        };
        let runs = named
            .filter_map(|it| Some((run(it)?, it["was_shrunk"] == true)))
            .collect();
        return Ok(vec![(files::HUNT.into(), corpus, runs)]);
    }
    let mut contents = vec![(FILE.into(), fs::read(directory.join(FILE))?, Vec::new())];
    for (number, done) in MatrixDir::read(directory)?.done {
        let runs = done
            .attempts
            .iter()
            .filter_map(|attempt| Some((attempt.run.clone()?, false)));
        contents.push((
            test_path(number),
            serde_json::to_vec_pretty(&done)?,
            runs.collect(),
        ));
    }
    Ok(contents)
}

/// Waits until a shard has been fetched, but no longer than this.
pub(crate) fn linger(directory: &Path, time: Duration) {
    let began = Instant::now();
    while began.elapsed() < time && !directory.join(FETCHED).exists() {
        std::thread::sleep(POLL);
    }
}
