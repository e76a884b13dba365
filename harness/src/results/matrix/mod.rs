//! The directory of a matrix run, with everything needed to resume it.
//!
//! ```text
//! night.json     the tests to run (written once, and locked while the matrix run is under way)
//! cells/N.json   the result of test N (each written atomically)
//! runs/          the run directories
//! index.html, junit.xml, summary.md, result.json   generated from the above
//! ```
//!
//! [`merge`] makes one matrix run of shards, and [`summary`] has its verdict.

pub(crate) mod merge;
pub(crate) mod summary;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use partita_checker::Verdict;
use serde::{Deserialize, Serialize};

use crate::os::files;
use crate::results::listing::Listing;
use crate::results::shards::Merged;
use crate::results::test::{MatrixTest, TestResult};
use crate::results::{RESULT, outputs};
use crate::triage::{Case, known};

/// The version of `night.json` and of the tests.
pub(crate) const FORMAT: u32 = 1;
/// The tests to run.
pub(crate) const FILE: &str = "night.json";

/// `night.json`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct MatrixRun {
    /// The version of the format.
    pub(crate) format: u32,
    /// The version of the program.
    pub(crate) version: String,
    /// The file that the tests were read from, as given.
    #[serde(rename = "matrix")]
    pub(crate) file: String,
    /// When it began, in UTC, as `2026-11-21T04:05:06Z`.
    pub(crate) started: String,
    /// The seed of everything random.
    pub(crate) seed: u64,
    /// The part of the matrix, as `3/8`.
    pub(crate) shard: Option<String>,
    /// In a shard: the checksums of the matrix's file and of the program, which all shards of a matrix run must share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) plan: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) build: Option<String>,
    #[serde(flatten)]
    pub(crate) merged: Merged,
    /// Only canaries start after this time, in milliseconds.
    pub(crate) time_budget_ms: Option<u64>,
    /// How often to repeat a failed test.
    pub(crate) retries: u32,
    /// How long each violation is shrunk.
    #[serde(default)]
    pub(crate) shrink_time_ms: u64,
    /// How many tests run at the same time.
    pub(crate) jobs: usize,
    /// The tests, in the order in which they run.
    #[serde(rename = "cells")]
    pub(crate) tests: Vec<MatrixTest>,
    /// The cases of the matrix runs before it, each with a test that has shown it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) earlier: Vec<Earlier>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Earlier {
    #[serde(rename = "cell")]
    pub(crate) test: MatrixTest,
    pub(crate) case: Case,
}

/// A matrix run in its directory.
pub(crate) struct MatrixDir {
    pub(crate) directory: PathBuf,
    pub(crate) matrix: MatrixRun,
    /// The results of tests, by position.
    pub(crate) done: BTreeMap<usize, TestResult>,
    /// Locked while the matrix run is under way.
    _lock: Option<File>,
}

impl MatrixDir {
    /// Creates the directory of a new matrix run, or takes an empty one.
    ///
    /// # Errors
    /// When it holds a matrix run, or can't be created.
    pub(crate) fn create(directory: &Path, matrix: MatrixRun) -> anyhow::Result<MatrixDir> {
        let cannot = || {
            format!(
                "can't create the directory of the matrix run, `{}`",
                directory.display()
            )
        };
        fs::create_dir_all(directory).with_context(cannot)?;
        for name in ["cells", "runs"] {
            fs::create_dir(directory.join(name)).with_context(cannot)?;
        }
        let text = serde_json::to_string_pretty(&matrix)?;
        let unfinished = directory.join(".night.json");
        let mut file = partita_stored_run::create_private(&unfinished).with_context(cannot)?;
        file.write_all(text.as_bytes())
            .and_then(|()| file.sync_all())
            .and_then(|()| file.lock())
            .and_then(|()| fs::rename(&unfinished, directory.join(FILE)))
            .with_context(cannot)?;
        Ok(MatrixDir {
            directory: directory.to_owned(),
            matrix,
            done: BTreeMap::new(),
            _lock: Some(file),
        })
    }

