//! Users' suppressions go by signatures and names, so a line of this snapshot that changes may break somebody's file.

use partita_checker::{Analysis, Anomaly, Verdict};
use partita_nemesis::UnexpectedExit;
use partita_stored_run::evidence::Evidence;
use partita_stored_run::evidence::recovery_failure::RecoveryFailure;
use partita_stored_run::{BrokenInvariant, CheckKind, Details, NOT_RECOVERED, Summary};
use partita_target::{TargetFacts, internal::stack_trace};

use super::{crash, logged_errors};
use crate::judge::violations::{Violation, in_order};
use crate::triage::signature::Signature;

fn failed(checker: &str) -> Analysis {
    Analysis {
        checker: checker.into(),
        verdict: Verdict::Invalid,
        reason: "n2 is wrong at index 17".into(),
        ..Analysis::default()
    }
}

/// One line for each violation of a run in which this check has failed.
fn lines(input: &str, check: Analysis, evidence: &Evidence, details: Details) -> String {
    let summary = Summary {
        checks: vec![check],
        details,
        ..Summary::default()
    };
    let line = |it: &Violation| {
        let Signature {
            check,
            family,
            object,
            message,
            functions,
            ..
        } = &it.signature;
        let name = &it.name;
        format!("{input} => {check} | {family} | {object} | {message} | {functions:?} => {name}\n")
    };
    in_order(evidence, &summary, "register")
        .iter()
        .map(line)
        .collect()
}

/// The title says how the node has ended.
fn of_log(title: &str, log: &str) -> String {
    let mut known = Evidence::default();
    let status: i32 = match title.split_once(':').unwrap().0.split_once(' ').unwrap() {
        ("exit", code) => code.parse::<i32>().unwrap() << 8,
        ("signal", number) => number.parse().unwrap(),
        _ => {
            let (file, forbidden) = (
                tempfile::NamedTempFile::new().unwrap(),
                [r"lost entry \d+".into()],
            );
            std::fs::write(&file, log).unwrap();
            let mut facts = TargetFacts::default();
            facts.forbidden_logs = &forbidden;
            known.logs.errors = logged_errors::search(file.path(), &facts, false, &[], None)
                .unwrap()
                .errors;
            return lines(title, failed("logs"), &known, Details::default());
        }
    };
    let (words, trace) = stack_trace::ending(log).unzip();
    let exit = UnexpectedExit {
        node: "n1".into(),
        pid: 7,
        exit: serde_json::from_value(status.into()).unwrap(),
        is_other: false,
        at: std::time::Instant::now(),
        last_words: words.unwrap_or_else(|| log.trim_end().into()),
    };
    known.exits.crashes = vec![crash::of_exit(&exit, trace.as_ref())];
    lines(title, failed("processes"), &known, Details::default())
}

/// The evidence of a run that has stored its failed recovery only in words.
fn of_earlier_run(not_recovered: &str, is_replica_behind: bool) -> Evidence {
    let run = tempfile::tempdir().unwrap();
    let verdict = Summary {
        checks: vec![failed("recovery")],
        facts: [(NOT_RECOVERED, not_recovered)].into_iter().collect(),
        ..Summary::default()
    };
    partita_stored_run::write_verdict(run.path(), &verdict).unwrap();
    let circumstances = format!(r#"{{"is_replica_behind":{is_replica_behind}}}"#);
    std::fs::write(run.path().join("circumstances.json"), circumstances).unwrap();
    partita_stored_run::open(run.path()).unwrap().evidence
}

#[test]
fn a_replica_that_stays_behind_has_the_name_that_earlier_versions_gave_it() {
    let what = "n2 leads, but has been behind another node";
    let mut evidence = Evidence::default();
    evidence.recovery.failures.push(RecoveryFailure {
        nodes: vec!["n2".into()],
        is_behind: true,
        ..RecoveryFailure::new(what.into())
    });
    let summary = Summary {
        checks: vec![failed("recovery")],
        ..Summary::default()
    };
    let name = &in_order(&evidence, &summary, "")[0].name;
    assert_eq!(name, "no recovery: has not caught up");
    let earlier = lines(
        "",
        failed("recovery"),
        &of_earlier_run(what, false),
        Details::default(),
    );
    assert!(earlier.ends_with(&format!("=> {name}\n")), "{earlier}");
}

#[test]
fn signatures_and_names_stay_as_they_were_released() {
    let mut all = String::new();
    for entry in format!("\n{}", include_str!("signature_tests/logs.txt"))
        .split("\n=== ")
        .skip(1)
    {
        let (title, log) = entry.split_once('\n').unwrap_or((entry, ""));
        all += &of_log(title, log);
    }
    let nothing = Evidence::default();
    for kind in CheckKind::ALL {
        all += &lines(kind.name(), failed(kind.name()), &nothing, Details::default());
    }
    for (what, is_replica_behind) in [
        ("n2 has not caught up", true),
        ("n2 leads, but has been behind another node", true),
        ("n3 does not serve `read`", false),
    ] {
        all += &lines(
            what,
            failed("recovery"),
            &of_earlier_run(what, is_replica_behind),
            Details::default(),
        );
    }
    let broken = Details {
        broken_invariants: vec![BrokenInvariant {
            name: "one-leader".into(),
            story: "n1 and n2 lead term 4".into(),
            ..BrokenInvariant::default()
        }],
        ..Details::default()
    };
    all += &lines("a trace", failed("consensus"), &nothing, broken);
    let built_in = include_str!("signature_tests/anomalies.txt")
        .lines()
        .map(|it| ("linearizability", "register", it));
    for (checker, model, name) in built_in.chain([("mine", "mine", "stale read"), ("sql", "sql", "G2")]) {
        let check = Analysis {
            model: model.into(),
            anomalies: vec![Anomaly {
                name: name.into(),
                ..Anomaly::default()
            }],
            ..failed(checker)
        };
        all += &lines(model, check, &nothing, Details::default());
    }
    insta::with_settings!({snapshot_path => "signature_tests", prepend_module_to_snapshot => false}, {
        insta::assert_snapshot!("signatures", all)
    });
}
