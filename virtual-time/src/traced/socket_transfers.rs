//! The calls that move bytes into and out of the sockets that we carry. An error of these functions is the result of the call.

use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::libc;

use super::messages::{Message, PIECES_MAX};
use super::state::Call;
use super::waits::{Answer, Awaited, Wait, error};
use crate::network::{Protocol, SocketId, State};
use crate::{Departure, MICROSECOND};

/// The sizes of `struct msghdr`, and of `struct mmsghdr`, which adds the length of the message.
const HEADER: u64 = 56;
const HEADER_WITH_LENGTH: u64 = 64;

/// Where the bytes of a write come from. It gets how many are written, and the most that it may give. It gives none at its end.
pub(super) type Source<'s> = &'s dyn Fn(&Call<'_, '_>, usize, usize) -> nix::Result<Vec<u8>>;

impl Call<'_, '_> {
    /// Ends a transfer. One that fails after some bytes reports those.
    pub(super) fn transferred(&mut self, answer: nix::Result<Answer>) -> Answer {
        answer.unwrap_or_else(|errno| match self.progress().done {
            0 => error(errno as i32),
            done => Answer::Return(done as i64),
        })
    }

    /// Ends a write to a socket of ours. A write that fails after some bytes reports those.
    pub(super) fn sent(&mut self, answer: nix::Result<Answer>) -> Answer {
        match self.transferred(answer) {
            Answer::Return(length @ 1..) => self.has_sent(length),
            answer => answer,
        }
    }

    /// The error of a write that nobody reads, with its signal.
    pub(super) fn broken_pipe(&mut self, flags: i32) -> Errno {
        if flags & libc::MSG_NOSIGNAL == 0 && self.progress().done == 0 {
            let tracee = self.tracee;
            tracee.send_signal(libc::SIGPIPE);
            self.node.expect_signals(|thread| thread.tracee == tracee);
        }
        Errno::EPIPE
    }

    pub(super) fn send(&mut self, id: SocketId, file: &OwnedFd, message: &Message) -> nix::Result<Answer> {
        let source: Source<'_> = &|call, done, most| call.gather(&message.pieces, done, most);
        match self.network()?.socket(id).protocol {
            Protocol::Tcp if message.has(libc::MSG_FASTOPEN) => {
                Ok(Answer::Refused("send with MSG_FASTOPEN", Errno::EOPNOTSUPP))
            }
            Protocol::Tcp => self.send_stream(id, file, source, message.length(), message.flags),
            Protocol::Udp => self.send_datagram(id, message),
        }
    }

    pub(super) fn send_stream(
        &mut self,
        id: SocketId,
        file: &OwnedFd,
        source: Source<'_>,
        wanted: usize,
        flags: i32,
    ) -> nix::Result<Answer> {
        let (mut done, now) = (self.progress().done, self.now);
        loop {
            let room = match self.network()?.room(id, done > 0) {
                Ok(_) if wanted == 0 => break,
                Ok(0) | Err(Errno::EAGAIN) => return self.await_socket(id, file, flags, libc::SO_SNDTIMEO),
                Err(Errno::EPIPE) => return Err(self.broken_pipe(flags)),
                room => room?,
            };
            let bytes = source(self, done, room.min(wanted - done))?;
            done += bytes.len();
            let is_over = bytes.is_empty() || done == wanted;
            self.network()?.send(
                id,
                bytes,
                is_over && flags & libc::MSG_OOB != 0,
                now + MICROSECOND,
            );
            self.progress().done = done;
            self.is_at_work();
            if is_over {
                break;
            }
        }
        Ok(Answer::Return(done as i64))
    }

    fn send_datagram(&mut self, id: SocketId, message: &Message) -> nix::Result<Answer> {
        if message.has(libc::MSG_OOB) {
            return Err(Errno::EOPNOTSUPP);
        }
        let to = if message.name[0] == 0 {
            None
        } else {
            self.read_address(message.name)?
        };
        let (bytes, now) = (self.gather(&message.pieces, 0, 1 << 16)?, self.now);
        let network = self.network()?;
        if network.is_group(*to.unwrap_or(network.socket(id).remote).ip()) {
            return Ok(Answer::Refused("a broadcast or multicast", Errno::ENETUNREACH));
        }
        network.send_datagram(id, to, bytes, now + MICROSECOND)?;
        if message.has(libc::MSG_MORE) {
            self.depart(Departure::faked("a datagram with MSG_MORE"));
        }
        self.is_at_work();
        Ok(Answer::Return(message.length() as i64))
    }