    /// Resumes a matrix run.
    ///
    /// # Errors
    /// When there is none, it can't be read, it is running, or its result would replace a file of another kind.
    pub(crate) fn resume(directory: &Path) -> anyhow::Result<MatrixDir> {
        let file = File::open(directory.join(FILE))
            .with_context(|| format!("`{}` is not the directory of a matrix run", directory.display()))?;
        if file.try_lock().is_err() {
            bail!("the matrix run in `{}` is still running", directory.display());
        }
        let mut dir = MatrixDir::read(directory)?;
        outputs::check(directory)?;
        outputs::check_result(directory)?;
        // An old result would make the matrix run look finished.
        match fs::remove_file(directory.join(RESULT)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(error).with_context(|| format!("`{}`", directory.join(RESULT).display()));
            }
            _ => {}
        }
        dir._lock = Some(file);
        Ok(dir)
    }

    /// Reads a matrix run without resuming it.
    pub(crate) fn read(directory: &Path) -> anyhow::Result<MatrixDir> {
        MatrixDir::read_with(directory, &|name| fs::read_to_string(directory.join(name)))
    }

    /// Like [`MatrixDir::read`], with a function that reads a file by its path within the directory.
    pub(crate) fn read_with(
        directory: &Path,
        read: &dyn Fn(&str) -> io::Result<String>,
    ) -> anyhow::Result<MatrixDir> {
        let about = |name: &str| format!("`{}`", directory.join(name).display());
        let text = read(FILE).with_context(|| about(FILE))?;
        let matrix: MatrixRun = serde_json::from_str(&text).with_context(|| about(FILE))?;
        if matrix.format != FORMAT {
            bail!(
                "{} has format {}, but this program reads {FORMAT}",
                about(FILE),
                matrix.format
            );
        }
        let mut done = BTreeMap::new();
        for (number, test) in matrix.tests.iter().enumerate() {
            let name = test_path(number);
            let text = match read(&name) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                read => read.with_context(|| about(&name))?,
            };
            let it: TestResult = serde_json::from_str(&text).with_context(|| about(&name))?;
            if it.name != test.name {
                bail!(
                    "{} belongs to `{}`, not to `{}`",
                    about(&name),
                    it.name,
                    test.name
                );
            }
            done.insert(number, it);
        }
        Ok(MatrixDir {
            directory: directory.to_owned(),
            matrix,
            done,
            _lock: None,
        })
    }

    /// Stores the result of a test. It counts even if it can't be written.
    pub(crate) fn keep(&mut self, number: usize, done: TestResult) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(&done)?;
        self.done.insert(number, done);
        files::write(&self.directory.join("cells"), &test_file(number), &text)
    }

    /// The positions of the tests that still have to run, or to be repeated.
    pub(crate) fn to_do(&self) -> Vec<usize> {
        let is_done = |number: &usize| self.done.get(number).is_some_and(|done| !done.unfinished);
        (0..self.matrix.tests.len())
            .filter(|number| !is_done(number))
            .collect()
    }

    /// The tests that have a result, with it.
    pub(crate) fn results(&self) -> impl Iterator<Item = (&MatrixTest, &TestResult)> {
        self.done
            .iter()
            .map(|(&number, done)| (&self.matrix.tests[number], done))
    }

    /// For each file of suppressions that is within reach: which whole classes of bugs it hides, if any.
    pub(crate) fn blind_spots(&self) -> impl Iterator<Item = String> {
        let files = BTreeSet::from_iter(self.matrix.tests.iter().map(MatrixTest::suppressions));
        files.into_iter().filter_map(|file| {
            let hidden = known::blind_spots(&known::read(&file).ok()?)?;
            Some(format!("in {}, {hidden}", file.display()))
        })
    }

    /// The groups of violations of each target that has any.
    pub(crate) fn groups(&self) -> BTreeMap<&str, Listing<'_>> {
        let mut all = BTreeMap::new();
        let empty = |test: &MatrixTest| Listing {
            cases: Vec::new(),
            directory: &self.directory,
            suppressions: test.suppressions(),
        };
        for Earlier { test, case } in &self.matrix.earlier {
            let mut case = case.clone();
            if let Some((_, done)) = self.results().find(|it| it.0.tries == test.tries) {
                let hits = done
                    .attempts
                    .iter()
                    .filter(|it| it.cases.iter().any(|it| it.signature == case.signature));
                let misses = done.attempts.iter().filter(|it| it.verdict == Verdict::Valid);
                let (hits, misses) = (hits.count() as u64, misses.count() as u64);
                case.tries.add(hits, hits + misses);
            }
            all.entry(test.target.as_str())
                .or_insert_with(|| empty(test))
                .cases
                .push(case);
        }
        for (&at, done) in &self.done {
            let (test, number) = (&self.matrix.tests[at], at as u64 + 1);
            for (attempt, case) in done
                .attempts
                .iter()
                .flat_map(|it| it.cases.iter().map(move |case| (it, case)))
            {
                let listing = all.entry(test.target.as_str()).or_insert_with(|| empty(test));
                // Merging shards gives tests other numbers, and may rename runs.
                let run = attempt
                    .run
                    .iter()
                    .flat_map(|it| it.iter())
                    .chain(case.run.iter().skip(2))
                    .collect();
                Case {
                    first: number,
                    last: number,
                    recent: case.count,
                    run,
                    ..case.clone()
                }
                .add_to(&mut listing.cases);
            }
        }
        all
    }

    /// The ok operations per second of valid runs, grouped by a name of their tests. Canaries and failed runs may have
    /// ended at any moment, so they are left out.
    pub(crate) fn throughput(&self, name: fn(&MatrixTest) -> &str) -> BTreeMap<&str, Vec<f64>> {
        let mut rates: BTreeMap<&str, Vec<f64>> = BTreeMap::new();
        for (test, done) in self.results() {
            let counts = test.canary.is_none() && done.verdict == Verdict::Valid;
            for attempt in done
                .attempts
                .iter()
                .filter(|it| counts && it.cases.is_empty() && it.ok_per_second > 0.0)
            {
                rates.entry(name(test)).or_default().push(attempt.ok_per_second);
            }
        }
        rates
    }

    /// Where run directories are created.
    pub(crate) fn runs(&self) -> PathBuf {
        self.directory.join("runs")
    }

    /// The rest of the time budget. The time between an interruption and resuming does not count.
    pub(crate) fn time_left(&self) -> Option<Duration> {
        let budget = Duration::from_millis(self.matrix.time_budget_ms?);
        let spent: f64 = self.done.values().map(|done| done.seconds).sum();
        let spent = Duration::try_from_secs_f64(spent / self.matrix.jobs.max(1) as f64).unwrap_or_default();
        Some(budget.saturating_sub(spent))
    }
}

