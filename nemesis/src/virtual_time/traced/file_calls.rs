//! The system calls that read, write or poll descriptors. We look at a copy of each, and let a call go on once it can't block.

use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use nix::sys::socket::sockopt::{self, ReceiveTimeout};
use nix::sys::socket::{SockType, getsockopt};
use nix::sys::time::TimeValLike as _;
use rustix::fs::{FileType, OFlags, fcntl_getfl, fstat, makedev};

use super::state::Call;
use super::waits::{Answer, Awaited, Files, PipeWrite, Wait};
use crate::virtual_time::{MICROSECOND, Time};

/// The most descriptors of a poll, and pieces of a write. The kernel refuses more pieces.
const FILES_MAX: u64 = 1 << 16;
const PIECES_MAX: u64 = 1 << 10;
/// The most bytes of one write. Callers must expect that fewer are written than they ask for.
const WRITE_MAX: u64 = 1 << 28;

fn is_blocking(file: &OwnedFd) -> bool {
    fcntl_getfl(file).is_ok_and(|flags| !flags.contains(OFlags::NONBLOCK))
}

impl Call<'_> {
    /// `buffer` is the address and the length of a plain `read`, and `flags` are those of `recv`.
    pub(super) fn read(
        &mut self,
        descriptor: u64,
        buffer: Option<(u64, u64)>,
        flags: i32,
    ) -> nix::Result<Answer> {
        let file = self.file(descriptor)?;
        let status = fstat(&file).map_err(|_| Errno::EBADF)?;
        match (FileType::from_raw_mode(status.st_mode), buffer) {
            (FileType::RegularFile | FileType::Directory, _) | (_, Some((_, 0))) => return Ok(Answer::Pass),
            // /dev/random and /dev/urandom
            (FileType::CharacterDevice, Some((address, length)))
                if [makedev(1, 8), makedev(1, 9)].contains(&status.st_rdev) =>
            {
                return self.random(address, length);
            }
            _ => {}
        }
        let blocks = is_blocking(&file) && flags & libc::MSG_DONTWAIT == 0;
        let timeout =
            getsockopt(&file, ReceiveTimeout).map(|timeout| timeout.num_microseconds() * MICROSECOND);
        let files = Files {
            files: vec![(file, PollFlags::POLLIN)],
            is_read: true,
            ..Files::default()
        };
        if blocks || files.is_ready() {
            return self.wait_for(files, timeout.ok().filter(|&timeout| timeout > 0), 0);
        }
        Ok(match self.idles(1) {
            until if until > self.now => Answer::Wait(Wait::on(Awaited::Turn(None), Some(until))),
            _ => Answer::Pass,
        })
    }

    pub(super) fn write_pieces(&mut self, descriptor: u64, address: u64, count: u64) -> nix::Result<Answer> {
        if count > PIECES_MAX {
            return Err(Errno::EINVAL);
        }
        let piece = |at| {
            self.tracee
                .read_words(address + 16 * at)
                .map(|piece| piece.map(i64::cast_unsigned))
        };
        let pieces = (0..count).map(piece).collect::<nix::Result<Vec<_>>>()?;
        self.write(descriptor, &pieces)
    }

    /// Each piece is an address and a length.
    pub(super) fn write(&mut self, descriptor: u64, pieces: &[[u64; 2]]) -> nix::Result<Answer> {
        let pipe = self.file(descriptor)?;
        let status = fstat(&pipe).map_err(|_| Errno::EBADF)?;
        let is_stream = || getsockopt(&pipe, sockopt::SockType) == Ok(SockType::Stream);
        if FileType::from_raw_mode(status.st_mode) != FileType::Fifo && !is_stream() {
            return Ok(Answer::Pass);
        }
        let mut bytes = Vec::new();
        for &[address, length] in pieces {
            let length = length.min(WRITE_MAX - bytes.len() as u64);
            bytes.extend(self.tracee.read(address, length as usize)?);
        }
        let mut write = PipeWrite {
            pipe,
            bytes,
            written: 0,
        };
        if !write.proceed() && is_blocking(&write.pipe) {
            return Ok(Answer::Wait(Wait::on(Awaited::Room(write), None)));
        }
        let Some(result) = write.result() else {
            return Ok(Answer::Wait(Wait::on(Awaited::Turn(None), Some(self.idles(1)))));
        };
        self.is_at_work();
        if status.st_ino != self.node.output || !write.bytes.ends_with(b"\n") {
            return Ok(Answer::Return(result));
        }
        // Others can see the message now, so the order of threads matters here.
        self.node.messages += 1;
        self.node.now += MICROSECOND;
        let until = self.now + self.node.choices.preemption(self.node.messages);
        Ok(Answer::Wait(Wait::on(Awaited::Turn(Some(result)), Some(until))))
    }

    pub(super) fn epoll(&mut self, descriptor: u64, timeout: Option<Time>, mask: u64) -> nix::Result<Answer> {
        let files = Files {
            files: vec![(self.file(descriptor)?, PollFlags::POLLIN)],
            ..Files::default()
        };
        self.wait_for(files, timeout, mask)
    }

    pub(super) fn poll(
        &mut self,
        address: u64,
        count: u64,
        timeout: Option<Time>,
        mask: u64,
    ) -> nix::Result<Answer> {
        if count > FILES_MAX {
            return Err(Errno::EINVAL);
        }
        let (mut list, mut files) = (self.tracee.read(address, 8 * count as usize)?, Files::default());
        // struct pollfd: the descriptor, the events that are asked for, and those that came.
        for [a, b, c, d, low, high, came @ ..] in list.as_chunks_mut::<8>().0 {
            *came = [0; 2];
            if let Ok(descriptor) = u64::try_from(i32::from_ne_bytes([*a, *b, *c, *d])) {
                let events = PollFlags::from_bits_retain(i16::from_ne_bytes([*low, *high]));
                files.files.push((self.file(descriptor)?, events));
            }
        }
        files.on_timeout.push((address, list));
        self.wait_for(files, timeout, mask)
    }

    /// `time` is the address of the timeout, and the unit of its fraction.
    pub(super) fn select(
        &mut self,
        count: u64,
        sets: [u64; 3],
        time: (u64, Time),
        mask: u64,
    ) -> nix::Result<Answer> {
        let count = u64::from(count as u32).min(FILES_MAX);
        let mut files = Files {
            time_left: Some(time),
            ..Files::default()
        };
        let events = [PollFlags::POLLIN, PollFlags::POLLOUT, PollFlags::POLLPRI];
        for (address, events) in sets.into_iter().zip(events).filter(|(address, _)| *address != 0) {
            let set = self.tracee.read(address, count.div_ceil(64) as usize * 8)?;
            for descriptor in (0..count).filter(|at| set[*at as usize / 8] >> (at % 8) & 1 == 1) {
                files.files.push((self.file(descriptor)?, events));
            }
            files.on_timeout.push((address, vec![0; set.len()]));
        }
        self.wait_for(files, self.duration(time.0, time.1)?, mask)
    }

    fn wait_for(&mut self, files: Files, timeout: Option<Time>, mask: u64) -> nix::Result<Answer> {
        if files.is_ready() {
            self.is_at_work();
            return Ok(Answer::Pass);
        }
        match self.until(timeout) {
            Some(until) if until <= self.now => Ok(Answer::Pass),
            until => self.masked(Wait::on(Awaited::Files(files), until), mask),
        }
    }
}
