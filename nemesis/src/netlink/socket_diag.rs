//! Asks the kernel about one TCP socket (sock_diag(7)).

use std::io;
use std::net::SocketAddrV4;

use nix::libc;
use nix::sys::socket::SockProtocol;

use super::Netlink;

// linux/sock_diag.h and linux/inet_diag.h
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const ANY_STATE: [u8; 4] = [0xff; 4];
const ANY_COOKIE: [u8; 8] = [0xff; 8];
/// Where struct inet_diag_msg has the two ports, and the inode.
const PORTS_AT: usize = 4;
const INODE_AT: usize = 68;

/// The inode of the socket with this local address that is connected to `remote`; 0 if it was closed.
///
/// # Errors
/// When there is none, or the kernel can't be asked. It gives the same error for both.
pub(crate) fn inode(local: SocketAddrV4, remote: SocketAddrV4) -> io::Result<u64> {
    let byte = |number| u8::try_from(number).map_err(io::Error::other);
    let ports = [local, remote].map(|end| end.port().to_be_bytes()).concat();
    // struct inet_diag_req_v2: family, protocol, extensions, padding, states; ports, addresses, interface, cookie
    let mut request = vec![byte(libc::AF_INET)?, byte(libc::IPPROTO_TCP)?, 0, 0];
    request.extend(ANY_STATE);
    request.extend(&ports);
    for end in [local, remote] {
        request.extend(end.ip().octets());
        request.extend([0; 12]);
    }
    request.extend([0; 4]);
    request.extend(ANY_COOKIE);
    let answer = Netlink::open_for(SockProtocol::NetlinkSockDiag)?.get(SOCK_DIAG_BY_FAMILY, 0, &request)?;
    let word = |at: usize| answer.get(at..)?.first_chunk::<4>();
    match (word(PORTS_AT), word(INODE_AT)) {
        // Without such a connection, the kernel reports a socket that listens there.
        (Some(found), Some(inode)) if found[..] == ports => Ok(u32::from_ne_bytes(*inode).into()),
        _ => Err(io::ErrorKind::NotFound.into()),
    }
}
