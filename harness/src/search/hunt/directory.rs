//! The directory of a hunt.
//!
//! ```text
//! corpus.json       the state of the hunt, written after each run
//! runs/             the runs that failed or could not be judged, and the latest that showed something new
//! control/          the run with one client and no fault, if that has failed in the latest night
//! plans/            the plans of earlier findings whose runs are gone
//! small-plan.toml   after a violation: the smallest plan that still fails
//! index.html        the result, with the groups of violations
//! summary.md        the same as Markdown
//! junit.xml         the same for a CI system
//! ```
//!
//! A CI job carries only `corpus.json` from night to night. That stays small, and has the plans of earlier findings.
//!
//! The directory may hold the user's files too. So a hunt removes only runs that it has made and recorded: those without a failure,
//! and those that only repeat a suppressed finding.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use partita_checker::Verdict;

use super::saved_state::Corpus;
use crate::os::files;
use crate::results::outputs;
use crate::run::control;

/// The file with the state of the hunt.
const FILE: &str = files::HUNT;
/// The state before the options last changed.
const SET_ASIDE: &str = "corpus.json.old";

/// A hunt in its directory.
pub(crate) struct HuntDir {
    pub(crate) path: PathBuf,
    pub(crate) corpus: Corpus,
    /// The names of the runs that are removed once the corpus does not name them. No other is ever removed.
    expendable: BTreeSet<String>,
    /// Whether it was resumed from its state alone. The program and the machine may then be others.
    pub(crate) is_carried_over: bool,
    /// Locks the directory while the hunt runs.
    _lock: File,
}

impl HuntDir {
    /// Is there a hunt in this directory?
    pub(crate) fn exists(directory: &Path) -> bool {
        directory.join(FILE).is_file()
    }

    /// Goes on with the state of a hunt that has not begun, but keeps what the old one has found.
    ///
    /// # Errors
    /// When the old state can't be set aside.
    pub(crate) fn begin_again(&mut self, new: Corpus) -> anyhow::Result<()> {
        let aside = self.path.join(SET_ASIDE);
        ensure!(
            !aside.exists() || Corpus::read(&aside).is_ok(),
            "`{}` is not replaced, since it is not the state of a hunt: move it away",
            aside.display()
        );
        files::write(&self.path, SET_ASIDE, &serde_json::to_string(&self.corpus)?)?;
        let mut old = std::mem::take(&mut self.corpus);
        // Runs are numbered anew.
        old.cases.iter_mut().for_each(|it| (it.first, it.last) = (0, 0));
        self.corpus = Corpus {
            cases: old.cases,
            nights: old.nights,
            found: old.found,
            unexplained: old.unexplained,
            warnings: old.warnings,
            ..new
        };
        self.is_carried_over = false;
        self.save()
    }

    /// Makes the directory of a new hunt.
    ///
    /// # Errors
    /// When it can't be made, or has something else in it.
    pub(crate) fn create(directory: &Path, corpus: Corpus) -> anyhow::Result<HuntDir> {
        let cannot = || format!("can't create the hunt's directory, `{}`", directory.display());
        fs::create_dir_all(directory).with_context(cannot)?;
        ensure!(
            fs::read_dir(directory).with_context(cannot)?.next().is_none(),
            "`{}` is not empty and holds no hunt: name another directory",
            directory.display()
        );
        let mut dir = HuntDir {
            _lock: lock(directory)?,
            path: directory.canonicalize().with_context(cannot)?,
            corpus,
            is_carried_over: false,
            expendable: BTreeSet::new(),
        };
        dir.save()?;
        Ok(dir)
    }

    /// Opens the directory of an existing hunt. Nothing in it changes until it is saved.
    ///
    /// # Errors
    /// When there is none, it is still running, its state can't be read, or its result would replace a file of another kind.
    pub(crate) fn resume(directory: &Path) -> anyhow::Result<HuntDir> {
        ensure!(
            HuntDir::exists(directory),
            "`{}` is not the directory of a hunt: it has no {FILE}",
            directory.display()
        );
        let about = || format!("`{}`", directory.display());
        let mut dir = HuntDir {
            _lock: lock(directory)?,
            path: directory.canonicalize().with_context(about)?,
            corpus: Corpus::read(&directory.join(FILE)).with_context(|| {
                format!(
                    "can't go on in {}; name another directory, or move its {FILE} away",
                    about()
                )
            })?,
            expendable: BTreeSet::new(),
            is_carried_over: !directory.join("runs").exists(),
        };
        outputs::check(directory)?;
        dir.forget_missing_runs();
        if dir.is_carried_over {
            dir.corpus.capacity = Default::default();
        }
        let (runs, kept) = (dir.runs(), dir.corpus.kept.iter().filter_map(|it| it.run.clone()));
        // The names come from a file, and may lead elsewhere.
        let is_plain = |name: &str| Path::new(name).file_name() == Some(name.as_ref());
        dir.expendable = kept
            .filter(|it| is_plain(it) && has_no_failure(&runs.join(it)))
            .collect();
        Ok(dir)
    }

