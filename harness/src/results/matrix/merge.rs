//! Makes one matrix run of shards.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, anyhow, bail};
use partita_checker::Verdict;
use partita_stored_run::close_directory;

use super::{MatrixDir, MatrixRun};
use crate::os::files;
use crate::results::RESULT;
use crate::results::shards::{Merged, Placement, SHARDS_MAX, Shard, Start, target_version};
use crate::results::test::TestResult;

/// The directories of one shard: each time that it was started. The last is the latest that is complete, if any is.
type Starts = Vec<MatrixDir>;

/// Creates the matrix run of these shards in a new directory. The shards stay as they are. One that was started again may be
/// there more than once.
///
/// # Errors
/// When they are not of one matrix run, or the directory can't be written.
pub(crate) fn merge(
    shards: Vec<MatrixDir>,
    placements: Vec<Placement>,
    directory: &Path,
) -> anyhow::Result<MatrixDir> {
    let (by_number, of) = numbered(shards)?;
    let starts = by_number.iter();
    let starts = starts.flat_map(|(&number, starts)| starts.iter().map(move |it| start(number, it)));
    let lasts = || {
        by_number
            .iter()
            .filter_map(|(&number, starts)| Some((number, &starts.last()?.matrix)))
    };
    // The tests were dealt to the shards in turn, after their canaries.
    let mut sources = Vec::new();
    for (number, matrix) in lasts() {
        let canaries = matrix.tests.iter().filter(|test| test.canary.is_some()).count();
        sources.extend((0..matrix.tests.len()).map(|at| ((at + 1).saturating_sub(canaries), number, at)));
    }
    sources.sort_unstable();
    let matrix_runs: BTreeMap<u64, &MatrixRun> = lasts().collect();
    let (mut tests, mut names) = (Vec::new(), BTreeSet::new());
    for &(_, number, at) in &sources {
        let mut test = matrix_runs[&number].tests[at].clone();
        // Each shard has its own canaries.
        if test.canary.is_some() {
            test.name = format!("{}, shard {number}", test.name);
        }
        if !names.insert(test.name.clone()) {
            bail!(
                "the test `{}` is in two shards, so they are not of one plan",
                test.name
            );
        }
        tests.push(test);
    }
    let first = matrix_runs
        .values()
        .min_by_key(|matrix| &matrix.started)
        .context("there is no shard")?;
    let matrix = MatrixRun {
        shard: None,
        merged: Merged::of(of, starts, placements),
        tests,
        ..(*first).clone()
    };
    let mut merged = MatrixDir::create(directory, matrix)?;
    for (place, (_, number, at)) in sources.into_iter().enumerate() {
        let mut results = results(&by_number[&number], at);
        if let Some((from, done)) = results.pop() {
            let done = TestResult {
                name: merged.matrix.tests[place].name.clone(),
                ..with_runs(done.clone(), &from.directory, &merged.runs())?
            };
            merged.keep(place, done)?;
        }
        // The shards may be removed once they are merged.
        for (from, failed) in results.into_iter().filter(|it| it.1.verdict != Verdict::Valid) {
            with_runs(failed.clone(), &from.directory, &merged.runs())?;
        }
    }
    Ok(merged)
}

fn start(number: u64, dir: &MatrixDir) -> Start<'_> {
    let versions = dir.results().filter_map(|(test, done)| {
        // A matrix may ask for several releases.
        let words = test.tries.iter().flatten().flat_map(|word| word.splitn(2, '='));
        let program = words.skip_while(|&word| word != "--binary").nth(1);
        let run = dir.runs().join(done.attempts.first()?.run.as_ref()?.file_name()?);
        Some((&*test.target, program, target_version(&run)?))
    });
    Start {
        shard: number,
        is_complete: is_complete(dir),
        versions: versions.collect(),
    }
}

/// Whether a shard has ended, and all tests that it ran are here.
fn is_complete(shard: &MatrixDir) -> bool {
    let result = fs::read(shard.directory.join(RESULT)).unwrap_or_default();
    let result: serde_json::Value = serde_json::from_slice(&result).unwrap_or_default();
    result["tally"]["left_out"] == shard.matrix.tests.len() - shard.done.len()
}

