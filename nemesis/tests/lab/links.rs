//! Faults of links, as the nodes see them.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use partita_history::FaultOutcome;
use partita_nemesis::fault::{self, Injected, Status};
use partita_nemesis::sandbox::{NetworkKind, Sandbox};
use partita_nemesis::schedule::verify_healed;
use partita_nemesis::{Interference, Link};
use partita_skip::wait_limit;

use crate::basic_faults;
use crate::fixture::{Connection, Fixture, NODES, ping};

const TRAFFIC: [&str; 7] = ["delay", "loss", "duplicate", "reorder", "corrupt", "rate", "hold"];

/// All faults that degrade links.
pub(crate) async fn degrade(sandbox: &Sandbox, run_dir: &Path) {
    let mut fixture = Fixture::start(sandbox, run_dir).await;
    for (id, name) in (1_000..).step_by(10).zip(TRAFFIC) {
        let fault = fault::find(name).unwrap();
        if !fault.facts().networks.contains(&fixture.cluster().kind()) {
            let refused = fixture.inject(name, "one", id, id).await;
            assert_eq!(refused.outcome, FaultOutcome::Skipped);
            assert!(
                refused.evidence.contains("it needs the network switch"),
                "{}",
                refused.evidence
            );
            continue;
        }
        for (id, shape) in (id..).zip(fault.shapes()) {
            if fixture.cluster().kind() == NetworkKind::Proxy {
                degrade_streams(&mut fixture, name, shape.name, id).await;
            } else {
                degrade_packets(&mut fixture, name, shape.name, id).await;
            }
        }
    }
    if fixture.cluster().kind() == NetworkKind::Switch {
        all_at_once(&fixture).await;
        fast_path(&fixture).await;
    }
    end(&fixture).await;
}

/// All faults that cut links.
pub(crate) async fn cut(sandbox: &Sandbox, run_dir: &Path) {
    let mut fixture = Fixture::start(sandbox, run_dir).await;
    basic_faults::partitions(&mut fixture).await;
    dynamic_partitions(&fixture).await;
    refusals(&fixture).await;
    basic_faults::clients(&fixture).await;
    slow_consumer(&fixture).await;
    basic_faults::overlapping_cuts(&mut fixture).await;
    basic_faults::resets_and_delays(&fixture).await;
    end(&fixture).await;
}

