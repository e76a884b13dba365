//! A hunt on several machines: each shard hunts with a seed of its own, and their results give one verdict.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use partita_checker::Verdict;
use partita_stored_run::RunFile;
use serde::{Deserialize, Serialize};

use super::saved_state::Corpus;
use crate::os::files;
use crate::os::own_executable::command;
use crate::remote::{Machines, SentFiles, Work};
use crate::results::listing;
use crate::results::shards::{Merged, Placement, Start};
use crate::results::test::{Attempt, TestResult};
use crate::results::{RESULT, outputs};
use crate::text::units::{counted, stamp};
use crate::triage::{Case, carry_over, end_night};
use crate::verdict::rank;

/// The cases of all hunts in a directory.
const CASES: &str = "cases.json";

/// How much longer than its time a shard may take: its last runs have to end.
const OVERTIME: Duration = Duration::from_secs(1_800);

/// What came of one start of a shard.
#[derive(Serialize)]
pub(crate) struct ShardOutcome {
    shard: u64,
    verdict: Verdict,
    reason: String,
    #[serde(rename = "episodes")]
    runs: u64,
    target_version: Option<String>,
    /// The run with its violation.
    pub(crate) run_dir: Option<PathBuf>,
    #[serde(skip)]
    seconds: f64,
    #[serde(skip)]
    has_ended: bool,
    #[serde(skip)]
    has_known: bool,
}

/// What matters here of a shard's `result.json`.
#[derive(Deserialize)]
struct Stored {
    verdict: Verdict,
    reason: String,
    #[serde(default)]
    found: serde_json::Value,
}

/// What the machines are to do. `corpus` is that of a hunt that has not begun.
pub(crate) fn work(
    machines: &Machines,
    corpus: &Corpus,
    time: Duration,
    jobs: Option<u16>,
) -> anyhow::Result<Work> {
    let (mut words, mut sent) = (corpus.command.clone(), SentFiles::default());
    if let (true, [_, target, options @ ..]) = (machines.get_files(), &mut words[..]) {
        *target = sent.add_target(Path::new(""), target)?;
        sent.add_programs(options)?;
    }
    let corpus = &Corpus {
        crash_points: corpus.crash_points.clone(),
        cases: corpus
            .cases
            .iter()
            .map(|it| Case {
                count: 0,
                plan: String::new(),
                ..it.clone()
            })
            .collect(),
        known: corpus.known.clone(),
        manner: corpus.manner,
        ..Corpus::new(words, corpus.varied.clone())
    };
    Ok(Work {
        sent,
        command: &["hunt", "--like"],
        file: serde_json::to_string(corpus).context("can't serialize the hunt")?,
        options: vec![format!("--time-budget={}ms", time.as_millis())],
        shards: machines.shards(),
        jobs,
        longest: time.saturating_add(OVERTIME),
        is_cancelled: Default::default(),
    })
}

/// Whether the text of a shard's `result.json` reports a violation.
pub(crate) fn has_violation(result: &str) -> bool {
    serde_json::from_str(result).is_ok_and(|it: Stored| it.verdict == Verdict::Invalid)
}

/// Reads what a start of this shard left in its directory.
pub(crate) fn outcome(shard: u64, start: &Path) -> anyhow::Result<ShardOutcome> {
    let about = || format!("the shard in `{}`", start.display());
    let corpus = Corpus::read(&start.join(files::HUNT))?;
    let stored = std::fs::read(start.join(RESULT))
        .ok()
        .map(|text| serde_json::from_slice(&text));
    let stored: Option<Stored> = stored.transpose().with_context(about)?;
    let has_ended = stored.is_some();
    let runs = start.join("runs");
    let found = stored
        .as_ref()
        .and_then(|it| Path::new(it.found["run_dir"].as_str()?).file_name());
    let run_dir = found.map(|name| runs.join(name));
    let (verdict, reason) = match stored {
        Some(stored) => (stored.verdict, stored.reason),
        None if let Some(it) = corpus.cases.iter().find(|it| it.fails()) => (
            Verdict::Invalid,
            format!("it was lost after it had found: {}", listing::headline(it)),
        ),
        None if corpus
            .found
            .iter()
            .all(|found| corpus.cases.iter().any(|it| it.run.ends_with(&found.run))) =>
        {
            (Verdict::NotExercised, "it did not run to its end".into())
        }
        // The shard would have tried it again if the cluster was only late.
        None => (
            Verdict::Unknown,
            format!("it was lost after a run had failed: see {}", runs.display()),
        ),
    };
    Ok(ShardOutcome {
        shard,
        verdict,
        reason,
        runs: corpus.runs,
        target_version: corpus.target_version,
        run_dir,
        seconds: corpus.seconds,
        has_ended,
        has_known: corpus.cases.iter().any(|it| it.recent > 0 && it.known.is_some()),
    })
}

