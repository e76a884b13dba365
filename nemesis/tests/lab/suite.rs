//! The tests, a few at a time: they start dozens of processes, but mostly wait.

mod clocks;
mod disks;
mod links;
mod processes;
mod settings;

use std::fs::File;
use std::io;
use std::process::Command;

use libtest_mimic::{Arguments, Trial};
use nix::sys::signal::Signal;
use partita_nemesis::clean;
use partita_nemesis::sandbox::{NetworkChoice, SearchPath};

use crate::subprocess::{
    RunAs, TestDir, eventually, identify, is_root, marked, namespaces_of, still_there, tree,
};

/// `Err` is a reason to skip.
type Test = fn() -> Result<(), String>;

/// The longest come first, so that none is left to run alone at the end.
const TESTS: &[(&str, Test)] = &[
    ("links_are_degraded_and_cut_by_the_switch", links::as_root),
    ("clocks_are_changed_and_restored", clocks::as_root),
    (
        "clocks_are_changed_by_faketime_without_ptrace",
        clocks::without_tracing,
    ),
    ("disks_fail_as_root", disks::as_root),
    ("processes_are_disturbed_as_root", processes::as_root),
    (
        "a_killed_controller_leaves_nothing",
        a_killed_controller_leaves_nothing,
    ),
    (
        "everything_holds_in_namespaces_as_an_ordinary_user",
        everything_in_namespaces_as_user,
    ),
    (
        "everything_holds_without_namespaces",
        everything_without_namespaces,
    ),
    ("disks_fail_for_an_ordinary_user", disks::as_user),
    ("settings_apply_to_links", settings::links),
    ("syncs_fail_without_fuse", disks::without_fuse),
    ("streams_are_degraded_by_a_proxy", links::behind_a_proxy),
    ("packet_filters_refuse_what_they_cannot_do", links::by_filters),
    ("tcp_is_left_alone_if_asked", links::tcp_default),
    ("settings_apply_to_processes", settings::processes),
    ("settings_apply_to_clocks", settings::clocks),
    ("settings_apply_to_disks", settings::disks),
    (
        "settings_apply_to_disks_where_only_syncs_can_fail",
        settings::disks_without_fuse,
    ),
    ("without_a_bound_on_back_off_connections_are_reset", old_kernel),
    ("processes_are_disturbed_by_an_ordinary_user", processes::as_user),
    (
        "control_groups_of_version_1_freeze_where_there_are_no_others",
        processes::on_cgroup_v1,
    ),
    (
        "a_killed_controller_leaves_no_disk",
        disks::a_killed_controller_leaves_none,
    ),
    ("runs_side_by_side_do_not_disturb_each_other", side_by_side),
    ("signals_and_exit_codes_pass_through", signals_and_exit_codes),
    ("auto_falls_back_and_says_why", auto_falls_back),
    ("doctor_finds_nothing_missing", the_doctor),
];

/// The second tier: each repeats a long scenario of the first for another user or on another network.
const SECOND_TIER: &[(&str, Test)] = &[
    (
        "links_are_degraded_and_cut_by_the_switch_of_an_ordinary_user",
        links::as_user,
    ),
    (
        "clocks_are_changed_and_restored_by_an_ordinary_user",
        clocks::as_user,
    ),
    (
        "clocks_are_changed_by_faketime_for_an_ordinary_user",
        clocks::without_tracing_as_user,
    ),
    ("disks_fail_as_root_behind_a_proxy", disks::behind_a_proxy),
    (
        "processes_are_disturbed_as_root_behind_a_proxy",
        processes::behind_a_proxy,
    ),
    (
        "everything_holds_in_namespaces_as_root",
        everything_in_namespaces_as_root,
    ),
    ("everything_holds_behind_a_proxy", everything_behind_a_proxy),
];

/// The tests that run when all others are done. Entering a sandbox cleans up, which would remove what they look for.
const ALONE: &[(&str, Test)] = &[
    (
        "clean_kills_what_a_dead_run_left_and_nothing_else",
        clean_kills_only_the_abandoned,
    ),
    (
        "clean_kills_a_leftover_controller",
        clean_kills_a_leftover_controller,
    ),
];