/// A client of the leader waits for an answer until the healing, and the controller's own questions don't.
pub(crate) async fn slow_consumer(fixture: &Fixture) {
    if fixture.cluster().kind() == NetworkKind::Proxy {
        let refused = fixture.inject("slow-consumer", "all", 92, 1).await;
        assert!(refused.evidence.contains("it needs the network netns or switch"));
        return;
    }
    let (answers, mut own) = (Arc::new(AtomicU64::new(0)), control(fixture, 2).await);
    let mut client = Connection::open(fixture.cluster().client_address(2), None)
        .await
        .unwrap();
    let counted = Arc::clone(&answers);
    // In a task of its own, the client goes on while the fault looks through the processes of the machine.
    let mut load = tokio::spawn(async move {
        loop {
            assert_eq!(client.ask("ping", wait_limit()).await.as_deref(), Some("pong"));
            counted.fetch_add(1, Relaxed);
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    });
    let fault = async {
        let injected = fixture.inject("slow-consumer", "all", 92, 1).await;
        assert_eq!(
            (injected.outcome, &injected.nodes),
            (FaultOutcome::Confirmed, &vec!["n3".into()]),
            "{}",
            injected.evidence
        );
        let before = answers.load(Relaxed);
        assert_eq!(own.ask("ping", wait_limit()).await.as_deref(), Some("pong"));
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert_eq!(answers.load(Relaxed), before);
        fixture.heal(injected).await;
        while answers.load(Relaxed) == before {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        ended = &mut load => panic!("the client has ended: {ended:?}"),
        () = fault => load.abort(),
    }
}

pub(crate) async fn end(fixture: &Fixture) {
    verify_healed(fixture.cluster()).await.unwrap();
    let left = fixture.cluster().stop_all(wait_limit()).await;
    assert!(left.is_empty(), "{left:?}");
    assert!(fixture.cluster().unexpected_exits().is_empty());
}

/// With `--tcp default` nothing is set.
pub(crate) async fn tcp_default(sandbox: &Sandbox, run_dir: &Path) {
    let fixture = Fixture::start(sandbox, run_dir).await;
    let cluster = fixture.cluster();
    assert!(cluster.facts()["recovery of tcp"].contains("by default"));
    let namespace = format!("--net=/proc/{}/ns/net", cluster.status(0).pid().unwrap());
    let retries = std::process::Command::new("nsenter")
        .args([&namespace, "cat", "/proc/sys/net/ipv4/tcp_retries2"])
        .output()
        .unwrap();
    assert_eq!(String::from_utf8_lossy(&retries.stdout).trim(), "15");
}

/// What came back of the datagrams that one node sent to another and back.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Echo {
    pub(crate) sent: u64,
    pub(crate) back: u64,
    pub(crate) twice: u64,
    overtaken: u64,
    pub(crate) least_us: u64,
    pub(crate) most_us: u64,
}

async fn control(fixture: &Fixture, node: usize) -> Connection {
    let cluster = fixture.cluster();
    let address = cluster.control_address(node);
    Connection::open(address, cluster.control_source())
        .await
        .expect("the controller's own way is never cut")
}

pub(crate) async fn echo(fixture: &Fixture, from: usize, to: usize, length: usize) -> Echo {
    echo_awaiting(0, fixture, from, to, length).await
}

/// The number of datagrams in an echo.
const COUNT: u64 = 60;

/// An echo from n1 to n2 that waits for every datagram, so that a late one does not count as lost.
pub(crate) async fn lossless_echo(fixture: &Fixture) -> Echo {
    echo_awaiting(COUNT, fixture, 0, 1, 64).await
}

async fn echo_awaiting(awaited: u64, fixture: &Fixture, from: usize, to: usize, length: usize) -> Echo {
    let question = format!(
        "echo {} {COUNT} {length} {awaited}",
        fixture.cluster().peer_address(to)
    );
    let answer = control(fixture, from).await.ask(&question, wait_limit()).await;
    let answer = answer.expect("an answer");
    let numbers: Vec<u64> = answer
        .split(' ')
        .map(|number| number.parse().expect(&answer))
        .collect();
    let [back, twice, overtaken, least_us, most_us] = numbers[..] else {
        panic!("{answer}")
    };
    Echo {
        sent: COUNT,
        back,
        twice,
        overtaken,
        least_us,
        most_us,
    }
}

impl Echo {
    /// Whether it shows what the fault does. Delays of links begin at 5 ms.
    fn shows(self, fault: &str) -> bool {
        match fault {
            "delay" => self.back > 0 && self.least_us >= 5_000,
            "loss" | "corrupt" => self.back < self.sent,
            "duplicate" => self.twice > 0,
            "reorder" => self.overtaken > 0,
            "rate" => self.back < self.sent || self.most_us > 10_000,
            _ => self.back == 0,
        }
    }

    fn is_clear(self) -> bool {
        (self.back, self.twice, self.overtaken) == (self.sent, 0, 0)
    }
}

/// Repeats an echo until the nodes see the effect. Chance decides which packets are hit.
pub(crate) async fn eventually_seen(
    fixture: &Fixture,
    from: usize,
    to: usize,
    length: usize,
    seen: impl Fn(Echo) -> bool,
) {
    let begun = Instant::now();
    loop {
        let echo = echo(fixture, from, to, length).await;
        if seen(echo) {
            return println!("      as the nodes see it: {echo:?}");
        }
        assert!(begun.elapsed() < wait_limit(), "{echo:?}");
    }
}

/// The first link among nodes that was hit.
fn first_link(fixture: &Fixture, injected: &Injected) -> Option<(usize, usize)> {
    injected.links.iter().find_map(|link| {
        let (from, to) = link.split_once('>')?;
        Some((fixture.cluster().find(from)?, fixture.cluster().find(to)?))
    })
}

/// Packets with a wrong IP header that a node's kernel has dropped.
fn wrong_checksums(fixture: &Fixture, node: usize) -> u64 {
    let pid = fixture.cluster().status(node).pid().unwrap();
    let table = std::fs::read_to_string(format!("/proc/{pid}/net/netstat")).expect("counters");
    let mut rows = table.lines().filter_map(|line| line.strip_prefix("IpExt: "));
    let (names, counts) = (rows.next().unwrap(), rows.next().unwrap());
    let of_checksums = names
        .split(' ')
        .zip(counts.split(' '))
        .find(|(name, _)| *name == "InCsumErrors");
    of_checksums.unwrap().1.parse().unwrap()
}

async fn degrade_packets(fixture: &mut Fixture, name: &str, shape: &str, id: u64) {
    let mut connections = fixture.open_connections().await;
    let length = if name == "rate" { 1_400 } else { 64 };
    let checksums: Vec<u64> = (0..NODES).map(|node| wrong_checksums(fixture, node)).collect();
    let injected = fixture.inject(name, shape, id, id).await;
    assert_eq!(injected.outcome, FaultOutcome::Confirmed, "{name} {shape}");
    let link = first_link(fixture, &injected);
    let said = fixture.send_tokens(&mut connections).await;
    if let Some((from, to)) = link {
        eventually_seen(fixture, from, to, length, |echo| echo.shows(name)).await;
        if name == "corrupt" {
            assert!(
                wrong_checksums(fixture, to) > checksums[to],
                "the kernel of {to} has found nothing wrong"
            );
        }
    }
    if name == "hold" {
        let held = basic_faults::cut_links(fixture);
        fixture.expect_received(&mut connections, &said, &held).await;
    }
    fixture.heal(injected).await;
    // Nothing that TCP carries is lost for good, whatever was done to packets.
    fixture
        .expect_received(&mut connections, &said, &BTreeSet::new())
        .await;
    if let Some((from, to)) = link {
        eventually_seen(fixture, from, to, length, Echo::is_clear).await;
    }
}

/// The forwarder's links carry streams only: clients see how long answers take, or that they don't come.
async fn degrade_streams(fixture: &mut Fixture, name: &str, shape: &str, id: u64) {
    let mut connections = fixture.open_connections().await;
    let cluster = fixture.cluster().clone();
    let mut sessions = Vec::new();
    for node in 0..NODES {
        sessions.push(
            Connection::open(cluster.client_address(node), None)
                .await
                .expect("a client"),
        );
    }
    let injected = {
        let mut injecting = std::pin::pin!(fixture.inject(name, shape, id, id));
        loop {
            tokio::select! {
                injected = &mut injecting => break injected,
                () = async {
                    for connection in &mut sessions {
                        connection.ask(&"ping".repeat(200), Duration::from_millis(300)).await;
                    }
                } => {}
            }
        }
    };
    assert_eq!(injected.outcome, FaultOutcome::Confirmed, "{name} {shape}");
    if shape == "all-clients" {
        let begun = Instant::now();
        let is_held = name == "hold";
        let limit = if is_held {
            Duration::from_secs(2)
        } else {
            wait_limit()
        };
        assert_eq!(
            ping(cluster.client_address(0), None, limit).await,
            !is_held,
            "{name}"
        );
        let took = begun.elapsed();
        assert!(
            name != "delay" || took >= Duration::from_millis(10),
            "5 ms there, 5 ms back: {took:?}"
        );
    }
    let said = fixture.send_tokens(&mut connections).await;
    if name == "hold" {
        let held = basic_faults::cut_links(fixture);
        fixture.expect_received(&mut connections, &said, &held).await;
    }
    fixture.heal(injected).await;
    fixture
        .expect_received(&mut connections, &said, &BTreeSet::new())
        .await;
}

/// Several faults on one link apply together, and are healed separately.
async fn all_at_once(fixture: &Fixture) {
    println!("  all at once");
    let mut injected = Vec::new();
    for (id, name) in (2_000..).zip(TRAFFIC.into_iter().filter(|name| *name != "hold")) {
        injected.push((name, fixture.inject(name, "n1<>n2", id, id).await));
    }
    for (name, injected) in &injected {
        assert_eq!(injected.outcome, FaultOutcome::Confirmed, "{name}");
    }
    eventually_seen(fixture, 0, 1, 64, |echo| {
        ["delay", "loss", "duplicate"].iter().all(|name| echo.shows(name))
    })
    .await;
    eventually_seen(fixture, 0, 2, 64, Echo::is_clear).await;
    while let Some((name, last)) = injected.pop() {
        fixture.heal(last).await;
        if name == "loss" {
            eventually_seen(fixture, 0, 1, 64, |echo| {
                echo.shows("delay") && echo.back == echo.sent
            })
            .await;
        }
    }
    eventually_seen(fixture, 0, 1, 64, Echo::is_clear).await;
}

/// How often the switch's thread has waited for something.
fn waits_of_the_switch() -> u64 {
    let tasks = std::fs::read_dir("/proc/self/task")
        .unwrap()
        .map(|task| task.unwrap().path());
    let read = |task: &Path, what: &str| std::fs::read_to_string(task.join(what)).unwrap_or_default();
    let threads: Vec<String> = tasks
        .filter(|task| read(task, "comm").trim() == "switch")
        .map(|task| read(&task, "status"))
        .collect();
    let [status] = &threads[..] else {
        panic!("one switch: {threads:?}")
    };
    let waits = status
        .lines()
        .find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))
        .unwrap();
    waits.trim().parse().unwrap()
}

