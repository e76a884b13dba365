//! `partita replay RUN`: runs the same plan and seed again, or the same scenario.

use std::path::{Path, PathBuf};

use partita_checker::Verdict;
use partita_history::printable;
use partita_stored_run::RunFile;
use serde_json::json;

use super::simulate::{self, Repeat};
use super::{Failure, last_run, print, print_json, say};
use crate::plan::Until;
use crate::reproduce::fix::Fix;
use crate::reproduce::replay::{Counts, Original, replay};
use crate::reproduce::replay_until::{Stopped, replay_until};
use crate::run::subprocess::FinishedRun;
use crate::search::host::{self, Hosted};
use crate::simulate::scenario_file;
use crate::statistics::confidence;
use crate::text::console::json_result;
use crate::verdict::failure::usage;

/// Arguments of `replay`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The run directory, or the file of a scenario
    #[arg(default_value = "runs/latest")]
    run: PathBuf,
    /// How many times [default: once; if a failed run's programs have changed, with up to 20 seeds]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    times: Option<u64>,
    /// For a run in virtual time or of a host: stop at a time, such as 3.25s, or once a message was sent, such as m812, and show the logs
    #[arg(long, value_name = "TIME|MESSAGE", conflicts_with_all = ["times", "json"])]
    until: Option<Until>,
    /// Where to create the new run directories
    #[arg(long, default_value = "runs")]
    runs_dir: PathBuf,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let file = scenario_file::find(&arguments.run);
    if file.is_file() {
        return of_scenario(arguments, &file);
    }
    if let Some(until) = arguments.until {
        return stop_at(arguments, until);
    }
    let times = arguments.times;
    let finished = |number, run: &FinishedRun| {
        if !arguments.json {
            let findings = run.findings().join(", ");
            let why = if findings.is_empty() {
                &run.reason
            } else {
                &findings
            };
            let directory = run.run_dir.display();
            let number = times.map_or(format!("run {number}"), |times| format!("{number} of {times}"));
            say(&format!("{number}: {} ({why}), in {directory}", run.verdict));
        }
        last_run::remember(&run.run_dir);
    };
    let (original, counts, runs) = replay(&arguments.run, times, &arguments.runs_dir, &finished)?;
    if arguments.json {
        print_json(&json(original.as_ref(), &counts, &runs));
    } else {
        print(&text(original.as_ref(), &counts));
    }
    Ok(worst(&counts, &runs))
}

fn of_scenario(arguments: &Arguments, file: &Path) -> Result<Verdict, Failure> {
    let scenario = scenario_file::read(file).map_err(Failure::Usage)?;
    if arguments.times.is_some_and(|it| it > 1) {
        return Err(usage!(
            "--times is not for a simulated run, which goes the same way each time; leave it out"
        ));
    }
    if let Some(until) = arguments.until {
        let hosted = Hosted::of_scenario(&scenario).ok_or_else(|| {
            usage!("--until is not for a built-in protocol; the logs in its folder `nodes` have each step with its time")
        })?;
        let stopped = host::until::replay(
            &hosted.map_err(Failure::Usage)?,
            scenario,
            until,
            &arguments.runs_dir,
        )?;
        let transcript = RunFile::Transcript.of(&stopped.run_dir);
        return Ok(show(
            &stopped,
            &format!(
                "stopped at {until}; {} brings the host there, also in a debugger",
                transcript.display()
            ),
        ));
    }
    let how = Repeat {
        runs_dir: arguments.runs_dir.clone(),
        json: arguments.json,
        shrink_time: None,
    };
    simulate::repeat(file, &scenario, how)
}

fn stop_at(arguments: &Arguments, until: Until) -> Result<Verdict, Failure> {
    let stopped = replay_until(&arguments.run, until, &arguments.runs_dir)?;
    let nodes = stopped.run_dir.join(partita_stored_run::NODES);
    let ending = format!(
        "stopped at {until}; each node's log and files so far are in {}",
        nodes.display()
    );
    Ok(show(&stopped, &ending))
}

/// Nothing is judged, so a replay succeeds if it gets there.
fn show(stopped: &Stopped, ending: &str) -> Verdict {
    let line =
        |(at_us, text): &(i64, String)| format!("{:>11.6} s  {}\n", *at_us as f64 / 1e6, printable(text));
    print(&String::from_iter(stopped.events.iter().map(line)));
    for text in &stopped.state {
        print(&format!("{}\n", printable(text)));
    }
    print(&format!("{ending}\n"));
    Verdict::Valid
}

fn worst(counts: &Counts, runs: &[FinishedRun]) -> Verdict {
    let worst = runs
        .iter()
        .map(|run| run.verdict)
        .max_by_key(|&it| crate::verdict::rank(it))
        .unwrap_or_default();
    counts.fix.as_ref().map_or(worst, |it| it.verdict(worst))
}

