//! Finds out whether two runs in virtual time were the same, and if not, where they part.

use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use partita_checker::Verdict;
use partita_history::printable;
use partita_stored_run::{RunFile, Summary};
use partita_targets::{MESSAGES, RecordedMessage};

use crate::judge::violations;
use crate::plan::{Plan, RunRequest};
use crate::run::job::{Job, Source};
use crate::run::subprocess;
use crate::run::virtual_time::environment::Environment;
use crate::run::virtual_time::timed_logs::{self, LogLine};
use partita_stored_run::node_directory;

/// Where the run in real time is kept if it has failed.
const REAL_FOLDER: &str = "real-time";
/// In a run's directory, the folder of a second run that was different.
const FOLDER: &str = "second-run";
/// How much of a line is quoted, in characters.
const QUOTED_MAX: usize = 400;

/// The first thing that one run has and the other lacks.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Parting {
    /// In microseconds of the run; negative while its nodes start.
    at_us: i64,
    /// What differs, to follow the word "in".
    place: String,
    /// What each run has there; `None` if it has ended.
    lines: [Option<String>; 2],
    /// A sentence on how their environments differ, if they do.
    differences: Option<String>,
}

impl fmt::Display for Parting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = &self.place;
        let [first, second] = self.lines.each_ref().map(|line| match line {
            Some(line) => printable(&line.chars().take(QUOTED_MAX).collect::<String>()).to_string(),
            None => "nothing more".to_owned(),
        });
        let seconds = self.at_us as f64 / 1e6;
        write!(
            f,
            "they part at {seconds:.6} s, in {place}. The first has: {first}. The second has: {second}"
        )?;
        self.differences.iter().try_for_each(|text| write!(f, ". {text}"))
    }
}

/// Whether a run in real time has failed too, and was kept.
pub(super) fn has_run_in_real_time(run: &Path) -> bool {
    run.join(REAL_FOLDER).exists()
}

/// Our sockets and our order of threads are not the kernel's, so a maintainer wants to know whether the violation needs them. Returns
/// what to say, and whether real time has shown a violation with the same signature.
pub(super) fn run_in_real_time(
    run: &Path,
    first: &Summary,
    plan: &Plan,
    is_cancelled: &dyn Fn() -> bool,
) -> (String, bool) {
    let folder = run.join(REAL_FOLDER);
    let ran = || {
        anyhow::ensure!(!is_cancelled(), "it was interrupted");
        let mut request = RunRequest {
            virtual_time: false,
            requests: None,
            // It has the test case that went wrong, and the faults that were guided.
            ..Plan::of_run(run, plan.target_as_named())?.to_request()
        };
        request.single_out_failed_test_case();
        // Real time sees no messages, so such a fault hits all that are under way when it is due.
        for fault in &mut request.faults {
            if partita_nemesis::event::Event::of(&fault.settings).is_some_and(|it| it.is_message()) {
                fault.settings = Default::default();
            }
        }
        let real = Plan::of(request)?;
        let outcome = subprocess::run(&real, &folder, Job::default(), Duration::MAX, is_cancelled)?;
        anyhow::ensure!(!is_cancelled(), "it was interrupted");
        anyhow::ensure!(outcome.verdict != Verdict::HarnessFailure, "{}", outcome.reason);
        let is_same = violations::is_repeated((run, first), (&outcome.run_dir, &outcome.summary));
        Ok((outcome, is_same))
    };
    let ran = ran();
    let is_confirmed = matches!(ran, Ok((_, true)));
    let text = match ran {
        Ok((outcome, is_same)) if outcome.verdict == Verdict::Invalid => {
            let found = outcome.findings().join(", ");
            let how = if is_same {
                "failed too"
            } else {
                "did not show this violation, but another"
            };
            format!(
                "one run with the same schedule {how}: {found}. It is in the folder {REAL_FOLDER} of this run"
            )
        }
        Ok((outcome, _)) => {
            let _ = partita_stored_run::remove_scratch(&folder);
            format!(
                "one run with the same schedule did not fail, but was {}. The violation may need a rare order of events; or it may \
                 depend on virtual time, whose sockets are not the kernel's",
                outcome.verdict
            )
        }
        Err(error) => format!("not known, as that run has no result: {error:#}"),
    };
    (text, is_confirmed)
}

