//! Nodes on other machines (`--hosts`): behind a stand-in for ssh, and in the bed with real servers.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::bed::{Bed, SSH};
use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::longer_runs::LongerRuns as _;
use crate::support::{
    assert_run_documented, assert_survived, has_netns, json, lacks_python, partita, printed, processes_with,
    root, skip_optional, skip_without, turn, until,
};

/// Runs the command here, after a banner and a greeting, with the host's folders for temporary files and programs. A host does not
/// have the folder `project`.
const SSH_STAND_IN: &str = r#"#!/bin/sh
echo 'Authorized use only' >&2
case "$*" in *BatchMode=yes*ConnectTimeout=*) ;; *) exit 255 ;; esac
mv project hidden 2>/dev/null
while [ "$1" != -- ]; do shift; done
[ -d "${0%/*}/$2" ] || { echo "Could not resolve hostname $2" >&2; exit 255; }
export TMPDIR="${0%/*}/$2" PATH="${0%/*}/$2-bin:$PATH"
shift 2
printf 'Welcome'
exec sh -c "$*"
"#;

/// The store is started by a script, which is found only through the translated path in a file.
const DEFINITION: &str = r#"
[node]
command = "sh {data}/start odd_store.py"
files = { start = "[ -f {data}/start ] && mkdir -p -m 500 {data}/kept && pwd && exec python3 $1 none {address}" }

[register]
read = { get = "/{key}", null = 404 }
write = { put = "/{key}", body = "{value}" }
"#;

fn home() -> Option<Folder> {
    if lacks_python() || skip_optional("network namespaces", has_netns()) {
        return None;
    }
    let home = Folder::new();
    let at = |name| home.path().join(name);
    fs::create_dir(at("far")).unwrap();
    // A program can't be run while a process that another test forks has it open for writing.
    fs::write(at("script"), SSH_STAND_IN).unwrap();
    assert!(
        Command::new("install")
            .args([at("script"), at("ssh")])
            .status()
            .unwrap()
            .success()
    );
    fs::write(at("store.toml"), DEFINITION).unwrap();
    fs::copy(
        root().join("harness/tests/nodes/odd_store.py"),
        at("odd_store.py"),
    )
    .unwrap();
    Some(home)
}

fn run(home: &Path, more: &str) -> Command {
    at_home(
        home,
        &format!("run ./store.toml --json --rate=40 --seed=1 {more}"),
    )
}

fn at_home(home: &Path, line: &str) -> Command {
    let mut run = partita(&Vec::from_iter(line.split(' ')));
    run.current_dir(home);
    run.env(
        "PATH",
        format!("{}:{}", home.display(), std::env::var("PATH").unwrap()),
    );
    run
}

#[test]
fn a_definition_runs_behind_an_agent_and_leaves_nothing() {
    let _turn = turn();
    let Some(home) = home() else { return };
    // Its modules must go with it.
    let store = home.path().join("odd_store.py");
    fs::write(
        &store,
        format!("import beside\n{}", fs::read_to_string(&store).unwrap()),
    )
    .unwrap();
    fs::write(home.path().join("beside.py"), "").unwrap();
    let output = run(
        home.path(),
        "--hosts far --nemesis pause:all,delay:all-clients --time-limit 10s",
    )
    .output_with_faults("pause,delay");
    let told = assert_survived(&output, "pause,delay");
    assert_run_documented(&told);
    let log = fs::read_to_string(home.path().join("runs/latest/nodes/n1/node.log")).unwrap();
    assert!(
        log.starts_with(&format!("{}/far/partita-", home.path().display())),
        "{log}"
    );
    assert_eq!(fs::read_dir(home.path().join("far")).unwrap().count(), 0);

    let output = run(home.path(), "--hosts far,nowhere").output().unwrap();
    assert_eq!(output.status.code(), Some(255));
    let said = printed(&output);
    assert!(
        said.contains("on nowhere: the connection ended: Could not resolve hostname"),
        "{said}"
    );
    until("the other agent is gone", || {
        fs::read_dir(home.path().join("far")).unwrap().count() == 0
    });
}