const AT_A_TIME: usize = 8;
/// The options of the test runner that take the next word.
const WITH_VALUE: [&str; 6] = [
    "--color",
    "--format",
    "--logfile",
    "--skip",
    "--test-threads",
    "-Z",
];

/// The prefix of a reason to skip that no package can remedy.
const KERNEL: &str = "this kernel does not allow it: ";

/// Runs the tests that the command line asks for, which is that of Rust's own test runner.
pub(crate) fn run() {
    // The library takes only one filter, and cargo passes the same words to all programs.
    let (mut options, mut filters) = (Vec::<String>::new(), Vec::new());
    for word in std::env::args() {
        match word.starts_with('-') || options.last().is_none_or(|it| WITH_VALUE.contains(&it.as_str())) {
            true => options.push(word),
            false => filters.push(word),
        }
    }
    let mut arguments = Arguments::from_iter(options);
    arguments.test_threads.get_or_insert(AT_A_TIME);
    let together = TESTS.iter().map(|test| trial(test, File::lock_shared));
    let second_tier = SECOND_TIER
        .iter()
        .map(|test| trial(test, File::lock_shared).with_ignored_flag(true));
    let alone = ALONE.iter().map(|test| trial(test, File::lock));
    let matches = |name: &str, filter: &str| name == filter || !arguments.exact && name.contains(filter);
    let is_wanted =
        |it: &Trial| filters.is_empty() || filters.iter().any(|filter| matches(it.name(), filter));
    libtest_mimic::run(
        &arguments,
        together
            .chain(second_tier)
            .chain(alone)
            .filter(is_wanted)
            .collect(),
    )
    .exit()
}

