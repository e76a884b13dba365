//! Intercepts the sync calls of a process (seccomp_unotify(2)).
//!
//! A child installs a filter before exec. From then on the filter's listener receives each fsync, fdatasync and syncfs of the
//! child and its descendants, and the caller waits until it is allowed or failed. The child sends the listener over a socket,
//! because after exec it can't be asked for it.
//!
//! It needs no root. It does not see syncs by io_uring, msync, or writes to files opened with `O_DSYNC`.

use std::io;
use std::mem;
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::net::UnixDatagram;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::ptr;

use nix::errno::Errno;
use nix::libc::{self, c_int, c_long, c_void};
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

/// Offsets in `struct seccomp_data` (linux/seccomp.h).
const OFFSET_OF_NUMBER: u32 = 0;
const OFFSET_OF_ARCHITECTURE: u32 = 4;

const LOAD: u32 = libc::BPF_LD | libc::BPF_W | libc::BPF_ABS;
const JUMP_IF_EQUAL: u32 = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K;
const RETURN: u32 = libc::BPF_RET | libc::BPF_K;

pub(crate) const fn step(code: u32, k: u32, if_so: u8, if_not: u8) -> libc::sock_filter {
    libc::sock_filter {
        code: code as u16,
        jt: if_so,
        jf: if_not,
        k,
    }
}

const LENGTH: usize = 8;

/// The numbers of the system calls to intercept.
pub(super) type SystemCalls = [c_long; 3];
/// Those that sync by a descriptor.
pub(super) const BY_DESCRIPTOR: SystemCalls = [libc::SYS_fsync, libc::SYS_fdatasync, libc::SYS_syncfs];
/// Those that the kernel does not pass to FUSE.
pub(super) const HIDDEN_FROM_FUSE: SystemCalls = [libc::SYS_sync, libc::SYS_syncfs, libc::SYS_syncfs];

/// A filter that intercepts these system calls, and allows all others. Jumps are relative to the next instruction.
const fn filter(architecture: u32, calls: SystemCalls) -> [libc::sock_filter; LENGTH] {
    [
        step(LOAD, OFFSET_OF_ARCHITECTURE, 0, 0),
        step(JUMP_IF_EQUAL, architecture, 0, 4),
        step(LOAD, OFFSET_OF_NUMBER, 0, 0),
        step(JUMP_IF_EQUAL, calls[0] as u32, 3, 0),
        step(JUMP_IF_EQUAL, calls[1] as u32, 2, 0),
        step(JUMP_IF_EQUAL, calls[2] as u32, 1, 0),
        step(RETURN, libc::SECCOMP_RET_ALLOW, 0, 0),
        step(RETURN, libc::SECCOMP_RET_USER_NOTIF, 0, 0),
    ]
}

/// Installs the filter in the calling process; it can't be taken back. Allocates nothing.
fn install(calls: SystemCalls) -> io::Result<OwnedFd> {
    let Some(architecture) = ARCHITECTURE else {
        return Err(Errno::ENOSYS.into());
    };
    let mut steps = filter(architecture, calls);
    let program = libc::sock_fprog {
        len: LENGTH as u16,
        filter: steps.as_mut_ptr(),
    };
    // Without it only root may install a filter, since a filter could be used to mislead a setuid program.
    prctl::set_no_new_privs()?;
    let asking = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER;
    // Once we have received a call, only a fatal signal interrupts it. Before Linux 5.19, any signal restarts it.
    for flags in [asking | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, asking] {
        #[expect(unsafe_code, reason = "the kernel reads the program, which lives until then")]
        let listener = unsafe {
            libc::syscall(
                libc::SYS_seccomp,
                c_long::from(libc::SECCOMP_SET_MODE_FILTER),
                flags,
                &raw const program,
            )
        };
        match c_int::try_from(listener) {
            Ok(listener) if listener >= 0 => {
                #[expect(unsafe_code, reason = "the kernel has just made it, for us")]
                return Ok(unsafe { OwnedFd::from_raw_fd(listener) });
            }
            _ if Errno::last() == Errno::EINVAL => {}
            _ => break,
        }
    }
    Err(io::Error::last_os_error())
}

/// Room for one descriptor beside a message (cmsg(3)), aligned as the kernel wants it.
type ControlBuffer = [u64; 4];

/// A message of one byte, with a control buffer.
fn with_message<T>(work: impl FnOnce(&mut libc::msghdr) -> T) -> T {
    let (mut byte, mut aside) = (0_u8, ControlBuffer::default());
    let mut part = libc::iovec {
        iov_base: (&raw mut byte).cast(),
        iov_len: 1,
    };
    #[expect(unsafe_code, reason = "a C struct that is valid when zeroed")]
    let mut message: libc::msghdr = unsafe { mem::zeroed() };
    message.msg_iov = &raw mut part;
    message.msg_iovlen = 1;
    message.msg_control = aside.as_mut_ptr().cast::<c_void>();
    message.msg_controllen = size_of::<ControlBuffer>() as _;
    work(&mut message)
}

