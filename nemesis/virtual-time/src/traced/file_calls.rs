//! The system calls that read, write or poll descriptors. We look at a copy of each, and let a call go on once it can't block.

use std::os::fd::{AsRawFd as _, OwnedFd};

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use nix::sys::socket::sockopt::{self, ReceiveTimeout};
use nix::sys::socket::{SockType, getsockopt};
use nix::sys::time::TimeValLike as _;
use rustix::fs::{FileType, OFlags, SeekFrom, Stat, fcntl_getfl, fstat, makedev, seek, tell};

use super::state::{Call, RANDOM_MAX};
use super::waits::{Answer, Awaited, Files, PipeWrite, Wait};
use crate::{MICROSECOND, Time};

/// The most descriptors of a poll, and pieces of a read or a write. The kernel refuses more pieces.
const FILES_MAX: u64 = 1 << 16;
const PIECES_MAX: u64 = 1 << 10;
/// The most bytes of one write. Callers must expect that fewer are written than they ask for.
const WRITE_MAX: u64 = 1 << 28;

fn is_blocking(file: &OwnedFd) -> bool {
    fcntl_getfl(file).is_ok_and(|flags| !flags.contains(OFlags::NONBLOCK))
}

/// A file that the kernel fills with random bytes.
#[derive(Clone, Copy)]
enum RandomFile {
    /// /dev/random and /dev/urandom
    Bytes,
    Uuid,
}

impl RandomFile {
    fn of(file: &OwnedFd, status: &Stat) -> Option<RandomFile> {
        match FileType::from_raw_mode(status.st_mode) {
            FileType::CharacterDevice => {
                let is_random = [makedev(1, 8), makedev(1, 9)].contains(&status.st_rdev);
                is_random.then_some(RandomFile::Bytes)
            }
            // Files in /proc have no size.
            FileType::RegularFile if status.st_size == 0 => {
                let path = std::fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).ok()?;
                (path.as_os_str() == "/proc/sys/kernel/random/uuid").then_some(RandomFile::Uuid)
            }
            _ => None,
        }
    }
}

/// A line with the UUID of version 4 that has these 16 random bytes (RFC 9562).
fn uuid(random: &[u8]) -> String {
    let piece = |(at, byte): (usize, &u8)| match at {
        6 => format!("-{:02x}", byte & 0x0f | 0x40),
        8 => format!("-{:02x}", byte & 0x3f | 0x80),
        4 | 10 => format!("-{byte:02x}"),
        _ => format!("{byte:02x}"),
    };
    String::from_iter(random.iter().enumerate().map(piece)) + "\n"
}

impl Call<'_> {
    /// `pieces` are the addresses and lengths of the buffers. Calls that only work on sockets pass `None`, and `flags` as for `recv`.
    pub(super) fn read(
        &mut self,
        descriptor: u64,
        pieces: Option<&[[u64; 2]]>,
        flags: i32,
    ) -> nix::Result<Answer> {
        let file = self.file(descriptor)?;
        let status = fstat(&file).map_err(|_| Errno::EBADF)?;
        if let Some((source, pieces)) = RandomFile::of(&file, &status).zip(pieces) {
            return self.read_random(source, &file, pieces, None);
        }
        let kind = FileType::from_raw_mode(status.st_mode);
        let wants_nothing = pieces.is_some_and(|pieces| pieces.iter().all(|&[_, length]| length == 0));
        if matches!(kind, FileType::RegularFile | FileType::Directory) || wants_nothing {
            return Ok(Answer::Pass);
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

    /// A read at an offset. It never blocks, because pipes and sockets refuse it.
    pub(super) fn read_at(
        &mut self,
        descriptor: u64,
        pieces: &[[u64; 2]],
        offset: u64,
    ) -> nix::Result<Answer> {
        let file = self.file(descriptor)?;
        let status = fstat(&file).map_err(|_| Errno::EBADF)?;
        match RandomFile::of(&file, &status) {
            Some(source) => self.read_random(source, &file, pieces, Some(offset)),
            None => Ok(Answer::Pass),
        }
    }

    fn read_random(
        &mut self,
        source: RandomFile,
        file: &OwnedFd,
        pieces: &[[u64; 2]],
        offset: Option<u64>,
    ) -> nix::Result<Answer> {
        let wanted = pieces.iter().map(|&[_, length]| length.min(RANDOM_MAX));
        let wanted = wanted.sum::<u64>().min(RANDOM_MAX) as usize;
        let bytes = match source {
            _ if wanted == 0 => Vec::new(),
            RandomFile::Bytes => self.node.random_bytes(wanted),
            RandomFile::Uuid => {
                // Our copy of the descriptor shares its position.
                let from = offset.or(tell(file).ok()).unwrap_or(0) as usize;
                let text = uuid(&self.node.random_bytes(16));
                let bytes = Vec::from_iter(text.bytes().skip(from).take(wanted));
                if offset.is_none() {
                    let _ = seek(file, SeekFrom::Current(bytes.len() as i64));
                }
                bytes
            }
        };
        let mut rest = &bytes[..];
        for &[address, length] in pieces {
            let (piece, behind) = rest.split_at(rest.len().min(length as usize));
            self.tracee.write(address, piece)?;
            rest = behind;
        }
        Ok(Answer::Return(bytes.len() as i64))
    }

    /// The addresses and lengths in a list of `struct iovec`.
    pub(super) fn pieces(&self, address: u64, count: u64) -> nix::Result<Vec<[u64; 2]>> {
        if count > PIECES_MAX {
            return Err(Errno::EINVAL);
        }
        let piece = |at| {
            self.tracee
                .read_words(address + 16 * at)
                .map(|piece| piece.map(i64::cast_unsigned))
        };
        (0..count).map(piece).collect()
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
        for [descriptor @ .., low, high, came_low, came_high] in list.as_chunks_mut::<8>().0 {
            (*came_low, *came_high) = (0, 0);
            if let Ok(descriptor) = u64::try_from(i32::from_ne_bytes(*descriptor)) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_uuid_has_its_version_and_variant_whatever_the_bytes() {
        assert_eq!(uuid(&[0; 16]), "00000000-0000-4000-8000-000000000000\n");
        assert_eq!(uuid(&[0xff; 16]), "ffffffff-ffff-4fff-bfff-ffffffffffff\n");
    }
}
