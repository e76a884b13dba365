//! Gives the [check of liveness](crate::check::liveness) what a run knows, and stores that for `partita check`.

use std::path::Path;

use partita_history::History;
use partita_reports::run::{LIVENESS_FILE, OUTAGE, Summary};

use super::Evidence;
use crate::check::liveness::{Conditions, Impairment, Liveness};
use crate::check::node_record::NodeRecord;
use crate::os::files;
use crate::plan::Plan;
use crate::run::observe::controller_observations::Observations;
use crate::run::observe::impairments;
use crate::verdict::{CheckKind, CheckOutcome};

const MS: u64 = 1_000_000;

/// Adds the figures to the summary. Returns `None` for a system without majorities.
pub(crate) fn measure(
    plan: &Plan,
    run: &Path,
    history: &History,
    record: &NodeRecord,
    observed: &Observations,
    summary: &mut Summary,
) -> anyhow::Result<Option<Liveness>> {
    if let Some(why) = plan.without_majorities() {
        let is_cluster = plan.nodes.len() > 1 && plan.target.facts().has_replicas;
        summary
            .facts
            .extend(is_cluster.then(|| (OUTAGE.into(), format!("not measured, since {why}"))));
        return Ok(None);
    }
    let mut impairments = impairments::of(plan, history);
    for (&node, times) in &observed.hindrances.down {
        impairments.extend(times.iter().map(|time| Impairment {
            during: time.clone(),
            nodes: vec![node],
            ..Impairment::default()
        }));
    }
    let workers = if observed.do_clients_begin_at_home {
        plan.concurrency as usize
    } else {
        0
    };
    // A node that has crashed never counts again, and the others are held to the promise. That is too much if it was in the middle of a
    // change of members.
    impairments.extend(observed.circumstances.crashes.iter().map(|crash| {
        Impairment {
            during: crash.time.unwrap_or(0)..u64::MAX,
            nodes: (0..plan.nodes.len())
                .filter(|&it| plan.nodes[it] == crash.node || plan.changes_members())
                .collect(),
            ..Impairment::default()
        }
    }));
    // What follows a kill that the system need not survive is no finding of its own.
    let kill = observed
        .circumstances
        .unpromised_kill
        .as_ref()
        .map_or(u64::MAX, |it| it.time);
    let conditions = Conditions {
        nodes: plan.nodes.clone(),
        homes: plan.homes().into_iter().cycle().take(workers).collect(),
        operation_timeout: plan.operation_timeout_ms.saturating_mul(MS),
        until: kill.min((observed.load_seconds * 1e9) as u64),
        impairments,
        starved: observed.hindrances.starved.clone(),
        max_outage: plan.promised_outage_ms().map(|it| it * MS),
        stable_leader: plan.promises_stable_leader(),
    };
    let liveness = Liveness::measure(conditions, history, record);
    files::write(run, LIVENESS_FILE, &serde_json::to_string(&liveness.stored())?)?;
    summary.facts.extend(
        liveness
            .facts()
            .into_iter()
            .map(|(name, text)| (name.into(), text)),
    );
    Ok(Some(liveness))
}

pub(super) fn check(
    &Evidence { plan, observed, .. }: &Evidence<'_>,
    kind: CheckKind,
) -> Option<CheckOutcome> {
    let Some(liveness) = &observed.liveness else {
        let why = plan
            .without_majorities()
            .filter(|_| plan.promises_liveness() && kind == CheckKind::Outage)?;
        return Some(CheckOutcome::Skipped(format!(
            "the promised liveness, since {why}"
        )));
    };
    liveness
        .checks()
        .into_iter()
        .find(|it| it.0 == kind)
        .map(|it| it.1)
}