    fn forget_missing_runs(&mut self) {
        let (runs, corpus) = (self.runs(), &mut self.corpus);
        let is_there = |run: &String| runs.join(run).is_dir();
        corpus.found.retain(|it| is_there(&it.run));
        corpus.warnings.retain(is_there);
        corpus
            .unexplained
            .retain(|it| it.run.as_ref().map_or(!self.is_carried_over, is_there));
        for kept in &mut corpus.kept {
            kept.run.take_if(|run| !is_there(run));
        }
        for case in corpus
            .cases
            .iter_mut()
            .filter(|it| !self.path.join(&it.run).is_dir())
        {
            case.plan.clear();
        }
    }

    /// Where run directories are made.
    pub(crate) fn runs(&self) -> PathBuf {
        self.path.join("runs")
    }

    /// The folder for the control of this night. It replaces that of an earlier night, and gets a number if the user has files there.
    pub(crate) fn control(&self) -> PathBuf {
        let is_taken = |path: &Path| {
            (path.symlink_metadata())
                .is_ok_and(|it| !it.is_dir() || partita_stored_run::foreign_entry(path).is_some())
        };
        let (mut path, mut number) = (self.path.join(control::FOLDER), 1);
        while is_taken(&path) {
            number += 1;
            path = self.path.join(format!("{}-{number}", control::FOLDER));
        }
        path
    }

    /// Lets a run that this hunt has just made go, once the corpus does not name it.
    pub(super) fn release(&mut self, run: &Path) {
        self.expendable
            .extend(run.file_name().and_then(|it| Some(it.to_str()?.to_owned())));
    }

    /// Writes the corpus, and removes the expendable runs that it does not name. On a full disk, the runs without a failure and the page
    /// make room for it.
    ///
    /// # Errors
    /// When it can't be written even so.
    pub(crate) fn save(&mut self) -> anyhow::Result<()> {
        let runs = self.runs();
        fs::create_dir_all(&runs).with_context(|| format!("can't create `{}`", runs.display()))?;
        let given = self.corpus.command.iter().chain(&self.corpus.drawn);
        (self.corpus.secret_variables).extend(given.filter_map(|it| partita_secrets::secret_variable(it)));
        if self.write().is_err() {
            self.corpus.kept.iter_mut().for_each(|it| it.run = None);
            self.remove_expendable();
            outputs::remove_page(&self.path);
            self.write()?;
        }
        self.remove_expendable();
        Ok(())
    }

    fn write(&self) -> anyhow::Result<()> {
        files::write(&self.path, FILE, &serde_json::to_string(&self.corpus)?)
    }

    fn remove_expendable(&mut self) {
        let runs = self.runs();
        let (kept, latest) = (BTreeSet::from_iter(self.corpus.runs()), runs.join("latest"));
        for run in self.expendable.extract_if(.., |run| !kept.contains(run.as_str())) {
            // A leftover only wastes space, which is no reason to end a hunt.
            let _ = partita_stored_run::remove(&runs.join(&run));
            if latest.read_link().is_ok_and(|it| it == Path::new(&run)) {
                let _ = fs::remove_file(&latest);
            }
        }
    }
}

/// Whether a stored run has passed, or has only done too little.
fn has_no_failure(run: &Path) -> bool {
    partita_stored_run::verdict(run).is_ok_and(|it| it.verdict < Verdict::Unknown)
}

fn lock(directory: &Path) -> anyhow::Result<File> {
    let lock = File::open(directory).with_context(|| format!("`{}`", directory.display()))?;
    if lock.try_lock().is_err() {
        bail!("the hunt in `{}` is still running", directory.display());
    }
    Ok(lock)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::hunt::saved_state::tests::{corpus, result, schedule};

    #[test]
    fn a_control_replaces_that_of_the_last_night_but_no_file_of_the_user() {
        let home = tempfile::tempdir().unwrap();
        let dir = HuntDir::create(home.path(), corpus()).unwrap();
        let first = dir.control();
        fs::create_dir_all(first.join("run")).unwrap();
        partita_stored_run::seal(&first.join("run")).unwrap();
        assert_eq!(dir.control(), first);
        fs::write(first.join("run/notes.txt"), "").unwrap();
        assert_eq!(dir.control(), dir.path.join("control-2"));
    }

    #[test]
    fn only_recorded_runs_without_a_failure_are_removed() {
        let home = tempfile::tempdir().unwrap();
        let mut dir = HuntDir::create(home.path(), corpus()).unwrap();
        let runs = [
            ("passed", "valid"),
            ("unjudged", "unknown"),
            ("../outside", "valid"),
            ("foreign", "valid"),
        ];
        for (name, verdict) in runs {
            let run = dir.runs().join(name);
            fs::create_dir(&run).unwrap();
            partita_stored_run::RunFile::Plan.write(&run, "").unwrap();
            fs::write(
                partita_stored_run::RunFile::Verdict.of(&run),
                format!(r#"{{"verdict": "{verdict}"}}"#),
            )
            .unwrap();
            if name != "foreign" {
                dir.corpus.record(schedule(&[]), name, result(&[name], 0..0));
            }
        }
        dir.save().unwrap();
        let folder = dir.runs();
        drop(dir);
        // With other options, the hunt needs none of them.
        HuntDir::resume(home.path())
            .unwrap()
            .begin_again(corpus())
            .unwrap();
        assert_eq!(
            runs.map(|it| folder.join(it.0).exists()),
            [false, true, true, true]
        );
    }
}
