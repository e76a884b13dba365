//! The calls on sockets that neither nix, rustix nor socket2 offers safely.

use std::io;
use std::os::fd::{AsRawFd as _, BorrowedFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc::{self, c_int, socklen_t};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};

const PACKET_OPTIONS: [(c_int, &str); 2] = [
    // Checksums and segmentation stay with the kernel: a frame holds up to 64 KiB.
    (libc::PACKET_VNET_HDR, "PACKET_VNET_HDR"),
    (libc::PACKET_QDISC_BYPASS, "PACKET_QDISC_BYPASS"),
];

/// For how long no data has arrived on a TCP connection.
pub fn silence(socket: BorrowedFd<'_>) -> nix::Result<Duration> {
    let mut length = size_of::<libc::tcp_info>() as socklen_t;
    #[expect(
        unsafe_code,
        reason = "a C struct that is valid when zeroed; the kernel fills at most its length"
    )]
    let (result, info) = unsafe {
        let mut info: libc::tcp_info = std::mem::zeroed();
        let (socket, into) = (socket.as_raw_fd(), (&raw mut info).cast());
        let result = libc::getsockopt(socket, libc::IPPROTO_TCP, libc::TCP_INFO, into, &raw mut length);
        (result, info)
    };
    Errno::result(result)?;
    Ok(Duration::from_millis(info.tcpi_last_data_recv.into()))
}

/// A socket that gets all frames of this protocol which come in at an interface (packet(7)). Each begins with a virtio header.
pub fn packet_socket(interface: i32, protocol: c_int) -> io::Result<OwnedFd> {
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    // Without a protocol nothing arrives yet, least of all from other interfaces.
    let socket = socket(AddressFamily::Packet, SockType::Raw, flags, None)?;
    for (option, name) in PACKET_OPTIONS {
        set_option(&socket, (libc::SOL_PACKET, option), &c_int::to_ne_bytes(1))
            .map_err(io::Error::from)
            .map_err(|error| io::Error::new(error.kind(), format!("{name}: {error}")))?;
    }
    let address = libc::sockaddr_ll {
        sll_family: libc::AF_PACKET as libc::sa_family_t,
        sll_protocol: u16::try_from(protocol).map_err(io::Error::other)?.to_be(),
        sll_ifindex: interface,
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 0,
        sll_addr: [0; 8],
    };
    let length = size_of_val(&address) as socklen_t;
    #[expect(unsafe_code, reason = "the address has this length, and outlives the call")]
    let result = unsafe { libc::bind(socket.as_raw_fd(), (&raw const address).cast(), length) };
    Errno::result(result)?;
    Ok(socket)
}

/// Sets the option of this level and name to any bytes. Those of netfilter are refused, as they hold pointers to write to.
pub fn set_option(socket: &OwnedFd, (level, name): (c_int, c_int), value: &[u8]) -> nix::Result<()> {
    const IPT_BASE_CTL: c_int = 64;
    if level == libc::IPPROTO_IP && name >= IPT_BASE_CTL {
        return Err(Errno::ENOPROTOOPT);
    }
    let (value, length) = (value.as_ptr().cast(), value.len() as socklen_t);
    #[expect(unsafe_code, reason = "the value has this length, and outlives the call")]
    let result = unsafe { libc::setsockopt(socket.as_raw_fd(), level, name, value, length) };
    Errno::result(result).map(drop)
}
