//! A run only records, and one judge reads what it has stored.

use std::collections::BTreeSet;
use std::fs;

use partita_stored_run::RunFile;

use super::{imports, sources};
use crate::support::root;

const JUDGE: &str = "harness/judge/src";

/// The source files in this folder, other than tests, whose code matches. Each is named without its extension.
fn files_with(folder: &str, matches: impl Fn(&str) -> bool) -> BTreeSet<String> {
    let folder = root().join(folder);
    let found = sources(&folder).into_iter();
    let found = found.filter(|file| matches(&fs::read_to_string(file).unwrap()));
    let names = found.map(|file| file.strip_prefix(&folder).unwrap().with_extension(""));
    let names = names.map(|name| name.display().to_string());
    names.filter(|name| !name.contains("tests")).collect()
}

/// The files of the harness with three tokens in a row that match, and those of the judge as `judge/NAME`.
fn harness_files_with(matches: fn(&[&str]) -> bool) -> Vec<String> {
    let has = |text: &str| imports::tokens(text).windows(3).any(matches);
    let mut files = files_with("harness/src", has);
    files.extend(files_with(JUDGE, has).iter().map(|it| format!("judge/{it}")));
    Vec::from_iter(files)
}

#[test]
fn only_the_judge_makes_the_verdict_of_a_run() {
    let decides = |it: &[&str]| matches!(it, ["verdict", "::", "decide" | "weigh"]);
    assert_eq!(harness_files_with(decides), ["judge/checks/mod", "judge/lib"]);
    let judges = |it: &[&str]| matches!(it, ["judge", "::", "judge"]);
    assert_eq!(harness_files_with(judges), ["check/of_run", "run/finish/judging"]);
}

/// Whether this code assigns the verdict or the exit code of a summary, or builds a summary with one.
fn sets_verdict(text: &str) -> bool {
    let tokens = imports::tokens(text);
    (0..tokens.len()).any(|at| match tokens[at..] {
        ["summary", ".", "verdict" | "exit_code", ref rest @ ..] => match *rest {
            ["=", next, ..] => next != "=" && next != ">",
            [",", ..] | [")", ..] => {
                let mut rest = rest.iter().skip_while(|it| **it != ")").skip(1);
                rest.next() == Some(&"=") && !matches!(rest.next(), Some(&"=" | &">"))
            }
            _ => false,
        },
        ["Summary", "{", ref rest @ ..] => builds_with_verdict(rest),
        _ => false,
    })
}

/// The tokens follow `Summary {`. A pattern ends in `..`, and only reads.
fn builds_with_verdict(tokens: &[&str]) -> bool {
    let (mut depth, mut has_verdict) = (0, false);
    for (at, token) in tokens.iter().enumerate() {
        match *token {
            "{" | "(" | "[" => depth += 1,
            "}" if depth == 0 => return has_verdict && tokens[at - 1] != ".",
            "}" | ")" | "]" => depth -= 1,
            "verdict" | "exit_code" if depth == 0 && (at == 0 || tokens[at - 1] == ",") => {
                has_verdict |= tokens[at + 1] != "::";
            }
            _ => {}
        }
    }
    false
}

#[test]
fn nothing_above_the_judge_sets_the_verdict_of_a_run() {
    for (code, sets) in [
        ("run.summary.verdict = Verdict::Valid;", true),
        ("(summary.exit_code, summary.reason) = (0, why);", true),
        ("Summary { seed: f(1), verdict, ..old }", true),
        (
            "if summary.verdict == Verdict::Valid { f(summary.verdict) }",
            false,
        ),
        ("let Summary { verdict, .. } = old;", false),
        ("fn f() -> Summary { verdict::fail(old) }", false),
    ] {
        assert_eq!(sets_verdict(code), sets, "{code}");
    }
    assert_eq!(Vec::from_iter(files_with(JUDGE, sets_verdict)), ["verdict/mod"]);
    for folder in ["harness/src", "reports/src"] {
        assert_eq!(
            files_with(folder, sets_verdict),
            BTreeSet::new(),
            "store it as evidence"
        );
    }
}

