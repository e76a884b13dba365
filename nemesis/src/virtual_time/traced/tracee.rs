//! A thread under ptrace: its registers, its memory, and why it has stopped.

use std::io::{IoSlice, IoSliceMut};

use nix::errno::Errno;
use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;
use rustix::process::{WaitOptions, wait, waitpid};

use crate::procfs;
use crate::thread_stall::resume_freely;

pub(super) type Registers = user_regs_struct;

/// A thread, by its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Tracee(pub(super) i32);

/// What wait(2) reports about a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    /// With its status.
    Ended(i32),
    /// It is about to make a system call that our filter selects.
    Call,
    /// It has started a thread or a process.
    Cloned,
    /// It has started a process, and waits until that starts a program or ends.
    Vforked,
    /// It has started a program.
    Executed,
    /// It is about to get this signal.
    Signal(i32),
}

impl Event {
    fn of(status: i32) -> Event {
        match status >> 16 {
            _ if !libc::WIFSTOPPED(status) => Event::Ended(status),
            libc::PTRACE_EVENT_SECCOMP => Event::Call,
            libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK => Event::Cloned,
            libc::PTRACE_EVENT_VFORK => Event::Vforked,
            libc::PTRACE_EVENT_EXEC => Event::Executed,
            _ => Event::Signal(libc::WSTOPSIG(status)),
        }
    }
}

/// Waits for any thread that this one traces. `None` if there is none left.
pub(super) fn next_event() -> Option<(Tracee, Event)> {
    // With these flags, our ordinary children are left to those who started them (wait(2)).
    let options = WaitOptions::from_bits_retain((libc::__WCLONE | libc::__WNOTHREAD).cast_unsigned());
    let (thread, status) = rustix::io::retry_on_intr(|| wait(options)).ok()??;
    Some((Tracee(thread.as_raw_pid()), Event::of(status.as_raw())))
}

impl Tracee {
    pub(super) fn pid(self) -> Pid {
        Pid::from_raw(self.0)
    }

    /// Waits for this thread.
    pub(super) fn next_event(self) -> Option<Event> {
        let thread = rustix::process::Pid::from_raw(self.0)?;
        let waited = rustix::io::retry_on_intr(|| waitpid(Some(thread), WaitOptions::empty()));
        Some(Event::of(waited.ok()??.1.as_raw()))
    }

    /// Lets it run, with a signal unless that is 0. False if it was killed from outside, and no wait will say so any more.
    pub(super) fn resume(self, signal: i32) -> bool {
        resume_freely(self.0, signal) || procfs::exists(self.0)
    }

    /// The thread that it has just started.
    pub(super) fn other(self) -> nix::Result<Tracee> {
        Ok(Tracee(ptrace::getevent(self.pid())? as i32))
    }

    pub(super) fn registers(self) -> nix::Result<Registers> {
        ptrace::getregs(self.pid())
    }

    pub(super) fn set_registers(self, registers: Registers) {
        let _ = ptrace::setregs(self.pid(), registers);
    }

    /// Has the system call at which it has stopped return this, without the kernel doing anything.
    pub(super) fn answer(self, registers: Registers, result: i64) {
        self.set_registers(Registers {
            orig_rax: u64::MAX,
            rax: result.cast_unsigned(),
            ..registers
        });
    }

    pub(super) fn read(self, address: u64, length: usize) -> nix::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        let remote = [remote(address, length)];
        let read = process_vm_readv(self.pid(), &mut [IoSliceMut::new(&mut bytes)], &remote)?;
        (read == length).then_some(bytes).ok_or(Errno::EFAULT)
    }

    pub(super) fn read_words<const N: usize>(self, address: u64) -> nix::Result<[i64; N]> {
        let bytes = self.read(address, 8 * N)?;
        Ok(std::array::from_fn(|at| {
            i64::from_ne_bytes(bytes.as_chunks().0[at])
        }))
    }

    pub(super) fn read_u32(self, address: u64) -> nix::Result<u32> {
        Ok(u32::from_ne_bytes(self.read(address, 4)?.as_chunks().0[0]))
    }

    pub(super) fn write(self, address: u64, bytes: &[u8]) -> nix::Result<()> {
        let written = process_vm_writev(
            self.pid(),
            &[IoSlice::new(bytes)],
            &[remote(address, bytes.len())],
        )?;
        (written == bytes.len()).then_some(()).ok_or(Errno::EFAULT)
    }

    /// Writes nothing to the address 0, with which a caller says that it does not want a result.
    pub(super) fn write_words(self, address: u64, words: &[i64]) -> nix::Result<()> {
        match address {
            0 => Ok(()),
            _ => self.write(
                address,
                &Vec::from_iter(words.iter().flat_map(|word| word.to_ne_bytes())),
            ),
        }
    }
}

fn remote(address: u64, len: usize) -> RemoteIoVec {
    let base = address as usize;
    RemoteIoVec { base, len }
}

/// The arguments of a system call.
pub(super) fn arguments(registers: &Registers) -> [u64; 6] {
    let Registers {
        rdi,
        rsi,
        rdx,
        r10,
        r8,
        r9,
        ..
    } = *registers;
    [rdi, rsi, rdx, r10, r8, r9]
}
