//! In virtual time, a fault can wait for a request or a reply. The network holds that message until the fault has struck.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::injection_context::{Hit, Injection, nothing_to_heal};
use super::{BoxFuture, FaultFacts};
use crate::event::Event;
use crate::fault_evidence::FaultEvidence;
use crate::network::{Endpoint, Link};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Waits without a limit: the schedule calls it off when the load ends.
pub(super) async fn strike(
    fault: FaultFacts,
    event: Event,
    mut hit: Hit<'_>,
    inject: for<'a> fn(Hit<'a>) -> BoxFuture<'a, Injection>,
) -> Injection {
    let (cluster, kills) = (hit.cluster, fault.crash_rank > 0);
    let ends = (0..cluster.len()).map(Endpoint::Node).chain([Endpoint::Clients]);
    let victims = hit.victims.iter().map(|&it| Endpoint::Node(it));
    let of_victims = victims.flat_map(|own| {
        ends.clone()
            .flat_map(move |it| [Link::new(own, it), Link::new(it, own)])
    });
    let links = if kills {
        of_victims.collect()
    } else {
        hit.links.clone()
    };
    let moment = format!(
        "at the event `{}`",
        partita_history::printable(&event.to_string())
    );
    let mut trap = cluster.set_trap(hit.id, event, links)?;
    let link = loop {
        sleep(POLL_INTERVAL).await;
        if let Some(link) = trap.link() {
            break link;
        }
    };
    cluster.imposed.lock().insert(hit.id, Instant::now());
    trap.resets = kills || !fault.lasts;
    if kills {
        let ends = [link.to, link.from].into_iter().filter_map(|it| it.node());
        hit.victims = ends.filter(|it| hit.victims.contains(it)).take(1).collect();
        return Ok(inject(hit).await?.detailed(&moment));
    }
    hit.links = BTreeSet::from([link]);
    let nodes = Vec::from_iter(link.from.node().or(link.to.node()));
    let mut injected = match fault.lasts {
        false => hit.injected(
            nodes,
            FaultEvidence::new(true, "that message was lost, and its connection was reset"),
            nothing_to_heal,
        ),
        true => hit.injected(
            nodes,
            FaultEvidence::new(
                true,
                "that message is held, and what follows it on its connection",
            ),
            |_, _| async {
                drop(trap);
                FaultEvidence::new(true, "the connection delivers again")
            },
        ),
    };
    injected.what = cluster.link_name(link);
    Ok(injected.detailed(&moment))
}
