//! Writes the files of a run. A reader sees either what was there before, or all that is new.

use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use partita_checker::findings::Findings;
use serde::Serialize;

use crate::evidence::Evidence;
use crate::findings::StoredFindings;
use crate::manifest::seal;
use crate::{LoadError, RunFile, Summary, VERSION, open};

/// The mode of a file that may hold a secret.
pub(crate) const OWNER_ONLY: u32 = 0o600;

/// Leaves the new directory of a run to its owner alone. Nodes write into it whatever they like.
pub fn close_directory(run: &Path) -> io::Result<()> {
    fs::set_permissions(run, Permissions::from_mode(0o700))
}

/// Creates or empties a file that may hold a secret.
pub fn create_private(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    options
        .write(true)
        .create(true)
        .truncate(true)
        .mode(OWNER_ONLY)
        .open(path)
}

/// Replaces a file of a run, a hunt or a matrix run at once. Only its owner can read it.
pub fn write_private(directory: &Path, name: &str, contents: impl AsRef<[u8]>) -> Result<(), LoadError> {
    let (unfinished, path) = (directory.join(format!(".{name}")), directory.join(name));
    let written = create_private(&unfinished).and_then(|mut it| it.write_all(contents.as_ref()));
    written
        .and_then(|()| fs::rename(&unfinished, &path))
        // On a full disk, the half that was written would take the room of smaller files.
        .inspect_err(|_| drop(fs::remove_file(&unfinished)))
        .map_err(LoadError::unwritable(&path))
}

impl RunFile {
    /// Creates it, for a writer that adds to it while the run goes on.
    pub fn create(self, run: &Path) -> io::Result<File> {
        File::options()
            .write(true)
            .create_new(true)
            .mode(OWNER_ONLY)
            .open(self.of(run))
    }

    pub fn write(self, run: &Path, contents: impl AsRef<[u8]>) -> Result<(), LoadError> {
        write_private(run, self.name(), contents)
    }

    pub fn write_json(self, run: &Path, data: &impl Serialize) -> Result<(), LoadError> {
        self.write_encoded(run, serde_json::to_vec(data))
    }

    /// For a file that people read too.
    pub fn write_pretty(self, run: &Path, data: &impl Serialize) -> Result<(), LoadError> {
        self.write_encoded(run, serde_json::to_vec_pretty(data))
    }

    fn write_encoded(self, run: &Path, json: serde_json::Result<Vec<u8>>) -> Result<(), LoadError> {
        let json = json.map_err(|error| LoadError::unwritable(&self.of(run))(error.into()))?;
        self.write(run, json)
    }
}

pub fn write_verdict(run: &Path, summary: &Summary) -> Result<(), LoadError> {
    RunFile::Verdict.write_pretty(run, summary)
}

pub fn write_findings(run: &Path, findings: &[Findings]) -> Result<(), LoadError> {
    RunFile::Findings.write_json(run, &StoredFindings::of(findings))
}

impl Evidence {
    /// Stores it, and lists the run's files as they are now. It quotes logs and errors, so the run's secrets are hidden in it.
    pub fn write(mut self, run: &Path) -> Result<(), LoadError> {
        if !RunFile::Manifest.is_in(run) {
            // Evidence of this version without a manifest would be a damaged run.
            seal(run)?;
        }
        self.format = VERSION;
        partita_secrets::known().hide_in(&mut self);
        RunFile::Evidence.write_json(run, &self)?;
        seal(run)
    }

    /// Changes the stored evidence at once, so that even a run that is killed has what it saw. Returns the new evidence.
    pub fn amend(run: &Path, change: impl FnOnce(Evidence) -> Evidence) -> Result<Evidence, LoadError> {
        static TURN: Mutex<()> = Mutex::new(());
        let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
        let changed = change(open(run)?.evidence);
        changed.clone().write(run).map(|()| changed)
    }
}
