//! Connects the faults of a run with its history, its progress and its clients.

use std::sync::Arc;

use partita_history::{FaultOutcome, FaultPhase};
use partita_nemesis::schedule;

use super::setup::RunContext;
use super::startup::LiveCluster;
use crate::run::lock;
use crate::triage::trigger::STOP;

/// The nemesis of the cluster, which records and shows each fault.
pub(crate) fn nemesis(run: &RunContext<'_>, live: &LiveCluster) -> schedule::Nemesis {
    let (progress, recorder) = (run.progress.clone(), Arc::clone(&live.recorder));
    let clock = Arc::clone(&live.recorder);
    let clients = Arc::clone(&live.clients);
    let cluster = Arc::clone(&live.faults.cluster);
    let restarts_all = run.plan.is_control
        && run
            .plan
            .faults
            .iter()
            .any(|it| it.fault == STOP && it.shape == "all");
    schedule::Nemesis {
        context: live.faults.clone(),
        sink: Arc::new(move |fault, value| {
            if restarts_all {
                clients.is_resting.send_replace(
                    value.phase != FaultPhase::Healed && value.outcome != Some(FaultOutcome::Skipped),
                );
            }
            progress.fault(recorder.now(), fault, &value);
            lock(&clients.operations.service).note_fault(&value, recorder.now());
            lock(&clients.operations.reactions).note_fault(&value, recorder.now());
            // They have restarted, or are about to catch up.
            for node in value.nodes.iter().filter(|_| value.phase == FaultPhase::Healed) {
                clients.operations.read_cold_keys_at(node);
            }
            recorder.fault(fault, value, Some(&cluster));
        }),
        clock: Arc::new(move || clock.now()),
    }
}
