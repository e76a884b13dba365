//! A firewall before the ports on which a node listens. Its own connections work, so a leader goes on sending heartbeats and getting
//! their answers. A one-way `partition` can't do that, since TCP needs both ways.

use std::collections::BTreeSet;

use partita_generator::possible_fault::FaultRole;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use crate::network::{Interference, Link, LinkFault, Ports};
use crate::sandbox::{self, NetworkKind};
use crate::shape::nodes::{LEADER, ONE};
use crate::shape::shapes;

pub(super) const FIREWALL: Builtin = Builtin {
    name: "firewall",
    summary: "Drops what other nodes send to a node's listening ports. Its own connections work.",
    nodes_were: "closed to connections from other nodes",
    shapes: shapes![ONE, LEADER],
    least_nodes: 2,
    networks: &[NetworkKind::Netns, NetworkKind::Switch],
    needs_real_time: true,
    impossible: sandbox::why_only_proxy,
    roles: &[FaultRole::Firewall],
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

async fn inject(hit: Hit<'_>) -> Injection {
    let (network, id, nodes) = (hit.cluster.network(), hit.id, hit.cluster.len());
    let inwards = |&to: &usize| {
        (0..nodes)
            .filter(move |&from| from != to)
            .map(move |from| Link::between(from, to))
    };
    let links = BTreeSet::from_iter(hit.victims.iter().flat_map(inwards));
    if links.is_empty() || hit.cluster.relay().is_some() {
        return Err("no other node connects to it".into());
    }
    let force = LinkFault {
        interference: Interference::Stall,
        ports: Ports::Listening,
        fault: id,
        seed: id,
    };
    let imposed = network.impose(force, links.clone()).await;
    // Probes go to a listening port.
    let (evidence, period) = network.probe_cut(&links, hit.fixed_length).await;
    Ok(hit.injected(
        hit.victims.clone(),
        evidence.unless(imposed),
        move |context, _| async move {
            let lifted = context.cluster.lift(id).await.map(drop);
            context
                .cluster
                .network()
                .probe_healed(&period)
                .await
                .unless(lifted)
        },
    ))
}
