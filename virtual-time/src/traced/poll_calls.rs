//! `poll`, `select` and `epoll`. We answer the first two, since the kernel knows nothing of the sockets that we carry.

use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;
use partita_kernel::ptrace::Registers;
use rustix::event::{PollFd, PollFlags};

use super::clock_page::timespec;
use super::open_file::{Kind, Open};
use super::state::Call;
use super::waits::{After, Answer, Files, Wakeup, Wanted, answer, error};
use crate::Time;
use crate::kernel_files::poll_now;

/// The most descriptors of a poll.
const FILES_MAX: u64 = 1 << 20;
/// A poll reports these without being asked.
const ALWAYS: PollFlags = PollFlags::ERR.union(PollFlags::HUP);
/// The events that count in each set of `select` (fs/select.c).
const OF_SETS: [PollFlags; 3] = [
    PollFlags::IN.union(ALWAYS),
    PollFlags::OUT.union(PollFlags::ERR),
    PollFlags::PRI,
];

impl Call<'_, '_> {
    /// Which of the wanted events each descriptor has, and what to wait for if none has any.
    fn survey(&mut self, wanted: &[(i32, PollFlags)]) -> nix::Result<(Vec<PollFlags>, Files)> {
        let (mut came, mut of_kernel) = (vec![PollFlags::empty(); wanted.len()], Vec::new());
        let mut files = Files {
            is_predictable: true,
            ..Files::default()
        };
        for (at, &(descriptor, events)) in wanted.iter().enumerate().filter(|(_, it)| it.0 >= 0) {
            match self.open(descriptor as u64) {
                Err(_) => came[at] = PollFlags::NVAL,
                Ok(Open::Carried(id, _)) => {
                    let readiness = &self.network()?.socket(id).readiness;
                    came[at] = readiness.events() & events;
                    files
                        .sockets
                        .push((Arc::clone(readiness), Wanted::Events(events)));
                }
                Ok(Open::Kernel(kind, file)) => of_kernel.push((at, kind, file)),
                Ok(_) => of_kernel.push((at, Kind::Other, Arc::new(self.file(descriptor as u64)?))),
            }
        }
        let mut polled = Vec::from_iter(
            of_kernel
                .iter()
                .map(|(at, _, file)| PollFd::new(file, wanted[*at].1)),
        );
        poll_now(&mut polled);
        for ((at, kind, file), polled) in of_kernel.iter().zip(&polled) {
            came[*at] = polled.revents() & (wanted[*at].1 | PollFlags::NVAL);
            // One that has hung up would end each wait at once, also in a set of `select` where that does not count.
            if polled.revents().is_empty() {
                files.files.push((Arc::clone(file), wanted[*at].1));
                files.is_predictable &= kind.is_predictable();
            }
        }
        files.quiet_at.set(Some(self.node.file_changes.count));
        Ok((came, files))
    }

    /// `None` once the time is up. `on_signal` is what the call does if it has a mask, which only the kernel can apply to a handler.
    fn keep_polling(
        &mut self,
        files: Files,
        timeout: Option<Time>,
        mask: u64,
        on_signal: Answer,
    ) -> nix::Result<Option<Answer>> {
        match self.wait(files, timeout) {
            Ok(wait) => self.masked(wait, mask).map(Some),
            Err(Wakeup::Signal) => Ok(Some(if mask == 0 { error(libc::EINTR) } else { on_signal })),
            Err(_) => Ok(None),
        }
    }

    pub(super) fn poll(
        &mut self,
        address: u64,
        count: u64,
        timeout: Option<Time>,
        mask: u64,
    ) -> nix::Result<Answer> {
        let count = u64::from(count as u32);
        if count > FILES_MAX {
            return Err(Errno::EINVAL);
        }
        let mut list = self.tracee.read(address, 8 * count as usize)?;
        // struct pollfd: the descriptor, the events that are asked for, and those that came.
        let entries = list.as_chunks_mut::<8>().0;
        let wanted = entries.iter().map(|&[descriptor @ .., low, high, _, _]| {
            (
                i32::from_ne_bytes(descriptor),
                PollFlags::from_bits_retain(u16::from_ne_bytes([low, high])) | ALWAYS,
            )
        });
        let (came, files) = self.survey(&Vec::from_iter(wanted))?;
        let ready = came.iter().filter(|events| !events.is_empty()).count();
        let without_files = Answer::Then(
            Some(Registers {
                rsi: 0,
                ..self.registers()
            }),
            After::Nothing,
        );
        let answer = match ready {
            0 => self.keep_polling(files, timeout, mask, without_files)?,
            _ => {
                self.has_found();
                None
            }
        };
        if !matches!(answer, Some(Answer::Wait(_))) {
            for (entry, events) in entries.iter_mut().zip(came) {
                entry[6..].copy_from_slice(&events.bits().to_ne_bytes());
            }
            self.tracee.write(address, &list)?;
        }
        Ok(answer.unwrap_or(Answer::Return(ready as i64)))
    }

