//! The pages of real runs agree with their histories, faults and logs, and work in a browser.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use base64::Engine as _;
use serde_json::Value;

use crate::folder::Folder;
use crate::support::{has_netns, json, partita, printed, root, skip_without, turn};

/// Uses a page in a browser, wide and narrow, light and dark, and has axe audit it.
pub(crate) fn browse(page: &Path) {
    static CHROMIUM: LazyLock<Option<PathBuf>> = LazyLock::new(|| {
        let chromium = ["chromium-headless-shell", "chromium"]
            .iter()
            .find_map(|it| which::which(it).ok())?;
        let install = || {
            Command::new("npm")
                .args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"])
                .current_dir(scripts())
                .output()
        };
        (scripts().join("node_modules/playwright-core").is_dir() || install().ok()?.status.success())
            .then_some(chromium)
    });
    if !skip_without("Chromium, Node.js and npm", CHROMIUM.is_some()) {
        let output = Command::new("node")
            .arg(scripts().join("page.mjs"))
            .args(&*CHROMIUM)
            .arg(page)
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", printed(&output));
    }
}

fn scripts() -> PathBuf {
    root().join("reports/tests/browser")
}

fn items(list: &Value) -> &[Value] {
    list.as_array().unwrap()
}

/// Returns the page's lines, each with its time.
fn assert_true(directory: &Path) -> Vec<(f64, usize, String)> {
    let (run, html) = (
        partita_stored_run::load(directory).unwrap(),
        fs::read_to_string(directory.join("report.html")).unwrap(),
    );
    let part = |id: &str| {
        html.split_once(&format!("id=\"{id}\">"))
            .unwrap()
            .1
            .split('<')
            .next()
            .unwrap()
    };
    let page: Value = serde_json::from_str(part("data")).unwrap();
    let packed = base64::engine::general_purpose::STANDARD
        .decode(part("lines"))
        .unwrap();
    let lines: Vec<(f64, usize, String)> =
        serde_json::from_reader(flate2::read::DeflateDecoder::new(&packed[..])).unwrap();
    let seconds = |ns: u64| (ns / 1_000) as f64 / 1e6;

    for bar in items(&page["anomalies"])
        .iter()
        .flat_map(|it| items(&it["operations"]))
    {
        let it = run.history.operation(bar["id"].as_u64().unwrap() as usize);
        assert!(
            bar["process"] == it.process
                && bar["time"][0] == seconds(it.invoked.time)
                && bar["node"].as_str() == it.node,
            "{bar}"
        );
    }
    let injected = run
        .history
        .faults
        .iter()
        .filter(|it| it.value.phase == partita_history::FaultPhase::Injected);
    let drawn = items(&page["timeline"]["faults"])
        .iter()
        .map(|it| it["certain"].as_f64().unwrap());
    assert_eq!(
        Vec::from_iter(drawn),
        Vec::from_iter(injected.map(|it| seconds(it.time)))
    );
    for (node, (strip, log)) in items(&page["timeline"]["nodes"])
        .iter()
        .zip(&run.logs)
        .enumerate()
    {
        assert!(
            items(&strip["stretches"])
                .iter()
                .filter_map(|it| it["term"].as_u64())
                .is_sorted(),
            "{strip}"
        );
        let times = Vec::from_iter(lines.iter().filter(|it| it.1 == node).map(|it| it.0));
        assert_eq!(
            times.len() as u64 + page["logs"]["nodes"][node]["left_out"].as_u64().unwrap(),
            log.lines.len() as u64
        );
        assert!(
            times.iter().all(|it| it.abs() < 3_000.0),
            "a line is hours off: {times:?}"
        );
    }
    lines
}

#[test]
#[cfg(target_arch = "x86_64")]
#[ignore = "second tier"]
fn pages_agree_with_their_runs_and_name_the_messages_of_an_election() {
    if skip_without("etcd and namespaces", which::which("etcd").is_ok() && has_netns()) {
        return;
    }
    let (_turn, home) = (turn(), Folder::new());
    fs::write(
        home.path().join("cut.toml"),
        "[[schedule]]\nfaults = ['partition:isolate-leader']\nat_ms = 500\nfor_ms = 4000",
    )
    .unwrap();
    for (options, vote) in [
        ("raft --reads local", "RequestVote, term"),
        ("etcd --reads local", "MsgVote, term"),
        ("etcd --workload watch", ""),
    ] {
        let line = format!(
            "run {options} --nodes 3 --rate 100 --schedule cut.toml --time-limit 5s --seed 2 --virtual-time --json"
        );
        let told = json(
            &partita(&Vec::from_iter(line.split(' ')))
                .args(["--job", "once = true\nis_confirmed = true"])
                .env("TZ", "America/New_York")
                .current_dir(&home)
                .output()
                .unwrap(),
        );
        let run = Path::new(told["run_dir"].as_str().unwrap());
        let lines = assert_true(run);
        let is_held = |it: &str| {
            ["(late by", "(lost)", "(not delivered)"]
                .iter()
                .any(|fate| it.contains(fate))
        };
        assert!(
            vote.is_empty() || lines.iter().any(|it| it.2.contains(vote) && is_held(&it.2)),
            "{told}"
        );
        browse(&run.join("report.html"));
    }
}

#[test]
fn the_page_of_transactions_works() {
    let home = Folder::new();
    let event = |kind, value| {
        format!(
            r#"{{"time":1000000000,"process":0,"type":"{kind}","f":"txn","value":[["append","x",1],["r","x",{value}]]}}"#
        ) + "\n"
    };
    fs::write(
        home.path().join("h.jsonl"),
        event("invoke", "null") + &event("ok", "[]"),
    )
    .unwrap();
    let output = partita(&["check", "h.jsonl", "--html", "report.html"])
        .current_dir(&home)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    browse(&home.path().join("report.html"));
}
