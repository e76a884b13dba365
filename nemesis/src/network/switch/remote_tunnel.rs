//! A tunnel to another machine: the frames of an interface go through a channel, and come out of the interface at its other
//! side.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use super::socket::Port;
use super::{TURN, frame};
use crate::channel::{self, Channel, Topic};
use crate::netlink;

/// How soon the thread notices that the channel has closed.
const POLL: Duration = Duration::from_millis(200);

/// Relays the frames of an interface in the calling thread's namespace, until the channel closes. While the channel is full, frames
/// wait in the socket's buffer, and beyond that they are lost.
pub(crate) fn relay_frames(interface: &str, channel: &Arc<Channel>) -> io::Result<()> {
    netlink::set_up(interface)?;
    let (port, channel) = (Arc::new(Port::open(interface)?), Arc::clone(channel));
    let own = Arc::clone(&port);
    channel.on(Topic::Frame, move |_, frame| drop(own.send(&frame)));
    let relay = move || {
        let mut frame = vec![0; frame::LENGTH_MAX];
        while channel.is_open() {
            channel::is_readable(&port.sockets(), POLL);
            let receive = || {
                port.receive(&mut frame)
                    .ok()
                    .map(|length| frame[..length].to_vec())
            };
            channel.send_all(Topic::Frame, 0, std::iter::from_fn(receive).take(TURN));
        }
    };
    std::thread::Builder::new()
        .name("frames".into())
        .spawn(relay)
        .map(drop)
}
