//! `partita maelstrom`: Maelstrom's flags, exit codes and `store`.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{assert_run_documented, json, lacks_python, partita, printed, root, turn};

fn example(name: &str) -> String {
    let path = root().join("harness/examples/maelstrom").join(name);
    path.display().to_string()
}

fn test(expected: i32, home: &Path, node: &str, flags: &str) -> Output {
    let mut command = partita(&["maelstrom", "test", "--bin", node]);
    command.args(flags.split_whitespace()).current_dir(home);
    command.output_for(expected)
}

#[test]
fn flags_become_options_of_run() {
    let home = Folder::new();
    fs::write(home.path().join("names"), "a\n\nb\n").unwrap();
    for (flags, expected) in [
        (
            "",
            &[
                "--workload lin-kv",
                "--concurrency 5 ",
                "--rate 5 ",
                "--time-limit 60s",
                "--nemesis none",
            ][..],
        ),
        (
            "--node-count 2 --nodes x --concurrency 3n --latency 200",
            &["--node-names n0,n1 ", "--concurrency 6 ", "--latency 200ms"],
        ),
        (
            "--nodes-file names -n c --rate 9 --rate 0.5 --no-ssh --username me",
            &["--node-names a,b,c ", "--rate 0.5 "],
        ),
        (
            "one --rate 0 two -- --three",
            &["--node-arg one --node-arg two --node-arg --three ", "--rate 0 "],
        ),
        (
            "--nemesis partition,kill --nemesis-interval 0.5",
            &["--nemesis partition,kill --nemesis-flip-flop --nemesis-interval 500ms"],
        ),
        ("--nemesis partition --node-count 1", &["--nemesis none"]),
        ("-w echo --nemesis pause", &["--binary /bin/cat --seed"]),
        ("-w echo --topology line --key-count 3", &["--availability 1 "]),
        (
            "-w broadcast --topology tree4 --max-median-latency 400",
            &["--topology tree4", "--max-median-latency 400ms"],
        ),
        (
            "-w txn-rw-register --consistency-models PL-1,read-committed --max-txn-length 2",
            &["--consistency read-committed", "--txn-length 2"],
        ),
    ] {
        let output = test(
            0,
            home.path(),
            "/bin/cat",
            &format!("--print-command --seed 7 {flags}"),
        );
        let command = String::from_utf8_lossy(&output.stdout);
        let is_whole = command.starts_with("partita run maelstrom ") && command.ends_with(" --seed 7\n");
        let mut expected = expected.iter();
        assert!(
            is_whole && expected.all(|part| command.contains(part)),
            "{flags}: {}",
            printed(&output)
        );
    }
    for (flags, why) in [
        ("--concurrency n2", "expected a number"),
        ("-w register", "possible values: broadcast"),
        ("--availability 2", "from 0 to 1"),
        ("--bin absent", "--bin: there is no file"),
        ("--node-count 101", "--node-count 101 is out of range"),
        ("-w txn-list-append --max-txn-length 0", "'--max-txn-length"),
        ("--nodes ,", "no node is named"),
        (
            "-w txn-list-append --consistency-models prefix",
            "can't judge `prefix`",
        ),
        (
            "-w g-counter --max-stable-latency 600",
            "`g-counter` has no stable latencies",
        ),
        ("--rate 0 --max-msgs-per-op 30", "--rate 0 sends no requests"),
    ] {
        let output = test(254, home.path(), "/bin/cat", flags);
        assert!(
            output.status.code() == Some(254) && printed(&output).contains(why),
            "{}",
            printed(&output)
        );
    }
    assert!(!home.path().join("store").exists());
}

