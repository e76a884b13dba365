//! Requests that stall single threads of a local node.

use std::sync::Arc;
use std::time::Duration;

use super::{Held, LocalNode, Worker, poll};
use crate::fault_evidence::FaultEvidence;
use crate::thread_stall::{StallOptions, StallRecord, Stalls};

/// How long the first system call may take to come.
const TIMEOUT: Duration = Duration::from_secs(2);

impl LocalNode {
    pub(in crate::node) fn begin_stalls(&self, fault: u64, options: StallOptions) -> Result<(), String> {
        let stalls = Arc::new(Stalls::new(options));
        let (own, process, turn) = (
            Arc::clone(&stalls),
            Arc::clone(&self.process),
            Arc::clone(&self.tracer_turn),
        );
        let _worker = Worker::spawn("stall timer", move |stop| {
            own.run(|| process.state().pid(), &turn, stop)
        })?;
        self.held.lock().insert(fault, Held::Stalls { stalls, _worker });
        Ok(())
    }

    fn stalls(&self, fault: u64) -> Option<Arc<Stalls>> {
        match self.held.lock().get(&fault)? {
            Held::Stalls { stalls, .. } => Some(Arc::clone(stalls)),
            _ => None,
        }
    }

    pub(in crate::node) fn stalls_so_far(&self, fault: u64) -> StallRecord {
        self.stalls(fault).map(|it| it.record()).unwrap_or_default()
    }

    pub(in crate::node) fn probe_stalls(&self, fault: u64) -> FaultEvidence {
        let record = || self.stalls_so_far(fault);
        poll(TIMEOUT, || record().first.is_some());
        let StallRecord { first, refusal, .. } = record();
        match first {
            Some(first) => FaultEvidence::new(true, format!("{}: {first}", self.name)),
            None => {
                let why = refusal.map_or("none made a system call".into(), |error| {
                    format!("ptrace: {error}")
                });
                FaultEvidence::uncertain(format!("no thread of {} was stalled yet: {why}", self.name))
            }
        }
    }

    pub(in crate::node) fn raise_stall_rate(&self, fault: u64) {
        self.stalls(fault).inspect(|stalls| stalls.raise_rate());
    }

    pub(in crate::node) fn suspend_long_stalls(&self, fault: u64, length: Duration) -> Duration {
        self.stalls(fault)
            .map_or(Duration::ZERO, |stalls| stalls.suspend_long_stalls(length))
    }

    pub(in crate::node) fn end_stalls(&self, fault: u64) -> StallRecord {
        let stalls = self.stalls(fault);
        self.release(fault);
        stalls
            .map(|it| it.last_record(self.process.state().pid()))
            .unwrap_or_default()
    }
}