fn trial(&(name, test): &(&'static str, Test), lock: fn(&File) -> io::Result<()>) -> Trial {
    Trial::test(name, move || {
        // A lock on a file also holds if each test has a process of its own.
        let program = File::open(std::env::current_exe()?)?;
        lock(&program)?;
        let Err(reason) = test() else { return Ok(()) };
        if std::env::var_os("PARTITA_REQUIRE_TOOLS").is_some() && !reason.starts_with(KERNEL) {
            return Err(format!("it must not be skipped here: {reason}").into());
        }
        partita_skip::skip(name, &reason);
        Ok(())
    })
}

/// What a netns sandbox and these tests of it need.
fn need_tools() -> Result<(), String> {
    let search = SearchPath::from_environment();
    let packages = [("iptables-restore", "iptables"), ("lsns", "util-linux")];
    packages.into_iter().try_for_each(|(program, package)| {
        search
            .find(program)
            .map(drop)
            .ok_or_else(|| format!("{program} is missing (apt-get install {package})"))
    })
}

fn need_root() -> Result<(), String> {
    if is_root() {
        Ok(())
    } else {
        Err("it needs root".into())
    }
}

fn everything_in_namespaces_as_root() -> Result<(), String> {
    need_root()?;
    need_tools()?;
    need_netns()?;
    TestDir::open()
        .scenario(RunAs::Self_, "basic-faults", "netns")
        .succeed();
    Ok(())
}

fn everything_in_namespaces_as_user() -> Result<(), String> {
    need_tools()?;
    let run_as = if is_root() { RunAs::Nobody } else { RunAs::Self_ };
    need_user_namespaces(run_as)?;
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(run_as, "basic-faults", "netns");
    scenario.succeed();
    assert!(scenario.output().contains("without root, in a user namespace"));
    Ok(())
}

/// Not every machine has namespaces, even for root.
fn need_netns() -> Result<(), String> {
    need_user_namespaces(RunAs::Self_)
}

/// Not every machine lets ordinary users have them.
fn need_user_namespaces(run_as: RunAs) -> Result<(), String> {
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(run_as, "exit", "auto");
    scenario.wait();
    if scenario.output().contains("each node gets a network namespace") {
        Ok(())
    } else {
        Err(scenario.output().trim().to_owned())
    }
}

fn everything_behind_a_proxy() -> Result<(), String> {
    let run_as = if is_root() { RunAs::Nobody } else { RunAs::Self_ };
    TestDir::open()
        .scenario(run_as, "basic-faults", "proxy")
        .succeed();
    Ok(())
}

fn old_kernel() -> Result<(), String> {
    need_tools()?;
    need_user_namespaces(RunAs::Self_)?;
    TestDir::open()
        .scenario(RunAs::Self_, "old-kernel", "netns")
        .succeed();
    Ok(())
}

/// Namespaces that allow no further ones stand in for a machine that allows none.
fn need_restricted_namespace() -> Result<(), String> {
    let script = "echo 0 >/proc/sys/user/max_user_namespaces";
    let restricted = Command::new("unshare")
        .args(["--user", "--map-root-user", "sh", "-c", script])
        .output();
    match restricted {
        Ok(output) if output.status.success() => Ok(()),
        Ok(output) => Err(format!(
            "unshare --user: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        )),
        Err(error) => Err(format!("unshare (util-linux): {error}")),
    }
}

fn everything_without_namespaces() -> Result<(), String> {
    need_restricted_namespace()?;
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(RunAs::WithoutNamespaces, "basic-faults", "auto");
    scenario.succeed();
    let output = scenario.output();
    assert!(
        output.contains("proxy: root may not make namespaces of its own here")
            && output.contains("no namespaces")
    );
    Ok(())
}

fn a_killed_controller_leaves_nothing() -> Result<(), String> {
    need_tools()?;
    need_netns()?;
    let mut run_as: Vec<(RunAs, &str)> = ["netns", "switch", "proxy"]
        .map(|network| (RunAs::Self_, network))
        .into();
    if is_root() {
        run_as.extend(["netns", "switch", "proxy"].map(|network| (RunAs::Nobody, network)));
    }
    if need_restricted_namespace().is_ok() {
        run_as.push((RunAs::WithoutNamespaces, "auto"));
    }
    for (run_as, network) in run_as {
        for kill_inner in [false, true] {
            if kill_inner && run_as == RunAs::WithoutNamespaces {
                continue;
            }
            killed(run_as, network, kill_inner);
        }
    }
    Ok(())
}

fn killed(run_as: RunAs, network: &str, kill_inner: bool) {
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(run_as, "stay-in-fault", network);
    scenario.wait_for("in fault");
    let processes = tree(scenario.pid());
    assert!(
        marked(scenario.pid()).len() >= 4,
        "one of five is killed:\n{}",
        scenario.output()
    );
    let namespaces = namespaces_of(&processes);
    let last = *processes.iter().max_by_key(|identify| identify.pid).unwrap();
    println!(
        "  {run_as:?} {network}: {} processes, {} namespaces",
        processes.len(),
        namespaces.len()
    );
    if ["netns", "switch"].contains(&network) {
        let networks = namespaces.iter().filter(|name| name.starts_with("net:"));
        // One for each node and one for the controller; the switch has a hub, too.
        assert_eq!(networks.count(), 6 + usize::from(network == "switch"));
    }
    if kill_inner {
        let inner = processes
            .iter()
            .find(|identify| identify.pid != scenario.pid())
            .expect("the controller");
        let controller = tree(inner.pid);
        assert!(controller.len() >= 5, "it is the nodes' parent");
        nix::sys::signal::kill(nix::unistd::Pid::from_raw(inner.pid), Signal::SIGKILL).unwrap();
        assert_eq!(scenario.wait().code(), Some(128 + 9));
    } else {
        scenario.signal(Signal::SIGKILL);
        scenario.wait();
    }
    eventually("every process ends", || {
        marked(scenario.pid()).is_empty() && processes.iter().all(|process| !process.lives())
    });
    eventually("every namespace vanishes", || {
        still_there(&namespaces, last).is_empty()
    });
    // Groups outlive what was in them, until the next start.
    clean::clean_groups();
    assert_eq!(processes::groups_of(scenario.pid()), Vec::<String>::new());
}

fn side_by_side() -> Result<(), String> {
    need_tools()?;
    let (first, second) = (TestDir::open(), TestDir::open());
    let networks = if need_netns().is_ok() {
        ["netns", "proxy"]
    } else {
        ["proxy"; 2]
    };
    for network in networks {
        let mut ours = first.scenario(RunAs::Self_, "stay-in-fault", network);
        let mut theirs = second.scenario(RunAs::Self_, "stay-in-fault", network);
        ours.wait_for("in fault");
        theirs.wait_for("in fault");
        let before = marked(theirs.pid());
        ours.signal(Signal::SIGKILL);
        ours.wait();
        eventually("ours end", || marked(ours.pid()).is_empty());
        clean::clean();
        let mut third = first.scenario(RunAs::Self_, "exit", network);
        assert_eq!(third.wait().code(), Some(7));
        assert_eq!(marked(theirs.pid()), before);
        assert!(before.len() >= 4 && before.iter().all(|process| process.lives()));
    }
    Ok(())
}

/// The pid of a process that has ended, and the number of this PID namespace.
fn dead_controller() -> (u32, String) {
    let mut dead = Command::new("true").spawn().unwrap();
    let pid = dead.id();
    dead.wait().unwrap();
    let namespace = std::fs::read_link("/proc/self/ns/pid").unwrap();
    (
        pid,
        namespace
            .to_string_lossy()
            .chars()
            .filter(char::is_ascii_digit)
            .collect(),
    )
}

/// The fallback if the kernel does not kill the controller. The first process of a sandbox's PID namespace has no mark, but
/// its children do.
fn clean_kills_a_leftover_controller() -> Result<(), String> {
    need_restricted_namespace()?;
    let (pid, namespace) = dead_controller();
    let script = format!("PARTITA_RUN=r:{pid}:1:{namespace} sleep 86400 & wait");
    let mut outer = Command::new("unshare")
        .args([
            "--user",
            "--map-root-user",
            "--pid",
            "--fork",
            "sh",
            "-c",
            &script,
        ])
        .spawn()
        .unwrap();
    let outer_pid = outer.id().cast_signed();
    eventually("the sleeper sleeps", || {
        tree(outer_pid).len() == 3 && marked(pid.cast_signed()).len() == 1
    });
    let processes = tree(outer_pid);
    let removed: Vec<i32> = clean::clean().into_iter().map(|removed| removed.pid).collect();
    let inner: Vec<_> = processes
        .into_iter()
        .filter(|identify| identify.pid != outer_pid)
        .collect();
    assert!(
        inner.iter().all(|identify| removed.contains(&identify.pid)),
        "{removed:?} {inner:?}"
    );
    assert!(
        !removed.contains(&outer_pid),
        "it is neither marked nor in the namespace"
    );
    eventually("they end", || inner.iter().all(|identify| !identify.lives()));
    outer.wait().unwrap();
    Ok(())
}

fn clean_kills_only_the_abandoned() -> Result<(), String> {
    let own = std::process::id().cast_signed();
    let (dead_pid, namespace) = dead_controller();
    let started = std::fs::read_to_string("/proc/self/stat").unwrap();
    let started = started[started.rfind(')').unwrap() + 1..]
        .split_whitespace()
        .nth(19)
        .unwrap()
        .to_owned();
    let sleeper = |mark: &str| {
        Command::new("sleep")
            .arg("86400")
            .env("PARTITA_RUN", mark)
            .spawn()
            .unwrap()
    };
    let other_namespace = format!("r:{dead_pid}:1:1");
    let marks = [
        format!("r:{dead_pid}:1:{namespace}"),
        // A later process that has got the controller's pid is not the controller.
        format!("r:{own}:1:{namespace}"),
        format!("r:{own}:{started}:{namespace}"),
        other_namespace,
        "anything else".to_owned(),
    ];
    let mut sleepers: Vec<_> = marks.iter().map(|mark| sleeper(mark)).collect();
    // Stopped ones are removed as well.
    let first = nix::unistd::Pid::from_raw(sleepers[0].id().cast_signed());
    nix::sys::signal::kill(first, Signal::SIGSTOP).unwrap();
    let pids: Vec<i32> = sleepers
        .iter()
        .map(|sleeper| sleeper.id().cast_signed())
        .collect();
    let removed: Vec<_> = clean::clean()
        .into_iter()
        .filter(|removed| pids.contains(&removed.pid))
        .collect();
    let removed_pids: Vec<i32> = removed.iter().map(|removed| removed.pid).collect();
    assert_eq!(removed_pids, pids[..2]);
    assert_eq!(
        (removed[0].command.as_str(), removed[0].run.as_str()),
        ("sleep 86400", "r")
    );
    eventually("they end", || {
        pids[..2]
            .iter()
            .all(|pid| !identify(*pid).is_some_and(|identify| identify.lives()))
    });
    assert!(pids[2..].iter().all(|pid| identify(*pid).unwrap().lives()));

    // Every start cleans up too.
    let mut swept = sleeper(&marks[0]);
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(RunAs::Self_, "exit", "auto");
    assert_eq!(scenario.wait().code(), Some(7));
    eventually("it is swept", || swept.try_wait().unwrap().is_some());
    for sleeper in &mut sleepers {
        let _ = sleeper.kill();
        sleeper.wait().unwrap();
    }
    Ok(())
}

fn signals_and_exit_codes() -> Result<(), String> {
    need_netns()?;
    let test_dir = TestDir::open();
    for network in ["auto", "proxy"] {
        assert_eq!(
            test_dir.scenario(RunAs::Self_, "exit", network).wait().code(),
            Some(7)
        );
        // Before the controller has handlers of its own.
        for signal in [Signal::SIGTERM, Signal::SIGINT] {
            let mut scenario = test_dir.scenario(RunAs::Self_, "wait", network);
            scenario.wait_for(if network == "auto" { "netns" } else { "proxy" });
            let processes = tree(scenario.pid());
            scenario.signal(signal);
            // The outer process dies of the signal, or passes on the inner one's status.
            let status = scenario.wait();
            assert!(!status.success(), "{status}");
            eventually("both end", || processes.iter().all(|process| !process.lives()));
        }
        // Once it has, it is asked and not killed.
        for signal in [Signal::SIGTERM, Signal::SIGINT] {
            let mut scenario = test_dir.scenario(RunAs::Self_, "handle", network);
            scenario.wait_for("handlers are set");
            // To the whole group, as the terminal and `timeout` do: it must still come only once.
            scenario.signal_group(signal);
            assert_eq!(scenario.wait().code(), Some(9), "{}", scenario.output());
        }
    }
    Ok(())
}

fn auto_falls_back() -> Result<(), String> {
    let test_dir = TestDir::open();
    let tools = test_dir.path("tools");
    std::fs::create_dir(&tools).unwrap();
    let run_dir = test_dir.path("run");
    let begin = |network: &str| {
        test_dir.begin(
            RunAs::Self_,
            "exit",
            &["scenario", "exit", network, run_dir.to_str().unwrap()],
            Some(&tools),
        )
    };
    let mut auto = begin("auto");
    assert_eq!(auto.wait().code(), Some(7));
    need_user_namespaces(RunAs::Self_)?;
    assert!(
        auto.output()
            .contains("joined by our own switch; iptables is not installed (apt-get install iptables)"),
        "{}",
        auto.output()
    );
    let mut by_name = begin("netns");
    assert_eq!(by_name.wait().code(), Some(254));
    assert!(
        by_name
            .output()
            .contains("iptables is not installed; apt-get install iptables; or use --network proxy")
    );
    assert!(
        "nets"
            .parse::<NetworkChoice>()
            .unwrap_err()
            .contains("auto, netns, switch or proxy")
    );
    // A tool that is installed but broken is detected.
    let broken = tools.join("iptables-restore");
    std::fs::write(&broken, "#!/bin/sh\necho 'no such table' >&2; exit 3\n").unwrap();
    std::fs::set_permissions(&broken, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let mut auto = begin("auto");
    assert_eq!(auto.wait().code(), Some(7));
    assert!(auto.output().contains("no such table"), "{}", auto.output());
    Ok(())
}

fn the_doctor() -> Result<(), String> {
    need_tools()?;
    let test_dir = TestDir::open();
    if need_restricted_namespace().is_ok() {
        let mut restricted = test_dir.begin(RunAs::WithoutNamespaces, "doctor-caged", &["doctor"], None);
        assert_eq!(restricted.wait().code(), Some(1));
        assert!(
            restricted.output().contains("network namespaces: false"),
            "{}",
            restricted.output()
        );
        assert!(
            restricted.output().contains("user.max_user_namespaces"),
            "{}",
            restricted.output()
        );
    }
    need_user_namespaces(RunAs::Self_)?;
    disks::can_fail()?;
    let mut doctor = test_dir.begin(RunAs::Self_, "doctor", &["doctor"], None);
    doctor.succeed();
    let output = doctor.output();
    if is_root() {
        assert!(output.contains("fault other-boot: None"), "{output}");
        assert!(output.contains("fault slow-fsync: None by Some(\"a file system of ours"));
    }
    Ok(())
}