    /// `time` is the address of the timeout, whose fraction has this `unit`.
    pub(super) fn select(
        &mut self,
        count: u64,
        sets: [u64; 3],
        (time, unit): (u64, Time),
        mask: u64,
    ) -> nix::Result<Answer> {
        let mut count = usize::try_from(count as i32).map_err(|_| Errno::EINVAL)?;
        if count > libc::FD_SETSIZE {
            // Some pass their limit of descriptors with sets of the usual size. Linux looks only as far as its table goes.
            let table = partita_kernel::procfs::status_field(self.process, "FDSize");
            count = count.min(
                table
                    .and_then(|size| size.parse().ok())
                    .unwrap_or(libc::FD_SETSIZE),
            );
        }
        let (timeout, length) = (self.duration(time, unit)?, count.div_ceil(64) * 8);
        let sets = sets.into_iter().zip(OF_SETS).filter(|(address, _)| *address != 0);
        let mut wanted = Vec::new();
        for (address, events) in sets.clone() {
            let set = self.tracee.read(address, length)?;
            wanted.extend(
                (0..count)
                    .filter(|at| set[at / 8] >> (at % 8) & 1 == 1)
                    .map(|at| (at as i32, events)),
            );
        }
        let (came, files) = self.survey(&wanted)?;
        if came.contains(&PollFlags::NVAL) && self.progress().woken.is_none() {
            return Ok(error(libc::EBADF));
        }
        let ready = Vec::from_iter(
            wanted
                .into_iter()
                .zip(came)
                .filter(|(_, came)| !came.is_empty())
                .map(|it| it.0),
        );
        let without_files = Answer::Then(
            Some(Registers {
                rdi: 0,
                r8: 0,
                ..self.registers()
            }),
            After::Nothing,
        );
        let answer = match ready.len() {
            0 => self.keep_polling(files, timeout, mask, without_files)?,
            _ => {
                self.has_found();
                None
            }
        };
        if let Some((deadline, timeout)) = self.progress().deadline.zip(timeout)
            && !matches!(answer, Some(Answer::Wait(_)))
        {
            let [seconds, nanoseconds] = timespec((deadline - self.now).clamp(0, timeout));
            // Linux, too, does without if the timeout is in memory that it can't write.
            let _ = self.tracee.write_words(time, &[seconds, nanoseconds / unit]);
        }
        for (address, events) in sets.filter(|_| answer.is_none()) {
            let mut set = vec![0; length];
            ready
                .iter()
                .filter(|it| it.1 == events)
                .for_each(|&(at, _)| set[at as usize / 8] |= 1 << (at % 8));
            self.tracee.write(address, &set)?;
        }
        Ok(answer.unwrap_or(Answer::Return(ready.len() as i64)))
    }

    pub(super) fn epoll(&mut self, descriptor: u64, timeout: Option<Time>, mask: u64) -> nix::Result<Answer> {
        let Open::Kernel(Kind::Epoll, file) = self.subject(descriptor)? else {
            return Ok(Answer::Pass);
        };
        let files = Files::of_kernel(Kind::Epoll, &file, PollFlags::IN);
        if self.is_ready(&files) {
            self.has_found();
            return Ok(Answer::Pass);
        }
        Ok(self
            .keep_polling(files, timeout, mask, Answer::Pass)?
            .unwrap_or(Answer::Return(0)))
    }

    /// For a call that waits for nothing but these files, so that the end of its wait has the answer.
    pub(super) fn is_ready(&mut self, files: &Files) -> bool {
        match self.progress().woken {
            Some(why) => why == Wakeup::Ready,
            None => files.is_ready(Some(self.node.file_changes.count)),
        }
    }

    pub(super) fn control_epoll(
        &mut self,
        epoll: u64,
        operation: i32,
        descriptor: u64,
        event: u64,
    ) -> nix::Result<Answer> {
        self.node.file_changes.count += 1;
        match (self.open(epoll)?, self.open(descriptor)?) {
            (Open::Kernel(Kind::Epoll, epoll), Open::Carried(id, _)) => {
                // struct epoll_event is packed: the events, and the program's own data.
                let [a, b, c, d, data @ ..] = match operation {
                    libc::EPOLL_CTL_DEL => [0; 12],
                    _ => self.tracee.read(event, 12)?.as_chunks().0[0],
                };
                let event = (u32::from_ne_bytes([a, b, c, d]), u64::from_ne_bytes(data));
                return Ok(answer(
                    self.network()?
                        .change(id, |it| it.watch(&epoll, operation, descriptor as i32, event)),
                ));
            }
            (_, Open::Kernel(kind, _)) => self.node.file_changes.has_unpredictable |= !kind.is_predictable(),
            _ => {}
        }
        Ok(Answer::Pass)
    }
}