#[test]
fn a_lost_or_stalled_agent_is_a_failure_of_the_harness() {
    let _turn = turn();
    let Some(home) = home() else { return };
    let disturb = |runs: &str, time: &str, signals: &[Signal]| {
        let mut run = run(
            home.path(),
            &format!("--hosts far --nemesis none --availability total --time-limit {time} --runs-dir {runs}"),
        );
        let run = run.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let count = |kind| {
            let history = fs::read_to_string(home.path().join(runs).join("latest/history.jsonl"));
            history.unwrap_or_default().matches(kind).count()
        };
        until("clients work", || count("\"ok\"") > 0);
        let is_ours =
            |pid: &i32| fs::read_link(format!("/proc/{pid}/exe")).is_ok_and(|exe| exe.starts_with(&home));
        for &signal in signals {
            for agent in processes_with("partita\0agent").into_iter().filter(is_ours) {
                let _ = kill(Pid::from_raw(agent), signal);
            }
            if signal == Signal::SIGSTOP {
                std::thread::sleep(Duration::from_secs(5));
            }
        }
        let output = run.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(255), "{}", printed(&output));
        printed(&output)
    };
    let said = disturb("lost", "1h", &[Signal::SIGKILL]);
    assert!(said.contains("lost the agent of n1 on far"), "{said}");
    assert!(!said.contains("Authorized"), "{said}");
    assert!(said.contains(r#""ops":{""#), "the operations are counted: {said}");
    let said = disturb("stalled", "12s", &[Signal::SIGSTOP, Signal::SIGCONT]);
    assert!(
        said.contains("may not be to blame: n1: the connection to its agent stalled"),
        "{said}"
    );
}

/// Adds the host `old`, on which this program reports another version.
fn add_old_host(home: &Path, program: &str, version: &str) {
    let script = format!(
        r#"mkdir -p old old-bin
        printf '#!/bin/sh\n[ "$1" = --version ] && echo {version} || exec %s "$@"\n' "$(command -v {program})" >old-bin/{program}
        chmod +x old-bin/{program}"#
    );
    assert!(
        Command::new("sh")
            .args(["-ec", &script])
            .current_dir(home)
            .status()
            .unwrap()
            .success()
    );
}

fn with_version() -> String {
    DEFINITION.replace("[node]", "[node]\nversion = \"python3 --version\"")
}

#[test]
fn hosts_with_different_versions_are_named() {
    let _turn = turn();
    let Some(home) = home() else { return };
    let home = home.path();
    let warning = |target: &str| {
        let line = format!("run {target} --hosts far,old --nemesis none --time-limit 1s --rate 5");
        let said = printed(&at_home(home, &line).output().unwrap());
        let (_, rest) = said
            .split_once("the hosts have different versions: ")
            .expect(&said);
        let versions = rest.lines().next().unwrap().to_owned();
        let verdict = fs::read_to_string(home.join("runs/latest/verdict.json")).unwrap();
        assert!(
            verdict.contains(&versions) && versions.contains(" on far"),
            "{said}"
        );
        versions
    };
    add_old_host(home, "python3", "Python 1.5");
    fs::write(home.join("asks.toml"), with_version()).unwrap();
    assert!(warning("asks.toml").starts_with("Python 1.5 on old; Python 3."));
    let direct = DEFINITION.replace(
        "sh {data}/start odd_store.py",
        "python3 odd_store.py none {address}",
    );
    fs::write(home.join("direct.toml"), direct).unwrap();
    assert_eq!(warning("direct.toml").matches("python3 (cksum ").count(), 2);
    if !skip_without("etcd", Command::new("etcd").arg("--version").output().is_ok()) {
        add_old_host(home, "etcd", "etcd Version: 3.0.1");
        assert!(warning("etcd").starts_with("etcd 3.0.1 on old; etcd 3."));
    }
}

const NIGHT: &str = r#"
canaries = [{ protocol = "raft", defects = ["early-acks"], simulated = true, tries = 60 }]

[[runs]]
targets = ["store.toml"]
workloads = ["plain-register"]
faults = ["none"]
seeds = 3
options = "--nodes 1 --time-limit 1s --rate 200"
"#;

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn shards_get_the_definition_and_a_dead_host_is_shown_with_its_cause() {
    let _turn = turn();
    let Some(home) = home() else { return };
    let (home, project) = (home.path(), home.path().join("project"));
    fs::create_dir(&project).unwrap();
    fs::rename(home.join("odd_store.py"), project.join("odd_store.py")).unwrap();
    let sparse = with_version().replace("[node]", "[node]\nsetup = \"truncate -s 64M {data}/../sparse\"");
    fs::write(project.join("store.toml"), sparse).unwrap();
    fs::write(project.join("night.toml"), NIGHT).unwrap();
    add_old_host(home, "python3", "Python 1.5");
    let on_hosts = |line: &str| {
        let output = at_home(home, &format!("{line} --json --jobs 1 --on far,old,nowhere"))
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(3), "{}", printed(&output));
        fs::rename(home.join("hidden"), &project).unwrap();
        json(&output)
    };
    let cause = "it did not start: the connection ended: Could not resolve hostname nowhere";

    let told = on_hosts("matrix project/night.toml --seed 7 --dir night");
    let read = |name: &str| fs::read_to_string(home.join("night").join(name)).unwrap();
    assert_documented("result.json", &told);
    for text in [told.to_string(), read("index.html")] {
        assert!(text.contains(&format!("shard 3 on nowhere ({cause})")), "{text}");
        assert!(
            text.contains("different versions of store: Python 1.5 in shard 2 on old; Python 3."),
            "{text}"
        );
    }
    // The run can be repeated here.
    let attempt = &told["cells"][2]["attempts"][0];
    let (command, run) = (
        attempt["command"].as_str().unwrap(),
        attempt["run"].as_str().unwrap(),
    );
    assert!(
        command.starts_with(&format!("partita run {}/store.toml ", project.display())),
        "{command}"
    );
    assert!(read(&format!("{run}/definition.toml")).contains(&format!("folder = {project:?}")));
    let sparse = home
        .join("night")
        .join(run)
        .join("nodes/n1/sparse")
        .metadata()
        .unwrap();
    assert!(sparse.len() == 64 << 20 && sparse.blocks() < 100, "{sparse:?}");

    let told = on_hosts(
        "hunt project/store.toml --nodes 1 --nemesis pause:all --rate 100 --time-limit 4s --time-budget 1s",
    );
    assert_documented("partita hunt --on HOSTS --json", &told);
    assert!(told["shards"][0]["episodes"].as_u64() > Some(0), "{told}");
    assert_eq!(told["placements"][2]["failure"], cause);
    let warning = told["warnings"][0].as_str().unwrap_or_default();
    assert!(
        warning.contains("Python 1.5 in shard 2 on old; Python 3."),
        "{told}"
    );
    let page = home.join(told["directory"].as_str().unwrap()).join("index.html");
    let page = fs::read_to_string(page).unwrap();
    assert!(
        page.contains(warning) && page.contains(&format!("shard 3 on nowhere ({cause})")),
        "{page}"
    );
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn the_shards_of_a_hunt_have_one_page_and_the_next_hunt_knows_their_finding() {
    let _turn = turn();
    let Some(home) = home() else { return };
    let (home, project) = (home.path(), crate::stored_results::project("hunt"));
    let server = fs::read_to_string(project.path().join("server.py")).unwrap();
    fs::write(
        home.join("server.py"),
        server.replace(r#"os.listdir(".")"#, "['forgets']"),
    )
    .unwrap();
    fs::copy(project.path().join("kv.toml"), home.join("kv.toml")).unwrap();
    let line = "hunt kv.toml --nodes 1 --nemesis none --time-limit 1s --rate 50 --min-ok 1 --operation-timeout 60s \
                --time-budget 1s --jobs 1 --json --on far --dir hunt";
    for history in ["new", "ongoing"] {
        let output = at_home(home, line).output().unwrap();
        assert_eq!(
            json(&output)["groups"][0]["history"],
            history,
            "{}",
            printed(&output)
        );
        let read = |name: &str| fs::read_to_string(home.join("hunt").join(name)).unwrap();
        let page = read("index.html");
        let links = page.split(['"', '#']).filter(|it| it.ends_with("/report.html"));
        let links = Vec::from_iter(links.map(|it| home.join("hunt").join(it)));
        assert!(
            links.len() == 2 && links.iter().all(|it| it.is_file()),
            "{links:?}"
        );
        // The verdict, the finding and the shard.
        assert!(read("junit.xml").contains(r#"tests="3" failures="3""#));
    }
}

const THREE: &str = "--hosts one,two,three";

#[test]
#[ignore = "second tier"]
fn over_ssh_a_sound_system_survives_and_bugs_are_found() {
    let _turn = turn();
    let Some(bed) = Bed::start(SSH) else { return };
    let hard = format!("run etcd {THREE} --nemesis hard --rate 100 --time-limit 90s --seed 1 --json");
    let told = assert_survived(
        &bed.partita(&hard).output().unwrap(),
        "partition,loss,kill,clock-jump,power-cut",
    );
    assert!(
        told["facts"]["left out of the faults"]
            .as_str()
            .unwrap()
            .contains("freeze: on one"),
        "{told}"
    );
    bed.finds(&format!(
        "run {THREE} --defect stale-reads --nemesis partition:isolate-leader"
    ));
    bed.finds(&format!("run {THREE} --defect unsynced-acks --nemesis power-cut"));
    assert_eq!(bed.shell("find one two three -mindepth 1"), "");
}

#[test]
#[ignore = "second tier"]
fn nothing_is_left_on_the_machines_after_a_kill_or_a_cut_cable() {
    let _turn = turn();
    let Some(bed) = Bed::start(SSH) else { return };
    let faults = [
        "stuck-fsync:all",
        "clock-jump:all",
        "cpu:all",
        "delay:all",
        "partition:halves",
        "pause:all",
    ];
    // A folder goes when its agent has ended.
    let left = || bed.shell("find one two three -mindepth 1 -maxdepth 1");
    for is_killed in [true, false] {
        let mut run = bed.begin_faults(&format!("run {THREE}"), &faults);
        let folders = Vec::from_iter(
            left()
                .lines()
                .map(|path| format!("{}/", path.split_once('/').unwrap().1)),
        );
        assert!(folders.len() == 3 && folders.iter().all(|folder| !processes_with(folder).is_empty()));
        bed.shell("ip link set two down");
        if is_killed {
            run.kill().unwrap();
        }
        let output = run.wait_with_output().unwrap();
        assert!(
            is_killed || printed(&output).contains("lost the agent of n2 on two"),
            "{}",
            printed(&output)
        );
        until("the machines are clean", || {
            left().is_empty() && folders.iter().all(|folder| processes_with(folder).is_empty())
        });
        bed.shell("ip link set two up");
    }
}
