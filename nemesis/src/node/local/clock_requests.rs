//! Requests that change a local node's clocks, and probe them by reading them inside its process.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};

use super::LocalNode;
use crate::clock::{self, ClockError, ClockFault, ClockKind, Mechanism, Reading, on_own_thread};
use crate::fault_evidence::FaultEvidence;
use crate::node::OsError;

/// The file from which libfaketime reads the offset, in the node's folder.
const OFFSET_FILE: &str = "clock";

/// A changed clock is read at least this often, and then until a reading differs from the true time for certain.
const READINGS_MIN: usize = 4;
const READINGS_MAX: usize = 200;
const READING_INTERVAL: Duration = Duration::from_millis(15);

/// How long to retry if a process can't be stopped, because its disk or its control group holds it.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(15);

impl LocalNode {
    /// Works on the clocks as the only tracer of the node.
    pub(super) fn as_tracer<T: Send>(
        &self,
        work: impl FnOnce() -> Result<T, ClockError> + Send,
    ) -> Result<T, ClockError> {
        let _untraced = self.tracer_turn.untraced();
        let _changing = self.tracer_turn.changing_clocks.lock();
        on_own_thread(work)
    }

    pub(in crate::node) fn prepare_clock(&self, has_own_mounts: bool) -> Result<Option<String>, OsError> {
        let Ok(mechanism) = clock::mechanism() else {
            return Ok(None);
        };
        if let Mechanism::Preload(library) = &mechanism {
            // No node runs yet, so the mount of the last one hides nothing.
            if has_own_mounts {
                clock::own_shared_memory(&[&std::env::current_exe().unwrap_or_default(), &self.folder])?;
            }
            std::fs::create_dir_all(&self.folder)?;
            self.clock.preload(library, &self.folder.join(OFFSET_FILE))?;
        }
        Ok(Some(mechanism.to_string()))
    }

    pub(in crate::node) fn changeable_clocks(&self) -> Result<Vec<ClockKind>, String> {
        let mechanism = on_own_thread(|| Ok(clock::mechanism())).map_err(|error| error.to_string())?;
        let needs_library = matches!(mechanism.map_err(ToString::to_string)?, Mechanism::Preload(_));
        let why_not = self
            .state()
            .pid()
            .and_then(|leader| match self.clock.is_preloaded() {
                false if needs_library => Some("it was started without libfaketime".to_owned()),
                _ => self.clock.why_unchangeable(leader),
            });
        match why_not {
            Some(why) => Err(format!("the clock of {} can't be changed: {why}", self.name)),
            None => Ok(self.clock.kinds().to_vec()),
        }
    }

    pub(in crate::node) fn change_clocks(
        &self,
        fault: u64,
        changes: BTreeMap<ClockKind, ClockFault>,
    ) -> FaultEvidence {
        let name = &self.name;
        let stop_time = match self.as_tracer(|| self.clock.begin(self.state().pid(), fault, &changes)) {
            Ok(stop_time) => stop_time,
            Err(error) => return FaultEvidence::uncertain(format!("{name}: {error}")),
        };
        if stop_time.processes == 0 {
            return FaultEvidence::new(true, format!("{name} is down: the change applies when it starts"));
        }
        let Some(leader) = self.state().pid() else {
            return FaultEvidence::uncertain(format!("{name} is gone"));
        };
        let mut evidence: FaultEvidence = changes
            .keys()
            .map(|&kind| self.probe_changed(leader, kind))
            .collect();
        if !stop_time.longest.is_zero() {
            evidence.note(format!("it was stopped for {} us", stop_time.longest.as_micros()));
        }
        evidence
    }

    /// Reads a clock until it is certain that it is off as intended.
    fn probe_changed(&self, leader: i32, kind: ClockKind) -> FaultEvidence {
        let mut evidence = FaultEvidence::default();
        let mut readings: Vec<Reading> = Vec::new();
        while readings.len() < READINGS_MIN
            || readings.len() < READINGS_MAX && !readings.iter().any(Reading::is_off)
        {
            sleep(READING_INTERVAL);
            match self.read_clock(leader, kind) {
                Ok(reading) => readings.push(reading),
                Err(error) => {
                    evidence.doubt(format!("{}: {error}", self.name));
                    break;
                }
            }
        }
        evidence.require(readings.iter().any(Reading::is_off) && readings.iter().all(Reading::is_as_wanted));
        // Report the farthest reading: a strobing clock is right half of the time.
        if let Some(farthest) = readings.iter().max_by_key(|reading| reading.ahead.abs()) {
            evidence.note(format!("{} has its {}", self.name, describe(kind, farthest)));
        }
        evidence
    }

