//! Measures how long each phase of a run takes.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use partita_stored_run::Phase;

use crate::run::lock;

/// What was measured so far.
#[derive(Clone)]
pub(crate) struct Timings(Arc<Inner>);

struct Inner {
    /// When the command was given.
    began: Instant,
    /// When the command was given, by the wall clock.
    started: SystemTime,
    phases: Mutex<Vec<Phase>>,
}

/// Times a phase until it is dropped.
pub(crate) struct PhaseTimer {
    times: Timings,
    name: &'static str,
    from: Instant,
}

impl Timings {
    /// The command was given at `began`.
    pub(crate) fn new(began: Instant) -> Timings {
        Timings(Arc::new(Inner {
            began,
            started: SystemTime::now() - began.elapsed(),
            phases: Mutex::default(),
        }))
    }

    /// When the command was given.
    pub(crate) fn started(&self) -> SystemTime {
        self.0.started
    }

    /// The time since then.
    pub(crate) fn elapsed(&self) -> Duration {
        self.0.began.elapsed()
    }

    /// A phase begins.
    pub(crate) fn lap(&self, name: &'static str) -> PhaseTimer {
        self.lap_from(name, Instant::now())
    }

    /// The first phase, which began with the command.
    pub(crate) fn first(&self, name: &'static str) -> PhaseTimer {
        self.lap_from(name, self.0.began)
    }

    fn lap_from(&self, name: &'static str, from: Instant) -> PhaseTimer {
        let times = self.clone();
        PhaseTimer { times, name, from }
    }

    /// The phases that are over, in the order in which they began.
    pub(crate) fn phases(&self) -> Vec<Phase> {
        let mut phases = lock(&self.0.phases).clone();
        phases.sort_by_key(|phase| phase.from_ms);
        phases
    }
}

impl Drop for PhaseTimer {
    fn drop(&mut self) {
        let Inner { began, phases, .. } = &*self.times.0;
        let ms = |from: Instant, to: Instant| {
            u64::try_from(to.saturating_duration_since(from).as_millis()).unwrap_or(u64::MAX)
        };
        let phase = Phase {
            name: self.name.to_owned(),
            from_ms: ms(*began, self.from),
            ms: ms(self.from, Instant::now()),
        };
        lock(phases).push(phase);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phases_come_in_the_order_in_which_they_began() {
        let began = Instant::now();
        let times = Timings::new(began);
        let whole = times.first("whole");
        drop(times.lap_from("part", began + Duration::from_millis(1)));
        assert_eq!(times.phases().len(), 1);
        drop(whole);
        let names: Vec<_> = times.phases().into_iter().map(|phase| phase.name).collect();
        assert_eq!(names, ["whole", "part"]);
    }
}
