//! The configuration file, and the default run of commands that name none.

use std::path::Path;
use std::process::{Command, Output};

use crate::folder::Folder;
use crate::support::{partita, printed};

/// A user's home, with two folders to work in.
struct User(Folder);

impl User {
    fn new() -> User {
        let home = Folder::new();
        for folder in ["a", "b/below"] {
            std::fs::create_dir_all(home.path().join(folder)).unwrap();
        }
        User(home)
    }

    fn command(&self, folder: &str, arguments: &[&str]) -> Command {
        let mut command = partita(arguments);
        command
            .current_dir(self.0.path().join(folder))
            .env("HOME", self.0.path())
            .env("XDG_STATE_HOME", self.0.path().join("state"));
        command
    }

    fn says(&self, folder: &str, arguments: &[&str]) -> Output {
        self.command(folder, arguments).output().unwrap()
    }

    fn write(&self, file: &str, text: &str) {
        std::fs::write(self.0.path().join(file), text).unwrap();
    }
}

fn line(output: &Output) -> String {
    // So few simulations may not be enough for a pass.
    assert!(matches!(output.status.code(), Some(0 | 3)), "{}", printed(output));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

#[test]
fn the_last_run_is_found_only_from_its_own_folder() {
    let user = User::new();
    let nothing = user.says("b", &["report"]);
    assert_eq!(nothing.status.code(), Some(254), "{}", printed(&nothing));
    let simulated = user.says("a", &["simulate", "raft", "--seed", "1", "--report"]);
    assert!(simulated.status.success(), "{}", printed(&simulated));

    assert_eq!(line(&user.says("a", &["report"])), "runs/latest/report.html");
    for arguments in [&["report"][..], &["check", "runs/latest/history.jsonl.gz"]] {
        let elsewhere = user.says("b", arguments);
        assert_eq!(elsewhere.status.code(), Some(254), "{}", printed(&elsewhere));
    }
    let latest = user.0.path().join("a/runs/latest");
    let link = std::fs::read_link(&latest).unwrap();
    std::fs::remove_file(&latest).unwrap();
    let runs = user.0.path().canonicalize().unwrap().join("a/runs");
    for arguments in [&["report"][..], &["report", "runs/latest"]] {
        let report = line(&user.says("a", arguments));
        assert!(Path::new(&report).starts_with(&runs), "{report}");
    }
    assert!(printed(&user.says("a", &["report"])).contains("the last run is "));
    std::os::unix::fs::symlink(link, latest).unwrap();

    // Without that record, the folder is known from the environment, which beats the file.
    std::fs::remove_dir_all(user.0.path().join("state")).unwrap();
    user.write("b/partita.toml", "runs-dir = \"../a/runs\"\n");
    let report = line(&user.says("b/below", &["report"]));
    assert!(report.ends_with("b/../a/runs/latest/report.html"), "{report}");
    let elsewhere = user
        .command("b", &["report"])
        .env("PARTITA_RUNS_DIR", "none")
        .output();
    let elsewhere = elsewhere.unwrap();
    assert!(
        printed(&elsewhere).contains("none/latest"),
        "{}",
        printed(&elsewhere)
    );
}

#[test]
fn the_command_line_beats_the_file() {
    let user = User::new();
    user.write(
        "partita.toml",
        "[list]\nkind = \"sets\"\n[simulate]\nseeds = 3\njson = true\ntime-budget = \"1h\"\n[check]\nchecker-time = \"1h\"\n",
    );
    let sets = line(&user.says("a", &["list"]));
    assert!(
        sets.contains("standard") && !sets.contains("cas-register"),
        "{sets}"
    );
    let models = line(&user.says("a", &["list", "models"]));
    assert!(
        models.contains("cas-register") && !models.contains("standard"),
        "{models}"
    );
    let all = line(&user.says("a", &["list", "--no-config"]));
    assert!(all.contains("standard") && all.contains("cas-register"), "{all}");
    let simulated = line(&user.says("a", &["simulate", "raft"]));
    assert!(
        simulated.starts_with('{') && simulated.contains("\"seeds\":3"),
        "{simulated}"
    );
    let simulated = line(&user.says("a", &["simulate", "raft", "--seeds", "2", "--json=false"]));
    assert!(!simulated.starts_with('{'), "{simulated}");
    // A conflicting flag overrides the option, too.
    let one = line(&user.says("a", &["simulate", "raft", "--seed", "7"]));
    assert!(one.starts_with('{'), "{one}");
}

#[test]
fn mistakes_in_the_file_are_reported_with_their_line() {
    let user = User::new();
    for (text, expected) in [
        (
            "[run]\nnodes = \"many\"",
            "partita.toml:2: invalid value 'many' for '--nodes <NODES>'",
        ),
        (
            "[run]\n\nnoodes = 3",
            "partita.toml:3: unknown option `noodes`; did you mean `nodes`?",
        ),
        (
            "[rum]\nnodes = 3",
            "partita.toml:1: unknown command `rum`; did you mean `run`?",
        ),
        (
            "[run]\nlease-reads = 3",
            "partita.toml:2: `lease-reads` must be true or false",
        ),
        (
            "[run]\nnodes = [1, 2]",
            "partita.toml:2: the argument '--nodes <NODES>' cannot be used",
        ),
        ("[run]\nnodes = ", "partita.toml:2: "),
    ] {
        user.write("partita.toml", text);
        let refused = user.says("a", &["run", "--json"]);
        assert_eq!(refused.status.code(), Some(254), "{}", printed(&refused));
        assert!(
            printed(&refused).contains(expected),
            "{text}: {}",
            printed(&refused)
        );
        let told: serde_json::Value = serde_json::from_slice(&refused.stdout).unwrap();
        assert_eq!(told["verdict"], "usage-error");
    }
}

#[test]
fn color_is_used_on_terminals_and_on_request() {
    let user = User::new();
    let is_colored = |arguments: &[&str], variable: Option<(&str, &str)>| {
        let mut command = user.command("a", arguments);
        command
            .env_remove("NO_COLOR")
            .env_remove("CLICOLOR_FORCE")
            .envs(variable);
        let output = command.output().unwrap();
        output.stdout.contains(&0x1b) || output.stderr.contains(&0x1b)
    };
    assert!(!is_colored(&["list", "sets"], None));
    assert!(is_colored(&["list", "sets", "--color", "always"], None));
    assert!(is_colored(&["list", "sets"], Some(("CLICOLOR_FORCE", "1"))));
    assert!(!is_colored(
        &["list", "sets", "--color=never"],
        Some(("CLICOLOR_FORCE", "1"))
    ));
    assert!(is_colored(&["report", "--color", "always"], None));
    assert!(is_colored(&["--color", "always", "no-such-command"], None));
    assert!(!is_colored(&["list", "--json", "--color", "always"], None));
}

#[test]
fn every_command_that_stores_runs_obeys_the_folder_of_runs() {
    let user = User::new();
    line(&user.says(
        "a",
        &["simulate", "raft", "--seed", "1", "--report", "--runs-dir", "out"],
    ));
    assert!(user.0.path().join("a/out/latest/report.html").is_file());
    // Nothing can be created below a file, so these end at once, and say where they tried.
    user.write("a/taken", "");
    user.write(
        "a/night.toml",
        "[[runs]]\ntargets = ['raft']\nworkloads = ['register']\nfaults = ['kill']\n",
    );
    for words in [
        &["hunt", "--time-budget", "1s"][..],
        &["matrix", "night.toml"],
        &["merge", "shard"],
    ] {
        let by_flag = user.command("a", words).args(["--runs-dir", "taken"]).output();
        let text = printed(&by_flag.unwrap());
        assert!(text.contains("taken/"), "{words:?}: {text}");
    }
    assert!(!user.0.path().join("a/runs").exists());
    let mut released = user.command("a", &["simulate", "raft", "--seed", "1", "--report"]);
    released.env("PARTITA_RUNS_DIR", "taken").output().unwrap();
    assert!(user.0.path().join("a/runs/latest/report.html").is_file());
}

#[test]
fn the_last_report_opens_in_the_users_browser() {
    let user = User::new();
    line(&user.says("a", &["simulate", "raft", "--seed", "1", "--report"]));
    let open = |browser| {
        user.command("a", &["report", "--open"])
            .env("BROWSER", browser)
            .output()
            .unwrap()
    };
    assert!(line(&open("cat")).contains("</html>"));
    for browser in ["false", "no-such-browser"] {
        assert!(printed(&open(browser)).contains("set BROWSER"), "{browser}");
    }
}
