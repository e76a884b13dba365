//! For every registered check, on random histories and options: all outputs agree with the verdict, and a pass shows no loss.

use std::collections::BTreeSet;
use std::path::Path;

use clap::{Args, FromArgMatches};
use partita_checker::findings::Fate;
use partita_checker::transactions::Level;
use partita_checker::{FailMeaning, InitialState, Model, NilReads, ObjectLevel, Options, Verdict};
use partita_generator::Random;
use partita_history::{Call, History, Value};
use partita_reports::Report;
use partita_stored_run::Run;
use rand::{RngExt, SeedableRng};
use serde_json::{Value as Json, json};

use crate::check::choose_model::Interpretation;
use crate::check::{CheckedFile, Limits, check};
use crate::text::documented_formats::assert_documented;

const SEEDS: u64 = 18;
const SECOND: u64 = 1_000_000_000;

/// One round of a correct system, as `function argument result; ...`, and the state after it, if the model can start from
/// that. `N` is the number of the round, `P` that of the one before, and `ALL` the list from 1 to `N`. `FIRST` is 1 and `REST` is
/// 100 - `N`, except in invented results, whose rounds are above 100. `!` marks what only the first round does. `K` is
/// `N` where no client wrote it, as in a version or a count.
#[rustfmt::skip]
pub(super) fn round(model: &str) -> (&'static str, Option<&'static str>) {
    match model {
        "register" | "cas-register" | "eventual-register" => ("write N N; read null N", Some("N")),
        "versioned-register" => ("write N K; read null [K,N]", None),
        "tagged-register" => (r#"write N "tN"; read null ["tN",N]"#, None),
        "write-once-register" => ("propose N FIRST; read null FIRST", Some("1")),
        "multi-register" => ("write [[0,N]] null; read null [[0,N]]", None),
        "list-append" => (r#"txn [["append",0,N]] [["append",0,N]]; txn [["r",0,null]] [["r",0,ALL]]"#, Some("ALL")),
        "rw-register" | "rw-register-wfr" | "strong-session-causal" => (r#"txn [["w",0,N]] [["w",0,N]]; txn [["r",0,null]] [["r",0,N]]"#, Some("N")),
        "kv" => (r#"write "N" null; read null "N""#, Some(r#""N""#)),
        "counter" | "eventual-counter" => ("add 1 null; read null K", Some("N")),
        "set" | "grow-only-set" | "eventual-set" => ("add N null; read null ALL", Some("ALL")),
        "list" | "eventual-list" => ("append N null; read null ALL", Some("ALL")),
        "append-log" => ("append N P; read P N", Some("ALL")),
        "fifo-queue" | "bag" | "eventual-queue" => ("enqueue N null; dequeue null N; dequeue null null", None),
        "stack" => ("push N null; pop null N", Some("ALL")),
        "priority-queue" => ("insert N null; poll null N", Some("ALL")),
        "mutex" | "semaphore" => ("acquire null null; release null null", None),
        "owned-mutex" | "reentrant-mutex" => ("acquire N null; release N null", None),
        "fenced-lock" => ("acquire null K; release K null", None),
        "bank" => ("transfer [0,1,1] null; read null [[0,REST],[1,K]]", None),
        "echo" => ("echo N N", None),
        "unique-ids" => ("generate null K; generate null -K", Some("ALL")),
        "kafka-log" => (r#"!assign ["k"] ["k"]; send [["send","k",N]] [["send","k",[K,N]]]; poll [["poll"]] [["poll",{"k":[[K,N]]}]]"#, None),
        "revisions" | "watch" => (concat!(
            r#"!watch {"watch":1,"key":"a","revision":11} null; put {"key":"a","value":N} {"revision":1K}; "#,
            r#"poll null [{"watch":1,"events":[{"type":"put","key":"a","value":N,"mod":1K}]}]"#,
        ), None),
        "ordered-map" | "acknowledged-ordered-map" | "prefix-ordered-map" => (r#"put {"key":"a","value":N} null; scan null [["a",N]]; get {"key":"a"} N"#, None),
        other => panic!("add a round of `{other}` here, so that its outputs are tested"),
    }
}

pub(super) fn value(template: &str, round: i64) -> Value {
    let text = template
        .replace('K', "N")
        .replace("ALL", &json!(Vec::from_iter(1..=round)).to_string())
        .replace("FIRST", if round < 100 { "1" } else { "N" })
        .replace("REST", &(100 - round).max(0).to_string())
        .replace('N', &round.to_string())
        .replace('P', &(round - 1).to_string());
    Value::from_json(&text).unwrap()
}

/// A third of the histories are correct. In the others, operations are left out, stale, invented or not acknowledged.
fn sample(model: &Model, seed: u64) -> (History, Options) {
    let mut random = Random::seed_from_u64(seed);
    let (steps, state) = round(model.name);
    let mut options = Options {
        fail: [FailMeaning::Dropped, FailMeaning::Observed][random.random_range(0..2)],
        nil_reads: [NilReads::Exact, NilReads::Any][usize::from(random.random_ratio(1, 4))],
        consistency: Level::ALL[random.random_range(0..Level::ALL.len())],
        explained_max: random.random_range(1..4),
        ..Options::default()
    };
    let first = if state.is_some() && seed % 2 == 1 { 4 } else { 1 };
    match state.filter(|_| first > 1) {
        Some(_) if random.random_ratio(1, 4) => options.before = InitialState::Any,
        Some(state) => options.initial = value(state, first - 1),
        None => {}
    }
    let mut calls = Vec::new();
    for number in first..first + random.random_range(3..6) {
        for step in steps
            .split("; ")
            .filter(|it| number == first || !it.starts_with('!'))
        {
            let words: Vec<&str> = step.trim_start_matches('!').split(' ').collect();
            let time = 2 * SECOND * (calls.len() as u64 + 1);
            let node = ["n1", "n2"][random.random_range(0..2)];
            let call =
                |client| Call::new(client, time..time + 1, words[0], value(words[1], number)).via(node);
            let is_correct = seed.is_multiple_of(3) || step.starts_with('!');
            calls.push(match if is_correct { 0 } else { random.random_range(0..14) } {
                1 | 2 => continue,
                3 | 4 => call(0).returned(value(words[2], first.max(number - 1))),
                5 => call(0).returned(value(words[2], 100 + number)),
                6 => call(0).failed(),
                7 => call(time / SECOND).unknown(),
                _ => call(0).returned(value(words[2], number)),
            });
        }
    }
    (History::from_calls(calls).unwrap(), options)
}

/// None if the model refuses the history or the options.
pub(super) fn checked(
    model: &'static Model,
    history: &History,
    options: &Options,
    wants_findings: bool,
) -> Option<CheckedFile<'static>> {
    let defaults = Limits::augment_args(clap::Command::new("check")).get_matches_from(["check"]);
    let limits = Limits::from_arg_matches(&defaults).unwrap();
    let mut input = Interpretation::literal(history.clone(), model, options.clone());
    Some(check(Path::new("h"), &mut input, &limits, wants_findings).ok()?.0)
}

/// What the script of a page draws.
fn data(page: &str) -> Json {
    let (_, rest) = page.split_once(r#"id="data">"#).unwrap();
    serde_json::from_str(rest.split_once("</script>").unwrap().0).unwrap()
}

fn charted_losses(page: &Json) -> u64 {
    let rows = page["propagation"]["losses"].as_array().into_iter().flatten();
    let counts = rows
        .map(|row| &row["count"])
        .chain([&page["propagation"]["losses_left_out"]]);
    counts.filter_map(Json::as_u64).sum()
}

/// Stores the result of a check as a run in this directory.
fn stored(result: &CheckedFile<'_>, history: &History, directory: &Path) -> Run {
    partita_stored_run::write_findings(directory, &result.findings).unwrap();
    let run = Run::of_history(
        directory,
        history.clone(),
        result.analysis.clone(),
        String::new(),
        Vec::new(),
    );
    Run { judged: true, ..run }
}

/// Returns how many losses the chart shows, if there is one.
fn assert_agreement(result: CheckedFile<'_>, history: &History, directory: &Path, case: &str) -> Option<u64> {
    let (verdict, findings) = (result.analysis.verdict, &result.findings[0]);
    let (is_valid, is_invalid) = (verdict == Verdict::Valid, verdict == Verdict::Invalid);
    let page = data(&result.page(history.clone(), "", &[]));
    assert_eq!(page["verdict"], json!(verdict), "{case}");
    let mut drawn = page["anomalies"].as_array().unwrap().iter();
    assert_eq!(drawn.any(|it| it["allowed_by"].is_null()), is_invalid, "{case}");
    assert_eq!(
        findings.kinds.iter().any(|it| !it.is_allowed),
        is_invalid,
        "{case}"
    );
    let lost = findings.count(Fate::is_loss) as u64;
    assert!(is_invalid || lost == 0, "{case}");
    let charted = page.get("propagation").map(|_| charted_losses(&page));
    assert!(charted.is_none_or(|charted| charted == lost), "{case}");

    let run = stored(&result, history, directory);
    // Reading the document is slow, and findings without items have no further members.
    if !findings.items.is_empty() {
        let file = std::fs::read(directory.join("findings.json")).unwrap();
        assert_documented("findings.json", &serde_json::from_slice(&file).unwrap());
    }
    let report = Report::of(&run);
    assert_eq!(report.findings(&result.analysis), Some(findings), "{case}");
    let text = report.text(10_000, false);
    assert!(
        text.lines()
            .next()
            .unwrap()
            .contains(&format!(" {} ", verdict.to_string().to_uppercase())),
        "{case}: {text}"
    );
    assert_eq!(
        text.contains("; last seen: "),
        page["anomalies"][0].get("ledger").is_some(),
        "{case}"
    );
    assert_eq!(
        report.junit().contains(r#"failures="0" errors="0""#),
        is_valid,
        "{case}"
    );

    let line = anstream::adapter::strip_str(&result.line(true)).to_string();
    assert!(line.starts_with(&format!("h: {verdict}")), "{case}: {line}");
    let printed = crate::cli::check::json(verdict, &[result]);
    assert_eq!(
        printed["files"][0]["analysis"]["verdict"], page["verdict"],
        "{case}"
    );
    assert_eq!(printed["exit_code"], page["exit_code"], "{case}");
    charted
}

#[test]
fn every_output_of_every_check_agrees_with_its_verdict() {
    let directory = tempfile::tempdir().unwrap();
    let mut untested = Vec::new();
    // Only a run can record the test cases of `sql`.
    for base in partita_checker::model::ALL.iter().filter(|it| it.name != "sql") {
        let sequential = base
            .at(ObjectLevel::Sequential)
            .filter(|_| base.level() == Some(ObjectLevel::Linearizable));
        for model in [base].into_iter().chain(sequential) {
            let (mut verdicts, mut most_losses) = (BTreeSet::new(), None);
            for seed in 0..SEEDS {
                let (history, options) = sample(base, seed);
                let Some(result) = checked(model, &history, &options, true) else {
                    continue;
                };
                let case = format!("{}, seed {seed}: {}", model.name, result.analysis);
                let plain = checked(model, &history, &options, false).unwrap();
                assert_eq!(plain.analysis, result.analysis, "{case}");
                verdicts.insert(result.analysis.verdict);
                most_losses = most_losses.max(assert_agreement(result, &history, directory.path(), &case));
            }
            if !verdicts.is_superset(&[Verdict::Valid, Verdict::Invalid].into()) || most_losses == Some(0) {
                untested.push((model.name, verdicts, most_losses));
            }
        }
    }
    assert_eq!(
        untested,
        [],
        "each check must pass, fail and, if it has a chart, lose something"
    );
}

#[test]
fn a_counter_that_began_at_100_is_not_off_and_has_lost_nothing() {
    let history = History::from_calls([
        Call::new(0, SECOND..SECOND + 1, "add", 1),
        Call::new(0, 4 * SECOND..4 * SECOND + 1, "read", ()).returned(101),
    ])
    .unwrap();
    let options = Options {
        initial: 100.into(),
        ..Options::default()
    };
    let result = checked(
        Model::by_name("eventual-counter").unwrap(),
        &history,
        &options,
        true,
    )
    .unwrap();
    assert_eq!(result.findings[0].options["initial"], 100.into());
    let directory = tempfile::tempdir().unwrap();
    let run = stored(&result, &history, directory.path());
    for page in [result.page(history, "", &[]), partita_reports::html(&run)].map(|it| data(&it)) {
        assert_eq!((&page["verdict"], charted_losses(&page)), (&json!("valid"), 0));
        assert_eq!(page["propagation"]["lanes"][0]["bars"][0][2], 0.0);
    }
    // Without its findings nobody knows the options, and the page still must not contradict the verdict.
    std::fs::write(directory.path().join("findings.json"), "{").unwrap();
    let page = data(&partita_reports::html(&run));
    assert_eq!(charted_losses(&page), 0);
    assert!(
        page["notes"][0]
            .as_str()
            .unwrap()
            .contains("findings.json: line 1")
    );
}
