//! `partita hunt --on` and `--kubernetes`: a hunt with a seed of its own on each machine, until one finds a violation.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::Context;
use partita_checker::Verdict;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::super::terminal::painted;
use super::super::{Failure, last_run, print, print_json, print_painted, say};
use super::Arguments;
use crate::console::{json_result, plain};
use crate::failure::usage;
use crate::files;
use crate::hunt::saved_state::Corpus;
use crate::hunt::summary::minutes;
use crate::night::directory::RESULT;
use crate::own_executable::{command, quoted};
use crate::remote::{Progress, Work};
use crate::units::counted;

/// How much longer than its time a shard may take: its last episodes have to end.
const OVERTIME: Duration = Duration::from_secs(1_800);

/// What came of one start of a shard.
#[derive(Serialize)]
struct Outcome {
    shard: u64,
    verdict: Verdict,
    reason: String,
    episodes: u64,
    /// The run with its violation.
    run_dir: Option<PathBuf>,
    #[serde(skip)]
    has_ended: bool,
}

/// `corpus` is that of a hunt that has not begun.
pub(super) fn main(arguments: &Arguments, corpus: &Corpus, directory: &Path) -> Result<Verdict, Failure> {
    let work = Work {
        command: &["hunt", "--like"],
        file: serde_json::to_string(corpus).context("can't serialize the hunt")?,
        options: vec![format!("--time={}ms", arguments.time.as_millis())],
        shards: arguments.machines.shards(),
        jobs: arguments.jobs,
        longest: arguments.time.saturating_add(OVERTIME),
        is_needless: Default::default(),
    };
    if let Some(job) = arguments.machines.job(&work).filter(|_| arguments.dry_run) {
        print(&format!("{job:#}\n"));
        return Ok(Verdict::Valid);
    }
    let created = std::fs::create_dir_all(directory.parent().unwrap_or(directory));
    let created = created.and_then(|()| std::fs::create_dir(directory));
    created.map_err(|error| {
        usage!(
            "can't create `{}`: {error}; name a new directory with --dir",
            directory.display()
        )
    })?;
    if corpus.command.iter().any(|word| word.starts_with('/')) {
        say("no file is sent: the machines need the definition and the programs under the same paths");
    }
    let shown = Mutex::new(BTreeMap::new());
    let report = |progress: Progress<'_>| match progress {
        Progress::Note(note) => say(&note),
        Progress::Arrived(_, name, text) if name == Path::new(RESULT) => {
            let is_invalid =
                serde_json::from_str(text).is_ok_and(|it: Stored| it.verdict == Verdict::Invalid);
            work.is_needless.fetch_or(is_invalid, Relaxed);
        }
        Progress::Arrived(shard, _, text) => {
            let Ok(Corpus {
                episodes, seconds, ..
            }) = Corpus::parse(text)
            else {
                return;
            };
            if !arguments.json
                && shown
                    .lock()
                    .is_ok_and(|mut shown| shown.insert(shard, episodes).unwrap_or(0) != episodes)
            {
                say(&format!(
                    "shard {shard}: {} in {}",
                    counted(episodes, "episode"),
                    minutes(seconds)
                ));
            }
        }
    };
    let started = arguments.machines.run(&work, directory, &report)?;
    let outcomes = started.iter().map(|(shard, start)| outcome(*shard, start));
    let outcomes = outcomes.collect::<anyhow::Result<Vec<_>>>()?;
    let (verdict, reason) = judge(&outcomes, work.shards);
    let run = outcomes.iter().find_map(|outcome| outcome.run_dir.as_ref());
    run.inspect(|run| last_run::remember(run));
    if arguments.json {
        print_json(&json_result(
            verdict,
            json!({"reason": reason, "directory": directory, "shards": outcomes}),
        ));
        return Ok(verdict);
    }
    print_painted(&format!("{}: {}\n", painted(verdict), plain(&reason)));
    if let Some(run) = run {
        let shrink = command(&["shrink".into(), run.display().to_string()]);
        print(&format!(
            "  shrink: {shrink}\n  report: {}\n",
            quoted(&run.join("report.html").display().to_string())
        ));
    }
    Ok(verdict)
}

/// What matters here of a shard's `result.json`.
#[derive(Deserialize)]
struct Stored {
    verdict: Verdict,
    reason: String,
    #[serde(default)]
    found: serde_json::Value,
}

fn outcome(shard: u64, start: &Path) -> anyhow::Result<Outcome> {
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
        None if corpus.found.is_empty() => (Verdict::NotExercised, "it did not run to its end".into()),
        // The shard would have tried it again if the cluster was only late.
        None => (
            Verdict::Unknown,
            format!("it was lost after an episode had failed: see {}", runs.display()),
        ),
    };
    Ok(Outcome {
        shard,
        verdict,
        reason,
        episodes: corpus.episodes,
        run_dir,
        has_ended,
    })
}

/// The worst of the shards. One that was lost and started again counts by its end, unless it had seen something.
fn judge(outcomes: &[Outcome], shards: u64) -> (Verdict, String) {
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
    let episodes = counted(outcomes.iter().map(|outcome| outcome.episodes).sum(), "episode");
    match (worst, missing) {
        (Some(worst), _) => (worst.verdict, format!("shard {}: {}", worst.shard, worst.reason)),
        (None, Some(shard)) => (
            Verdict::NotExercised,
            format!("nothing was violated in {episodes}, but shard {shard} did not run to its end"),
        ),
        (None, None) => (
            Verdict::Valid,
            format!(
                "nothing was violated in {episodes} of {}",
                counted(shards, "shard")
            ),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
                episodes: 1,
                run_dir: None,
                has_ended,
            };
            assert_eq!(
                judge(&Vec::from_iter(starts.iter().map(outcome)), 2).0,
                expected,
                "{starts:?}"
            );
        }
    }
}
