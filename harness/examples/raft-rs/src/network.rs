//! Accepts connections, and carries messages between the nodes. Raft copes with those that get lost.

use std::collections::BTreeMap;
use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::Duration;

use protobuf::Message as _;
use raft::prelude::Message;

use crate::{Input, Result, ids};

const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// Serves each connection on a thread of its own, until its first error.
pub fn listen(
    address: SocketAddr,
    inbox: SyncSender<Input>,
    serve: fn(TcpStream, SyncSender<Input>) -> Result<()>,
) -> Result<()> {
    let listener = TcpListener::bind(address)?;
    thread::spawn(move || {
        for stream in listener.incoming() {
            let inbox = inbox.clone();
            let spawn = |stream| thread::Builder::new().spawn(move || drop(serve(stream, inbox)));
            if stream.and_then(spawn).is_err() {
                thread::sleep(RETRY_PAUSE);
            }
        }
    });
    Ok(())
}

pub fn receive(stream: TcpStream, inbox: SyncSender<Input>) -> Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let mut length = [0; 4];
        reader.read_exact(&mut length)?;
        let mut bytes = vec![0; u32::from_le_bytes(length) as usize];
        reader.read_exact(&mut bytes)?;
        inbox.send(Input::Message(Box::new(Message::parse_from_bytes(&bytes)?)))?;
    }
}

/// A queue for each other node, so that a slow one delays nobody else.
pub struct Peers(BTreeMap<u64, SyncSender<Message>>);

impl Peers {
    pub fn new(addresses: &BTreeMap<u64, SocketAddr>) -> Self {
        let queues = addresses.iter().map(|(&number, &address)| {
            let (queue, messages) = mpsc::sync_channel(512);
            thread::spawn(move || {
                while deliver(address, &messages).is_err() {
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
            let _ = queue.try_send(message);
        }
    }
}

fn deliver(address: SocketAddr, messages: &Receiver<Message>) -> Result<()> {
    let mut stream = TcpStream::connect_timeout(&address, Duration::from_secs(1))?;
    stream.set_nodelay(true)?;
    // TCP's growing pauses between retries would otherwise outlast a partition by many seconds.
    #[cfg(target_os = "linux")]
    socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(Duration::from_secs(1)))?;
    for message in messages {
        let mut bytes = message.compute_size().to_le_bytes().to_vec();
        message.write_to_vec(&mut bytes)?;
        stream.write_all(&bytes)?;
    }
    Ok(())
}
