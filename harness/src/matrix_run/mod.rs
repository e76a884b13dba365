//! A matrix run: the stored results of one `partita matrix`, and their reports. Nothing here starts a run.
//!
//! - [`matrix_test`]: one entry of the matrix, and its result.
//! - [`directory`]: the directory of a matrix run, from which it can be resumed.
//! - [`shard`]: a part of a matrix run. [`merge`]: makes one matrix run of those.
//! - [`summary`]: the verdict of the matrix run.
//! - [`html`], [`junit`], [`markdown`]: the result for a browser, a CI system, and the summary of its job. The XML
//!   itself is written by `partita-reports`, as for a single run.

pub(crate) mod directory;
mod html;
mod junit;
pub(crate) mod markdown;
pub(crate) mod matrix_test;
pub(crate) mod merge;
pub(crate) mod shard;
pub(crate) mod summary;

use crate::os::files;
use directory::MatrixDir;
use summary::MatrixSummary;

/// Writes the reports of a finished matrix run into its directory.
pub(crate) fn write_reports(dir: &MatrixDir, summary: &MatrixSummary) -> anyhow::Result<()> {
    let write = |name, text: String| files::write(&dir.directory, name, &text);
    write("index.html", html::page(dir, summary))?;
    write("junit.xml", junit::junit(dir, summary))?;
    write("summary.md", markdown::markdown(dir, summary))?;
    write(directory::RESULT, format!("{:#}", summary::json(dir, summary)))
}
