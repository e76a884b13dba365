//! The directory of a hunt.
//!
//! ```text
//! corpus.json       what was learned (written after each episode)
//! runs/             the run directories of episodes that showed something new
//! small-plan.toml   after a violation: the smallest plan that still fails
//! ```

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};

use super::corpus::Corpus;
use crate::files;

/// What was learned.
pub(crate) const FILE: &str = "corpus.json";

/// A hunt in its directory.
pub(crate) struct Place {
    pub(crate) directory: PathBuf,
    pub(crate) corpus: Corpus,
    /// The names of run directories that can be removed once nothing in the corpus needs them: their episodes are over.
    pub(crate) ended: BTreeSet<String>,
    /// The directory, locked while the hunt goes on.
    _lock: File,
}

impl Place {
    /// Is there a hunt in this directory?
    pub(crate) fn is_one(directory: &Path) -> bool {
        directory.join(FILE).is_file()
    }

    /// Makes the directory of a new hunt.
    ///
    /// # Errors
    /// When it can't be made, or has something else in it.
    pub(crate) fn create(directory: &Path, corpus: Corpus) -> anyhow::Result<Place> {
        let cannot = || format!("can't make the hunt's directory, `{}`", directory.display());
        fs::create_dir_all(directory).with_context(cannot)?;
        if fs::read_dir(directory).with_context(cannot)?.next().is_some() {
            bail!(
                "`{}` has something in it that is no hunt: name another directory",
                directory.display()
            );
        }
        let mut place = Place {
            _lock: lock(directory)?,
            directory: directory.canonicalize().with_context(cannot)?,
            corpus,
            ended: BTreeSet::new(),
        };
        fs::create_dir(place.runs()).with_context(cannot)?;
        place.save()?;
        Ok(place)
    }

    /// Takes up the hunt in a directory.
    ///
    /// # Errors
    /// When there is none, it goes on, or what it learned can't be read.
    pub(crate) fn resume(directory: &Path) -> anyhow::Result<Place> {
        if !Place::is_one(directory) {
            bail!(
                "`{}` is not the directory of a hunt: it has no {FILE}",
                directory.display()
            );
        }
        let lock = lock(directory)?;
        let path = directory.join(FILE);
        let about = || format!("`{}`", path.display());
        let text = fs::read_to_string(&path).with_context(about)?;
        let mut place = Place {
            directory: directory.canonicalize().with_context(about)?,
            corpus: Corpus::parse(&text).with_context(about)?,
            ended: BTreeSet::new(),
            _lock: lock,
        };
        fs::create_dir_all(place.runs()).with_context(about)?;
        // Those of a hunt that was killed.
        place.tidy()?;
        Ok(place)
    }

    /// Where run directories are made.
    pub(crate) fn runs(&self) -> PathBuf {
        self.directory.join("runs")
    }

    /// Writes what was learned, and removes the runs that taught nothing, or were broken off.
    ///
    /// # Errors
    /// When something can't be written or removed.
    pub(crate) fn save(&mut self) -> anyhow::Result<()> {
        let text = serde_json::to_string(&self.corpus)?;
        files::write(&self.directory, FILE, &text)?;
        self.remove_ended()
            .with_context(|| format!("can't remove old runs in `{}`", self.runs().display()))
    }

    /// The same for all runs that are there. None may still go on.
    ///
    /// # Errors
    /// When something can't be written or removed.
    pub(crate) fn tidy(&mut self) -> anyhow::Result<()> {
        let runs = self.runs();
        let about = || format!("`{}`", runs.display());
        for entry in fs::read_dir(&runs).with_context(about)? {
            let entry = entry.with_context(about)?;
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                self.ended.extend(entry.file_name().into_string());
            }
        }
        self.save()
    }

    fn remove_ended(&mut self) -> io::Result<()> {
        let runs = self.runs();
        let kept: BTreeSet<&str> = self.corpus.runs().collect();
        for run in self.ended.extract_if(.., |run| !kept.contains(run.as_str())) {
            // What stays only takes room, which is no reason to end a hunt.
            let _ = files::remove(&runs.join(run));
        }
        // It may have pointed to one of these.
        let latest = runs.join("latest");
        match latest.exists() {
            false if latest.is_symlink() => fs::remove_file(latest),
            _ => Ok(()),
        }
    }
}

fn lock(directory: &Path) -> anyhow::Result<File> {
    let lock = File::open(directory).with_context(|| format!("`{}`", directory.display()))?;
    if lock.try_lock().is_err() {
        bail!("the hunt in `{}` still goes on", directory.display());
    }
    Ok(lock)
}
