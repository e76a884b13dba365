//! Snapshots of what a hunt prints.

use std::path::Path;

use anstream::adapter::strip_str;
use partita_checker::{Analysis, Anomaly, Verdict};

use super::*;
use crate::cli::shrink::tests::shrunk;
use crate::cli::tests::pretty;
use crate::plan::tests::plan;
use crate::results::listing::Listing;
use crate::run::subprocess::FinishedRun;
use crate::sample_cases::{case, suppressions_of};
use crate::search::hunt::Session;
use crate::search::hunt::hunting::Finding;
use crate::search::hunt::reproduce::Reproduction;
use crate::search::hunt::saved_state::WEAK;
use crate::search::hunt::saved_state::tests::{corpus, result, schedule};
use crate::search::hunt::summary::Work;
use crate::text::documented_formats::assert_documented;
use crate::triage::Case;

fn text(summary: &HuntSummary<'_>) -> String {
    super::text(summary, false)
}

fn three_runs() -> Corpus {
    let mut corpus = corpus();
    for seen in [&["starts", "votes"][..], &["starts"], &["starts", "splits"]] {
        let planned = schedule(&[("kill", "leader"), ("kill", "one"), ("pause", "one")]);
        corpus.record(planned, "run", result(seen, 0..2));
    }
    corpus.seconds = 40.0;
    corpus
}

fn finding(outcome: FinishedRun) -> Finding {
    Finding {
        number: 4,
        is_sorted: false,
        case: Default::default(),
        seconds: 54.0,
        outcome,
        plan: plan("kill"),
    }
}

fn ended(corpus: &Corpus) -> HuntSummary<'_> {
    HuntSummary {
        corpus,
        plan: Box::leak(Box::new(plan("kill"))),
        directory: Path::new("runs/a hunt"),
        never_took: vec!["pause"],
        unused: Default::default(),
        untried: vec!["relay"],
        gaps: corpus.gaps.clone(),
        session: Session::default(),
        groups: Listing {
            cases: corpus.cases.clone(),
            directory: Path::new("runs/a hunt"),
            suppressions: "raft.known.toml".into(),
        },
        suppressions: &[],
        keeps_going: false,
        has_leader: true,
        has_replicas: true,
        has_peers: true,
        found: None,
        is_interrupted: false,
    }
}

