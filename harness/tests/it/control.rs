//! A mistake in a definition is not blamed on the system alone.

use crate::folder::Folder;
use crate::longer_runs::{exited_with, shortfall, until_enough};
use crate::support::{lacks_python, partita, printed, root, small_turn};

/// Runs a command on a correct store, whose definition has this mistake, and expects these phrases.
fn says(mistake: (&str, &str), line: &str, code: i32, phrases: &[&str]) {
    if lacks_python() {
        return;
    }
    let (_turn, nodes) = (small_turn(), root().join("harness/tests/nodes"));
    until_enough(|factor| {
        let folder = Folder::new();
        std::fs::copy(nodes.join("needy_store.py"), folder.path().join("needy_store.py")).unwrap();
        let text = std::fs::read_to_string(nodes.join("needy_store.toml")).unwrap();
        std::fs::write(
            folder.path().join("kv.toml"),
            text.replacen(mistake.0, mistake.1, 1),
        )
        .unwrap();
        let line = line.replace("--time-limit 2s", &format!("--time-limit {}s", 2 * factor));
        let output = partita(&Vec::from_iter(line.split(' ')))
            .current_dir(&folder)
            .env("TMPDIR", folder.path())
            .output()
            .unwrap();
        let told = Vec::from_iter(printed(&output).split_whitespace()).join(" ");
        assert!(!told.contains("MadeUp1"), "the password is shown: {told}");
        // A run that did too little has the same exit code as one that blames the definition.
        if let Some(why) = shortfall(&output).filter(|_| told.contains("too little was done")) {
            return Err(why);
        }
        exited_with(code, output)?;
        assert!(phrases.iter().all(|it| told.contains(it)), "{told}");
        Ok(())
    });
}

const RUN: &str = "run kv.toml --nemesis none --time-limit 2s --cold-keys 0";

#[test]
fn a_read_that_is_never_right_is_shown_without_its_secret_and_leaves_the_system_unjudged() {
    for line in [RUN, "hunt kv.toml --nemesis pause --time-budget 1m"] {
        says(
            ("/{key}", "/{key}?password=MadeUp1"),
            line,
            3,
            &[
                "nothing that was written was read back",
                "?password=***",
                "got `HTTP 200 null",
            ],
        );
    }
}

#[test]
fn a_command_that_wipes_its_data_fails_the_clean_restart() {
    let wipes = ("python3", "sh -c 'rm -f {shared}/*; exec python3 $*' sh");
    says(
        wipes,
        "check-target kv.toml",
        3,
        &[
            "passed with no fault",
            "fails with one client and a clean restart",
        ],
    );
}

#[test]
fn a_trial_with_a_failed_assertion_has_not_passed() {
    let folder = Folder::new();
    let failed = folder.path().join("failed.jsonl");
    let assertion = serde_json::json!({"antithesis_assert": {
        "assert_type": "always", "display_type": "Always", "id": "sums fit", "message": "sums fit",
        "hit": true, "must_hit": true, "condition": false,
    }});
    std::fs::write(&failed, format!("{assertion}\n")).unwrap();
    let command = format!(
        "sh -c 'cat {} >>$ANTITHESIS_SDK_LOCAL_OUTPUT; exec python3 $*' sh",
        failed.display()
    );
    says(
        ("python3", &command),
        "check-target kv.toml",
        0,
        &["NO RESULT with no fault", "sums fit", "logs are below"],
    );
}
