//! Faults of processes and their resources in a sandbox, checked independently of the probes.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use partita_generator::faults::{PlannedFault, When};
use partita_history::FaultOutcome;
use partita_nemesis::ProcessState;
use partita_nemesis::fault::{self, Injected};
use partita_nemesis::sandbox::Sandbox;
use partita_nemesis::schedule::{self, verify_healed};
use partita_skip::wait_limit;

use crate::fixture::{Connection, Fixture, NODES};
use crate::schedules::{nemesis, planned};
use crate::subprocess::eventually;
use crate::upgrades;

pub(crate) async fn run_scenario(sandbox: &Sandbox, run_dir: &Path) {
    let mut fixture = Fixture::start(sandbox, run_dir).await;
    cancelled_fault(&fixture).await;
    stops(&fixture).await;
    named_and_again(&fixture).await;
    each_fault_restarts_its_victims(&fixture).await;
    rolling_restarts(&fixture).await;
    restart_storms(&fixture).await;
    cpu_throttling(&fixture).await;
    stalls(&fixture).await;
    descriptors(&fixture).await;
    memory(&fixture).await;
    upgrades::with_downgrade(&fixture, run_dir).await;
    freezes(&fixture).await;
    without_an_operator(&fixture).await;
    exit_expected_by_an_operator(&fixture).await;
    upgrades::without_downgrade(&mut fixture).await;
    assert!(fixture.cluster().unexpected_exits().is_empty());
    verify_healed(fixture.cluster()).await.unwrap();
    let left = fixture.cluster().stop_all(wait_limit()).await;
    assert!(left.is_empty(), "{left:?}");
}

pub(crate) fn pids(fixture: &Fixture) -> Vec<i32> {
    let pid = |node| fixture.cluster().status(node).pid().expect("it runs");
    (0..NODES).map(pid).collect()
}

/// The first node that was hit.
fn victim(fixture: &Fixture, injected: &Injected) -> usize {
    fixture.cluster().find(&injected.nodes[0]).unwrap()
}

fn field(pid: i32, file: &str, name: &str) -> String {
    let text = std::fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    line.split_whitespace().next().unwrap().to_owned()
}

pub(crate) async fn took(fixture: &Fixture, name: &str, shape: &str, id: u64) -> Injected {
    let injected = fixture.inject(name, shape, id, id).await;
    assert_eq!(injected.outcome, FaultOutcome::Confirmed, "{name}:{shape}");
    injected
}

/// A fault that is cancelled while it waits is reported with its shape, though it hit no node.
async fn cancelled_fault(fixture: &Fixture) {
    println!("  a fault that is cancelled");
    let (nemesis, events) = nemesis(fixture);
    let never = Some(When::Log("this line never comes".into()));
    let schedule = [PlannedFault {
        when: never,
        ..planned(0, 0, 1, "kill", "all")
    }];
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let stopping = async {
        while events.lock().unwrap().is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        stop.send_replace(true);
    };
    let (result, ()) = tokio::join!(schedule::run(&nemesis, &schedule, stopped), stopping);
    result.unwrap();
    let (_, value) = events.lock().unwrap().pop().unwrap();
    assert_eq!(
        (value.outcome, value.what.as_str()),
        (Some(FaultOutcome::Skipped), "all")
    );
}

async fn stops(fixture: &Fixture) {
    println!("  stops");
    let before = pids(fixture);
    let injected = took(fixture, "stop", "minority", 1).await;
    assert_eq!(injected.nodes.len(), 2);
    for (node, pid) in before.iter().enumerate() {
        let hit = injected.nodes.contains(&fixture.cluster().name(node).to_owned());
        assert_eq!(Path::new(&format!("/proc/{pid}")).exists(), !hit);
        if let ProcessState::Killed(exit) = fixture.cluster().status(node) {
            assert_eq!(exit.signal(), Some(15), "it was asked, not killed");
        }
    }
    fixture.heal(injected).await;
    assert_eq!(
        pids(fixture).iter().filter(|pid| !before.contains(pid)).count(),
        2
    );
    verify_healed(fixture.cluster()).await.unwrap();
}

