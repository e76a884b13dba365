//! Five nodes, with a check of their connectivity that is independent of the probes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use partita_generator::faults::PlannedFault;
use partita_generator::settings::Value;
use partita_history::FaultOutcome;
use partita_nemesis::disk;
use partita_nemesis::fault::{self, BoxFuture, ClusterObserver, Context, Injected, Status};
use partita_nemesis::sandbox::Sandbox;
use partita_nemesis::{Cluster, CommandSpec, Endpoint, Link, PortRole};
use partita_skip::wait_limit;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpSocket, TcpStream};

/// A line-based connection to a node's client port.
pub(crate) struct Connection(BufReader<TcpStream>);

impl Connection {
    pub(crate) async fn open(address: SocketAddr, source: Option<IpAddr>) -> std::io::Result<Connection> {
        let socket = TcpSocket::new_v4()?;
        if let Some(source) = source {
            socket.bind((source, 0).into())?;
        }
        Ok(Connection(BufReader::new(socket.connect(address).await?)))
    }

    pub(crate) async fn ask(&mut self, question: &str, limit: Duration) -> Option<String> {
        let asked = async {
            self.0.write_all(format!("{question}\n").as_bytes()).await.ok()?;
            let mut answer = String::new();
            self.0.read_line(&mut answer).await.ok()?;
            (!answer.is_empty()).then(|| answer.trim().to_owned())
        };
        tokio::time::timeout(limit, asked).await.ok()?
    }
}

/// Whether a node answers on a new connection within this time.
pub(crate) async fn ping(address: SocketAddr, source: Option<IpAddr>, limit: Duration) -> bool {
    let answer = async {
        Connection::open(address, source)
            .await
            .ok()?
            .ask("ping", limit)
            .await
    };
    matches!(tokio::time::timeout(limit, answer).await, Ok(Some(_)))
}

/// Reports the leader that the test has set, and pings nodes.
pub(crate) struct StubObserver {
    pub(crate) leader: Mutex<Option<String>>,
    /// The status of each node, if the test has set one.
    pub(crate) statuses: Mutex<Vec<Option<Status>>>,
    addresses: BTreeMap<String, SocketAddr>,
    source: Option<IpAddr>,
}

impl ClusterObserver for StubObserver {
    fn roles(&self) -> BoxFuture<'_, BTreeMap<String, String>> {
        let leader = self.leader.lock().unwrap().clone();
        let role = |node: &String| {
            if Some(node) == leader.as_ref() {
                "leader"
            } else {
                "follower"
            }
        };
        let roles = self
            .addresses
            .keys()
            .map(|node| (node.clone(), role(node).to_owned()))
            .collect();
        Box::pin(async { roles })
    }

    fn answers<'a>(&'a self, node: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(ping(
            self.addresses[node],
            self.source,
            Duration::from_millis(300),
        ))
    }

    fn look(&self) -> BoxFuture<'_, Vec<Option<Status>>> {
        let statuses = self.statuses.lock().unwrap().clone();
        Box::pin(async { statuses })
    }
}

pub(crate) struct Fixture {
    pub(crate) context: Context,
    pub(crate) stub_observer: Arc<StubObserver>,
    tokens: u64,
}

pub(crate) const NODES: usize = 5;

impl Fixture {
    /// Builds the network and starts five nodes, and waits until they answer.
    pub(crate) async fn start(sandbox: &Sandbox, run_dir: &Path) -> Fixture {
        Fixture::start_with(sandbox, run_dir, |_| {}).await
    }

    /// Starts the nodes on disks that can be made to fail.
    pub(crate) async fn start_on_disks(sandbox: &Sandbox, run_dir: &Path) -> Fixture {
        let mount = |cluster: &Cluster| {
            let reach = cluster.mount_disks(disk::Options::default()).expect("disks");
            println!("    disks fail by {}", reach.means());
        };
        Fixture::start_with(sandbox, run_dir, mount).await
    }

    /// Starts the nodes with clocks that can be changed.
    pub(crate) async fn start_with_clocks(sandbox: &Sandbox, run_dir: &Path) -> Fixture {
        let prepare = |cluster: &Cluster| {
            if let Some(means) = cluster.prepare_clocks().expect("clocks") {
                println!("    clocks are changed by {means}");
            }
        };
        Fixture::start_with(sandbox, run_dir, prepare).await
    }

    async fn start_with(sandbox: &Sandbox, run_dir: &Path, prepare: impl FnOnce(&Cluster)) -> Fixture {
        let names: Vec<String> = (1..=NODES).map(|i| format!("n{i}")).collect();
        let begun = Instant::now();
        let cluster = Cluster::start_network(sandbox, &names, run_dir)
            .await
            .expect("a network");
        println!(
            "    {} built in {} ms",
            sandbox.kind(),
            begun.elapsed().as_millis()
        );
        for (key, value) in cluster.facts() {
            println!("    {key}: {value}");
        }
        prepare(&cluster);
        for node in 0..NODES {
            cluster
                .start(node, Fixture::command(&cluster, node))
                .expect("a node")
                .expect("it did not run yet");
        }
        let addresses = (0..NODES)
            .map(|node| (names[node].clone(), cluster.control_address(node)))
            .collect();
        let source = cluster.control_source();
        let stub_observer = Arc::new(StubObserver {
            leader: Mutex::new(Some("n3".into())),
            statuses: Mutex::new(vec![None; NODES]),
            addresses,
            source,
        });
        let observer: Arc<dyn ClusterObserver> = Arc::clone(&stub_observer) as _;
        let fixture = Fixture {
            context: Context {
                cluster,
                observer,
                operator: None,
            },
            stub_observer,
            tokens: 0,
        };
        for node in 0..NODES {
            fixture.wait_until_it_answers(node).await;
        }
        fixture
    }