#[test]
fn a_link_named_maelstrom_fills_the_store() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let link = home.path().join("maelstrom");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_partita"), &link).unwrap();
    let output = Command::new(link)
        .args(["test", "-w", "broadcast", "--bin", &example("broadcast.py")])
        .args(
            "--node-count 2 --time-limit 2 --rate 20 --seed 1 --log-net-send --max-msgs-per-op 99".split(' '),
        )
        .env("XDG_STATE_HOME", home.path())
        .current_dir(home.path())
        .output_for(0);
    let (text, stdout) = (printed(&output), String::from_utf8_lossy(&output.stdout));
    assert_eq!(output.status.code(), Some(0), "{text}");
    assert!(
        stdout
            .lines()
            .last()
            .unwrap()
            .starts_with("Everything looks good!"),
        "{text}"
    );
    assert!(
        text.contains("send n0 -> n1") && text.contains("per operation between servers"),
        "{text}"
    );

    let run = home.path().join("store/latest").canonicalize().unwrap();
    for link in ["store/current", "store/broadcast/latest"] {
        assert_eq!(home.path().join(link).canonicalize().unwrap(), run);
    }
    let read = |name: &str| fs::read_to_string(run.join(name)).unwrap();
    let results = read("results.edn");
    for part in [
        ":by-f {:broadcast {:valid? true,",
        "\n       :servers {:send-count ",
        ":stable-latencies {0 ",
    ] {
        assert!(
            results.contains(part) && stdout.contains(part),
            "{part}: {results}"
        );
    }
    assert!(results.ends_with("\n :valid? true}\n"), "{results}");
    assert!(read("messages.svg").contains("topology_ok"));
    assert_eq!(read("node-logs/n1.log"), read("nodes/n1/node.log"));
    assert!(read("history.edn").contains(":f :broadcast, :value 0"));
    let mut check = partita(&["check"]);
    let checked = check.arg(run.join("history.edn")).output().unwrap();
    assert!(checked.status.success(), "{}", printed(&checked));
}

#[test]
fn a_threshold_that_is_missed_fails_the_run_and_its_replay() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let flags = "-w broadcast --node-count 2 --time-limit 1 --rate 30 --seed 1 --json --max-msgs-per-op 0 --test-count 3";
    let output = test(1, home.path(), &example("broadcast.py"), flags);
    let told = json(&output);
    assert_eq!(output.status.code(), Some(1), "{told}");
    assert!(
        told["reason"].as_str().unwrap().starts_with("too many messages"),
        "{told}"
    );
    crate::formats::assert_documented("partita run --json", &told);
    let messages = &told["figures"]["messages"];
    let invoked = told["figures"]["availability"]["invoked"].as_u64().unwrap();
    assert_eq!(
        messages["operations"],
        invoked + 2,
        "one final read for each client"
    );
    let mut replay = partita(&["replay", "store/latest", "--json"]);
    let replayed = json(&replay.current_dir(home.path()).output().unwrap());
    assert_eq!(replayed["verdict_again"], 1, "{replayed}");
}

#[test]
#[ignore = "second tier: several runs"]
fn exit_codes_are_maelstroms() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let (raft, echo) = (example("raft.py"), example("echo.py"));
    for (node, flags, code, closing) in [
        (
            &*raft,
            "--node-count 3 --rate 0 --time-limit 1",
            2,
            "no anomalies found",
        ),
        (
            &echo,
            "-w echo --node-count 2 --rate 1 --time-limit 4 --nemesis partition",
            0,
            "Everything looks good!",
        ),
        (
            &echo,
            "-w echo --node-count 1 --time-limit 1 --nemesis all",
            2,
            "no anomalies found",
        ),
        (
            "timeout",
            &format!("-w echo --node-count 1 --time-limit 8 5 {echo}"),
            255,
            "Test crashed!",
        ),
        ("false", "-w echo", 255, "Test crashed!"),
    ] {
        let output = test(code, home.path(), node, flags);
        let text = printed(&output);
        assert!(
            output.status.code() == Some(code) && text.contains(closing),
            "{flags}: {text}"
        );
        let results = fs::read_to_string(home.path().join("store/latest/results.edn")).unwrap();
        assert_eq!(results.ends_with(":valid? true}\n"), code == 0, "{results}");
    }
    let flags = "-w echo --node-count 2 --time-limit 2 --nemesis partition --json";
    assert_run_documented(&json(&test(0, home.path(), &echo, flags)));
}