/// The shards by their numbers, and how many the matrix run has.
fn numbered(shards: Vec<MatrixDir>) -> anyhow::Result<(BTreeMap<u64, Starts>, u64)> {
    let shard_of = |dir: &MatrixDir| -> anyhow::Result<Shard> {
        let shard = dir.matrix.shard.as_ref().and_then(|shard| shard.parse().ok());
        let shard = shard.filter(|shard: &Shard| shard.of <= SHARDS_MAX);
        shard.ok_or_else(|| {
            anyhow!(
                "`{}` is a whole matrix run, not a shard of `matrix --shard`",
                dir.directory.display()
            )
        })
    };
    let first = shards.first().context("there is no shard")?;
    let of = shard_of(first)?.of;
    let facts = |dir: &MatrixDir, of: u64| {
        let matrix = &dir.matrix;
        let sum = |sum: &Option<String>| sum.clone().unwrap_or_else(|| "no checksum".to_owned());
        [
            ("numbers of shards", of.to_string(), "the same --shard N/COUNT"),
            ("seeds", matrix.seed.to_string(), "the same --seed"),
            (
                "plans",
                sum(&matrix.plan),
                "the same file; or without one, the same systems installed",
            ),
            (
                "time budgets",
                matrix
                    .time_budget_ms
                    .map_or("none".into(), |ms| format!("{ms} ms")),
                "the same --time-budget",
            ),
            (
                "builds of Partita",
                format!("{} {}", matrix.version, sum(&matrix.build)),
                "copies of one binary",
            ),
        ]
    };
    for dir in &shards {
        let mut pairs = facts(first, of).into_iter().zip(facts(dir, shard_of(dir)?.of));
        if let Some(((what, one, remedy), (_, other, _))) = pairs.find(|(one, other)| one != other) {
            let [first, dir] = [first, dir].map(|dir| dir.directory.display());
            bail!(
                "`{first}` and `{dir}` have different {what} ({one} and {other}): run all shards with {remedy}"
            );
        }
    }
    let mut by_number: BTreeMap<u64, Starts> = BTreeMap::new();
    for dir in shards {
        by_number.entry(shard_of(&dir)?.number).or_default().push(dir);
    }
    for starts in by_number.values_mut() {
        starts.sort_by_cached_key(|dir| (is_complete(dir), dir.matrix.started.clone()));
    }
    Ok((by_number, of))
}

/// The results of a test, with the one that counts last. A violation stands, even if the shard was started again and did not find it.
fn results(starts: &[MatrixDir], test: usize) -> Vec<(&MatrixDir, &TestResult)> {
    let mut results = Vec::from_iter(starts.iter().filter_map(|dir| Some((dir, dir.done.get(&test)?))));
    results.sort_by_key(|(_, done)| done.verdict == Verdict::Invalid);
    results
}