    pub(super) fn receive(&mut self, id: SocketId, file: &OwnedFd, message: &Message) -> nix::Result<Answer> {
        let socket = self.network()?.socket(id);
        let (protocol, is_urgent_unseen) = (
            socket.protocol,
            socket.inbox.urgent.is_some() && socket.is_in_epoll(),
        );
        if is_urgent_unseen {
            self.depart(Departure::faked("epoll for urgent data"));
        }
        match protocol {
            _ if message.has(libc::MSG_ERRQUEUE) => {
                Ok(Answer::Refused("recvmsg with MSG_ERRQUEUE", Errno::EAGAIN))
            }
            Protocol::Udp => self.receive_datagram(id, file, message),
            Protocol::Tcp if message.has(libc::MSG_OOB) => self.receive_urgent(id, message),
            Protocol::Tcp => {
                let answer = self.receive_stream(id, file, message)?;
                if let Answer::Return(0..) = answer {
                    self.is_at_work();
                    self.write_envelope(message, None, &[], 0)?;
                }
                Ok(answer)
            }
        }
    }

    /// Receives from a stream, as Linux's `tcp_recvmsg_locked` does.
    fn receive_stream(&mut self, id: SocketId, file: &OwnedFd, message: &Message) -> nix::Result<Answer> {
        let (wanted, is_peek, now) = (message.length(), message.has(libc::MSG_PEEK), self.now);
        let options = &self.network()?.socket(id).options;
        let is_inline = options.is_urgent_inline();
        let enough = if message.has(libc::MSG_WAITALL) {
            wanted
        } else {
            wanted.min(options.low_water())
        };
        let mut done = if is_peek { 0 } else { self.progress().done };
        loop {
            let inbox = &self.network()?.socket(id).inbox;
            if done > 0 && inbox.is_at_mark() {
                break;
            }
            let bytes = inbox.peek(wanted - done, is_inline);
            if !message.has(libc::MSG_TRUNC) {
                self.scatter(&message.pieces, done, &bytes)?;
            }
            done += bytes.len();
            self.progress().done = done;
            if !is_peek {
                self.network()?.has_read(id, bytes.len(), now);
            }
            if is_peek || bytes.is_empty() || done >= enough {
                break;
            }
        }
        let socket = self.network()?.socket(id);
        let has_more = socket.inbox.readable(is_inline) > if is_peek { done } else { 0 };
        let is_over = done >= enough
            || socket.ends.reading
            || socket.error.is_some()
            || socket.inbox.is_at_mark() && !is_peek;
        match done {
            _ if has_more || done > 0 && is_over => Ok(Answer::Return(done as i64)),
            _ => match self.network()?.why_empty(id) {
                Err(Errno::EAGAIN) => self.await_socket(id, file, message.flags, libc::SO_RCVTIMEO),
                why => why.map(|()| Answer::Return(0)),
            },
        }
    }

    /// Receives the urgent byte, as Linux's `tcp_recv_urg` does.
    fn receive_urgent(&mut self, id: SocketId, message: &Message) -> nix::Result<Answer> {
        let byte = self.network()?.change(id, |it| {
            let byte = match (
                it.state,
                it.inbox.urgent.filter(|_| !it.options.is_urgent_inline()),
            ) {
                (State::Listening, _) => return Err(Errno::ENOTCONN),
                (State::Unconnected, Some(_)) if !it.ends.has_peer_finished => return Err(Errno::ENOTCONN),
                (_, byte) => byte.ok_or(Errno::EINVAL)?,
            };
            it.inbox.urgent.take_if(|_| !message.has(libc::MSG_PEEK));
            Ok(byte)
        })?;
        self.scatter(&message.pieces, 0, &[byte])?;
        self.write_envelope(message, None, &[], libc::MSG_OOB)?;
        Ok(Answer::Return(message.length().min(1) as i64))
    }

