//! The system calls on TCP sockets, which the [network](crate::network) carries. Those on other sockets go to the kernel.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use partita_kernel::ptrace::Registers;
use rustix::fs::{FileType, OFlags, Stat, fcntl_getfl};

use super::state::Call;
use super::waits::{After, Answer, Awaited, Files, Wait, error};
use crate::MICROSECOND;
use crate::network::{Network, SocketId, State};

/// The bits of a socket's type that are not flags.
const TYPE: i32 = 0xf;
const ADDRESS_LENGTH: usize = size_of::<libc::sockaddr_in>();
/// The most bytes of an option. `TCP_INFO` is the longest.
const OPTION_MAX: usize = 512;
/// What Linux reports for a new socket's buffers is about this.
const BUFFER_SIZE: u32 = 128 << 10;

pub(super) fn is_blocking(file: &OwnedFd) -> bool {
    fcntl_getfl(file).is_ok_and(|flags| !flags.contains(OFlags::NONBLOCK))
}

/// `None` for any other file, which may have the same number on its own file system.
pub(super) fn socket_inode(status: &Stat) -> Option<u64> {
    (FileType::from_raw_mode(status.st_mode) == FileType::Socket).then_some(status.st_ino)
}

fn result(done: nix::Result<()>) -> Answer {
    done.map_or_else(|errno| error(errno as i32), |()| Answer::Return(0))
}

/// Waits until a socket is writable, and then handles the call anew.
fn until_writable(file: OwnedFd) -> Answer {
    let files = Files {
        files: vec![(file, PollFlags::POLLOUT)],
        ..Files::default()
    };
    Answer::Wait(Wait::on(Awaited::Writable(files), None))
}

impl Call<'_, '_> {
    pub(super) fn network(&mut self) -> nix::Result<&mut Network> {
        Ok(self.world.server.as_mut().ok_or(Errno::ENOSYS)?.network)
    }

    /// The TCP socket that the Unix socket with this status stands for.
    pub(super) fn socket_of(&self, status: &Stat) -> Option<SocketId> {
        self.world.server.as_ref()?.network.find(socket_inode(status)?)
    }

    /// Our copy of a descriptor, and its TCP socket. For any other it fails, so that the kernel gets the call.
    fn carried(&self, descriptor: u64) -> nix::Result<(OwnedFd, SocketId)> {
        let (file, status) = self.file_and_status(descriptor)?;
        Ok((file, self.socket_of(&status).ok_or(Errno::ENOTSOCK)?))
    }

    /// Lets the kernel make a Unix socket with these flags in place of the call.
    pub(super) fn make_unix_socket(&mut self, flags: i32, after: After) -> Answer {
        let registers = Registers {
            orig_rax: libc::SYS_socket as u64,
            rdi: libc::AF_UNIX as u64,
            rsi: (libc::SOCK_STREAM | flags) as u64,
            rdx: 0,
            ..self.registers()
        };
        Answer::Then(Some(registers), after)
    }