/// Other faults work while threads are traced, and the tracer follows a restart.
async fn stalls(fixture: &Fixture) {
    println!("  stalls");
    if let Some(why) = fault::find("stall").unwrap().impossible() {
        return println!("  no stalls: {why}");
    }
    let is_traced = |node: usize| field(pids(fixture)[node], "status", "TracerPid:") != "0";
    let brief = [("longest_ms", partita_generator::settings::Value::Whole(20))];
    let stall = fixture.inject_with("stall", "n2", 900, 900, &brief).await;
    assert_eq!(stall.outcome, FaultOutcome::Confirmed, "{}", stall.evidence);
    for (id, name) in [(901, "pause"), (902, "cpu"), (903, "stop"), (904, "kill")] {
        eventually("it is traced", || is_traced(1));
        assert!(!is_traced(0));
        fixture.heal(took(fixture, name, "n2", id).await).await;
        fixture.wait_until_it_answers(1).await;
    }
    eventually("it is traced", || is_traced(1));
    fixture.heal(stall).await;
    assert!(!is_traced(1));
    verify_healed(fixture.cluster()).await.unwrap();
}

async fn named_and_again(fixture: &Fixture) {
    println!("  a node that is named, and the same again");
    for (id, shape) in [(10, "n4"), (11, "again"), (12, "followers"), (13, "again")] {
        let before = pids(fixture);
        let injected = took(fixture, "kill", shape, id).await;
        let expected: &[&str] = if id < 12 {
            &["n4"]
        } else {
            &["n1", "n2", "n4", "n5"]
        };
        assert_eq!(injected.nodes, expected, "{shape}");
        fixture.heal(injected).await;
        let changed = before
            .iter()
            .zip(pids(fixture))
            .filter(|(old, new)| **old != *new);
        assert_eq!(changed.count(), expected.len());
    }
    let cut_off = took(fixture, "partition", "n2>n3+n4", 20).await;
    assert_eq!(cut_off.nodes, ["n2"]);
    let killed = took(fixture, "kill", "again", 21).await;
    assert_eq!(killed.nodes, ["n2"], "whatever the fault was that hit last");
    fixture.heal(killed).await;
    fixture.heal(cut_off).await;
    let nobody = fixture.inject("kill", "n9", 14, 1).await;
    assert_eq!(nobody.outcome, FaultOutcome::Skipped);
}

async fn each_fault_restarts_its_victims(fixture: &Fixture) {
    println!("  each fault starts what it has ended");
    let stop = took(fixture, "stop", "n2", 15).await;
    let kill = took(fixture, "kill", "all", 16).await;
    assert_eq!(kill.nodes.len(), NODES - 1);
    fixture.heal(kill).await;
    for (id, fault) in [(17, "rolling-restart"), (18, "restart-storm"), (19, "kill")] {
        let injected = took(fixture, fault, "all", id).await;
        assert!(!injected.nodes.contains(&"n2".to_owned()), "{fault}");
        fixture.heal(injected).await;
        assert_eq!(fixture.cluster().status(1).pid(), None, "{fault}");
    }
    fixture.heal(stop).await;
    verify_healed(fixture.cluster()).await.unwrap();
}

async fn rolling_restarts(fixture: &Fixture) {
    println!("  rolling restarts");
    for (id, shape, restarted) in [(20, "all", NODES), (21, "followers", NODES - 1)] {
        let before = pids(fixture);
        let injected = took(fixture, "rolling-restart", shape, id).await;
        let changed = before
            .iter()
            .zip(pids(fixture))
            .filter(|(old, new)| **old != *new);
        assert_eq!(changed.count(), restarted);
        fixture.heal(injected).await;
    }
    verify_healed(fixture.cluster()).await.unwrap();
}

