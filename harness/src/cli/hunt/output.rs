//! What `partita hunt` prints, as text and as JSON, and its page.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use partita_history::printable;
use serde_json::json;

use super::super::shrink;
use super::super::terminal::painted;
use super::units::counted;
use crate::os::own_executable::{command, quoted};
use crate::search::hunt::Hunt;
use crate::search::hunt::coverage::ObservationKind;
use crate::search::hunt::run_episodes::Episode;
use crate::search::hunt::saved_state::{Corpus, Unexplained, named};
use crate::search::hunt::summary::{HuntSummary, minutes};
use crate::text::console::json_result;
use crate::text::html_builder::{self, Html, html};
use crate::verdict::groups::show;

pub(super) const PAGE: &str = "index.html";
/// So many of an episode's faults fit into its line.
const FAULTS_MAX: usize = 3;
/// So many functions or values are named in the text.
const NAMES_MAX: usize = 20;

/// The first lines of a hunt.
pub(super) fn start(hunt: &Hunt, time: Duration) -> String {
    let corpus = &hunt.dir.corpus;
    let before = match corpus.episodes {
        0 => String::new(),
        episodes => format!(", after {}", counted(episodes, "episode")),
    };
    format!(
        "hunting for {}{before}: {}\nin {}",
        minutes(time.as_secs_f64()),
        command(&corpus.command),
        hunt.dir.path.display()
    )
}

/// The progress line of an episode.
pub(super) fn line(corpus: &Corpus, episode: &Episode<'_>) -> String {
    let (number, seconds) = (corpus.begun(), corpus.seconds);
    match episode {
        Episode::Broke(error) => {
            // If the hunt gives up, it prints all of the last error.
            let error = format!("{error:#}");
            format!(
                "{seconds:>5.0} s  episode {number} broke: {}",
                error.lines().next().unwrap_or_default()
            )
        }
        Episode::SmallValuesOnly(refusal) => {
            format!(
                "{seconds:>5.0} s  episode {number} was refused its padded values, so values stay small: {refusal}"
            )
        }
        Episode::Violated => format!("{seconds:>5.0} s  episode {number} has failed, and is being shrunk"),
        Episode::Sorted(case) => {
            let status = match (&case.known, case.count) {
                (Some(_), _) => "known",
                (None, 1) => "new",
                (None, _) => "again",
            };
            format!(
                "{seconds:>5.0} s  episode {number}: {status}: {}",
                case.headline()
            )
        }
        Episode::Late(outcome) => format!(
            "{seconds:>5.0} s  episode {number}: the cluster did not recover in time, but its machine may have been busy, and no repeat confirmed the failure: {}",
            outcome.run_dir.display()
        ),
        Episode::Unjudged(outcome) => format!(
            "{seconds:>5.0} s  episode {number} can't be judged: {}",
            partita_history::printable(&outcome.reason)
        ),
        Episode::Ended(schedule, new) => {
            let mut faults: Vec<String> = Vec::new();
            for fault in &schedule.faults {
                let name = named(&fault.fault, &fault.shape);
                if !faults.contains(&name) {
                    faults.push(name);
                }
            }
            if faults.len() > FAULTS_MAX {
                let more = faults.drain(FAULTS_MAX..).count();
                faults.push(format!("and {more} more"));
            }
            let points = match corpus.crash_point_coverage() {
                none if none.known == 0 => String::new(),
                points => format!("; {} of {} crash points", points.visited, points.known),
            };
            let nodes = counted(schedule.nodes as u64, "node");
            let parts = [nodes].into_iter().chain(schedule.workload.clone()).chain(faults);
            format!(
                "{seconds:>5.0} s  episode {number}: {new} new, {} in all{points}; {}",
                corpus.observations.len(),
                Vec::from_iter(parts).join(", ")
            )
        }
    }
}

/// The result as text.
pub(super) fn text(summary: &HuntSummary<'_>) -> String {
    let mut text = format!(
        "{}: {}\n",
        painted(summary.verdict()),
        crate::text::console::plain(&summary.reason())
    );
    text += &details(summary);
    if !summary.corpus.cases.is_empty() {
        text += &format!(
            "  page: {}\n",
            quoted(&summary.directory.join(PAGE).display().to_string())
        );
    }
    text + &summary.groups.text()
}

