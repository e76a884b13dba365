//! Disk faults in a sandbox, and their effect on the nodes' files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

use partita_history::FaultOutcome;
use partita_nemesis::fault::Injected;
use partita_nemesis::sandbox::Sandbox;
use partita_nemesis::schedule::verify_healed;
use partita_skip::wait_limit;

use crate::differential_disk;
use crate::fixture::{Connection, Fixture, NODES};

pub(crate) async fn run_scenario(sandbox: &Sandbox, run_dir: &Path) {
    if let Some(obstacle) = sandbox.why_no_disk_faults() {
        println!("  no disks: {obstacle}");
        return;
    }
    let fixture = Fixture::start_on_disks(sandbox, run_dir).await;
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    let mounted = mounts.lines().filter(|line| line.starts_with("partita ")).count();
    if mounted == 0 {
        syncs_only(&fixture).await;
    } else {
        assert_eq!(mounted, NODES);
        power_cuts(&fixture).await;
        torn_writes(&fixture).await;
        only_what_runs_loses_power(&fixture).await;
        abandoned_faults(&fixture).await;
        slow_fsyncs(&fixture).await;
        refusals(&fixture).await;
        a_kill_loses_nothing(&fixture).await;
        bit_rot(&fixture).await;
        same_as_a_plain_folder(&fixture, run_dir).await;
        crate::partial_syncs::run_scenario(&fixture).await;
        strict_power_cuts(&fixture).await;
        a_run_that_is_cut_short_loses_nothing(&fixture).await;
    }
    verify_healed(fixture.cluster()).await.unwrap();
    let left = fixture.cluster().stop_all(wait_limit()).await;
    assert!(left.is_empty(), "{left:?}");
    drop(fixture);
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    assert!(!mounts.contains("partita "), "{mounts}");
}

/// Stays in the middle of disk faults until it is killed.
pub(crate) async fn stay_in_fault(sandbox: &Sandbox, run_dir: &Path) {
    let fixture = Fixture::start_on_disks(sandbox, run_dir).await;
    for node in 0..NODES {
        ask(&fixture, node, "write log 100000 x").await;
    }
    let _stuck = inject_under_load(&fixture, "stuck-fsync", "all", 1).await;
    let _cut = fixture.inject("power-cut", "minority", 2, 2).await;
    println!("in fault");
    std::future::pending::<()>().await;
}

/// Asks a node to do something with its files. One that was just killed keeps silent.
pub(crate) async fn ask(fixture: &Fixture, node: usize, question: &str) -> String {
    let cluster = fixture.cluster();
    let connection = Connection::open(cluster.control_address(node), cluster.control_source()).await;
    let answer = match connection {
        Ok(mut connection) => connection.ask(question, wait_limit()).await,
        Err(_) => None,
    };
    answer.unwrap_or_else(|| "silence".into())
}

/// The real content of a node's disk, read from beneath the mount.
pub(crate) fn beneath(fixture: &Fixture, node: usize) -> BTreeMap<String, Vec<u8>> {
    let folder = std::fs::read_dir(fixture.cluster().data(node)).unwrap();
    let files = folder.map(|entry| entry.unwrap());
    files
        .map(|entry| {
            (
                entry.file_name().into_string().unwrap(),
                std::fs::read(entry.path()).unwrap(),
            )
        })
        .collect()
}

/// This test comes last, since a cluster stays cut short.
async fn a_run_that_is_cut_short_loses_nothing(fixture: &Fixture) {
    println!("  cut short");
    assert_eq!(ask(fixture, 0, "write spared 10 c").await, "done");
    fixture.cluster().cut_short();
    let injected = fixture.inject("power-cut", "n1", 900, 1).await;
    assert_eq!(injected.outcome, FaultOutcome::Uncertain, "{}", injected.evidence);
    fixture.cluster().final_heal().unwrap();
    fixture.wait_until_it_answers(0).await;
    assert_eq!(beneath(fixture, 0)["spared"], [b'c'; 10]);
}

