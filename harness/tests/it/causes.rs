//! From a violation in real time to one pinned event in virtual time, its report, and the test of a fix.

#![cfg(target_arch = "x86_64")]

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::longer_runs::LongerRuns;
use crate::support::{has_netns, json, partita, printed, root, skip_without, small_turn};

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn resets_shrink_to_one_lost_reply_which_tells_a_fix_from_a_rebuild() {
    let python = Command::new("python3")
        .args(["-c", "import sys; print(sys.executable, end='')"])
        .output();
    if skip_without("namespaces and python3", has_netns() && python.is_ok()) {
        return;
    }
    let (_turn, home) = (small_turn(), Folder::new());
    let python = String::from_utf8(python.unwrap().stdout).unwrap();
    let write = |name: &str, text: &str| fs::write(home.path().join(name), text).unwrap();
    let source = fs::read_to_string(root().join("harness/tests/nodes/retries.py")).unwrap();
    write("retries.py", &source);
    write(
        "counter.toml",
        &format!(
            "node.command = \"'{python}' -BS retries.py {{address}}\"
            client = {{ command = \"'{python}' -BS retries.py\", functions.counter = ['add', 'read'] }}
            run = {{ workload = 'counter', nodes = 1, concurrency = 2, rate = 60 }}"
        ),
    );
    write(
        "resets.toml",
        "[[schedule]]\nfaults = ['reset:n1>clients']\nat_ms = 200\nevery_ms = 200\nfor_ms = 1",
    );
    let call = |code, line: &str| {
        let output = partita(&Vec::from_iter(line.split(' ')))
            .arg("--json")
            .current_dir(&home)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {}", printed(&output));
        json(&output)
    };
    // On a starved machine, clients are so slow that few resets meet a reply.
    let line = "run counter.toml --schedule resets.toml --time-limit 20s --on-violation stop --seed 1 --json";
    let output = partita(&Vec::from_iter(line.split(' ')))
        .current_dir(&home)
        .output_for(1);
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    let found = json(&output);
    let run = found["run_dir"].as_str().unwrap();
    assert_eq!(call(1, &format!("shrink {run} --jobs 1"))["after"]["faults"], 1);

    let small = home.path().join(run).join("small-run");
    let hit: Value = serde_json::from_str(&fs::read_to_string(small.join("hits.jsonl")).unwrap()).unwrap();
    assert_documented("hits.jsonl", &hit);
    assert_eq!(hit["event"], "reply: ADD password");
    assert!(!hit.to_string().contains("swordfish"), "{hit}");
    let page = fs::read_to_string(small.join("report.html")).unwrap();
    assert!(page.contains("never reached a client") && page.contains("again"));

    for (old, new, code, reached, failed) in [
        (
            "seen.add(number)",
            "seen.add(number); print(key, flush=True)",
            1,
            2,
            2,
        ),
        ("MENDED = False", "MENDED = True", 0, 2, 0),
        ("\"ADD\"", "\"INCR\"", 3, 0, 0),
    ] {
        write("retries.py", &source.replace(old, new));
        let told = call(code, &format!("replay {run} --times 2"));
        assert_documented("partita replay --json", &told);
        assert!(
            told["fix"]["changed"].to_string().contains("retries.py"),
            "{told}"
        );
        assert_eq!(
            [&told["fix"]["reached"], &told["fix"]["failed"]],
            [reached, failed],
            "{new}"
        );
    }
}