/// The result as a page in the hunt's directory.
pub(super) fn page(summary: &HuntSummary<'_>) -> String {
    let details = details(summary);
    let body = html!(
        "<h1>{}</h1>\n<p>{}\n<p class=\"dim\">A hunt around <code>{}</code>\n{}<h2>What was done</h2>\n<ul>\n{}</ul>\n",
        html_builder::mark(summary.verdict()),
        summary.reason(),
        command(&summary.corpus.command),
        summary.groups.html(),
        Html::from_iter(details.lines().map(|line| html!("<li>{}\n", line.trim())))
    );
    html_builder::page(&format!("hunt, {}", summary.verdict()), &body)
}

/// The violation that has ended the hunt, or else what the hunt did and what it left undone.
fn details(summary: &HuntSummary<'_>) -> String {
    let (corpus, mut text) = (summary.corpus, String::new());
    if let Some((finding, reproduction)) = summary
        .found
        .as_ref()
        .filter(|(it, _)| !summary.keeps_going && !it.is_sorted)
    {
        text += &match reproduction.runs {
            0 => "  again: there was no time to run the same plan again (--shrink-time)\n".to_owned(),
            runs => format!(
                "  again: the same plan failed the same way in {} of {}\n",
                reproduction.hits,
                counted(runs, "run")
            ),
        };
        if let Some((shrunk, file)) = &reproduction.small {
            text += &format!("  {}", shrink::text_of_run(shrunk, &finding.plan, file));
        } else {
            text += &format!("  reproduce: {}\n", summary.command());
        }
        let report = reproduction.report(finding);
        text += &format!("  report: {}\n", quoted(&report.display().to_string()));
        return text + &format!("  look for other bugs: {}\n", summary.resume());
    }
    text += &format!("  succeeded: {}", counted(corpus.operations, "operation"));
    text.extend((corpus.lives > 0).then(|| format!(", with {} lives", corpus.lives)));
    text.extend((!corpus.cases.is_empty()).then_some(", apart from the episodes that failed"));
    text += &match corpus.starved {
        0 => "\n".to_owned(),
        starved => format!("; too few in {}\n", counted(starved, "episode")),
    };
    text += &corpus.states_text();
    if corpus.unchecked > 0 {
        let episodes = counted(corpus.unchecked, "episode");
        text += &format!("  unchecked: a check could not be made in {episodes}\n");
    }
    text += &past_violations(summary);
    text += &gaps(summary);
    let kinds = ObservationKind::ALL.map(|(kind, name)| (corpus.count(kind), name));
    let kinds = kinds.iter().filter(|(count, _)| *count > 0);
    let kinds: Vec<_> = kinds
        .map(|&(count, [one, many])| format!("{count} {}", if count == 1 { one } else { many }))
        .collect();
    let took = corpus.faults.iter().filter(|(_, tally)| tally.took > 0);
    let names: BTreeSet<_> = took.clone().map(|(name, _)| name.split(':').next()).collect();
    text += &listed("seen", &kinds);
    text += &format!(
        "  took effect: {}, in {}",
        counted(names.len() as u64, "fault"),
        counted(took.count() as u64, "shape")
    );
    text += &match summary.never_took.as_slice() {
        [] => "\n".to_owned(),
        never => format!("; never: {}\n", never.join(", ")),
    };
    let waste = corpus.effort.waste();
    let wasted = (waste.faults.iter().map(|it| format!("{it} (never took effect)")))
        .chain(waste.links.iter().map(|it| format!("{it} (no connection)")))
        .chain(waste.long_faults.then(|| "long faults (costly here)".into()));
    text += &listed("drawn less often", &Vec::from_iter(wasted));
    text += &roles(summary);
    let unused = &summary.unused;
    text += &listed("never called", &unused.never_called);
    text += &listed("never succeeded", &unused.never_ok);
    text += &listed("never drawn", &unused.never_drawn);
    text += &corpus.crash_point_coverage().text();
    text += &corpus.error_point_coverage().text();
    text + &format!("  go on: {}\n", summary.resume())
}

/// What it has cost to go on past violations, and the known ones that stayed away.
fn past_violations(summary: &HuntSummary<'_>) -> String {
    let (session, mut text) = (&summary.session, String::new());
    text.extend(
        session
            .error
            .iter()
            .map(|error| format!("  ended early: {}\n", printable(error))),
    );
    if let failed @ 1.. = session.tally.violated + session.tally.known {
        text += &format!(
            "  failed: {}, in which one bug may have hidden another; shrinking took {}\n",
            counted(failed, "episode"),
            minutes(session.sorting.as_secs_f64())
        );
    }
    let avoided = session
        .avoided
        .iter()
        .map(|(need, &count)| format!("{need} in {}", counted(count, "episode")));
    let skipped = (summary.corpus.skipped > 0).then(|| counted(summary.corpus.skipped, "whole episode"));
    text += &listed(
        "left out to get past violations",
        &Vec::from_iter(avoided.chain(skipped)),
    );
    for (mark, since) in summary.absent() {
        let what = format!(
            "{} on {} with {}",
            mark.anomalies.join(" or "),
            mark.object,
            show::listed(&mark.needs)
        );
        text += &format!(
            "  known, but not seen for {}: {}. If it is mended, remove its mark\n",
            counted(since, "episode"),
            printable(&what)
        );
    }
    text
}