async fn power_cuts(fixture: &Fixture) {
    println!("  power cuts");
    for node in 0..NODES {
        assert_eq!(ask(fixture, node, "write kept 600 a").await, "done");
        assert_eq!(ask(fixture, node, "sync kept").await, "done");
        assert_eq!(ask(fixture, node, "write kept 50 b").await, "done");
        assert_eq!(ask(fixture, node, "write lost 10 c").await, "done");
        assert_eq!(beneath(fixture, node).len(), 2);
    }
    let injected = fixture.inject("power-cut", "all", 1, 1).await;
    assert_eq!(
        (injected.outcome, injected.nodes.len()),
        (FaultOutcome::Confirmed, NODES)
    );
    assert!(
        injected.evidence.contains(
            "on n1, `kept` lost the last 50 of its 650 bytes, and the creation of `lost` was undone"
        ),
        "{}",
        injected.evidence
    );
    assert_eq!(fixture.cluster().take_disk_losses(1).len(), NODES);
    for node in 0..NODES {
        assert_eq!(
            beneath(fixture, node),
            BTreeMap::from([("kept".to_owned(), vec![b'a'; 600])])
        );
    }
    fixture.heal(injected).await;
    for node in 0..NODES {
        assert_eq!(ask(fixture, node, "read kept").await, "a".repeat(600));
        assert_eq!(ask(fixture, node, "read lost").await, "error entity not found");
    }
}

/// Comes last, because the disks stay strict.
async fn strict_power_cuts(fixture: &Fixture) {
    println!("  strict power cuts");
    fixture.cluster().make_disks_strict(None);
    fixture
        .heal(fixture.inject("power-cut", "all", 900, 1).await)
        .await;
    for (node, sync) in [(0, "syncfs"), (1, "sync strict")] {
        assert_eq!(ask(fixture, node, "write strict 10 a").await, "done");
        assert_eq!(ask(fixture, node, sync).await, "done");
    }
    fixture
        .heal(fixture.inject("power-cut", "all", 901, 1).await)
        .await;
    assert_eq!(ask(fixture, 0, "read strict").await, "a".repeat(10));
    assert_eq!(ask(fixture, 1, "read strict").await, "error entity not found");

    for node in 0..NODES {
        for question in ["write holes 10 a", "sync holes", "sync .", "write holes 100000 b"] {
            assert_eq!(ask(fixture, node, question).await, "done");
        }
    }
    let injected = fixture.inject("strict-power-cut", "all", 902, 1).await;
    assert_eq!(injected.outcome, FaultOutcome::Confirmed);
    assert!(injected.evidence.contains("that it had not synced"));
    let left = Vec::from_iter(
        (0..NODES).map(|node| std::fs::read(fixture.cluster().data(node).join("holes")).unwrap()),
    );
    assert!(left.iter().all(|file| file.starts_with(&[b'a'; 10])));
    assert!(
        left.iter()
            .any(|file| file.windows(2).any(|two| two == [0, b'b']))
    );
    fixture.heal(injected).await;
}

