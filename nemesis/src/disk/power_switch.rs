//! The power state of a disk: without power, calls wait and are not answered.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// Whether the disk works, and for whom.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Power {
    /// It works.
    On,
    /// It was cut: calls wait.
    Cut,
    /// It was cut, and the callers are being killed. They get an error that they never see: the kernel does not end a process
    /// while its FUSE request is unanswered.
    Released,
}

#[derive(Debug)]
struct State {
    power: Power,
    /// The disk's users are being killed, so their calls must not wait.
    is_dying: bool,
}

/// Calls wait here while the power is cut, or while they are delayed.
#[derive(Debug)]
pub(super) struct PowerSwitch {
    state: Mutex<State>,
    changed: Condvar,
}

impl PowerSwitch {
    pub(super) fn new() -> PowerSwitch {
        PowerSwitch {
            state: Mutex::new(State {
                power: Power::On,
                is_dying: false,
            }),
            changed: Condvar::new(),
        }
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
        self.changed.notify_all();
    }

    /// The disk's users are being killed.
    pub(super) fn release(&self) {
        let mut state = self.state.lock();
        state.is_dying = true;
        if state.power == Power::Cut {
            state.power = Power::Released;
        }
        self.changed.notify_all();
    }

    pub(super) fn power_on(&self) {
        *self.state.lock() = State {
            power: Power::On,
            is_dying: false,
        };
        self.changed.notify_all();
    }

    /// Wakes the callers in [`hold`](PowerSwitch::hold), to check their condition again.
    pub(super) fn wake_held(&self) {
        // Under the lock, or a caller that has checked its condition but is not waiting yet would miss it.
        let _state = self.state.lock();
        self.changed.notify_all();
    }

    /// Waits while the power is cut; returns whether it is on.
    pub(super) fn pass(&self) -> bool {
        let mut state = self.state.lock();
        self.changed
            .wait_while(&mut state, |state| state.power == Power::Cut);
        state.power == Power::On
    }

    /// Waits for the delay (`None`: forever), or until the power is cut, the caller is being killed, or `waived` returns
    /// true.
    pub(super) fn hold(&self, delay: Option<Duration>, waived: impl Fn() -> bool) {
        let waits = |state: &mut State| state.power == Power::On && !state.is_dying && !waived();
        let mut state = self.state.lock();
        match delay {
            Some(delay) => _ = self.changed.wait_while_for(&mut state, waits, delay),
            None => self.changed.wait_while(&mut state, waits),
        }
    }
}
