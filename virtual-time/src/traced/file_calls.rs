//! The system calls that read, write or sync a descriptor. What becomes of them depends on the kind of its file.

use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::PathBuf;

use rustix::fs::{FileType, SeekFrom, Stat, makedev, seek, tell};

use super::machine_calls::steady_text;
use super::messages::Message;
use super::open_file::Open;
use super::state::{Call, RANDOM_MAX};
use super::waits::{Answer, Awaited, DelayedSync, Wait};
use crate::MICROSECOND;

pub(super) fn path_of(file: &OwnedFd) -> Option<PathBuf> {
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

pub(super) fn is_made_up(file: &OwnedFd, status: &Stat) -> bool {
    MadeUp::of(file, status).is_some()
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
    pub(super) fn read(&mut self, descriptor: u64, message: &Message) -> nix::Result<Answer> {
        match self.subject(descriptor)? {
            _ if !message.needs_socket && message.length() == 0 => Ok(Answer::Pass),
            Open::MadeUp if !message.needs_socket => self.read_made_up(descriptor, &message.pieces, None),
            Open::Stored | Open::MadeUp => Ok(Answer::Pass),
            Open::Carried(id, file) => {
                let answer = self.receive(id, &file, message);
                Ok(self.transferred(answer))
            }
            Open::Kernel(kind, file) => self.read_in_kernel(kind, &file, message),
        }
    }

    /// A read at an offset. It never blocks, because pipes and sockets refuse it.
    pub(super) fn read_at(
        &mut self,
        descriptor: u64,
        pieces: &[[u64; 2]],
        offset: u64,
    ) -> nix::Result<Answer> {
        match self.open(descriptor)? {
            Open::MadeUp => self.read_made_up(descriptor, pieces, Some(offset)),
            _ => Ok(Answer::Pass),
        }
    }

    fn read_made_up(
        &mut self,
        descriptor: u64,
        pieces: &[[u64; 2]],
        offset: Option<u64>,
    ) -> nix::Result<Answer> {
        let (file, status) = &self.file_and_status(descriptor)?;
        let Some(source) = MadeUp::of(file, status) else {
            return Ok(Answer::Pass);
        };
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
        self.scatter(pieces, 0, &bytes)?;
        Ok(Answer::Return(bytes.len() as i64))
    }

    pub(super) fn write(&mut self, descriptor: u64, message: &Message) -> nix::Result<Answer> {
        Ok(match self.subject(descriptor)? {
            Open::Stored | Open::MadeUp => Answer::Pass,
            Open::Carried(id, file) => {
                let answer = self.send(id, &file, message);
                self.sent(answer)
            }
            Open::Kernel(kind, file) => self.write_in_kernel(kind, &file, message),
        })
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
        self.open(descriptor)?;
        let since = self.now;
        self.is_at_work();
        let awaited = match self
            .world
            .disk()
            .map(|disk| disk.sync_delay(&self.path_of_descriptor(descriptor)?))
        {
            None => Awaited::Turn(Some(0)),
            Some(None) => Awaited::Turn(None),
            Some(Some(is_over)) => Awaited::Sync(DelayedSync { since, is_over }),
        };
        Ok(Answer::Wait(Wait::on(
            awaited,
            Some(since + self.node.choices.sync(since)),
        )))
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
