//! `sendfile` and `splice`, with which the kernel would move bytes past us, or block. We read them, and write them.

use std::os::fd::OwnedFd;
use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;
use partita_kernel::ptrace::Registers;
use rustix::event::PollFlags;
use rustix::fs::{SeekFrom, seek, tell};
use rustix::io::ioctl_fionread;

use super::kernel_transfers::write_some;
use super::messages::LENGTH_MAX;
use super::open_file::{Kind, Open};
use super::socket_transfers::Source;
use super::state::Call;
use super::waits::{After, Answer, error};
use crate::kernel_files::{errno, is_ready};
use crate::network::{Protocol, SocketId};

/// How many bytes we read at a time.
const PIECE: usize = 256 << 10;
/// What a Unix socket of the usual size takes at once when it is writable.
const WRITABLE: u64 = 64 << 10;

fn read(most: usize, into: impl FnOnce(&mut [u8]) -> rustix::io::Result<usize>) -> nix::Result<Vec<u8>> {
    let mut bytes = vec![0; most.min(PIECE)];
    let length = into(&mut bytes).map_err(errno)?;
    bytes.truncate(length);
    Ok(bytes)
}

impl Call<'_, '_> {
    fn is_udp(&mut self, open: &Open) -> bool {
        matches!(*open, Open::Carried(id, _) if self.network().is_ok_and(|it| it.socket(id).protocol == Protocol::Udp))
    }

    /// `offset` is the address of the position in the file, or 0 for the file's own.
    pub(super) fn send_file(&mut self, to: u64, from: u64, offset: u64, count: u64) -> nix::Result<Answer> {
        let sink = match (self.subject(to)?, self.open(from)?) {
            (Open::Kernel(Kind::Pipe { .. }, _), _) => return self.splice([from, 0], [to, 0], count, 0),
            (sink, _) if self.is_udp(&sink) => {
                return Ok(Answer::Refused("sendfile with UDP", Errno::EINVAL));
            }
            (_, Open::Carried(..) | Open::Kernel(Kind::Pipe { .. } | Kind::Socket { .. }, _)) => {
                return Ok(Answer::Pass);
            }
            (sink @ (Open::Carried(..) | Open::Kernel(Kind::Socket { .. }, _)), _) => sink,
            _ => return Ok(Answer::Pass),
        };
        let ((file, status), wanted) = (self.file_and_status(from)?, count.min(LENGTH_MAX) as usize);
        let start = match offset {
            0 => tell(&file).map_err(errno)?,
            _ => u64::try_from(self.tracee.read_words::<1>(offset)?[0]).map_err(|_| Errno::EINVAL)?,
        };
        let source: Source<'_> =
            &|_, done, most| read(most, |bytes| rustix::io::pread(&file, bytes, start + done as u64));
        // At the end of the file, the state of the socket does not matter. Files in /proc have no size.
        let has_bytes = wanted > 0 && (status.st_size == 0 || start < status.st_size.cast_unsigned());
        let answer = match &sink {
            Open::Carried(id, socket) if has_bytes => self.send_stream(*id, socket, source, wanted, 0),
            Open::Kernel(kind, socket) => self.write_stream(*kind, socket, source, wanted, 0),
            _ => Ok(Answer::Return(0)),
        };
        let answer = self.transferred(answer);
        if let Answer::Return(length @ 1..) = answer {
            let end = start + length.cast_unsigned();
            let moved = match offset {
                0 => seek(&file, SeekFrom::Start(end)).map(drop).map_err(errno),
                _ => self.tracee.write(offset, &end.to_ne_bytes()),
            };
            return Ok(moved.map_or_else(|errno| error(errno as i32), |()| self.has_sent(length)));
        }
        Ok(answer)
    }

    /// Each side is a descriptor, and the address of an offset. It also serves `tee`.
    pub(super) fn splice(
        &mut self,
        [from, from_offset]: [u64; 2],
        [to, to_offset]: [u64; 2],
        length: u64,
        flags: u32,
    ) -> nix::Result<Answer> {
        let sides = [self.open(from)?, self.open(to)?];
        if sides.iter().any(|side| self.is_udp(side)) {
            return Ok(Answer::Refused("splice with UDP", Errno::EINVAL));
        }
        if length == 0
            || !sides
                .iter()
                .any(|side| matches!(side, Open::Kernel(Kind::Pipe { .. }, _)))
        {
            return Ok(Answer::Pass);
        }
        self.node.file_changes.count += 1;
        let flags = if flags & libc::SPLICE_F_NONBLOCK == 0 {
            0
        } else {
            libc::MSG_DONTWAIT
        };
        for (side, event) in sides.iter().zip([PollFlags::IN, PollFlags::OUT]) {
            if let Open::Kernel(kind, file) = side
                && !is_ready(file, event)
            {
                return Ok(self.await_file(*kind, file, event, flags));
            }
        }
        let (length, is_splice) = (
            length.min(LENGTH_MAX),
            self.registers().orig_rax == libc::SYS_splice as u64,
        );
        Ok(match &sides {
            _ if from_offset != 0 || to_offset != 0 => Answer::Pass,
            [Open::Carried(id, socket), Open::Kernel(kind, pipe)] => {
                let answer = self.socket_to_pipe((*id, socket), (*kind, pipe), length as usize);
                self.transferred(answer)
            }
            [Open::Kernel(_, pipe), Open::Carried(id, socket)] => {
                let there = self.progress().done as u64 + ioctl_fionread(pipe).map_err(errno)?;
                let source: Source<'_> = &|_, _, most| read(most, |bytes| rustix::io::read(pipe, bytes));
                let answer = self.send_stream(*id, socket, source, length.min(there) as usize, 0);
                self.sent(answer)
            }
            [_, Open::Kernel(Kind::Socket { .. }, _)] if is_splice => Answer::Then(
                Some(Registers {
                    r8: length.min(WRITABLE),
                    ..self.registers()
                }),
                After::Nothing,
            ),
            _ => Answer::Pass,
        })
    }

    fn socket_to_pipe(
        &mut self,
        (id, socket): (SocketId, &OwnedFd),
        (kind, pipe): (Kind, &Arc<OwnedFd>),
        most: usize,
    ) -> nix::Result<Answer> {
        let (now, network) = (self.now, self.network()?);
        let bytes = network
            .socket(id)
            .inbox
            .peek(most, network.socket(id).options.is_urgent_inline());
        if bytes.is_empty() {
            return match network.why_empty(id) {
                Err(Errno::EAGAIN) => self.await_socket(id, socket, 0, libc::SO_RCVTIMEO),
                why => why.map(|()| Answer::Return(0)),
            };
        }
        let length = match write_some(kind, pipe, &bytes) {
            Err(Errno::EPIPE) => return Err(self.broken_pipe(0)),
            written => written?,
        };
        network.has_read(id, length, now);
        self.is_at_work();
        Ok(Answer::Return(length as i64))
    }
}
