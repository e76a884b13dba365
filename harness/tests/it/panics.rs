//! Crashes that no exit during the load shows: those at the start, and panics that are only logged.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Output;

use crate::folder::Folder;
use crate::support::{json, partita, printed, turn};

const RUST: &str = r#"printf "thread 'log' panicked at src/log.rs:7:5:\nno entry 12\n" >&2"#;
const GO: &str =
    r"printf 'panic: closed twice\n\ngoroutine 7 [running]:\nmain.stop()\n\t/a/main.go:23 +0x4\n' >&2";

/// Gives a command one of our own servers, whose program does this first.
fn with_server(home: &Path, first: &str, words: &str) -> Output {
    let (program, ours) = (home.join("node"), env!("CARGO_BIN_EXE_partita"));
    let script = format!(
        "#!/bin/sh\nours='{ours}' home='{}'\ncase \"$*\" in *--version*) ;; *) {first} ;; esac\nexec \"$ours\" \"$@\"\n",
        home.display()
    );
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
    let mut command = partita(&Vec::from_iter(words.split(' ')));
    command.args(["--nodes", "1", "--json", "--binary"]).arg(program);
    command.current_dir(home).output().unwrap()
}

/// The reason of a result that is invalid, and that `check` gives for this run too.
fn assert_convicted(home: &Path, output: &Output, run: &serde_json::Value) -> String {
    assert_eq!(output.status.code(), Some(1), "{}", printed(output));
    let mut check = partita(&["check", run.as_str().unwrap(), "--json"]);
    let checked = check.current_dir(home).output().unwrap();
    assert_eq!(checked.status.code(), Some(1), "{}", printed(&checked));
    json(&checked)["reason"].as_str().unwrap().to_owned()
}

#[test]
fn a_crash_at_the_start_is_a_finding_only_if_another_run_starts() {
    let _turn = turn();
    let hunt = "hunt raft --nemesis pause --time-limit 1s --jobs 1 --time-budget 1h";
    let home = Folder::new();
    let at_first =
        format!("for it in 1 2 3 4; do mkdir \"$home/$it\" 2>/dev/null && {RUST} && exit 101; done");
    let output = with_server(home.path(), &at_first, hunt);
    let told = json(&output);
    assert_eq!(told["found"]["episode"], 1, "{told}");
    assert_eq!(
        (&told["episodes"], &told["broken"]),
        (&5.into(), &0.into()),
        "{told}"
    );
    assert_eq!(
        assert_convicted(home.path(), &output, &told["found"]["run_dir"]),
        "n1 crashed at the start, although other runs have started: thread 'log' panicked at src/log.rs:7:5: no entry 12"
    );

    let home = Folder::new();
    let output = with_server(home.path(), &format!("{RUST}; exit 101"), hunt);
    assert_eq!(output.status.code(), Some(255), "{}", printed(&output));
}

#[test]
fn a_panic_counts_in_a_node_that_goes_on_or_is_being_stopped() {
    let _turn = turn();
    let at_stop = format!("stop() {{ {GO}; exit 2; }}; trap stop TERM; \"$ours\" \"$@\" & wait; exit");
    for (first, nemesis, gist) in [
        (
            RUST,
            "none",
            "thread 'log' panicked at src/log.rs:7:5: no entry 12",
        ),
        (&at_stop, "stop", "panic: closed twice (main.go:23)"),
    ] {
        let home = Folder::new();
        let schedule = format!("[[schedule]]\nfaults = ['{nemesis}']\nat_ms = 0\nfor_ms = 100\n");
        std::fs::write(home.path().join("faults.toml"), schedule).unwrap();
        let faults = if nemesis == "none" {
            "--nemesis none"
        } else {
            "--schedule faults.toml"
        };
        let output = with_server(home.path(), first, &format!("run raft --time-limit 1s {faults}"));
        let reason = assert_convicted(home.path(), &output, &json(&output)["run_dir"]);
        assert_eq!(reason, format!("n1 logged a panic: {gist}"));
    }
}
