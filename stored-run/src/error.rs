//! What can be wrong with the directory of a run.

use std::io;
use std::path::{Path, PathBuf};

use partita_history::ReadError;

use crate::VERSION;

const DAMAGED: &str = "the run is damaged, and can't be judged. Restore that file, or copy the history out of the run to check it alone";

/// Why a run directory could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The directory holds no file of a run.
    #[error("{}: is not a run directory (it has no plan.toml, history.jsonl or verdict.json)", .0.display())]
    NotARun(PathBuf),
    #[error("{}: is missing; {DAMAGED}", .0.display())]
    Missing(PathBuf),
    /// A file has less than the run wrote.
    #[error("{}: {what}; {DAMAGED}", path.display())]
    Cut { path: PathBuf, what: String },
    #[error("{}: has format {format}, and this version of Partita reads format {VERSION}: use a newer one", path.display())]
    Newer { path: PathBuf, format: u32 },
    #[error("{}: has no verdict.json, since the run goes on or was killed; `partita check` judges what it has recorded", .0.display())]
    Unjudged(PathBuf),
    #[error("`{}` can't be written: {error}", path.display())]
    Unwritable { path: PathBuf, error: io::Error },
    /// A file could not be read.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// What went wrong.
        source: io::Error,
    },
    /// A history does not parse.
    #[error("{}: {source}", path.display())]
    History {
        /// The file.
        path: PathBuf,
        /// Where, and what was expected.
        source: ReadError,
    },
    /// Another file does not parse.
    #[error("{}: line {line}, column {column}: {message}", path.display())]
    Json {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        /// The column, from 1.
        column: usize,
        /// What was wrong.
        message: String,
    },
}

impl LoadError {
    pub fn unwritable(path: &Path) -> impl Fn(io::Error) -> LoadError + Copy {
        move |error| LoadError::Unwritable {
            path: path.to_owned(),
            error,
        }
    }

    /// Turns an I/O error into one that names the file.
    pub fn io(path: &Path) -> impl Fn(io::Error) -> LoadError + Copy {
        move |source| LoadError::Io {
            path: path.to_owned(),
            source,
        }
    }
}
