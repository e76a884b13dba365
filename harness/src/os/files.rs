//! Reads, writes, removes and measures files, in the directories of runs, hunts and matrix runs.

use std::io::{BufRead as _, BufReader, Read as _, Seek as _};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, anyhow};
use partita_stored_run::RunFile;
use serde::de::DeserializeOwned;
use sha2::{Digest as _, Sha256};

/// The file that makes a directory a hunt. `serve` needs to know it where hunts can't run.
pub(crate) const HUNT: &str = "corpus.json";
/// The folder of a run in which smaller plans are tried.
pub(crate) const SHRINKING: &str = "shrinking";

/// The crash points that a run, or the shards of a hunt, have seen and visited.
pub(crate) const CRASH_POINTS: &str = RunFile::CrashPoints.name();

/// The folder that marks a run of `maelstrom test`, for the same reason.
pub(crate) const NODE_LOGS: &str = "node-logs";

/// Reads a text file.
pub(crate) fn read(path: &Path) -> anyhow::Result<String> {
    fs::read_to_string(path).with_context(|| format!("`{}`", path.display()))
}

/// Reads at most so many bytes from the end of a log.
pub(crate) fn read_end(path: &Path, most: u64) -> io::Result<String> {
    let (mut file, mut bytes) = (fs::File::open(path)?, Vec::new());
    file.seek(io::SeekFrom::Start(file.metadata()?.len().saturating_sub(most)))?;
    file.take(most).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Reads a JSON file.
pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> anyhow::Result<T> {
    serde_json::from_str(&read(path)?).with_context(|| format!("`{}`", path.display()))
}

/// The SHA-256 of a file, in hexadecimal.
pub(crate) fn sha256(path: &Path) -> io::Result<String> {
    let (mut hasher, mut reader) = (
        Sha256::new(),
        BufReader::with_capacity(1 << 20, fs::File::open(path)?),
    );
    while let bytes @ [_, ..] = reader.fill_buf()? {
        hasher.update(bytes);
        let read = bytes.len();
        reader.consume(read);
    }
    Ok(hasher
        .finalize()
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .concat())
}

/// Writes a file in place.
pub(crate) fn save(path: &Path, contents: impl AsRef<[u8]>) -> anyhow::Result<()> {
    fs::write(path, contents).with_context(|| format!("`{}` can't be written", path.display()))
}

/// An error at a place in the text of a file: `nightly.toml:12: unknown target ...`.
pub(crate) fn error_at(path: &Path, text: &str, span: Range<usize>, what: &str) -> anyhow::Error {
    let line = text.get(..span.start).unwrap_or(text).matches('\n').count() + 1;
    anyhow!("{}:{line}: {what}", path.display())
}

/// Writes a file atomically.
pub(crate) fn write(directory: &Path, name: &str, contents: &str) -> anyhow::Result<()> {
    Ok(partita_stored_run::write_private(directory, name, contents)?)
}

/// Creates a directory that must not exist yet, and its parents.
pub(crate) fn create_new(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory.parent().unwrap_or(directory))?;
    fs::create_dir(directory)
}

/// Creates a directory in `parent`. A number is appended if the name is taken: two runs may begin in the same second.
pub(crate) fn create_unique(parent: &Path, name: &str) -> io::Result<PathBuf> {
    let (mut path, mut copy) = (parent.join(name), 1);
    loop {
        match fs::create_dir(&path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => copy += 1,
            created => return created.map(|()| path),
        }
        path = parent.join(format!("{name}-{copy}"));
    }
}

/// Points the link `latest` in `runs` to a directory there.
pub(crate) fn point_latest(runs: &Path, directory: &Path) -> io::Result<()> {
    let name = directory.file_name().ok_or(io::ErrorKind::InvalidInput)?;
    point(runs, "latest", Path::new(name))
}

/// Fails if the place of a link holds anything but a link, which [`point`] does not replace.
pub(crate) fn check_link(link: &Path) -> io::Result<()> {
    match link.symlink_metadata() {
        Ok(found) if !found.is_symlink() => Err(io::Error::other(format!(
            "`{}` is not replaced, since it is not a link; move it away",
            link.display()
        ))),
        _ => Ok(()),
    }
}

/// Points a link in `folder` to a path below it. The link is replaced atomically.
pub(crate) fn point(folder: &Path, link: &str, target: &Path) -> io::Result<()> {
    check_link(&folder.join(link))?;
    // Several runs may do this at once, each in a PID namespace of its own, where all have the same pid.
    let new = folder.join(format!(".{link}-{}", target.to_string_lossy().replace('/', "-")));
    let _ = fs::remove_file(&new);
    std::os::unix::fs::symlink(target, &new)?;
    fs::rename(&new, folder.join(link))
}

/// The size of a directory tree in bytes, without the holes of sparse files. Links are not followed, and unreadable entries
/// count as 0.
pub(crate) fn size(directory: &Path) -> io::Result<u64> {
    let of = |entry: fs::DirEntry| match entry.metadata().ok()? {
        found if found.is_dir() => size(&entry.path()).ok(),
        file => Some(file.len().min(file.blocks() * BLOCK_BYTES)),
    };
    Ok(fs::read_dir(directory)?.flatten().filter_map(of).sum())
}

/// The unit of `st_blocks` on every file system (stat(2)).
pub(crate) const BLOCK_BYTES: u64 = 512;
