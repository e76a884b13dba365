//! Shared by the faults that cut links: how a cut is made, probed and healed.

use std::collections::BTreeSet;
use std::time::Duration;

use partita_generator::milestone::Milestone;
use partita_history::counted;

use super::builtin_definition::Builtin;
use super::flapping_partition::Flapping;
use super::injection_context::{ExplicitVictims, Hit, Injection};
use super::{Category, until_snapshot};
use crate::cluster::Cluster;
use crate::containers::Access;
use crate::fault_evidence::FaultEvidence;
use crate::network::{Interference, Link};
use crate::shape::{Course, Draw, links};

/// The defaults of a fault that cuts links.
pub(super) const CUT: Builtin = Builtin {
    category: Category::Partition,
    shapes: links::CUT,
    shapes_on_request: links::CUT_ON_REQUEST,
    explicit_victims: ExplicitVictims::Links,
    isolates: true,
    on_containers: Some(Access::Network),
    ..Builtin::PLAIN
};

/// How long nodes are cut off to make them lag.
const LAG: Duration = Duration::from_secs(1);

/// Marks the first of a fault's two cuts. No schedule has numbers this high.
const FIRST_CUT: u64 = 1 << 63;

pub(super) async fn inject(hit: Hit<'_>, interference: Interference) -> Injection {
    let (cluster, id, course) = (hit.cluster, hit.id, hit.course());
    let mut first = None;
    if course == Course::LagFirst {
        let (lagging, _) = links::handover(&Draw::new(cluster.len(), &hit.leaders, None, hit.seed))?;
        cluster.follow_spans(id | FIRST_CUT, id, &lagging.nodes);
        first = Some(cut_until_lagging(cluster, id | FIRST_CUT, lagging.links).await);
    }
    // Flapping links are told as one span.
    if course != Course::Flapping {
        cluster.follow_spans(id, id, &hit.victims);
    }
    let mut imposed = cluster.impose(id, interference, hit.links.clone()).await;
    // Only now, so that there is no moment between the two cuts.
    if first.is_some() {
        imposed = imposed.and(cluster.lift(id | FIRST_CUT).await.map(drop));
    }
    cluster.remember_hit(&hit.victims);
    let (mut evidence, period) = cluster.network().probe_cut(&hit.links, hit.fixed_length).await;
    if interference == Interference::Reset {
        evidence.add(
            cluster
                .network()
                .probe_refusal(&hit.links)
                .await
                .unwrap_or_default(),
        );
    }
    if let Some(first) = first {
        let is_certain = first.is_certain() && evidence.is_certain();
        evidence = FaultEvidence::new(is_certain, format!("first {first}; then {evidence}"));
    }
    let flapping = (course == Course::Flapping).then(|| Flapping::begin(&hit, interference));
    let links = hit.links.clone();
    let heal = move |context: super::Context, nodes: Vec<usize>| async move {
        let mut evidence = FaultEvidence::default();
        if let Some(flapping) = flapping {
            evidence.note(format!("cut {}", counted(flapping.end().await.into(), "time")));
        }
        let mut has_caught_up = false;
        let lifted = if course == Course::UntilSnapshot {
            let ended = until_snapshot::Cut {
                id,
                interference,
                links,
            }
            .end(&context, nodes[0])
            .await;
            ended.map(|(note, is_done)| {
                evidence.note(note);
                has_caught_up = is_done;
            })
        } else {
            context.cluster.lift(id).await.map(drop)
        };
        evidence.add(context.cluster.network().probe_healed(&period).await);
        // Only now, since the next cut would confuse the probe.
        if has_caught_up {
            context.cluster.reach(id, Milestone::CaughtUp, nodes[0]).await;
        }
        evidence.unless(lifted)
    };
    let mut injected = hit.result(hit.victims.clone(), evidence.unless(imposed), heal);
    injected.what = hit.links_text();
    injected.effect.cut = hit.links.iter().map(|&link| cluster.named(link)).collect();
    injected.effect.intermittent = course == Course::Flapping;
    Ok(injected)
}

/// Cuts links, and returns when the nodes behind them lag. The links stay cut.
async fn cut_until_lagging(cluster: &Cluster, id: u64, links: BTreeSet<Link>) -> FaultEvidence {
    let began = tokio::time::Instant::now();
    let imposed = cluster.impose(id, Interference::Stall, links.clone()).await;
    let (evidence, _) = cluster.network().probe_cut(&links, None).await;
    tokio::time::sleep_until(began + LAG).await;
    evidence.unless(imposed)
}
