//! Restarts nodes with another release, one after another. Healing returns to the first release if the target supports that;
//! otherwise all nodes keep the other one.

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::{ClusterOperator, Context, graceful_stop, kill};
use crate::fault_evidence::FaultEvidence;

const NAME: &str = "upgrade";

pub(super) const UPGRADE: Builtin = Builtin {
    name: NAME,
    summary: "Restarts nodes one after another with the other program (--binary-b). Healing restarts them with their own, or \
              all of them with the other one if the target can't go back.",
    nodes_were: "restarted with the other program",
    needs_other_program: true,
    stops: true,
    is_rolling: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

async fn inject(hit: Hit<'_>) -> Injection {
    let (context, cluster) = (hit.context, hit.cluster);
    if let Some(operator) = &context.operator {
        operator.can_upgrade()?;
    }
    let mut nodes = if can_mix_releases(context) {
        hit.running()?
    } else {
        let runs = |&node: &usize| cluster.status(node).pid().is_some();
        hit.or_none_ran((0..cluster.len()).filter(runs).collect())?
    };
    nodes.retain(|&node| !cluster.keeps_other_program(node));
    if nodes.is_empty() {
        return Err("the nodes run the other program already, and can't go back".into());
    }
    // This only asks whether they have one.
    nodes.retain(|&node| cluster.use_other_program(node, false));
    if nodes.is_empty() {
        return Err("there is no other program (--binary-b)".into());
    }
    let evidence = roll(context, &nodes, true).await;
    Ok(hit.injected(nodes, evidence, heal))
}

async fn heal(context: Context, nodes: Vec<usize>) -> FaultEvidence {
    let allowed = match &context.operator {
        Some(operator) => operator.allow_downgrade().await,
        None => Ok(None),
    };
    match allowed {
        Ok(how) => {
            let how = how
                .filter(|how| !how.is_empty())
                .map(|how| FaultEvidence::new(true, how));
            how.unwrap_or_default().and(roll(&context, &nodes, false).await)
        }
        Err(why) => {
            let how =
                format!("the nodes can't go back to their own program: {why}; so all keep the other one");
            FaultEvidence::new(true, how).and(keep(&context, &nodes).await)
        }
    }
}

/// Makes all nodes keep their other program, which some run already.
async fn keep(context: &Context, upgraded: &[usize]) -> FaultEvidence {
    let cluster = &context.cluster;
    let others: Vec<usize> = (0..cluster.len())
        .filter(|node| !upgraded.contains(node))
        .collect();
    for node in 0..cluster.len() {
        cluster.keep_other_program(node);
    }
    roll(context, &others, true).await
}

fn can_mix_releases(context: &Context) -> bool {
    let operator = context.operator.as_deref();
    operator.is_none_or(ClusterOperator::bears_mixed_programs)
}

/// Restarts nodes with their other program, or with their own: one after another, or all at once if releases can't be
/// mixed.
async fn roll(context: &Context, nodes: &[usize], other: bool) -> FaultEvidence {
    let at_once = if can_mix_releases(context) {
        1
    } else {
        nodes.len().max(1)
    };
    let mut evidence = FaultEvidence::default();
    for nodes in nodes.chunks(at_once) {
        let mut away = Vec::new();
        for &node in nodes {
            // No node may be left with the wrong program, so one that has waited in vain is restarted all the same.
            away.push(context.take_next_away(NAME, node).await);
        }
        evidence.add(change(context, nodes, other).await);
    }
    evidence
}

/// Restarts nodes at the same time with their other program, or with their own.
async fn change(context: &Context, nodes: &[usize], other: bool) -> FaultEvidence {
    let cluster = &context.cluster;
    let (mut ours, mut evidence) = (Vec::new(), FaultEvidence::default());
    for &node in nodes {
        if !cluster.use_other_program(node, other) {
            evidence.doubt(format!("{} has no other program", cluster.name(node)));
        } else if kill::is_kept_down(cluster, node) {
            // It gets the program at its next start. Until then the other program does not run there.
            evidence.check(
                !other || cluster.keeps_other_program(node),
                kill::left_out(cluster, node),
            );
        } else {
            ours.push(node);
        }
    }
    // A node that does not exit when asked is killed, and gets the program all the same.
    evidence
        .notes
        .extend(graceful_stop::stop(cluster, &ours).await.notes);
    evidence.add(kill::restart(context.clone(), ours.clone()).await);
    evidence.and(
        ours.iter()
            .map(|&node| cluster.node(node).probe_program())
            .collect(),
    )
}
