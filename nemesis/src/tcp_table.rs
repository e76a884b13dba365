//! The TCP sockets of a network namespace, as `/proc` lists them (proc_pid_net(5)), who holds them, and copies of them.

use std::fmt::Display;
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{OwnedFd, RawFd};

use partita_kernel::descriptors;
pub(crate) use partita_kernel::descriptors::why_unreachable;
use rustix::net::connect_unspec;
use socket2::SockRef;

#[derive(Clone, Copy, Debug)]
pub(crate) struct TcpSocket {
    pub(crate) local: SocketAddr,
    pub(crate) remote: SocketAddr,
    pub(crate) is_established: bool,
    /// How many of the bytes written to it the other end has not acknowledged.
    pub(crate) waiting: u64,
    /// 0 if it belongs to nobody any more.
    pub(crate) inode: u64,
}

/// The sockets in the namespace of a process; none if it is gone.
pub(crate) fn read(process: impl Display) -> Vec<TcpSocket> {
    let tables = ["tcp", "tcp6"].map(|table| fs::read_to_string(format!("/proc/{process}/net/{table}")));
    let lines = tables.iter().flatten().flat_map(|table| table.lines());
    lines.filter_map(socket).collect()
}

/// How many bytes wait to be sent on a connection in the namespace of a process.
pub(crate) fn waiting(pid: i32, local: SocketAddr, remote: SocketAddr) -> u64 {
    let socket = read(pid)
        .into_iter()
        .find(|socket| (socket.local, socket.remote) == (local, remote));
    socket.map_or(0, |socket| socket.waiting)
}

/// The sockets that a process holds: their inodes, each with its descriptor.
pub(crate) fn held_by(pid: i32) -> impl Iterator<Item = (u64, RawFd)> {
    let entries = fs::read_dir(format!("/proc/{pid}/fd"))
        .into_iter()
        .flatten()
        .flatten();
    let descriptors = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    descriptors.filter_map(move |descriptor| Some((inode(pid, descriptor)?, descriptor)))
}

/// The inode of a process's descriptor, if that is a socket.
pub(crate) fn inode(pid: i32, descriptor: RawFd) -> Option<u64> {
    let link = fs::read_link(format!("/proc/{pid}/fd/{descriptor}")).ok()?;
    link.to_str()?
        .strip_prefix("socket:[")?
        .strip_suffix(']')?
        .parse()
        .ok()
}

/// A copy of a process's descriptor, if that is still the socket with this inode.
pub(crate) fn borrow(pid: i32, descriptor: RawFd, wanted: u64) -> Option<OwnedFd> {
    inode(pid, descriptor).filter(|inode| *inode == wanted)?;
    let copy = descriptors::copy(pid, descriptor).ok()?;
    // The number may have gone to another file meanwhile.
    (rustix::fs::fstat(&copy).ok()?.st_ino == wanted).then_some(copy)
}

/// Resets the wanted connections of these processes, which share a network namespace. Both ends get `ECONNRESET`. Returns how many
/// the kernel then showed as not connected.
pub(crate) fn reset(holders: &[i32], is_wanted: impl Fn(&TcpSocket) -> bool) -> u64 {
    let mut sockets = holders.first().map(read).unwrap_or_default();
    sockets.retain(|socket| socket.is_established && is_wanted(socket));
    let held = holders
        .iter()
        .flat_map(|&pid| held_by(pid).map(move |it| (pid, it)));
    let copies = held.filter_map(|(pid, (inode, descriptor))| {
        sockets.swap_remove(sockets.iter().position(|it| it.inode == inode)?);
        borrow(pid, descriptor, inode)
    });
    // Connecting to AF_UNSPEC dissolves a connection (connect(2)). Unlike SOCK_DESTROY, every kernel has that.
    let is_reset = |copy: &OwnedFd| connect_unspec(copy).is_ok() && SockRef::from(copy).peer_addr().is_err();
    copies.filter(is_reset).count() as u64
}

/// A line has a number, the local and the remote address, the state, the lengths of both queues, ..., and tenth the inode.
fn socket(line: &str) -> Option<TcpSocket> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    Some(TcpSocket {
        inode: fields.get(9)?.parse().ok()?,
        local: parse(fields[1])?,
        remote: parse(fields[2])?,
        is_established: fields[3] == "01",
        waiting: u64::from_str_radix(fields[4].split_once(':')?.0, 16).ok()?,
    })
}

/// An address as the kernel prints it: 32-bit words in the machine's order, in hexadecimal.
fn parse(text: &str) -> Option<SocketAddr> {
    let (address, port) = text
        .split_once(':')
        .filter(|(address, _)| address.len().is_multiple_of(8))?;
    let words = address.as_bytes().chunks(8).map(|word| {
        let word = u32::from_str_radix(std::str::from_utf8(word).ok()?, 16).ok()?;
        Some(word.to_ne_bytes())
    });
    let bytes: Vec<u8> = words.collect::<Option<Vec<_>>>()?.concat();
    let address = match bytes.len() {
        4 => IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?),
        // A node may use an IPv6 socket for both families. Its peer then has an IPv4-mapped address.
        16 => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
        _ => return None,
    };
    Some(SocketAddr::new(address, u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reset_reaches_both_ends_and_spares_other_connections() {
        use std::io::{self, Read as _, Write as _};
        use std::net::{TcpListener, TcpStream};
        if let Some(why) = why_unreachable() {
            partita_skip::skip_optional(&why, false);
            return;
        }
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let connect = || {
            (
                TcpStream::connect(listener.local_addr().unwrap()).unwrap(),
                listener.accept().unwrap().0,
            )
        };
        let ((client, server), (mut spared, mut its_server)) = (connect(), connect());
        let ends = (client.local_addr().unwrap(), client.peer_addr().unwrap());
        assert_eq!(
            reset(&[std::process::id().cast_signed()], |it| (it.local, it.remote)
                == ends),
            1
        );
        for mut end in [client, server] {
            assert_eq!(
                end.read(&mut [0]).unwrap_err().kind(),
                io::ErrorKind::ConnectionReset
            );
        }
        spared.write_all(b"x").unwrap();
        its_server.read_exact(&mut [0]).unwrap();
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn reads_addresses_of_both_kinds() {
        let expected = Some("127.0.0.1:8080".parse().unwrap());
        assert_eq!(parse("0100007F:1F90"), expected);
        assert_eq!(parse("0000000000000000FFFF00000100007F:1F90"), expected);
        for bad in ["", "0100007F", "0100007:1F90", "01zz007F:1F90", "0100007F:1F901"] {
            assert_eq!(parse(bad), None, "{bad}");
        }
    }
}
