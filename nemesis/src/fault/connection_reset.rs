//! Connections break once, and new ones work at once, as when a proxy restarts or a firewall forgets its table.
//!
//! A sender that tries again does harm only if its first try had arrived. So for a moment before the reset, packets pass in one
//! direction only: requests arrive, and their answers don't.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use partita_generator::possible_fault::FaultRole;
use partita_generator::random;
use partita_history::counted;
use rand::RngExt as _;

use super::Injected;
use super::builtin_definition::Builtin;
use super::injection_context::{ExplicitVictims, Hit, Injection, nothing_to_heal};
use crate::fault_evidence::FaultEvidence;
use crate::network::{Endpoint, Interference, Link, address};
use crate::sandbox::{self, NetworkKind};
use crate::shape::links;
use crate::tcp_table;

pub(super) const RESET: Builtin = Builtin {
    name: "reset",
    summary: "Resets the connections over network links once; new ones work at once. Nothing to heal.",
    shapes: links::TRAFFIC,
    explicit_victims: ExplicitVictims::Links,
    // On loopback, addresses don't tell whose a connection is.
    networks: &[NetworkKind::Netns, NetworkKind::Switch],
    needs_connections: true,
    lasts: false,
    roles: &[FaultRole::Storm],
    impossible: || sandbox::why_only_proxy().or_else(tcp_table::why_unreachable),
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// Shorter than TCP's least timeout, so that nothing is sent again before the reset.
const ONE_WAY: Duration = Duration::from_millis(50);

async fn inject(hit: Hit<'_>) -> Injection {
    let cluster = hit.cluster;
    let mut rng = random(hit.seed, "direction");
    let mut lost = BTreeSet::new();
    for &link in &hit.links {
        let back = Link::new(link.to, link.from);
        let loses_back = hit.links.contains(&back) && (link.from == Endpoint::Clients || rng.random());
        if !lost.contains(&link) && !lost.contains(&back) {
            lost.insert(if loses_back { back } else { link });
        }
    }
    let imposed = cluster.impose(hit.id, Interference::Stall, lost).await;
    tokio::time::sleep(ONE_WAY).await;
    let lifted = cluster.lift(hit.id).await.map(drop);

    let (links, all) = (hit.links.clone(), Vec::from_iter(0..cluster.len()));
    let reset = cluster.on_each(&all, move |index, node| {
        let ends = links
            .iter()
            .flat_map(|link| [(link.from, link.to), (link.to, link.from)]);
        let peers = ends.filter(|(own, _)| *own == Endpoint::Node(index));
        let peers = BTreeSet::from_iter(peers.map(|(_, peer)| IpAddr::from(address(peer))));
        let count = node.reset_connections(peers.clone());
        (
            count,
            peers.is_empty() || count == 0 && node.is_idle_towards(peers),
        )
    });
    let (counts, are_idle): (Vec<_>, Vec<_>) = reset.await.into_iter().unzip();
    let mut evidence = FaultEvidence::default();
    for (node, count) in counts.into_iter().enumerate().filter(|(_, count)| *count > 0) {
        evidence.note(format!(
            "{} lost {}",
            cluster.name(node),
            counted(count, "connection")
        ));
    }
    if evidence.notes.is_empty() && lifted.is_ok() {
        let mut skipped =
            Injected::skipped(hit.shape, format!("there was no connection {}", hit.links_text()));
        // A program that connects for each request is mostly missed. A hunt must not take its links for unused.
        if are_idle.contains(&false) {
            skipped.links = hit.links.iter().map(|&link| cluster.link_name(link)).collect();
        }
        return Ok(skipped);
    }
    let mut injected = hit.injected(
        hit.victims.clone(),
        evidence.unless(imposed.and(lifted)),
        nothing_to_heal,
    );
    injected.what = hit.links_text();
    Ok(injected)
}
