//! A run only records, and one judge reads what it has stored.

use std::collections::BTreeSet;
use std::fs;

use partita_stored_run::RunFile;

use super::{imports, sources};
use crate::support::root;

/// The source files in this folder, other than tests, whose code matches. Each is named without its extension.
fn files_with(folder: &str, matches: impl Fn(&str) -> bool) -> BTreeSet<String> {
    let folder = root().join(folder);
    let found = sources(&folder).into_iter();
    let found = found.filter(|file| matches(&fs::read_to_string(file).unwrap()));
    let names = found.map(|file| file.strip_prefix(&folder).unwrap().with_extension(""));
    let names = names.map(|name| name.display().to_string());
    names.filter(|name| !name.contains("tests")).collect()
}

fn harness_files_with(matches: fn(&[&str]) -> bool) -> Vec<String> {
    let files = files_with("harness/src", |text| {
        imports::tokens(text).windows(3).any(matches)
    });
    Vec::from_iter(files)
}

#[test]
fn only_the_judge_makes_the_verdict_of_a_run() {
    let decides = |it: &[&str]| matches!(it, ["verdict", "::", "decide" | "weigh"]);
    assert_eq!(harness_files_with(decides), ["judge/checks/mod", "judge/mod"]);
    let judges = |it: &[&str]| matches!(it, ["judge", "::", "judge"]);
    assert_eq!(
        harness_files_with(judges),
        ["check/of_run", "cli/report", "run/finish/judging"]
    );
}

#[test]
fn no_step_is_handed_a_summary_or_evidence_to_change() {
    let lends = |it: &[&str]| matches!(it, ["&", "mut", "Summary" | "Evidence" | "Seen" | "Judgement"]);
    assert_eq!(
        harness_files_with(lends),
        [""; 0],
        "return what the step has seen"
    );
}

#[test]
fn no_fact_or_reason_decides_anything() {
    let reads = |it: &[&str]| match it {
        ["facts", ".", call] => ["get", "contains_key", "remove"].contains(call),
        ["facts", "[", _] => true,
        ["reason", ".", call] => [
            "contains",
            "starts_with",
            "ends_with",
            "strip_prefix",
            "split_once",
        ]
        .contains(call),
        _ => false,
    };
    // All but the reader of earlier runs only show a fact, or avoid saying something twice.
    let allowed = [
        "check/of_run",
        "cli/hunt",
        "cli/run/output",
        "cli/simulate/maelstrom",
        "judge/earlier/mod",
        "judge/remarks",
        "serve/side_by_side",
        "reproduce/bug_report/mod",
        "search/hunt/warnings",
        "search/node_search",
        "verdict/doubt",
    ];
    assert_eq!(harness_files_with(reads), allowed, "store it as evidence");
}

#[test]
fn one_type_names_the_files_of_a_run() {
    use RunFile::*;
    // A project has a definition too, and a hunt has a file for JUnit.
    let files = [
        Plan, History, Faults, Nodes, Metrics, Resources, Trace, Evidence, Violation, Verdict, Findings,
        Liveness, Figures, Messages, Report,
    ];
    let spells = |text: &str| {
        let product = text.split("mod tests {").next().unwrap();
        let code = String::from_iter(product.lines().filter(|it| !it.trim().starts_with("//")));
        files
            .iter()
            .any(|it| code.contains(&format!("\"{}\"", it.name())))
    };
    assert_eq!(files_with("harness/src", spells), BTreeSet::new());
    assert_eq!(Vec::from_iter(files_with("reports/src", spells)), ["run_file"]);
}