    pub(crate) fn command(cluster: &Cluster, node: usize) -> CommandSpec {
        let mut args = vec!["node".to_owned()];
        args.extend([PortRole::Peer, PortRole::Client].map(|role| cluster.listen(node, role).to_string()));
        let peers = (0..NODES).filter(|&peer| peer != node);
        args.extend(peers.map(|peer| cluster.peer_address(peer).to_string()));
        CommandSpec {
            program: std::env::current_exe().unwrap(),
            args,
            ..CommandSpec::default()
        }
    }

    pub(crate) fn cluster(&self) -> &Arc<Cluster> {
        &self.context.cluster
    }

    pub(crate) async fn answers(&self, node: usize) -> bool {
        self.context.observer.answers(self.cluster().name(node)).await
    }

    /// Pings a node once. Only an answer that must come is waited for at length.
    pub(crate) async fn assert_answers(&self, node: usize, expected: bool) {
        let cluster = self.cluster();
        let limit = if expected {
            wait_limit()
        } else {
            Duration::from_millis(300)
        };
        let answers = ping(cluster.control_address(node), cluster.control_source(), limit).await;
        assert_eq!(answers, expected, "{}", cluster.name(node));
    }

    pub(crate) async fn wait_until_it_answers(&self, node: usize) {
        let begun = Instant::now();
        while !self.answers(node).await {
            assert!(
                begun.elapsed() < wait_limit(),
                "node {node}: {}",
                self.cluster().log_tail(node, 5)
            );
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    pub(crate) async fn inject(&self, name: &str, shape: &str, id: u64, seed: u64) -> Injected {
        self.inject_with(name, shape, id, seed, &[]).await
    }

    /// Injects a fault with these settings.
    pub(crate) async fn inject_with(
        &self,
        name: &str,
        shape: &str,
        id: u64,
        seed: u64,
        settings: &[(&str, Value)],
    ) -> Injected {
        let fault = fault::find(name).expect("a known fault");
        let planned = PlannedFault {
            id,
            at_ms: 0,
            for_ms: 0,
            fault: name.into(),
            shape: shape.into(),
            required: false,
            when: None,
            seed,
            settings: settings.iter().cloned().collect(),
        };
        assert_eq!(fault::check(fault, &planned.settings), Ok(()));
        let injected = fault.inject(&self.context, &planned).await;
        println!(
            "    {name} {shape}: {:?}: {}: {}",
            injected.outcome, injected.what, injected.evidence
        );
        injected
    }

    /// Heals, and asserts that this took effect.
    pub(crate) async fn heal(&self, injected: Injected) {
        let healed = injected.heal(&self.context).await.expect("something to heal");
        println!("      healed: {:?}: {}", healed.outcome, healed.evidence);
        assert_eq!(healed.outcome, FaultOutcome::Confirmed);
    }

    /// Opens a connection from every node to every other, to be used across faults.
    pub(crate) async fn open_connections(&self) -> Connections {
        let mut sessions = BTreeMap::new();
        let mut numbers = BTreeMap::new();
        for from in 0..NODES {
            let cluster = self.cluster();
            let address = cluster.control_address(from);
            let mut connection = Connection::open(address, cluster.control_source())
                .await
                .expect("a connection");
            for to in (0..NODES).filter(|&to| to != from) {
                let question = format!("open {}", cluster.peer_address(to));
                let number = connection.ask(&question, wait_limit()).await.expect("an answer");
                assert!(number.parse::<usize>().is_ok(), "{from} to {to}: {number}");
                numbers.insert((from, to), number);
            }
            sessions.insert(from, connection);
        }
        Connections { sessions, numbers }
    }

    /// Sends a unique token over each existing connection.
    pub(crate) async fn send_tokens(&mut self, connections: &mut Connections) -> BTreeMap<Link, String> {
        let mut said = BTreeMap::new();
        for (&(from, to), number) in &connections.numbers {
            self.tokens += 1;
            let token = format!("token-{}", self.tokens);
            let connection = connections.sessions.get_mut(&from).unwrap();
            let answer = connection
                .ask(&format!("say {number} {token}"), wait_limit())
                .await;
            assert_eq!(answer.as_deref(), Some("said"), "{from} to {to}");
            said.insert(Link::between(from, to), token);
        }
        said
    }

    /// Checks that tokens arrive over the links that are not cut, and over no others.
    pub(crate) async fn expect_received(
        &self,
        connections: &mut Connections,
        said: &BTreeMap<Link, String>,
        cut: &BTreeSet<Link>,
    ) {
        // Long enough for what must not arrive to arrive, if it could.
        tokio::time::sleep(Duration::from_millis(150)).await;
        for (link, token) in said {
            let Endpoint::Node(to) = link.to else {
                unreachable!("it is said among nodes")
            };
            let begun = Instant::now();
            loop {
                let heard = connections
                    .sessions
                    .get_mut(&to)
                    .unwrap()
                    .ask(&format!("heard {token}"), wait_limit())
                    .await;
                let heard = heard.expect("an answer") == "true";
                let name = self.cluster().link_name(*link);
                if cut.contains(link) {
                    assert!(!heard, "{name} is cut and yet carried {token}");
                    break;
                } else if heard {
                    break;
                }
                assert!(
                    begun.elapsed() < wait_limit(),
                    "{name} is not cut and yet has not carried {token}"
                );
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
    }
}

pub(crate) struct Connections {
    sessions: BTreeMap<usize, Connection>,
    numbers: BTreeMap<(usize, usize), String>,
}
