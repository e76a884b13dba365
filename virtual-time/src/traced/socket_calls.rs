//! The system calls that make and connect the sockets which the [network](crate::network) carries.
//!
//! The kernel's socket has none of their state. So once a socket is known to be ours, a call must not go to the kernel even if it fails.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;
use partita_kernel::ptrace::Registers;
use rustix::event::PollFlags;
use rustix::net::Shutdown;

use super::messages::Message;
use super::open_file::Open;
use super::state::Call;
use super::waits::{After, Answer, Files, Wanted, answer, error};
use crate::Departure;
use crate::kernel_files::is_blocking;
use crate::network::{Network, Protocol, SocketId, State};

/// The bits of a socket's type that are not flags.
const TYPE: i32 = 0xf;

impl Call<'_, '_> {
    pub(super) fn network(&mut self) -> nix::Result<&mut Network> {
        Ok(self.world.server.as_mut().ok_or(Errno::ENOSYS)?.network)
    }

    /// A socket of ours, and our copy of its descriptor. For any other it fails, so that the kernel gets the call.
    pub(super) fn carried(&mut self, descriptor: u64) -> nix::Result<(SocketId, Arc<OwnedFd>)> {
        match self.subject(descriptor)? {
            Open::Carried(id, file) => Ok((id, file)),
            _ => Err(Errno::ENOTSOCK),
        }
    }

    /// Waits for a socket, if the call may. `timeout` is the option that limits this, and so says whether it waits to read or to write.
    pub(super) fn await_socket(
        &mut self,
        id: SocketId,
        file: &OwnedFd,
        flags: i32,
        timeout: i32,
    ) -> nix::Result<Answer> {
        if self.progress().woken.is_none() && !is_blocking(file) || flags & libc::MSG_DONTWAIT != 0 {
            return Ok(self.would_block());
        }
        let socket = self.network()?.socket(id);
        let wanted = match timeout {
            libc::SO_RCVTIMEO => Wanted::NewsAfter(socket.readiness.news()),
            _ => Wanted::Events(PollFlags::OUT | PollFlags::ERR),
        };
        let (sockets, timeout) = (
            vec![(Arc::clone(&socket.readiness), wanted)],
            socket.options.timeout(timeout),
        );
        Ok(self.block(
            Files {
                sockets,
                ..Files::default()
            },
            timeout,
        ))
    }

    /// Lets the kernel make a stream socket with these flags in place of the call.
    pub(super) fn make_socket(&mut self, domain: i32, flags: i32, after: After) -> Answer {
        let registers = Registers {
            orig_rax: libc::SYS_socket as u64,
            rdi: domain as u64,
            rsi: (libc::SOCK_STREAM | flags) as u64,
            rdx: 0,
            ..self.registers()
        };
        Answer::Then(Some(registers), after)
    }

