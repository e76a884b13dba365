//! A crash loop: nodes are killed again and again, soon after each start.

use std::collections::BTreeSet;
use std::time::Duration;

use partita_generator::random;
use rand::RngExt as _;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::kill::{self, Killed};
use crate::fault_evidence::FaultEvidence;

pub(super) const RESTART_STORM: Builtin = Builtin {
    name: "restart-storm",
    summary: "Kills node processes (SIGKILL) five times in a row, each time up to 300 ms after their restart.",
    nodes_were: "killed and restarted several times",
    lasts: false,
    in_virtual_time: true,
    crashes: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

const TIMES: usize = 5;
/// From before a server has opened its log to well into an election, in milliseconds.
const UPTIME_MS: std::ops::RangeInclusive<u64> = 1..=300;

async fn inject(hit: Hit<'_>) -> Injection {
    let (cluster, mut nodes) = (hit.cluster, hit.running()?);
    let mut rng = random(hit.seed, "lives");
    let (mut ever_killed, mut evidence) = (BTreeSet::new(), FaultEvidence::default());
    for time in 0..TIMES {
        if time > 0 {
            for &node in &nodes {
                evidence = evidence.unless(cluster.restart_in_turn(node).await.map(drop));
            }
            tokio::time::sleep(Duration::from_millis(rng.random_range(UPTIME_MS))).await;
        }
        let killed = Killed::all(cluster, &nodes);
        // A node that another fault has killed in between stays down until that fault is healed.
        let ours = killed.ours(cluster);
        for node in nodes.extract_if(.., |node| !ours.contains(node)) {
            evidence.note(kill::left_out(cluster, node));
        }
        ever_killed.extend(killed.that_ran());
        evidence.add(killed.wait(cluster).await);
    }
    let ever_killed = hit.or_none_ran(Vec::from_iter(ever_killed))?;
    Ok(hit.injected(ever_killed, evidence, |context, _| kill::restart(context, nodes)))
}