/// Copies the runs of a test from its shard.
fn with_runs(mut done: TestResult, shard: &Path, runs: &Path) -> anyhow::Result<TestResult> {
    for attempt in &mut done.attempts {
        // The path comes from a file, so only its name is trusted.
        let name = attempt
            .run
            .take()
            .and_then(|run| Some(run.file_name()?.to_str()?.to_owned()));
        let from = name.as_ref().map(|name| shard.join("runs").join(name));
        if let (Some(name), Some(from)) = (
            name,
            from.filter(|from| from.symlink_metadata().is_ok_and(|it| it.is_dir())),
        ) {
            let made = files::create_unique(runs, &name).and_then(|to| close_directory(&to).map(|()| to));
            let to = made.with_context(|| format!("`{}` can't be copied", from.display()))?;
            partita_stored_run::copy(&from, &to)?;
            attempt.run = to.file_name().map(|name| Path::new("runs").join(name));
        }
    }
    Ok(done)
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::os::unix::fs::FileExt as _;

    use super::*;
    use crate::results::matrix::summary::MatrixSummary;
    use crate::results::matrix::tests::matrix;
    use crate::results::test::tests::{attempt, test};

    /// A finished shard of two, with a canary and one test.
    fn shard(home: &Path, name: &str, number: u64, verdict: Verdict) -> MatrixDir {
        let tests = vec![
            test("canary", Some("stale-reads")),
            test(&format!("raft seed {number}"), None),
        ];
        let shard = Some(format!("{number}/2"));
        let mut dir = MatrixDir::create(
            &home.join(name),
            MatrixRun {
                shard,
                ..matrix(tests.clone())
            },
        )
        .unwrap();
        dir.keep(
            0,
            tests[0].judge(vec![attempt(Verdict::Invalid, "stale read")], 1.0),
        )
        .unwrap();
        dir.keep(1, tests[1].judge(vec![attempt(verdict, "lost write")], 1.0))
            .unwrap();
        fs::create_dir(dir.runs().join("a")).unwrap();
        fs::write(dir.runs().join("a/report.html"), name).unwrap();
        MatrixSummary::of(&dir).write(&dir).unwrap();
        dir
    }

    #[test]
    fn a_violation_outlives_a_second_start_of_its_shard_and_keeps_its_run() {
        let home = tempfile::tempdir().unwrap();
        let of = |name, number, verdict| shard(home.path(), name, number, verdict);
        let (evicted, again) = (of("evicted", 2, Verdict::Invalid), of("again", 2, Verdict::Valid));
        let shards = vec![evicted, again, of("one", 1, Verdict::Valid)];
        let merged = merge(shards, Vec::new(), &home.path().join("all")).unwrap();
        let merged = MatrixDir::read(&merged.directory).unwrap();
        let names: Vec<&str> = merged
            .matrix
            .tests
            .iter()
            .map(|test| test.name.as_str())
            .collect();
        assert_eq!(
            names,
            ["canary, shard 1", "canary, shard 2", "raft seed 1", "raft seed 2"]
        );
        let summary = MatrixSummary::of(&merged);
        assert_eq!((summary.verdict, summary.canaries), (Verdict::Invalid, (2, 2)));
        let run = merged.done[&3].attempts[0].run.as_ref().unwrap();
        let report = fs::read_to_string(merged.directory.join(run).join("report.html"));
        assert_eq!(report.unwrap(), "evicted");
    }

    #[test]
    fn the_failed_runs_of_every_start_are_copied() {
        let home = tempfile::tempdir().unwrap();
        let shards = ["first", "second"].map(|name| shard(home.path(), name, 1, Verdict::Invalid));
        let merged = merge(shards.into(), Vec::new(), &home.path().join("all")).unwrap();
        let runs = fs::read_dir(merged.runs()).unwrap();
        let reports = runs.map(|it| fs::read_to_string(it.unwrap().path().join("report.html")).unwrap());
        assert_eq!(Vec::from_iter(BTreeSet::from_iter(reports)), ["first", "second"]);
    }

    #[test]
    fn a_shard_that_is_absent_unfinished_or_copied_in_part_is_not_exercised() {
        let home = tempfile::tempdir().unwrap();
        let of = |name, number| shard(home.path(), name, number, Verdict::Valid);
        let (killed, mut damaged) = (of("killed", 2), of("damaged", 2));
        fs::remove_file(killed.directory.join(RESULT)).unwrap();
        damaged.done.remove(&1);
        for (name, other) in [("a", None), ("b", Some(killed)), ("c", Some(damaged))] {
            let first = shard(home.path(), &format!("{name}1"), 1, Verdict::Valid);
            let shards = [first].into_iter().chain(other).collect();
            let summary = MatrixSummary::of(&merge(shards, Vec::new(), &home.path().join(name)).unwrap());
            assert_eq!(
                (summary.verdict, summary.reason.as_str()),
                (Verdict::NotExercised, "missing or unfinished: shard 2")
            );
        }
    }

    #[test]
    fn shards_of_different_matrix_runs_are_refused() {
        type Change = fn(&mut MatrixRun);
        let changes: [(Change, &str); 6] = [
            (|matrix| matrix.seed += 1, "different seeds (7 and 8)"),
            (|matrix| matrix.plan = Some("1234".into()), "different plans"),
            (|matrix| matrix.build = Some("1234".into()), "different builds"),
            (
                |matrix| matrix.shard = Some("2/3".into()),
                "different numbers of shards",
            ),
            (|matrix| matrix.time_budget_ms = None, "different time budgets"),
            (|matrix| matrix.shard = None, "is a whole matrix run"),
        ];
        for (change, expected) in changes {
            let home = tempfile::tempdir().unwrap();
            let [one, mut other] =
                [1, 2].map(|number| shard(home.path(), &number.to_string(), number, Verdict::Valid));
            change(&mut other.matrix);
            let error = merge(vec![one, other], Vec::new(), &home.path().join("all"))
                .err()
                .unwrap();
            assert!(error.to_string().contains(expected), "{error}");
            assert!(!home.path().join("all").exists());
        }
    }

    #[test]
    fn copies_keep_and_restore_the_holes_of_sparse_files() {
        let home = tempfile::tempdir().unwrap();
        let one = shard(home.path(), "one", 1, Verdict::Invalid);
        let log = File::create(one.runs().join("a/sparse")).unwrap();
        log.set_len(8_000_001).unwrap();
        for at in [0, 16_383, 5_000_000] {
            log.write_all_at(b"entry", at).unwrap();
        }
        let bytes = fs::read(one.runs().join("a/sparse")).unwrap();
        fs::write(one.runs().join("a/filled"), &bytes).unwrap();
        let run = merge(vec![one], Vec::new(), &home.path().join("all"))
            .unwrap()
            .runs()
            .join("a");
        assert!(files::size(&run).unwrap() < 1 << 20);
        let mut download = Vec::new();
        crate::os::tar_archive::write(
            &File::open(&run).unwrap(),
            "a",
            &Default::default(),
            &mut download,
        )
        .unwrap();
        assert!(download.len() < 1 << 20);
        for name in ["sparse", "filled"] {
            assert!(fs::read(run.join(name)).unwrap() == bytes, "{name}");
        }
    }
}