/// Sends a descriptor. Allocates nothing.
#[expect(
    unsafe_code,
    reason = "there is room for one header and one descriptor, and both outlive the call"
)]
fn send(socket: &UnixDatagram, descriptor: &OwnedFd) -> io::Result<()> {
    let sent = with_message(|message| unsafe {
        let length = size_of::<c_int>() as u32;
        message.msg_controllen = libc::CMSG_SPACE(length) as _;
        let header = libc::CMSG_FIRSTHDR(message);
        (*header).cmsg_level = libc::SOL_SOCKET;
        (*header).cmsg_type = libc::SCM_RIGHTS;
        (*header).cmsg_len = libc::CMSG_LEN(length) as _;
        ptr::write_unaligned(libc::CMSG_DATA(header).cast(), descriptor.as_raw_fd());
        libc::sendmsg(socket.as_raw_fd(), message, libc::MSG_NOSIGNAL)
    });
    if sent == 1 {
        Ok(())
    } else {
        Err(io::Error::last_os_error())
    }
}

/// Takes a descriptor that was sent before.
#[expect(
    unsafe_code,
    reason = "the kernel fills the room that there is, and says how much of it"
)]
fn receive(socket: &UnixDatagram) -> io::Result<OwnedFd> {
    let flags = libc::MSG_CMSG_CLOEXEC | libc::MSG_DONTWAIT;
    with_message(|message| unsafe {
        if libc::recvmsg(socket.as_raw_fd(), message, flags) < 0 {
            return Err(io::Error::last_os_error());
        }
        let header = libc::CMSG_FIRSTHDR(message);
        if header.is_null() || (*header).cmsg_type != libc::SCM_RIGHTS {
            return Err(io::Error::other("no descriptor was received"));
        }
        let descriptor = ptr::read_unaligned(libc::CMSG_DATA(header).cast::<c_int>());
        Ok(OwnedFd::from_raw_fd(descriptor))
    })
}

/// Where the listener of a child arrives.
#[derive(Debug)]
pub(super) struct ListenerSocket(UnixDatagram);

impl ListenerSocket {
    /// Must be called after the exec, because the child's first sync waits for us.
    pub(super) fn listener(self) -> io::Result<Listener> {
        receive(&self.0).map(Listener)
    }
}

/// Makes the child install the filter.
pub(super) fn intercept_syncs(command: &mut Command, calls: SystemCalls) -> io::Result<ListenerSocket> {
    prepare(command, calls, || Ok(()))
}

fn prepare(
    command: &mut Command,
    calls: SystemCalls,
    and_then: impl Fn() -> io::Result<()> + Send + Sync + 'static,
) -> io::Result<ListenerSocket> {
    let (ours, theirs) = UnixDatagram::pair()?;
    let hook = move || {
        let listener = install(calls)?;
        send(&theirs, &listener)?;
        and_then()
    };
    #[expect(
        unsafe_code,
        reason = "between fork and exec it makes three system calls and allocates nothing"
    )]
    unsafe {
        command.pre_exec(hook);
    }
    Ok(ListenerSocket(ours))
}

/// Tries it on a child that never calls exec.
pub(super) fn trial() -> io::Result<()> {
    let mut command = Command::new("/proc/self/exe");
    let socket = prepare(&mut command, BY_DESCRIPTOR, || Err(Errno::ECANCELED.into()))?;
    match command.spawn() {
        Err(error) if error.raw_os_error() == Some(Errno::ECANCELED as i32) => socket.listener().map(drop),
        Err(error) => Err(error),
        Ok(mut child) => child
            .wait()
            .and(Err(io::Error::other("the trial child did not stop before exec"))),
    }
}

/// The descriptor for notifications and responses.
#[derive(Debug)]
pub(super) struct Listener(OwnedFd);

/// A thread is about to sync, and waits.
#[derive(Clone, Copy, Debug)]
pub(super) struct SyncCall {
    id: u64,
    pub(super) thread: u32,
    /// What is to be synced.
    pub(super) descriptor: u64,
}

impl Listener {
    /// Waits for the next intercepted call; `None` when all filtered processes have exited.
    pub(super) fn next(&self) -> io::Result<Option<SyncCall>> {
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
                let mut asked: libc::seccomp_notif = mem::zeroed();
                let received =
                    libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut asked);
                (received, asked)
            };
            if received == 0 {
                return Ok(Some(SyncCall {
                    id: asked.id,
                    thread: asked.pid,
                    descriptor: asked.data.args[0],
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
    pub(super) fn answer(&self, call: SyncCall, refusal: Option<Errno>) {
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