    pub(super) fn socket(&mut self, domain: i32, kind: i32, protocol: i32) -> Answer {
        match (domain, kind & TYPE, protocol) {
            (libc::AF_INET, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => {
                self.make_unix_socket(kind & !TYPE, After::Socket)
            }
            // Programs try MPTCP and IPv6 first, and do without them.
            (libc::AF_INET, libc::SOCK_STREAM, _) => {
                Answer::Refused("a socket for MPTCP or SCTP", Errno::EPROTONOSUPPORT)
            }
            (libc::AF_INET6, ..) => Answer::Refused("a socket for IPv6", Errno::EAFNOSUPPORT),
            _ => Answer::Pass,
        }
    }

    pub(super) fn has_made_socket(&mut self, descriptor: u64) -> nix::Result<()> {
        let inode = self.file_and_status(descriptor)?.1.st_ino;
        let server = self.world.server.as_mut().ok_or(Errno::ENOSYS)?;
        server.network.create(server.host, inode);
        Ok(())
    }

    fn read_address(&self, address: u64) -> nix::Result<SocketAddrV4> {
        let bytes = self.tracee.read(address, 8)?;
        let [family @ .., high, low] = bytes.as_chunks::<4>().0[0];
        match i32::from(u16::from_ne_bytes(family)) {
            libc::AF_INET => Ok(SocketAddrV4::new(
                Ipv4Addr::from(bytes.as_chunks::<4>().0[1]),
                u16::from_be_bytes([high, low]),
            )),
            _ => Err(Errno::EAFNOSUPPORT),
        }
    }

    /// Writes as much of a result as its buffer takes, whose size is at `length`.
    fn write_result(&self, buffer: u64, length: u64, bytes: &[u8]) -> nix::Result<()> {
        let bytes = &bytes[..bytes.len().min(self.tracee.read_u32(length)? as usize)];
        self.tracee.write(buffer, bytes)?;
        self.tracee.write(length, &(bytes.len() as u32).to_ne_bytes())
    }

    fn write_address(&self, buffer: u64, length: u64, address: SocketAddrV4) -> nix::Result<()> {
        let family = (libc::AF_INET as u16).to_ne_bytes();
        let mut bytes = [&family[..], &address.port().to_be_bytes(), &address.ip().octets()].concat();
        bytes.resize(ADDRESS_LENGTH, 0);
        self.write_result(buffer, length, &bytes)
    }

    /// For a socket that is not TCP's, and the address that a call names. Only TCP leads from one node to another.
    fn without_tcp(&mut self, address: u64) -> nix::Result<Answer> {
        let address = *self.read_address(address)?.ip();
        Ok(
            match !address.is_loopback() && self.network()?.host_at(address, 0).is_some() {
                true => Answer::Udp,
                false => Answer::Pass,
            },
        )
    }

    pub(super) fn bind(&mut self, descriptor: u64, address: u64) -> nix::Result<Answer> {
        let Ok((_, id)) = self.carried(descriptor) else {
            return self.without_tcp(address);
        };
        let address = self.read_address(address);
        Ok(result(
            address.and_then(|address| self.network()?.bind(id, address)),
        ))
    }

    pub(super) fn listen(&mut self, descriptor: u64) -> nix::Result<Answer> {
        let (file, id) = self.carried(descriptor)?;
        Ok(result(self.network()?.listen(id, &file)))
    }

    pub(super) fn connect(&mut self, descriptor: u64, address: u64) -> nix::Result<Answer> {
        let Ok((file, id)) = self.carried(descriptor) else {
            return self.without_tcp(address);
        };
        let (to, now) = (self.read_address(address), self.now);
        self.is_at_work();
        Ok(
            match to.and_then(|to| self.network()?.connect(id, &file, to, now)) {
                Err(Errno::EINPROGRESS | Errno::EALREADY) if is_blocking(&file) => until_writable(file),
                connected => result(connected),
            },
        )
    }

    pub(super) fn accept(&mut self, descriptor: u64, address: u64, length: u64) -> nix::Result<Answer> {
        let answer = self.read(descriptor, None, 0)?;
        let (Answer::Pass, Ok((_, listener))) = (&answer, self.carried(descriptor)) else {
            return Ok(answer);
        };
        // Otherwise the kernel would write the address of a Unix socket.
        let registers = Registers {
            rsi: 0,
            rdx: 0,
            ..self.registers()
        };
        Ok(Answer::Then(
            Some(registers),
            After::Accept(listener, address, length),
        ))
    }

    pub(super) fn has_accepted(
        &mut self,
        listener: SocketId,
        descriptor: u64,
        address: u64,
        length: u64,
    ) -> nix::Result<()> {
        let inode = self.file_and_status(descriptor)?.1.st_ino;
        match self.network()?.accepted(listener, inode) {
            Some(peer) if address != 0 => self.write_address(address, length, peer),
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
        let (_, id) = self.carried(descriptor)?;
        let socket = self.network()?.socket(id);
        let address = match socket.state {
            _ if is_own => socket.local,
            State::Open => socket.remote,
            _ => return Ok(error(libc::ENOTCONN)),
        };
        Ok(result(self.write_address(buffer, length, address)))
    }

    pub(super) fn set_option(
        &mut self,
        descriptor: u64,
        option: (i32, i32),
        value: u64,
    ) -> nix::Result<Answer> {
        let (_, id) = self.carried(descriptor)?;
        let number = self.tracee.read_u32(value).unwrap_or_default();
        match option {
            (libc::SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => return Ok(Answer::Pass),
            (libc::SOL_SOCKET, libc::SO_LINGER) => {
                let seconds = self.tracee.read_u32(value + 4)?;
                self.network()?.socket(id).resets_at_close = number != 0 && seconds == 0;
                return Ok(Answer::Pass);
            }
            _ => self.network()?.socket(id).options.insert(option, number),
        };
        Ok(Answer::Return(0))
    }

    pub(super) fn get_option(
        &mut self,
        descriptor: u64,
        option: (i32, i32),
        buffer: u64,
        length: u64,
    ) -> nix::Result<Answer> {
        let (_, id) = self.carried(descriptor)?;
        let socket = self.network()?.socket(id);
        let number = match (option, socket.options.get(&option)) {
            (_, Some(&set)) => set,
            ((libc::SOL_SOCKET, libc::SO_ERROR), _) => socket.error.take().map_or(0, |errno| errno as u32),
            ((libc::SOL_SOCKET, libc::SO_DOMAIN), _) => libc::AF_INET as u32,
            ((libc::SOL_SOCKET, libc::SO_PROTOCOL), _) => libc::IPPROTO_TCP as u32,
            ((libc::SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF), _) => BUFFER_SIZE,
            ((libc::SOL_SOCKET, _), _) => return Ok(Answer::Pass),
            ((libc::IPPROTO_TCP, libc::TCP_INFO), _) => {
                return Ok(result(self.write_result(buffer, length, &[0; OPTION_MAX])));
            }
            _ => 0,
        };
        Ok(result(self.write_result(buffer, length, &number.to_ne_bytes())))
    }

    pub(super) fn shut_down(&mut self, descriptor: u64, how: i32) -> nix::Result<Answer> {
        let ((_, id), now) = (self.carried(descriptor)?, self.now);
        if matches!(how, libc::SHUT_WR | libc::SHUT_RDWR) {
            self.network()?.finish(id, now);
        }
        Ok(Answer::Pass)
    }

    /// `sendto` and `sendmsg`. `address` is 0 unless the call names a receiver.
    pub(super) fn send_to(
        &mut self,
        descriptor: u64,
        pieces: &[[u64; 2]],
        flags: i32,
        address: u64,
    ) -> nix::Result<Answer> {
        match self.carried(descriptor) {
            Ok((file, id)) => self.send(file, id, pieces, flags),
            Err(_) => self.without_tcp(address),
        }
    }

    pub(super) fn send_message(&mut self, descriptor: u64, header: u64, flags: i32) -> nix::Result<Answer> {
        // struct msghdr begins with an address and its length, and a list of pieces and its length.
        let [address, _, pieces, count] = self.tracee.read_words(header)?.map(i64::cast_unsigned);
        self.send_to(descriptor, &self.pieces(pieces, count)?, flags, address)
    }

    /// For the calls with which the kernel would move bytes into a socket past us. Callers fall back to plain writes.
    pub(super) fn refuse_on_socket(
        &mut self,
        descriptor: u64,
        call: &'static str,
        errno: Errno,
    ) -> nix::Result<Answer> {
        self.carried(descriptor).map(|_| Answer::Refused(call, errno))
    }

    pub(super) fn send(
        &mut self,
        file: OwnedFd,
        id: SocketId,
        pieces: &[[u64; 2]],
        flags: i32,
    ) -> nix::Result<Answer> {
        let (now, room) = (self.now, self.network()?.room(id));
        let socket = self.network()?.socket(id);
        if let Some(errno) = socket.error.take() {
            return Ok(error(errno as i32));
        }
        let blocks = || is_blocking(&file) && flags & libc::MSG_DONTWAIT == 0;
        let wanted = pieces
            .iter()
            .fold(0, |sum: u64, &[_, length]| sum.saturating_add(length));
        let most = match socket.state {
            State::Open if !socket.has_finished && wanted <= room as u64 => wanted,
            // A caller that blocks expects all to be taken. It waits at its next write instead.
            State::Open if !socket.has_finished && room > 0 => {
                if blocks() {
                    wanted
                } else {
                    room as u64
                }
            }
            State::Open | State::Connecting if !socket.has_finished => {
                return Ok(if blocks() {
                    until_writable(file)
                } else {
                    error(libc::EAGAIN)
                });
            }
            // The kernel has the right error, and sends SIGPIPE.
            _ => return Ok(Answer::Pass),
        };
        let Ok(bytes) = self.gather(pieces, most) else {
            return Ok(error(libc::EFAULT));
        };
        let length = bytes.len() as i64;
        if length == 0 {
            return Ok(Answer::Return(0));
        }
        self.network()?.send(id, &file, bytes, now + MICROSECOND);
        self.is_at_work();
        Ok(self.has_sent(length))
    }
}
