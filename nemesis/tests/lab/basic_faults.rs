//! Partitions, kills and pauses in a sandbox.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use partita_history::FaultOutcome;
use partita_nemesis::fault;
use partita_nemesis::sandbox::{NetworkKind, Sandbox, SearchPath};
use partita_nemesis::schedule::verify_healed;
use partita_nemesis::{Interference, Link, ProcessState};
use partita_skip::wait_limit;

use crate::fixture::{Connection, Fixture, NODES, ping};
use crate::links;
use crate::schedules::{dropped_schedule, panicking_schedule, schedules};

pub(crate) async fn run_scenario(sandbox: &Sandbox, run_dir: &Path) {
    let mut fixture = Fixture::start(sandbox, run_dir).await;
    partitions(&mut fixture).await;
    links::dynamic_partitions(&fixture).await;
    links::refusals(&fixture).await;
    clients(&fixture).await;
    links::slow_consumer(&fixture).await;
    overlapping_cuts(&mut fixture).await;
    foreign_rules(&fixture).await;
    resets_and_delays(&fixture).await;
    kills(&fixture).await;
    pauses(&fixture).await;
    faults_on_top_of_faults(&fixture).await;
    unexpected_exits(&fixture).await;
    schedules(&fixture).await;
    dropped_schedule(&fixture).await;
    panicking_schedule(&fixture).await;
    let left = fixture.cluster().stop_all(wait_limit()).await;
    assert!(left.is_empty(), "{left:?}");
}

/// Stays in the middle of six faults until it is killed.
pub(crate) async fn stay_in_fault(sandbox: &Sandbox, run_dir: &Path) {
    let fixture = Fixture::start(sandbox, run_dir).await;
    let _partition = fixture.inject("partition", "halves", 1, 1).await;
    let _skew = fixture.inject("clock-skew", "all", 4, 4).await;
    let _pause = fixture.inject("pause", "one", 2, 2).await;
    let _kill = fixture.inject("kill", "leader", 3, 3).await;
    let _squeeze = fixture.inject("cpu", "majority", 5, 5).await;
    // Without cgroups it is skipped.
    let _freeze = fixture.inject("freeze", "minority", 6, 6).await;
    println!("in fault");
    std::future::pending::<()>().await;
}

pub(crate) fn cut_links(fixture: &Fixture) -> BTreeSet<Link> {
    fixture.cluster().cut_links()
}

const GRUDGE: &str = "n1>n2+n3;n4<>n5";

pub(crate) async fn partitions(fixture: &mut Fixture) {
    println!("  partitions");
    let mut connections = fixture.open_connections().await;
    let shapes = fault::find("partition").unwrap().shapes();
    let apart = ["clients", "flapping", "until-snapshot"];
    let steady = shapes
        .iter()
        .map(|shape| shape.name)
        .filter(|name| !apart.contains(name));
    for (id, shape) in steady.chain([GRUDGE]).enumerate() {
        let injected = fixture.inject("partition", shape, id as u64, 7 + id as u64).await;
        assert_eq!(injected.outcome, FaultOutcome::Confirmed, "{shape}");
        let cut = cut_links(fixture);
        let names: Vec<String> = cut
            .iter()
            .map(|link| fixture.cluster().link_name(*link))
            .collect();
        assert_eq!(names, injected.links);
        if shape == GRUDGE {
            assert_eq!(names, ["n1>n2", "n1>n3", "n4>n5", "n5>n4"]);
        }
        if shape == "isolate-leader" {
            assert_eq!(
                injected.roles,
                BTreeMap::from([("n3".to_owned(), "leader".to_owned())])
            );
        }
        let said = fixture.send_tokens(&mut connections).await;
        fixture.expect_received(&mut connections, &said, &cut).await;
        fixture.heal(injected).await;
        let begun = Instant::now();
        // The held tokens now arrive, on the same connections.
        fixture
            .expect_received(&mut connections, &said, &BTreeSet::new())
            .await;
        println!(
            "      all that was held is heard {} ms after",
            begun.elapsed().as_millis()
        );
    }
    let skipped = {
        *fixture.stub_observer.leader.lock().unwrap() = None;
        let skipped = fixture.inject("partition", "isolate-leader", 90, 1).await;
        *fixture.stub_observer.leader.lock().unwrap() = Some("n3".into());
        skipped
    };
    assert_eq!((skipped.outcome, skipped.links.len()), (FaultOutcome::Skipped, 0));
    assert!(skipped.heal(&fixture.context).await.is_none());
}