async fn torn_writes(fixture: &Fixture) {
    println!("  torn writes");
    let mut injecting = std::pin::pin!(fixture.inject("torn-writes", "leader", 2, 2));
    let writer = async {
        // It is cut off in one of these.
        loop {
            ask(fixture, 2, "write kept 700 z").await;
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let injected = tokio::select! {
        injected = &mut injecting => injected,
        () = writer => unreachable!(),
    };
    assert_eq!(
        (injected.outcome, injected.nodes[0].as_str()),
        (FaultOutcome::Confirmed, "n3")
    );
    let content = beneath(fixture, 2).remove("kept").unwrap();
    assert_eq!(content.len() % 512, 0, "{}: {}", content.len(), injected.evidence);
    fixture.heal(injected).await;
}

async fn only_what_runs_loses_power(fixture: &Fixture) {
    println!("  only what runs loses power");
    let kill = fixture.inject("kill", "n2", 3, 1).await;
    for (id, fault) in [(4, "power-cut"), (5, "torn-writes")] {
        let skipped = fixture.inject(fault, "n2", id, 1).await;
        assert_eq!(skipped.outcome, FaultOutcome::Skipped, "{fault}");
    }
    let cut = fixture.inject("power-cut", "all", 6, 1).await;
    assert_eq!(cut.nodes.len(), NODES - 1);
    fixture.heal(cut).await;
    assert_eq!(
        fixture.cluster().status(1).pid(),
        None,
        "another fault keeps it down"
    );
    fixture.heal(kill).await;
    verify_healed(fixture.cluster()).await.unwrap();
}

/// The final healing restores a disk that is about to lose its power, and one that has lost it.
async fn abandoned_faults(fixture: &Fixture) {
    println!("  faults that are abandoned");
    let cluster = fixture.cluster();
    for (id, is_met) in [(7, false), (8, true)] {
        tokio::select! {
            biased;
            _ = fixture.inject("torn-writes", "n3", id, id) => panic!("it waits for a write"),
            () = tokio::task::yield_now() => {}
        }
        let leftovers = verify_healed(cluster).await.unwrap_err();
        assert!(
            leftovers.len() == 1 && leftovers[0].contains("n3 has no power"),
            "{leftovers:?}"
        );
        if is_met {
            let before = beneath(fixture, 2).remove("kept").map_or(0, |kept| kept.len());
            let heal = async {
                while beneath(fixture, 2).remove("kept").map_or(0, |kept| kept.len()) == before {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
                // The power goes a moment later.
                loop {
                    cluster.final_heal().unwrap();
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            };
            tokio::select! {
                answer = ask(fixture, 2, "write kept 700 y") => assert_eq!(answer, "silence"),
                () = heal => unreachable!(),
            }
        }
        cluster.final_heal().unwrap();
        fixture.wait_until_it_answers(2).await;
        verify_healed(cluster).await.unwrap();
        assert_eq!(ask(fixture, 2, "write kept 700 y").await, "done");
        assert_eq!(ask(fixture, 2, "sync kept").await, "done");
    }
}

/// Injects while every node writes and syncs, because a fault that hits no call leaves no evidence.
async fn inject_under_load(fixture: &Fixture, fault: &str, shape: &str, id: u64) -> Injected {
    let load = ["write log 10 q", "sync log"];
    until_a_call_is_hit(
        fixture,
        async || fixture.inject(fault, shape, id, id).await,
        &load,
    )
    .await
}

/// Injects [`under_load`]. A fault waits only briefly for a call, and on a busy disk a node may still be in an earlier fsync for
/// longer than that. Such a fault is healed, and injected again.
pub(crate) async fn until_a_call_is_hit(
    fixture: &Fixture,
    inject: impl AsyncFn() -> Injected,
    load: &[&str],
) -> Injected {
    let mut tries = partita_skip::Tries::first();
    loop {
        let injected = under_load(fixture, inject(), load).await;
        if injected.outcome != FaultOutcome::Uncertain {
            return injected;
        }
        let missed = partita_skip::TooLittle::MissedFault(injected.evidence.clone());
        fixture.heal(injected).await;
        tries.again(&missed);
    }
}

/// Injects while every node does this again and again.
pub(crate) async fn under_load(
    fixture: &Fixture,
    injecting: impl Future<Output = Injected>,
    load: &[&str],
) -> Injected {
    // Concurrently, so that a slow node does not keep the others from hitting the fault.
    let load = |node| async move {
        loop {
            for question in load {
                let asked = ask(fixture, node, question);
                let _ = tokio::time::timeout(Duration::from_millis(200), asked).await;
            }
        }
    };
    let loads = futures_util::future::join_all((0..NODES).map(load));
    tokio::select! {
        injected = injecting => injected,
        _ = loads => unreachable!(),
    }
}

fn hit(fixture: &Fixture, injected: &Injected) -> usize {
    fixture.cluster().find(&injected.nodes[0]).unwrap()
}

/// More concurrent `O_DSYNC` writes than the disk has threads.
fn writes_that_wait(fixture: &Fixture, node: usize) -> Vec<std::thread::JoinHandle<()>> {
    use std::os::unix::fs::OpenOptionsExt as _;
    let folder = fixture.cluster().folder(node).join("data");
    let write = |number: u8| {
        let path = folder.join(format!("durable{number}"));
        move || {
            let mut options = std::fs::File::options();
            options.write(true).create(true).custom_flags(nix::libc::O_DSYNC);
            let mut file = options.open(path).unwrap();
            std::io::Write::write_all(&mut file, b"d").unwrap();
        }
    };
    let writes = (0..8).map(|number| std::thread::spawn(write(number))).collect();
    std::thread::sleep(Duration::from_millis(50));
    writes
}

async fn slow_fsyncs(fixture: &Fixture) {
    println!("  slow fsyncs");
    for shape in ["one", "all"] {
        let injected = inject_under_load(fixture, "slow-fsync", shape, 10).await;
        assert_eq!(injected.outcome, FaultOutcome::Confirmed);
        let begun = Instant::now();
        assert_eq!(ask(fixture, hit(fixture, &injected), "sync log").await, "done");
        assert!(
            begun.elapsed() >= Duration::from_millis(20),
            "{:?}",
            begun.elapsed()
        );
        fixture.heal(injected).await;
    }
    let injected = inject_under_load(fixture, "stuck-fsync", "one", 11).await;
    assert_eq!(injected.outcome, FaultOutcome::Confirmed);
    let node = hit(fixture, &injected);
    let writes = writes_that_wait(fixture, node);
    assert_eq!(
        ask(fixture, node, "write other 10 q").await,
        "done",
        "all but fsync goes on"
    );
    let mut syncing = std::pin::pin!(ask(fixture, node, "sync log"));
    assert!(
        tokio::time::timeout(Duration::from_millis(300), &mut syncing)
            .await
            .is_err()
    );
    assert!(verify_healed(fixture.cluster()).await.unwrap_err()[0].contains("still has a fault"));
    fixture.heal(injected).await;
    assert_eq!(syncing.await, "done");
    tokio::task::spawn_blocking(|| writes.into_iter().for_each(|write| write.join().unwrap()))
        .await
        .unwrap();

    // A process that hangs in an fsync can still be killed.
    let stuck = inject_under_load(fixture, "stuck-fsync", "all", 12).await;
    let kill = fixture.inject("kill", "all", 13, 1).await;
    assert_eq!(
        (stuck.outcome, kill.outcome),
        (FaultOutcome::Confirmed, FaultOutcome::Confirmed)
    );
    fixture.heal(kill).await;
    fixture.heal(stuck).await;
}

/// The faults that work without FUSE.
async fn syncs_only(fixture: &Fixture) {
    println!("  syncs only");
    for fault in ["power-cut", "torn-writes", "disk-full"] {
        let skipped = fixture.inject(fault, "one", 60, 60).await;
        assert_eq!(skipped.outcome, FaultOutcome::Skipped);
    }
    for node in 0..NODES {
        assert_eq!(ask(fixture, node, "write log 10 q").await, "done");
    }
    slow_fsyncs(fixture).await;
    for id in 61..64 {
        let errors = inject_under_load(fixture, "io-errors", "one", id).await;
        assert_eq!(errors.outcome, FaultOutcome::Confirmed);
        let node = hit(fixture, &errors);
        assert_eq!(ask(fixture, node, "write log 10 q").await, "done");
        assert!(ask(fixture, node, "sync log").await.contains("os error 5"));
        if id == 61 {
            exit_is_expected(fixture, node).await;
        }
        fixture.heal(errors).await;
        assert_eq!(ask(fixture, node, "sync log").await, "done");
    }
    a_kill_loses_nothing(fixture).await;
    bit_rot(fixture).await;
}

/// A node may exit because of I/O errors, and is restarted when they are healed.
async fn exit_is_expected(fixture: &Fixture, node: usize) {
    let pid = fixture.cluster().status(node).pid().unwrap();
    ask(fixture, node, "exit").await;
    assert!(
        fixture
            .cluster()
            .wait_for_exit(node, pid, wait_limit())
            .await
            .is_some()
    );
    assert!(fixture.cluster().unexpected_exits().is_empty());
    assert_eq!(fixture.cluster().excused_exits().len(), 1);
}

async fn refusals(fixture: &Fixture) {
    println!("  refusals");
    let full = inject_under_load(fixture, "disk-full", "one", 20).await;
    assert_eq!(full.outcome, FaultOutcome::Confirmed);
    let node = hit(fixture, &full);
    assert!(ask(fixture, node, "write log 10 q").await.contains("os error 28"));
    assert!(ask(fixture, node, "write new 10 q").await.contains("os error 28"));
    assert!(ask(fixture, node, "read log").await.contains('q'));
    fixture.heal(full).await;
    assert_eq!(ask(fixture, node, "write log 10 q").await, "done");

    let mut seen = BTreeSet::new();
    for id in 30..40 {
        let errors = inject_under_load(fixture, "io-errors", "one", id).await;
        assert_eq!(errors.outcome, FaultOutcome::Confirmed);
        let node = hit(fixture, &errors);
        let written = ask(fixture, node, "write log 10 q").await;
        let synced = ask(fixture, node, "sync log").await;
        let refused = [written, synced].map(|answer| answer.contains("os error 5"));
        assert!(refused.contains(&true), "{}", errors.evidence);
        seen.insert(refused);
        if id == 30 {
            exit_is_expected(fixture, node).await;
        }
        fixture.heal(errors).await;
        assert_eq!(ask(fixture, node, "sync log").await, "done");
    }
    assert!(seen.len() > 1, "writes and fsyncs each have their turn: {seen:?}");
}

async fn a_kill_loses_nothing(fixture: &Fixture) {
    println!("  a kill loses nothing");
    for node in 0..NODES {
        assert_eq!(ask(fixture, node, "write unsynced 10 u").await, "done");
    }
    let kill = fixture.inject("kill", "all", 40, 1).await;
    fixture.heal(kill).await;
    for node in 0..NODES {
        assert_eq!(ask(fixture, node, "read unsynced").await, "u".repeat(10));
    }
}

async fn bit_rot(fixture: &Fixture) {
    println!("  bit rot");
    let mut ever = BTreeSet::new();
    for id in 50..56 {
        let before: Vec<_> = (0..NODES).map(|node| beneath(fixture, node)).collect();
        let injected = fixture.inject("bit-rot", "one", id, id).await;
        assert_eq!(injected.outcome, FaultOutcome::Confirmed);
        let rotten = hit(fixture, &injected);
        for (node, before) in before.iter().enumerate() {
            assert_eq!(*before != beneath(fixture, node), node == rotten);
        }
        fixture.heal(injected).await;
        assert_eq!(before[rotten], beneath(fixture, rotten));
        ever.insert(rotten);
    }
    assert!(
        (1..=2).contains(&ever.len()),
        "a majority keeps good copies: {ever:?}"
    );
}

/// Does the same at random through a mount and in a plain folder, and compares.
async fn same_as_a_plain_folder(fixture: &Fixture, run_dir: &Path) {
    println!("  the same as a plain folder");
    let mounted = fixture.cluster().folder(0).join("data/both");
    let plain = run_dir.join("plain");
    // Not on a thread of the runtime: the mount may take its time.
    tokio::task::spawn_blocking(move || {
        for folder in [&mounted, &plain] {
            std::fs::create_dir(folder).unwrap();
        }
        for seed in 0..4 {
            differential_disk::run_scenario(&mounted, &plain, seed);
        }
        differential_disk::locks_and_flags(&mounted);
        // In a user namespace there may be no other user.
        let users = std::fs::read_to_string("/proc/self/uid_map").unwrap();
        if users.split_whitespace().last() != Some("1") {
            let [told, expected] =
                [&mounted, &plain].map(|folder| differential_disk::of_another_user(folder));
            assert_eq!(told, expected);
        }
        std::fs::remove_dir_all(&mounted).unwrap();
    })
    .await
    .unwrap();
}
