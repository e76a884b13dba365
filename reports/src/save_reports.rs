//! Writes the reports of a run into its directory.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

use partita_checker::findings::Findings;
use partita_stored_run::{LoadError, Run, RunFile, load};

use crate::report::{Report, StoredFindings};

/// Reads a run directory, and writes its reports into it: see [`write_loaded`].
///
/// # Errors
/// Those of [`load`], and when a file can't be written.
pub fn write(directory: &Path) -> Result<PathBuf, LoadError> {
    write_loaded(&load(directory)?)
}

/// Writes `report.html`, `junit.xml` and, after a violation, `anomaly.svg` into the directory of a loaded run. Returns
/// the path of the first.
///
/// # Errors
/// When a file can't be written.
pub fn write_loaded(run: &Run) -> Result<PathBuf, LoadError> {
    Report::of(run).write()
}

impl Report<'_> {
    /// As [`write_loaded`].
    #[doc(hidden)]
    pub fn write(&self) -> Result<PathBuf, LoadError> {
        let directory = &self.directory;
        replace(&RunFile::Junit.of(directory), &self.junit())?;
        if let Some(picture) = crate::svg::anomaly_svg(self, self.timeline()) {
            replace(&RunFile::Anomaly.of(directory), &picture)?;
        }
        let path = RunFile::Report.of(directory);
        replace(&path, &self.html())?;
        Ok(path)
    }
}

/// Writes `findings.json`.
#[doc(hidden)]
pub fn write_findings(directory: &Path, findings: &[Findings]) -> Result<(), LoadError> {
    let path = RunFile::Findings.of(directory);
    let text = serde_json::to_string(&StoredFindings::of(findings));
    replace(&path, &text.map_err(|error| LoadError::io(&path)(error.into()))?)
}

/// Writes a file such that readers see either what was there before or all of the new text.
fn replace(path: &Path, text: &str) -> Result<(), LoadError> {
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push(".tmp");
    let unfinished = PathBuf::from(unfinished);
    File::create(&unfinished)
        .and_then(|mut file| file.write_all(text.as_bytes()))
        .and_then(|()| fs::rename(&unfinished, path))
        .map_err(LoadError::io(path))
}
