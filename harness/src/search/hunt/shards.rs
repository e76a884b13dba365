//! A hunt on several machines: each shard hunts with a seed of its own, and their results give one verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::Context;
use partita_checker::Verdict;
use serde::{Deserialize, Serialize};

use super::saved_state::Corpus;
use crate::matrix_run::directory::{RESULT, ShardVersion};
use crate::matrix_run::shard::Placement;
use crate::matrix_run::summary::version_warnings;
use crate::os::files;
use crate::remote::{Machines, SentFiles, Work};
use crate::text::units::{counted, stamp};
use crate::triage::{Case, end_night, known};

/// The cases of all hunts in a directory.
const CASES: &str = "cases.json";

/// How much longer than its time a shard may take: its last runs have to end.
const OVERTIME: Duration = Duration::from_secs(1_800);

/// What came of one start of a shard.
#[derive(Serialize)]
pub(crate) struct Outcome {
    shard: u64,
    verdict: Verdict,
    reason: String,
    #[serde(rename = "episodes")]
    runs: u64,
    target_version: Option<String>,
    /// The run with its violation.
    pub(crate) run_dir: Option<PathBuf>,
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
    let (mut command, mut sent) = (corpus.command.clone(), SentFiles::default());
    if let (true, [_, target, options @ ..]) = (machines.get_files(), &mut command[..]) {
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
        ..Corpus::new(command, corpus.varied.clone())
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
pub(crate) fn outcome(shard: u64, start: &Path) -> anyhow::Result<Outcome> {
    let about = || format!("the shard in `{}`", start.display());
    let corpus = std::fs::read_to_string(start.join(files::HUNT)).with_context(about)?;
    let corpus = Corpus::parse(&corpus).with_context(about)?;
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
            format!("it was lost after it had found: {}", it.headline()),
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
    Ok(Outcome {
        shard,
        verdict,
        reason,
        runs: corpus.runs,
        target_version: corpus.target_version,
        run_dir,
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
    corpus.crash_points = files::read_json(&earlier)?;
    if directory.join(CASES).exists() {
        corpus.cases = files::read_json(&directory.join(CASES))?;
    }
    for case in &mut corpus.cases {
        (case.known, case.plan) = (known::note(&corpus.known, case), String::new());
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
        let shard: Corpus = files::read_json(&start.join(files::HUNT))?;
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

/// A warning if the shards ran different versions of the target.
pub(crate) fn version_warning(outcomes: &[Outcome], placements: &[Placement]) -> Option<String> {
    let mut shards: BTreeMap<String, BTreeSet<u64>> = BTreeMap::new();
    for outcome in outcomes {
        if let Some(version) = &outcome.target_version {
            shards.entry(version.clone()).or_default().insert(outcome.shard);
        }
    }
    let versions = Vec::from_iter(shards.into_iter().map(|(version, shards)| ShardVersion {
        target: "the target".into(),
        version,
        shards,
    }));
    version_warnings(&versions, placements)
        .next()
        .filter(|_| versions.len() > 1)
}

/// The worst of the shards. One that was lost and started again counts by its end, unless it had seen something. A violation
/// may have ended the other shards, so it outranks their failures.
pub(crate) fn judge(outcomes: &[Outcome], shards: u64, placements: &[Placement]) -> (Verdict, String) {
    let counts = |outcome: &&Outcome| outcome.has_ended || outcome.verdict != Verdict::NotExercised;
    let with = |verdict| {
        outcomes
            .iter()
            .filter(counts)
            .find(|outcome| outcome.verdict == verdict)
    };
    let worst = [
        Verdict::Invalid,
        Verdict::HarnessFailure,
        Verdict::Unknown,
        Verdict::NotExercised,
    ]
    .into_iter()
    .find_map(with);
    let missing = (1..=shards).find(|&shard| !outcomes.iter().any(|it| it.shard == shard && it.has_ended));
    let runs = counted(outcomes.iter().map(|outcome| outcome.runs).sum(), "run");
    let name = |shard| Placement::with_failure(placements, shard);
    let came = if outcomes.iter().any(|it| it.has_known) {
        "only suppressed violations came"
    } else {
        "nothing was violated"
    };
    match (worst, missing.map(name)) {
        (Some(worst), _) => (
            worst.verdict,
            format!("shard {}: {}", name(worst.shard), worst.reason),
        ),
        (None, Some(shard)) => (
            Verdict::NotExercised,
            format!("{came} in {runs}, but shard {shard} did not run to its end"),
        ),
        (None, None) => (
            Verdict::Valid,
            format!("{came} in {runs} of {}", counted(shards, "shard")),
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
                ..Corpus::default()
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
            let outcome = |&(shard, verdict, has_ended)| Outcome {
                shard,
                verdict,
                reason: String::new(),
                runs: 1,
                target_version: None,
                run_dir: None,
                has_known: false,
                has_ended,
            };
            assert_eq!(
                judge(&Vec::from_iter(starts.iter().map(outcome)), 2, &[]).0,
                expected,
                "{starts:?}"
            );
        }
    }
}