pub(crate) async fn clients(fixture: &Fixture) {
    println!("  clients");
    let cluster = fixture.cluster();
    let mut sessions = Vec::new();
    for node in 0..NODES {
        sessions.push(
            Connection::open(cluster.client_address(node), None)
                .await
                .expect("a client"),
        );
    }
    // Clients must keep sending, or the proxy has nothing to hold.
    let limit = Duration::from_millis(300);
    let mut injecting = std::pin::pin!(fixture.inject("partition", "clients", 91, 2));
    let injected = loop {
        tokio::select! {
            injected = &mut injecting => break injected,
            () = async {
                for connection in &mut sessions {
                    connection.ask("ping", limit).await;
                }
            } => {}
        }
    };
    // Answers that were under way when the cut came must not count: new connections, asked after it.
    for node in 0..NODES {
        let name = cluster.name(node).to_owned();
        let is_cut = injected.nodes.contains(&name);
        let limit = if is_cut {
            Duration::from_secs(2)
        } else {
            wait_limit()
        };
        assert_eq!(
            ping(cluster.client_address(node), None, limit).await,
            !is_cut,
            "{name}"
        );
    }
    for node in 0..NODES {
        // The controller itself is not cut off.
        fixture.assert_answers(node, true).await;
    }
    assert_eq!(injected.outcome, FaultOutcome::Confirmed);
    fixture.heal(injected).await;
}

pub(crate) async fn overlapping_cuts(fixture: &mut Fixture) {
    println!("  overlapping cuts");
    let mut connections = fixture.open_connections().await;
    let cluster = Arc::clone(fixture.cluster());
    let links = |pairs: &[(usize, usize)]| -> BTreeSet<Link> {
        pairs.iter().map(|&(from, to)| Link::between(from, to)).collect()
    };
    let (first, second) = (links(&[(0, 1), (1, 0), (2, 3)]), links(&[(2, 3), (3, 4)]));
    cluster
        .impose(1, Interference::Stall, first.clone())
        .await
        .unwrap();
    cluster
        .impose(2, Interference::Stall, second.clone())
        .await
        .unwrap();
    let said = fixture.send_tokens(&mut connections).await;
    fixture
        .expect_received(&mut connections, &said, &first.union(&second).copied().collect())
        .await;
    assert_eq!(cluster.lift(1).await.unwrap(), first);
    fixture.expect_received(&mut connections, &said, &second).await;
    assert!(verify_healed(&cluster).await.unwrap_err()[0].contains("n3>n4"));
    assert_eq!(cluster.final_heal().unwrap(), ["opened 2 links"]);
    fixture
        .expect_received(&mut connections, &said, &BTreeSet::new())
        .await;
    verify_healed(&cluster).await.unwrap();
}

/// Connections that break, and delays, which only a forwarder can make.
pub(crate) async fn resets_and_delays(fixture: &Fixture) {
    println!("  resets and delays");
    let cluster = fixture.cluster();
    let to_clients = |node| {
        use partita_nemesis::Endpoint::{Clients, Node};
        BTreeSet::from([Link::new(Node(node), Clients), Link::new(Clients, Node(node))])
    };
    let mut connection = Connection::open(cluster.client_address(0), None).await.unwrap();
    assert!(connection.ask("ping", wait_limit()).await.is_some());
    cluster
        .impose(1, Interference::Reset, to_clients(0))
        .await
        .unwrap();
    // A silent link would use up the whole timeout.
    let begun = Instant::now();
    assert_eq!(connection.ask("ping", wait_limit()).await, None);
    if let Ok(mut refused) = Connection::open(cluster.client_address(0), None).await {
        assert_eq!(refused.ask("ping", wait_limit()).await, None);
    }
    assert!(
        begun.elapsed() < wait_limit(),
        "broken, not silent: {:?}",
        begun.elapsed()
    );
    cluster.lift(1).await.unwrap();
    let delay = Interference::delay(Duration::from_millis(60));
    let delayed = cluster.impose(2, delay, to_clients(1)).await;
    if cluster.kind() == NetworkKind::Netns {
        assert!(
            delayed
                .unwrap_err()
                .to_string()
                .contains("the network switch can")
        );
    } else {
        let mut connection = Connection::open(cluster.client_address(1), None).await.unwrap();
        let begun = Instant::now();
        connection.ask("ping", wait_limit()).await.unwrap();
        let elapsed = begun.elapsed();
        assert!(
            elapsed >= Duration::from_millis(120),
            "60 ms each way: {elapsed:?}"
        );
    }
    cluster.lift(2).await.unwrap();
}

