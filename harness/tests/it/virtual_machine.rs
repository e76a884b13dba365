//! The machine that a server sees in virtual time: it is like Linux, is the same wherever the run is made, and says where it is not.

#![cfg(target_arch = "x86_64")]

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use crate::folder::Folder;
use crate::support::{has_netns, lacks_python, partita, printed, python, root, skip_without, small_turn};

const RUN: &str = "run store.toml --nemesis none --seed 1 --min-ok 1";

/// A folder with `curious_store.py` and its definition.
struct Home(Folder);

impl Home {
    fn new(cases: &str) -> Option<Home> {
        if lacks_python() || skip_without("namespaces", has_netns()) {
            return None;
        }
        let (home, python) = (Home(Folder::new()), python()?);
        fs::copy(
            root().join("harness/tests/nodes/curious_store.py"),
            home.path("store.py"),
        )
        .unwrap();
        let definition = format!(
            r#"node.command = "'{python}' -uBS store.py {{host}} {{port}} {{data}} {cases}"
            cluster.start_limit = "60s"
            run = {{ nodes = 1, rate = 60, time_limit = "1s", concurrency = 2 }}
            register = {{ read.get = "/{{key}}", write.put = "/{{key}}/{{value}}" }}"#
        );
        fs::write(home.path("store.toml"), definition).unwrap();
        Some(home)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn replace(&self, name: &str, old: &str, new: &str) {
        fs::write(self.path(name), self.read(name).replace(old, new)).unwrap();
    }

    /// The exit code, and what was printed, in one line.
    fn partita(&self, line: &str, variables: &[(&str, &str)]) -> (i32, String) {
        let _turn = small_turn();
        let mut command = partita(&Vec::from_iter(line.split_whitespace()));
        let output = command
            .current_dir(&self.0)
            .envs(variables.iter().copied())
            .output()
            .unwrap();
        (
            output.status.code().unwrap(),
            Vec::from_iter(printed(&output).split_whitespace()).join(" "),
        )
    }

    #[track_caller]
    fn run(&self, options: &str, variables: &[(&str, &str)], code: i32) -> String {
        let (exit, text) = self.partita(
            &format!("{RUN} --virtual-time --job=once=true {options}"),
            variables,
        );
        assert_eq!(exit, code, "{text}");
        text
    }
}

#[test]
fn calls_move_the_times_of_files_and_of_the_processor_as_on_linux() {
    let Some(home) = Home::new("times exits") else {
        return;
    };
    home.partita(RUN, &[]);
    let real = home.read("runs/latest/nodes/n1/node.log");
    assert!(
        real.contains("pwrite [1, 1, 0, 0, 0, 0]") && real.contains("301 []"),
        "{real}"
    );
    home.run("", &[], 255);
    assert_eq!(home.read("runs/latest/nodes/n1/node.log"), real);
}

#[test]
fn another_shell_folder_and_controller_change_nothing() {
    let Some(home) = Home::new("surroundings") else {
        return;
    };
    home.run("", &[], 0);
    let (path, folder) = (
        format!("/opt/go/bin:{}", std::env::var("PATH").unwrap()),
        home.path(""),
    );
    let folder = folder.to_str().unwrap();
    let variables = [
        ("PATH", &*path),
        ("HOME", folder),
        ("JAVA_HOME", folder),
        ("NODE_PATH", folder),
        ("CI", "1"),
    ];
    home.run(
        "--runs-dir far/away --on-violation stop --checker-time 99s --quiet",
        &variables,
        0,
    );
    let [one, other] = ["runs", "far/away"].map(|runs| {
        let history = fs::read(home.path(&format!("{runs}/latest/history.jsonl.gz"))).unwrap();
        (home.read(&format!("{runs}/latest/nodes/n1/node.log")), history)
    });
    assert_eq!(one.0, other.0);
    assert!(one.1 == other.1, "the histories differ");
    assert!(one.0.contains("] localhost 2 "), "{}", one.0);
}

#[test]
fn a_replay_gets_its_search_paths_back_and_names_a_changed_program_but_no_secret_is_kept() {
    let Some(home) = Home::new("module forgets") else {
        return;
    };
    let modules = home.path("modules");
    fs::create_dir(&modules).unwrap();
    fs::write(modules.join("on_the_path.py"), "").unwrap();
    let variables = [
        ("PYTHONPATH", modules.to_str().unwrap()),
        ("TOKEN", "s3cret"),
        ("JAVA_TOOL_OPTIONS", "-Dkey=s3cret"),
    ];
    home.run("", &variables, 1);
    let found = Command::new("grep")
        .args(["-rl", "s3cret"])
        .arg(home.path("runs"))
        .output()
        .unwrap();
    assert_eq!(found.status.code(), Some(1), "{found:?}");
    let replay = || {
        home.partita("replay runs/latest --runs-dir again --times 1", &[])
            .1
    };
    let same = replay();
    assert!(same.contains("it repeats exactly"), "{same}");
    home.replace("store.py", "and not forgets", "");
    let other = replay();
    assert!(
        other.contains("What differs: the checksum of store.py was"),
        "{other}"
    );
}

#[test]
fn a_violation_after_a_refused_call_counts_if_real_time_has_it_or_the_call_is_routine() {
    let refused = "virtual time refused io_uring_setup with ENOSYS (n1)";
    // On a busy machine, real time may need long for a write and a read.
    for (cases, limit, code, words) in [
        ("io_uring forgets", "20s", 1, ["failed too", refused]),
        (
            "ipv6 forgets-in-virtual-time",
            "1s",
            1,
            ["IPv6", "usually do without"],
        ),
        ("io_uring exits", "1s", 255, ["without --virtual-time", refused]),
    ] {
        let Some(home) = Home::new(cases) else { return };
        let text = home.run(
            &format!("--operation-timeout 20s --on-violation stop --time-limit {limit}"),
            &[],
            code,
        );
        assert!(words.iter().all(|it| text.contains(it)), "{text}");
        assert_eq!(text.contains("INVALID"), code == 1, "{text}");
    }
}

#[test]
fn a_start_that_only_computes_ends_at_its_limit() {
    let Some(home) = Home::new("computes") else { return };
    home.replace("store.toml", "60s", "1s");
    let text = home.run("", &[], 255);
    assert!(
        text.contains("still starting after") && text.contains("raise `start_limit`"),
        "{text}"
    );
}