/// Runs the plan of a run that has failed once more, and says whether that went the same way.
pub(super) fn run_again(run: &Path, plan: &Plan, is_cancelled: &dyn Fn() -> bool) -> String {
    let folder = run.join(FOLDER);
    let job = Job {
        source: Source::PlanFile(RunFile::Plan.of(run)),
        once: true,
        is_confirmed: true,
        keep_data: true,
        ..Job::default()
    };
    let again = || -> anyhow::Result<PathBuf> {
        let second = subprocess::run_job(&job, subprocess::run_timeout(plan), &folder, is_cancelled)?;
        anyhow::ensure!(!is_cancelled(), "it was interrupted");
        anyhow::ensure!(second.verdict != Verdict::HarnessFailure, "{}", second.reason);
        Ok(second.run_dir)
    };
    let compared = || -> anyhow::Result<String> {
        let second = again()?;
        let Some(first_difference) = parting(run, &second)? else {
            // It has nothing that the first lacks.
            let _ = partita_stored_run::remove_scratch(&folder);
            return Ok(format!("repeats exactly: {}", what_was_compared(run, plan)));
        };
        // The first run may have left a file behind. Only a third can tell whether that is the cause.
        let third = again().and_then(|third| parting(&second, &third));
        Ok(difference(
            &first_difference,
            third.ok().map(|it| it.is_none()),
            &folder,
        ))
    };
    compared().unwrap_or_else(|error| format!("not known to repeat, as it has no result: {error:#}"))
}

/// What to say of a second run that parts from the first. `is_repeated`: whether a third was like it, if that is known.
fn difference(parting: &Parting, is_repeated: Option<bool>, folder: &Path) -> String {
    let folder = folder.display();
    match is_repeated {
        Some(false) => format!(
            "does not repeat: {parting}. The nodes depend on something that the seed does not decide, such as a file outside their \
             directories; see docs/reference/virtual-time.md. The other runs are in {folder}"
        ),
        Some(true) => format!(
            "differs from the first, though a third run repeats the second: {parting}. A node may depend on a file that the \
             first run left outside its directory. The other runs are in {folder}"
        ),
        None => format!("differs from the first: {parting}. That run is in {folder}"),
    }
}

/// What a run that does not [part](parting) from this one has in common with it.
pub(crate) fn what_was_compared(run: &Path, plan: &Plan) -> &'static str {
    let has_messages = |node: &String| node_directory(run, node).join(MESSAGES).exists();
    match (plan.has_virtual_servers(), plan.nodes.iter().any(has_messages)) {
        (true, _) => "it had the same history",
        (false, true) => "it had the same history and the same messages",
        (false, false) => {
            "it had the same history. Messages were not compared: a valid run keeps them only with --keep-data"
        }
    }
}

/// Where two runs of one plan part; `None` if they have the same history and, as far as both have kept them, the same messages.
///
/// # Errors
/// When their files can't be read.
pub(crate) fn parting(first: &Path, second: &Path) -> anyhow::Result<Option<Parting>> {
    let summary: Summary = partita_stored_run::verdict(first)?;
    let zero = summary.time_zero_us.unwrap_or_default();
    let mut partings = Vec::new();
    for node in &summary.nodes {
        let paths = [first, second].map(|run| node_directory(run, node).join(MESSAGES));
        let [Ok(one), Ok(other)] = paths.map(|path| File::open(path).map(BufReader::new)) else {
            continue;
        };
        let Some(lines) = first_difference(one, other).context("can't read the messages")? else {
            continue;
        };
        let records = lines.map(|line| serde_json::from_str::<RecordedMessage>(&line?).ok());
        let since_zero = |record: &RecordedMessage| record.at_us.cast_signed() - zero;
        partings.push(Parting {
            at_us: records.iter().flatten().map(since_zero).min().unwrap_or_default(),
            place: format!("the messages of {node}"),
            differences: None,
            lines: records
                .each_ref()
                .map(|record| Some(describe(record.as_ref()?, zero))),
        });
    }
    if let Some(lines) =
        first_difference(history(first)?, history(second)?).context("can't read the history")?
    {
        let time = |line: &String| serde_json::from_str::<serde_json::Value>(line).ok()?["time"].as_i64();
        let at_us = lines.iter().flatten().filter_map(time).min().unwrap_or_default() / 1_000;
        partings.push(Parting {
            at_us,
            place: "the history".into(),
            differences: None,
            lines,
        });
        // A log is nearer to the cause. But one that differs alone may only name a file's inode, which harms nothing.
        if partings.len() == 1 {
            partings.extend(
                parting_of_logs([first, second], &summary.nodes, zero).context("can't read the logs")?,
            );
        }
    }
    let environments = Environment::of_run(first)?.zip(Environment::of_run(second)?);
    Ok(partings
        .into_iter()
        .min_by_key(|parting| parting.at_us)
        .map(|parting| Parting {
            differences: environments.and_then(|(first, second)| first.differences(&second)),
            ..parting
        }))
}