/// Takes over the crash points and the cases of an earlier hunt in this directory, and returns where the new one goes: into a folder below it.
pub(crate) fn continue_in(directory: &Path, corpus: &mut Corpus) -> anyhow::Result<PathBuf> {
    let earlier = directory.join(files::CRASH_POINTS);
    if !earlier.exists() {
        return Ok(directory.to_owned());
    }
    ensure!(
        !RunFile::Plan.of(directory).exists(),
        "`{}` holds a run, and no hunt: name another --dir",
        directory.display()
    );
    outputs::check(directory)?;
    corpus.crash_points = files::read_json(&earlier)?;
    if directory.join(CASES).exists() {
        corpus.cases = carry_over(files::read_json(&directory.join(CASES))?, &corpus.known);
    }
    Ok(directory.join(stamp(SystemTime::now())))
}

/// Adds the crash points and the cases of the shards in these folders to the corpus, and stores all for the next hunt in this directory.
pub(crate) fn unite<'a>(
    directory: &Path,
    corpus: &mut Corpus,
    starts: impl Iterator<Item = &'a PathBuf>,
) -> anyhow::Result<()> {
    let earlier = corpus.cases.len();
    for start in starts {
        let shard = Corpus::read(&start.join(files::HUNT))?;
        corpus.crash_points.unite(&shard.crash_points);
        // A shard has begun with the same cases, in the same order.
        for (own, case) in corpus
            .cases
            .iter_mut()
            .zip(&shard.cases)
            .take(earlier)
            .filter(|it| it.1.recent == 0)
        {
            own.tries.add(case.tries.recent_hits, case.tries.recent_runs);
        }
        for case in shard.cases.into_iter().filter(|it| it.recent > 0) {
            Case {
                run: start.strip_prefix(directory).unwrap_or(start).join(&case.run),
                ..case
            }
            .add_to(&mut corpus.cases);
        }
        if shard.crash_faults.len() > corpus.crash_faults.len() {
            corpus.crash_faults = shard.crash_faults;
        }
    }
    let mut cases = corpus.cases.clone();
    end_night(&mut cases);
    files::write(directory, CASES, &serde_json::to_string(&cases)?)?;
    files::write(
        directory,
        files::CRASH_POINTS,
        &serde_json::to_string(&corpus.crash_points)?,
    )
}

impl ShardOutcome {
    /// A start that was lost says nothing, unless it had seen something. Another start may take its place.
    pub(crate) fn counts(&self) -> bool {
        self.has_ended || self.verdict != Verdict::NotExercised
    }

    /// The start as a test of the hunt in this directory.
    pub(crate) fn as_test(&self, directory: &Path, merged: &Merged) -> TestResult {
        let attempt = self.run_dir.iter().map(|run| Attempt {
            verdict: self.verdict,
            command: command(&[
                "run".into(),
                "--plan".into(),
                RunFile::Plan.of(run).display().to_string(),
            ]),
            run: Some(run.strip_prefix(directory).unwrap_or(run).into()),
            ..Attempt::default()
        });
        TestResult {
            name: format!(
                "shard {}",
                Placement::with_failure(&merged.placements, self.shard)
            ),
            verdict: self.verdict,
            reason: self.reason.clone(),
            attempts: attempt.collect(),
            seconds: self.seconds,
            unfinished: false,
        }
    }
}

