//! Hands chosen system calls of a process to a listener or to its tracer (seccomp(2), seccomp_unotify(2)).
//!
//! A child installs a filter before exec. It holds for all its descendants, and can't be taken back. It needs no root.

use std::io;
use std::os::fd::{AsFd as _, AsRawFd as _, FromRawFd as _, OwnedFd};

use nix::errno::Errno;
use nix::libc::{self, c_int, c_long, c_ulong, seccomp_data, sock_filter};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::prctl;

/// The audit architecture. The numbers of system calls differ between architectures (linux/audit.h).
const ARCHITECTURE: Option<u32> = if cfg!(target_arch = "x86_64") {
    Some(0xC000_003E)
} else if cfg!(target_arch = "aarch64") {
    Some(0xC000_00B7)
} else {
    None
};

/// The system calls that a filter traps. It allows all others, and all of a 32-bit program.
#[derive(Clone, Copy, Debug, Default)]
pub struct Calls<'a> {
    /// The numbers of the trapped calls.
    pub trapped: &'a [c_long],
    /// The calls that are allowed all the same, if the argument at the given position has the given value.
    pub except: &'a [(c_long, usize, c_int)],
    /// The calls that are trapped only if the argument at the given position has one of the given values.
    pub only: &'a [(c_long, usize, &'a [c_int])],
}

/// A program of classic BPF. It is built before the fork, so that installing it allocates nothing.
#[derive(Debug)]
pub(crate) struct Filter(Vec<sock_filter>);

fn instruction(code: u32, k: u32) -> sock_filter {
    sock_filter {
        code: code as u16,
        jt: 0,
        jf: 0,
        k,
    }
}

/// Loads 32 bits of the call's `seccomp_data`.
fn load(offset: usize) -> sock_filter {
    instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset as u32)
}

fn decide(action: u32) -> sock_filter {
    instruction(libc::BPF_RET | libc::BPF_K, action)
}

/// Runs `then` if the loaded value equals `value`, and otherwise jumps over it.
fn if_equal(value: u32, then: &[sock_filter]) -> io::Result<Vec<sock_filter>> {
    let jump = sock_filter {
        jf: u8::try_from(then.len()).map_err(|_| Errno::E2BIG)?,
        ..instruction(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, value)
    };
    Ok([&[jump][..], then].concat())
}

impl Filter {
    /// `action` is what becomes of a trapped call: one of libc's `SECCOMP_RET_` constants.
    pub(crate) fn new(calls: Calls<'_>, action: u32) -> io::Result<Filter> {
        let allow = decide(libc::SECCOMP_RET_ALLOW);
        let load_number = load(std::mem::offset_of!(seccomp_data, nr));
        let mut checks = vec![load_number];
        for &(call, position, value) in calls.except {
            // Both architectures are little-endian, so this is the lower half of the argument.
            let mut then = vec![load(std::mem::offset_of!(seccomp_data, args) + 8 * position)];
            then.extend(if_equal(value.cast_unsigned(), &[allow])?);
            then.push(load_number);
            checks.extend(if_equal(call as u32, &then)?);
        }
        for &(call, position, values) in calls.only.iter().filter(|it| calls.trapped.contains(&it.0)) {
            let mut then = vec![load(std::mem::offset_of!(seccomp_data, args) + 8 * position)];
            for value in values {
                then.extend(if_equal(value.cast_unsigned(), &[decide(action)])?);
            }
            then.push(allow);
            checks.extend(if_equal(call as u32, &then)?);
        }
        for &call in calls.trapped {
            checks.extend(if_equal(call as u32, &[decide(action)])?);
        }
        let mut program = vec![load(std::mem::offset_of!(seccomp_data, arch))];
        // A jump with a condition could not get over all checks.
        let over_next = instruction(libc::BPF_JMP | libc::BPF_JA, 1);
        program.extend(if_equal(ARCHITECTURE.ok_or(Errno::ENOSYS)?, &[over_next])?);
        program.push(allow);
        program.extend(checks);
        program.push(allow);
        Ok(Filter(program))
    }