/// The file of a test's result, within the matrix run's directory.
pub(crate) fn test_path(number: usize) -> String {
    format!("cells/{}", test_file(number))
}

fn test_file(number: usize) -> String {
    format!("{number:05}.json")
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::results::test::tests::{attempt, test};

    pub(crate) fn matrix(tests: Vec<MatrixTest>) -> MatrixRun {
        MatrixRun {
            format: FORMAT,
            version: "0.1.0".into(),
            file: "nightly.toml".into(),
            started: "2026-11-21T02:00:00Z".into(),
            seed: 7,
            time_budget_ms: Some(60_000),
            jobs: 1,
            tests,
            ..MatrixRun::default()
        }
    }

    #[test]
    fn a_killed_matrix_run_is_resumed() {
        let home = tempfile::tempdir().unwrap();
        let directory = home.path().join("nights/one");
        let tests = vec![test("a seed 1", None), test("b seed 1", None)];
        let mut dir = MatrixDir::create(&directory, matrix(tests.clone())).unwrap();
        dir.keep(1, tests[1].judge(vec![attempt(Verdict::Valid, "")], 20.0))
            .unwrap();
        let error = MatrixDir::resume(&directory).err().unwrap().to_string();
        assert!(error.contains("is still running"), "{error}");
        assert_eq!(dir.to_do(), [0]);
        let half = TestResult {
            unfinished: true,
            ..tests[0].judge(vec![attempt(Verdict::Invalid, "stale read")], 0.0)
        };
        dir.keep(0, half).unwrap();
        let done = dir.done.clone();
        drop(dir);
        fs::write(directory.join(RESULT), r#"{"tally": {}}"#).unwrap();
        // A partly written file is not a result.
        fs::write(directory.join("cells/.00000.json"), "{\"na").unwrap();
        let dir = MatrixDir::resume(&directory).unwrap();
        assert_eq!((&dir.matrix.tests, &dir.done), (&tests, &done));
        assert_eq!(dir.to_do(), [0], "it is to be tried again");
        assert_eq!(dir.done[&0].verdict, Verdict::Invalid, "and has failed");
        assert!(!directory.join(RESULT).exists(), "it is not over");
        assert_eq!(dir.time_left(), Some(Duration::from_secs(40)));
        assert!(MatrixDir::create(&directory, matrix(tests)).is_err());
        assert!(MatrixDir::resume(home.path()).is_err());
    }
}
