//! Shared by the faults that change the traffic over links without cutting them: how that is done, probed and healed.

use std::ops::RangeInclusive;

use partita_generator::settings::Settings;
use partita_generator::{Random, random};
use rand::RngExt as _;

use super::builtin_definition::Builtin;
use super::injection_context::{ExplicitVictims, Hit, Injection};
use super::{Allowed, BoxFuture, Setting};
use crate::containers::Access;
use crate::network::{Interference, Share};
use crate::sandbox::{self, NetworkKind};
use crate::shape::links;

/// The defaults of a fault that also works on a stream of bytes.
pub(super) const STREAMS: Builtin = Builtin {
    shapes: links::TRAFFIC,
    explicit_victims: ExplicitVictims::Links,
    networks: &[NetworkKind::Switch, NetworkKind::Proxy],
    on_containers: Some(Access::Network),
    ..Builtin::PLAIN
};

/// The defaults of a fault that hits a share of the packets.
pub(super) const PACKETS: Builtin = Builtin {
    networks: &[NetworkKind::Switch],
    settings: &[PERCENT],
    impossible: sandbox::why_no_switch,
    ..STREAMS
};

pub(super) const PERCENT: Setting = Setting {
    name: "percent",
    summary: "percentage of packets",
    allowed: Allowed::Whole { least: 1, most: 100 },
};

/// The share of packets that is set, or else a percentage from this range.
pub(super) fn share(rng: &mut Random, settings: &Settings, range: RangeInclusive<u32>) -> Share {
    let drawn = rng.random_range(range);
    Share::percent(settings.whole(PERCENT.name).unwrap_or(drawn))
}

/// `draw` must also draw the values that are set, so that setting one does not change the others.
pub(super) fn inject(
    hit: Hit<'_>,
    draw: fn(&mut Random, &Settings) -> Interference,
) -> BoxFuture<'_, Injection> {
    Box::pin(async move {
        let (cluster, id, links) = (hit.cluster, hit.id, hit.links.clone());
        let interference = draw(&mut random(hit.seed, hit.name), hit.settings);
        let period = cluster.network().begin_period(&links);
        cluster.follow_spans(id, id, &hit.victims);
        let imposed = cluster
            .impose_seeded(id, hit.seed, interference, links.clone())
            .await;
        let probe = cluster
            .network()
            .probe_interference(id, interference, &period, &links);
        let probe = cluster
            .network()
            .within(hit.fixed_length, interference, &period, probe);
        let evidence = probe.await.unless(imposed);
        let mut injected = hit.injected(hit.victims.clone(), evidence, move |context, _| async move {
            let lifted = context.cluster.lift(id).await.map(drop);
            let evidence = context.cluster.network().probe_cleared(&period, &links).await;
            evidence.unless(lifted)
        });
        injected.what = format!(
            "{interference}, on {} links: {}",
            hit.links.len(),
            hit.links_text()
        );
        Ok(injected)
    })
}
