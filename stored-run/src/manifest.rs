//! `partita-run.json`: the version of a run's directory, and the length of each file that holds what the run planned or saw.
//!
//! A length is that of the content, so a file may be compressed or unpacked later. It may also grow, as it does while its run goes on.
//! What was judged is not listed, since it can be made again.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::compression::{self, Lines};
use crate::{LoadError, NODE_LOG, NODES, RunFile, VERSION, read_json};

/// The files that a run adds to line by line. Only its length shows that one was cut at the end of a line.
const RECORDS: [RunFile; 9] = [
    RunFile::Replies,
    RunFile::History,
    RunFile::Faults,
    RunFile::Nodes,
    RunFile::Trace,
    RunFile::Metrics,
    RunFile::Resources,
    RunFile::Hits,
    RunFile::Traffic,
];
/// No verdict rests on these or on the nodes' logs, and users may edit them to repeat a run.
pub(crate) const INPUTS: [RunFile; 4] = [
    RunFile::Plan,
    RunFile::Definition,
    RunFile::Scenario,
    RunFile::Transcript,
];

#[derive(Serialize, Deserialize)]
pub(crate) struct Manifest {
    format: u32,
    /// In bytes, by the path within the run.
    files: BTreeMap<String, u64>,
}

/// Lists the files that a run has now. Call it after changing or leaving out any of them on purpose.
///
/// # Errors
/// When a file can't be read, or the manifest can't be written.
pub fn seal(run: &Path) -> Result<(), LoadError> {
    let nodes = fs::read_dir(run.join(NODES)).into_iter().flatten().flatten();
    let logs = nodes.map(|it| format!("{NODES}/{}/{NODE_LOG}", it.file_name().display()));
    let named = RECORDS.into_iter().chain(INPUTS).chain([RunFile::Evidence]);
    let mut files = BTreeMap::new();
    for name in named.map(|it| it.name().to_owned()).chain(logs) {
        if let Some(path) = compression::find(&run.join(&name)) {
            files.insert(name, length(&path, None).map_err(LoadError::io(&path))?);
        }
    }
    let format = VERSION;
    RunFile::Manifest.write_pretty(run, &Manifest { format, files })
}

impl Manifest {
    /// # Errors
    /// When it does not parse, or is of a later version.
    pub(crate) fn read(run: &Path) -> Result<Option<Manifest>, LoadError> {
        #[derive(Deserialize)]
        struct Version {
            format: u32,
        }
        let path = RunFile::Manifest.of(run);
        match read_json(&path)? {
            Some(Version { format }) if format > VERSION => Err(LoadError::Newer { path, format }),
            _ => read_json(&path),
        }
    }

    /// Returns a note for each damaged file on which no verdict rests.
    ///
    /// # Errors
    /// When any other is missing or cut.
    pub(crate) fn verify(&self, run: &Path) -> Result<Vec<String>, LoadError> {
        let mut notes = Vec::new();
        for (name, &listed) in &self.files {
            let is_record = RECORDS.iter().any(|it| it.name() == name);
            // The evidence is replaced while a run goes on, and would not parse if it were cut.
            let is_evidence = name == RunFile::Evidence.name();
            let Some(path) = compression::find(&run.join(name)) else {
                if is_record || is_evidence {
                    return Err(LoadError::Missing(run.join(name)));
                }
                notes.push(format!(
                    "The file {name} is missing. The verdict does not rest on it."
                ));
                continue;
            };
            let found = length(&path, Some(listed)).map_err(LoadError::io(&path))?;
            if found < listed && !is_evidence {
                let what = format!("has {found} bytes, where the run wrote {listed}");
                if is_record {
                    return Err(LoadError::Cut { path, what });
                }
                notes.push(format!(
                    "The file {name} {what}. The verdict does not rest on it."
                ));
            }
        }
        Ok(notes)
    }
}

/// The length of a file's content. The last four bytes of gzip have it, which spares unpacking a file that is as `expected`.
fn length(path: &Path, expected: Option<u64>) -> io::Result<u64> {
    let (mut file, mut last) = (File::open(path)?, [0; 4]);
    match path.extension().and_then(|it| it.to_str()) {
        Some("gz") => {
            let end = file
                .seek(SeekFrom::End(-4))
                .and_then(|_| file.read_exact(&mut last));
            let stated = end.ok().map(|()| u64::from(u32::from_le_bytes(last)));
            if let Some(stated) = stated.filter(|&it| expected.is_none_or(|expected| it == expected)) {
                return Ok(stated);
            }
            file.rewind()?;
        }
        Some("zst") => {}
        _ => return Ok(file.metadata()?.len()),
    }
    io::copy(&mut Lines::of(file)?, &mut io::sink())
}
