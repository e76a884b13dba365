//! Writes the reports of a run into its directory.

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};

use partita_stored_run::{LoadError, Run, RunFile, compression, load};

use crate::report::Report;

/// Reads a run directory, and writes its reports into it: see [`write_loaded`].
///
/// # Errors
/// When [`load`] fails, and when a file can't be written.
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
        RunFile::Junit.write(directory, self.junit())?;
        if let Some(picture) = crate::svg::anomaly_svg(self, self.timeline()) {
            RunFile::Anomaly.write(directory, picture)?;
        }
        RunFile::Report.write(directory, self.html())?;
        Ok(RunFile::Report.of(directory))
    }

    /// Writes the reports of a run that has just ended. Meanwhile its records are compressed, for as long as the result of
    /// `time_compression` lives.
    ///
    /// # Errors
    /// When a file can't be written.
    pub fn write_and_pack<T>(
        &self,
        time_compression: impl FnOnce() -> T + Send,
    ) -> Result<PathBuf, LoadError> {
        let directory = &self.directory;
        std::thread::scope(|scope| {
            let packed = scope.spawn(|| {
                let _timer = time_compression();
                compression::pack(directory).map_err(LoadError::unwritable(directory))
            });
            let report = self.write()?;
            packed.join().unwrap_or_else(|panic| resume_unwind(panic))?;
            Ok(report)
        })
    }
}
