//! Clock faults, as the nodes themselves read the time.

use std::ops::RangeInclusive;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use partita_history::FaultOutcome;
use partita_nemesis::CommandSpec;
use partita_nemesis::fault;
use partita_nemesis::sandbox::Sandbox;
use partita_nemesis::schedule::verify_healed;
use partita_skip::wait_limit;

use crate::fixture::{Connection, Fixture, NODES};

const READINGS: usize = 10;
const SECOND: i128 = 1_000_000_000;

pub(crate) async fn run_scenario(sandbox: &Sandbox, run_dir: &Path) {
    let fixture = &Fixture::start_with_clocks(sandbox, run_dir).await;
    if let Some(why) = fault::find("clock-jump").unwrap().impossible() {
        println!("clocks can't be changed: {why}");
        return;
    }
    let host = own_vdso();
    each_shape(fixture).await;
    on_top_of_one_another(fixture).await;
    across_a_restart(fixture).await;
    while_paused(fixture).await;
    final_healing(fixture).await;
    shifted_uptimes(fixture).await;
    unaffected_by_faketime(fixture).await;
    assert!(
        own_vdso() == host,
        "the controller's own code for reading the clock has changed"
    );
    verify_healed(fixture.cluster()).await.unwrap();
    let left = fixture.cluster().stop_all(wait_limit()).await;
    assert!(left.is_empty(), "{left:?}");
    assert!(fixture.cluster().unexpected_exits().is_empty());
}

/// Bounds on how far a node's two clocks are ahead of ours, in nanoseconds.
pub(crate) struct ClockOffsets {
    pub(crate) wall: RangeInclusive<i128>,
    pub(crate) monotonic: RangeInclusive<i128>,
}

impl ClockOffsets {
    pub(crate) async fn look(fixture: &Fixture, node: usize) -> ClockOffsets {
        let cluster = fixture.cluster();
        let begun = Instant::now();
        let mut connection = loop {
            match Connection::open(cluster.control_address(node), cluster.control_source()).await {
                Ok(connection) => break connection,
                Err(error) => assert!(begun.elapsed() < wait_limit(), "node {node}: {error}"),
            }
        };
        let before = ours();
        let answer = connection.ask("time", wait_limit()).await.expect("an answer");
        let after = ours();
        let (wall, monotonic) = answer.split_once(' ').expect("two times");
        let span = |theirs: &str, before: i128, after: i128| {
            let theirs: i128 = theirs.parse().expect("a number");
            theirs - after..=theirs - before
        };
        ClockOffsets {
            wall: span(wall, before.0, after.0),
            monotonic: span(monotonic, before.1, after.1),
        }
    }

    fn width(&self) -> i128 {
        self.monotonic.end() - self.monotonic.start()
    }

    /// Has any of the node's clocks moved against ours since?
    fn has_moved(&self, since: &ClockOffsets) -> bool {
        let apart =
            |a: &RangeInclusive<i128>, b: &RangeInclusive<i128>| a.start() > b.end() || b.start() > a.end();
        apart(&self.wall, &since.wall) || apart(&self.monotonic, &since.monotonic)
    }
}

fn ours() -> (i128, i128) {
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos();
    let monotonic = nix::time::clock_gettime(nix::time::ClockId::CLOCK_MONOTONIC).unwrap();
    let monotonic = i128::from(monotonic.tv_sec()) * 1_000_000_000 + i128::from(monotonic.tv_nsec());
    (i128::try_from(wall).unwrap(), monotonic)
}

/// The tightest of several readings of each node: on a busy machine an answer may take long.
async fn read_all_clocks(fixture: &Fixture) -> Vec<ClockOffsets> {
    let mut watches = Vec::new();
    for node in 0..NODES {
        let mut best = ClockOffsets::look(fixture, node).await;
        for _ in 0..READINGS {
            let next = ClockOffsets::look(fixture, node).await;
            if next.width() < best.width() {
                best = next;
            }
        }
        watches.push(best);
    }
    watches
}

