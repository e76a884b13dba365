//! Stalls in virtual time. The supervisor traces every thread anyway, so it asks for the stalls and carries them out.

use std::time::Duration;

use partita_kernel::ptrace::{Entry, Tracee};
use partita_virtual_time::Clock;

use super::{FaultClock, Stall, StallOptions, Stalls};

impl Stalls {
    /// Begins the stalls of a fault on the supervisor's clock.
    pub(crate) fn in_virtual_time(options: StallOptions, clock: Clock) -> Stalls {
        let began = clock.elapsed();
        Stalls {
            clock: FaultClock::Virtual { clock, began },
            ..Stalls::new(options)
        }
    }

    /// Removes all breakpoints. Call this once the supervisor no longer asks these stalls what to do at a trap.
    pub(crate) fn remove_breakpoints(&self) {
        if let Some(breakpoints) = &self.breakpoints {
            let mut breakpoints = breakpoints.lock();
            breakpoints.remove(None);
            breakpoints.forget_all();
        }
    }
}

impl partita_virtual_time::Stalls for Stalls {
    fn before_turn(&self, process: i32) {
        if let Some(breakpoints) = &self.breakpoints {
            breakpoints.lock().add(process, self.now());
            self.set_breakpoints(|_| true);
        }
    }

    fn has_new_memory(&self, process: i32) {
        if let Some(breakpoints) = &self.breakpoints {
            let mut breakpoints = breakpoints.lock();
            breakpoints.forget(process);
            breakpoints.add(process, self.now());
        }
    }

    fn at_trap(&self, process: i32, thread: Tracee) -> Option<Duration> {
        self.stall_at_breakpoint(process, thread)
    }

    fn choose(&self, call: &Entry, thread: Tracee) -> Option<Duration> {
        // The supervisor has no stop after a call.
        let stall = Stall {
            is_after: false,
            ..self.stall_at_call(call, thread)?
        };
        let length = stall.length;
        let mut record = self.record.lock();
        if record.first.is_none() {
            record.first = Some(format!("thread {} was stopped {}", thread.0, stall.place()));
        }
        record.add(stall);
        Some(length)
    }
}
