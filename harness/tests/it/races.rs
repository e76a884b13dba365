//! Breakpoints and sanitizers, on a server in C.

use std::fs;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use crate::folder::Folder;
use crate::support::{json, partita, printed, root, skip_optional, skip_without, turn};

struct Server(Folder);

impl Server {
    /// `None` if this machine can't build it with these flags, or can't trace it.
    fn built(flags: &[&str]) -> Option<Server> {
        let (home, stores) = (Folder::new(), root().join("harness/planted/stores"));
        let built = Command::new("cc")
            .args(["-O2", "-pthread", "-o", "threads"])
            .args(flags)
            .arg(stores.join("threads.c"))
            .current_dir(&home)
            .output();
        let can_trace = cfg!(target_arch = "x86_64")
            && partita_nemesis::fault::find("stall")
                .unwrap()
                .impossible()
                .is_none();
        if skip_without("cc", built.is_ok_and(|it| it.status.success()))
            || skip_optional("ptrace on x86-64", can_trace)
        {
            return None;
        }
        let definition = fs::read_to_string(stores.join("threads.toml")).unwrap();
        fs::write(
            home.path().join("kv.toml"),
            definition.replace("\"threads ", "\"./threads "),
        )
        .unwrap();
        Some(Server(home))
    }

    fn partita(&self, arguments: &str) -> Output {
        let _turn = turn();
        partita(&Vec::from_iter(arguments.split_whitespace()))
            .current_dir(&self.0)
            .output()
            .unwrap()
    }

    /// Runs it under these tracks of a schedule, and expects this exit code.
    fn run(&self, tracks: &str, options: &str, code: i32) -> Value {
        fs::write(
            self.0.path().join("faults.toml"),
            format!("schedule = [{tracks}]"),
        )
        .unwrap();
        let output = self.partita(&format!(
            "run kv.toml --json --seed 1 --rate 200 --min-ok 1 --operation-timeout 30s --schedule faults.toml {options}"
        ));
        assert_eq!(output.status.code(), Some(code), "{}", printed(&output));
        json(&output)
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.path().join(file)).unwrap()
    }
}

fn stall(for_ms: u64, settings: &str) -> String {
    format!("{{ faults = ['stall:n1'], at_ms = 0, for_ms = {for_ms}, settings = {{ {settings} }} }}")
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_race_between_two_locks_is_found_and_shrinks_to_its_function() {
    let Some(server) = Server::built(&[]) else { return };
    let everywhere = |for_ms| stall(for_ms, "functions = '*', longest_ms = 40");
    server.run(&everywhere(2_900), "--time-limit 3s", 0);
    server.run(
        &everywhere(29_000),
        "--time-limit 30s --variable bug=late-fill --on-violation stop",
        1,
    );

    // The later passes would take minutes.
    let _turn = turn();
    let mut shrink = partita(&["shrink", "runs/latest"])
        .current_dir(&server.0)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let is_narrow = || {
        fs::read_to_string(server.0.path().join("small-plan.toml"))
            .is_ok_and(|it| it.contains("functions = \"load\""))
    };
    while !is_narrow() {
        assert!(
            shrink.try_wait().unwrap().is_none(),
            "{}",
            server.read("small-plan.toml")
        );
        std::thread::sleep(Duration::from_millis(100));
    }
    kill(Pid::from_raw(shrink.id().cast_signed()), Signal::SIGINT).unwrap();
    shrink.wait().unwrap();
}

#[test]
fn a_thread_stays_in_its_function_while_the_clock_jumps_and_a_kill_names_its_function() {
    let Some(server) = Server::built(&[]) else { return };
    let jump = "{ faults = ['clock-jump:n1'], at_ms = 1000, for_ms = 100, settings = { clock = 'wall' } }";
    server.run(
        &format!(
            "{}, {jump}",
            stall(7_900, "event = 'function: store', longest_ms = 2000")
        ),
        "--time-limit 8s",
        0,
    );
    let hits = server.read("runs/latest/hits.jsonl");
    assert!(
        hits.lines().count() == 1
            && hits.contains(r#""us":2000000"#)
            && hits.contains(r#""function":"store""#),
        "{hits}"
    );

    // It forgets all that it had.
    server.run(
        "{ faults = ['kill:n1'], every_ms = 3000, for_ms = 10, settings = { event = 'function: store' } }",
        "--time-limit 15s --on-violation stop",
        1,
    );
    assert!(
        server
            .read("runs/latest/faults.jsonl")
            .contains("killed (as a thread entered `store`)")
    );
}

#[test]
fn stalls_in_functions_repeat_in_virtual_time() {
    let Some(server) =
        Server::built(&[]).filter(|_| !skip_optional("network namespaces", crate::support::has_netns()))
    else {
        return;
    };
    let [first, second] = [(); 2].map(|()| {
        server.run(
            &stall(2_500, "functions = 'load'"),
            "--time-limit 3s --virtual-time",
            0,
        );
        server.read("runs/latest/hits.jsonl")
    });
    assert!(first.lines().count() > 10, "{first}");
    assert_eq!(first, second);
}

#[test]
fn a_wrong_name_and_a_stripped_program_are_pointed_out() {
    let Some((server, stripped)) = Server::built(&[]).zip(Server::built(&["-s"])) else {
        return;
    };
    let told = server.run(&stall(1_900, "functions = 'load, lead'"), "--time-limit 3s", 3);
    assert!(
        told.to_string().contains("`threads` has no function `lead`"),
        "{told:#}"
    );
    let told = stripped.run(
        &stall(2_900, "functions = '*', longest_ms = 40"),
        "--time-limit 3s",
        0,
    );
    assert!(
        told["facts"]["not checked: breakpoints"]
            .as_str()
            .unwrap()
            .contains("`threads` has no symbols"),
        "{told:#}"
    );
}

#[test]
fn a_report_of_a_sanitizer_is_a_violation_unless_that_is_switched_off() {
    let Some(server) = Server::built(&["-g", "-fsanitize=undefined"]) else {
        return;
    };
    let definition = server.read("kv.toml");
    for (keys, code, said) in [
        (
            "",
            1,
            "UBSan on n1 reports: signed integer overflow in `store`, called from `serve`",
        ),
        (
            "sanitizers = false\nforbidden_logs = ['FATAL']",
            0,
            "line matches `forbidden_logs`",
        ),
        (
            "sanitizers = false\nforbidden_logs = ['over.low']",
            1,
            "n1 logged a line that matches `over.low`",
        ),
        (
            "sanitizers = false\nalarms = ['over.low']",
            1,
            "matches `over.low`, by which it says that its state",
        ),
        (
            "forbidden_logs = ['(']",
            254,
            "no regular expression (unclosed group)",
        ),
    ] {
        // Naming the functions can take longer than the load.
        let unnamed = if keys.is_empty() {
            ""
        } else {
            "node.environment.UBSAN_OPTIONS = 'symbolize=0'\n"
        };
        fs::write(
            server.0.path().join("kv.toml"),
            format!("{unnamed}{definition}{keys}"),
        )
        .unwrap();
        let output = server.partita("run kv.toml --json --seed 1 --rate 200 --time-limit 2s --min-ok 1 --operation-timeout 30s --nemesis none --variable bug=overflow");
        assert!(
            output.status.code() == Some(code) && printed(&output).contains(said),
            "{}",
            printed(&output)
        );
    }
}
