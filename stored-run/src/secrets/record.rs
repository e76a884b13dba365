//! `secrets.jsonl`: lets a later process mask what only the run's own process knew.
//!
//! A saved value is written into it. A secret of the environment never is. The run overwrites that in its logs and records when it
//! [closes](close). Where it must stay, as in a node's data, the record says where it stands.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Component, Path, PathBuf};

use partita_secrets::{Secret, Secrets, find};
use serde::{Deserialize, Serialize};

use super::files::each_piece;
use crate::manifest::INPUTS;
use crate::write::OWNER_ONLY;
use crate::{LoadError, RunFile};

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Entry {
    /// The name of a variable of the environment that has a secret.
    Variable(String),
    /// A value that a step has saved.
    Secret(String),
    /// A secret of the environment stands in this file of the run.
    Place { file: PathBuf, start: u64, length: u16 },
    /// Each secret of the environment is overwritten, or has its place.
    Closed,
}

fn read(run: &Path) -> Vec<Entry> {
    let bytes = super::read_file(&RunFile::Secrets.of(run)).unwrap_or_default();
    let lines = bytes.split(|&it| it == b'\n');
    Vec::from_iter(lines.filter_map(|it| serde_json::from_slice(it).ok()))
}

fn append(run: &Path, entries: impl IntoIterator<Item = Entry>) -> Result<(), LoadError> {
    let lines = entries
        .into_iter()
        .filter_map(|it| serde_json::to_string(&it).ok());
    let (text, path) = (
        String::from_iter(lines.map(|it| it + "\n")),
        RunFile::Secrets.of(run),
    );
    if text.is_empty() {
        return Ok(());
    }
    let file = File::options()
        .append(true)
        .create(true)
        .mode(OWNER_ONLY)
        .open(&path);
    file.and_then(|mut it| it.write_all(text.as_bytes()))
        .map_err(LoadError::unwritable(&path))
}

/// The secrets that the record has or points to.
pub(super) fn secrets(run: &Path) -> Vec<Secret> {
    let of_entry = |entry| match entry {
        Entry::Secret(value) => find::in_saved("secret", &value),
        Entry::Place { file, start, length } => {
            let value = read_place(run, &file, start, length);
            Vec::from_iter(value.and_then(|it| Secret::of(&it)))
        }
        Entry::Variable(_) | Entry::Closed => Vec::new(),
    };
    Vec::from_iter(read(run).into_iter().flat_map(of_entry))
}

fn read_place(run: &Path, file: &Path, start: u64, length: u16) -> Option<String> {
    let is_inside = file.components().all(|it| matches!(it, Component::Normal(_)));
    let (path, mut bytes) = (run.join(file), vec![0; length.into()]);
    let file = File::open(Some(path).filter(|it| is_inside && it.is_file())?).ok()?;
    file.read_exact_at(&mut bytes, start).ok()?;
    String::from_utf8(bytes).ok()
}

/// The variables whose secrets may still stand in the nodes' files, since the run has not closed, and that this process lacks.
pub(crate) fn unmasked_variables(run: &Path) -> Vec<String> {
    let entries = read(run);
    let is_closed = entries.contains(&Entry::Closed);
    let lacking = entries.into_iter().filter_map(|it| match it {
        Entry::Variable(name) if !is_closed && std::env::var_os(&name).is_none() => Some(name),
        _ => None,
    });
    lacking.collect()
}

/// Each known secret that the environment has, with the name of its variable.
fn of_environment() -> Vec<(String, Secret)> {
    let (known, mut found) = (partita_secrets::known(), Vec::new());
    for (name, value) in find::environment() {
        let has = |it: &&Secret| match it {
            // Other variables have a plain word by chance.
            Secret::Word(_) => find::in_variable(&name, &value).contains(it),
            _ => value.contains(it.text()),
        };
        found.extend(known.iter().filter(has).map(|it| (name.clone(), it.clone())));
    }
    found
}

/// Notes which variables of the environment have secrets. Call it before any node of the run starts.
///
/// # Errors
/// When the record can't be written.
pub fn begin(run: &Path) -> Result<(), LoadError> {
    super::recall(run);
    let names = BTreeSet::from_iter(of_environment().into_iter().map(|it| it.0));
    append(run, names.into_iter().map(Entry::Variable))
}

/// Stores the values that this process has saved, of which so many are `kept` already.
///
/// # Errors
/// When the record can't be written.
pub fn keep_saved(run: &Path, kept: &mut usize) -> Result<(), LoadError> {
    let saved = partita_secrets::saved(*kept);
    *kept += saved.len();
    append(run, saved.iter().map(|it| Entry::Secret(it.text().into())))
}

/// Leaves the logs of a run whose nodes have ended to their owner alone, and makes a later report or export independent of this
/// process and its environment.
///
/// # Errors
/// The first, after the other files were dealt with.
pub fn close(run: &Path) -> Result<(), LoadError> {
    super::recall(run);
    let (entries, logs) = (read(run), super::logs(run));
    let is_secret = |it: &&Entry| matches!(it, Entry::Secret(_));
    let mut results = vec![keep_saved(run, &mut entries.iter().filter(is_secret).count())];
    let private = |it: &PathBuf| {
        fs::set_permissions(it, Permissions::from_mode(OWNER_ONLY)).map_err(LoadError::unwritable(it))
    };
    results.extend(logs.iter().map(private));
    let secrets = Secrets::from_iter(of_environment().into_iter().map(|it| it.1));
    if secrets.is_empty() || entries.contains(&Entry::Closed) {
        return results.into_iter().collect();
    }
    // A replay reads these, and a node's data is evidence.
    let must_stay = |name: &str| {
        let mut read_again = INPUTS
            .into_iter()
            .chain([RunFile::SmallPlan, RunFile::Environment]);
        read_again.any(|it| it.name() == name)
    };
    let records = RunFile::ALL.iter().filter(|it| !must_stay(it.1));
    let overwritten = BTreeSet::from_iter(records.map(|it| run.join(it.1)).chain(logs));
    for path in super::files_below(run) {
        results.push(match overwritten.contains(&path) {
            true => overwrite(&secrets, &path).map_err(LoadError::unwritable(&path)),
            false => append(run, places(&secrets, run, &path)),
        });
    }
    results.into_iter().collect::<Result<(), _>>()?;
    let has_begun = entries.iter().any(|it| matches!(it, Entry::Variable(_)));
    let is_closed = has_begun && unmasked_variables(run).is_empty();
    append(run, is_closed.then_some(Entry::Closed))
}

fn overwrite(secrets: &Secrets, path: &Path) -> std::io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    each_piece(secrets, &file, |at, piece, masked| match piece == masked {
        true => Ok(()),
        false => file.write_all_at(masked, at),
    })
}

/// One place for each spelling of a secret in this file. What can't be read can't be exported either.
fn places(secrets: &Secrets, run: &Path, path: &Path) -> Vec<Entry> {
    let (mut seen, mut found) = (BTreeSet::new(), Vec::new());
    let search = |file| {
        super::files::each_place(secrets, &file, |start, bytes| {
            if let (Ok(file), Ok(length)) = (path.strip_prefix(run), u16::try_from(bytes.len()))
                && seen.insert(bytes.to_vec())
            {
                let file = file.to_owned();
                found.push(Entry::Place { file, start, length });
            }
        })
    };
    let _ = File::open(path).and_then(search);
    found
}