fn text_of_fix(fix: &Fix, runs: u64) -> String {
    let Fix { reached, failed, .. } = *fix;
    let changed = Vec::from_iter(fix.changed.iter().take(3).map(|it| it.display().to_string())).join(", ");
    let why = match changed.is_empty() {
        true => "the run no longer repeats".to_owned(),
        false => format!("the programs have changed ({changed})"),
    };
    let seeds = partita_history::counted(runs, "seed");
    let mut lines = vec![format!(
        "{why}, so the plan of {} was tried with {seeds}",
        fix.plan_of.display()
    )];
    lines.push(match fix.moment.join("` and `") {
        none if none.is_empty() => format!("no fault waits for an event, so nothing shows whether the critical moment came; {reached} of the runs were judged"),
        moment => format!("the critical moment, `{moment}`, was reached and judged in {reached} of them"),
    });
    lines.push(match (failed, reached) {
        (0, 0) => "not exercised: none failed, but that says nothing about the bug".to_owned(),
        (0, _) => "none failed".to_owned(),
        _ => format!("{failed} still had a violation"),
    });
    let before = fix.before.filter(|it| it.runs > 0);
    lines.extend(before.map(|it| {
        format!(
            "before the change, it failed with {} of {} other seeds",
            it.hits, it.runs
        )
    }));
    let is_weak = failed == 0 && before.is_some_and(|it| it.hits == 0);
    lines.extend(is_weak.then(|| "so a pass says little: give more --times, or hunt again".to_owned()));
    lines
        .iter()
        .map(|it| partita_history::printable(it).to_string() + "\n")
        .collect()
}

fn json(original: Option<&Original>, counts: &Counts, runs: &[FinishedRun]) -> serde_json::Value {
    let worst = worst(counts, runs);
    let each = runs.iter().map(|run| {
        json!({"verdict": run.verdict, "reason": run.reason, "findings": run.findings(), "run_dir": run.run_dir})
    });
    let mut members = json!({
        "reason": runs.iter().find(|run| run.verdict == worst).map_or("", |run| &run.reason),
        "original": original.map(|it| json!({"verdict": it.verdict, "anomalies": it.anomalies})),
        "times": runs.len(),
        "trials": counts.trials,
        "verdict_again": counts.same_verdict,
        "anomaly_again": counts.same_anomaly,
        "exactly_again": counts.partings.iter().filter(|parting| parting.is_none()).count(),
        "runs": each.collect::<Vec<_>>(),
    });
    if let Some(fix) = &counts.fix {
        members["fix"] = json!(fix);
    }
    json_result(worst, members)
}

fn text(original: Option<&Original>, counts: &Counts) -> String {
    let Some(Original {
        verdict, anomalies, ..
    }) = original
    else {
        return "the run was killed before it had a verdict, so there is none to reproduce\n".into();
    };
    let trials = counts.trials;
    let reproduced = |hits| {
        format!(
            "was reproduced in {hits} of {trials} runs {}\n",
            confidence(hits, trials)
        )
    };
    let mut text = format!("the verdict `{verdict}` {}", reproduced(counts.same_verdict));
    if !anomalies.is_empty() {
        let names = anomalies.join("` or `");
        text += &format!("the anomaly `{names}` {}", reproduced(counts.same_anomaly));
    }
    if let Some(fix) = &counts.fix {
        text = text_of_fix(fix, trials);
    }
    match counts.partings.iter().flatten().next() {
        Some(parting) => text += &format!("a run was not the same as the original: {parting}\n"),
        None if counts.partings.is_empty() || counts.fix.is_some() => {}
        None => text += &format!("it repeats exactly: {}\n", counts.compared),
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::tests::pretty;
    use crate::text::documented_formats::assert_documented;

    #[test]
    fn it_says_how_often_the_result_was_reproduced() {
        let original = Original {
            verdict: Verdict::Invalid,
            anomalies: vec!["lost write".into(), "stale read".into()],
        };
        let counts = Counts {
            trials: 4,
            same_verdict: 3,
            same_anomaly: 2,
            ..Counts::default()
        };
        insta::assert_snapshot!(
            "replayed-text",
            text(Some(&original), &counts) + &text(None, &counts)
        );
        let broken = FinishedRun {
            run_dir: "runs/a".into(),
            summary: partita_stored_run::Summary {
                verdict: Verdict::HarnessFailure,
                reason: "no network".into(),
                ..Default::default()
            },
        };
        let none = Counts::default();
        let again = json(Some(&original), &none, std::slice::from_ref(&broken));
        assert_documented("partita replay --json", &again);
        assert_documented("partita replay --json", &json(None, &none, &[broken]));
        insta::assert_snapshot!("replayed-json", pretty(&again));
        assert!(
            original.comes_again_in(&["stale read".into()]) && !original.comes_again_in(&["cycle".into()])
        );
    }
}
