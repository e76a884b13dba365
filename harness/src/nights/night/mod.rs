//! A night: the stored results of one `partita matrix`, and their reports. Nothing here starts a run.
//!
//! - [`cell`]: one entry of the matrix, and its result.
//! - [`directory`]: the directory of a night, from which it can be resumed.
//! - [`shard`]: a part of a night. [`merge`]: makes one night of those.
//! - [`summary`]: the verdict of the night.
//! - [`html`], [`junit`], [`markdown`]: the result for a browser, a CI system, and the summary of its job. The XML
//!   itself is written by `partita-reports`, as for a single run.

pub(crate) mod cell;
pub(crate) mod directory;
mod html;
mod junit;
pub(crate) mod markdown;
pub(crate) mod merge;
pub(crate) mod shard;
pub(crate) mod summary;

use crate::os::files;
use directory::NightDir;
use summary::NightSummary;

/// Writes the reports of a finished night into its directory.
pub(crate) fn write_reports(dir: &NightDir, summary: &NightSummary) -> anyhow::Result<()> {
    let write = |name, text: String| files::write(&dir.directory, name, &text);
    write("index.html", html::page(dir, summary))?;
    write("junit.xml", junit::junit(dir, summary))?;
    write("summary.md", markdown::markdown(dir, summary))?;
    write(directory::RESULT, format!("{:#}", summary::json(dir, summary)))
}
