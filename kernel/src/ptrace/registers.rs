//! The registers of a stopped thread (x86-64).

use nix::libc;
use nix::sys::ptrace;

use super::Tracee;

/// The general registers. `orig_rax` holds the number of the system call that the thread is in.
pub type Registers = libc::user_regs_struct;

/// With this in `orig_rax`, the kernel neither makes nor restarts a system call.
pub const NO_SYSTEM_CALL: u64 = u64::MAX;

/// The arguments of a system call.
pub fn arguments(of: &Registers) -> [u64; 6] {
    [of.rdi, of.rsi, of.rdx, of.r10, of.r8, of.r9]
}

impl Tracee {
    /// Its registers.
    pub fn registers(self) -> nix::Result<Registers> {
        ptrace::getregs(self.pid())
    }

    /// Replaces its registers.
    pub fn set_registers(self, registers: Registers) -> nix::Result<()> {
        ptrace::setregs(self.pid(), registers)
    }

    /// Makes the system call that it is about to make return this result, without the kernel doing anything.
    pub fn answer(self, registers: Registers, result: i64) -> nix::Result<()> {
        self.set_registers(Registers {
            orig_rax: NO_SYSTEM_CALL,
            rax: result.cast_unsigned(),
            ..registers
        })
    }

    /// Its registers, if its system call has just failed with `EINTR`, and can be made again.
    ///
    /// Tracing wakes a thread that waits: at the start, and for each signal that it ignores. The kernel restarts most calls then, but
    /// not `epoll_wait`, or those on a socket with a timeout (ptrace(2), BUGS).
    pub(super) fn failed_call(self) -> Option<Registers> {
        let registers = self.registers().ok()?;
        let (call, result) = (registers.orig_rax.cast_signed(), registers.rax.cast_signed());
        // After `close` the descriptor is gone, whatever it returned.
        (call >= 0 && call != libc::SYS_close && result == -i64::from(libc::EINTR)).then_some(registers)
    }

    /// Lets the kernel make such a call again, unless a handler of a signal runs. The kernel decides that while it looks for signals,
    /// so this works only at the stop for a signal or an interruption.
    pub(super) fn restart_failed_call(self) {
        /// From linux/errno.h.
        const ERESTARTNOHAND: i64 = 514;
        if let Some(mut registers) = self.failed_call() {
            registers.rax = (-ERESTARTNOHAND).cast_unsigned();
            let _ = self.set_registers(registers);
        }
    }
}
