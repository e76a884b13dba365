//! The relay: the thread that runs the [router](super::router), and what the controller and clients use to reach it.
//! In virtual time there is no thread, and the cluster steps the router between the turns of the nodes.

use std::io::{self, Write as _};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{ChildStdin, ChildStdout};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::thread::JoinHandle;

use partita_target::{RelayStep, Wake};
use serde_json::Value as Json;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::client_names::ClientNames;
use super::diagnostics::Diagnostics;
use super::message::Message;
use super::router::{BUFFER_BYTES, Command, Router};
use crate::{
    BoxFuture, CLIENT_NAMES, MessageNetwork, MessageStats, Node, Observer, Options, Relay, Status,
    TwinStatus, lock,
};

/// What a node that is up is called in reports.
const ROLE: &str = "node";

/// What takes the router from one step to the next.
enum Driver {
    Thread(JoinHandle<Result<MessageStats, String>>),
    /// The cluster, in virtual time. With the router's commands, its buffer, and whether it has carried all messages.
    Cluster(mpsc::Receiver<Command>, Vec<u8>, io::Result<()>),
}

/// The thread ends when this is dropped.
pub(super) struct MaelstromRelay {
    commands: mpsc::Sender<Command>,
    /// Wakes the thread. After `commands`, so that it finds them closed when this is.
    waker: UnixStream,
    /// Takes its place in virtual time.
    wake: OnceLock<Wake>,
    driver: Mutex<Option<Driver>>,
    /// The router has the nodes' pipes, which must stay open after the thread has ended: a node would take that as its own end.
    router: Arc<Mutex<Router>>,
    network: Arc<dyn MessageNetwork>,
    are_up: Arc<[AtomicBool]>,
    heard: Arc<[AtomicU64]>,
    sent_by_servers: Arc<AtomicU64>,
    reads_have_effects: Arc<AtomicBool>,
    pub(super) client_names: Mutex<ClientNames>,
    client_names_file: PathBuf,
    /// By node: its directory, and whether it was ever started.
    data: Vec<(PathBuf, AtomicBool)>,
}

impl MaelstromRelay {
    /// Starts the thread. `setup` is the body of a request that each node gets after `init`.
    pub(super) fn start(
        cluster: &[Node],
        options: &Options,
        setup: Option<&Json>,
        network: Arc<dyn MessageNetwork>,
        remarks: &Arc<Diagnostics>,
    ) -> io::Result<MaelstromRelay> {
        let router = Router::new(cluster, options, setup, Arc::clone(&network), remarks)?;
        let (are_up, heard_by_nodes) = (Arc::clone(&router.are_up), Arc::clone(&router.twins.heard));
        let sent_by_servers = Arc::clone(&router.sent_by_servers);
        let reads_have_effects = Arc::clone(&router.read_effects.are_seen);
        let (commands, received) = mpsc::channel();
        let (waker, wake_ups) = UnixStream::pair()?;
        waker.set_nonblocking(true)?;
        let router = Arc::new(Mutex::new(router));
        let driver = if options.virtual_time {
            Driver::Cluster(received, vec![0; BUFFER_BYTES], Ok(()))
        } else {
            let (router, thread) = (
                Arc::clone(&router),
                std::thread::Builder::new().name("relay".into()),
            );
            Driver::Thread(thread.spawn(move || lock(&router).run(&received, &wake_ups))?)
        };
        let data = |node: &Node| options.directory.join("nodes").join(&node.name).join("data");
        Ok(MaelstromRelay {
            commands,
            waker,
            wake: OnceLock::new(),
            driver: Mutex::new(Some(driver)),
            router,
            network,
            are_up,
            heard: heard_by_nodes,
            sent_by_servers,
            reads_have_effects,
            client_names: Mutex::new(ClientNames::new(cluster.len())),
            client_names_file: options.directory.join(CLIENT_NAMES),
            data: cluster
                .iter()
                .map(|node| (data(node), AtomicBool::new(false)))
                .collect(),
        })
    }

    /// If the thread has ended, [`finish`](Relay::finish) says why.
    fn ask(&self, command: Command) {
        if self.commands.send(command).is_ok() {
            match self.wake.get() {
                Some(wake) => wake(),
                // If the socket is full, a wake-up is pending.
                None => drop((&self.waker).write(&[0])),
            }
        }
    }

    /// Whether the router has ended before it was told to.
    pub(super) fn has_failed(&self) -> bool {
        lock(&self.driver).as_ref().is_some_and(|driver| match driver {
            Driver::Thread(thread) => thread.is_finished(),
            Driver::Cluster(.., carried) => carried.is_err(),
        })
    }