/// Waits until a node's clocks differ from what they were.
async fn wait_until_moved(fixture: &Fixture, node: usize, since: &ClockOffsets) {
    let begun = Instant::now();
    while !ClockOffsets::look(fixture, node).await.has_moved(since) {
        assert!(
            begun.elapsed() < wait_limit(),
            "the clocks of node {node} do not move"
        );
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// By how many seconds a node's time since boot is ahead of ours.
async fn boot_ahead(fixture: &Fixture, node: usize) -> i128 {
    let watch = ClockOffsets::look(fixture, node).await;
    // The wall clock stays.
    assert!(*watch.wall.start() < 10 * SECOND && *watch.wall.end() > -10 * SECOND);
    (watch.monotonic.start() + watch.monotonic.end()) / 2 / SECOND
}

async fn shifted_uptimes(fixture: &Fixture) {
    println!("  shifted uptimes");
    if let Some(why) = fault::find("other-boot").unwrap().impossible() {
        println!("  no time namespaces: {why}");
        return;
    }
    let cluster = fixture.cluster();
    for id in [200, 201] {
        let injected = fixture.inject("other-boot", "n2", id, id).await;
        assert_eq!(injected.outcome, FaultOutcome::Confirmed);
        assert!(boot_ahead(fixture, 1).await.abs() >= 50, "{}", injected.evidence);
        assert!(boot_ahead(fixture, 0).await.abs() < 10);
        assert!(verify_healed(cluster).await.is_err());
        // Any restart keeps this.
        let kill = fixture.inject("kill", "n2", id + 10, 1).await;
        fixture.heal(kill).await;
        assert!(boot_ahead(fixture, 1).await.abs() >= 50);
        // Clock faults and their healing are relative to the shifted clocks.
        let jump = fixture.inject("clock-skew", "n2", id + 20, id).await;
        assert_eq!(jump.outcome, FaultOutcome::Confirmed);
        fixture.heal(jump).await;
        fixture.heal(injected).await;
        assert!(boot_ahead(fixture, 1).await.abs() < 10);
    }
    // The final healing undoes it too.
    drop(fixture.inject("other-boot", "one", 230, 3).await);
    cluster.final_heal().unwrap();
    for node in 0..NODES {
        fixture.wait_until_it_answers(node).await;
    }
    verify_healed(cluster).await.unwrap();
}

/// This process's own vDSO.
fn own_vdso() -> Vec<u8> {
    use std::os::unix::fs::FileExt as _;
    let maps = std::fs::read_to_string("/proc/self/maps").unwrap();
    let line = maps
        .lines()
        .find(|line| line.ends_with("[vdso]"))
        .expect("a vDSO");
    let (begin, end) = line.split(' ').next().unwrap().split_once('-').unwrap();
    let address = |text| u64::from_str_radix(text, 16).unwrap();
    let mut code = vec![0; usize::try_from(address(end) - address(begin)).unwrap()];
    let memory = std::fs::File::open("/proc/self/mem").unwrap();
    memory.read_exact_at(&mut code, address(begin)).unwrap();
    code
}

async fn each_shape(fixture: &Fixture) {
    for (number, name) in ["clock-jump", "clock-skew", "clock-strobe"]
        .into_iter()
        .enumerate()
    {
        for (id, shape) in fault::find(name).unwrap().shapes().iter().enumerate() {
            let id = (number * 100 + id) as u64;
            let before = read_all_clocks(fixture).await;
            let injected = fixture.inject(name, shape.name, id, id + 3).await;
            assert_eq!(injected.outcome, FaultOutcome::Confirmed);
            for (node, before) in before.iter().enumerate() {
                if injected.nodes.contains(&fixture.cluster().name(node).to_owned()) {
                    wait_until_moved(fixture, node, before).await;
                } else {
                    assert!(
                        !ClockOffsets::look(fixture, node).await.has_moved(before),
                        "node {node} is not hit"
                    );
                }
            }
            assert!(verify_healed(fixture.cluster()).await.unwrap_err()[0].contains("clocks"));
            fixture.heal(injected).await;
            for (node, before) in before.iter().enumerate() {
                assert!(
                    !ClockOffsets::look(fixture, node).await.has_moved(before),
                    "node {node} is healed"
                );
            }
            verify_healed(fixture.cluster()).await.unwrap();
        }
    }
}

async fn on_top_of_one_another(fixture: &Fixture) {
    println!("    on top of one another");
    let before = read_all_clocks(fixture).await;
    let jump = fixture.inject("clock-jump", "all", 1, 1).await;
    let skew = fixture.inject("clock-skew", "all", 2, 2).await;
    let strobe = fixture.inject("clock-strobe", "majority", 3, 3).await;
    for injected in [&jump, &skew, &strobe] {
        assert_eq!(injected.outcome, FaultOutcome::Confirmed);
    }
    fixture.heal(skew).await;
    fixture.heal(jump).await;
    assert!(verify_healed(fixture.cluster()).await.is_err(), "some are left");
    fixture.heal(strobe).await;
    verify_healed(fixture.cluster()).await.unwrap();
    for (node, before) in before.iter().enumerate() {
        assert!(!ClockOffsets::look(fixture, node).await.has_moved(before));
    }
}

async fn across_a_restart(fixture: &Fixture) {
    println!("    across a restart");
    let before = read_all_clocks(fixture).await;
    let jump = fixture.inject("clock-jump", "all", 1, 4).await;
    let kill = fixture.inject("kill", "all", 2, 4).await;
    fixture.heal(kill).await;
    for (node, before) in before.iter().enumerate() {
        wait_until_moved(fixture, node, before).await;
    }
    fixture.heal(jump).await;
    verify_healed(fixture.cluster()).await.unwrap();
    // A node that is down when its fault is healed starts without it.
    let jump = fixture.inject("clock-jump", "all", 3, 5).await;
    let kill = fixture.inject("kill", "one", 4, 5).await;
    fixture.heal(jump).await;
    fixture.heal(kill).await;
    verify_healed(fixture.cluster()).await.unwrap();
    for (node, before) in before.iter().enumerate() {
        assert!(!ClockOffsets::look(fixture, node).await.has_moved(before));
    }
    let kill = fixture.inject("kill", "all", 5, 6).await;
    assert_eq!(
        fixture.inject("clock-skew", "one", 6, 6).await.outcome,
        FaultOutcome::Skipped
    );
    fixture.heal(kill).await;
}

async fn while_paused(fixture: &Fixture) {
    println!("    while paused");
    let before = read_all_clocks(fixture).await;
    let pause = fixture.inject("pause", "all", 1, 7).await;
    let jump = fixture.inject("clock-jump", "all", 2, 7).await;
    assert_eq!(jump.outcome, FaultOutcome::Confirmed);
    for node in 0..NODES {
        assert!(!fixture.answers(node).await, "it stays paused");
    }
    fixture.heal(pause).await;
    for (node, before) in before.iter().enumerate() {
        wait_until_moved(fixture, node, before).await;
    }
    let pause = fixture.inject("pause", "all", 3, 8).await;
    fixture.heal(jump).await;
    fixture.heal(pause).await;
    for (node, before) in before.iter().enumerate() {
        assert!(!ClockOffsets::look(fixture, node).await.has_moved(before));
    }
    verify_healed(fixture.cluster()).await.unwrap();
}

/// libfaketime affects only programs that use it. Others must not be reported as hit.
async fn unaffected_by_faketime(fixture: &Fixture) {
    let means = fault::find("clock-jump").unwrap().means().unwrap();
    if !means.contains("libfaketime") {
        return;
    }
    println!("    out of reach");
    let (cluster, node) = (fixture.cluster(), 0);
    let command = Fixture::command(cluster, node);
    let mut args: Vec<String> = ["-c", "unset LD_PRELOAD; exec \"$0\" \"$@\""]
        .map(str::to_owned)
        .into();
    args.push(command.program.display().to_string());
    args.extend(command.args.clone());
    let without = CommandSpec {
        program: "/bin/sh".into(),
        args,
        ..CommandSpec::default()
    };
    // The note that identifies a Go program, in bytes that the kernel ignores.
    let mut content = std::fs::read(&command.program).unwrap();
    content[8..16].copy_from_slice(b"\x04\0\0\0Go\0\0");
    let of_go = CommandSpec {
        program: cluster.folder(node).join("of-go"),
        ..command.clone()
    };
    std::fs::copy(&command.program, &of_go.program).unwrap();
    std::fs::write(&of_go.program, content).unwrap();
    for (spec, outcome, why) in [
        (without, FaultOutcome::Skipped, "has not loaded libfaketime"),
        (of_go, FaultOutcome::Skipped, "is written in Go"),
        (command, FaultOutcome::Confirmed, ""),
    ] {
        cluster.set_command(node, spec);
        let kill = fixture.inject("kill", "n1", 300, 1).await;
        fixture.heal(kill).await;
        fixture.wait_until_it_answers(node).await;
        let jump = fixture.inject("clock-jump", "n1", 301, 1).await;
        assert_eq!(jump.outcome, outcome);
        assert!(jump.evidence.contains(why), "{}", jump.evidence);
        if outcome == FaultOutcome::Confirmed {
            fixture.heal(jump).await;
        }
    }
}

/// As when a schedule is dropped: what was injected is never healed by itself.
async fn final_healing(fixture: &Fixture) {
    let before = read_all_clocks(fixture).await;
    drop(fixture.inject("clock-jump", "all", 1, 9).await);
    let done = fixture.cluster().final_heal().unwrap();
    assert_eq!(done.len(), NODES, "{done:?}");
    assert!(done[0] == "restored the clocks of n1", "{done:?}");
    assert!(fixture.cluster().final_heal().unwrap().is_empty());
    verify_healed(fixture.cluster()).await.unwrap();
    for (node, before) in before.iter().enumerate() {
        assert!(!ClockOffsets::look(fixture, node).await.has_moved(before));
    }
}
