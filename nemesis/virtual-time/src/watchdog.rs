//! Ends a node whose running thread does not come back to the supervisor.
//!
//! It goes by the thread's own processor time and state, so a busy machine does not set it off.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::Mutex;
use partita_kernel::procfs;

use super::Stuck;

/// How long a thread may compute between two system calls that we handle.
pub(crate) const BUSY_LIMIT: Duration = Duration::from_secs(5);
/// A thread that is asleep in the kernel at this many looks in a row is in a wait that we did not trap.
const ASLEEP_LIMIT: u32 = 20;
const PERIOD: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct Watchdog(Arc<Mutex<Watched>>);

#[derive(Debug, Default)]
struct Watched {
    /// The thread that runs now.
    running: Option<i32>,
    /// Its processor time at the first look.
    busy_before: Option<Duration>,
    asleep: u32,
    stuck: Option<Stuck>,
}

impl Watchdog {
    /// Its thread ends soon after it is dropped.
    pub(crate) fn start() -> io::Result<Watchdog> {
        let watched = Arc::<Mutex<Watched>>::default();
        let weak = Arc::downgrade(&watched);
        let watch = move || {
            while let Some(()) = Weak::upgrade(&weak).map(|watched| watched.lock().look()) {
                std::thread::sleep(PERIOD);
            }
        };
        std::thread::Builder::new().name("watchdog".into()).spawn(watch)?;
        Ok(Watchdog(watched))
    }

    /// Watches a thread while `wait` waits for it. If it is stuck, its process is killed, which must end `wait`.
    pub(crate) fn during<T>(&self, thread: i32, wait: impl FnOnce() -> T) -> Result<T, Stuck> {
        self.0.lock().running = Some(thread);
        let waited = wait();
        std::mem::take(&mut *self.0.lock()).stuck.map_or(Ok(waited), Err)
    }
}

impl Watched {
    fn look(&mut self) {
        let Some(thread) = self.running.filter(|_| self.stuck.is_none()) else {
            return;
        };
        let (Some(seen), Some(busy)) = (
            procfs::thread_state(thread, thread),
            procfs::processor_time(thread),
        ) else {
            return;
        };
        self.asleep = if seen.state == 'S' { self.asleep + 1 } else { 0 };
        if self.asleep >= ASLEEP_LIMIT {
            self.stuck = Some(Stuck::UnknownWait(seen.call.unwrap_or_else(|| "?".into())));
        } else if busy.saturating_sub(*self.busy_before.get_or_insert(busy)) >= BUSY_LIMIT {
            self.stuck = Some(Stuck::Loop(seen.name));
        }
        if self.stuck.is_some() {
            let _ = kill(Pid::from_raw(thread), Signal::SIGKILL);
        }
    }
}