#[test]
fn only_one_function_writes_a_verdict() {
    for folder in ["harness/src", JUDGE, "reports/src", "stored-run/src"] {
        for file in files_with(folder, |_| true) {
            let text = fs::read_to_string(root().join(folder).join(format!("{file}.rs"))).unwrap();
            let code = product_code(&text);
            let writes = ["write_verdict(", "Verdict.write"].map(|it| code.matches(it).count());
            let expected = match (folder, &*file) {
                ("harness/src", "ending") => [1, 0],
                // It defines that function.
                ("stored-run/src", "write") => [1, 1],
                _ => [0, 0],
            };
            assert_eq!(writes, expected, "{folder}/{file}: hand the run to `ending::end`");
        }
    }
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
fn no_sentence_decides_anything() {
    let reads = |it: &[&str]| match it {
        [".", "sentences", "("] => true,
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
    // These only avoid saying something twice.
    let allowed = ["judge/remarks", "search/node_search"];
    assert_eq!(harness_files_with(reads), allowed, "store it as evidence");
}

/// The code of a file, without its comments and its tests.
fn product_code(text: &str) -> String {
    let product = text.split("mod tests {").next().unwrap();
    String::from_iter(product.lines().filter(|it| !it.trim().starts_with("//")))
}

#[test]
fn only_the_crate_of_stored_runs_names_their_files() {
    use RunFile::{Definition, Junit, MaelstromHistory, MaelstromResults};
    // A project has a definition too, a hunt has a file for JUnit, and Jepsen's stores have the last two.
    let shared = [Definition, Junit, MaelstromHistory, MaelstromResults];
    let own = RunFile::ALL.into_iter().filter(|it| !shared.contains(&it.0));
    let names = Vec::from_iter(own.map(|it| it.1).chain([partita_stored_run::NODE_LOG]));
    let spells = |text: &str| {
        let code = product_code(text);
        (names.iter()).any(|it| code.contains(&format!("\"{it}\"")) || code.contains(&format!("\"{it}.gz\"")))
    };
    for folder in ["harness/src", JUDGE, "reports/src"] {
        assert_eq!(files_with(folder, spells), BTreeSet::new());
    }
    assert_eq!(Vec::from_iter(files_with("stored-run/src", spells)), ["run_file"]);
}

#[test]
fn only_the_crate_of_stored_runs_removes_them() {
    let calls = |call: &'static str| move |text: &str| product_code(text).contains(call);
    for folder in ["harness/src", JUDGE, "reports/src"] {
        assert_eq!(files_with(folder, calls("remove_dir_all")), BTreeSet::new());
    }
    assert_eq!(
        Vec::from_iter(files_with("stored-run/src", calls("remove_dir_all"))),
        ["remove"]
    );
    // Each of these removes a link, a probe or a working file that it has made, or a file of a hunt or matrix run.
    let allowed = [
        "os/files",
        "remote/sent_files",
        "remote/ssh",
        "results/matrix/mod",
        "results/outputs",
        "run/observe/assertions/files",
        "run/observe/resources",
        "run/watchers/protocol_invariants",
        "search/hunt/directory",
        "search/hunt/replays",
        "simulate/run_directory",
    ];
    assert_eq!(
        Vec::from_iter(files_with("harness/src", calls("remove_file"))),
        allowed
    );
}

#[test]
fn only_the_crate_of_stored_runs_reads_a_verdict_or_evidence() {
    let reads = |it: &[&str]| matches!(it, ["RunFile", "::", "Evidence" | "Verdict"]);
    // These only ask whether a run has ended.
    assert_eq!(
        harness_files_with(reads),
        ["cli/mod", "cli/serve", "run/directory/retention"]
    );
}