#[test]
fn a_hunt_in_which_clients_had_hardly_any_answers_is_no_pass() {
    let mut corpus = three_runs();
    corpus.starved = 1;
    assert_eq!(ended(&corpus).verdict(), Verdict::Valid);
    assert!(text(&ended(&corpus)).contains("succeeded: 300 operations; too few in 1 run"));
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
fn the_reason_of_a_pass_says_if_most_faults_or_the_host_were_left_out() {
    let corpus = three_runs();
    let mut summary = ended(&corpus);
    assert_eq!(summary.reason(), "nothing was violated in 3 runs (40 s)");
    (summary.never_took, summary.session.without_host) = (vec!["pause", "delay"], Some("it is off".into()));
    assert_eq!(
        (summary.verdict(), &*summary.reason()),
        (
            Verdict::Valid,
            "nothing was violated in 3 runs (40 s); only 1 of 3 kinds of faults took effect; the host was not simulated"
        )
    );
}

#[test]
fn a_pass_says_how_many_runs_were_not_checked() {
    let mut corpus = three_runs();
    corpus.unchecked = 1;
    assert_eq!(ended(&corpus).verdict(), Verdict::Valid);
    assert!(text(&ended(&corpus)).contains("unchecked: a check could not be made in 1 run"));
    assert_eq!(json(&ended(&corpus))["unchecked"], 1);
}

#[test]
fn no_run_and_no_gap_is_left_out_of_a_pass() {
    let mut corpus = three_runs();
    let mut blind = result(&[], 0..2);
    blind.gaps.insert(WEAK.into(), "few writes".into());
    blind.gaps.insert("replicas".into(), "n2 gave no checksum".into());
    corpus.record(schedule(&[("kill", "one")]), "run", blind);
    (corpus.broken, corpus.cut_short) = (1, 2);
    corpus.keep_unexplained(Some("b".into()), "n1 did not start\nits log");
    let printed = strip_str(&text(&ended(&corpus))).to_string();
    for line in [
        "valid: nothing was violated in 4 runs (40 s; 1 more broke)\n",
        "  not checked in 1 run: n2 gave no checksum\n",
        "  weakly tested in 1 run: few writes\n",
        "  cut short: 2 more runs\n",
        "  unexplained: n1 did not start\n    kept: 'runs/a hunt/runs/b'\n",
    ] {
        assert!(printed.contains(line), "{printed}");
    }
    assert_documented("partita hunt --json", &json(&ended(&corpus)));
    corpus.broken = 5;
    assert_eq!(ended(&corpus).verdict(), Verdict::NotExercised);
}

#[test]
fn earlier_work_does_not_let_a_resumed_hunt_pass() {
    for (is_starved, took, verdict) in [
        (false, 1, Verdict::Valid),
        (true, 1, Verdict::NotExercised),
        (false, 0, Verdict::NotExercised),
    ] {
        let mut corpus = three_runs();
        let before = Work::since(&corpus, Work::default());
        let mut tonight = result(&[], 0..took);
        tonight.is_starved = is_starved;
        corpus.record(schedule(&[("kill", "one")]), "run", tonight);
        let mut resumed = ended(&corpus);
        resumed.session.work_before = before;
        assert_eq!(resumed.verdict(), verdict);
    }
}

#[test]
fn a_resumed_hunt_does_not_deny_its_earlier_violations() {
    let corpus = three_runs();
    let resumed = HuntSummary {
        session: Session {
            failed_before: 1,
            ..Session::default()
        },
        ..ended(&corpus)
    };
    assert_eq!(
        resumed.reason(),
        "1 run failed before the hunt was resumed; otherwise nothing was violated in 3 runs (40 s)"
    );
}

#[test]
fn a_hunt_that_found_nothing_says_how_far_it_got() {
    let corpus = three_runs();
    let ended = ended(&corpus);
    insta::assert_snapshot!("nothing-text", strip_str(&text(&ended)));
    let told = json(&ended);
    assert_documented("partita hunt --json", &told);
    insta::assert_snapshot!("nothing-json", pretty(&told));
    let broke = anyhow::anyhow!("no network\nand the end of each log");
    let ends = [
        RunEnd::Ended(&corpus.kept[0].schedule, Verdict::Valid, 2),
        RunEnd::Late("the cluster did not recover"),
        RunEnd::Broke(&broke),
    ];
    let lines = ends.map(|end| line(&corpus, Duration::from_secs(40), &end, true));
    insta::assert_snapshot!("episodes-text", lines.join("\n"));
}

#[test]
fn crash_points_are_stored_as_documented() {
    let counts = json!({"seen": {"load": 1}, "before": {}, "after": {}, "awaited_ms": 0});
    let mut corpus = three_runs();
    corpus.crash_points = serde_json::from_value(json!({"link of a following start": counts})).unwrap();
    assert_documented("crash-points.json", &json!(corpus.crash_points));
}

#[test]
fn a_violation_is_reported_with_what_repeats_it() {
    let corpus = three_runs();
    let stale_read = Anomaly {
        name: "stale read".into(),
        ..Anomaly::default()
    };
    let summary = partita_stored_run::Summary {
        verdict: Verdict::Invalid,
        reason: "key r1 is not linearizable".into(),
        checks: vec![Analysis {
            anomalies: vec![stale_read],
            ..Analysis::default()
        }],
        command: "partita run --plan plan.toml".into(),
        ..Default::default()
    };
    let run_dir = "runs/a hunt/runs/b".into();
    let finding = finding(FinishedRun { run_dir, summary });
    let mut small = finding.plan.clone();
    small.faults.truncate(1);
    let reproduction = Reproduction {
        hits: 3,
        runs: 5,
        small: Some((shrunk(small, 4, 5), "small-plan.toml".into())),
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
fn a_warning_is_stored_and_told_whatever_the_verdict() {
    let mut corpus = three_runs();
    let leak = json!({"leak": {"episodes": 1, "what": "n1 grew", "run": "b"}});
    let leak = serde_json::from_value(leak).unwrap();
    corpus.warnings.add(&leak);
    corpus.warnings.add(&leak);
    let mut corpus = Corpus::parse(&json!(corpus).to_string()).unwrap();
    assert!(corpus.runs().any(|it| it == "b"));
    assert!(text(&ended(&corpus)).contains("  leak, in 2 runs: n1 grew\n"));
    corpus.cases.push(Case {
        recent: 1,
        ..case("lost write", "kill")
    });
    for found in [
        None,
        Some((finding(FinishedRun::default()), Reproduction::default())),
    ] {
        let failed = HuntSummary {
            found,
            ..ended(&corpus)
        };
        assert_eq!(failed.verdict(), Verdict::Invalid);
        assert!(text(&failed).contains("n1 grew") && details(&failed).contains("n1 grew"));
        assert_documented("partita hunt --json", &json(&failed));
    }
}

#[test]
fn the_first_lines_count_new_findings_and_name_the_faults_that_the_machine_lacks() {
    let ongoing = Case {
        count: 2,
        story: "The node said `no`.\nThese lines of `a.log` show it:\n`b`".into(),
        ..case("stale read", "kill")
    };
    let corpus = Corpus {
        cases: vec![ongoing, case("lost write", "kill")],
        ..three_runs()
    };
    let (home, mut summary) = (tempfile::tempdir().unwrap(), ended(&corpus));
    summary.directory = home.path();
    summary.session.obstacles = [("there is no `/dev/fuse`".into(), vec!["power-cut".into()])].into();
    assert_eq!(
        summary.reason(),
        "1 new finding, 1 ongoing, in 3 runs (40 s): lost write (new); stale read (ongoing)"
    );
    super::super::overview::of(&summary).write().unwrap();
    let [markdown, page] =
        ["summary.md", "index.html"].map(|it| std::fs::read_to_string(home.path().join(it)).unwrap());
    let unfolded = markdown.split("<details>").next().unwrap();
    assert!(
        unfolded.starts_with("## ❌ Partita: invalid (1 new finding, 1 ongoing)\n")
            && unfolded.contains("Warning: this machine can't inject power-cut: there is no"),
        "{markdown}"
    );
    let page = crate::text::html::tests::unstyled(&page);
    assert!(
        page.contains("<code>no</code>")
            && page.contains("</code> show it:\n`b`")
            && !page.contains("`/dev/fuse"),
        "{page}"
    );
}

#[test]
fn a_suppression_says_how_often_it_matched_and_allows_no_pass_of_nothing() {
    let suppressions = suppressions_of(&[case("lost write", "kill")]);
    for (recent, told, verdict) in [
        (3, "matched 3 times", Verdict::NotExercised),
        (0, "has not matched for 2 runs", Verdict::Valid),
    ] {
        let cases = vec![Case {
            recent,
            known: Some(String::new()),
            ..case("lost write", "kill")
        }];
        let corpus = Corpus {
            cases,
            ..three_runs()
        };
        let mut summary = HuntSummary {
            suppressions: &suppressions,
            ..ended(&corpus)
        };
        summary.session.tally.known = recent;
        assert_documented("partita hunt --json", &json(&summary));
        assert!(details(&summary).contains(told), "{}", details(&summary));
        assert_eq!(summary.verdict(), verdict);
    }
}

#[test]
fn the_verdict_is_no_better_than_what_was_done() {
    let corpus = three_runs();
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

#[test]
fn faults_that_missed_are_apart_from_those_never_planned_and_one_node_has_no_roles() {
    let mut corpus = three_runs();
    corpus.observations[0].kind = ObservationKind::Role;
    let printed = details(&HuntSummary {
        never_took: vec!["pause", "stop"],
        has_peers: false,
        ..ended(&corpus)
    });
    assert!(
        printed.contains("never took effect: pause\n") && printed.contains("never planned: stop\n"),
        "{printed}"
    );
    assert!(!printed.contains("role"), "{printed}");
}

#[test]
fn many_findings_and_gaps_fit_one_screen_and_none_is_dropped_without_a_word() {
    for (known, rest) in [
        (None, "and 24 more findings"),
        (Some(String::new()), "more such lines on the page"),
    ] {
        let (mut corpus, mut blind) = (three_runs(), result(&[], 0..2));
        for number in 0..30 {
            blind.gaps.insert(number.to_string(), format!("gap {number}"));
            corpus.cases.push(Case {
                recent: 1,
                known: known.clone(),
                ..case(&format!("anomaly {number}"), "kill")
            });
        }
        corpus.record(schedule(&[("kill", "one")]), "run", blind);
        let [brief, all] = [false, true].map(|is_verbose| super::text(&ended(&corpus), is_verbose));
        assert!(brief.lines().count() <= 30 && brief.contains(rest), "{brief}");
        assert!(all.contains("gap 29") && all.contains("anomaly 29"), "{all}");
    }
}
