//! The options and ioctls of the sockets that we carry. The kernel checks and keeps the options, and we answer what depends on the state.

use nix::errno::Errno;
use nix::libc::{self, IPPROTO_IP, IPPROTO_TCP, IPPROTO_UDP, SOL_SOCKET};

use super::state::Call;
use super::waits::{Answer, answer, error};
use crate::Departure;
use crate::network::{Protocol, Socket, State};

/// The ioctls that ask for the bytes to read, those not acknowledged, those not sent, and whether an urgent one is next (tcp(7)).
pub(super) const SIOCINQ: i32 = 0x541b;
pub(super) const SIOCOUTQ: i32 = 0x5411;
pub(super) const SIOCOUTQNSD: i32 = 0x894b;
pub(super) const SIOCATMARK: i32 = 0x8905;
// From linux/udp.h and asm-generic/socket.h, since glibc and musl don't both have them.
const UDP_CORK: i32 = 1;
const UDP_SEGMENT: i32 = 103;
const SO_ZEROCOPY: i32 = 60;
/// No option has more bytes.
const OPTION_MAX: u32 = 4_096;
/// The headers of IP and TCP, with timestamps.
const HEADERS: u32 = 52;

/// What is amiss if a program switches this option on. Those that only tune the sizes and times of packets are not listed.
fn departure(option: (i32, i32)) -> Option<Departure> {
    let (faked, refused) = (Departure::faked, |call| {
        Departure::refused(call, Errno::ENOPROTOOPT)
    });
    Some(match option {
        (SOL_SOCKET, libc::SO_KEEPALIVE) => faked("setsockopt(SO_KEEPALIVE)").routine(),
        // gRPC sets it for each connection.
        (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => faked("setsockopt(TCP_USER_TIMEOUT)").routine(),
        (IPPROTO_TCP, libc::TCP_DEFER_ACCEPT) => faked("setsockopt(TCP_DEFER_ACCEPT)"),
        (SOL_SOCKET, libc::SO_TIMESTAMP | libc::SO_TIMESTAMPNS | libc::SO_TIMESTAMPING) => {
            faked("setsockopt(SO_TIMESTAMP)")
        }
        (IPPROTO_IP, libc::IP_RECVTTL | libc::IP_RECVTOS | libc::IP_RECVORIGDSTADDR) => {
            faked("setsockopt for the headers of packets")
        }
        (IPPROTO_IP, libc::IP_ADD_MEMBERSHIP) => faked("setsockopt(IP_ADD_MEMBERSHIP)"),
        (IPPROTO_UDP, UDP_CORK) => refused("setsockopt(UDP_CORK)"),
        (IPPROTO_UDP, UDP_SEGMENT) => refused("setsockopt(UDP_SEGMENT)"),
        (SOL_SOCKET, SO_ZEROCOPY) => refused("setsockopt(SO_ZEROCOPY)"),
        (SOL_SOCKET, libc::SO_PEEK_OFF) => refused("setsockopt(SO_PEEK_OFF)"),
        (IPPROTO_TCP, libc::TCP_ULP) => refused("setsockopt(TCP_ULP)"),
        (
            SOL_SOCKET,
            libc::SO_ATTACH_FILTER
            | libc::SO_ATTACH_BPF
            | libc::SO_ATTACH_REUSEPORT_CBPF
            | libc::SO_ATTACH_REUSEPORT_EBPF,
        ) => refused("setsockopt with a program of BPF"),
        _ => return None,
    })
}

/// The most bytes of a packet.
fn packet_size(socket: &Socket) -> u32 {
    if socket.remote.ip().is_loopback() || socket.remote.ip() == socket.local.ip() {
        65_535
    } else {
        1_500
    }
}

/// A `struct tcp_info` with the state, and the sizes and times of a healthy connection. It counts nothing.
fn tcp_info(socket: &Socket) -> Vec<u8> {
    let state = match (
        socket.state,
        socket.ends.has_finished,
        socket.ends.has_peer_finished,
    ) {
        (State::Connected, false, false) => 1,
        (State::Connecting, ..) => 2,
        (State::Connected, true, false) => 5,
        (State::Unconnected, ..) => 7,
        (State::Connected, false, true) => 8,
        (State::Connected, true, true) => 9,
        (State::Listening, ..) => 10,
    };
    let (mut words, packet) = ([0; 58], packet_size(socket));
    let segment = packet - HEADERS;
    // tcpi_state, rto, snd_mss, rcv_mss, pmtu, rtt, rttvar, snd_cwnd and advmss
    for (at, value) in [
        (0, state),
        (2, 200_000),
        (4, segment),
        (5, segment),
        (15, packet),
        (17, 300),
        (18, 100),
        (20, 10),
        (21, segment),
    ] {
        words[at] = value;
    }
    words.map(u32::to_ne_bytes).concat()
}

impl Call<'_, '_> {
    pub(super) fn set_option(
        &mut self,
        descriptor: u64,
        option: (i32, i32),
        value: u64,
        length: u32,
    ) -> nix::Result<Answer> {
        let ((id, file), now) = (self.carried(descriptor)?, self.now);
        let value = self.tracee.read(value, length.min(OPTION_MAX) as usize)?;
        let is_on = value.iter().any(|&byte| byte != 0) || option == (SOL_SOCKET, libc::SO_PEEK_OFF);
        if let Some(departure) = departure(option).filter(|_| is_on) {
            self.depart(departure);
            if let Some(errno) = departure.error {
                return Ok(error(errno as i32));
            }
        }
        // Whether these two are allowed would depend on the user.
        let option = match option {
            (SOL_SOCKET, libc::SO_SNDBUFFORCE) => (SOL_SOCKET, libc::SO_SNDBUF),
            (SOL_SOCKET, libc::SO_RCVBUFFORCE) => (SOL_SOCKET, libc::SO_RCVBUF),
            _ => option,
        };
        let (set, network) = (
            partita_kernel::sockets::set_option(&file, option, &value),
            self.network()?,
        );
        if set.is_ok() {
            network.change(id, |it| it.options.0.insert(option, value));
            network.offer_room(id, now);
        }
        if network.socket(id).options.linger() > Some(0) {
            self.depart(Departure::faked("setsockopt(SO_LINGER) with a time"));
        }
        Ok(answer(set))
    }

    pub(super) fn get_option(
        &mut self,
        descriptor: u64,
        option: (i32, i32),
        buffer: u64,
        length: u64,
    ) -> nix::Result<Answer> {
        let (id, _) = self.carried(descriptor)?;
        let network = self.network()?;
        let socket = network.socket(id);
        let (is_tcp, is_connected) = (socket.protocol == Protocol::Tcp, socket.state == State::Connected);
        let number = match option {
            (SOL_SOCKET, libc::SO_ERROR) => network
                .change(id, |it| it.error.take())
                .map_or(0, |errno| errno as u32),
            (SOL_SOCKET, libc::SO_ACCEPTCONN) => (socket.state == State::Listening).into(),
            (SOL_SOCKET, name @ (libc::SO_SNDBUF | libc::SO_RCVBUF)) => socket.buffer(name) as u32,
            (IPPROTO_IP, libc::IP_MTU) if is_connected => packet_size(socket),
            (IPPROTO_TCP, libc::TCP_MAXSEG) if is_tcp && is_connected => packet_size(socket) - HEADERS,
            (IPPROTO_TCP, libc::TCP_INFO) if is_tcp => {
                let info = tcp_info(socket);
                self.depart(Departure::faked("getsockopt(TCP_INFO)"));
                return Ok(answer(self.write_option(buffer, length, &info)));
            }
            (IPPROTO_UDP, UDP_SEGMENT) => {
                return Ok(Answer::Refused("getsockopt(UDP_SEGMENT)", Errno::ENOPROTOOPT));
            }
            _ => return Ok(Answer::Pass),
        };
        Ok(answer(self.write_option(buffer, length, &number.to_ne_bytes())))
    }

    /// Writes as much of a value as its buffer takes, whose size is at `length`.
    fn write_option(&self, buffer: u64, length: u64, bytes: &[u8]) -> nix::Result<()> {
        let bytes = &bytes[..bytes.len().min(self.tracee.read_u32(length)? as usize)];
        self.tracee.write(buffer, bytes)?;
        self.tracee.write(length, &(bytes.len() as u32).to_ne_bytes())
    }

    pub(super) fn control_socket(
        &mut self,
        descriptor: u64,
        request: i32,
        result: u64,
    ) -> nix::Result<Answer> {
        let (id, _) = self.carried(descriptor)?;
        let socket = self.network()?.socket(id);
        let number = match (request, socket.protocol) {
            (SIOCATMARK, Protocol::Tcp) => socket.inbox.is_at_mark().into(),
            (SIOCINQ | SIOCOUTQ | SIOCOUTQNSD, _) if socket.state == State::Listening => {
                return Ok(error(libc::EINVAL));
            }
            (SIOCINQ, _) => socket.unread(),
            (SIOCOUTQ | SIOCOUTQNSD, Protocol::Tcp) => socket.unsent,
            _ => return Ok(Answer::Pass),
        };
        Ok(answer(self.tracee.write(result, &(number as u32).to_ne_bytes())))
    }
}
