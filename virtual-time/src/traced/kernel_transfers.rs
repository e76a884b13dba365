//! Reads and writes of pipes, Unix sockets and the kernel's other files. The kernel gets a call once that can't block. What could
//! block halfway, we carry out in pieces on our copy of the descriptor.

use std::os::fd::OwnedFd;
use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;
use partita_kernel::ptrace::Registers;
use rustix::event::PollFlags;
use rustix::io::{ioctl_fionbio, ioctl_fionread};
use rustix::net::sockopt::{Timeout, socket_timeout};
use rustix::net::{RecvFlags, SendFlags};

use super::messages::Message;
use super::open_file::{Kind, Open};
use super::socket_transfers::Source;
use super::state::Call;
use super::waits::{After, Answer, Awaited, Files, Wait};
use crate::kernel_files::{errno, is_blocking, is_ready};
use crate::{Time, time};

/// How many bytes fit into any Unix socket that is writable.
const SMALL: usize = 2_048;
/// How many bytes of a stream we move at a time.
const PIECE: usize = 64 << 10;

fn timeout(kind: Kind, file: &OwnedFd, which: Timeout) -> Option<Time> {
    matches!(kind, Kind::Socket { .. }).then(|| socket_timeout(file, which).ok()?.map(time))?
}

/// Writes what fits, and fails with `EAGAIN` if nothing does.
pub(super) fn write_some(kind: Kind, file: &OwnedFd, bytes: &[u8]) -> nix::Result<usize> {
    if let Kind::Socket { .. } = kind {
        return rustix::net::send(file, bytes, SendFlags::DONTWAIT | SendFlags::NOSIGNAL).map_err(errno);
    }
    // A writable pipe has room for so many.
    let pieces = bytes
        .chunks(libc::PIPE_BUF)
        .take_while(|_| is_ready(file, PollFlags::OUT));
    match pieces
        .map(|piece| rustix::io::write(file, piece).map_err(errno))
        .sum()
    {
        Ok(0) => Err(Errno::EAGAIN),
        written => written,
    }
}

impl Call<'_, '_> {
    pub(super) fn read_in_kernel(
        &mut self,
        kind: Kind,
        file: &Arc<OwnedFd>,
        message: &Message,
    ) -> nix::Result<Answer> {
        let own = match kind {
            Kind::Socket { inode, .. } => self.read_signal(file, inode, &message.pieces)?,
            _ if message.needs_socket => return Ok(Answer::Pass),
            Kind::Timer => self.read_timer(file, message)?,
            _ => None,
        };
        if let Some(answer) = own {
            return Ok(answer);
        }
        let blocks =
            || !message.has(libc::MSG_DONTWAIT | libc::MSG_OOB | libc::MSG_ERRQUEUE) && is_blocking(file);
        if matches!(kind, Kind::Socket { is_stream: true, .. }) && message.has(libc::MSG_WAITALL) && blocks()
        {
            let answer = self.read_all(kind, file, message);
            return Ok(self.transferred(answer));
        }
        let files = Files::of_kernel(kind, file, PollFlags::IN);
        if self.is_ready(&files) {
            self.has_found();
            self.node.file_changes.count += 1;
            return Ok(Answer::Pass);
        }
        if blocks() {
            return Ok(self.block(files, timeout(kind, file, Timeout::Recv)));
        }
        // During a nap these may become ready, and the kernel must not read them then.
        if kind == Kind::Timer
            || matches!(kind, Kind::Socket { inode, .. } if self.node.signal_files.contains_key(&inode))
        {
            return Ok(self.would_block());
        }
        Ok(match self.idles(1) {
            until if until > self.now => {
                // We won't see what this read takes out.
                self.node.file_changes.has_unpredictable |= matches!(kind, Kind::Pipe { .. });
                Answer::Wait(Wait::on(Awaited::Turn(None), Some(until)))
            }
            _ => Answer::Pass,
        })
    }

    /// A read with `MSG_WAITALL`.
    fn read_all(&mut self, kind: Kind, file: &Arc<OwnedFd>, message: &Message) -> nix::Result<Answer> {
        let (wanted, mut done, timeout) = (
            message.length(),
            self.progress().done,
            timeout(kind, file, Timeout::Recv),
        );
        let (files, there) = (
            Files::of_kernel(kind, file, PollFlags::IN),
            ioctl_fionread(file).map_err(errno)? as usize,
        );
        // A peek at a Unix socket never waits for more.
        let enough = if message.has(libc::MSG_PEEK) {
            1
        } else {
            wanted.max(1)
        };
        if done == 0 && (there >= enough || is_ready(file, PollFlags::RDHUP)) {
            self.has_found();
            return Ok(Answer::Pass);
        }
        if done == 0 {
            // The thread reads the first bytes itself, since descriptors may come with them.
            return Ok(match there {
                0 => self.block(files, timeout),
                _ => Answer::Then(Some(self.without_waiting(message)), After::Transfer(wanted)),
            });
        }
        let has_control = message.header != 0 && message.control[1] > 0;
        while done < wanted && !has_control {
            let mut bytes = vec![0; PIECE.min(wanted - done)];
            let length = match rustix::net::recv(file, &mut bytes[..], RecvFlags::DONTWAIT).map_err(errno) {
                Err(Errno::EAGAIN) => return Ok(self.block(files, timeout)),
                Ok((0, _)) => break,
                read => read?.0,
            };
            self.scatter(&message.pieces, done, &bytes[..length])?;
            done += length;
            self.progress().done = done;
        }
        Ok(Answer::Return(done as i64))
    }

