//! Reads the single files of a run, plain or compressed.

use std::fs::File;
use std::io::Seek as _;
use std::io::{self, BufReader, Read};
use std::path::Path;

use partita_history::{History, jsonl};

use crate::LoadError;
use crate::compression::{self, Lines};

/// How far from its end a node's log is read, in bytes. A run shortens a longer one to what matters.
const LOG_BYTES_MAX: u64 = 16 << 20;

/// The end of a node's log: where it begins, and its bytes.
pub(crate) fn log_end(mut file: File) -> io::Result<(u64, Vec<u8>)> {
    let start = file.seek(io::SeekFrom::Start(
        file.metadata()?.len().saturating_sub(LOG_BYTES_MAX),
    ))?;
    let mut bytes = Vec::new();
    file.take(LOG_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok((start, bytes))
}

/// The most that is read of `verdict.json`, `metrics.jsonl` or `plan.toml`, in bytes.
const TEXT_BYTES_MAX: u64 = 256 << 20;

/// Whether the error means that there is no such file.
pub(crate) fn is_absent(error: &io::Error) -> bool {
    use io::ErrorKind::{IsADirectory, NotADirectory, NotFound};
    matches!(error.kind(), NotFound | NotADirectory | IsADirectory)
}

/// Opens a file; none if there is no such file.
pub(crate) fn open_file(path: &Path) -> Result<Option<File>, LoadError> {
    match File::open(path) {
        // Some systems open directories as well.
        Ok(file) if file.metadata().is_ok_and(|metadata| metadata.is_dir()) => Ok(None),
        Ok(file) => Ok(Some(file)),
        Err(error) if is_absent(&error) => Ok(None),
        Err(source) => Err(LoadError::io(path)(source)),
    }
}

pub(crate) fn read_text(path: &Path) -> Result<Option<String>, LoadError> {
    let Some(lines) = open_lines(path)? else {
        return Ok(None);
    };
    let mut bytes = Vec::new();
    lines
        .take(TEXT_BYTES_MAX)
        .read_to_end(&mut bytes)
        .map_err(LoadError::io(path))?;
    Ok(Some(String::from_utf8_lossy(&bytes).into_owned()))
}

/// Opens a plain or compressed file; none if there is no such file.
fn open_lines(path: &Path) -> Result<Option<Lines>, LoadError> {
    let path = compression::find(path).unwrap_or_else(|| path.to_owned());
    let Some(file) = open_file(&path)? else {
        return Ok(None);
    };
    Lines::of(file).map(Some).map_err(LoadError::io(&path))
}

pub(crate) fn read_history(path: &Path, notes: &mut Vec<String>) -> Result<Option<History>, LoadError> {
    let Some(mut lines) = open_lines(path)? else {
        return Ok(None);
    };
    let history = jsonl::read(BufReader::with_capacity(1 << 20, &mut lines), true);
    let history = history.map_err(|source| LoadError::History {
        path: compression::find(path).unwrap_or_else(|| path.to_owned()),
        source,
    })?;
    if !lines.ended_whole() {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        notes.push(format!(
            "The last line of {name} may have been cut short. If so, it is left out."
        ));
    }
    Ok(Some(history))
}

/// Metrics and hits are optional, so a line that does not parse is skipped with a note.
pub fn read_records<T: serde::de::DeserializeOwned>(
    path: &Path,
    notes: &mut Vec<String>,
) -> Result<Vec<T>, LoadError> {
    let text = read_text(path)?.unwrap_or_default();
    let mut records = Vec::new();
    let (mut bad, mut first_bad) = (0, None);
    for (index, line) in text.split_inclusive('\n').enumerate() {
        // A line without its newline is what a killed writer leaves.
        let Some(line) = line.strip_suffix('\n') else {
            break;
        };
        if line.trim().is_empty() {
            continue;
        }
        match serde_json::from_str(line) {
            Ok(record) => records.push(record),
            Err(error) => {
                bad += 1;
                first_bad.get_or_insert((index + 1, error));
            }
        }
    }
    if let Some((line, error)) = first_bad {
        notes.push(format!(
            "{} of {} left out, the first of them line {line}: {error}.",
            partita_history::counted(bad, "unreadable line"),
            path.file_name().unwrap_or_default().to_string_lossy(),
        ));
    }
    Ok(records)
}

pub fn read_json<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Option<T>, LoadError> {
    let parse = |text: String| serde_json::from_str(&text).map_err(|error| json_error(path, &error));
    read_text(path)?.map(parse).transpose()
}

/// An error with the position in the file.
fn json_error(path: &Path, error: &serde_json::Error) -> LoadError {
    let full = error.to_string();
    LoadError::Json {
        path: path.to_owned(),
        line: error.line(),
        column: error.column(),
        message: full.split(" at line ").next().unwrap_or_default().to_owned(),
    }
}