fn parting_of_logs(runs: [&Path; 2], nodes: &[String], zero: i64) -> io::Result<Option<Parting>> {
    let [one, other] = runs.map(|run| timed_logs::log_lines(run, nodes, 0..=u64::MAX, usize::MAX));
    let (one, other) = (one?, other?);
    let differs = |(one, other): &(LogLine, LogLine)| {
        (&one.node, &one.text, one.at_us) != (&other.node, &other.text, other.at_us)
    };
    Ok(one
        .into_iter()
        .zip(other)
        .find(differs)
        .map(|(one, other)| Parting {
            at_us: one.at_us.min(other.at_us).cast_signed() - zero,
            place: "the logs".into(),
            differences: None,
            lines: [one, other].map(|line| {
                Some(format!(
                    "{} logs at {:.6} s: {}",
                    line.node,
                    (line.at_us.cast_signed() - zero) as f64 / 1e6,
                    line.text
                ))
            }),
        }))
}

/// A sending or an arrival, with its time since `zero`.
fn describe(record: &RecordedMessage, zero: i64) -> String {
    let seconds = (record.at_us.cast_signed() - zero) as f64 / 1e6;
    format!("{} at {seconds:.6} s", event(record))
}

/// A sending or an arrival, without its time.
pub(crate) fn event(record: &RecordedMessage) -> String {
    let RecordedMessage {
        src,
        dest,
        id,
        word,
        body,
        ..
    } = record;
    match record.arrived {
        true => format!("{dest} gets m{id} from {src}: {word}"),
        false => format!("{src} sends m{id} to {dest}: {body}"),
    }
}

/// The history of a run, which is packed once the run has its report.
pub(crate) fn history(run: &Path) -> anyhow::Result<Box<dyn BufRead>> {
    let file = File::open(
        RunFile::History
            .find(run)
            .unwrap_or_else(|| RunFile::History.of(run)),
    );
    let lines = file.and_then(|file| partita_history::format::decompressed(BufReader::new(file)));
    lines.with_context(|| format!("can't read the history of `{}`", run.display()))
}

fn first_difference(one: impl BufRead, other: impl BufRead) -> io::Result<Option<[Option<String>; 2]>> {
    let (mut one, mut other) = (one.lines(), other.lines());
    loop {
        match [one.next().transpose()?, other.next().transpose()?] {
            [None, None] => return Ok(None),
            lines if lines[0] != lines[1] => return Ok(Some(lines)),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_kind_of_violation_confirms_one() {
        use partita_checker::{Analysis, Anomaly};
        let failed = |checker: &str, names: &[&str]| {
            let anomaly = |name: &&str| Anomaly {
                name: (*name).to_owned(),
                ..Anomaly::default()
            };
            let check = Analysis {
                checker: checker.to_owned(),
                verdict: Verdict::Invalid,
                anomalies: names.iter().map(anomaly).collect(),
                ..Analysis::default()
            };
            Summary {
                checks: vec![check],
                ..Summary::default()
            }
        };
        let is_same_violation = |first: &Summary, second: &Summary| {
            violations::is_repeated((Path::new("a"), first), (Path::new("b"), second))
        };
        let lost = failed("linearizability", &["lost write"]);
        assert!(is_same_violation(
            &lost,
            &failed("linearizability", &["phantom item", "stale read"])
        ));
        assert!(!is_same_violation(
            &lost,
            &failed("linearizability", &["phantom item"])
        ));
        assert!(!is_same_violation(&lost, &failed("recovery", &[])));
    }

    #[test]
    fn a_seed_is_said_not_to_repeat_only_if_two_runs_in_one_place_differ() {
        let parting = Parting {
            at_us: 0,
            place: "the history".into(),
            differences: None,
            lines: [None, None],
        };
        for is_repeated in [Some(true), Some(false), None] {
            let text = difference(&parting, is_repeated, Path::new(FOLDER));
            assert_eq!(
                text.contains("does not repeat"),
                is_repeated == Some(false),
                "{text}"
            );
        }
    }

    #[test]
    fn a_file_that_only_ends_sooner_differs_too() {
        let difference = |one: &str, other: &str| first_difference(one.as_bytes(), other.as_bytes()).unwrap();
        assert_eq!(difference("a\nb\n", "a\nb\n"), None);
        assert_eq!(difference("a\nb\n", "a\n"), Some([Some("b".into()), None]));
        assert_eq!(
            difference("a\nb\n", "c\nd\n"),
            Some([Some("a".into()), Some("c".into())])
        );
    }
}