    /// The registers of a call on a socket, with `MSG_DONTWAIT`.
    fn without_waiting(&self, message: &Message) -> Registers {
        let (registers, flags) = (self.registers(), (message.flags | libc::MSG_DONTWAIT) as u64);
        match message.header {
            0 => Registers {
                r10: flags,
                ..registers
            },
            _ => Registers {
                rdx: flags,
                ..registers
            },
        }
    }

    pub(super) fn write_in_kernel(&mut self, kind: Kind, file: &Arc<OwnedFd>, message: &Message) -> Answer {
        self.node.file_changes.count += 1;
        let wanted = message.length();
        match kind {
            Kind::Pipe { .. } if !message.needs_socket && wanted > 0 => {}
            Kind::Socket { .. } if self.progress().done > 0 => {}
            Kind::Socket { is_stream, .. } => {
                let is_writable = is_ready(file, PollFlags::OUT);
                let fits = is_writable && message.name[0] == 0 && (wanted <= SMALL || !is_stream);
                if fits
                    || (message.has(libc::MSG_DONTWAIT) || !is_blocking(file))
                        && (is_writable || message.needs_socket)
                {
                    self.is_at_work();
                    return Answer::Pass;
                }
                // The thread makes this call itself, since its address, credentials and descriptors mean nothing in our process.
                if message.needs_socket {
                    let files = if is_writable {
                        Files::default()
                    } else {
                        Files::of_kernel(kind, file, PollFlags::OUT)
                    };
                    let (instead, timeout) =
                        (self.without_waiting(message), timeout(kind, file, Timeout::Send));
                    return self.attempt(instead, After::Transfer(wanted), files, timeout);
                }
            }
            _ => return Answer::Pass,
        }
        let answer = self.write_stream(
            kind,
            file,
            &|call, done, most| call.gather(&message.pieces, done, most),
            wanted,
            message.flags,
        );
        match (self.transferred(answer), kind) {
            (Answer::Return(length @ 1..), Kind::Pipe { inode, .. })
                if Some(inode) == self.node.output
                    && self
                        .gather(&message.pieces, wanted - 1, 1)
                        .is_ok_and(|last| last == b"\n") =>
            {
                self.has_sent(length)
            }
            (answer, _) => answer,
        }
    }

    /// An error is the result of the call.
    pub(super) fn write_stream(
        &mut self,
        kind: Kind,
        file: &Arc<OwnedFd>,
        source: Source<'_>,
        wanted: usize,
        flags: i32,
    ) -> nix::Result<Answer> {
        let piece = if matches!(kind, Kind::Socket { is_stream: false, .. }) {
            if rustix::net::sockopt::socket_send_buffer_size(file).is_ok_and(|most| wanted > most) {
                return Err(Errno::EMSGSIZE);
            }
            wanted
        } else {
            PIECE
        };
        let mut done = self.progress().done;
        while done < wanted {
            let bytes = source(self, done, piece.min(wanted - done))?;
            if bytes.is_empty() {
                break;
            }
            done += match write_some(kind, file, &bytes) {
                Err(Errno::EAGAIN) => return Ok(self.await_file(kind, file, PollFlags::OUT, flags)),
                Err(Errno::EPIPE) => return Err(self.broken_pipe(flags)),
                written => written?,
            };
            self.progress().done = done;
            self.is_at_work();
        }
        Ok(Answer::Return(done as i64))
    }

    /// Waits until a file can be read or written, if the call may.
    pub(super) fn await_file(
        &mut self,
        kind: Kind,
        file: &Arc<OwnedFd>,
        event: PollFlags,
        flags: i32,
    ) -> Answer {
        if flags & libc::MSG_DONTWAIT != 0 || !is_blocking(file) {
            return self.would_block();
        }
        let which = if event == PollFlags::IN {
            Timeout::Recv
        } else {
            Timeout::Send
        };
        self.block(Files::of_kernel(kind, file, event), timeout(kind, file, which))
    }

    /// Connects a socket of the kernel. The call blocks while the backlog of a Unix socket is full.
    pub(super) fn connect_in_kernel(&mut self, file: &OwnedFd) -> Answer {
        let Some(timeout) = is_blocking(file)
            .then(|| socket_timeout(file, Timeout::Send).ok())
            .flatten()
        else {
            return Answer::Pass;
        };
        let answer = self.attempt(
            self.registers(),
            After::Connect,
            Files::default(),
            timeout.map(time),
        );
        if let Answer::Then(_, After::Connect) = answer {
            let _ = ioctl_fionbio(file, true);
        }
        answer
    }

    pub(super) fn has_tried_to_connect(&mut self) {
        if let Some(Open::Kernel(_, file)) = &self.progress().subject {
            let _ = ioctl_fionbio(file, false);
        }
    }
}
