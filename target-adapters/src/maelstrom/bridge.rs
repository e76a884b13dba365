//! A node's bridge: starts the node, and carries its messages.
//!
//! ```text
//! other nodes <--> |        | --> standard input  --> |      |
//!     clients <--> | bridge |                         | node |
//!    services <--> |        | <-- standard output <-- |      |
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, OwnedFd};

use std::path::PathBuf;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::sync::mpsc;

use super::diagnostics::{Diagnostic, DiagnosticKind, quoted};
use super::message::{BodyHeader, Hello, Message};
use super::message_log::MessageLog;
use super::peer_messages::Peers;
use super::services;
use crate::helper_process::{self, exit_code, invalid, log};
use crate::lock;

/// How many messages may wait for the node to read them, or for the controller to be there.
const QUEUE_CAPACITY: usize = 10_000;
/// The client that sends `init`. Other clients are numbered by their processes, which never get this high.
const INIT_CLIENT: &str = "c1000000000";
/// When to warn about a node that has not answered `init`, when to give up (as Maelstrom does), and how often to check.
const INIT_LATE: Duration = Duration::from_secs(2);
const INIT_LIMIT: Duration = Duration::from_secs(10);
const INIT_STEP: Duration = Duration::from_millis(100);
const STATELESS_RESTART: &str = "was restarted and found no file in its directory, so it had forgotten everything. Only nodes that \
                         store their state there (and sync it, for power cuts) survive that; test others with \
                         --nemesis partition,pause.";
/// What a node that is up is called in reports.
const ROLE: &str = "node";

/// The arguments of the process.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct BridgeOptions {
    id: String,
    listen_peer: SocketAddr,
    listen_client: SocketAddr,
    data: PathBuf,
    /// All nodes, and where they are reached.
    nodes: Vec<(String, SocketAddr)>,
    command: Vec<String>,
}

impl BridgeOptions {
    pub(super) fn parse(arguments: &[String]) -> io::Result<BridgeOptions> {
        let usage = "--id NAME --listen-peer ADDRESS --listen-client ADDRESS --data DIRECTORY --node NAME=ADDRESS... -- <NODE>...";
        let given = helper_process::Arguments::parse(arguments, usage)?;
        let address = |text: &str| text.parse().map_err(|error| invalid(format!("{text}: {error}")));
        Ok(BridgeOptions {
            id: given.one("--id")?.into(),
            listen_peer: address(given.one("--listen-peer")?)?,
            listen_client: address(given.one("--listen-client")?)?,
            data: given.one("--data")?.into(),
            nodes: given.nodes("ADDRESS")?,
            command: given.command,
        })
    }

    /// Runs the node until it ends. Returns its exit code.
    pub(super) async fn run(self) -> io::Result<u8> {
        let listener = TcpListener::bind(self.listen_client).await?;
        let (to_node, mut for_node) = mpsc::channel(QUEUE_CAPACITY);
        let mut others = self.nodes.clone();
        others.retain(|(name, _)| *name != self.id);
        let (received, from_peers) = mpsc::channel(QUEUE_CAPACITY);
        let peers = Peers::new(self.listen_peer, &others, received).await?;
        let has_files = std::fs::read_dir(&self.data)?.next().is_some();
        let mut node = Command::new(&self.command[0])
            .args(&self.command[1..])
            .current_dir(&self.data)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", self.command[0])))?;
        let (Some(mut input), Some(output)) = (node.stdin.take(), node.stdout.take()) else {
            return Err(io::Error::other("the node has no standard input or output"));
        };
        let (to_services, for_services) = mpsc::channel(QUEUE_CAPACITY);
        let bridge = Arc::new(Bridge {
            id: self.id,
            names: self.nodes.into_iter().map(|(name, _)| name).collect(),
            log: MessageLog::open(&self.data)?,
            peers,
            to_node,
            to_services,
            for_services: tokio::sync::Mutex::new(for_services),
            clients: Mutex::default(),
            is_up: AtomicBool::new(false),
            has_printed: AtomicBool::new(false),
            reported: Mutex::default(),
        });
        if bridge.log.is_continued && !has_files {
            bridge.report(DiagnosticKind::StatelessRestart, STATELESS_RESTART.into());
        }
        // `init` must be the first message. If the write fails, the node has exited, which is noticed below.
        let init = json!({"type": "init", "msg_id": 1, "node_id": bridge.id, "node_ids": bridge.names});
        let init = Message::new(INIT_CLIENT, &bridge.id, &init)?.line();
        let _ = input.write_all(init.as_bytes()).await;
        tokio::spawn(Arc::clone(&bridge).await_init(input.as_fd().try_clone_to_owned()?));
        tokio::spawn(async move { forward(&mut for_node, &mut input).await });
        tokio::spawn(Arc::clone(&bridge).accept(listener));
        tokio::spawn(Arc::clone(&bridge).deliver(from_peers));
        // Read until the node closes its output, so that no message is lost.
        bridge.read(output).await;
        let status = node.wait().await?;
        log("partita", &format!("the node ended: {status}"));
        Ok(exit_code(status))
    }
}