async fn restart_storms(fixture: &Fixture) {
    println!("  restart storms");
    let starts = |node| {
        fixture
            .cluster()
            .log_tail(node, 10_000)
            .matches("node listens")
            .count()
    };
    let before: Vec<usize> = (0..NODES).map(starts).collect();
    let injected = took(fixture, "restart-storm", "leader", 30).await;
    let node = victim(fixture, &injected);
    assert_eq!(
        fixture.cluster().status(node).pid(),
        None,
        "the last blow leaves it down"
    );
    fixture.heal(injected).await;
    // A process may be killed before it logs anything, but the last one is not.
    for (other, before) in before.into_iter().enumerate() {
        assert_eq!(starts(other) > before, other == node);
    }
}

/// Samples whether a process is stopped, 5,000 times or until it was seen stopped, and with `both` also running.
fn states(pid: i32, both: bool) -> BTreeSet<bool> {
    let mut seen = BTreeSet::new();
    for _ in 0..5_000 {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
        seen.insert(stat[stat.rfind(')').unwrap()..].starts_with(") T"));
        if both && seen.len() == 2 {
            break;
        }
        std::thread::sleep(Duration::from_micros(500));
        if !both && seen.contains(&true) {
            break;
        }
    }
    seen
}

async fn cpu_throttling(fixture: &Fixture) {
    println!("  cpu throttling");
    let injected = took(fixture, "cpu", "one", 40).await;
    let node = victim(fixture, &injected);
    let pid = fixture.cluster().status(node).pid().unwrap();
    eventually("it is stopped and continued in turn", || {
        states(pid, true).len() == 2
    });
    // A pause overrides the throttle for as long as it lasts.
    let name = fixture.cluster().name(node).to_owned();
    let pause = took(fixture, "pause", &name, 41).await;
    assert_eq!(states(pid, true), BTreeSet::from([true]));
    fixture.heal(pause).await;
    // A node that is restarted meanwhile is throttled too.
    let kill = took(fixture, "kill", &name, 42).await;
    fixture.heal(kill).await;
    let pid = fixture.cluster().status(node).pid().unwrap();
    eventually("it is stopped and continued in turn", || {
        states(pid, true).len() == 2
    });
    fixture.heal(injected).await;
    assert_eq!(states(pid, false), BTreeSet::from([false]));
    verify_healed(fixture.cluster()).await.unwrap();
}

async fn descriptors(fixture: &Fixture) {
    println!("  no more descriptors");
    let cluster = fixture.cluster();
    let mut connection = Connection::open(cluster.control_address(1), cluster.control_source())
        .await
        .unwrap();
    let open = format!("open {}", cluster.peer_address(0));
    assert!(
        connection
            .ask(&open, wait_limit())
            .await
            .unwrap()
            .parse::<usize>()
            .is_ok()
    );
    let pid = cluster.status(1).pid().unwrap();
    let before = field(pid, "limits", "Max open files");
    let injected = took(fixture, "file-descriptors", "n2", 50).await;
    assert_ne!(field(pid, "limits", "Max open files"), before);
    // A connection that somebody closes meanwhile makes room for one.
    let begun = Instant::now();
    loop {
        let answer = connection.ask(&open, wait_limit()).await.unwrap();
        if answer.contains("Too many open files") {
            break;
        }
        assert!(begun.elapsed() < wait_limit(), "{answer}");
    }
    fixture.heal(injected).await;
    assert_eq!(field(pid, "limits", "Max open files"), before);
    assert!(
        connection
            .ask(&open, wait_limit())
            .await
            .unwrap()
            .parse::<usize>()
            .is_ok()
    );
}

async fn memory(fixture: &Fixture) {
    println!("  no more memory");
    let cluster = fixture.cluster();
    let pid = cluster.status(2).pid().unwrap();
    let before = field(pid, "limits", "Max data size");
    let injected = took(fixture, "memory", "n3", 60).await;
    assert_ne!(field(pid, "limits", "Max data size"), before);
    fixture.heal(injected).await;
    assert_eq!(field(pid, "limits", "Max data size"), before);

    // An exit because of it is expected, and the node is restarted.
    let mut connection = Connection::open(cluster.control_address(2), cluster.control_source())
        .await
        .unwrap();
    assert!(connection.ask("ping", wait_limit()).await.is_some());
    let injected = took(fixture, "memory", "n3", 61).await;
    assert_eq!(connection.ask("write f 100000000 x", wait_limit()).await, None);
    assert!(cluster.wait_for_exit(2, pid, wait_limit()).await.is_some());
    assert!(matches!(cluster.status(2), ProcessState::Exited(_)));
    fixture.heal(injected).await;
    let excused = cluster.excused_exits();
    assert!(
        excused.len() == 1 && excused[0].contains("no more memory"),
        "{excused:?}"
    );
    verify_healed(cluster).await.unwrap();
}

