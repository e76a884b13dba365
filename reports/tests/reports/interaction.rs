//! The page in hands: keyboard, search, zoom, two sizes, light and dark, and an audit of its accessibility. The hands
//! are Playwright's, in `tests/browser/page.mjs`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use partita_reports::write;
use serde_json::json;

use crate::browser::browser;
use crate::sample::{self, Course};
use crate::size::million_page;

/// The folder of the script with what it needs, which npm brings as the lock file says; none is said loudly, and is a
/// failure where tools are required.
fn hands() -> Option<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/browser");
    let run = |program: &str, arguments: &[&str]| {
        let ran = Command::new(program)
            .args(arguments)
            .current_dir(&folder)
            .output();
        ran.is_ok_and(|output| output.status.success())
    };
    let missing = if !run("node", &["--version"]) {
        "Node.js (apt-get install nodejs npm)"
    } else if !folder.join("node_modules/playwright-core").is_dir()
        && !run("npm", &["ci", "--ignore-scripts", "--no-audit", "--no-fund"])
    {
        "what `npm ci` brings into reports/tests/browser"
    } else {
        return Some(folder);
    };
    partita_skip::skip_without(missing, false);
    None
}

/// Uses the pages, and gives what the script printed.
fn used(pages: &[PathBuf]) -> Option<String> {
    let (browser, folder) = (browser()?, hands()?);
    let output = Command::new("node")
        .arg("page.mjs")
        .arg(program(browser))
        .args(pages)
        .current_dir(folder)
        .output()
        .unwrap();
    let told = String::from_utf8_lossy(&output.stdout).into_owned();
    let failed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{told}{failed}");
    #[expect(
        clippy::print_stdout,
        reason = "the figures are for those who read a test's output"
    )]
    {
        println!("{told}");
    }
    Some(told)
}

/// Playwright wants a path.
fn program(name: &str) -> PathBuf {
    which::which(name).unwrap_or_else(|_| name.into())
}

#[test]
fn every_kind_of_report_can_be_used_by_everybody() {
    let temporary = tempfile::tempdir().unwrap();
    let course = Course {
        seconds: 24,
        rate: 80,
        ..Course::default()
    };
    let mut refused = sample::not_exercised(&course);
    refused.summary.facts.most_frequent_error = Some("HTTP 507 no room left (67 of 67)".into());
    let samples = [
        ("valid", sample::valid(&course)),
        ("invalid", sample::invalid(&course)),
        ("traced", sample::invalid(&course)),
        ("crash", sample::valid(&course)),
        ("exit", sample::valid(&course)),
        ("replicas", sample::valid(&course)),
        ("refused", refused),
        ("outage", sample::valid(&course)),
        ("unknown", sample::unknown(&course)),
        ("untimed", sample::untimed()),
        ("harness-failure", sample::harness_failure()),
        ("hostile", sample::hostile()),
    ];
    let pages: Vec<PathBuf> = samples
        .iter()
        .map(|(name, sample)| {
            let directory = temporary.path().join(name);
            sample.write(&directory);
            let time = 9_000_000_000;
            match *name {
                "traced" => crate::replicated_log::add_trace(&directory),
                "crash" => {
                    crate::add_violation(&directory, "processes", "crash in flush", "n2 ended by itself", time);
                    let crash = json!({"node": "n2", "time": time, "last_words": "no log", "message": "", "functions": [], "stack": "0: flush\n1: main"});
                    fs::write(directory.join("circumstances.json"), json!({"crashes": [crash]}).to_string()).unwrap();
                }
                "exit" => {
                    crate::add_violation(&directory, "processes", "crash", "n2 ended by itself", time);
                    fs::write(directory.join("nodes/n2/node.log"), "started\nout of handles\n").unwrap();
                }
                "replicas" => {
                    let reason = "n1 and n2 had different states: n1, n3 with the checksum a1 against n2 with the checksum b2";
                    crate::add_violation(&directory, "replicas", "replicas disagree", reason, time);
                }
                "outage" => crate::add_violation(&directory, "max-outage", "outage", "for 4 s no write succeeded", time),
                _ => {}
            }
            write(&directory).unwrap()
        })
        .collect();
    used(&pages);
}

#[test]
#[ignore = "second tier: a large input"]
fn a_million_operations_can_be_used_too() {
    let temporary = tempfile::tempdir().unwrap();
    let page = temporary.path().join("million/report.html");
    fs::create_dir(page.parent().unwrap()).unwrap();
    fs::write(&page, million_page()).unwrap();
    if let Some(told) = used(&[page]) {
        assert!(told.contains("FIGURES million, desktop"), "{told}");
    }
}