struct Bridge {
    id: String,
    /// Of all nodes.
    names: Vec<String>,
    log: MessageLog,
    peers: Peers,
    to_node: mpsc::Sender<String>,
    to_services: mpsc::Sender<String>,
    /// Held by the controller's connection.
    for_services: tokio::sync::Mutex<mpsc::Receiver<String>>,
    clients: Mutex<BTreeMap<String, mpsc::Sender<String>>>,
    /// Whether the node has answered `init`.
    is_up: AtomicBool,
    /// Whether it has written anything to standard output.
    has_printed: AtomicBool,
    reported: Mutex<BTreeSet<DiagnosticKind>>,
}

impl Bridge {
    /// Reports the first diagnostic of each kind to the controller.
    fn report(&self, kind: DiagnosticKind, text: String) {
        let mut reported = lock(&self.reported);
        if !reported.contains(&kind) {
            let node = self.id.clone();
            let line = serde_json::to_string(&Diagnostic { kind, node, text }).unwrap_or_default();
            if self.to_services.try_send(line + "\n").is_ok() {
                reported.insert(kind);
            }
        }
    }

    /// Reports it, and writes every one to the node's log.
    fn complain(&self, kind: DiagnosticKind, text: String) {
        log("partita", &format!("{} {text}", self.id));
        self.report(kind, text);
    }

    /// Reports a node that does not answer `init`. The time counts from when it has read it, because some start slowly.
    async fn await_init(self: Arc<Self>, input: OwnedFd) {
        let mut waited = Duration::ZERO;
        while !self.is_up.load(Ordering::Acquire) {
            if waited >= INIT_LATE {
                let what = match self.has_printed.load(Ordering::Relaxed) {
                    true => "not answered `init_ok`",
                    false => "printed nothing",
                };
                let kind = if waited < INIT_LIMIT {
                    DiagnosticKind::Late
                } else {
                    DiagnosticKind::Unanswered
                };
                let text = format!(
                    "read `init` {} s ago and has {what}. A node must end each message with a newline and then flush \
                     standard output, as with print(..., flush=True) in Python.",
                    waited.as_secs()
                );
                self.report(kind, text);
            }
            // Counted in steps, so that the time of a pause does not count.
            tokio::time::sleep(INIT_STEP).await;
            if rustix::io::ioctl_fionread(&input) == Ok(0) {
                waited += INIT_STEP;
            }
        }
        self.report(DiagnosticKind::Up, String::new());
    }

    /// Carries what the node writes.
    async fn read(&self, output: impl AsyncRead + Unpin) {
        let mut output = BufReader::new(output);
        let has_printed = output.fill_buf().await.is_ok_and(|bytes| !bytes.is_empty());
        self.has_printed.store(has_printed, Ordering::Relaxed);
        let mut line = Vec::new();
        while output
            .read_until(b'\n', &mut line)
            .await
            .is_ok_and(|length| length > 0)
        {
            match serde_json::from_slice::<Message>(&line) {
                Ok(mut message) => {
                    self.log.sent(&mut message);
                    self.route(&message).await;
                }
                // The last line of a node that is killed may be cut short.
                Err(_) if !line.ends_with(b"\n") || line.trim_ascii().is_empty() => {}
                Err(error) => self.no_message(&String::from_utf8_lossy(&line), &error),
            }
            line.clear();
        }
    }

    fn no_message(&self, line: &str, error: &serde_json::Error) {
        let is_meant_as_one = line.trim_start().starts_with('{') || line.contains("\"dest\"");
        let (kind, advice) = match is_meant_as_one {
            true => (
                DiagnosticKind::MalformedMessage,
                format!("A message is one line of JSON with `src`, `dest` and `body` ({error})."),
            ),
            false => (
                DiagnosticKind::StrayOutput,
                "Logs belong on standard error.".to_owned(),
            ),
        };
        let line = quoted(line);
        self.complain(
            kind,
            format!("wrote a line to standard output that is not a message: {line}. {advice}"),
        );
    }