    fn receive_datagram(&mut self, id: SocketId, file: &OwnedFd, message: &Message) -> nix::Result<Answer> {
        let network = self.network()?;
        let (datagram, socket) = (
            network.next_datagram(id, message.has(libc::MSG_PEEK)),
            network.socket(id),
        );
        let datagram = match datagram {
            Err(Errno::EAGAIN)
                if socket.ends.reading
                    && !message.has(libc::MSG_DONTWAIT)
                    && crate::kernel_files::is_blocking(file) =>
            {
                return self
                    .write_envelope(message, None, &[], 0)
                    .map(|()| Answer::Return(0));
            }
            Err(Errno::EAGAIN) => return self.await_socket(id, file, message.flags, libc::SO_RCVTIMEO),
            datagram => datagram?,
        };
        let mut control = Vec::new();
        if socket.options.is_on(libc::IPPROTO_IP, libc::IP_PKTINFO) {
            let to = datagram.to.ip();
            let (interface, address) = (
                if to.is_loopback() { 1 } else { 2 },
                i32::from_ne_bytes(to.octets()),
            );
            // struct cmsghdr: a length of 64 bits, the level and the type. Then struct in_pktinfo, and padding.
            control = [
                28,
                0,
                libc::IPPROTO_IP,
                libc::IP_PKTINFO,
                interface,
                address,
                address,
                0,
            ]
            .map(i32::to_ne_bytes)
            .concat();
        }
        let (whole, taken) = (datagram.bytes.len(), datagram.bytes.len().min(message.length()));
        self.scatter(&message.pieces, 0, &datagram.bytes)?;
        self.write_envelope(
            message,
            Some(datagram.from),
            &control,
            if taken < whole { libc::MSG_TRUNC } else { 0 },
        )?;
        self.is_at_work();
        Ok(Answer::Return(if message.has(libc::MSG_TRUNC) {
            whole
        } else {
            taken
        } as i64))
    }

    pub(super) fn send_many(
        &mut self,
        descriptor: u64,
        headers: [u64; 2],
        flags: u64,
    ) -> nix::Result<Answer> {
        let (id, file) = self.carried(descriptor)?;
        let answer = self.each_message(headers, flags, |call, message| {
            let answer = call.send(id, &file, &message)?;
            let is_short = matches!(answer, Answer::Return(sent) if sent < message.length() as i64);
            Ok((answer, is_short))
        });
        Ok(self.sent(Ok(answer)))
    }

    /// Linux looks at the timeout only after each message (recvmmsg(2), BUGS).
    pub(super) fn receive_many(
        &mut self,
        descriptor: u64,
        headers: [u64; 2],
        flags: u64,
        timeout: u64,
    ) -> nix::Result<Answer> {
        let Ok((id, file)) = self.carried(descriptor) else {
            return self.read(descriptor, &Message::with_name([0; 2], flags, [0; 2]));
        };
        let (timeout, now, progress) = (self.duration(timeout, 1)?, self.now, self.progress());
        let is_late =
            timeout.is_some_and(|timeout| progress.woken.map_or(0, |_| now - progress.since) >= timeout);
        Ok(self.each_message(headers, flags, |call, mut message| {
            if call.progress().messages > 0 && message.has(libc::MSG_WAITFORONE) {
                message.flags |= libc::MSG_DONTWAIT;
            }
            let answer = call.receive(id, &file, &message)?;
            // An error stays for the next call.
            Ok((answer, is_late || call.network()?.socket(id).error.is_some()))
        }))
    }

    /// `transfer` also says whether its message is the last.
    fn each_message(
        &mut self,
        [headers, count]: [u64; 2],
        flags: u64,
        transfer: impl Fn(&mut Self, Message) -> nix::Result<(Answer, bool)>,
    ) -> Answer {
        while self.progress().messages < u64::from(count as u32).min(PIECES_MAX) {
            let header = headers.wrapping_add(HEADER_WITH_LENGTH * self.progress().messages);
            let result = self
                .message(header, flags)
                .and_then(|message| transfer(self, message));
            let is_last = !matches!(result, Ok((_, false)));
            match self.transferred(result.map(|(answer, _)| answer)) {
                Answer::Return(length @ 0..) => {
                    _ = self.tracee.write(header + HEADER, &(length as u32).to_ne_bytes())
                }
                wait @ Answer::Wait(Wait {
                    on: Awaited::Files(_),
                    ..
                }) => return wait,
                failure if self.progress().messages == 0 => return failure,
                _ => break,
            }
            self.progress().messages += 1;
            self.progress().done = 0;
            if is_last {
                break;
            }
        }
        Answer::Return(self.progress().messages as i64)
    }
}