async fn kills(fixture: &Fixture) {
    println!("  kills");
    let cluster = fixture.cluster();
    for shape in fault::find("kill").unwrap().shapes() {
        let before: Vec<_> = (0..NODES)
            .map(|node| cluster.status(node).pid().unwrap())
            .collect();
        let injected = fixture.inject("kill", shape.name, 100, 5).await;
        assert_eq!(injected.outcome, FaultOutcome::Confirmed);
        for (node, pid) in before.iter().enumerate() {
            let hit = injected.nodes.contains(&cluster.name(node).to_owned());
            assert_eq!(Path::new(&format!("/proc/{pid}")).exists(), !hit);
            fixture.assert_answers(node, !hit).await;
            assert_eq!(matches!(cluster.status(node), ProcessState::Killed(_)), hit);
        }
        let (count, hit) = (injected.nodes.len(), injected.nodes.clone());
        assert_eq!(
            count,
            match shape.name {
                "one" | "leader" => 1,
                "minority" => 2,
                "majority" => 3,
                // The last but one hit the followers.
                "followers" | "again" => 4,
                _ => 5,
            }
        );
        fixture.heal(injected).await;
        for (node, pid) in before.iter().enumerate() {
            assert_eq!(
                cluster.status(node).pid() != Some(*pid),
                hit.contains(&cluster.name(node).to_owned())
            );
            fixture.assert_answers(node, true).await;
        }
    }
    assert!(cluster.unexpected_exits().is_empty());
    verify_healed(cluster).await.unwrap();
}

async fn pauses(fixture: &Fixture) {
    println!("  pauses");
    let cluster = fixture.cluster();
    for shape in fault::find("pause").unwrap().shapes() {
        let injected = fixture.inject("pause", shape.name, 200, 6).await;
        assert_eq!(injected.outcome, FaultOutcome::Confirmed);
        for node in 0..NODES {
            let hit = injected.nodes.contains(&cluster.name(node).to_owned());
            fixture.assert_answers(node, !hit).await;
            assert_eq!(matches!(cluster.status(node), ProcessState::Paused { .. }), hit);
        }
        assert!(verify_healed(cluster).await.is_err());
        fixture.heal(injected).await;
        for node in 0..NODES {
            fixture.assert_answers(node, true).await;
        }
    }
    verify_healed(cluster).await.unwrap();
}

async fn faults_on_top_of_faults(fixture: &Fixture) {
    println!("  faults on top of faults");
    let cluster = fixture.cluster();
    let pause = fixture.inject("pause", "all", 301, 1).await;
    let kill = fixture.inject("kill", "leader", 302, 1).await;
    assert_eq!(
        (pause.outcome, kill.outcome),
        (FaultOutcome::Confirmed, FaultOutcome::Confirmed)
    );
    fixture.heal(pause).await;
    assert_eq!(cluster.status(2).pid(), None, "a pause does not heal a kill");
    fixture.heal(kill).await;

    let kill = fixture.inject("kill", "all", 303, 1).await;
    let nothing = fixture.inject("pause", "one", 304, 1).await;
    assert_eq!(nothing.outcome, FaultOutcome::Skipped);
    let nothing = fixture.inject("kill", "one", 305, 1).await;
    assert_eq!(nothing.outcome, FaultOutcome::Skipped);
    assert!(cluster.restart(0).unwrap().is_some());
    fixture.heal(kill).await;
    verify_healed(cluster).await.unwrap();
}

