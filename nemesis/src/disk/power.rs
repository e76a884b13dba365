//! Whether there is power: without it nothing is answered.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// Whether the disk works, and for whom.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Power {
    /// It works.
    On,
    /// It was cut: whoever asks waits.
    Cut,
    /// It was cut, and who asks is being killed: it gets an error, which it does not live to see. The kernel does
    /// not end a process before its question is answered.
    Released,
}

#[derive(Debug)]
struct State {
    power: Power,
    /// Whoever uses the disk is being killed: it must not be held up.
    is_dying: bool,
}

/// Where questions wait.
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

    /// Cuts the power, if it is on.
    pub(super) fn cut(&self) {
        let mut state = self.state.lock();
        if state.power == Power::On {
            state.power = Power::Cut;
        }
        self.changed.notify_all();
    }

    /// Whoever uses the disk is being killed.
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

    /// Something changed that one who waits in [`hold`](PowerSwitch::hold) asks for.
    pub(super) fn tell(&self) {
        // With the lock, or it would be missed by one who has just looked and not yet begun to wait.
        let _state = self.state.lock();
        self.changed.notify_all();
    }

    /// Waits while the power is cut; says whether it is on.
    pub(super) fn pass(&self) -> bool {
        let mut state = self.state.lock();
        self.changed
            .wait_while(&mut state, |state| state.power == Power::Cut);
        state.power == Power::On
    }

    /// Waits for the end of the delay, if there is one, or until it is over for another reason: the power is cut,
    /// who asked is being killed, or `waived` says so.
    pub(super) fn hold(&self, delay: Option<Duration>, waived: impl Fn() -> bool) {
        let waits = |state: &mut State| state.power == Power::On && !state.is_dying && !waived();
        let mut state = self.state.lock();
        match delay {
            Some(delay) => _ = self.changed.wait_while_for(&mut state, waits, delay),
            None => self.changed.wait_while(&mut state, waits),
        }
    }
}
