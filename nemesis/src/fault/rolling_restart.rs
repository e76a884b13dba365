//! Nodes are restarted one after another, as at every deployment.

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection, nothing_to_heal};
use super::{graceful_stop, kill};
use crate::containers::Access;
use crate::fault_evidence::FaultEvidence;
use crate::shape::nodes::{ALL, FOLLOWERS};
use crate::shape::shapes;

pub(super) const ROLLING_RESTART: Builtin = Builtin {
    name: "rolling-restart",
    summary: "Restarts the nodes (SIGTERM) one after another, each as soon as the previous one answers.",
    nodes_were: "restarted",
    shapes: shapes![ALL.summary("all nodes"), FOLLOWERS],
    lasts: false,
    stops: true,
    is_rolling: true,
    inject: |hit| Box::pin(inject(hit)),
    on_containers: Some(Access::Restart),
    ..Builtin::PLAIN
};

async fn inject(hit: Hit<'_>) -> Injection {
    let (mut restarted, mut evidence) = (Vec::new(), FaultEvidence::default());
    for node in hit.running()? {
        if kill::is_kept_down(hit.cluster, node) {
            evidence.note(kill::left_out(hit.cluster, node));
            continue;
        }
        let _away = match hit.context.take_next_away(hit.name, node).await {
            Ok(away) => away,
            Err(why) if restarted.is_empty() => return Err(why),
            Err(why) => {
                evidence.note(format!("it ended before {}: {why}", hit.cluster.name(node)));
                break;
            }
        };
        restarted.push(node);
        evidence.add(graceful_stop::stop(hit.cluster, &[node]).await);
        evidence.add(kill::restart(hit.context.clone(), vec![node]).await);
        if hit.cluster.has_containers() && hit.cluster.status(node).has_ended() {
            // The user's cluster must not lose one node after the other.
            break;
        }
    }
    Ok(hit.injected(hit.or_none_ran(restarted)?, evidence, nothing_to_heal))
}
