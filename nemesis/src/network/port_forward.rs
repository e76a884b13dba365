//! Carries TCP connections from a port on the controller's loopback through an agent to its container, whose address can rarely be
//! reached from outside.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Weak, mpsc};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use socket2::{Domain, Socket, Type};

use super::container_filter::CLIENTS;
use super::probe_endpoint::{End, RemoteEnd};
use super::proxy::reserved_port::{self, ReservedPort};
use crate::channel::{self, Channel, Topic};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(20);

#[derive(Serialize, Deserialize)]
struct Connect {
    /// The number of the answers that carry its bytes, in both directions. An empty one ends a direction.
    stream: u64,
    /// Faults hit the connections of clients, and not those that ask for the status.
    is_client: bool,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Connected {
    Yes,
    Refused,
    TimedOut,
}

/// A port that stands for the client port of a container.
///
/// It opens once the container has taken a connection, and closes while the container refuses them. An open port would pass for a
/// node that is ready. And a client that got through here would not know that its request was never delivered, so each of its
/// operations would have an unknown outcome.
#[derive(Debug)]
pub(crate) struct Front {
    port: ReservedPort,
    end: Arc<RemoteEnd>,
    is_client: bool,
    was_refused: AtomicBool,
    has_opened: AtomicBool,
}

impl Front {
    pub(crate) fn open(end: &Arc<RemoteEnd>, is_client: bool) -> io::Result<Arc<Front>> {
        let front = Arc::new(Front {
            port: reserved_port::reserve(1)?.remove(0),
            end: Arc::clone(end),
            is_client,
            was_refused: AtomicBool::new(false),
            has_opened: AtomicBool::new(false),
        });
        let weak = Arc::downgrade(&front);
        std::thread::spawn(move || Front::serve(&weak));
        Ok(front)
    }

    pub(crate) fn address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port.number).into()
    }

    pub(crate) fn has_opened(&self) -> bool {
        self.has_opened.load(Relaxed)
    }

    fn listen(&self) -> io::Result<TcpListener> {
        let listener = TcpListener::bind(self.address())?;
        listener.set_nonblocking(true).map(|()| listener)
    }

    fn serve(front: &Weak<Front>) {
        let mut listener: Option<TcpListener> = None;
        while let Some(front) = front.upgrade() {
            listener.take_if(|_| front.was_refused.swap(false, Relaxed) || !front.end.is_up());
            let Some(open) = &listener else {
                std::thread::sleep(POLL);
                listener = front.connect(None).then(|| front.listen().ok()).flatten();
                front.has_opened.fetch_or(listener.is_some(), Relaxed);
                continue;
            };
            if let Ok((client, _)) = open.accept() {
                std::thread::spawn(move || front.was_refused.fetch_or(!front.connect(Some(client)), Relaxed));
            } else {
                channel::is_readable(&[open], POLL);
            }
        }
    }

    /// Connects a client to the container, or only tries to connect. False if that is refused.
    fn connect(&self, client: Option<TcpStream>) -> bool {
        let Some(agent) = self.end.channel() else {
            return false;
        };
        let (stream, is_client) = (agent.next_number(), self.is_client);
        let incoming = agent.expect(stream);
        let connected = agent.call(Topic::Connect, &Connect { stream, is_client });
        match client.filter(|_| connected == Ok(Connected::Yes)) {
            Some(client) => carry(agent, stream, client, incoming),
            None => {
                agent.forget(stream);
                agent.send(Topic::Answer, stream, &[]);
            }
        }
        // A timeout may come from a fault, but not before the first connection.
        connected == Ok(Connected::Yes) || connected == Ok(Connected::TimedOut) && self.has_opened()
    }
}

/// In an agent: makes the connections to this address that the controller asks for.
pub(crate) fn serve(controller: &Arc<Channel>, node: SocketAddr) {
    let channel = Arc::clone(controller);
    controller.serve(Topic::Connect, move |Connect { stream, is_client }| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).map_err(|error| error.to_string())?;
        let source = if is_client { CLIENTS } else { Ipv4Addr::UNSPECIFIED };
        let bound = socket.bind(&SocketAddr::from((source, 0)).into());
        Ok(
            match bound.and_then(|()| socket.connect_timeout(&node.into(), CONNECT_TIMEOUT)) {
                Ok(()) => {
                    carry(
                        Arc::clone(&channel),
                        stream,
                        socket.into(),
                        channel.expect(stream),
                    );
                    Connected::Yes
                }
                Err(error) if error.kind() == io::ErrorKind::TimedOut => Connected::TimedOut,
                Err(_) => Connected::Refused,
            },
        )
    });
}

/// Copies bytes in both directions, in two threads, until both have ended.
fn carry(channel: Arc<Channel>, stream: u64, socket: TcpStream, incoming: mpsc::Receiver<Vec<u8>>) {
    let _ = socket.set_nodelay(true);
    let socket = Arc::new(socket);
    let (source, sink) = (Arc::clone(&socket), Arc::clone(&channel));
    std::thread::spawn(move || {
        let mut bytes = vec![0; 1 << 16];
        loop {
            let length = (&*source).read(&mut bytes).unwrap_or(0);
            if !sink.send(Topic::Answer, stream, &bytes[..length]) || length == 0 {
                return;
            }
        }
    });
    std::thread::spawn(move || {
        let ended = loop {
            match incoming.recv() {
                Ok(bytes) if bytes.is_empty() => break Shutdown::Write,
                Ok(bytes) if (&*socket).write_all(&bytes).is_ok() => {}
                _ => break Shutdown::Both,
            }
        };
        let _ = socket.shutdown(ended);
        channel.forget(stream);
    });
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;

    #[test]
    fn the_port_opens_only_after_the_container_has_taken_a_connection() {
        let [controller, agent] = channel::tests::pair();
        // Each answer is taken only when the front asks, and so has dealt with the one before.
        let (answer, answers) = mpsc::sync_channel(0);
        let answers = Mutex::new(answers);
        agent.serve(Topic::Connect, move |_: Connect| {
            answers.lock().recv().map_err(|error| error.to_string())
        });
        let end = Arc::new(RemoteEnd::default());
        end.connect(&controller);
        agent.start();
        controller.start();
        let front = Front::open(&end, false).unwrap();
        for next in [
            Connected::Refused,
            Connected::TimedOut,
            Connected::Refused,
            Connected::Yes,
        ] {
            assert!(TcpStream::connect(front.address()).is_err() && !front.has_opened());
            answer.send(next).unwrap();
        }
        while !front.has_opened() {
            std::thread::sleep(POLL);
        }
        TcpStream::connect(front.address()).unwrap();
    }
}
