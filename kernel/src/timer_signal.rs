//! Sends the signal of a POSIX timer in the kernel's place (timer_create(2), rt_sigqueueinfo(2)).

use nix::errno::Errno;
use nix::libc;

/// What a timer sends. C libraries tell by its code and value which function to call.
#[derive(Clone, Copy, Debug)]
pub struct TimerSignal {
    /// The signal, which may be a real-time one.
    pub number: i32,
    /// The id of the timer.
    pub timer: i32,
    /// The program's own `sigev_value`.
    pub value: i64,
    /// The only thread that may get it.
    pub thread: Option<i32>,
}

impl TimerSignal {
    /// Sends it to a process, or to its thread in that.
    pub fn send(self, process: i32) -> nix::Result<()> {
        // siginfo_t: the signal, an error, the code, padding; then the timer, its overruns and the value.
        let mut info = [0_i32; 32];
        info[..8].copy_from_slice(&[
            self.number,
            0,
            libc::SI_TIMER,
            0,
            self.timer,
            0,
            self.value as i32,
            (self.value >> 32) as i32,
        ]);
        #[expect(unsafe_code, reason = "the kernel reads 128 bytes, which outlive the call")]
        let result = unsafe {
            match self.thread {
                Some(thread) => libc::syscall(
                    libc::SYS_rt_tgsigqueueinfo,
                    process,
                    thread,
                    self.number,
                    info.as_ptr(),
                ),
                None => libc::syscall(libc::SYS_rt_sigqueueinfo, process, self.number, info.as_ptr()),
            }
        };
        Errno::result(result).map(drop)
    }
}
