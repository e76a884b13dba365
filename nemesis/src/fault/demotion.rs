//! Voters become learners, as before a machine is drained. They keep running, and a leader among them may even go on leading.

use partita_generator::possible_fault::FaultRole;
use tokio::time::Instant;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::member_changes::{Absence, HEALING, MemberChanges};
use super::{Capability, Change, Context};
use crate::fault_evidence::FaultEvidence;
use crate::shape::nodes;

pub(super) const DEMOTE: Builtin = Builtin {
    name: "demote",
    summary: "Makes voters learners, which keep running. Healing promotes them again.",
    nodes_were: "without a vote",
    shapes: nodes::DEMOTION,
    least_nodes: 2,
    needs: Some(Capability::Members),
    roles: &[FaultRole::Demotion],
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

async fn inject(hit: Hit<'_>) -> Injection {
    let operator = hit.operator()?;
    if hit.victims.len() == hit.cluster.len() {
        return Err("no voter would be left".into());
    }
    let mut changes = MemberChanges::new(hit.context, operator);
    for &node in &hit.victims {
        let absence = changes
            .take_out(node, "demoted", true, || operator.change(Change::Demote(node)))
            .await;
        changes.absent.extend(absence.map(|it| (node, it)));
        // The next demotion would only time out, too.
        if absence == Some(Absence::Uncertain) {
            break;
        }
    }
    let MemberChanges { absent, evidence, .. } = changes;
    if absent.is_empty() {
        return Err(evidence.to_string());
    }
    let nodes = absent.iter().map(|it| it.0).collect();
    Ok(hit.injected(nodes, evidence, move |context, _| heal(context, absent)))
}

async fn heal(context: Context, demoted: Vec<(usize, Absence)>) -> FaultEvidence {
    let Some(operator) = context.operator.as_deref() else {
        return FaultEvidence::default();
    };
    let (mut changes, deadline) = (MemberChanges::new(&context, operator), Instant::now() + HEALING);
    // The last may be uncertain. It is made sure of first, or it might take effect after the promotion.
    for &(node, absence) in demoted.iter().rev() {
        if absence == Absence::Uncertain {
            changes
                .make(node, "demoted", deadline, || {
                    operator.change(Change::Demote(node))
                })
                .await;
        }
        if changes
            .make(node, "promoted", deadline, || {
                operator.change(Change::Promote(node))
            })
            .await
            .is_some()
        {
            context.cluster.corrupted.note_member(node);
        }
    }
    changes.evidence
}
