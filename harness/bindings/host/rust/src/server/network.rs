//! Accepts connections, and carries messages between the nodes. Those of a broken connection are lost.

use std::collections::BTreeMap;
use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::Duration;

use super::{Event, Inbox, ids};
use crate::io::Message;
use crate::{Input, Result};

const RETRY_PAUSE: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(1);

/// Serves each connection on a thread of its own, until its first error.
pub(super) fn listen(
    address: SocketAddr,
    serve: impl Fn(TcpStream) -> Result<()> + Send + Sync + 'static,
) -> Result<()> {
    let (listener, serve) = (TcpListener::bind(address)?, Arc::new(serve));
    thread::spawn(move || {
        for stream in listener.incoming() {
            let serve = serve.clone();
            let spawn = |stream| thread::Builder::new().spawn(move || drop(serve(stream)));
            if stream.and_then(spawn).is_err() {
                thread::sleep(RETRY_PAUSE);
            }
        }
    });
    Ok(())
}

pub(super) fn receive(address: SocketAddr, own_id: u64, inbox: Inbox) -> Result<()> {
    listen(address, move |stream| {
        let mut reader = BufReader::new(stream);
        let mut message = read_message(&mut reader)?;
        inbox.send(Event::Input(Input::Reconnected(message.from)))?;
        loop {
            // A message may be meant for an earlier id at this address.
            if message.to == own_id {
                inbox.send(Event::Message(message))?;
            }
            message = read_message(&mut reader)?;
        }
    })
}

/// A queue for each other node, so that a slow one delays nobody else.
pub(super) struct Peers(BTreeMap<u64, Sender<Message>>);

impl Peers {
    pub fn new(addresses: &BTreeMap<u64, SocketAddr>, inbox: &Inbox) -> Self {
        let queues = addresses.iter().map(|(&number, &address)| {
            let (queue, messages) = mpsc::channel();
            let inbox = inbox.clone();
            thread::spawn(move || {
                while deliver(address, &messages, &inbox).is_err() {
                    messages.try_iter().for_each(drop);
                    thread::sleep(RETRY_PAUSE);
                }
            });
            (number, queue)
        });
        Self(queues.collect())
    }

    pub fn send(&self, message: Message) {
        if let Some(queue) = self.0.get(&ids::number(message.to)) {
            let _ = queue.send(message);
        }
    }
}

fn deliver(address: SocketAddr, messages: &Receiver<Message>, inbox: &Inbox) -> Result<()> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_nodelay(true)?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    // TCP's growing pauses between retries would otherwise outlast a partition by many seconds.
    #[cfg(target_os = "linux")]
    socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(TIMEOUT))?;
    for (place, message) in messages.iter().enumerate() {
        if place == 0 {
            inbox.send(Event::Input(Input::Reconnected(message.to)))?;
        }
        stream.write_all(&encode(&message))?;
    }
    Ok(())
}

fn encode(message: &Message) -> Vec<u8> {
    let header = [
        message.from,
        message.to,
        message.may_repeat.into(),
        message.bytes.len() as u64,
    ];
    [header.map(u64::to_le_bytes).as_flattened(), &message.bytes].concat()
}

fn read_message(reader: &mut impl Read) -> Result<Message> {
    let mut header = [[0; 8]; 4];
    reader.read_exact(header.as_flattened_mut())?;
    let [from, to, may_repeat, length] = header.map(u64::from_le_bytes);
    let mut bytes = Vec::new();
    if reader.take(length).read_to_end(&mut bytes)? as u64 != length {
        return Err("the connection has ended within a message".into());
    }
    Ok(Message {
        from,
        to,
        bytes,
        may_repeat: may_repeat != 0,
    })
}
