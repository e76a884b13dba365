//! The leader hands over to another node, as before maintenance. No request to the old leader may be lost by that.

use std::time::Duration;

use partita_generator::possible_fault::FaultRole;
use tokio::time::Instant;

use super::admin_interface::acknowledged_leader;
use super::builtin_definition::Builtin;
use super::injection_context::{ExplicitVictims, Hit, Injection, nothing_to_heal};
use super::{Capability, Changed};
use crate::fault_evidence::FaultEvidence;
use crate::shape::nodes;

pub(super) const TRANSFER: Builtin = Builtin {
    name: "transfer",
    summary: "Tells the leader to hand leadership over to another node. Nothing to heal.",
    nodes_were: "asked to hand over its leadership",
    shapes: nodes::TRANSFER,
    explicit_victims: ExplicitVictims::Successor,
    least_nodes: 2,
    needs: Some(Capability::Leadership),
    lasts: false,
    roles: &[FaultRole::Handover, FaultRole::Storm],
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// How long the nodes may take to know the new leader.
const TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

async fn inject(hit: Hit<'_>) -> Injection {
    let (observer, operator) = (&hit.context.observer, hit.operator()?);
    let before = acknowledged_leader(&observer.look().await);
    // Leadership may have moved since the victims were drawn.
    let leads = |name: &String| before.as_ref().is_some_and(|(leader, _)| leader == name);
    let leader = hit
        .cluster
        .names()
        .iter()
        .position(leads)
        .unwrap_or(hit.victims[0]);
    let (from, to) = (hit.cluster.name(leader), hit.victims.get(1).copied());
    if to == Some(leader) {
        return Err(format!("{from} leads already"));
    }
    let before = before.map_or("nobody".into(), |(leader, term)| format!("{leader}, term {term}"));
    let began = Instant::now();
    let (changed, asked) = operator.transfer_from(leader, to).await;
    let asked = asked.unwrap_or(leader);
    let answer = match changed {
        Changed::Done => "done".to_owned(),
        Changed::Rejected(why) => return Err(why),
        Changed::Unknown(why) => format!("unknown ({why})"),
    };
    let wanted = to.map(|to| hit.cluster.name(to));
    let (is_certain, seen) = loop {
        match acknowledged_leader(&observer.look().await) {
            Some((leader, term)) if leader != from => {
                let ms = began.elapsed().as_millis();
                let seen = format!("after {ms} ms a majority named {leader}, term {term}");
                break (wanted.is_none_or(|wanted| wanted == leader), seen);
            }
            _ if began.elapsed() >= TIMEOUT => {
                break (
                    false,
                    format!("no majority named another leader within {} s", TIMEOUT.as_secs()),
                );
            }
            _ => tokio::time::sleep(POLL_INTERVAL).await,
        }
    };
    let note = format!("before, a majority named {before}; the answer was: {answer}; {seen}");
    let mut injected = hit.result(vec![asked], FaultEvidence::new(is_certain, note), nothing_to_heal);
    injected.what = format!("{from} to {}", wanted.unwrap_or("any other node"));
    if asked != leader {
        injected.what = format!("{}, asked at {}", injected.what, hit.cluster.name(asked));
    }
    Ok(injected)
}