    /// Whether a node is ready for clients; if not, why.
    fn check_up(&self, node: usize) -> Result<(), &'static str> {
        if !self.network.is_running(node) {
            Err("the node does not run")
        } else if !self.are_up[node].load(Relaxed) {
            Err("the node has not answered `init` yet")
        } else {
            Ok(())
        }
    }

    /// Connects the client of this name to a node.
    ///
    /// # Errors
    /// When the node is not ready for clients.
    pub(super) fn connect(self: &Arc<Self>, node: usize, name: &str) -> io::Result<Connection> {
        self.check_up(node).map_err(io::Error::other)?;
        let (to_client, inbox) = unbounded_channel();
        self.ask(Command::Connect(node, name.to_owned(), to_client));
        let relay = Arc::clone(self);
        Ok(Connection { relay, node, inbox })
    }
}

impl Relay for MaelstromRelay {
    fn started(&self, node: usize, input: ChildStdin, output: ChildStdout) {
        let (data, has_run) = &self.data[node];
        // Here, because a disk with a fault must not hold up the thread.
        let is_empty = || std::fs::read_dir(data).is_ok_and(|mut files| files.next().is_none());
        let has_forgotten = has_run.swap(true, Relaxed) && is_empty();
        self.ask(Command::Started {
            node,
            input,
            output,
            has_forgotten,
        });
    }

    fn messages_heard(&self) -> Vec<u64> {
        self.heard.iter().map(|count| count.load(Relaxed)).collect()
    }

    fn add_twin(&self, node: usize, input: ChildStdin, output: ChildStdout) -> Arc<Mutex<TwinStatus>> {
        let status = Arc::default();
        self.ask(Command::AddTwin(node, input, output, Arc::clone(&status)));
        status
    }

    fn split(&self, peers: &[usize]) {
        self.ask(Command::Split(peers.to_vec()));
    }

    fn remove_twin(&self) {
        self.ask(Command::RemoveTwin);
    }

    fn sent_by_servers(&self) -> u64 {
        self.sent_by_servers.load(Relaxed)
    }

    fn reads_have_effects(&self) -> bool {
        self.reads_have_effects.load(Relaxed)
    }

    fn step(&self, active: &[usize], wake: &Wake) -> RelayStep {
        self.wake.get_or_init(|| Arc::clone(wake));
        let mut driver = lock(&self.driver);
        let Some(Driver::Cluster(commands, buffer, carried @ Ok(()))) = &mut *driver else {
            return RelayStep::default();
        };
        let step = lock(&self.router).step(active, commands, buffer);
        step.map_err(|error| *carried = Err(error))
            .ok()
            .flatten()
            .unwrap_or_default()
    }

    fn finish(&self) -> Result<MessageStats, String> {
        // Only diagrams need it, so an error does not stop the test.
        let names = serde_json::to_vec(&lock(&self.client_names).by_process).unwrap_or_default();
        let _ = std::fs::write(&self.client_names_file, names);
        self.ask(Command::Finish);
        let driver = lock(&self.driver).take().ok_or("the relay has finished before")?;
        match driver {
            Driver::Thread(thread) => thread.join().map_err(|_| "the relay panicked")?,
            Driver::Cluster(.., carried) => lock(&self.router).finish(carried),
        }
    }
}

/// A node is up if it runs and has answered `init`. Nothing is sent to ask.
pub(super) struct MaelstromObserver(pub(super) Arc<MaelstromRelay>);

impl Observer for MaelstromObserver {
    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(async move {
            self.0.check_up(node)?;
            Ok(Status {
                role: ROLE.to_owned(),
                ..Status::default()
            })
        })
    }
}

/// A client's way to one process of a node. It also gets what other nodes send to the client.
pub(super) struct Connection {
    relay: Arc<MaelstromRelay>,
    node: usize,
    inbox: UnboundedReceiver<Message>,
}

impl Connection {
    /// Whether the process has ended, so that nothing can be sent to it.
    pub(super) fn is_closed(&self) -> bool {
        self.inbox.is_closed()
    }

    pub(super) fn send(&self, message: Message) {
        self.relay.ask(Command::Send(self.node, message));
    }

    /// The next message to the client.
    ///
    /// # Errors
    /// When the process has ended.
    pub(super) async fn receive(&mut self) -> io::Result<Message> {
        let ended = || io::Error::new(io::ErrorKind::UnexpectedEof, "the node ended");
        self.inbox.recv().await.ok_or_else(ended)
    }
}
