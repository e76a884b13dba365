//! Holds back what a node sends on one connection of a client, with a filter on the client's socket (socket(7)).
//!
//! The filter cuts the data off each segment that arrives, and leaves the header. So what the client sends is still
//! acknowledged, while the node's bytes stay in its send buffer until TCP's next try after the filter is gone. It ends with
//! the socket.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd as _, OwnedFd, RawFd};
use std::time::Duration;

use nix::libc;
use partita_kernel::sockets;
use rustix::process::getpid;
use socket2::{SockFilter, SockRef};

use crate::procfs;
use crate::tcp_table::{self, TcpSocket};

const OFFSET_OF_FLAGS: u32 = 13;
const FIN: u32 = 1;

/// A filter returns how many bytes to keep, and TCP keeps at least its header. A FIN is dropped: without the data before it, the
/// stream would end early.
const HEADERS_ONLY: [SockFilter; 4] = [
    SockFilter::new(
        (libc::BPF_LD | libc::BPF_B | libc::BPF_ABS) as u16,
        0,
        0,
        OFFSET_OF_FLAGS,
    ),
    SockFilter::new((libc::BPF_JMP | libc::BPF_JSET | libc::BPF_K) as u16, 0, 1, FIN),
    SockFilter::new((libc::BPF_RET | libc::BPF_K) as u16, 0, 0, 0),
    SockFilter::new((libc::BPF_RET | libc::BPF_K) as u16, 0, 0, 1),
];

/// A client's end of a connection. We keep no descriptor of it, which would keep it open when the client closes it.
#[derive(Debug)]
pub(crate) struct ClientConnection {
    socket: TcpSocket,
    /// The process that holds it: the controller, or a client's program.
    holder: i32,
    descriptor: RawFd,
    is_stalled: bool,
}

impl ClientConnection {
    /// The open connections whose local and remote address are wanted, and that one of these processes holds.
    pub(crate) fn all(
        holders: &[i32],
        is_wanted: impl Fn(SocketAddr, SocketAddr) -> bool,
    ) -> Vec<ClientConnection> {
        let sockets = tcp_table::read("self").into_iter();
        let sockets =
            sockets.filter(|socket| socket.is_established && is_wanted(socket.local, socket.remote));
        let mut sockets: BTreeMap<u64, TcpSocket> = sockets.map(|socket| (socket.inode, socket)).collect();
        let mut all = Vec::new();
        for &holder in holders {
            for (inode, descriptor) in tcp_table::held_by(holder) {
                all.extend(sockets.remove(&inode).map(|socket| ClientConnection {
                    socket,
                    holder,
                    descriptor,
                    is_stalled: false,
                }));
            }
        }
        all
    }

    /// The client's address.
    pub(crate) fn local(&self) -> SocketAddr {
        self.socket.local
    }

    /// The node's address.
    pub(crate) fn remote(&self) -> SocketAddr {
        self.socket.remote
    }

    fn borrow(&self) -> Option<OwnedFd> {
        tcp_table::borrow(self.holder, self.descriptor, self.socket.inode)
    }

    /// How long no data has arrived; `None` if the client has closed it.
    pub(crate) fn silence(&self) -> Option<Duration> {
        sockets::silence(self.borrow()?.as_fd()).ok()
    }

    /// Lets no more data arrive, until it is [resumed](Self::resume) or dropped. False if the client has closed it.
    pub(crate) fn stall(&mut self) -> io::Result<bool> {
        if let Some(socket) = self.borrow() {
            SockRef::from(&socket).attach_filter(&HEADERS_ONLY)?;
            self.is_stalled = true;
        }
        Ok(self.is_stalled)
    }

    pub(crate) fn resume(&mut self) -> io::Result<()> {
        let socket = std::mem::take(&mut self.is_stalled).then(|| self.borrow());
        socket
            .flatten()
            .map_or(Ok(()), |socket| SockRef::from(&socket).detach_filter())
    }
}

impl Drop for ClientConnection {
    fn drop(&mut self) {
        if let Err(error) = self.resume() {
            tracing::error!("the connection from {} stays stalled: {error}", self.local());
        }
    }
}

/// The controller and its descendants.
pub(crate) fn client_processes() -> Vec<i32> {
    Vec::from_iter(procfs::family(getpid().as_raw_pid()))
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn the_server_blocks_and_still_hears_the_client_and_nothing_is_lost() {
        if let Some(why) = tcp_table::why_unreachable() {
            partita_skip::skip_optional(&why, false);
            return;
        }
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, own) = (listener.local_addr().unwrap(), getpid().as_raw_pid());
        // Once with a full buffer, and once with a FIN that follows the data at once.
        for fills in [true, false] {
            let mut client = TcpStream::connect(address).unwrap();
            let (mut server, _) = listener.accept().unwrap();
            let mut found = ClientConnection::all(&[own], |_, remote| remote == address);
            let mut connection = found.pop().unwrap();
            assert!(found.is_empty());
            match connection.stall() {
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                    partita_skip::skip_optional("filters on TCP sockets need root here", false);
                    return;
                }
                stalled => assert!(stalled.unwrap()),
            }

            let mut sent = server.write(&[7; 100]).unwrap();
            server.set_nonblocking(true).unwrap();
            while fills && let Ok(more) = server.write(&[7; 10_000]) {
                sent += more;
            }
            server.set_nonblocking(false).unwrap();
            assert_eq!(
                tcp_table::waiting(own, connection.remote(), connection.local()),
                sent as u64
            );
            // More than can be sent without acknowledgements.
            std::thread::scope(|scope| {
                scope.spawn(|| (&client).write_all(&vec![1; 8 << 20]).unwrap());
                server.read_exact(&mut vec![0; 8 << 20]).unwrap();
            });
            drop(server);
            client.set_nonblocking(true).unwrap();
            assert_eq!(
                client.read(&mut [0]).unwrap_err().kind(),
                io::ErrorKind::WouldBlock
            );

            drop(connection);
            client.set_nonblocking(false).unwrap();
            let mut read = Vec::new();
            client.read_to_end(&mut read).unwrap();
            assert!(read == vec![7; sent]);
        }
    }
}
