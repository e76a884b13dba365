//! Messages between nodes, over the network of the test.
//!
//! A message is one datagram, so packet loss, delay, duplication and reordering act on whole messages. TCP is used for messages
//! that are too large, and on loopback, where nodes are connected by TCP proxies. Nothing is retransmitted.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::tcp;

/// The largest message that is sent as a datagram, in bytes.
const DATAGRAM: usize = 60_000;
/// How many messages to a node may wait for its connection.
const QUEUE_CAPACITY: usize = 1_000;
/// How long a connection, or one message over it, may take.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// The connections to the other nodes.
pub(super) struct Peers {
    datagrams: Option<Arc<UdpSocket>>,
    nodes: BTreeMap<String, Peer>,
}

struct Peer {
    address: SocketAddr,
    connection: mpsc::Sender<String>,
}

impl Peers {
    /// Listens for the other nodes, whose messages go to `received`.
    pub(super) async fn new(
        listen: SocketAddr,
        nodes: &[(String, SocketAddr)],
        received: mpsc::Sender<String>,
    ) -> io::Result<Peers> {
        let listener = TcpListener::bind(listen).await?;
        tokio::spawn(accept(listener, received.clone()));
        let mut datagrams = None;
        if !listen.ip().is_loopback() {
            let socket = Arc::new(UdpSocket::bind(listen).await?);
            tokio::spawn(receive(Arc::clone(&socket), received));
            datagrams = Some(socket);
        }
        let peer = |(name, address): &(String, SocketAddr)| {
            let (connection, messages) = mpsc::channel(QUEUE_CAPACITY);
            tokio::spawn(connected(*address, messages));
            let peer = Peer {
                address: *address,
                connection,
            };
            (name.clone(), peer)
        };
        Ok(Peers {
            datagrams,
            nodes: nodes.iter().map(peer).collect(),
        })
    }

    /// Is there such a node?
    pub(super) fn know(&self, name: &str) -> bool {
        self.nodes.contains_key(name)
    }

    /// Sends a line to a node. Like a real network it promises nothing.
    pub(super) fn send(&self, name: &str, line: String) {
        let Some(peer) = self.nodes.get(name) else { return };
        match &self.datagrams {
            Some(socket) if line.len() <= DATAGRAM => {
                let _ = socket.try_send_to(line.as_bytes(), peer.address);
            }
            _ => {
                let _ = peer.connection.try_send(line);
            }
        }
    }

    /// Sends a line to all other nodes.
    pub(super) fn send_all(&self, line: &str) {
        for name in self.nodes.keys() {
            self.send(name, line.to_owned());
        }
    }
}

async fn receive(socket: Arc<UdpSocket>, received: mpsc::Sender<String>) {
    let mut datagram = vec![0; 1 << 16];
    loop {
        // An error only means that an earlier datagram was not delivered.
        if let Ok(length) = socket.recv(&mut datagram).await
            && let Ok(line) = std::str::from_utf8(&datagram[..length])
            && received.send(line.to_owned()).await.is_err()
        {
            return;
        }
    }
}

async fn accept(listener: TcpListener, received: mpsc::Sender<String>) {
    loop {
        if let Ok((stream, _)) = listener.accept().await {
            let received = received.clone();
            tokio::spawn(async move {
                let mut reader = BufReader::new(stream);
                let mut line = String::new();
                while reader.read_line(&mut line).await.is_ok_and(|length| length > 0) {
                    if received.send(std::mem::take(&mut line)).await.is_err() {
                        return;
                    }
                }
            });
        }
    }
}

/// Sends messages over a connection, which is made when one is needed.
async fn connected(address: SocketAddr, mut messages: mpsc::Receiver<String>) {
    let mut connection: Option<TcpStream> = None;
    while let Some(message) = messages.recv().await {
        let sent = async {
            let mut stream = match connection.take() {
                Some(stream) => stream,
                None => tcp::connect(address, None).await?,
            };
            stream.write_all(message.as_bytes()).await?;
            io::Result::Ok(stream)
        };
        connection = timeout(SEND_TIMEOUT, sent).await.ok().and_then(Result::ok);
    }
}
