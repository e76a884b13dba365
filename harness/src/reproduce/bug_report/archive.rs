//! Writes the archive of a bug report.

use std::fs::File;
use std::io::{self, BufWriter, Seek as _, Write};
use std::path::Path;

use anyhow::Context;
use flate2::Compression;
use flate2::write::GzEncoder;
use partita_nemesis::diagnostics::DATA_AT_CRASH;
use partita_secrets::Secrets;
use partita_stored_run::RunFile;
use partita_stored_run::secrets::masked;
use tar::{Builder, EntryType, Header};

use super::SMALL_PLAN;
use super::placeholders::Placeholders;
use crate::os::output::Output;
use crate::os::safe_open::{Entry, entries, open_directory, open_in};
use crate::os::tar_archive;
use crate::run::finish::used_files;
use crate::run::virtual_time::environment;
use partita_stored_run::DIAGNOSTICS_FOLDER;

/// A larger log or history is left out, in bytes.
const FILE_MAX: u64 = 64 << 20;
/// The files of a run that hold paths of this machine, of which the archive has other forms or none.
const REPLACED: [&str; 7] = [
    RunFile::Junit.name(),
    RunFile::Scenario.name(),
    RunFile::Plan.name(),
    SMALL_PLAN,
    RunFile::Definition.name(),
    used_files::FILE,
    environment::FILE,
];

/// What an archive has below its folder `top`.
pub(super) struct Contents<'a> {
    pub(super) top: &'a str,
    /// By their names.
    pub(super) texts: Vec<(String, String)>,
    pub(super) programs: Vec<(&'a str, File)>,
    /// The definition's folder.
    pub(super) folder: Option<&'a str>,
    pub(super) run: &'a Path,
    pub(super) secrets: &'a Secrets,
}

/// A copy of one of the user's files, which is called `name` in the archive. A text gets placeholders, and anything else is masked.
pub(super) fn without_secrets(
    path: &Path,
    name: &str,
    secrets: &Secrets,
    placeholders: &mut Placeholders<'_>,
) -> io::Result<File> {
    let mut copy = masked(secrets, &File::open(path)?)?;
    if let Ok(text) = std::fs::read_to_string(path) {
        copy.set_len(0)?;
        copy.write_all(placeholders.put_into(name, &text).as_bytes())?;
    }
    Ok(copy)
}

/// Returns the files of the run that were too large.
pub(super) fn write(output: &Output, contents: Contents<'_>) -> anyhow::Result<Vec<String>> {
    let Contents {
        top, run, secrets, ..
    } = contents;
    // A failure must not leave half an archive.
    let mut packed = tempfile::tempfile().context("can't create a temporary file")?;
    let write = || -> anyhow::Result<_> {
        let file = BufWriter::new(&packed);
        let mut archive = Builder::new(GzEncoder::new(file, Compression::default()));
        for (name, text) in &contents.texts {
            tar_archive::append_text(&mut archive, &format!("{top}/{name}"), text)?;
        }
        if let Some(folder) = contents.folder {
            // Commands run there, even if it has no files.
            let mut header = Header::new_gnu();
            header.set_entry_type(EntryType::Directory);
            header.set_mode(0o755);
            header.set_size(0);
            archive.append_data(&mut header, format!("{top}/{folder}"), io::empty())?;
        }
        for (place, program) in contents.programs {
            tar_archive::add(program, &format!("{top}/{place}"), &mut archive)?;
        }
        let mut left_out = Vec::new();
        append_run(&mut archive, &File::open(run)?, top, secrets, &mut left_out)?;
        archive.into_inner()?.finish()?.flush()?;
        Ok(left_out)
    };
    let left_out = write().with_context(|| format!("`{}` can't be written", output.path().display()))?;
    packed.rewind()?;
    output.copy(packed).map(|()| left_out)
}

fn append_run(
    archive: &mut Builder<impl Write>,
    run: &File,
    top: &str,
    secrets: &Secrets,
    left_out: &mut Vec<String>,
) -> io::Result<()> {
    let is_wanted = |name: &str| !REPLACED.contains(&name) && !name.starts_with(top);
    append_files(archive, run, &format!("{top}/run"), &is_wanted, secrets, left_out)?;
    let Some(nodes) = open_directory(run, partita_stored_run::NODES) else {
        return Ok(());
    };
    for (name, _) in entries(&nodes)? {
        let Ok(Entry::Directory(node)) = open_in(&nodes, &name) else {
            continue;
        };
        let there = format!("{top}/run/nodes/{}", name.to_string_lossy());
        append_files(archive, &node, &there, &|_| true, secrets, left_out)?;
        for name in [DIAGNOSTICS_FOLDER, DATA_AT_CRASH] {
            if let Some(folder) = open_directory(&node, name) {
                tar_archive::append_masked(archive, &folder, &format!("{there}/{name}"), secrets)?;
            }
        }
    }
    Ok(())
}

/// The files directly in a directory.
fn append_files(
    archive: &mut Builder<impl Write>,
    directory: &File,
    there: &str,
    is_wanted: &dyn Fn(&str) -> bool,
    secrets: &Secrets,
    left_out: &mut Vec<String>,
) -> io::Result<()> {
    for (entry, kind) in entries(directory)? {
        let name = entry.to_string_lossy();
        if kind.is_file()
            && !name.starts_with('.')
            && is_wanted(&name)
            && let Entry::File(file) = open_in(directory, &entry)?
        {
            match file.metadata()?.len() > FILE_MAX {
                true => left_out.push(format!("{there}/{name}")),
                false => tar_archive::add(masked(secrets, &file)?, &format!("{there}/{name}"), archive)?,
            }
        }
    }
    Ok(())
}