/// The switch's thread works only for links with a fault. While a link moves between it and the kernel, no packet is lost or
/// duplicated.
async fn fast_path(fixture: &Fixture) {
    println!("  left to the kernel");
    assert!(fixture.cluster().facts()["switch"].contains("links without a fault are left to the kernel"));
    let waits = async || {
        let before = waits_of_the_switch();
        let echo = echo(fixture, 0, 1, 64).await;
        let waits = waits_of_the_switch() - before;
        println!(
            "      {waits} waits for {} datagrams, {} came back",
            echo.sent, echo.back
        );
        (waits, echo.sent + echo.back)
    };
    let (idle, datagrams) = waits().await;
    // It still gets ARP requests.
    assert!(idle < datagrams / 4, "{idle} waits");
    let delay = fixture.inject("delay", "n1>n2", 2_100, 1).await;
    // It wakes when a datagram arrives and when it is due, but not for the reply. On a busy machine one wake-up may serve several.
    let begun = Instant::now();
    while let (wakeups, datagrams) = waits().await
        && wakeups <= datagrams / 2
    {
        assert!(begun.elapsed() < wait_limit(), "{wakeups} waits");
    }
    let healed = delay.heal(&fixture.context).await.expect("something to heal");
    assert!(
        healed.evidence.ends_with("the kernel serves them again"),
        "{}",
        healed.evidence
    );
    let (idle, datagrams) = waits().await;
    assert!(idle < datagrams / 4, "{idle} waits");

    let link = BTreeSet::from([Link::between(0, 1)]);
    let cluster = fixture.cluster();
    let mut changes = 0;
    while changes < 2 {
        let mut crossing = std::pin::pin!(lossless_echo(fixture));
        let echo = loop {
            let change = async {
                cluster
                    .impose(2_200, Interference::Hold, link.clone())
                    .await
                    .unwrap();
                tokio::time::sleep(Duration::from_millis(8)).await;
                cluster.lift(2_200).await.unwrap();
                tokio::time::sleep(Duration::from_millis(8)).await;
            };
            tokio::select! {
                echo = &mut crossing => break echo,
                () = change => changes += 1,
            }
        };
        cluster.lift(2_200).await.unwrap();
        println!("      across {changes} moves to the kernel and back: {echo:?}");
        assert_eq!((echo.back, echo.twice), (echo.sent, 0), "{echo:?}");
    }
}