/// Freezes alone.
pub(crate) async fn freeze(sandbox: &Sandbox, run_dir: &Path) {
    let fixture = Fixture::start(sandbox, run_dir).await;
    freezes(&fixture).await;
    assert!(fixture.cluster().unexpected_exits().is_empty());
}

/// Stays in the middle of a freeze until it is killed.
pub(crate) async fn stay_frozen(sandbox: &Sandbox, run_dir: &Path) {
    let fixture = Fixture::start(sandbox, run_dir).await;
    let _freeze = took(&fixture, "freeze", "minority", 1).await;
    println!("in fault");
    std::future::pending::<()>().await;
}

async fn freezes(fixture: &Fixture) {
    println!("  freezes");
    if let Some(why) = fault::find("freeze").unwrap().impossible() {
        println!("  no groups: {why}");
        let skipped = fixture.inject("freeze", "one", 80, 1).await;
        assert_eq!(skipped.outcome, FaultOutcome::Skipped);
        return;
    }
    let cluster = fixture.cluster();
    let group = |pid| std::fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap();
    for (id, shape) in [(81, "one"), (82, "majority")] {
        let before: BTreeSet<String> = pids(fixture).into_iter().map(group).collect();
        let injected = took(fixture, "freeze", shape, id).await;
        for node in 0..NODES {
            let hit = injected.nodes.contains(&cluster.name(node).to_owned());
            fixture.assert_answers(node, !hit).await;
        }
        assert!(verify_healed(cluster).await.is_err());
        fixture.heal(injected).await;
        for node in 0..NODES {
            fixture.wait_until_it_answers(node).await;
        }
        assert_eq!(
            pids(fixture).into_iter().map(group).collect::<BTreeSet<_>>(),
            before
        );
    }
    let freeze = took(fixture, "freeze", "n1", 83).await;
    let kill = took(fixture, "kill", "n1", 84).await;
    fixture.heal(kill).await;
    // A restarted node is not frozen.
    fixture.assert_answers(0, true).await;
    fixture.heal(freeze).await;
    assert!(cluster.unexpected_exits().is_empty());
    // The final healing undoes it too.
    drop(took(fixture, "freeze", "n2", 85).await);
    fixture.wait_until_it_answers(1).await;
    verify_healed(cluster).await.unwrap();
}

async fn without_an_operator(fixture: &Fixture) {
    for fault in ["kill-in-snapshot", "lost-disk"] {
        let skipped = fixture.inject(fault, "one", 90, 1).await;
        assert_eq!(skipped.outcome, FaultOutcome::Skipped);
    }
}

/// An operator's action makes a node's exits expected, across restarts, until that is withdrawn.
async fn exit_expected_by_an_operator(fixture: &Fixture) {
    println!("  exits expected by an operator");
    let cluster = fixture.cluster();
    let before = cluster.excused_exits().len();
    cluster.excuse(0, Some("it was dismissed"));
    for _ in 0..2 {
        let pid = cluster.status(0).pid().expect("it runs");
        // Not through the cluster, which would know that it was killed.
        nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), nix::sys::signal::Signal::SIGKILL).unwrap();
        assert!(matches!(
            cluster.wait_for_exit(0, pid, wait_limit()).await,
            Some(ProcessState::Exited(_))
        ));
        assert!(cluster.restart(0).unwrap().is_some());
    }
    cluster.excuse(0, None);
    assert!(cluster.unexpected_exits().is_empty());
    let excused = cluster.excused_exits();
    assert_eq!(excused.len(), before + 2, "{excused:?}");
    assert!(
        excused
            .iter()
            .filter(|told| told.contains("it was dismissed"))
            .count()
            == 2
    );
}
