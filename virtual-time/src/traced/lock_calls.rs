//! The calls that wait for another process in a way that no poll shows: locks, semaphores, and the opening of a FIFO.

use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::libc;
use partita_kernel::ptrace::Registers;
use rustix::event::PollFlags;
use rustix::fs::{FileType, Mode, OFlags};
use rustix::pipe::{PipeFlags, SpliceFlags, pipe_with, tee};

use super::state::Call;
use super::touch::Name;
use super::waits::{After, Answer, Files};
use crate::Time;
use crate::kernel_files::{errno, is_ready};

/// Whether a FIFO has a writer, or has had one since this end was opened.
fn has_met_writer(reader: &OwnedFd) -> nix::Result<bool> {
    let (_unread, copy) = pipe_with(PipeFlags::CLOEXEC).map_err(errno)?;
    // Unlike a read, this takes nothing out.
    Ok(is_ready(reader, PollFlags::IN) || tee(reader, &copy, 1, SpliceFlags::NONBLOCK) != Ok(0))
}

impl Call<'_, '_> {
    pub(super) fn lock_file(&mut self, operation: i32) -> Answer {
        if operation & (libc::LOCK_NB | libc::LOCK_UN) != 0 {
            self.node.hasten_retries();
            return Answer::Pass;
        }
        let rsi = (operation | libc::LOCK_NB) as u64;
        self.attempt(
            Registers {
                rsi,
                ..self.registers()
            },
            After::Lock,
            Files::default(),
            None,
        )
    }

    pub(super) fn lock_range(&mut self, command: i32) -> Answer {
        let rsi = match command {
            libc::F_SETLKW => libc::F_SETLK as u64,
            libc::F_OFD_SETLKW => libc::F_OFD_SETLK as u64,
            _ => return Answer::Pass,
        };
        self.attempt(
            Registers {
                rsi,
                ..self.registers()
            },
            After::Lock,
            Files::default(),
            None,
        )
    }

    pub(super) fn change_semaphores(
        &mut self,
        operations: u64,
        count: u64,
        timeout: Option<Time>,
    ) -> nix::Result<Answer> {
        // struct sembuf: the semaphore, the change, and flags.
        let operations = self.tracee.read(operations, 6 * usize::from(count as u16))?;
        let may_wait = |&[_, _, low, high, flags @ ..]: &[u8; 6]| {
            i16::from_ne_bytes([low, high]) <= 0
                && i32::from(i16::from_ne_bytes(flags)) & libc::IPC_NOWAIT == 0
        };
        if !operations.as_chunks().0.iter().any(may_wait) {
            self.node.hasten_retries();
            return Ok(Answer::Pass);
        }
        let at_once = Registers {
            orig_rax: libc::SYS_semtimedop as u64,
            r10: self.push(&[0, 0])?,
            ..self.registers()
        };
        // It is never restarted after a signal, like a call with a timeout.
        Ok(self.attempt(
            at_once,
            After::Lock,
            Files::default(),
            timeout.or(Some(Time::MAX)),
        ))
    }

    /// Waits until a FIFO's other end is open too. We hold an end meanwhile, as the kernel would for the thread.
    pub(super) fn open_path(&mut self, folder: u64, path: u64, flags: i32) -> nix::Result<Answer> {
        if flags & (libc::O_DIRECTORY | libc::O_PATH | libc::O_EXCL) != 0 {
            return Ok(Answer::Pass);
        }
        let (start, rest) = self.way_to(Name(folder, path)).ok_or(Errno::EFAULT)?;
        // Links such as /dev/stdout would lead to our own descriptors.
        if rest.starts_with("dev") && !rest.starts_with("dev/shm")
            || rest.starts_with("fd")
            || rest.starts_with("proc")
        {
            return Ok(Answer::Pass);
        }
        let path = start.join(rest);
        if FileType::from_raw_mode(rustix::fs::stat(&path).map_err(errno)?.st_mode) != FileType::Fifo {
            return Ok(Answer::Pass);
        }
        if self.progress().woken.is_none() {
            self.node.hasten_retries();
        }
        let open = |end| {
            rustix::fs::open(&path, end | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).map_err(errno)
        };
        let ends = &mut self.progress().fifo_ends;
        let writer = match flags & (libc::O_ACCMODE | libc::O_NONBLOCK) {
            libc::O_WRONLY => open(OFlags::WRONLY),
            libc::O_RDONLY => {
                if ends.is_empty() {
                    ends.push(open(OFlags::RDONLY)?);
                }
                // The writer may have left again. With ours, the thread does not wait for the next.
                if has_met_writer(&ends[0])? {
                    open(OFlags::WRONLY)
                } else {
                    Err(Errno::ENXIO)
                }
            }
            _ => return Ok(Answer::Pass),
        };
        if matches!(writer, Err(Errno::ENXIO)) {
            return Ok(self.block(
                Files {
                    is_retried: true,
                    ..Files::default()
                },
                None,
            ));
        }
        ends.extend(writer);
        self.node.hasten_retries();
        Ok(Answer::Then(None, After::Nothing))
    }
}