    pub(in crate::node) fn restore_clocks(&self, fault: u64, kinds: Vec<ClockKind>) -> FaultEvidence {
        let name = &self.name;
        let mut evidence = FaultEvidence::default();
        // Record how far the clocks got: a changed rate shows only with time.
        for kind in kinds {
            match self.state().pid().map(|leader| self.read_clock(leader, kind)) {
                Some(Ok(reading)) => {
                    evidence.check(
                        reading.is_as_wanted(),
                        format!("{name} had its {}", describe(kind, &reading)),
                    );
                }
                None | Some(Err(ClockError::Gone)) => {}
                Some(Err(error)) => evidence.note(format!("{name}: {error}")),
            }
        }
        let ended = self.as_tracer(|| self.clock.end(self.state().pid(), fault));
        // A monotonic clock never goes back: it runs slowly until the true time has caught up.
        let catching_up = *ended.as_ref().unwrap_or(&Duration::ZERO);
        sleep(catching_up);
        for error in [ended.err(), self.settle_clocks().err()].into_iter().flatten() {
            evidence.note(format!("{name}: {error}"));
        }
        evidence.add(self.probe_restored());
        if !catching_up.is_zero() {
            evidence.note(format!("catching up took {} ms", catching_up.as_millis()));
        }
        evidence
    }

    fn settle_clocks(&self) -> Result<(), ClockError> {
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        loop {
            match self.as_tracer(|| self.clock.settle(self.state().pid())) {
                Err(_) if Instant::now() < deadline => sleep(READING_INTERVAL),
                settled => return settled.map(drop),
            }
        }
    }

    /// Reads all clocks, and checks that the code that reads them is unpatched.
    fn probe_restored(&self) -> FaultEvidence {
        let name = &self.name;
        let Some(leader) = self.state().pid() else {
            return FaultEvidence::new(true, format!("{name} does not run"));
        };
        let readings = self
            .clock
            .kinds()
            .iter()
            .map(|&kind| self.read_clock(leader, kind));
        let readings: Vec<Reading> = match readings.collect() {
            Ok(readings) => readings,
            Err(ClockError::Gone) => return FaultEvidence::new(true, format!("{name} was killed meanwhile")),
            Err(error) => return FaultEvidence::uncertain(format!("{name}: {error}")),
        };
        let are_as_wanted = readings.iter().all(Reading::is_as_wanted);
        let is_unpatched = self.clock.patched(leader).is_empty();
        // Another fault may have begun or ended in between.
        if !self.clock.is_true() || readings.iter().any(|reading| reading.wanted != (0, 0)) {
            return FaultEvidence::new(
                are_as_wanted,
                format!("the clocks of {name} are as other faults set them"),
            );
        }
        let state = match (self.clock.is_preloaded(), is_unpatched) {
            (false, true) => "its vDSO is restored",
            (false, false) => "its vDSO is not restored yet",
            (true, true) => "libfaketime adds no offset",
            (true, false) => "libfaketime still adds an offset",
        };
        FaultEvidence::new(
            are_as_wanted && is_unpatched,
            format!("{name} shows our time, and {state}"),
        )
    }

    fn read_clock(&self, leader: i32, kind: ClockKind) -> Result<Reading, ClockError> {
        self.as_tracer(|| self.clock.compare(leader, kind))
    }

    pub(in crate::node) fn uptime(&self) -> i64 {
        clock_gettime(ClockId::CLOCK_MONOTONIC).map_or(0, |time| time.tv_sec())
    }

    pub(in crate::node) fn shift_uptime(&self, fault: u64, ahead: Option<i64>) {
        match ahead {
            Some(ahead) => self.uptime_shifts.lock().insert(fault, ahead),
            None => self.uptime_shifts.lock().remove(&fault),
        };
    }

    /// The shift for its next start, in seconds: that of the latest fault.
    pub(super) fn uptime_shift(&self) -> i64 {
        let shifts = self.uptime_shifts.lock();
        shifts.last_key_value().map_or(0, |(_, &ahead)| ahead)
    }

    pub(in crate::node) fn probe_uptime(&self) -> FaultEvidence {
        let (name, ahead) = (&self.name, self.state().pid().and_then(clock::boot_ahead));
        let note = match ahead {
            Some(0) => format!("{name} has our time since boot"),
            Some(ahead) => format!("{name} has its time since boot {ahead} s ahead of ours"),
            None => format!("the time since boot of {name} can't be read"),
        };
        FaultEvidence::new(ahead == Some(self.uptime_shift()), note)
    }
}

fn describe(kind: ClockKind, reading: &Reading) -> String {
    let verdict = if reading.is_as_wanted() {
        ""
    } else {
        ", which is not as intended"
    };
    describe_offset(kind, reading.ahead) + verdict
}

/// Describes a clock that is this many nanoseconds ahead.
pub(in crate::node) fn describe_offset(kind: ClockKind, ahead: i64) -> String {
    let seconds = ahead.unsigned_abs() as f64 / 1e9;
    let side = if ahead < 0 { "behind" } else { "ahead of" };
    format!("{} clock {seconds:.3} s {side} ours", kind.name())
}