    pub(super) fn socket(&mut self, domain: i32, kind: i32, protocol: i32) -> Answer {
        match (domain, kind & TYPE, protocol) {
            (libc::AF_INET, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => {
                Answer::Then(None, After::Socket(Protocol::Tcp))
            }
            (libc::AF_INET, libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => {
                Answer::Then(None, After::Socket(Protocol::Udp))
            }
            (libc::AF_INET, _, libc::IPPROTO_MPTCP) => {
                // Go tries it for each listener.
                self.depart(Departure::refused("a socket for MPTCP", Errno::EPROTONOSUPPORT).routine());
                error(libc::EPROTONOSUPPORT)
            }
            (libc::AF_INET, libc::SOCK_STREAM | libc::SOCK_SEQPACKET, _) => {
                Answer::Refused("a socket for SCTP", Errno::EPROTONOSUPPORT)
            }
            (libc::AF_INET6, ..) => Answer::Refused("a socket for IPv6", Errno::EAFNOSUPPORT),
            (libc::AF_INET | libc::AF_PACKET, ..) => {
                self.depart(Departure::faked("a socket for ICMP or raw packets"));
                Answer::Pass
            }
            _ => Answer::Pass,
        }
    }

    pub(super) fn has_made_socket(&mut self, descriptor: u64, protocol: Protocol) -> nix::Result<()> {
        let server = self.world.server.as_mut().ok_or(Errno::ENOSYS)?;
        let id = server.network.create(server.host, protocol);
        self.adopt(descriptor, id).map(drop)
    }

    fn adopt(&mut self, descriptor: u64, id: SocketId) -> nix::Result<Arc<OwnedFd>> {
        let (file, status) = self.file_and_status(descriptor)?;
        let file = Arc::new(file);
        self.network()?.open(id, &file, status.st_ino)?;
        self.remember(descriptor, Open::Carried(id, Arc::clone(&file)));
        Ok(file)
    }

    pub(super) fn bind(&mut self, descriptor: u64, name: [u64; 2]) -> nix::Result<Answer> {
        let ((id, _), now) = (self.carried(descriptor)?, self.now);
        let address = self.read_address(name).and_then(|address| match address {
            Some(address) => Ok(address),
            // Linux forgives a missing family if the address is 0.0.0.0.
            None => match self.tracee.read(name[0], 8)?[..] {
                [_, _, high, low, 0, 0, 0, 0] => Ok(SocketAddrV4::new(
                    Ipv4Addr::UNSPECIFIED,
                    u16::from_be_bytes([high, low]),
                )),
                _ => Err(Errno::EAFNOSUPPORT),
            },
        });
        Ok(answer(
            address.and_then(|address| self.network()?.bind(id, address, now)),
        ))
    }

    pub(super) fn listen(&mut self, descriptor: u64, backlog: u32) -> nix::Result<Answer> {
        let ((id, file), now) = (self.carried(descriptor)?, self.now);
        let network = self.network()?;
        let listens = network.listen(id, backlog, now);
        if listens.is_ok() && network.has_namespace(id) {
            // Only for scripts that look for the listener with `ss`. Nothing reaches it.
            let _ = rustix::net::bind(&file, &network.socket(id).local)
                .and_then(|()| rustix::net::listen(&file, 0));
        }
        Ok(answer(listens))
    }

    pub(super) fn connect(&mut self, descriptor: u64, name: [u64; 2]) -> nix::Result<Answer> {
        let (id, file) = match self.subject(descriptor)? {
            Open::Carried(id, file) => (id, file),
            Open::Kernel(_, file) => return Ok(self.connect_in_kernel(&file)),
            _ => return Ok(Answer::Pass),
        };
        self.is_at_work();
        let (to, now, has_waited) = (self.read_address(name), self.now, self.progress().woken.is_some());
        let network = self.network()?;
        if network.socket(id).protocol == Protocol::Udp {
            return Ok(answer(to.and_then(|to| network.set_peer(id, to, now))));
        }
        if has_waited && network.socket(id).remote.port() == 0 {
            // Another thread has shut it down.
            return Ok(answer(Err(network
                .change(id, |it| it.error.take())
                .unwrap_or(Errno::ECONNABORTED))));
        }
        let mut connect = || network.connect(id, to?, now);
        let connected = match connect() {
            // On its own host, it has its answer already.
            Err(Errno::EINPROGRESS | Errno::EALREADY) if is_blocking(&file) => connect(),
            connected => return Ok(answer(connected)),
        };
        if connected != Err(Errno::EALREADY) {
            return Ok(answer(connected));
        }
        Ok(match self.await_socket(id, &file, 0, libc::SO_SNDTIMEO)? {
            Answer::Return(result) if result == -i64::from(libc::EAGAIN) => error(libc::EINPROGRESS),
            answer => answer,
        })
    }

    pub(super) fn accept(
        &mut self,
        descriptor: u64,
        address: u64,
        length: u64,
        flags: i32,
    ) -> nix::Result<Answer> {
        let Ok((id, file)) = self.carried(descriptor) else {
            return self.read(descriptor, &Message::with_name([0; 2], 0, [0; 2]));
        };
        match self.network()?.can_accept(id) {
            _ if flags & !(libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK) != 0 => Ok(error(libc::EINVAL)),
            Ok(()) => {
                self.is_at_work();
                Ok(self.make_socket(libc::AF_INET, flags, After::Accept(id, address, length)))
            }
            Err(Errno::EAGAIN) => self.await_socket(id, &file, 0, libc::SO_RCVTIMEO),
            failed => Ok(answer(failed)),
        }
    }

    pub(super) fn has_accepted(
        &mut self,
        listener: SocketId,
        descriptor: u64,
        address: u64,
        length: u64,
    ) -> nix::Result<()> {
        let id = self.network()?.accept(listener)?;
        let file = self.adopt(descriptor, id)?;
        let socket = self.network()?.socket(id);
        for (&option, value) in &socket.options.0 {
            // The kernel has taken the same from the listener.
            let _ = partita_kernel::sockets::set_option(&file, option, value);
        }
        match socket.remote {
            peer if address != 0 => self.write_address(address, length, peer),
            _ => Ok(()),
        }
    }

    pub(super) fn socket_address(
        &mut self,
        descriptor: u64,
        buffer: u64,
        length: u64,
        is_own: bool,
    ) -> nix::Result<Answer> {
        let (id, _) = self.carried(descriptor)?;
        let socket = self.network()?.socket(id);
        let address = match socket.state {
            _ if is_own => socket.local,
            State::Connected if socket.remote.port() != 0 => socket.remote,
            _ => return Ok(error(libc::ENOTCONN)),
        };
        Ok(answer(self.write_address(buffer, length, address)))
    }

    pub(super) fn shut_down(&mut self, descriptor: u64, how: i32) -> nix::Result<Answer> {
        let ((id, file), now) = (self.carried(descriptor)?, self.now);
        if !(libc::SHUT_RD..=libc::SHUT_RDWR).contains(&how) {
            return Ok(error(libc::EINVAL));
        }
        let (network, reading) = (self.network()?, how != libc::SHUT_WR);
        if reading && network.socket(id).state == State::Listening {
            let _ = rustix::net::shutdown(&file, Shutdown::Read);
        }
        Ok(answer(network.shut_down(id, reading, how != libc::SHUT_RD, now)))
    }
}
