//! The manual's chapters on PySyncObj: their commands lead from a bug to a hunt that passes, and `partita new` writes a definition of
//! their form.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

use crate::doc_commands::Page;
use crate::folder::Folder;
use crate::longer_runs::{LongerRuns, TooLittle, exited_with, took_effect, until_enough};
use crate::support::{has_netns, json, partita, printed, root, skip_optional, skip_without, turn};

const SUPPRESSIONS: &str = "myraft/myraft.known.toml";

/// The bug needs no fault. With only a mild one and a fixed load, runs are short and stay clear of the library's other bugs.
const MILD_HUNT: &str = "--json --jobs 1 --shrink-time 0s --nemesis snapshot --max-outage 10m \
                         --nodes 3 --rate 50 --concurrency 10";

const CHAPTERS: [&str; 6] = [
    "docs/cluster/connect.md",
    "docs/cluster/consensus.md",
    "docs/cluster/faults.md",
    "docs/cluster/trace.md",
    "docs/nightly/hunt.md",
    "docs/nightly/known-bugs.md",
];

/// The chapters as one page, with only the commands that concern the example.
fn guide() -> Page {
    let mut guide = Page::default();
    for chapter in CHAPTERS {
        let page = Page::read(&root().join(chapter));
        guide.commands.extend(page.commands);
        guide.samples.extend(page.samples);
    }
    guide.commands.retain(|line| line.contains("myraft"));
    guide
}

fn definition() -> String {
    fs::read_to_string(root().join("harness/examples/pysyncobj/myraft.toml")).unwrap()
}

/// A `partita` command of the guide. These options are added, or replace its own.
fn command(home: &Path, line: &str, options: &str) -> Command {
    let mut words = Vec::from_iter(line.split_whitespace().skip(1).take_while(|word| *word != "#"));
    for option in options.split_whitespace().filter(|word| word.starts_with("--")) {
        if let Some(at) = words.iter().position(|word| *word == option) {
            words.drain(at..at + 2);
        }
    }
    words.extend(options.split_whitespace());
    let mut command = partita(&words);
    command.current_dir(home);
    command
}

fn shell(home: &Path, line: &str) -> Output {
    Command::new("sh")
        .args(["-c", line])
        .current_dir(home)
        .output()
        .unwrap()
}

/// The findings of a hunt that ends with this exit code. There is at least one.
fn findings(home: &Path, line: &str, expected: i32) -> Vec<Value> {
    until_enough(|factor| {
        let (run, hunt) = (5 * factor, 30 * factor);
        let options = format!("{MILD_HUNT} --time-limit {run}s --time-budget {hunt}s");
        let output = exited_with(expected, command(home, line, &options).output().unwrap())?;
        let told = json(&output);
        let findings = told["groups"].as_array().filter(|all| !all.is_empty());
        findings
            .cloned()
            .ok_or_else(|| TooLittle::UnreachedBug(printed(&output)))
    })
}

#[test]
#[ignore = "second tier"]
fn the_commands_find_a_bug_and_pass_once_it_is_suppressed() {
    if skip_optional("network namespaces", has_netns()) {
        return;
    }
    let guide = guide();
    let [copy, install, check, run, first_hunt, last_hunt] = guide.commands.as_slice() else {
        panic!("the guide has other commands: {:?}", guide.commands);
    };
    let folder = Folder::new();
    let home = folder.path();
    symlink(root().join("harness"), home.join("harness")).unwrap();
    assert!(shell(home, copy).status.success());
    let installed = shell(home, install);
    if skip_without(
        &format!("PySyncObj: {}", printed(&installed)),
        installed.status.success(),
    ) {
        return;
    }

    let _turn = turn();
    let checked = command(home, check, "").output_for(0);
    assert_eq!(checked.status.code(), Some(0), "{}", printed(&checked));

    // These faults may meet another bug of the library, so any verdict will do if both took effect.
    until_enough(|factor| {
        let options = format!("--json --time-limit {}s", 15 * factor);
        let output = command(home, run, &options).output().unwrap();
        assert!(
            matches!(output.status.code(), Some(0..=3)),
            "{}",
            printed(&output)
        );
        took_effect("partition,membership", &output)
    });

    for finding in findings(home, first_hunt, 1) {
        assert_eq!(
            finding["cases"][0]["signature"]["functions"],
            serde_json::json!(["loads", "__onMessageReceived"]),
            "{finding:#}"
        );
    }
    fs::write(home.join(SUPPRESSIONS), guide.sample(SUPPRESSIONS).unwrap()).unwrap();
    // A retry must not continue the hunt before it.
    for finding in findings(home, &last_hunt.replace(" --dir hunt", ""), 0) {
        assert_eq!(finding["status"], "known", "{finding:#}");
    }
}

#[test]
fn the_guide_shows_the_whole_definition() {
    let mut shown = BTreeMap::<String, toml::Table>::new();
    for (_, text) in guide().samples {
        if let Some(part) = text.strip_prefix("# myraft/myraft.toml\n") {
            for (name, keys) in tables(part) {
                shown.entry(name).or_default().extend(keys);
            }
        }
    }
    assert_eq!(shown, tables(&definition()));
}

fn tables(text: &str) -> BTreeMap<String, toml::Table> {
    toml::from_str(text).unwrap()
}

#[test]
fn the_python_in_the_guide_is_that_of_the_example() {
    let server = fs::read_to_string(root().join("harness/examples/pysyncobj/server.py")).unwrap();
    let guide = guide();
    let samples = guide.samples.iter().filter(|(language, _)| language == "python");
    for line in samples.flat_map(|(_, text)| text.lines()) {
        assert!(server.contains(line), "{line}");
    }
}

/// The headers of a definition's tables, from `[status]` on.
fn consensus_tables(definition: &str) -> Vec<&str> {
    let words = definition.lines().filter_map(|line| line.split(' ').next());
    let headers = words.filter(|word| word.starts_with('[') && *word != "[variables]");
    headers.skip_while(|header| *header != "[status]").collect()
}

#[test]
fn a_new_definition_has_the_tables_of_the_guide_once_they_are_uncommented() {
    for language in ["python", "go", "node", "rust", "shell"] {
        let home = Folder::new();
        let succeeds = |words: &[&str]| {
            let output = partita(words).current_dir(&home).output().unwrap();
            assert!(output.status.success(), "{language}: {}", printed(&output));
        };
        succeeds(&["new", "mykv", "--language", language]);
        let path = home.path().join("mykv/mykv.toml");
        let written = fs::read_to_string(&path).unwrap();
        let (live, commented) = written.split_at(written.find("\n# [status]").unwrap());
        let uncommented = format!("{live}{}", commented.replace("\n# ", "\n"));
        assert_eq!(consensus_tables(&uncommented), consensus_tables(&definition()));
        fs::write(&path, uncommented).unwrap();
        succeeds(&["list", "mykv/mykv.toml"]);
    }
}
