//! Nodes get little CPU time, as with noisy neighbours or throttled containers.

use partita_generator::random;
use rand::seq::IndexedRandom as _;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::{Allowed, Context, Setting};
use crate::fault_evidence::FaultEvidence;

pub(super) const CPU: Builtin = Builtin {
    name: "cpu",
    summary: "Limits node processes to 10 to 40 % of a CPU, by pausing them (SIGSTOP) for the rest of each 50 ms.",
    nodes_were: "short of CPU time",
    settings: &[PERCENT],
    needs_real_time: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

const PERCENT: Setting = Setting {
    name: "percent",
    summary: "percentage of a CPU that each node gets",
    allowed: Allowed::Whole { least: 2, most: 90 },
};

/// The percentages that are drawn.
const SHARES: [u32; 3] = [10, 20, 40];

async fn inject(hit: Hit<'_>) -> Injection {
    let (cluster, id, nodes) = (hit.cluster, hit.id, hit.running()?);
    let drawn = SHARES.choose(&mut random(hit.seed, "share")).copied();
    let share = hit.settings.whole(PERCENT.name).or(drawn).unwrap_or(SHARES[0]);
    let guard = hit.release_on_drop();
    for &node in &nodes {
        cluster.node(node).throttle_cpu(id, share)?;
    }
    let samples = cluster.on_each(&nodes, |_, node| node.sample_stopped()).await;
    let mut evidence = FaultEvidence::new(true, format!("{share} % of the time is left"));
    for (&node, (stopped, all)) in nodes.iter().zip(samples) {
        // Half of the intended share is enough: time spent waiting for a processor does not show as stopped.
        evidence.check(
            stopped * 200 >= all * (100 - share as usize) && stopped < all,
            format!(
                "{} was stopped (T) in {stopped} of {all} samples",
                cluster.name(node)
            ),
        );
    }
    let injected = hit.injected(nodes, evidence, move |context, nodes| async move {
        let _guard = guard;
        heal(context, id, nodes).await
    });
    Ok(injected.detailed(&format!("{share} % of the time left")))
}

async fn heal(context: Context, id: u64, nodes: Vec<usize>) -> FaultEvidence {
    let samples = context.cluster.on_each(&nodes, move |_, node| {
        node.release(id);
        node.sample_stopped()
    });
    let check = |(&node, (stopped, all)): (&usize, (usize, usize))| {
        let name = context.cluster.name(node);
        FaultEvidence::new(
            stopped == 0,
            format!("{name} was stopped in {stopped} of {all} samples"),
        )
    };
    nodes.iter().zip(samples.await).map(check).collect()
}
