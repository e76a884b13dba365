//! The system calls that read, write or poll descriptors. We look at a copy of each, and let a call go on once it can't block.

use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::PathBuf;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use nix::sys::socket::sockopt::{self, ReceiveTimeout};
use nix::sys::socket::{SockType, getsockopt};
use nix::sys::time::TimeValLike as _;
use rustix::fs::{FileType, SeekFrom, Stat, makedev, seek, tell};

use super::machine_calls::steady_text;
use super::socket_calls::{is_blocking, socket_inode};
use super::state::{Call, RANDOM_MAX};
use super::waits::{Answer, Awaited, DelayedSync, Files, PipeWrite, Wait, error};
use crate::{MICROSECOND, Time};

/// The most descriptors of a poll, and pieces of a read or a write. The kernel refuses more pieces.
const FILES_MAX: u64 = 1 << 16;
const PIECES_MAX: u64 = 1 << 10;
/// The most bytes of one write. Callers must expect that fewer are written than they ask for.
const WRITE_MAX: u64 = 1 << 28;

fn path_of(file: &OwnedFd) -> Option<PathBuf> {
    std::fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).ok()
}

/// A file whose content we make up, because the kernel's would differ from run to run.
enum MadeUp {
    /// /dev/random and /dev/urandom
    Bytes,
    Uuid,
    Text(String),
}

