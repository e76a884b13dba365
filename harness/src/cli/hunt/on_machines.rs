//! `partita hunt --on` and `--kubernetes`: shows the progress and the verdict of [the shards](crate::search::hunt::shards).

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;

use partita_checker::Verdict;
use serde_json::json;

use super::super::{Failure, last_run, overview, print, print_json, print_painted, say};
use super::overview::VARIED;
use super::{Arguments, publish};
use crate::os::files;
use crate::os::own_executable::command;
use crate::plan::Plan;
use crate::remote::Progress;
use crate::results::listing::Listing;
use crate::results::nights::Night;
use crate::results::{Overview, RESULT, Row};
use crate::search::hunt::saved_state::Corpus;
use crate::search::hunt::summary::minutes;
use crate::search::hunt::{replays, shards};
use crate::text::console::json_result;
use crate::text::units::counted;
use crate::triage::known;
use crate::verdict::failure::usage;

/// `corpus` is that of a hunt that has not begun.
pub(super) fn main(
    arguments: &Arguments,
    mut corpus: Corpus,
    plan: &Plan,
    home: &Path,
) -> Result<Verdict, Failure> {
    let directory = &shards::continue_in(home, &mut corpus).map_err(Failure::Usage)?;
    let work =
        shards::work(&arguments.machines, &corpus, arguments.time, arguments.jobs).map_err(Failure::Usage)?;
    let job = arguments.machines.job(&work).map_err(Failure::Usage)?;
    if let Some(job) = job.as_ref().filter(|_| arguments.dry_run) {
        print(&format!("{job:#}\n"));
        return Ok(Verdict::Valid);
    }
    files::create_new(directory).map_err(|error| {
        usage!(
            "can't create `{}`: {error}; name a new directory with --dir",
            directory.display()
        )
    })?;
    if job.is_some() && corpus.command.iter().any(|word| word.starts_with('/')) {
        say("no file is sent: the image needs the definition and the programs under the same paths");
    }
    let night = Night::begin(plan.folder_of_definition());
    let shown = Mutex::new(BTreeMap::new());
    let report = |progress: Progress<'_>| match progress {
        Progress::Note(note) => say(&note),
        Progress::Arrived(_, name, text) if name == Path::new(RESULT) => {
            work.is_cancelled
                .fetch_or(!arguments.keep_going && shards::has_violation(text), Relaxed);
        }
        Progress::Arrived(shard, _, text) => {
            let Ok(Corpus { runs, seconds, .. }) = Corpus::parse(text) else {
                return;
            };
            if !arguments.json
                && shown
                    .lock()
                    .is_ok_and(|mut shown| shown.insert(shard, runs).unwrap_or(0) != runs)
            {
                say(&format!(
                    "shard {shard}: {} in {}",
                    counted(runs, "run"),
                    minutes(seconds)
                ));
            }
        }
    };
    let fetched = arguments.machines.run(&work, job.as_ref(), directory, &report)?;
    let outcomes = fetched
        .starts
        .iter()
        .map(|(shard, start)| shards::outcome(*shard, start));
    let outcomes = outcomes.collect::<anyhow::Result<Vec<_>>>()?;
    shards::unite(home, &mut corpus, fetched.starts.iter().map(|(_, start)| start))?;
    replays::store(home, &corpus.cases, |at| {
        replays::of_today(&corpus.cases[at], plan)
    })?;
    let crash_points = corpus.crash_point_coverage();
    let groups = Listing {
        cases: corpus.cases,
        directory: home,
        suppressions: known::file(plan.target_as_named()),
    };
    let target = plan.target.name();
    let merged = shards::merge(&outcomes, target, work.shards, fetched.placements);
    let (verdict, reason) = shards::judge(&outcomes, work.shards, &merged);
    let warnings = Vec::from_iter(merged.version_warnings());
    let tests = Vec::from_iter(outcomes.iter().map(|it| it.as_test(home, &merged)));
    let rows = tests.iter().zip(&outcomes).map(|(test, outcome)| Row {
        name: &test.name,
        target,
        is_canary: false,
        result: outcome.counts().then_some(test),
    });
    let result = Overview {
        command: "hunt",
        directory: home.into(),
        verdict,
        reason: reason.clone(),
        started: &night.started,
        seconds: tests.iter().map(|it| it.seconds).sum(),
        subject: night.line(),
        work: format!("This time: {}.", counted(work.shards, "shard")),
        commands: vec![(VARIED, command(&corpus.command))],
        warnings: warnings
            .iter()
            .cloned()
            .chain(known::blind_spots(&corpus.known))
            .collect(),
        findings: vec![(target, groups.clone())],
        tests: rows.collect(),
        details: crash_points.text(),
        ..Overview::default()
    };
    publish(&result);
    let run = outcomes.iter().find_map(|outcome| outcome.run_dir.as_ref());
    run.inspect(|run| last_run::remember(run));
    if arguments.json {
        print_json(&json_result(
            verdict,
            json!({"reason": reason, "directory": directory, "shards": outcomes, "crash_points": crash_points, "placements": merged.placements, "warnings": warnings, "groups": groups.json()}),
        ));
        return Ok(verdict);
    }
    print_painted(&overview::text(&result));
    print(&result.details);
    if let Some(run) = run {
        print(&format!(
            "  shrink: {}\n",
            command(&["shrink".into(), run.display().to_string()])
        ));
    }
    Ok(verdict)
}
