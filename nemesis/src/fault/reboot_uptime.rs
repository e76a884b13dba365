//! Nodes restart with another time since boot, as after a reboot. Servers may wrongly assume that it only grows.

use partita_generator::random;

use super::Context;
use super::builtin_definition::Builtin;
use super::clock_common::span;
use super::injection_context::{Hit, Injection};
use super::kill::{self, Killed};
use crate::fault_evidence::FaultEvidence;

pub(super) const OTHER_BOOT: Builtin = Builtin {
    name: "other-boot",
    summary: "Kills nodes and restarts them as if their machines had booted at another time (CLOCK_MONOTONIC, \
              CLOCK_BOOTTIME). Healing restarts them with the true boot time.",
    nodes_were: "restarted with another boot time",
    impossible: crate::sandbox::why_no_time_namespace,
    needs_real_time: true,
    crashes: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// The range of uptimes, in seconds: from a fresh boot to three years.
const UP_LEAST: f64 = 2.0;
const UP_MOST: f64 = 1e8;
/// The smallest change of the uptime, in seconds.
const DIFFERENCE_LEAST: i64 = 60;

/// The offset of the node's uptime from ours. The uptime never becomes negative, which the kernel does not allow.
fn draw(seed: u64, ours: i64) -> i64 {
    let ahead = span(&mut random(seed, "boot"), UP_LEAST, UP_MOST) - ours;
    if ahead.abs() < DIFFERENCE_LEAST {
        ahead + 2 * DIFFERENCE_LEAST
    } else {
        ahead
    }
}

async fn inject(hit: Hit<'_>) -> Injection {
    let (id, nodes) = (hit.id, hit.running()?);
    for node in nodes.iter().map(|&node| hit.cluster.node(node)) {
        node.shift_uptime(id, Some(draw(hit.seed, node.uptime())));
    }
    let evidence = reboot(hit.context, &nodes).await;
    Ok(hit.injected(nodes, evidence, move |context, nodes| async move {
        for &node in &nodes {
            context.cluster.node(node).shift_uptime(id, None);
        }
        reboot(&context, &nodes).await
    }))
}

/// Kills and restarts the nodes that no other fault keeps down, and probes their time since boot.
async fn reboot(context: &Context, nodes: &[usize]) -> FaultEvidence {
    let cluster = &context.cluster;
    let killed = Killed::all(cluster, nodes);
    let mut evidence = killed.wait(cluster).await;
    evidence.add(kill::restart(context.clone(), killed.ours(cluster)).await);
    for &node in nodes {
        match cluster.status(node).pid() {
            Some(_) => evidence.add(cluster.node(node).probe_uptime()),
            None => evidence.note(kill::left_out(cluster, node)),
        }
    }
    evidence
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_new_uptime_is_positive_and_differs_from_ours() {
        for (seed, ours) in (0..3_000).zip([1, 100, 5_000_000].into_iter().cycle()) {
            let ahead = draw(seed, ours);
            assert!(
                ahead.abs() >= DIFFERENCE_LEAST && ours + ahead >= 1,
                "{seed}: {ahead}"
            );
        }
    }
}