/// What the episodes did not check, and those that came to no result.
fn gaps(summary: &HuntSummary<'_>) -> String {
    let (corpus, mut text) = (summary.corpus, String::new());
    for gap in summary.gaps.values() {
        let share = match gap.episodes < corpus.episodes {
            true => format!(" in {}", counted(gap.episodes, "episode")),
            false => String::new(),
        };
        text += &format!("  not checked{share}: {}\n", printable(&gap.what));
    }
    if corpus.cut_short > 0 {
        text += &format!("  cut short: {}\n", counted(corpus.cut_short, "more episode"));
    }
    for Unexplained { run, reason } in &corpus.unexplained {
        text += &format!("  unexplained: {}\n", printable(reason));
        let run = run.iter().map(|run| summary.directory.join("runs").join(run));
        text.extend(run.map(|run| format!("    kept: {}\n", quoted(&run.display().to_string()))));
    }
    text
}

/// A line with the first of these names, if there are any.
fn listed(what: &str, names: &[String]) -> String {
    let first = Vec::from_iter(names.iter().take(NAMES_MAX).map(|name| printable(name))).join(", ");
    match names.len().checked_sub(NAMES_MAX) {
        _ if names.is_empty() => String::new(),
        Some(more @ 1..) => format!("  {what}: {first}, and {more} more, which --json lists\n"),
        _ => format!("  {what}: {first}\n"),
    }
}

/// Which roles nodes had, and which of these no fault hit.
fn roles(summary: &HuntSummary<'_>) -> String {
    let roles = &summary.corpus.roles;
    if roles.is_empty() {
        return String::new();
    }
    let all: Vec<&str> = roles.keys().map(String::as_str).collect();
    let missed: Vec<&str> = all.iter().copied().filter(|&role| roles[role] == 0).collect();
    let mut text = format!("  roles: {}", all.join(", "));
    if !missed.is_empty() {
        text += &format!("; no fault hit: {}", missed.join(", "));
    }
    if summary.has_leader && !roles.contains_key("leader") {
        text += "; never seen: leader";
    }
    text + "\n"
}

