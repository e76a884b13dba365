//! Interrupts or ends a node whose running thread does not come back to the supervisor.
//!
//! It goes by the thread's own processor time and state, so a busy machine does not set it off.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, gettid};
use parking_lot::Mutex;
use partita_kernel::procfs;
use partita_kernel::ptrace::{self, Tracee};

use super::Stuck;

/// How long a thread may compute between two system calls that we handle.
pub(crate) const BUSY_LIMIT: Duration = Duration::from_secs(5);
/// A thread that is asleep in the kernel at this many looks in a row is in a wait that we did not trap.
const ASLEEP_LIMIT: u32 = 200;
const PERIOD: Duration = Duration::from_millis(10);
/// Where Linux waits for the answer of a file system in user space.
const WAITS_FOR_FUSE: [&str; 2] = ["request_wait_answer", "fuse"];

#[derive(Debug)]
pub(crate) struct Watchdog(Arc<Mutex<Watched>>);

/// What to do about a thread that takes long.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Patience {
    /// The thread gets SIGSTOP once it has computed for so long.
    pub(crate) stop_after: Option<Duration>,
    /// Whether it may take any time.
    pub(crate) is_endless: bool,
    /// Whether its node has a [`Disk`](crate::Disk).
    pub(crate) has_disk: bool,
}

#[derive(Debug, Default)]
struct Watched {
    /// The thread that runs now.
    running: Option<i32>,
    patience: Patience,
    is_seen: bool,
    /// Its processor time at the second look.
    busy_before: Option<Duration>,
    asleep: u32,
    stuck: Option<Stuck>,
}

impl Watchdog {
    /// Call it on the supervisor's thread. Its own thread ends soon after it is dropped.
    pub(crate) fn start() -> io::Result<Watchdog> {
        let (watched, supervisor) = (Arc::<Mutex<Watched>>::default(), gettid().as_raw());
        let weak = Arc::downgrade(&watched);
        let watch = move || {
            while let Some(()) = Weak::upgrade(&weak).map(|watched| watched.lock().look(supervisor)) {
                std::thread::sleep(PERIOD);
            }
        };
        std::thread::Builder::new().name("watchdog".into()).spawn(watch)?;
        Ok(Watchdog(watched))
    }

    /// Watches a thread while `wait` waits for it. If it is stuck, its process is killed, which must end `wait`.
    pub(crate) fn during<T>(
        &self,
        thread: i32,
        patience: Patience,
        wait: impl FnOnce() -> T,
    ) -> Result<T, Stuck> {
        *self.0.lock() = Watched {
            running: Some(thread),
            patience,
            ..Watched::default()
        };
        let waited = wait();
        std::mem::take(&mut *self.0.lock()).stuck.map_or(Ok(waited), Err)
    }
}

impl Watched {
    fn look(&mut self, supervisor: i32) {
        let Some(thread) = self.running.filter(|_| self.stuck.is_none()) else {
            return;
        };
        // Nearly all turns are over before the next look.
        if !std::mem::replace(&mut self.is_seen, true) {
            return;
        }
        if self.patience.has_disk {
            // The disk's own wake is lost if it comes just before the supervisor waits.
            ptrace::wake(supervisor);
        }
        let (Some(seen), Some(busy)) = (
            procfs::thread_state(thread, thread),
            procfs::processor_time(thread),
        ) else {
            return;
        };
        let place = seen.wait_channel.unwrap_or_default();
        let is_in_disk = self.patience.has_disk && WAITS_FOR_FUSE.iter().any(|it| place.contains(it));
        self.asleep = if seen.state == 'S' && !is_in_disk {
            self.asleep + 1
        } else {
            0
        };
        let busy = busy.saturating_sub(*self.busy_before.get_or_insert(busy));
        if seen.state == 'R' && self.patience.stop_after.take_if(|after| busy >= *after).is_some() {
            Tracee(thread).send_stop();
        }
        self.stuck = match () {
            () if self.patience.is_endless => None,
            () if self.asleep >= ASLEEP_LIMIT => {
                Some(Stuck::UnknownWait(seen.call.unwrap_or_else(|| "?".into())))
            }
            () => (busy >= BUSY_LIMIT).then_some(Stuck::Loop(seen.name)),
        };
        if self.stuck.is_some() {
            let _ = kill(Pid::from_raw(thread), Signal::SIGKILL);
        }
    }
}