    fn unknown_receiver(&self, message: &Message) {
        let advice = match message.dest.as_str() {
            "n0" => "With --node-count, Maelstrom's nodes begin at n0, but here at n1: take",
            _ => "Take",
        };
        let text = format!(
            "sent {} to the unknown name {}; the nodes are {}. {advice} their names from `node_ids` of `init`, and a \
             client's from `src`.",
            quoted(&BodyHeader::of(message).kind),
            quoted(&message.dest),
            self.names.join(", "),
        );
        self.complain(DiagnosticKind::UnknownReceiver, text);
    }

    async fn route(&self, message: &Message) {
        let dest = message.dest.as_str();
        if dest == INIT_CLIENT {
            if BodyHeader::of(message).kind == "init_ok" {
                self.is_up.store(true, Ordering::Release);
            } else if !self.is_up.load(Ordering::Acquire) {
                let body = quoted(message.body.get());
                let text = format!("answered `init` with {body}. Its `type` must be `init_ok`.");
                self.complain(DiagnosticKind::MalformedReply, text);
            }
        } else if dest == self.id {
            let _ = self.to_node.try_send(message.line());
        } else if self.peers.know(dest) {
            self.peers.send(dest, message.line());
        } else if !self.to_client(message) {
            if dest
                .strip_prefix('c')
                .is_some_and(|number| number.parse::<u64>().is_ok())
            {
                // A client of another node: a leader may answer what a follower passed on.
                self.peers.send_all(&message.line());
            } else if services::NAMES.contains(&dest) {
                let _ = self.to_services.send(message.line()).await;
            } else {
                self.unknown_receiver(message);
            }
        }
    }

    /// Hands over what other nodes send: to the node, or to one of its clients.
    async fn deliver(self: Arc<Self>, mut lines: mpsc::Receiver<String>) {
        while let Some(line) = lines.recv().await {
            match serde_json::from_str::<Message>(&line) {
                Ok(message) if message.dest == self.id => {
                    self.log.arrived(&message);
                    if self.to_node.send(line).await.is_err() {
                        return;
                    }
                }
                Ok(message) => {
                    self.to_client(&message);
                }
                // A fault corrupted it in transit.
                Err(_) => {}
            }
        }
    }

    /// Sends a message to a client of this node, if it is for one.
    fn to_client(&self, message: &Message) -> bool {
        let clients = lock(&self.clients);
        let client = clients.get(&message.dest);
        let is_sent = client.is_some_and(|client| client.try_send(message.line()).is_ok());
        if is_sent {
            self.log.arrived(message);
        }
        is_sent
    }

    async fn accept(self: Arc<Self>, listener: TcpListener) {
        loop {
            if let Ok((stream, _)) = listener.accept().await {
                let bridge = Arc::clone(&self);
                tokio::spawn(async move {
                    // The other end sees any error.
                    let _ = bridge.serve(stream).await;
                });
            }
        }
    }

    async fn serve(&self, stream: TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let (reader, mut writer) = stream.into_split();
        let mut reader = BufReader::new(reader);
        let mut hello = String::new();
        reader.read_line(&mut hello).await?;
        let hello: Hello = serde_json::from_str(&hello)?;
        let is_up = self.is_up.load(Ordering::Acquire);
        match hello {
            Hello::Services => {
                let mut calls = self.for_services.lock().await;
                let answers = self.pass_on(reader);
                tokio::select! {
                    ended = answers => ended,
                    ended = forward(&mut calls, &mut writer) => ended,
                }
            }
            _ if !is_up => Ok(()),
            Hello::Status => writer.write_all(format!("{ROLE}\n").as_bytes()).await,
            Hello::Client(name) => {
                writer.write_all(b"\n").await?;
                let (to_client, mut answers) = mpsc::channel(QUEUE_CAPACITY);
                lock(&self.clients).insert(name.clone(), to_client);
                let ended = tokio::select! {
                    ended = self.pass_on(reader) => ended,
                    ended = forward(&mut answers, &mut writer) => ended,
                };
                lock(&self.clients).remove(&name);
                ended
            }
        }
    }

    /// Forwards incoming messages to the node.
    async fn pass_on(&self, mut reader: impl AsyncBufReadExt + Unpin) -> io::Result<()> {
        let mut line = String::new();
        while reader.read_line(&mut line).await? > 0 {
            let mut message: Message = serde_json::from_str(&line)?;
            line.clear();
            self.log.sent(&mut message);
            self.log.arrived(&message);
            let sent = self.to_node.send(message.line()).await;
            sent.map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
        Ok(())
    }
}

async fn forward(
    lines: &mut mpsc::Receiver<String>,
    writer: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    while let Some(line) = lines.recv().await {
        writer.write_all(line.as_bytes()).await?;
    }
    Ok(())
}