async fn unexpected_exits(fixture: &Fixture) {
    println!("  unexpected exits");
    let cluster = fixture.cluster();
    let pid = cluster.status(1).pid().unwrap();
    nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), nix::sys::signal::Signal::SIGTERM).unwrap();
    assert!(cluster.wait_for_exit(1, pid, wait_limit()).await.is_some());
    let exits = cluster.unexpected_exits();
    assert_eq!(
        (exits.len(), exits[0].node.as_str(), exits[0].exit.signal()),
        (1, "n2", Some(15))
    );
    assert!(verify_healed(cluster).await.unwrap_err()[0].contains("n2 does not run"));
    let healed = cluster.final_heal().unwrap();
    assert!(
        healed.len() == 1 && healed[0].starts_with("restarted n2"),
        "{healed:?}"
    );
    fixture.wait_until_it_answers(1).await;
    // It was appended to at each start.
    assert!(
        cluster.log_tail(1, 100).lines().count() > 1,
        "{}",
        cluster.log_tail(1, 100)
    );
    verify_healed(cluster).await.unwrap();
}

/// A rule that is not ours is found by the probe, and gone with the next healing if it is in our chain.
async fn foreign_rules(fixture: &Fixture) {
    let cluster = fixture.cluster();
    let search = SearchPath::from_environment();
    if cluster.kind() != NetworkKind::Netns {
        return;
    }
    println!("  rules of others");
    let iptables = search
        .find("iptables-legacy")
        .or_else(|| search.find("iptables"))
        .unwrap();
    let namespace = format!("--net=/proc/{}/ns/net", cluster.status(0).pid().unwrap());
    let done = std::process::Command::new("nsenter")
        .args([
            &namespace,
            iptables.to_str().unwrap(),
            "-A",
            "PARTITA",
            "-s",
            "10.77.0.2",
            "-j",
            "DROP",
        ])
        .env("XTABLES_LOCKFILE", "/dev/null")
        .status();
    assert!(done.unwrap().success());
    assert_eq!(
        verify_healed(cluster).await.unwrap_err(),
        ["29 of 30 links carried probe datagrams"]
    );
    assert!(cluster.final_heal().unwrap().is_empty());
    verify_healed(cluster).await.unwrap();
}

/// As on a kernel before 6.15: without a bound on TCP's back-off, connections are reset when a link is healed.
pub(crate) async fn old_kernel(sandbox: &Sandbox, run_dir: &Path) {
    use nix::mount::{MsFlags, mount};
    let none = None::<&str>;
    // Only this sandbox sees that.
    mount(
        Some("none"),
        "/proc/sys/net/ipv4",
        Some("tmpfs"),
        MsFlags::empty(),
        none,
    )
    .unwrap();
    let fixture = Fixture::start(sandbox, run_dir).await;
    let cluster = fixture.cluster();
    assert!(cluster.facts()["recovery of tcp"].contains("reset"));
    let mut connection = Connection::open(cluster.control_address(0), cluster.control_source())
        .await
        .unwrap();
    let limit = wait_limit();
    let number = connection
        .ask(&format!("open {}", cluster.peer_address(1)), limit)
        .await
        .unwrap();
    let other = connection
        .ask(&format!("open {}", cluster.peer_address(2)), limit)
        .await
        .unwrap();
    let cut = BTreeSet::from([Link::between(0, 1), Link::between(1, 0)]);
    cluster.impose(1, Interference::Stall, cut).await.unwrap();
    assert_eq!(
        connection
            .ask(&format!("say {number} lost"), limit)
            .await
            .unwrap(),
        "said"
    );
    tokio::time::sleep(Duration::from_secs(2)).await;
    cluster.lift(1).await.unwrap();
    let answer = connection
        .ask(&format!("say {number} again"), limit)
        .await
        .unwrap();
    println!("    over the healed link: {answer}");
    assert!(answer.starts_with("error"));
    assert_eq!(
        connection.ask(&format!("say {other} on"), limit).await.unwrap(),
        "said"
    );
    let reopened = connection
        .ask(&format!("open {}", cluster.peer_address(1)), limit)
        .await
        .unwrap();
    assert!(reopened.parse::<usize>().is_ok(), "{reopened}");
}