/// The result of `--json`.
pub(super) fn json(summary: &HuntSummary<'_>) -> serde_json::Value {
    let corpus = summary.corpus;
    let absent = summary.absent().into_iter();
    let kinds = ObservationKind::ALL.map(|(kind, _)| (kind, corpus.count(kind)));
    let found = summary.found.as_ref().map(|(finding, reproduction)| {
        let small = reproduction.small.as_ref();
        json!({
            "episode": finding.episode,
            "seconds": finding.seconds,
            "findings": finding.outcome.findings(),
            "run_dir": finding.outcome.run_dir,
            "report": reproduction.report(finding),
            "again": reproduction.hits,
            "runs": reproduction.runs,
            "small": small.map(|(shrunk, file)| shrunk.json(&finding.plan, file)),
        })
    });
    let members = json!({
        "reason": summary.reason(),
        "directory": summary.directory,
        "command": summary.command(),
        "episodes": corpus.episodes,
        "starved": corpus.starved,
        "unchecked": corpus.unchecked,
        "broken": corpus.broken,
        "cut_short": corpus.cut_short,
        "gaps": summary.gaps,
        "unexplained": corpus.unexplained,
        "operations": corpus.operations,
        "seconds": corpus.seconds,
        "observations": kinds.into_iter().collect::<BTreeMap<_, _>>(),
        "faults": corpus.faults,
        "never_took": summary.never_took,
        "roles": corpus.roles,
        "crash_points": corpus.crash_point_coverage(),
        "error_points": corpus.error_point_coverage(),
        "lives": corpus.lives,
        "crash_states": corpus.crash_states,
        "flipped_bits": corpus.flipped_bits,
        "never_called": summary.unused.never_called,
        "never_ok": summary.unused.never_ok,
        "never_drawn": summary.unused.never_drawn,
        "next_new": null,
        "hour_new": null,
        "groups": summary.groups.json(),
        "avoided": summary.session.avoided,
        "absent": Vec::from_iter(absent.map(|(mark, episodes)| json!({"mark": mark, "episodes": episodes}))),
        "found": found,
    });
    json_result(summary.verdict(), members)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use anstream::adapter::strip_str;
    use partita_checker::Verdict;

    use super::*;
    use crate::cli::tests::pretty;
    use crate::plan::tests::plan;
    use crate::reproduce::shrink::Shrunk;
    use crate::run::subprocess::{Anomaly, Outcome};
    use crate::search::hunt::Session;
    use crate::search::hunt::reproduce::Reproduction;
    use crate::search::hunt::run_episodes::Finding;
    use crate::search::hunt::saved_state::tests::{corpus, result, schedule};
    use crate::text::documented_formats::assert_documented;
    use crate::verdict::groups::Case;
    use crate::verdict::groups::tests::{case, marks_of};

    fn three_episodes() -> Corpus {
        let mut corpus = corpus();
        for seen in [&["starts", "votes"][..], &["starts"], &["starts", "splits"]] {
            let planned = schedule(&[("kill", "leader"), ("kill", "one"), ("pause", "one")]);
            corpus.record(planned, "run", result(seen, 0..2));
        }
        corpus.seconds = 40.0;
        corpus
    }

    fn ended(corpus: &Corpus) -> HuntSummary<'_> {
        HuntSummary {
            corpus,
            directory: Path::new("runs/a hunt"),
            never_took: vec!["pause"],
            unused: Default::default(),
            gaps: corpus.gaps.clone(),
            session: Session::default(),
            groups: show::Listing {
                cases: corpus.cases.clone(),
                directory: Path::new("runs/a hunt"),
                marks: "raft.known.toml".into(),
                noun: "episode",
                before: 0,
            },
            marks: &[],
            keeps_going: false,
            has_leader: true,
            found: None,
            is_interrupted: false,
        }
    }

    #[test]
    fn a_hunt_in_which_clients_had_hardly_any_answers_is_no_pass() {
        let mut corpus = three_episodes();
        corpus.starved = 1;
        assert_eq!(ended(&corpus).verdict(), Verdict::Valid);
        assert!(text(&ended(&corpus)).contains("succeeded: 300 operations; too few in 1 episode"));
        corpus.starved = 2;
        assert_eq!(ended(&corpus).verdict(), Verdict::NotExercised);
        assert!(ended(&corpus).reason().ends_with("succeeded in 2 of them"));
        corpus.starved = 3;
        assert_eq!(ended(&corpus).verdict(), Verdict::NotExercised);
        assert!(
            ended(&corpus)
                .reason()
                .ends_with("too few operations succeeded in each")
        );
    }

    #[test]
    fn a_pass_says_how_many_episodes_were_not_checked() {
        let mut corpus = three_episodes();
        corpus.unchecked = 1;
        assert_eq!(ended(&corpus).verdict(), Verdict::Valid);
        assert!(text(&ended(&corpus)).contains("unchecked: a check could not be made in 1 episode"));
        assert_eq!(json(&ended(&corpus))["unchecked"], 1);
    }

    #[test]
    fn no_episode_and_no_gap_is_left_out_of_a_pass() {
        let mut corpus = three_episodes();
        let mut blind = result(&[], 0..2);
        blind.gaps.insert("replicas".into(), "n2 gave no checksum".into());
        corpus.record(schedule(&[("kill", "one")]), "run", blind);
        (corpus.broken, corpus.cut_short) = (1, 2);
        corpus.keep_unexplained(Some("b".into()), "n1 did not start\nits log");
        let printed = strip_str(&text(&ended(&corpus))).to_string();
        for line in [
            "valid: nothing was violated in 4 episodes (40 s; 1 more broke)\n",
            "  not checked in 1 episode: n2 gave no checksum\n",
            "  cut short: 2 more episodes\n",
            "  unexplained: n1 did not start\n    kept: 'runs/a hunt/runs/b'\n",
        ] {
            assert!(printed.contains(line), "{printed}");
        }
        assert_documented("partita hunt --json", &json(&ended(&corpus)));
        corpus.broken = 5;
        assert_eq!(ended(&corpus).verdict(), Verdict::NotExercised);
    }

    #[test]
    fn a_resumed_hunt_does_not_deny_its_earlier_violations() {
        let corpus = three_episodes();
        let resumed = HuntSummary {
            session: Session {
                failed_before: 1,
                ..Session::default()
            },
            ..ended(&corpus)
        };
        assert_eq!(
            resumed.reason(),
            "1 episode failed before the hunt was resumed; otherwise nothing was violated in 3 episodes (40 s)"
        );
    }

    #[test]
    fn a_hunt_that_found_nothing_says_how_far_it_got() {
        let corpus = three_episodes();
        let ended = ended(&corpus);
        insta::assert_snapshot!("nothing-text", strip_str(&text(&ended)));
        let told = json(&ended);
        assert_documented("partita hunt --json", &told);
        insta::assert_snapshot!("nothing-json", pretty(&told));
        let lines = [
            line(&corpus, &Episode::Ended(&corpus.kept[0].schedule, 2)),
            line(&corpus, &Episode::Late(&Outcome::default())),
            line(
                &corpus,
                &Episode::Broke(&anyhow::anyhow!("no network\nand the end of each log")),
            ),
        ];
        insta::assert_snapshot!("episodes-text", lines.join("\n"));
    }

    #[test]
    fn crash_points_are_stored_as_documented() {
        let mut corpus = three_episodes();
        let point = json!({"link of a following start": {"seen": {"load": 1}, "before": {}, "after": {}, "awaited_ms": 0}});
        corpus.crash_points = serde_json::from_value(point).unwrap();
        assert_documented("corpus.json", &json!(corpus));
    }

    #[test]
    fn a_violation_is_reported_with_what_repeats_it() {
        let corpus = three_episodes();
        let outcome = Outcome {
            verdict: Verdict::Invalid,
            reason: "key r1 is not linearizable".into(),
            anomalies: vec![Anomaly {
                name: "stale read".into(),
            }],
            run_dir: "runs/a hunt/runs/b".into(),
            command: "partita run --plan plan.toml".into(),
            ..Outcome::default()
        };
        let finding = Finding {
            episode: 4,
            is_sorted: false,
            seconds: 54.0,
            outcome,
            plan: plan("kill"),
        };
        let mut small = finding.plan.clone();
        small.faults.truncate(1);
        let shrunk = Shrunk {
            plan: small,
            needed: Vec::new(),
            story: String::new(),
            renamed: None,
            report: None,
            as_life: None,
            hits: 4,
            runs: 5,
        };
        let reproduction = Reproduction {
            hits: 3,
            runs: 5,
            small: Some((shrunk, "small-plan.toml".into())),
        };
        let found = HuntSummary {
            found: Some((finding, reproduction)),
            ..ended(&corpus)
        };
        insta::assert_snapshot!("found-text", strip_str(&text(&found)));
        let told = json(&found);
        assert_documented("partita hunt --json", &told);
        insta::assert_snapshot!("found-json", pretty(&told));
    }

    #[test]
    fn a_mark_is_pointed_out_once_its_violation_has_stayed_away_for_long() {
        let marks = marks_of(&[case("lost write", "kill")]);
        let absent = |seen: Option<(u64, u64)>, episodes| {
            let seen = seen.map(|(count, last)| Case {
                count,
                last,
                ..case("lost write", "kill")
            });
            let corpus = Corpus {
                episodes,
                cases: Vec::from_iter(seen),
                ..three_episodes()
            };
            let summary = HuntSummary {
                marks: &marks,
                session: Session {
                    before: 100,
                    ..Session::default()
                },
                ..ended(&corpus)
            };
            assert_documented("partita hunt --json", &json(&summary));
            text(&summary)
                .lines()
                .find(|line| line.contains("not seen"))
                .map(str::to_owned)
        };
        assert!(
            absent(None, 3)
                .unwrap()
                .contains("for 3 episodes: lost write on register with kill")
        );
        assert!(absent(Some((50, 100)), 130).unwrap().contains("for 30 episodes"));
        assert_eq!(
            (absent(Some((50, 100)), 110), absent(Some((2, 100)), 130)),
            (None, None)
        );
    }

    #[test]
    fn the_verdict_is_no_better_than_what_was_done() {
        let corpus = three_episodes();
        let with = |broke_late, is_interrupted| HuntSummary {
            session: Session {
                broke_late,
                ..Session::default()
            },
            is_interrupted,
            ..ended(&corpus)
        };
        assert_eq!(with(0, false).verdict(), Verdict::Valid);
        assert_eq!(with(0, true).verdict(), Verdict::NotExercised);
        assert_eq!(with(1, true).verdict(), Verdict::Unknown);
        let nothing = crate::search::hunt::saved_state::tests::corpus();
        assert_eq!(ended(&nothing).verdict(), Verdict::NotExercised);
    }
}
