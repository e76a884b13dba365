//! Writes the archive of a bug report.

use std::fs::File;
use std::io::{self, BufWriter, Seek as _, Write};
use std::path::Path;

use anyhow::Context;
use flate2::Compression;
use flate2::write::GzEncoder;
use partita_nemesis::diagnostics::DATA_AT_CRASH;
use partita_stored_run::RunFile;
use tar::{Builder, EntryType, Header};

use super::SMALL_PLAN;
use super::programs::Programs;
use crate::os::output::Output;
use crate::os::safe_open::{Entry, entries, open_directory, open_in};
use crate::os::tar_archive;
use crate::run::directory::DIAGNOSTICS_FOLDER;
use crate::run::finish::used_files;
use crate::run::virtual_time::environment;

/// A larger log or history is left out, in bytes.
const FILE_MAX: u64 = 64 << 20;
/// The files of a run that hold paths of this machine, and of which the archive has other forms.
const REPLACED: [&str; 5] = [
    RunFile::Plan.name(),
    SMALL_PLAN,
    RunFile::Definition.name(),
    used_files::FILE,
    environment::FILE,
];

/// Writes these texts, the programs and the run below the folder `top`. Returns the files of the run that were too large.
pub(super) fn write(
    output: &Output,
    top: &str,
    texts: &[(String, String)],
    programs: &Programs,
    run: &Path,
) -> anyhow::Result<Vec<String>> {
    // A failure must not leave half an archive.
    let mut packed = tempfile::tempfile().context("can't create a temporary file")?;
    let write = || -> anyhow::Result<_> {
        let file = BufWriter::new(&packed);
        let mut archive = Builder::new(GzEncoder::new(file, Compression::default()));
        for (name, text) in texts {
            tar_archive::append_text(&mut archive, &format!("{top}/{name}"), text)?;
        }
        if let Some((_, folder)) = &programs.folder {
            // Commands run there, even if it has no files.
            let mut header = Header::new_gnu();
            header.set_entry_type(EntryType::Directory);
            header.set_mode(0o755);
            header.set_size(0);
            archive.append_data(&mut header, format!("{top}/{folder}"), io::empty())?;
        }
        for (program, place) in programs.packed() {
            let added = archive.append_path_with_name(program, format!("{top}/{place}"));
            added.with_context(|| format!("`{}` can't be packed", program.display()))?;
        }
        let mut left_out = Vec::new();
        append_run(&mut archive, &File::open(run)?, top, &mut left_out)?;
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
    left_out: &mut Vec<String>,
) -> io::Result<()> {
    let is_wanted = |name: &str| !REPLACED.contains(&name) && !name.starts_with(top);
    append_files(archive, run, &format!("{top}/run"), &is_wanted, left_out)?;
    let Some(nodes) = open_directory(run, "nodes") else {
        return Ok(());
    };
    for (name, _) in entries(&nodes)? {
        let Ok(Entry::Directory(node)) = open_in(&nodes, &name) else {
            continue;
        };
        let there = format!("{top}/run/nodes/{}", name.to_string_lossy());
        append_files(archive, &node, &there, &|_| true, left_out)?;
        for name in [DIAGNOSTICS_FOLDER, DATA_AT_CRASH] {
            if let Some(folder) = open_directory(&node, name) {
                tar_archive::append(archive, &folder, &format!("{there}/{name}"))?;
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
                false => tar_archive::add(file, &format!("{there}/{name}"), archive)?,
            }
        }
    }
    Ok(())
}