    /// Installs it in the calling thread, and returns what seccomp(2) returns for these flags.
    pub(crate) fn install(&self, flags: c_ulong) -> nix::Result<c_long> {
        // Without this only root may install a filter, since a filter could be used to mislead a setuid program.
        prctl::set_no_new_privs()?;
        self.install_as_we_are(flags)
    }

    fn install_as_we_are(&self, flags: c_ulong) -> nix::Result<c_long> {
        let program = libc::sock_fprog {
            len: self.0.len() as u16,
            filter: self.0.as_ptr().cast_mut(),
        };
        let mode = c_long::from(libc::SECCOMP_SET_MODE_FILTER);
        #[expect(
            unsafe_code,
            reason = "the kernel only reads the program, which outlives the call"
        )]
        let result = unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) };
        Errno::result(result)
    }

    /// Installs it in the calling thread, and returns the descriptor of its listener.
    pub(crate) fn install_with_listener(&self) -> nix::Result<OwnedFd> {
        let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER;
        // Where we are root, the setuid programs of a node go on working.
        let install = |flags| match self.install_as_we_are(flags) {
            Err(Errno::EACCES) => self.install(flags),
            installed => installed,
        };
        // Once we have received a call, only a fatal signal interrupts it. Linux before 5.19 refuses that flag, and there any
        // signal restarts the call.
        let listener = match install(flags | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV) {
            Err(Errno::EINVAL) => install(flags),
            installed => installed,
        }?;
        #[expect(unsafe_code, reason = "the kernel has just made this descriptor, for us")]
        Ok(unsafe { OwnedFd::from_raw_fd(listener as c_int) })
    }
}

/// Receives the trapped calls of a child and its descendants. Each caller waits until its call is answered.
#[derive(Debug)]
pub struct Listener(pub(crate) OwnedFd);

/// A system call that waits for its answer.
#[derive(Clone, Copy, Debug)]
pub struct TrappedCall {
    id: u64,
    /// The thread that makes it.
    pub thread: u32,
    /// Which call it is.
    pub number: c_long,
    /// Its arguments.
    pub arguments: [u64; 6],
}

impl Listener {
    /// Waits for the next trapped call; `None` when all filtered processes have exited.
    pub fn next(&self) -> io::Result<Option<TrappedCall>> {
        loop {
            let mut wait = [PollFd::new(self.0.as_fd(), PollFlags::POLLIN)];
            match poll(&mut wait, PollTimeout::NONE) {
                Err(Errno::EINTR) => continue,
                polled => polled?,
            };
            if !wait[0]
                .revents()
                .is_some_and(|events| events.contains(PollFlags::POLLIN))
            {
                return Ok(None);
            }
            #[expect(
                unsafe_code,
                reason = "a struct of C, which the kernel wants all zero and then fills"
            )]
            let (received, asked) = unsafe {
                let mut asked: libc::seccomp_notif = std::mem::zeroed();
                let received =
                    libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut asked);
                (received, asked)
            };
            if received == 0 {
                return Ok(Some(TrappedCall {
                    id: asked.id,
                    thread: asked.pid,
                    number: asked.data.nr.into(),
                    arguments: asked.data.args,
                }));
            }
            match Errno::last() {
                // The caller was killed, or interrupted and will retry.
                Errno::ENOENT | Errno::EINTR => {}
                error => return Err(error.into()),
            }
        }
    }

    /// Allows the call, or fails it.
    pub fn answer(&self, call: TrappedCall, refusal: Option<Errno>) {
        let answer = libc::seccomp_notif_resp {
            id: call.id,
            val: 0,
            error: refusal.map_or(0, |errno| -(errno as i32)),
            flags: if refusal.is_none() {
                libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32
            } else {
                0
            },
        };
        #[expect(unsafe_code, reason = "the kernel reads the answer, which lives until then")]
        // This fails if the caller has ended meanwhile.
        let _ = unsafe {
            libc::ioctl(
                self.0.as_raw_fd(),
                libc::SECCOMP_IOCTL_NOTIF_SEND,
                &raw const answer,
            )
        };
    }
}