/// Partitions that flap, or last until a snapshot.
pub(crate) async fn dynamic_partitions(fixture: &Fixture) {
    println!("  partitions that flap, or last until a snapshot");
    let flapping = fixture.inject("partition", "flapping", 3_000, 1).await;
    assert_eq!(flapping.outcome, FaultOutcome::Confirmed);
    let begun = Instant::now();
    let mut changes = 0;
    let mut was_cut = true;
    while changes < 4 {
        let is_cut = !fixture.cluster().cut_links().is_empty();
        changes += u32::from(is_cut != was_cut);
        was_cut = is_cut;
        assert!(begun.elapsed() < wait_limit(), "{changes} changes");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    fixture.heal(flapping).await;
    assert!(fixture.cluster().cut_links().is_empty());

    let status_at = |applied, snapshot| {
        Some(Status {
            leader: Some("n3".into()),
            term: 1,
            applied,
            snapshot_index: Some(snapshot),
            ..Status::default()
        })
    };
    *fixture.stub_observer.statuses.lock().unwrap() = vec![status_at(10, 5); NODES];
    let lagging = fixture.inject("partition", "until-snapshot", 3_001, 1).await;
    assert_eq!(lagging.outcome, FaultOutcome::Confirmed);
    let behind = fixture.cluster().find(&lagging.nodes[0]).unwrap();
    let mut healing = std::pin::pin!(lagging.heal(&fixture.context));
    // The cut lasts while the leader writes.
    for snapshot in [5, 90] {
        let early = tokio::time::timeout(Duration::from_millis(300), &mut healing).await;
        assert!(early.is_err(), "after {snapshot}");
        let mut statuses = fixture.stub_observer.statuses.lock().unwrap();
        *statuses = vec![status_at(snapshot + 100, snapshot + 85); NODES];
        statuses[behind] = status_at(10, 5);
    }
    // A node that has caught up need not have got a snapshot.
    fixture.stub_observer.statuses.lock().unwrap()[behind] = status_at(190, 175);
    let healed = healing.await.unwrap();
    println!("      healed: {}", healed.evidence);
    assert_eq!(healed.outcome, FaultOutcome::Confirmed);
    assert!(
        healed
            .evidence
            .contains("does not tell whether it installed a snapshot")
    );
    *fixture.stub_observer.statuses.lock().unwrap() = vec![None; NODES];
}

/// A rejected connection fails at once, unlike one over a cut link.
pub(crate) async fn refusals(fixture: &Fixture) {
    println!("  refusals");
    let shapes = ["isolate-leader", "halves", "one-way-out", "n1>n2+n3"];
    for (id, shape) in (3_100..).zip(shapes) {
        let injected = fixture.inject("reject", shape, id, id).await;
        assert_eq!(injected.outcome, FaultOutcome::Confirmed, "{shape}");
        let (from, to) = first_link(fixture, &injected).unwrap();
        let question = format!("open {}", fixture.cluster().peer_address(to));
        let mut connection = control(fixture, from).await;
        // The proxy accepts a connection before it resets it.
        if fixture.cluster().kind() != NetworkKind::Proxy {
            let answer = connection.ask(&question, wait_limit()).await.unwrap();
            assert!(answer.contains("refused"), "{shape}: {answer}");
        }
        fixture.heal(injected).await;
        let answer = connection.ask(&question, wait_limit()).await.unwrap();
        assert!(answer.parse::<usize>().is_ok(), "{shape}: {answer}");
    }
}
