//! Requests that stop a local node's processes for a while: pauses, CPU throttling and cgroup freezes.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::sleep;
use std::time::Duration;

use super::{Held, LocalNode, Worker, poll};
use crate::cgroup_freezer::{self, Freezer};
use crate::fault_evidence::FaultEvidence;
use crate::node::ProcessState;
use crate::procfs;

/// How long the kernel may take to stop or continue every thread.
const TIMEOUT: Duration = Duration::from_secs(1);

/// A throttled node is stopped and continued once in each period.
const PERIOD: Duration = Duration::from_millis(50);
const SAMPLES: usize = 200;
const SAMPLE_INTERVAL: Duration = Duration::from_micros(2_600);

impl LocalNode {
    pub(in crate::node) fn pause(&self) -> Option<i32> {
        self.process.pause()
    }

    pub(in crate::node) fn resume(&self) -> Option<i32> {
        self.process.resume()
    }

    pub(in crate::node) fn probe_pause(&self, pid: i32, stopped: bool) -> FaultEvidence {
        let name = &self.name;
        let mut evidence = FaultEvidence::default();
        poll(TIMEOUT, || {
            let threads = procfs::live_family(pid)
                .into_iter()
                .flat_map(procfs::thread_stats);
            // While threads are stalled, their tracer stops them all the time, and shows a pause as its own stop.
            let is_paused = |stat: procfs::Stat| stat.is_stopped_by_signal() || stopped && stat.is_stopped();
            let states: Vec<bool> = threads.map(is_paused).collect();
            let (matching, all) = (
                states.iter().filter(|&&state| state == stopped).count(),
                states.len(),
            );
            // Another fault may have killed it.
            evidence = if all == 0 || self.state().pid() != Some(pid) {
                FaultEvidence::new(matching == all && !stopped, format!("{name} (pid {pid}) is gone"))
            } else {
                let state = if stopped { "stopped (T)" } else { "not stopped" };
                let note = format!("{matching} of {all} threads of {name} (pid {pid}) are {state}");
                FaultEvidence::new(matching == all, note)
            };
            evidence.is_certain()
        });
        evidence
    }

    pub(in crate::node) fn throttle_cpu(&self, fault: u64, percent: u32) -> Result<(), String> {
        let (process, running) = (Arc::clone(&self.process), PERIOD * percent / 100);
        let _worker = Worker::spawn("throttle", move |stop| {
            while !stop.load(Relaxed) {
                // The running phase comes last, so the node is never left stopped.
                for (stopped, time) in [(true, PERIOD - running), (false, running)] {
                    if let Some(pid) = process.state().pid() {
                        process.hold(pid, stopped);
                    }
                    sleep(time);
                }
            }
        })?;
        // The probe could not tell a throttled thread from a stalled one.
        let _untraced = self.tracer_turn.untraced();
        self.held
            .lock()
            .insert(fault, Held::Throttle { _worker, _untraced });
        Ok(())
    }

    pub(in crate::node) fn sample_stopped(&self) -> (usize, usize) {
        // A sample does not count while another fault pauses or restarts the node.
        let sample = |_| {
            sleep(SAMPLE_INTERVAL);
            let before = self.process.settled_state();
            let stat = procfs::stat(before.pid()?)?;
            let runs =
                matches!(before, ProcessState::Running { .. }) && self.process.settled_state() == before;
            runs.then_some(stat.is_stopped_by_signal())
        };
        let samples: Vec<bool> = (0..SAMPLES).filter_map(sample).collect();
        (samples.iter().filter(|&&stopped| stopped).count(), samples.len())
    }

    pub(in crate::node) fn freeze(&self, fault: u64) -> Result<(), String> {
        let name = &self.name;
        let freeze = |pid| -> std::io::Result<Held> {
            let mut freezer = Freezer::make(&self.mark, &format!("{name}-{fault}"))?;
            freezer.freeze(|| procfs::live_family(pid))?;
            Ok(Held::Frozen(pid, freezer))
        };
        let frozen = self
            .state()
            .pid()
            .and_then(|pid| self.process.unless_ending(pid, || freeze(pid)));
        let frozen = frozen.ok_or_else(|| format!("{name} is being killed"))?;
        let frozen = frozen.map_err(|error| format!("{name}: {error}"))?;
        self.held.lock().insert(fault, frozen);
        Ok(())
    }

    pub(in crate::node) fn probe_freeze(&self, fault: u64) -> FaultEvidence {
        let name = &self.name;
        let mut evidence = FaultEvidence::uncertain(format!("{name} was thawed already"));
        poll(TIMEOUT, || {
            if let Some(Held::Frozen(pid, freezer)) = self.held.lock().get(&fault) {
                let (is_frozen, group) = (freezer.is_frozen(), freezer.group(*pid).unwrap_or_default());
                let state = if is_frozen { "frozen" } else { "not frozen" };
                let note = format!("{name} (pid {pid}) is {state} in {group}, {}", freezer.means());
                evidence = FaultEvidence::new(is_frozen, note);
            }
            evidence.is_certain()
        });
        evidence
    }

    pub(in crate::node) fn thaw(&self, fault: u64) -> FaultEvidence {
        let name = &self.name;
        let Some(Held::Frozen(pid, freezer)) = self.take_held(fault) else {
            return FaultEvidence::new(true, format!("{name} was thawed already"));
        };
        drop(freezer);
        let is_inside = cgroup_freezer::is_in_one(pid);
        let state = match is_inside {
            _ if self.state().pid() != Some(pid) => "was killed meanwhile",
            true => "is still in a control group of ours",
            false => "is back in its control group",
        };
        FaultEvidence::new(!is_inside, format!("{name} (pid {pid}) {state}"))
    }
}
