//! The power state of a disk: without power, calls wait and are not answered.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use partita_kernel::ptrace;
use partita_virtual_time::Clock;

/// Whether the disk works, and for whom.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Power {
    /// The disk works.
    On,
    /// The power was cut: calls wait.
    Cut,
    /// The power was cut, and the callers are being killed. They get an error that they never see: the kernel does not end a
    /// process while its FUSE request is unanswered.
    Released,
}

#[derive(Debug)]
struct State {
    power: Power,
    /// The disk's users are being killed, so their calls must not wait.
    is_dying: bool,
    /// Whether a call waits, and has not been told of a change since.
    is_holding: bool,
}

/// Calls wait here while the power is cut, or while they are delayed.
#[derive(Debug)]
pub(super) struct PowerSwitch {
    state: Mutex<State>,
    changed: Condvar,
    began: Instant,
    /// The clock of virtual time, and the id of the supervisor's thread, which must learn when a call waits.
    supervisor: OnceLock<(Clock, i32)>,
}

impl PowerSwitch {
    pub(super) fn new() -> PowerSwitch {
        PowerSwitch {
            state: Mutex::new(State {
                power: Power::On,
                is_dying: false,
                is_holding: false,
            }),
            changed: Condvar::new(),
            began: Instant::now(),
            supervisor: OnceLock::new(),
        }
    }

    /// Call it on the supervisor's thread.
    pub(super) fn enter_virtual_time(&self, clock: Clock) {
        self.supervisor
            .get_or_init(|| (clock, nix::unistd::gettid().as_raw()));
    }

    pub(super) fn is_in_virtual_time(&self) -> bool {
        self.supervisor.get().is_some()
    }

    /// The disk's clock, by which all its changes age.
    pub(super) fn now(&self) -> Duration {
        (self.supervisor.get()).map_or_else(|| self.began.elapsed(), |(clock, _)| clock.elapsed())
    }

    pub(super) fn is_holding(&self) -> bool {
        self.state.lock().is_holding
    }

    fn wait_while(&self, state: &mut MutexGuard<'_, State>, waits: impl Fn(&mut State) -> bool) {
        while waits(state) {
            state.is_holding = true;
            self.supervisor.get().inspect(|(_, thread)| ptrace::wake(*thread));
            self.changed.wait(state);
        }
    }

    fn notify(&self, state: &mut State) {
        state.is_holding = false;
        self.changed.notify_all();
    }

    pub(super) fn power(&self) -> Power {
        self.state.lock().power
    }

    /// Whether the disk's users are being killed.
    pub(super) fn is_dying(&self) -> bool {
        self.state.lock().is_dying
    }

    /// Cuts the power, if it is on.
    pub(super) fn cut(&self) {
        let mut state = self.state.lock();
        if state.power == Power::On {
            state.power = Power::Cut;
        }
        self.notify(&mut state);
    }

    /// The disk's users are being killed.
    pub(super) fn release(&self) {
        let mut state = self.state.lock();
        state.is_dying = true;
        if state.power == Power::Cut {
            state.power = Power::Released;
        }
        self.notify(&mut state);
    }

    pub(super) fn power_on(&self) {
        let mut state = self.state.lock();
        (state.power, state.is_dying) = (Power::On, false);
        self.notify(&mut state);
    }

    /// Wakes the callers in [`hold`](PowerSwitch::hold), to check their condition again.
    pub(super) fn wake_held(&self) {
        // Under the lock, or a caller that has checked its condition but is not waiting yet would miss it.
        self.notify(&mut self.state.lock());
    }

    /// Waits while the power is cut; returns whether it is on.
    pub(super) fn pass(&self) -> bool {
        let mut state = self.state.lock();
        self.wait_while(&mut state, |state| state.power == Power::Cut);
        state.power == Power::On
    }

    /// Waits for the delay (`None`: forever), or until the power is cut, the caller is being killed, or `waived` returns
    /// true.
    pub(super) fn hold(&self, delay: Option<Duration>, waived: impl Fn() -> bool) {
        let waits = |state: &mut State| state.power == Power::On && !state.is_dying && !waived();
        let mut state = self.state.lock();
        match delay {
            Some(delay) => _ = self.changed.wait_while_for(&mut state, waits, delay),
            None => self.wait_while(&mut state, waits),
        }
    }
}
