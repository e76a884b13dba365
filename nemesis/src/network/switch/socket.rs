//! One port of the switch: sockets that receive and send the frames of one interface (packet(7)).
//!
//! One socket is for IPv4 and one for ARP, as a socket for all protocols would see a frame before the kernel redirects it,
//! and these see only what it does not: each frame takes one way or the other.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};

use nix::libc;
use nix::net::if_::if_nametoindex;
use nix::sys::socket::{MsgFlags, recv, send, setsockopt, sockopt};
use partita_kernel::sockets::packet_socket;

/// The buffer for frames that arrive while the switch is not scheduled.
const BUFFER: usize = 8 << 20;

#[derive(Debug)]
pub(super) struct Port {
    /// The index of the interface.
    pub(super) interface: i32,
    /// For IPv4, and for all that is sent.
    ip: OwnedFd,
    arp: OwnedFd,
}

impl Port {
    /// Opens the port at an interface of the calling thread's network namespace.
    pub(super) fn open(interface: &str) -> io::Result<Port> {
        let interface = i32::try_from(if_nametoindex(interface)?).map_err(io::Error::other)?;
        let ip = packet_socket(interface, libc::ETH_P_IP)?;
        // Only the host's root may exceed the system's limit on the buffer size.
        setsockopt(&ip, sockopt::RcvBufForce, &BUFFER)
            .or_else(|_| setsockopt(&ip, sockopt::RcvBuf, &BUFFER))?;
        setsockopt(&ip, sockopt::SndBuf, &BUFFER)?;
        let arp = packet_socket(interface, libc::ETH_P_ARP)?;
        Ok(Port { interface, ip, arp })
    }

    /// The descriptors to poll for frames.
    pub(super) fn sockets(&self) -> [BorrowedFd<'_>; 2] {
        [self.ip.as_fd(), self.arp.as_fd()]
    }

    /// Receives the next frame, if there is one, and returns its length.
    pub(super) fn receive(&self, frame: &mut [u8]) -> io::Result<usize> {
        let mut receive = |socket: &OwnedFd| recv(socket.as_raw_fd(), frame, MsgFlags::MSG_DONTWAIT);
        Ok(receive(&self.ip).or_else(|_| receive(&self.arp))?)
    }

    pub(super) fn send(&self, frame: &[u8]) -> io::Result<()> {
        send(self.ip.as_raw_fd(), frame, MsgFlags::MSG_DONTWAIT)?;
        Ok(())
    }
}
