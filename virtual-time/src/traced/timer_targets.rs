//! What happens when a timer fires: a signal is sent, or a timerfd becomes readable.

use std::os::fd::OwnedFd;
use std::sync::{Arc, Weak};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use partita_kernel::procfs;
use partita_kernel::timer_signal::TimerSignal;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_gettime, timerfd_settime};

use crate::kernel_files::{Witness, errno};

/// All timerfds have one inode. So each keeps its number in the kernel's interval, as so many seconds above this, which never pass.
const NUMBERS_FROM: i64 = 1 << 30;

#[derive(Debug)]
pub(super) enum Target {
    Nobody,
    Alarm,
    /// With how often it has fired since its last signal was sent, if one was.
    Signal(TimerSignal, Option<i64>),
    File(TimerFile),
}

/// The program has a real timerfd, which we let expire when its time has come.
#[derive(Debug)]
pub(super) struct TimerFile {
    number: u32,
    /// This must not keep it open, or a closed timer would stay in its epoll.
    copy: Weak<OwnedFd>,
    witness: Witness,
    /// How often it has fired since it was read.
    count: i64,
}

/// `None` for a timerfd that was never set.
pub(super) fn number_of(file: &OwnedFd) -> Option<u32> {
    u32::try_from(timerfd_gettime(file).ok()?.it_interval.tv_sec - NUMBERS_FROM).ok()
}

impl TimerFile {
    pub(super) fn new(file: &OwnedFd, number: u32) -> nix::Result<TimerFile> {
        Ok(TimerFile {
            number,
            copy: Weak::new(),
            witness: Witness::of(file)?,
            count: 0,
        })
    }

    pub(super) fn is_open(&self) -> bool {
        self.copy.strong_count() > 0 || self.witness.is_open()
    }

    fn expire_after(&self, file: &OwnedFd, tv_nsec: i64) -> nix::Result<()> {
        let setting = Itimerspec {
            it_interval: Timespec {
                tv_sec: NUMBERS_FROM + i64::from(self.number),
                tv_nsec: 0,
            },
            it_value: Timespec { tv_sec: 0, tv_nsec },
        };
        timerfd_settime(file, TimerfdTimerFlags::empty(), &setting)
            .map(drop)
            .map_err(errno)
    }

    /// Makes it unreadable, and returns how often it has fired.
    pub(super) fn take(&mut self, file: &Arc<OwnedFd>) -> nix::Result<i64> {
        self.copy = Arc::downgrade(file);
        self.expire_after(file, 0)
            .map(|()| std::mem::take(&mut self.count))
    }

    /// Looks for a descriptor of it, when the one that we knew is closed.
    fn find_in(&self, process: i32) -> Option<Arc<OwnedFd>> {
        let pidfd = pidfd_open(rustix::process::Pid::from_raw(process)?, PidfdFlags::empty()).ok()?;
        let descriptors = procfs::descriptors(process)?.into_iter();
        let timers =
            descriptors.filter(|&it| procfs::descriptor_name(process, it as u32) == "anon_inode:[timerfd]");
        let mut files = timers.flat_map(|it| pidfd_getfd(&pidfd, it as i32, PidfdGetfdFlags::empty()));
        files
            .find(|file| number_of(file) == Some(self.number))
            .map(Arc::new)
    }

    fn fire(&mut self, times: i64, mut processes: impl Iterator<Item = i32>) {
        if self.count == 0
            && let Some(file) = self
                .copy
                .upgrade()
                .or_else(|| processes.find_map(|it| self.find_in(it)))
            && self.expire_after(&file, 1).is_ok()
        {
            // No thread may run before the kernel's nanosecond is over.
            let _ = rustix::io::retry_on_intr(|| poll(&mut [PollFd::new(&file, PollFlags::IN)], None));
        }
        self.count += times;
    }
}

impl Target {
    /// Whether its last signal has not been taken. Linux then counts an overrun, and sends no other.
    pub(super) fn is_pending(&self, process: i32) -> bool {
        let Target::Signal(signal, Some(_)) = self else {
            return false;
        };
        procfs::signals(signal.thread.unwrap_or(process))
            .is_some_and(|it| it.pending >> (signal.number - 1) & 1 == 1)
    }

    /// `processes` are all of the node.
    pub(super) fn fire(
        &mut self,
        process: i32,
        times: i64,
        is_pending: bool,
        processes: impl Iterator<Item = i32>,
    ) {
        match self {
            Target::Nobody => {}
            Target::Alarm => _ = kill(Pid::from_raw(process), Signal::SIGALRM),
            Target::Signal(_, Some(overruns)) if is_pending => *overruns += times,
            Target::Signal(signal, overruns) => *overruns = signal.send(process).ok().map(|()| times - 1),
            Target::File(file) => file.fire(times, processes),
        }
    }
}