/// Sums up the starts of `count` shards that have hunted in this target.
pub(crate) fn merge(
    outcomes: &[ShardOutcome],
    target: &str,
    count: u64,
    placements: Vec<Placement>,
) -> Merged {
    let starts = outcomes.iter().map(|it| Start {
        shard: it.shard,
        is_complete: it.has_ended,
        versions: Vec::from_iter(it.target_version.clone().map(|it| (target, None, it))),
    });
    Merged::of(count, starts, placements)
}

/// The worst of `count` shards. A violation may have ended the others, so it outranks their failures.
pub(crate) fn judge(outcomes: &[ShardOutcome], count: u64, merged: &Merged) -> (Verdict, String) {
    let failed = outcomes
        .iter()
        .filter(|it| it.counts() && it.verdict != Verdict::Valid);
    if let Some(worst) = failed.rev().max_by_key(|it| rank(it.verdict)) {
        let name = Placement::with_failure(&merged.placements, worst.shard);
        return (worst.verdict, format!("shard {name}: {}", worst.reason));
    }
    let runs = counted(outcomes.iter().map(|outcome| outcome.runs).sum(), "run");
    let came = match outcomes.iter().any(|it| it.has_known) {
        true => "only suppressed violations came",
        false => "nothing was violated",
    };
    match merged.missing() {
        Some(missing) => (Verdict::NotExercised, format!("{came} in {runs}; {missing}")),
        None => (
            Verdict::Valid,
            format!("{came} in {runs} of {}", counted(count, "shard")),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_hunt_in_a_directory_begins_with_the_crash_points_of_all_shards() {
        let home = tempfile::tempdir().unwrap();
        let (home, mut next) = (home.path(), Corpus::default());
        assert_eq!(continue_in(home, &mut next).unwrap(), home);
        let starts = ["link", "mkdir"].map(|call| {
            let counts = serde_json::json!({"seen": {}, "before": {}, "after": {"kill": 1}, "awaited_ms": 0});
            let points = serde_json::json!({format!("{call} of a following start"): counts});
            let shard = Corpus {
                crash_points: serde_json::from_value(points).unwrap(),
                crash_faults: vec!["kill".into()],
                ..Corpus::new(Vec::new(), Default::default())
            };
            let start = files::create_unique(home, call).unwrap();
            files::write(&start, files::HUNT, &serde_json::to_string(&shard).unwrap()).unwrap();
            start
        });
        let mut all = Corpus::default();
        unite(home, &mut all, starts.iter()).unwrap();
        assert_eq!(all.crash_point_coverage().visited, 2);
        assert_eq!(continue_in(home, &mut next).unwrap().parent(), Some(home));
        assert_eq!(next.crash_points, all.crash_points);
        for foreign in ["index.html", "plan.toml"] {
            std::fs::write(home.join(foreign), "mine").unwrap();
            assert!(continue_in(home, &mut next).is_err(), "{foreign}");
            std::fs::remove_file(home.join(foreign)).unwrap();
        }
    }

    #[test]
    fn a_lost_shard_is_no_pass_and_a_second_start_hides_nothing() {
        use Verdict::{Invalid, NotExercised, Unknown, Valid};
        for (starts, expected) in [
            (&[(1, Valid, true), (2, Valid, true)][..], Valid),
            (&[(1, Valid, true)], NotExercised),
            (&[(1, Valid, true), (2, NotExercised, false)], NotExercised),
            (
                &[(1, Valid, true), (2, NotExercised, false), (2, Valid, true)],
                Valid,
            ),
            (
                &[(1, Valid, true), (2, Unknown, false), (2, Valid, true)],
                Unknown,
            ),
            (&[(1, Unknown, false), (2, Invalid, true)], Invalid),
        ] {
            let outcome = |&(shard, verdict, has_ended)| ShardOutcome {
                shard,
                verdict,
                reason: String::new(),
                runs: 1,
                target_version: None,
                run_dir: None,
                seconds: 1.0,
                has_known: false,
                has_ended,
            };
            let outcomes = Vec::from_iter(starts.iter().map(outcome));
            let merged = merge(&outcomes, "kv", 2, Vec::new());
            assert_eq!(judge(&outcomes, 2, &merged).0, expected, "{starts:?}");
        }
    }
}
