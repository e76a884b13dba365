//! Takes the step that an operator takes after a majority was lost, and records it among the faults.

use std::collections::BTreeMap;
use std::time::Duration;

use partita_history::{AFTER_LOST_MAJORITY, FaultEffect, FaultOutcome, FaultPhase, FaultValue};
use tokio::time::{Instant, sleep};

use super::Nemesis;
use crate::fault::{Absences, acknowledged_leader};

/// How long the nodes get to agree on a leader by themselves.
const PATIENCE: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(200);
/// No plan has so many faults.
const FIRST_ID: u64 = 1_000_000;

impl Nemesis {
    /// Takes the step if faults have taken a majority away, all nodes run again, and no majority of them names a leader. A cluster that
    /// has always had a majority gets none, since that would hide its failure to recover.
    pub async fn repair_lost_majority(&self) {
        let (cluster, observer) = (&self.context.cluster, &self.context.observer);
        let Some(step) = self
            .context
            .operator
            .as_ref()
            .and_then(|it| it.after_lost_majority())
        else {
            return;
        };
        // A node that is down may be the only one with the latest writes.
        let all_run = (0..cluster.len()).all(|node| !cluster.status(node).has_ended());
        let Some(repair) = self
            .context
            .absences()
            .filter(|_| all_run)
            .and_then(Absences::begin_repair)
        else {
            return;
        };
        let (began, deadline) = ((self.clock)(), Instant::now() + PATIENCE);
        while Instant::now() < deadline {
            if acknowledged_leader(&observer.look().await).is_some() {
                return repair.succeed();
            }
            sleep(POLL).await;
        }
        let value = FaultValue {
            id: FIRST_ID + repair.number,
            phase: FaultPhase::Injected,
            outcome: Some(FaultOutcome::Confirmed),
            what: "the operator's step".into(),
            // The cluster has waited for it since then.
            started: began,
            nodes: Vec::new(),
            roles: BTreeMap::new(),
            links: Vec::new(),
            effect: Some(FaultEffect::default()),
            evidence: format!(
                "a majority was lost, and {} s after the healing the nodes agreed on no leader",
                PATIENCE.as_secs()
            ),
            disk_losses: Vec::new(),
            spans: Vec::new(),
        };
        (self.sink)(AFTER_LOST_MAJORITY, value.clone());
        let (outcome, evidence) = match step.await {
            Ok(()) => (FaultOutcome::Confirmed, "it has succeeded".to_owned()),
            Err(why) => (FaultOutcome::Uncertain, why),
        };
        let ended = FaultValue {
            phase: FaultPhase::Healed,
            outcome: Some(outcome),
            started: (self.clock)(),
            effect: None,
            evidence,
            ..value
        };
        (self.sink)(AFTER_LOST_MAJORITY, ended);
        if outcome == FaultOutcome::Confirmed {
            repair.succeed();
        }
    }
}
