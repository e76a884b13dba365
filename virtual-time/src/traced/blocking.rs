//! How a call on files blocks. It does what it can, waits, and is then handled anew with the [`Progress`] that it has made.
//!
//! Where only the kernel knows whether a call would block, the thread *attempts* it in a form that does not. If that fails, the thread
//! is set back to make its call again.

use std::sync::Arc;

use nix::libc;
use partita_kernel::ptrace::{self, NO_SYSTEM_CALL, Registers};

use super::open_file::Open;
use super::state::{Call, Traced};
use super::waits::{After, Answer, Awaited, Files, Progress, Wait, Wakeup, error};
use crate::{MICROSECOND, MILLISECOND, Time};

/// With this result, `SA_RESTART` decides whether a call fails or is made again (linux/errno.h).
const ERESTARTSYS: i64 = 512;
/// The length of the instruction `syscall`.
const SYSCALL: u64 = 2;
/// A function may keep data in so many bytes below the stack pointer.
const RED_ZONE: u64 = 128;
/// What no poll announces is tried again after an eighth of the time that it has waited, within these bounds.
const RETRY_MIN: Time = 200 * MICROSECOND;
const RETRY_MAX: Time = 20 * MILLISECOND;

/// What tells a call from those that a handler of a signal makes in between.
fn place(registers: &Registers) -> [u64; 9] {
    let [a, b, c, d, e, f] = ptrace::arguments(registers);
    [registers.orig_rax, registers.rip, registers.rsp, a, b, c, d, e, f]
}

impl Traced {
    /// A lock may be free now, or a FIFO open.
    pub(super) fn hasten_retries(&mut self) {
        for wait in self.threads.iter_mut().filter_map(|thread| thread.wait.as_mut()) {
            if matches!(wait.on, Awaited::Files(Files { is_retried: true, .. })) {
                wait.until = Some(self.now);
            }
        }
    }
}

impl Call<'_, '_> {
    pub(super) fn progress(&mut self) -> &mut Progress {
        &mut self.node.threads[self.at].progress
    }

    /// Handles a call, whose progress lasts until it returns.
    pub(super) fn with_progress(
        &mut self,
        handle: impl FnOnce(&mut Self) -> nix::Result<Answer>,
    ) -> nix::Result<Answer> {
        self.node.follow_sockets(self.world);
        self.node.update_signal_files();
        let thread = &mut self.node.threads[self.at];
        if let Some((_, progress)) = thread.set_back.take_if(|(at, _)| *at == place(&thread.registers)) {
            thread.progress = progress;
        }
        let answer = handle(self);
        if !matches!(
            answer,
            Ok(Answer::Wait(Wait {
                on: Awaited::Files(_),
                ..
            }) | Answer::Then(..))
        ) {
            self.end_progress();
        }
        answer
    }

    pub(super) fn end_progress(&mut self) {
        if let Some(Open::Carried(_, file) | Open::Kernel(_, file)) = std::mem::take(self.progress()).subject
            && Arc::into_inner(file).is_some()
        {
            self.node.file_changes.count += 1;
            self.node.file_changes.may_have_closed = true;
        }
        self.node.follow_sockets(self.world);
    }

    /// A file is ready. If the thread had to wait for that, the length of its timeout has said whether it polls.
    pub(super) fn has_found(&mut self) {
        if self.progress().woken.is_none() {
            self.is_at_work();
        }
    }

    /// A wait for these files, or why the call waits no more. The timeout runs from its first wait.
    pub(super) fn wait(&mut self, files: Files, timeout: Option<Time>) -> Result<Wait, Wakeup> {
        let now = self.now;
        match self.progress().woken {
            Some(Wakeup::Signal) => return Err(Wakeup::Signal),
            Some(_) => {}
            None => (self.progress().since, self.progress().deadline) = (now, self.until(timeout)),
        }
        let Progress { since, deadline, .. } = *self.progress();
        if deadline.is_some_and(|deadline| deadline <= now) {
            return Err(Wakeup::Timeout);
        }
        let retry = files
            .is_retried
            .then(|| now + ((now - since) / 8).clamp(RETRY_MIN, RETRY_MAX));
        Ok(Wait::on(
            Awaited::Files(files),
            deadline.into_iter().chain(retry).min(),
        ))
    }

    /// Blocks as a read or a write does: after a timeout or a signal it returns what it has done, or else fails (signal(7)).
    pub(super) fn block(&mut self, files: Files, timeout: Option<Time>) -> Answer {
        match (self.wait(files, timeout), self.progress().done) {
            (Ok(wait), _) => Answer::Wait(wait),
            (_, done @ 1..) => Answer::Return(done as i64),
            (Err(Wakeup::Signal), _) if timeout.is_some() => error(libc::EINTR),
            (Err(Wakeup::Signal), _) => {
                // The kernel skips the call. At its end the thread gets the call's number back, which a restart needs.
                let skipped = Registers {
                    orig_rax: NO_SYSTEM_CALL,
                    rax: (-ERESTARTSYS).cast_unsigned(),
                    ..self.registers()
                };
                Answer::Then(Some(skipped), After::Nothing)
            }
            _ => error(libc::EAGAIN),
        }
    }

    /// Ends a call that would have to wait, but must not.
    pub(super) fn would_block(&mut self) -> Answer {
        if let done @ 1.. = self.progress().done {
            return Answer::Return(done as i64);
        }
        match self.idles(1) {
            until if until > self.now => Answer::Wait(Wait::on(
                Awaited::Turn(Some(-i64::from(libc::EAGAIN))),
                Some(until),
            )),
            _ => error(libc::EAGAIN),
        }
    }

    /// Lets the kernel carry out the call in these registers, which fails with `EAGAIN` where the thread's own would block.
    pub(super) fn attempt(
        &mut self,
        instead: Registers,
        after: After,
        files: Files,
        timeout: Option<Time>,
    ) -> Answer {
        match std::mem::take(&mut self.progress().has_failed) || self.progress().woken == Some(Wakeup::Signal)
        {
            true => self.block(
                Files {
                    is_retried: true,
                    ..files
                },
                timeout,
            ),
            false => Answer::Then(Some(instead), after),
        }
    }

    /// At the end of an attempt that has failed, or has moved only so many bytes.
    pub(super) fn set_back(&mut self, result: i64) {
        let thread = &mut self.node.threads[self.at];
        let (registers, mut progress) = (thread.registers, std::mem::take(&mut thread.progress));
        (progress.has_failed, progress.done) = (result < 0, result.max(0) as usize);
        thread.set_back = Some((place(&registers), progress));
        let _ = self.tracee.answer(
            Registers {
                rip: registers.rip - SYSCALL,
                ..registers
            },
            registers.orig_rax.cast_signed(),
        );
    }

    /// Puts arguments for a call of our choice on the thread's stack, and returns their address.
    pub(super) fn push(&self, words: &[i64]) -> nix::Result<u64> {
        let address = self.registers().rsp - RED_ZONE - size_of_val(words) as u64;
        self.tracee.write_words(address, words).map(|()| address)
    }
}