impl MadeUp {
    fn of(file: &OwnedFd, status: &Stat) -> Option<MadeUp> {
        match FileType::from_raw_mode(status.st_mode) {
            FileType::CharacterDevice => {
                let is_random = [makedev(1, 8), makedev(1, 9)].contains(&status.st_rdev);
                is_random.then_some(MadeUp::Bytes)
            }
            // Files in /proc have no size, and those in /sys that of a page.
            FileType::RegularFile if status.st_blocks == 0 && status.st_size <= 4_096 => {
                match path_of(file)?.to_str()? {
                    "/proc/sys/kernel/random/uuid" => Some(MadeUp::Uuid),
                    path => steady_text(path).map(MadeUp::Text),
                }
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

impl Call<'_, '_> {
    /// `pieces` are the addresses and lengths of the buffers. Calls that only work on sockets pass `None`, and `flags` as for `recv`.
    pub(super) fn read(
        &mut self,
        descriptor: u64,
        pieces: Option<&[[u64; 2]]>,
        flags: i32,
    ) -> nix::Result<Answer> {
        let (file, status) = self.file_and_status(descriptor)?;
        if let Some((source, pieces)) = MadeUp::of(&file, &status).zip(pieces) {
            return self.read_made_up(source, &file, pieces, None);
        }
        let signal_file = socket_inode(&status).filter(|inode| self.node.signal_files.contains_key(inode));
        if let Some(inode) = signal_file
            && let Some(answer) = self.read_signal(&file, inode, pieces.unwrap_or_default())?
        {
            return Ok(answer);
        }
        let socket = self.socket_of(&status);
        if let Some(id) = socket
            && self.network()?.socket(id).error.is_some()
            && rustix::io::ioctl_fionread(&file) == Ok(0)
            && let Some(errno) = self.network()?.socket(id).error.take()
        {
            return Ok(error(errno as i32));
        }
        let kind = FileType::from_raw_mode(status.st_mode);
        let wants_nothing = pieces.is_some_and(|pieces| pieces.iter().all(|&[_, length]| length == 0));
        if matches!(kind, FileType::RegularFile | FileType::Directory) || wants_nothing {
            return Ok(Answer::Pass);
        }
        let blocks = is_blocking(&file) && flags & libc::MSG_DONTWAIT == 0;
        let timeout = blocks.then(|| getsockopt(&file, ReceiveTimeout).ok()).flatten();
        let timeout = timeout.map(|timeout| timeout.num_microseconds() * MICROSECOND);
        let files = Files {
            files: vec![(file, PollFlags::POLLIN)],
            is_read: true,
            is_ours: socket.is_some() || signal_file.is_some(),
            ..Files::default()
        };
        if blocks {
            return self.wait_for(files, timeout.filter(|&timeout| timeout > 0), 0);
        }
        if files.is_ready() {
            self.is_at_work();
            return Ok(Answer::Pass);
        }
        Ok(match self.idles(1) {
            until if until > self.now && files.is_ours => {
                let nothing = Some(-i64::from(libc::EAGAIN));
                Answer::Wait(Wait::on(Awaited::Turn(nothing), Some(until)))
            }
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
        let (file, status) = self.file_and_status(descriptor)?;
        match MadeUp::of(&file, &status) {
            Some(source) => self.read_made_up(source, &file, pieces, Some(offset)),
            None => Ok(Answer::Pass),
        }
    }

    fn read_made_up(
        &mut self,
        source: MadeUp,
        file: &OwnedFd,
        pieces: &[[u64; 2]],
        offset: Option<u64>,
    ) -> nix::Result<Answer> {
        let wanted = pieces.iter().map(|&[_, length]| length.min(RANDOM_MAX));
        let wanted = wanted.sum::<u64>().min(RANDOM_MAX) as usize;
        let part_of = |text: String| {
            // Our copy of the descriptor shares its position.
            let from = offset.or(tell(file).ok()).unwrap_or(0) as usize;
            let bytes = Vec::from_iter(text.bytes().skip(from).take(wanted));
            if offset.is_none() {
                let _ = seek(file, SeekFrom::Current(bytes.len() as i64));
            }
            bytes
        };
        let bytes = match source {
            _ if wanted == 0 => Vec::new(),
            MadeUp::Bytes => self.node.random_bytes(wanted),
            MadeUp::Uuid => part_of(uuid(&self.node.random_bytes(16))),
            MadeUp::Text(text) => part_of(text),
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
        let (pipe, status) = self.file_and_status(descriptor)?;
        if let Some(id) = self.socket_of(&status) {
            return self.send(pipe, id, pieces, 0);
        }
        match FileType::from_raw_mode(status.st_mode) {
            FileType::Fifo => {}
            FileType::Socket if getsockopt(&pipe, sockopt::SockType) == Ok(SockType::Stream) => {}
            _ => return Ok(Answer::Pass),
        }
        let mut write = PipeWrite {
            pipe,
            bytes: self.gather(pieces, WRITE_MAX)?,
            written: 0,
        };
        if !write.proceed() && is_blocking(&write.pipe) {
            return Ok(Answer::Wait(Wait::on(Awaited::Room(write), None)));
        }
        let Some(result) = write.result() else {
            return Ok(Answer::Wait(Wait::on(Awaited::Turn(None), Some(self.idles(1)))));
        };
        self.is_at_work();
        Ok(
            match Some(status.st_ino) == self.node.output && write.bytes.ends_with(b"\n") {
                true => self.has_sent(result),
                false => Answer::Return(result),
            },
        )
    }

    /// The first bytes of a write.
    pub(super) fn gather(&self, pieces: &[[u64; 2]], most: u64) -> nix::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for &[address, length] in pieces {
            let length = length.min(most.min(WRITE_MAX) - bytes.len() as u64);
            bytes.extend(self.tracee.read(address, length as usize)?);
        }
        Ok(bytes)
    }

    /// Ends a call that has sent a message. Others can see that now, so the order of threads matters here.
    pub(super) fn has_sent(&mut self, result: i64) -> Answer {
        self.node.messages += 1;
        self.node.now += MICROSECOND;
        let until = self.now + self.node.choices.preemption(self.node.messages);
        Answer::Wait(Wait::on(Awaited::Turn(Some(result)), Some(until)))
    }

    /// A server's sync takes time, in which its other threads run. Only a disk of ours needs to hear of it.
    pub(super) fn sync(&mut self, descriptor: u64) -> nix::Result<Answer> {
        if self.world.server.is_none() {
            return Ok(Answer::Return(0));
        }
        let (file, since) = (self.file(descriptor)?, self.now);
        self.is_at_work();
        let awaited = match self.world.disk().map(|disk| disk.sync_delay(&path_of(&file)?)) {
            None => Awaited::Turn(Some(0)),
            Some(None) => Awaited::Turn(None),
            Some(Some(is_over)) => Awaited::Sync(DelayedSync { since, is_over }),
        };
        Ok(Answer::Wait(Wait::on(
            awaited,
            Some(since + self.node.choices.sync(since)),
        )))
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
