//! Requests that undo every fault of a local node, and check that none is left.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::LocalNode;
use crate::node::OsError;
use crate::{cgroup_freezer, clock, procfs};

/// How long a killed node may take to be gone.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

impl LocalNode {
    /// Whether it is started with its other program until that is healed.
    fn is_upgraded(&self) -> bool {
        self.on_other.load(Relaxed) && !self.keeps_other_program()
    }

    fn lacks_power(&self) -> bool {
        self.disk.get().is_some_and(|disk| !disk.has_power())
    }

    pub(in crate::node) fn heal_all(&self) -> (Vec<String>, Option<OsError>) {
        let name = &self.name;
        let mut done = Vec::new();
        let mut did = |is_done: bool, what: String| {
            done.extend(is_done.then_some(what));
            is_done
        };
        let held = std::mem::take(&mut *self.held.lock());
        did(!held.is_empty(), format!("lifted the limits on {name}"));
        drop(held);
        let ended = self.disk.get().map_or(0, |disk| disk.end_all());
        did(ended > 0, format!("ended {ended} faults of {name}'s disk"));
        // If this fails, `leftovers` reports the clocks.
        let restored = self.as_tracer(|| self.clock.restore(self.state().pid()));
        let restored = restored.inspect_err(|error| tracing::error!("the clocks of {name}: {error}"));
        did(
            restored.unwrap_or(false),
            format!("restored the clocks of {name}"),
        );
        did(self.resume().is_some(), format!("resumed {name}"));
        // The next three take a restart.
        let is_upgraded = did(self.is_upgraded(), format!("gave {name} its own program"));
        if is_upgraded {
            self.use_other_program(false);
        }
        let shifts = std::mem::take(&mut *self.uptime_shifts.lock());
        let is_shifted = did(!shifts.is_empty(), format!("gave {name} our time since boot"));
        let lacks_power = did(self.lacks_power(), format!("restored the power of {name}'s disk"));
        let killed = (is_upgraded || is_shifted || lacks_power).then(|| self.kill());
        let left = killed
            .flatten()
            .filter(|&pid| self.wait_for_exit(pid, EXIT_TIMEOUT).is_none());
        if lacks_power {
            // Its next start would otherwise discard what was not synced.
            self.settle_disk();
        }
        (
            done,
            left.map(|pid| OsError::Other(format!("pid {pid} was killed and is not gone"))),
        )
    }

    pub(in crate::node) fn leftovers(&self) -> Vec<String> {
        let (name, state) = (&self.name, self.state());
        let mut found = Vec::new();
        let mut check = |is_left: bool, what: String| found.extend(is_left.then_some(what));
        let has_io_faults = self.disk.get().is_some_and(|disk| !disk.faults().is_empty());
        check(has_io_faults, format!("the disk of {name} still has a fault"));
        check(
            self.lacks_power(),
            format!("the disk of {name} has no power, or is about to lose it"),
        );
        check(
            self.is_upgraded(),
            format!("{name} is started with its other program"),
        );
        check(
            self.uptime_shift() != 0,
            format!("{name} is started with another time since boot"),
        );
        check(
            state.pid().is_none(),
            format!("{name} does not run: its process is {state}"),
        );
        if let Some(pid) = state.pid() {
            check(
                cgroup_freezer::is_in_one(pid),
                format!("{name} is still in a control group of ours"),
            );
            let is_shifted = clock::boot_ahead(pid).is_some_and(|ahead| ahead != 0);
            check(is_shifted, format!("{name} has another time since boot"));
            let threads = procfs::thread_stats(pid);
            let stopped = threads.into_iter().filter(|stat| stat.is_stopped()).count();
            check(stopped > 0, format!("{stopped} threads of {name} are stopped"));
            let pids: Vec<String> = self.clock.patched(pid).iter().map(i32::to_string).collect();
            check(
                !pids.is_empty(),
                format!("{name} still has changed clocks (pid {})", pids.join(", ")),
            );
        }
        found
    }
}
