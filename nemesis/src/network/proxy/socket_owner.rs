//! Finds the node whose process owns the other end of a loopback connection.
//!
//! All nodes of a black-box target connect to one advertised address, so the address does not identify them.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use crate::netlink::socket_diag;
use crate::procfs;
use crate::tcp_table;

/// Finds the end whose process holds the socket with this local address, connected to `remote`. `None` if it
/// is gone. A process that is not a node's counts as a client. `leaders` are the nodes' pids by position.
pub(super) fn who(local: SocketAddr, remote: SocketAddr, leaders: &BTreeMap<usize, i32>) -> Option<usize> {
    let inode = asked(local, remote).or_else(|| searched(local, remote));
    let inode = inode.filter(|inode| *inode != 0)?;
    let holds = |pid| tcp_table::held_by(pid).any(|(held, _)| held == inode);
    let of_node = leaders.iter().find(|(_, pid)| holds(**pid)).or_else(|| {
        let child_holds = |pid| procfs::family(pid).into_iter().any(holds);
        leaders.iter().find(|(_, pid)| child_holds(**pid))
    });
    of_node.map(|(node, _)| *node)
}

/// The inode of a socket, if the kernel tells it.
fn asked(local: SocketAddr, remote: SocketAddr) -> Option<u64> {
    match (local, remote) {
        (SocketAddr::V4(local), SocketAddr::V4(remote)) => socket_diag::inode(local, remote).ok(),
        _ => None,
    }
}

/// Finds the inode of a socket on any kernel. It goes through all connections of the machine: on a busy one, nodes that start
/// together wait a second for their links.
fn searched(local: SocketAddr, remote: SocketAddr) -> Option<u64> {
    let mut sockets = tcp_table::read("self").into_iter();
    let found = sockets.find(|socket| (socket.local, socket.remote) == (local, remote) && socket.inode != 0);
    Some(found?.inode)
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn finds_the_process_that_connected() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let remote = listener.local_addr().unwrap();
        let stream = TcpStream::connect(remote).unwrap();
        let local = stream.local_addr().unwrap();
        let own = std::process::id().cast_signed();
        assert_eq!(who(local, remote, &BTreeMap::from([(3, own)])), Some(3));
        assert_eq!(who(local, remote, &BTreeMap::new()), None);
        drop(stream);
        assert_eq!(who(local, remote, &BTreeMap::from([(3, own)])), None);
    }

    #[test]
    fn sock_diag_and_procfs_find_the_same_socket() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let remote = listener.local_addr().unwrap();
        let plain = TcpStream::connect(remote).unwrap();
        // Java dials like this, where the machine has IPv6.
        let mapped = TcpStream::connect(("::ffff:127.0.0.1", remote.port())).ok();
        for stream in [plain].into_iter().chain(mapped) {
            let local = SocketAddr::new(remote.ip(), stream.local_addr().unwrap().port());
            let inode = Some(nix::sys::stat::fstat(&stream).unwrap().st_ino);
            assert_eq!((asked(local, remote), searched(local, remote)), (inode, inode));
        }
        assert_eq!(
            asked(remote, SocketAddr::new(remote.ip(), 1)),
            None,
            "it only listens"
        );
    }
}
